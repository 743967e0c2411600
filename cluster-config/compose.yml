# Three nodes, Prometheus with the rules and alerts, and Grafana with the dashboards, on one
# machine. See docs/deploy.md.
#
# `make image` builds the nodes' image. Ports are published on loopback only, because nothing is
# encrypted. The containers run as their own users, so the mounted folders and files must be
# world-readable.
x-node: &node
  image: ${STAMPEDE_IMAGE:-stampede}
  command: [node, --config, /etc/stampede/containers/cluster.toml]
  restart: unless-stopped
  # Longer than node.shutdown_timeout.
  stop_grace_period: 30s
  read_only: true
  cap_drop: [ALL]
  security_opt: ["no-new-privileges:true"]
  healthcheck:
    # Checks this node only: it is in contact with a leader and is ready.
    test: [CMD, stampede, health, --allow-degraded, --timeout, 3s]
    interval: 10s
    timeout: 5s
    start_period: 30s

services:
  node-1:
    <<: *node
    environment: {STAMPEDE_NODE__ID: "1"}
    ports: ["127.0.0.1:7700:7700", "127.0.0.1:7702:7702", "127.0.0.1:7703:7703", "127.0.0.1:9464:9464"]
    volumes: [".:/etc/stampede:ro", "node-1:/var/lib/stampede"]
  node-2:
    <<: *node
    environment: {STAMPEDE_NODE__ID: "2"}
    ports: ["127.0.0.1:7710:7700", "127.0.0.1:7712:7702", "127.0.0.1:7713:7703", "127.0.0.1:9465:9464"]
    volumes: [".:/etc/stampede:ro", "node-2:/var/lib/stampede"]
  node-3:
    <<: *node
    environment: {STAMPEDE_NODE__ID: "3"}
    ports: ["127.0.0.1:7720:7700", "127.0.0.1:7722:7702", "127.0.0.1:7723:7703", "127.0.0.1:9466:9464"]
    volumes: [".:/etc/stampede:ro", "node-3:/var/lib/stampede"]

  prometheus:
    image: ${PROMETHEUS_IMAGE:-prom/prometheus:v3.5.0}
    command: [--config.file=/etc/prometheus/prometheus.yml, --storage.tsdb.path=/prometheus]
    restart: unless-stopped
    ports: ["127.0.0.1:9090:9090"]
    volumes: ["./containers/prometheus.yml:/etc/prometheus/prometheus.yml:ro", "./monitoring:/etc/prometheus/monitoring:ro", "prometheus:/prometheus"]

  grafana:
    image: ${GRAFANA_IMAGE:-grafana/grafana:12.0.0}
    restart: unless-stopped
    # Anonymous users have read-only access.
    environment: {GF_AUTH_ANONYMOUS_ENABLED: "true", GF_AUTH_ANONYMOUS_ORG_ROLE: Viewer}
    ports: ["127.0.0.1:3000:3000"]
    volumes: ["./containers/grafana:/etc/grafana/provisioning:ro", "./monitoring/dashboards:/var/lib/grafana/dashboards:ro"]

volumes:
  node-1:
  node-2:
  node-3:
  prometheus:
