{{- /*
A hook and not an ordinary job, because a rollback to the first revision would create an ordinary job
again, and it would form a second cluster if the volumes were lost meanwhile.
*/}}
{{- if and .Values.init .Release.IsInstall (not (include "stampede.hasVolumes" .)) -}}
apiVersion: batch/v1
kind: Job
metadata:
  {{- include "stampede.metadata" (list . "init" "-init") | nindent 2 }}
  annotations:
    helm.sh/hook: post-install
    helm.sh/hook-delete-policy: before-hook-creation,hook-succeeded
spec:
  backoffLimit: 0
  # A job that stayed pending must not form a cluster days later.
  activeDeadlineSeconds: 900
  template:
    {{- include "stampede.jobPod" (list . "init") | nindent 4 }}
      containers:
        - name: init
          {{- include "stampede.container" (list . .Values.image) | nindent 10 }}
          args: [init, --wait, --timeout, 10m{{ include "stampede.quotaFlags" . | replace " " ", " }}]
          env:
            {{- include "stampede.clientEnv" . | nindent 12 }}
            {{- include "stampede.extraEnv" .Values.jobs | nindent 12 }}
          resources:
            requests: {cpu: 50m, memory: 128Mi}
            limits: {memory: 128Mi}
          volumeMounts:
            - {name: tls, mountPath: /etc/stampede/tls, readOnly: true}
      volumes:
        {{- include "stampede.secretVolume" (list "tls" (include "stampede.tlsSecret" (list . "init"))) | nindent 8 }}
---
# A later hook, so it exists only if the job succeeded, and `helm uninstall` leaves it.
apiVersion: v1
kind: ConfigMap
metadata:
  {{- include "stampede.metadata" (list . "init" "-initialised") | nindent 2 }}
  annotations:
    helm.sh/hook: post-install
    helm.sh/hook-weight: "1"
data:
  cluster: {{ include "stampede.clusterName" . | quote }}
{{- end }}
