{{- $drill := .Values.drill }}
{{- if and $drill.enabled (not (include "stampede.isRestoringNewRelease" .)) }}
{{- $pods := list }}
{{- range until (int .Values.nodes.count) }}
{{- $pods = append $pods (printf "%s-%d" $.Release.Name .) }}
{{- end }}
{{- $metadata := include "stampede.metadata" (list . "drill" "-drill") -}}
apiVersion: v1
kind: ServiceAccount
metadata:
  {{- $metadata | nindent 2 }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  {{- $metadata | nindent 2 }}
rules:
  - apiGroups: [apps]
    resources: [statefulsets]
    verbs: [get, list]
  - apiGroups: [""]
    resources: [pods]
    verbs: [get, list]
  - apiGroups: [""]
    resources: [pods]
    verbs: [delete]
    resourceNames: {{ toJson $pods }}
  {{- if $drill.linkSidecars }}
  - apiGroups: [""]
    resources: [pods/ephemeralcontainers]
    verbs: [update]
    resourceNames: {{ toJson $pods }}
  - apiGroups: [""]
    resources: [pods/log]
    verbs: [get]
    resourceNames: {{ toJson $pods }}
  {{- end }}
  # RBAC cannot limit `create` to names, so this covers the namespace.
  - apiGroups: [networking.k8s.io]
    resources: [networkpolicies]
    verbs: [get, list, create, patch, delete]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  {{- $metadata | nindent 2 }}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: Role, name: {{ .Release.Name }}-drill}
subjects:
  - {kind: ServiceAccount, name: {{ .Release.Name }}-drill, namespace: {{ .Release.Namespace | quote }}}
---
apiVersion: batch/v1
kind: CronJob
metadata:
  {{- $metadata | nindent 2 }}
spec:
  schedule: {{ quote $drill.schedule }}
  timeZone: {{ quote $drill.timeZone }}
  suspend: {{ $drill.suspend }}
  concurrencyPolicy: Forbid
  # A drill that missed its time is skipped, not run when no one expects it.
  startingDeadlineSeconds: 900
  jobTemplate:
    metadata:
      labels:
        {{- include "stampede.selector" (list . "drill") | nindent 8 }}
    spec:
      # A second attempt would hide the first one's result.
      backoffLimit: 0
      activeDeadlineSeconds: {{ int $drill.deadlineSeconds }}
      template:
        {{- include "stampede.jobPod" (list . "drill") | nindent 8 }}
          serviceAccountName: {{ .Release.Name }}-drill
          # Time to undo the faults after SIGTERM.
          terminationGracePeriodSeconds: 120
          containers:
            - name: drill
              {{- include "stampede.container" (list . $drill.image) | nindent 14 }}
              args:
                - run
                - {{ print (ternary "" "/etc/stampede/scenarios/" (empty $drill.scenarioConfigMap)) $drill.scenario | quote }}
                - --target=kubernetes
                - --namespace={{ .Release.Namespace }}
                - --release={{ .Release.Name }}
                - --credentials=/etc/stampede/tls
                - --confirm={{ include "stampede.clusterName" . }}
                - --out=/runs/$(POD_NAME)
                - {{ print "--pushgateway=" $drill.pushgateway | quote }}
                {{- with $drill.prometheus }}
                - {{ print "--prometheus=" . | quote }}
                {{- end }}
                {{- range $drill.abortOnAlerts }}
                - {{ print "--abort-on-alert=" . | quote }}
                {{- end }}
                {{- range $drill.args }}
                - {{ quote . }}
                {{- end }}
              env:
                - name: POD_NAME
                  valueFrom: {fieldRef: {fieldPath: metadata.name}}
                # kubectl keeps a cache there.
                - {name: HOME, value: /tmp}
                {{- if $drill.linkSidecars }}
                - {name: STAMPEDE_DRILL_IMAGE, value: {{ quote $drill.image }}}
                {{- end }}
                {{- include "stampede.trustEnv" . | nindent 16 }}
              resources: {{ toJson $drill.resources }}
              volumeMounts:
                - {name: tls, mountPath: /etc/stampede/tls, readOnly: true}
                - {name: runs, mountPath: /runs}
                - {name: tmp, mountPath: /tmp}
                {{- if $drill.scenarioConfigMap }}
                - {name: scenarios, mountPath: /etc/stampede/scenarios, readOnly: true}
                {{- end }}
                {{- include "stampede.trustMount" . | nindent 16 }}
          volumes:
            {{- include "stampede.secretVolume" (list "tls" (include "stampede.tlsSecret" (list . "drill"))) | nindent 12 }}
            {{- if $drill.claim }}
            - {name: runs, persistentVolumeClaim: {claimName: {{ quote $drill.claim }}}}
            {{- else }}
            - {name: runs, emptyDir: {}}
            {{- end }}
            - {name: tmp, emptyDir: {}}
            {{- with $drill.scenarioConfigMap }}
            - {name: scenarios, configMap: {name: {{ quote . }}}}
            {{- end }}
            {{- include "stampede.trustVolume" . | nindent 12 }}
{{- end }}
