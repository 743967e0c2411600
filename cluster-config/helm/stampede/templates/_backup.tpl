{{/* Backup targets, and the protection that the values give. */}}

{{/* A target as the program compares it. */}}
{{- define "stampede.location" -}}
{{- if hasPrefix "/" . }}{{ clean . }}{{ else }}{{ regexReplaceAll "/+$" . "" }}{{ end }}
{{- end }}

{{/* The variables of `extraEnv` whose names have a prefix, as JSON. Takes (list SETTINGS PREFIX). */}}
{{- define "stampede.variables" -}}
{{- $found := dict }}
{{- range (first .).extraEnv }}
{{- if hasPrefix (last $) .name }}{{ $_ := set $found .name . }}{{ end }}
{{- end }}
{{- toJson $found }}
{{- end }}

{{/* Not empty if the nodes use the target. */}}
{{- define "stampede.isContinuous" -}}
{{- if eq (toString .Values.backup.continuous) "true" }}true{{ end }}
{{- end }}

{{/* The Secret with the private key for a restore, if there is one. */}}
{{- define "stampede.restoreIdentity" -}}
{{ .Values.restore.identitySecret | default .Values.backup.identitySecret | default "" }}
{{- end }}

{{/* The part of the notes that says what the backups lack. */}}
{{- define "stampede.backupNotes" -}}
{{- $backup := .Values.backup }}
{{- $name := .Release.Name }}
{{- $kubectl := print "kubectl --namespace " .Release.Namespace }}
{{- $isInS3 := hasPrefix "s3://" $backup.target }}
{{- if not $backup.target -}}
Warning: no backups are taken, so the ledger would be lost with its volumes. Set backup.target,
backup.envSecret and backup.continuous, as "Backups" in docs/operate/kubernetes.md describes.
{{- else -}}
Backups in {{ $backup.target }} are taken, verified and pruned on the schedule "{{ $backup.schedule }}".
The job needs the Secret {{ include "stampede.tlsSecret" (list . "backup") }}. Try it once the cluster is formed:
  {{ $kubectl }} create job --from=cronjob/{{ $name }}-backup {{ $name }}-backup-now
{{- if not (include "stampede.isContinuous" .) }}
Warning: there is no archive and there are no serial leases. A restore would lose every write since the
last job and retire each series, and the nodes cannot notice that their volumes were lost or reverted.
{{ ternary "Give the nodes access to the bucket" "Use a target in S3" $isInS3 }}, and set backup.continuous=true.
{{- else }}
{{- if regexMatch "^(false|no|off|0)$" (dig "backup" "serial_leases" true .Values.config | toString | lower) }}
Warning: config.backup.serial_leases is off, so a restore would retire each series.
{{- end }}
{{- if not (include "stampede.seconds" (dig "backup" "archive_interval" "1s" .Values.config) | float64) }}
Warning: config.backup.archive_interval is 0, so a restore would lose every write since the last backup.
{{- end }}
{{- end }}
{{- if and $isInS3 (not .Values.trustedCAs.configMap) }}
Warning: the image trusts no CA, so it reaches no bucket over HTTPS. Set trustedCAs.configMap.
{{- end }}
{{- if $backup.recipients }}
Keep a copy of the Secret {{ $backup.identitySecret }} outside Kubernetes: without it nothing can be restored.
{{- else }}
Warning: the backups are not encrypted. Create a key, and keep a copy of it outside Kubernetes:
  stampede backup keygen identity.txt
  {{ $kubectl }} create secret generic {{ $name }}-backup-identity --from-file identity.txt
  helm upgrade {{ $name }} CHART --namespace {{ .Release.Namespace }} --reuse-values --set 'backup.recipients={PUBLIC_KEY},backup.identitySecret={{ $name }}-backup-identity'
{{- end }}
{{- end }}
{{- end }}
