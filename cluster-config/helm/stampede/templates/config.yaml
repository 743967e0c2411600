apiVersion: v1
kind: ConfigMap
metadata:
  {{- include "stampede.metadata" (list . "node" "-config") | nindent 2 }}
data:
  # For the restore job. A node's pod has its own copy.
  shared.toml: |
    {{- include "stampede.sharedFile" . | trim | nindent 4 }}
  {{- range until (int .Values.nodes.count) }}
  {{ $.Release.Name }}-{{ . }}.toml: |
    {{- include "stampede.podFile" (list $ .) | nindent 4 }}
  {{- end }}
