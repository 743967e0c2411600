{{- $restore := .Values.restore }}
{{- /* Otherwise the StatefulSet creates it for its gated pod, so a GitOps tool never prunes it. */}}
{{- if include "stampede.isRestoringNewRelease" . }}
---
# The claim that the first pod will find under its name.
apiVersion: v1
kind: PersistentVolumeClaim
metadata:
  name: data-{{ .Release.Name }}-0
  namespace: {{ .Release.Namespace | quote }}
  labels:
    {{- include "stampede.selector" (list . "node") | nindent 4 }}
  annotations:
    # The upgrade that starts the nodes no longer renders this claim.
    helm.sh/resource-policy: keep
spec:
  {{- include "stampede.claim" . | nindent 2 }}
{{- end }}
{{- if include "stampede.isRestoring" . }}
{{- $command := ternary (list "recover" "apply") (list "backup" "restore" $restore.target) (empty $restore.target) }}
{{- $identity := ternary list (list "--identity" "/etc/stampede/identity/identity.txt") (empty (include "stampede.restoreIdentity" .)) }}
{{- $config := list "--config" "/etc/stampede/config/shared.toml" "--config" (printf "/etc/stampede/config/%s-0.toml" .Release.Name) }}
{{- $args := concat $command $restore.args $identity $config }}
---
apiVersion: batch/v1
kind: Job
metadata:
  {{- include "stampede.metadata" (list . "restore" "-restore") | nindent 2 }}
spec:
  backoffLimit: 0
  template:
    {{- include "stampede.offlinePod" (list . "restore" "") | nindent 4 }}
      containers:
        - name: restore
          resources: {{ toJson .Values.nodes.resources }}
          {{- include "stampede.offlineContainer" (list . $restore.claims $args) | nindent 10 }}
            - {name: data, mountPath: /var/lib/stampede}
            - {name: config, mountPath: /etc/stampede/config, readOnly: true}
            - {name: serial-key, mountPath: /etc/stampede/serial-key, readOnly: true}
            - {name: tls, mountPath: /etc/stampede/tls, readOnly: true}
      volumes:
        - {name: data, persistentVolumeClaim: {claimName: data-{{ .Release.Name }}-0}}
        - {name: config, configMap: {name: {{ .Release.Name }}-config}}
        {{- include "stampede.serialKeyVolume" . | nindent 8 }}
        {{- /* With the node's certificate, the restore can recognise an old node that still runs. */}}
        - name: tls
          secret: {secretName: {{ include "stampede.tlsSecret" (list . "node") | quote }}, defaultMode: 288, optional: true}
        {{- include "stampede.offlineVolumes" (list . $restore.claims $args) | nindent 8 }}
{{- end }}
