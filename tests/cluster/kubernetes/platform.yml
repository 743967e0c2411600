# Values on top of everything.yml that fit the chart to a managed cluster.
nodes:
  serviceAccount: {create: true, annotations: {example.org/role: archive}}
  podLabels: {team: ledger}
  extraEnv: [{name: AWS_REGION, value: ap-southeast-3}]
  affinity:
    nodeAffinity:
      requiredDuringSchedulingIgnoredDuringExecution:
        nodeSelectorTerms: [{matchExpressions: [{key: disk, operator: Exists}]}]
    podAntiAffinity:
      requiredDuringSchedulingIgnoredDuringExecution:
        - {topologyKey: rack, labelSelector: {matchLabels: {app: database}}}
gateways:
  service: {type: LoadBalancer, loadBalancerSourceRanges: [192.0.2.0/24], externalTrafficPolicy: Local}
networkPolicy:
  enabled: true
  from:
    client: [{podSelector: {matchLabels: {app: portal}}}]
    webhook: [{ipBlock: {cidr: 192.0.2.0/24}}]
    metrics: [{namespaceSelector: {matchLabels: {team: monitoring}}}]
sealer:
  serviceAccount: {create: true, name: documents}
  podLabels: {team: documents}
  extraEnv: [{name: TZ, value: Asia/Jakarta}]
backup:
  envSecret: ""
  work: {size: 50Gi, volume: true, storageClass: scratch}
maintenance:
  args: [repair, log, --data-dir=/claims/data-old-1]
  claims: [data-old-1]
  pod: old-1
drill: {scenarioConfigMap: scenarios, scenario: no-cuts.toml}
jobs:
  serviceAccount: {create: true, annotations: {example.org/role: backup}}
  podLabels: {team: operations}
  extraEnv: [{name: AWS_REGION, value: ap-southeast-1}]
