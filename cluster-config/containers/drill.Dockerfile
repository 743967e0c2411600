# stampede-chaos and kubectl, for the Helm chart's drill. Like the nodes' image, it has no base image
# and no shell. image.sh, which `make drill-image` calls, prepares the files.
FROM scratch
COPY root/ /
USER 65532:65532
ENV PATH=/usr/bin
ENTRYPOINT ["/usr/bin/stampede-chaos"]
