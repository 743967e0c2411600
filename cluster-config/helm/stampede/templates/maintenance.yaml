{{- /* It mounts no configuration, so that it also runs after `helm uninstall`. */}}
{{- $job := .Values.maintenance }}
{{- if ($job).args -}}
apiVersion: batch/v1
kind: Job
metadata:
  {{- include "stampede.metadata" (list . "maintenance" "-maintenance") | nindent 2 }}
spec:
  backoffLimit: 0
  template:
    {{- include "stampede.offlinePod" (list . "maintenance" $job.pod) | nindent 4 }}
      containers:
        - name: maintenance
          resources: {{ include "stampede.workResources" . }}
          {{- include "stampede.offlineContainer" (list . $job.claims $job.args) | nindent 10 }}
            - {name: work, mountPath: /tmp}
      volumes:
        {{- include "stampede.workVolume" . | nindent 8 }}
        {{- include "stampede.offlineVolumes" (list . $job.claims $job.args) | nindent 8 }}
{{- end }}
