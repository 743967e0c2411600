{{- /* The rules that span several values. values.schema.json checks each value by itself. */}}
{{- $values := .Values }}
{{- $count := int $values.nodes.count }}
{{- $joined := toStrings $values.nodes.joined }}
{{- $isRestoring := include "stampede.isRestoring" . }}

{{- /* A CronJob's name has at most 52 characters, and a service's name is a DNS label. */}}
{{- if not (regexMatch "^[a-z][a-z0-9-]{0,43}$" .Release.Name) }}
{{- fail (printf "the release name %q cannot name services and jobs: choose up to 44 characters of a-z 0-9 - that begin with a letter" .Release.Name) }}
{{- end }}
{{- if not $values.image }}
{{- fail "image is not set: build one with `make image IMAGE=REGISTRY/stampede:TAG`, push it, and set image to that name" }}
{{- end }}

{{- range $values.nodes.joined }}
{{- if ge (int .) $count }}
{{- fail (printf "nodes.joined has the ordinal %d, but the last pod is %d: remove it, or raise nodes.count" (int .) (sub $count 1)) }}
{{- end }}
{{- end }}
{{- if and .Release.IsInstall $joined (or $values.init $isRestoring) }}
{{- fail "nodes.joined is not empty, but a new cluster has only founding members: set nodes.joined to []" }}
{{- end }}
{{- with lookup "apps/v1" "StatefulSet" .Release.Namespace .Release.Name }}
{{- $size := (first .spec.volumeClaimTemplates).spec.resources.requests.storage }}
{{- /* Kubernetes writes a size with a fraction of a byte, such as 1.1Gi, in thousandths. */}}
{{- if not (or (hasSuffix "m" $size) (eq (include "stampede.bytes" $size) (include "stampede.bytes" $values.nodes.storageSize))) }}
{{- fail (printf "nodes.storageSize is %s, but a StatefulSet cannot change its %s: follow \"Enlarge the volumes\" in docs/operate/kubernetes.md" $values.nodes.storageSize $size) }}
{{- end }}
{{- $running := int .spec.replicas }}
{{- range untilStep $running $count 1 }}
{{- if and $running (not (has (toString .) $joined)) (not (lookup "v1" "PersistentVolumeClaim" $.Release.Namespace (printf "data-%s-%d" $.Release.Name .))) }}
{{- fail (printf "nodes.count adds pod %d, which can only join with a token: add %d to nodes.joined, as \"Add a node\" in docs/operate/kubernetes.md describes" . .) }}
{{- end }}
{{- end }}
{{- end }}

{{- $setBy := dict "node.id" "nodes.joined" "node.data_dir" "nodes.storageSize" "listen" "service" "advertise" "nodes.joined" "cluster" "clusterName and nodes.count" "security" "tls" "serials.key_file" "serialKey" "serials.more_key_files" "serialKey" "backup.target" "backup.target and backup.continuous" "backup.recipients" "backup.recipients" "gateways.midtrans_keys_file" "gateways.midtransKey" "gateways.xendit_tokens_file" "gateways.xenditKey" "gateways.tls_dir" "gateways.tlsSecret" }}
{{- $known := include "stampede.defaults" . | fromYaml }}
{{- range $section, $keys := $values.config }}
{{- if and $known (not (hasKey $known $section)) }}
{{- fail (printf "config.%s is not a section of the configuration: use one of %s" $section (keys $known | sortAlpha | join ", ")) }}
{{- end }}
{{- range $key, $_ := $keys }}
{{- with get $setBy $section | default (get $setBy (print $section "." $key)) }}
{{- fail (printf "config.%s.%s belongs to the chart: remove it, and see %s in values.yaml" $section $key .) }}
{{- end }}
{{- if and $known (not (hasKey (get $known $section) $key)) }}
{{- fail (printf "config.%s.%s is not a key of the configuration: use one of %s" $section $key (get $known $section | keys | sortAlpha | join ", ")) }}
{{- end }}
{{- end }}
{{- end }}
{{- /* A conflict with a default is only a warning in the notes: small trial clusters run with one. So is
       any conflict in an upgrade, because an earlier chart accepted it. */}}
{{- range include "stampede.conflicts" . | fromYamlArray }}
{{- if and (not $.Release.IsUpgrade) (hasKey (dig "node" dict $values.config) .key) }}
{{- fail .message }}
{{- end }}
{{- end }}

