{{- /* They have no rights in Kubernetes. A cloud's workload identity mounts a token of its own. */}}
{{- range $key, $component := dict "nodes" "node" "sealer" "sealer" "jobs" "jobs" }}
{{- $account := (index $.Values $key).serviceAccount }}
{{- if ($account).create }}
---
apiVersion: v1
kind: ServiceAccount
metadata:
  name: {{ include "stampede.serviceAccount" (list $ $key) | quote }}
  namespace: {{ $.Release.Namespace | quote }}
  labels:
    {{- include "stampede.labels" (list $ $component) | nindent 4 }}
  annotations: {{ $account.annotations | default dict | toJson }}
{{- end }}
{{- end }}
