{{- if .Values.restore.target -}}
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
---
apiVersion: batch/v1
kind: Job
metadata:
  {{- include "stampede.metadata" (list . "restore" "-restore") | nindent 2 }}
spec:
  backoffLimit: 0
  template:
    {{- /* It is placed like a node, because the volume is created where its first pod runs. */}}
    {{- $placed := dict "jobs" (merge (pick .Values.nodes "nodeSelector" "tolerations") (pick .Values.jobs "podAnnotations")) }}
    {{- $values := merge $placed (omit .Values "jobs") }}
    {{- include "stampede.jobPod" (list (dict "Values" $values "Release" .Release) "restore") | nindent 4 }}
      containers:
        - name: restore
          {{- include "stampede.container" (list . .Values.image) | nindent 10 }}
          {{- $config := list "--config" "/etc/stampede/config/shared.toml" "--config" (printf "/etc/stampede/config/%s-0.toml" .Release.Name) }}
          {{- $identity := ternary (list "--identity" "/etc/stampede/identity/identity.txt") list (not (empty .Values.restore.identitySecret)) }}
          args: {{ concat (list "backup" "restore" .Values.restore.target) .Values.restore.args $identity $config | toJson }}
          env:
            {{- include "stampede.trustEnv" . | nindent 12 }}
          {{- with .Values.backup.envSecret }}
          envFrom:
            - secretRef: {name: {{ quote . }}}
          {{- end }}
          resources: {{ toJson .Values.nodes.resources }}
          volumeMounts:
            - {name: data, mountPath: /var/lib/stampede}
            - {name: config, mountPath: /etc/stampede/config, readOnly: true}
            - {name: serial-key, mountPath: /etc/stampede/serial-key, readOnly: true}
            - {name: tls, mountPath: /etc/stampede/tls, readOnly: true}
            {{- if .Values.backup.claim }}
            {{- /* A restore marks its target, which a rehearsal must never do. */}}
            - {name: backups, mountPath: /backups, readOnly: {{ has "--rehearsal" .Values.restore.args }}}
            {{- end }}
            {{- if .Values.restore.identitySecret }}
            - {name: identity, mountPath: /etc/stampede/identity, readOnly: true}
            {{- end }}
            {{- include "stampede.trustMount" . | nindent 12 }}
      volumes:
        - {name: data, persistentVolumeClaim: {claimName: data-{{ .Release.Name }}-0}}
        - {name: config, configMap: {name: {{ .Release.Name }}-config}}
        {{- include "stampede.serialKeyVolume" . | nindent 8 }}
        {{- /* With the node's certificate, the restore can recognise an old node that still runs. */}}
        - name: tls
          secret: {secretName: {{ include "stampede.tlsSecret" (list . "node") | quote }}, defaultMode: 288, optional: true}
        {{- with .Values.restore.identitySecret }}
        {{- include "stampede.secretVolume" (list "identity" .) | nindent 8 }}
        {{- end }}
        {{- with .Values.backup.claim }}
        - {name: backups, persistentVolumeClaim: {claimName: {{ quote . }}}}
        {{- end }}
        {{- include "stampede.trustVolume" . | nindent 8 }}
{{- end }}
