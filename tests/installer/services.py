"""Services around the cluster: SeaweedFS as its bucket, and HAProxy as its load balancer."""

import json

from machines import BALANCER, BUCKET
from workstation import Workstation

ACCESS_KEY = "test"
# This access key has the same secret, and may not write.
READER_KEY = "reader"
SECRET_KEY = "secret-of-the-test"
# Only the operator's machine has this file, so the installer must bring it to the others.
SERVICES_CA = "/home/ops/services-ca.crt"


def start_services(operator: Workstation, *, bucket_has_tls: bool) -> None:
    """Starts the bucket `backups`, writes its `s3.env`, and prepares the balancer's machine."""
    operator.machines.boot(BUCKET, BALANCER)
    create = "openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes"
    operator.query(f"""
        {create} -subj /CN=services-ca -keyout services-ca.key -out {SERVICES_CA} \
            -addext keyUsage=keyCertSign
        {create} -subj /CN=services -keyout tls.key -out tls.crt \
            -CA {SERVICES_CA} -CAkey services-ca.key -addext basicConstraints=CA:FALSE \
            -addext subjectAltName=DNS:{BUCKET},DNS:{BALANCER}
        scp tls.crt tls.key {BALANCER}:
    """)
    start_bucket(operator)

    variables = [f"AWS_ACCESS_KEY_ID={ACCESS_KEY}", f"AWS_SECRET_ACCESS_KEY={SECRET_KEY}"]
    if bucket_has_tls:
        variables += [f"AWS_ENDPOINT_URL=https://{BUCKET}:8334", f"SSL_CERT_FILE={SERVICES_CA}"]
    else:
        variables += [f"AWS_ENDPOINT_URL=http://{BUCKET}:8333", "AWS_ALLOW_HTTP=true"]
    operator.write("s3.env", "\n".join(variables))


def start_bucket(operator: Workstation) -> None:
    identities = [
        {
            "name": key,
            "actions": actions,
            "credentials": [{"accessKey": key, "secretKey": SECRET_KEY}],
        }
        for key, actions in [(ACCESS_KEY, ["Admin"]), (READER_KEY, ["Read", "List"])]
    ]
    operator.write("s3.json", json.dumps({"identities": identities}))
    operator.query(f"scp s3.json tls.crt tls.key {BUCKET}:")

    script = """
        systemd-run --unit=bucket --uid=ops --working-directory=/home/ops \
            /opt/test/weed -logtostderr server -dir=. -ip=127.0.0.1 -ip.bind=0.0.0.0 \
            -master.telemetry=false -master.peers=none -master.volumeSizeLimitMB=64 \
            -volume.max=32 -volume.minFreeSpace=0 -s3 -s3.config=s3.json -s3.port.iceberg=0 \
            -s3.port.https=8334 -s3.cert.file=tls.crt -s3.key.file=tls.key
        until curl -s 127.0.0.1:8333 && curl -sf -X POST 127.0.0.1:8888/buckets/backups/; do
            systemctl is-active bucket
            sleep 0.3
        done
    """
    operator.machines.run(BUCKET, script)


def install_balancer(operator: Workstation, folder: str = "prod/balancer") -> None:
    """Follows docs/operate/load-balancer.md."""
    print(f"# HAProxy gets {folder}/haproxy.cfg")
    operator.query(f"scp {folder}/haproxy.cfg {folder}/ca.crt {BALANCER}:")
    script = """
        cd /home/ops
        install -D -m 600 -t /etc/stampede-balancer ca.crt tls.crt tls.key
        haproxy -c -f haproxy.cfg
        cp haproxy.cfg /etc/haproxy/
        systemctl reload-or-restart haproxy
    """
    operator.machines.run(BALANCER, script)