{{- range $name := list "nodes" "sealer" "jobs" }}
{{- with get $values $name }}
{{- if and (.serviceAccount).annotations (not .serviceAccount.create) }}
{{- fail (printf "%s.serviceAccount.annotations apply only to an account that the chart creates: set %s.serviceAccount.create, or annotate your own" $name $name) }}
{{- end }}
{{- range keys (pick (.podLabels | default dict) "app.kubernetes.io/name" "app.kubernetes.io/instance" "app.kubernetes.io/component") }}
{{- fail (printf "%s.podLabels has %s, by which the chart selects its pods: remove it" $name .) }}
{{- end }}
{{- range .extraEnv }}
{{- if regexMatch "^(STAMPEDE_.*|POD_NAME|SSL_CERT_FILE)$" .name }}
{{- fail (printf "%s.extraEnv has %s, which belongs to the chart: remove it, and see config and trustedCAs in values.yaml" $name .name) }}
{{- end }}
{{- end }}
{{- end }}
{{- end }}

{{- range $name, $service := dict "service" $values.service "gateways.service" $values.gateways.service "sealer.service" ($values.sealer).service }}
{{- if and ($service).loadBalancerSourceRanges (ne $service.type "LoadBalancer") }}
{{- fail (printf "%s.loadBalancerSourceRanges limits only a load balancer: set %s.type to LoadBalancer, or use networkPolicy" $name $name) }}
{{- else if and ($service).externalTrafficPolicy (eq $service.type "ClusterIP") }}
{{- fail (printf "%s.externalTrafficPolicy does not apply to a ClusterIP service: remove it, or change %s.type" $name $name) }}
{{- end }}
{{- end }}
{{- if ($values.networkPolicy).enabled }}
{{- $from := $values.networkPolicy.from }}
{{- if and $values.gateways.secret (not ($from).webhook) }}
{{- fail "networkPolicy would block every payment notification: list the gateways or your proxy in networkPolicy.from.webhook" }}
{{- else if and $values.monitoring.serviceMonitor.enabled (not ($from).metrics) }}
{{- fail "networkPolicy would block Prometheus: list it in networkPolicy.from.metrics" }}
{{- else if and $values.drill.enabled (eq $values.drill.scenario "weekly") (not $values.drill.scenarioConfigMap) }}
{{- fail "the scenario weekly cuts a link, which the drill cannot do beside another NetworkPolicy: put a copy without the cut into drill.scenarioConfigMap, or turn networkPolicy.enabled off" }}
{{- end }}
{{- end }}

{{- with $values.gateways }}
{{- if and .secret (not (or .midtransKey .xenditKey)) }}
{{- fail "gateways.secret is set, but no gateway uses it: set gateways.midtransKey or gateways.xenditKey to a key of that Secret" }}
{{- end }}
{{- if and (not .secret) (or .midtransKey .xenditKey .tlsSecret) }}
{{- fail "gateways.secret is not set, so the webhook port would stay closed: name the Secret with the gateways' secrets" }}
{{- end }}
{{- end }}

{{- if include "stampede.hasSealer" . }}
{{- range list "replicas" "workers" "maxFileSizeMiB" "resources" "service" }}
{{- if not (hasKey $values.sealer .) }}
{{- fail (printf "sealer.%s is not set, as when --reuse-values keeps the defaults of an older chart: upgrade with --reset-then-reuse-values" .) }}
{{- end }}
{{- end }}
{{- if not (hasPrefix "https://" (dig "serials" "public_url" "" $values.config | toString)) }}
{{- fail "the sealers' QR codes would lead nowhere: set config.serials.public_url to the https:// address that publishes /verify/" }}
{{- end }}
{{- $signing := include "stampede.signingSecret" . }}
{{- $ofNodes := list (include "stampede.serialKeySecret" .) (include "stampede.tlsSecret" (list . "node")) $values.gateways.secret $values.backup.envSecret | compact }}
{{- if has $signing (append $ofNodes $values.gateways.tlsSecret) }}
{{- fail (printf "the nodes would hold the signing key, because they use the Secret %s: give sealer.signingSecret a Secret of its own" $signing) }}
{{- end }}
{{- range list (include "stampede.tlsSecret" (list . "sealer")) $values.sealer.httpsSecret }}
{{- if has . $ofNodes }}
{{- fail (printf "the sealers would hold the nodes' Secret %s: give tls.secrets.sealer and sealer.httpsSecret Secrets of their own" .) }}
{{- end }}
{{- end }}
{{- end }}

