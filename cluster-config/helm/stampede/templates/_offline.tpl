{{/* The parts that the restore and maintenance jobs share. Both open nodes' volumes. */}}

{{/*
The start of the pod template. Takes (list $ COMPONENT POD), where POD is empty or a pod whose
machine to use. The job is placed like a node, because a volume is created where its first pod runs.
*/}}
{{- define "stampede.offlinePod" -}}
{{- $values := (first .).Values }}
{{- $affinity := pick ($values.nodes.affinity | default dict) "nodeAffinity" }}
{{- with last . }}
{{- $term := dict "topologyKey" "kubernetes.io/hostname" "labelSelector" (dict "matchLabels" (dict "statefulset.kubernetes.io/pod-name" .)) }}
{{- $_ := set $affinity "podAffinity" (dict "requiredDuringSchedulingIgnoredDuringExecution" (list $term)) }}
{{- end }}
{{- $settings := merge (dict "affinity" $affinity) (pick $values.nodes "nodeSelector" "tolerations") (pick $values.jobs "podLabels" "podAnnotations") }}
{{- include "stampede.jobPod" (append (initial .) $settings) }}
{{- end }}

{{/* Not empty if ARGUMENTS use backup.claim. Otherwise it would only tie the job to its zone. */}}
{{- define "stampede.namesBackups" -}}
{{- if regexMatch "[ =]/backups" (join " " .) }}true{{ end }}
{{- end }}

{{/* The Secret with a private key that a job mounts, if any. Takes (list $ CLAIMS ARGUMENTS). */}}
{{- define "stampede.offlineIdentity" -}}
{{- if or (first .).Values.restore.identitySecret (contains "/etc/stampede/identity/" (join " " (last .))) }}
{{- include "stampede.restoreIdentity" (first .) }}
{{- end }}
{{- end }}

{{/* Fields of the container, ending in its first `volumeMounts`. Takes (list $ CLAIMS ARGUMENTS). */}}
{{- define "stampede.offlineContainer" -}}
{{- $root := first . }}
{{- $values := $root.Values }}
{{- include "stampede.container" (list $root $values.image) }}
args: {{ last . | toJson }}
env:
  {{- include "stampede.trustEnv" $root | nindent 2 }}
  {{- include "stampede.extraEnv" $values.jobs | nindent 2 }}
{{- with $values.backup.envSecret }}
envFrom:
  - secretRef: {name: {{ quote . }}}
{{- end }}
volumeMounts:
  {{- range $index, $claim := index . 1 }}
  - {name: claim-{{ $index }}, mountPath: /claims/{{ $claim }}}
  {{- end }}
  {{- if and $values.backup.claim (include "stampede.namesBackups" (last .)) }}
  {{- /* A restore writes a restore record to its target, which a rehearsal must never do. */}}
  - {name: backups, mountPath: /backups, readOnly: {{ has "--rehearsal" (last .) }}}
  {{- end }}
  {{- if include "stampede.offlineIdentity" . }}
  - {name: identity, mountPath: /etc/stampede/identity, readOnly: true}
  {{- end }}
  {{- include "stampede.trustMount" $root | nindent 2 }}
{{- end }}

{{/* The items of `volumes` for those mounts. Takes (list $ CLAIMS ARGUMENTS). */}}
{{- define "stampede.offlineVolumes" -}}
{{- $root := first . }}
{{- include "stampede.trustVolume" $root }}
{{- range $index, $claim := index . 1 }}
- {name: claim-{{ $index }}, persistentVolumeClaim: {claimName: {{ quote $claim }}}}
{{- end }}
{{- with and (include "stampede.namesBackups" (last .)) $root.Values.backup.claim }}
- {name: backups, persistentVolumeClaim: {claimName: {{ quote . }}}}
{{- end }}
{{- with include "stampede.offlineIdentity" . }}
{{ include "stampede.secretVolume" (list "identity" .) }}
{{- end }}
{{- end }}
