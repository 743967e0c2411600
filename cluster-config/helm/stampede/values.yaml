# docs/operate/kubernetes.md is the manual. RELEASE below stands for the name of the Helm release.

# Required: the image that `make image` built, with its registry and its tag or digest.
image: ""
imagePullPolicy: IfNotPresent
# Names of Secrets.
imagePullSecrets: []

# The cluster's name in certificates, metrics and confirmations. The default is RELEASE.
clusterName: ""

# Forms a new, empty cluster during `helm install`. Pass it with --set and keep it out of values
# files: a second cluster in place of a lost one sells the same serial numbers again.
init: false

# Limits on the unpaid stamps of each portal and each account in a new cluster, or null for no
# limit. Only the init job sets them; change them later with `stampede portal quota set`.
quotas:
  portalLimit: 100000
  accountLimit: 10000

nodes:
  # Three nodes tolerate one failure, and five tolerate two.
  count: 3
  # To raise the size later, see "Enlarge the volumes" in the manual. The class cannot change.
  storageSize: 20Gi
  storageClass: ""
  # There is no CPU limit, because a throttled leader misses its heartbeats.
  resources:
    requests: {cpu: "1", memory: 2Gi}
    limits: {memory: 2Gi}
  # `required` leaves a pod pending rather than break the rule; `preferred` schedules it anyway.
  spread:
    hosts: required
    zones: preferred
  # How long a deleted pod keeps running while the majority needs its vote. 0 turns the wait off.
  majorityWaitSeconds: 86400
  # Added to that time, and used alone after a failed liveness probe. It must be at least 3 s longer
  # than config.node.shutdown_timeout.
  terminationGracePeriodSeconds: 30
  priorityClassName: ""
  # An existing ServiceAccount by `name`, or with `create` a new one, by default RELEASE-nodes.
  serviceAccount: {create: false, name: "", annotations: {}}
  podLabels: {}
  podAnnotations: {}
  # Further items of the container's `env`, such as {name: AWS_REGION, value: ap-southeast-3}.
  extraEnv: []
  nodeSelector: {}
  tolerations: []
  # Added to the rule of `spread.hosts`.
  affinity: {}

# Sections and keys of cluster-config/keys.toml. The chart sets ids, addresses and paths itself.
config:
  raft:
    profile: zone

serialKey:
  # The default is RELEASE-serial-key.
  secret: ""
  key: serial.key
  # Further keys of the same Secret, for `stampede serial-key rotate`.
  moreKeys: []

gateways:
  # A Secret with the gateways' secrets. Without it, the webhook port stays closed.
  secret: ""
  # The keys of that Secret. A gateway without one is disabled. Midtrans also needs
  # config.gateways.midtrans_status_url.
  midtransKey: ""
  xenditKey: ""
  # A Secret with a public certificate for the webhook port, in tls.crt and tls.key.
  tlsSecret: ""
  service: {type: ClusterIP, annotations: {}, loadBalancerSourceRanges: [], externalTrafficPolicy: ""}

# The service for portals and gateways that call the gRPC API.
service:
  type: ClusterIP
  annotations: {}
  # For a LoadBalancer: the only CIDR ranges that may connect.
  loadBalancerSourceRanges: []
  # `Local` keeps the callers' addresses, which an ipBlock in `networkPolicy` needs.
  externalTrafficPolicy: ""

# HAProxy in front of the nodes and sealers. A service alone never repeats a call, and keeps using a
# dead machine for most of a minute. See docs/operate/load-balancer.md.
balancer:
  enabled: false
  # Version 2.6 or newer. It loads renewed certificates only if the image has a shell.
  image: haproxy:3.2
  replicas: 2
  # Required: a Secret with a public certificate, in tls.crt and tls.key.
  tlsSecret: ""
  # The address ranges from which notifications are accepted. An empty list accepts any.
  gatewaySources: []
  clusterDomain: cluster.local
  # RELEASE-balancer, for portals.
  service: {type: ClusterIP, annotations: {}, loadBalancerSourceRanges: [], externalTrafficPolicy: ""}
  # RELEASE-public, for notifications and the verification page. `gatewaySources` and the page's
  # rate limit need the callers' addresses, so publish it with externalTrafficPolicy `Local`.
  publicService: {type: ClusterIP, annotations: {}, loadBalancerSourceRanges: [], externalTrafficPolicy: ""}
  resources:
    requests: {cpu: 250m, memory: 256Mi}
  podAnnotations: {}
  nodeSelector: {}
  tolerations: []