{{- $lacksCredentials := dict }}
{{- range list "nodes" "jobs" }}
{{- $_ := set $lacksCredentials . (not (or $values.backup.envSecret (include "stampede.serviceAccount" (list $ .)) (get $values .).extraEnv)) }}
{{- end }}
{{- range $name := list "backup" "restore" }}
{{- $target := (get $values $name).target }}
{{- if and (hasPrefix "s3://" $target) $lacksCredentials.jobs }}
{{- fail (printf "%s.target is in S3, but there are no credentials: set backup.envSecret to a Secret with the AWS_* variables, or jobs.serviceAccount for workload identity" $name) }}
{{- else if and $target (not (regexMatch "^(s3://.+|/backups/[^/.][^/]*)$" $target)) }}
{{- fail (printf "%s.target is %q: use s3://bucket/prefix, or /backups/FOLDER with backup.claim" $name $target) }}
{{- else if and (hasPrefix "/" $target) (not $values.backup.claim) }}
{{- fail (printf "%s.target is a folder, but no volume holds it: set backup.claim to an existing PersistentVolumeClaim" $name) }}
{{- end }}
{{- end }}
{{- if and $values.backup.target $values.backup.recipients (not $values.backup.identitySecret) }}
{{- fail "backup.recipients encrypts the backups, but the job cannot verify them: set backup.identitySecret to a Secret with a private key" }}
{{- else if contains "AGE-SECRET-KEY" (join "," $values.backup.recipients | upper) }}
{{- fail "backup.recipients has a private key: list the public keys, age1..." }}
{{- end }}
{{- if and $values.backup.continuous (not (hasPrefix "s3://" $values.backup.target)) }}
{{- fail "backup.continuous needs a target that every node reaches: set backup.target to s3://bucket/prefix" }}
{{- else if and $values.backup.continuous $lacksCredentials.nodes }}
{{- fail "backup.continuous makes the nodes write to S3, but they have no credentials: set backup.envSecret, or nodes.serviceAccount for workload identity" }}
{{- end }}
{{- /* The units of `stampede backup prune`, which refuses `m`. */}}
{{- $units := "nanos|[num]s(ec)?|millis|s|secs?|seconds?|mins?|minutes?|h|hrs?|hours?|d|days?|w|wks?|weeks?|months?|y|yrs?|years?|detik|menit|jam|hari|minggu|bulan|tahun" }}
{{- if and $values.backup.target (not (regexMatch (printf "^[0-9]+ ?(%s)$" $units) $values.backup.keepWithin)) }}
{{- fail (printf "backup.keepWithin is %s, whose unit is unknown or ambiguous: use min, h, d, w, months or y" $values.backup.keepWithin) }}
{{- end }}

{{- if $isRestoring }}
{{- $restore := $values.restore }}
{{- $name := ternary "restore.claims" "restore.target" (empty $restore.target) }}
{{- range $restore.claims }}
{{- if regexMatch (printf "^data-%s-[0-9]+$" $.Release.Name) . }}
{{- fail (printf "restore.claims has %s, which the new nodes would use: install under another release name" .) }}
{{- else if not (regexMatch (printf "/claims/%s[/ ]" (regexQuoteMeta .)) (print (join " " $restore.args) " ")) }}
{{- fail (printf "restore.claims has %s, but the job would not read it: add --from=/claims/%s to restore.args" . .) }}
{{- end }}
{{- end }}
{{- $new := $values.backup.target }}
{{- if .Release.IsUpgrade }}
{{- fail (printf "%s is set in an upgrade, and would stop every node: pass --set restore.target=%s once the restore job is complete; to restore again, install a new release" $name (ternary "" " --set-json 'restore.claims=[]'" (empty $restore.claims))) }}
{{- else if $values.init }}
{{- fail (printf "init forms an empty cluster, and %s restores an old one: set only one of them" $name) }}
{{- else if and $new (or (eq $restore.target $new) (has $new $restore.args) (has (print "--target=" $new) $restore.args)) }}
{{- fail "backup.target is the target to restore from, which belongs to the old cluster: give the new cluster another backup.target" }}
{{- else if include "stampede.hasVolumes" . }}
{{- fail (printf "a restore needs new volumes, but claims named data-%s-N exist: they may hold newer data than the backup, so keep them and install under another release name" .Release.Name) }}
{{- end }}
{{- end }}

{{- with lookup "batch/v1" "Job" .Release.Namespace (print .Release.Name "-restore") }}
{{- if and $.Release.IsUpgrade (not (dig "status" "succeeded" 0 .)) }}
{{- fail (printf "the job %s has not succeeded, so the nodes would start without the backup: wait for it, or read its log, uninstall the release, delete its volume claims and install again" .metadata.name) }}
{{- end }}
{{- end }}

{{- with $values.maintenance }}
{{- if and (not .args) (or .claims .pod) }}
{{- fail "the maintenance job has no command: set maintenance.args" }}
{{- end }}
{{- end }}

{{- with $values.drill }}
{{- if not .enabled }}
{{- else if not .image }}
{{- fail "drill.image is not set: build one with `make drill-image DRILL_IMAGE=REGISTRY/stampede-drill:TAG`, push it, and set drill.image to that name" }}
{{- else if not .pushgateway }}
{{- fail "drill.pushgateway is not set, so a failed drill would go unnoticed: set it to the URL of a Pushgateway" }}
{{- else if and .abortOnAlerts (not .prometheus) }}
{{- fail "drill.abortOnAlerts needs a Prometheus to ask: set drill.prometheus to its URL" }}
{{- else if lt $count 3 }}
{{- fail (printf "a drill would stop a cluster of %d: raise nodes.count to 3, or turn drill.enabled off" $count) }}
{{- end }}
{{- end }}
