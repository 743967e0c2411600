#!/bin/sh
# Starts SeaweedFS with the bucket `backups` in the private network of machines.rs, and writes its
# credentials to s3.env. The server ends with the namespaces.
set -eu

cat >s3.env <<END
export AWS_ACCESS_KEY_ID=test
AWS_SECRET_ACCESS_KEY="secret-of-the-test"
AWS_ENDPOINT_URL=http://127.0.0.1:8333
AWS_ALLOW_HTTP=true
END
mkdir bucket
cd bucket
cat >s3.json <<END
{"identities": [{"name": "test", "actions": ["Admin"],
  "credentials": [{"accessKey": "test", "secretKey": "secret-of-the-test"}]}]}
END
# It gets a /tmp of its own, because it puts sockets with fixed names there. That would hide a
# program in a cache under /tmp, so the program is opened first.
exec 3<"$(command -v weed)"
unshare --mount sh -ec 'mount -t tmpfs tmpfs /tmp; cp s3.json /tmp; cd /tmp; exec "$@"' sh \
    /proc/self/fd/3 -logtostderr server -dir=. -ip=127.0.0.1 -ip.bind=127.0.0.1 -master.telemetry=false \
    -master.peers=none -master.volumeSizeLimitMB=64 -volume.max=32 -volume.minFreeSpace=0 \
    -s3 -s3.config=s3.json -s3.port.iceberg=0 >log 2>&1 &
until curl -s http://127.0.0.1:8333 && curl -sf -X POST http://127.0.0.1:8888/buckets/backups/; do
    kill -0 $! || { cat log >&2; exit 1; }
    sleep 0.2
done >/dev/null