# Closes the ports of the nodes and sealers to all but this release's pods and the sources below.
networkPolicy:
  enabled: false
  # For each port, items of a NetworkPolicy's `from`, such as {ipBlock: {cidr: 192.0.2.0/24}}.
  from: {client: [], webhook: [], admin: [], metrics: [], sealer: []}

# The sealers, which put stamps on PDF files. They also need config.serials.public_url.
sealer:
  enabled: false
  replicas: 2
  # An existing Secret with the signing chain in tls.crt and its key in tls.key, as from `kubectl
  # create secret tls` or cert-manager. The default is RELEASE-signing.
  signingSecret: ""
  # A Secret with a public certificate for port 7705, in tls.crt and tls.key. Without it, the port
  # has the certificate of tls.secrets.sealer.
  httpsSecret: ""
  # If you raise either of these, raise the memory too: see "Limits and sizing" in
  # docs/operate/sealer.md.
  workers: 2
  maxFileSizeMiB: 25
  resources:
    requests: {cpu: 500m, memory: 512Mi}
    limits: {memory: 1536Mi}
  service: {type: ClusterIP, annotations: {}, loadBalancerSourceRanges: [], externalTrafficPolicy: ""}
  # As under `nodes`. The account's default name is RELEASE-sealer.
  serviceAccount: {create: false, name: "", annotations: {}}
  podLabels: {}
  podAnnotations: {}
  extraEnv: []
  nodeSelector: {}
  tolerations: []
  affinity: {}

tls:
  # Secrets with ca.crt, tls.crt and tls.key. The defaults are RELEASE-tls-node and so on.
  secrets:
    node: ""
    # Role `operator`.
    init: ""
    # Role `auditor`.
    backup: ""
    # Role `drill`.
    drill: ""
    # Role `sealer`, and a server certificate for RELEASE-sealer.NAMESPACE.svc.
    sealer: ""
  certManager:
    # With a name here, cert-manager fills those Secrets. The issuer must provide ca.crt.
    issuerRef: {name: "", kind: Issuer, group: cert-manager.io}
    duration: 2160h
    # More than the 30 days at which StampedeCertificateExpiresSoon fires.
    renewBefore: 1080h
    # Further names of the nodes, such as a load balancer's.
    dnsNames: []
    # Further names of the sealers.
    sealerDnsNames: []

# A ConfigMap with the CAs to trust for S3 and other HTTPS servers. By default the images trust the public ones.
trustedCAs: {configMap: "", key: ca-certificates.crt}

monitoring:
  # A Secret with the tokens of /metrics, in the keys `nodes` and `sealers`. Without one, Helm
  # generates RELEASE-metrics-tokens, which `helm template` and Argo CD cannot.
  tokenSecret: ""
  # These two need the Prometheus Operator. `labels` are those that your Prometheus selects.
  serviceMonitor: {enabled: false, interval: 15s, labels: {}}
  # The rules cover every cluster that a Prometheus scrapes, so enable them in one release only.
  rules:
    enabled: false
    labels: {}
    # Base URL of a copy of cluster-config/monitoring/runbooks/.
    runbooksUrl: ""
  # An AlertmanagerConfig that routes those alerts, and pages once for each cause. `labels` are
  # those that your Alertmanager selects.
  alertmanager:
    enabled: false
    labels: {}
    # The fields of each receiver, such as pagerdutyConfigs or webhookConfigs.
    receivers: {page: {}, ticket: {}, watchdog: {}}
  # One ConfigMap for each dashboard, labelled for Grafana's sidecar.
  dashboards:
    enabled: false
    labels: {grafana_dashboard: "1"}

backup:
  # False runs the cluster without backups, so that the ledger is lost with its volumes.
  enabled: true
  # Required: s3://bucket/prefix, or a folder in /backups. A CronJob takes, verifies and prunes
  # the backups.
  target: ""
  # An existing PersistentVolumeClaim to mount at /backups.
  claim: ""
  # A Secret with the AWS_* variables. Workload identity needs none: see jobs.serviceAccount.
  envSecret: ""
  # Required. With true, the leader also archives every write, keeps serial leases and reports the
  # age of the backups. That needs a target in S3 that the nodes can reach. With false, a restore
  # loses every write since the last job, and retires each series.
  continuous: null
  # False allows backups without recipients. They show every account id and payment.
  encrypted: true
  # Required: public keys from `stampede backup keygen`, to which backups and the archive are
  # encrypted.
  recipients: []
  # A Secret whose key `identity.txt` has a private key, for the job to verify and prune with.
  identitySecret: ""
  schedule: "17 */6 * * *"
  # A second CronJob only prunes, because on a full target the first one fails before that step.
  pruneSchedule: "47 3 * * *"
  timeZone: Etc/UTC
  keepLast: 4
  keepWithin: 30d
  deadlineSeconds: 14400
  # Verifying needs up to 1 GiB of memory.
  resources:
    requests: {cpu: 500m, memory: 1Gi}
  # Disk space for verifying, which needs 3 times the size of the backup. The job requests it as
  # ephemeral storage, unless `resources` already has such a request. With `volume`, the job uses a
  # volume claim that lives as long as the pod.
  work: {size: 5Gi, volume: false, storageClass: ""}
  # Alerts for a job that fails or does not start, if the Prometheus Operator is installed. They
  # need kube-state-metrics, and take monitoring.rules.labels.
  alerts: {enabled: true}

restore:
  # A backup target. With it, `helm install` restores the first node's volume and starts no node.
  # It is read with backup.claim, or with the jobs' credentials for S3.
  target: ""
  # Volume claims of stopped old nodes, each mounted at /claims/NAME. With these and no target, the
  # job runs `stampede recover apply` in place of `stampede backup restore`.
  claims: []
  # Further arguments of that command, such as [--rehearsal] or [--from=/claims/NAME]. A real
  # restore needs --yes, or --confirm=NAME with claims, and either --hold or --no-hold.
  args: []
  # For an encrypted target: a Secret whose key `identity.txt` has the private key. The default is
  # backup.identitySecret.
  identitySecret: ""

# A job for one command on the volumes of stopped nodes: see "Work on a stopped node" in the manual.
maintenance:
  # Arguments of `stampede`, such as [repair, log, --data-dir=/claims/data-RELEASE-0]. The key
  # of restore.identitySecret is at /etc/stampede/identity/identity.txt.
  args: []
  # Volume claims, each mounted at /claims/NAME.
  claims: []
  # A pod that still has one of the claims attached. The job then runs on its machine.
  pod: ""

drill:
  enabled: false
  # Required: the image that `make drill-image` built.
  image: ""
  # A built-in scenario, or a key of scenarioConfigMap.
  scenario: weekly
  scenarioConfigMap: ""
  # Tuesday at 10:00, when people are at work.
  schedule: "0 10 * * 2"
  timeZone: Asia/Jakarta
  suspend: false
  # Required: the URL of the Pushgateway that receives the result.
  pushgateway: ""
  # The URL of a Prometheus, and the alerts at which the drill stops and undoes its faults.
  prometheus: ""
  abortOnAlerts: []
  # Further arguments of `stampede-chaos run`, such as [--fail-on, safety] or [--skip-unsupported].
  args: []
  # Allows slow and lossy links. The drill may then add any container to the nodes' pods, and thus
  # read their keys. The namespace must allow the `privileged` Pod Security level.
  linkSidecars: false
  # An existing PersistentVolumeClaim for the reports. Without it they are lost with the pod.
  claim: ""
  deadlineSeconds: 3600
  # Alerts for a failed and an overdue drill, if the Prometheus Operator is installed. They take
  # monitoring.rules.labels.
  alerts: {enabled: true, overdueAfterHours: 192}
  resources:
    requests: {cpu: 500m, memory: 512Mi}

# Settings of the jobs' pods, as under `nodes`. The drill takes neither serviceAccount nor extraEnv,
# and the restore and maintenance jobs are placed like nodes.
jobs:
  # The account's default name is RELEASE-jobs.
  serviceAccount: {create: false, name: "", annotations: {}}
  podLabels: {}
  podAnnotations: {}
  extraEnv: []
  nodeSelector: {}
  tolerations: []
  affinity: {}

# The user and group of every pod. Set all three to null where the platform assigns them.
podSecurityContext: {runAsUser: 65532, runAsGroup: 65532, fsGroup: 65532}
