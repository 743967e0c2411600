{{- /* One step of the backup job. Takes (list $ STEP ARGUMENTS). */}}
{{- define "stampede.backupStep" -}}
{{- $root := first . }}
{{- $backup := $root.Values.backup }}
{{- $decrypts := and $backup.identitySecret (ne (index . 1) "create") }}
{{- $identity := ternary (list "--identity" "/etc/stampede/identity/identity.txt") (list) (not (empty $decrypts)) -}}
- name: {{ index . 1 }}
  {{- include "stampede.container" (list $root $root.Values.image) | nindent 2 }}
  args: {{ concat (list "backup" (index . 1) $backup.target) (last .) $identity | toJson }}
  env:
    {{- include "stampede.clientEnv" $root | nindent 4 }}
    {{- include "stampede.trustEnv" $root | nindent 4 }}
    {{- include "stampede.extraEnv" $root.Values.jobs | nindent 4 }}
  {{- with $backup.envSecret }}
  envFrom:
    - secretRef: {name: {{ quote . }}}
  {{- end }}
  resources: {{ include "stampede.workResources" $root }}
  volumeMounts:
    - {name: tls, mountPath: /etc/stampede/tls, readOnly: true}
    - {name: work, mountPath: /work}
    {{- if $decrypts }}
    - {name: identity, mountPath: /etc/stampede/identity, readOnly: true}
    {{- end }}
    {{- if $backup.claim }}
    - {name: backups, mountPath: /backups}
    {{- end }}
    {{- include "stampede.trustMount" $root | nindent 4 }}
{{- end }}

{{- $backup := .Values.backup }}
{{- if and $backup.target (not (include "stampede.isRestoringNewRelease" .)) }}
{{- /* On a full target the backup job fails before it prunes, so a second job does only that. */}}
{{- range $job, $schedule := dict "backup" $backup.schedule "prune" ($backup.pruneSchedule | default "47 3 * * *") }}
---
apiVersion: batch/v1
kind: CronJob
metadata:
  {{- include "stampede.metadata" (list $ "backup" (print "-" $job)) | nindent 2 }}
spec:
  schedule: {{ quote $schedule }}
  timeZone: {{ quote $backup.timeZone }}
  concurrencyPolicy: Forbid
  jobTemplate:
    metadata:
      labels:
        {{- include "stampede.selector" (list $ "backup") | nindent 8 }}
    spec:
      # A second attempt reuses the files that the first one sent.
      backoffLimit: 1
      activeDeadlineSeconds: {{ int $backup.deadlineSeconds }}
      template:
        {{- include "stampede.jobPod" (list $ "backup") | nindent 8 }}
          {{- if eq $job "backup" }}
          # The image has no shell, so each step is a container. They run in order.
          initContainers:
            {{- $create := list "--timeout" "1m" }}
            {{- range $backup.recipients }}
            {{- $create = concat $create (list "--recipient" .) }}
            {{- end }}
            {{- include "stampede.backupStep" (list $ "create" $create) | nindent 12 }}
            {{- include "stampede.backupStep" (list $ "verify" (list "--work-dir" "/work")) | nindent 12 }}
          {{- end }}
          containers:
            {{- $keep := list "--keep-last" (int $backup.keepLast | toString) "--keep-within" $backup.keepWithin }}
            {{- include "stampede.backupStep" (list $ "prune" (concat $keep (list "--work-dir" "/work"))) | nindent 12 }}
          volumes:
            {{- include "stampede.secretVolume" (list "tls" (include "stampede.tlsSecret" (list $ "backup"))) | nindent 12 }}
            {{- include "stampede.workVolume" $ | nindent 12 }}
            {{- with $backup.identitySecret }}
            {{- include "stampede.secretVolume" (list "identity" .) | nindent 12 }}
            {{- end }}
            {{- with $backup.claim }}
            - {name: backups, persistentVolumeClaim: {claimName: {{ quote . }}}}
            {{- end }}
            {{- include "stampede.trustVolume" $ | nindent 12 }}
{{- end }}

{{- $hasOperator := or (.Capabilities.APIVersions.Has "monitoring.coreos.com/v1/PrometheusRule") .Values.monitoring.rules.enabled }}
{{- if and $hasOperator (dig "alerts" "enabled" true $backup) }}
{{- $cluster := include "stampede.clusterName" . }}
{{- $name := print .Release.Name "-backup" }}
{{- $namespace := printf "namespace=%q" .Release.Namespace }}
{{- $cronJob := printf "{%s, cronjob=%q}" $namespace $name }}
---
apiVersion: monitoring.coreos.com/v1
kind: PrometheusRule
metadata:
  {{- include "stampede.metadata" (list . "backup" "-backup") | nindent 2 }}
    {{- with .Values.monitoring.rules.labels }}
    {{- toYaml . | nindent 4 }}
    {{- end }}
spec:
  groups:
    - name: stampede-backup-job-{{ $cluster }}
      rules:
        # Keeps StampedeNoBackups quiet if only the job, and no node, takes backups.
        - record: cluster:stampede_backup_job:present
          expr: vector(1)
          labels: {cluster: {{ quote $cluster }}}
        - alert: StampedeBackupJobFailed
          # Kubernetes keeps the last failed job, which counts until a later one succeeds.
          expr: |
            max(
              kube_job_status_start_time{ {{- $namespace }}}
              and on (job_name) kube_job_failed{ {{- $namespace }}, condition="true"} == 1
              and on (job_name) kube_job_owner{ {{- $namespace }}, owner_kind="CronJob", owner_name={{ quote $name }}}
            ) > (max(kube_cronjob_status_last_successful_time{{ $cronJob }}) or vector(0))
          for: 5m
          labels:
            severity: warning
            cluster: {{ quote $cluster }}
            {{ include "stampede.routingLabel" . }}
          annotations:
            summary: The latest backup job of cluster {{ $cluster }} failed
            description: Read the logs of the newest failed job of CronJob {{ .Release.Namespace }}/{{ $name }}.
        - alert: StampedeBackupJobNotScheduled
          # A running job delays the next one by at most its deadline. A suspended CronJob has no next time.
          expr: absent(kube_cronjob_next_schedule_time{{ $cronJob }} > time() - {{ int $backup.deadlineSeconds }})
          for: 1h
          labels:
            severity: warning
            cluster: {{ quote $cluster }}
            {{ include "stampede.routingLabel" . }}
          annotations:
            summary: No backup job of cluster {{ $cluster }} is scheduled
            description: >-
              Check that CronJob {{ .Release.Namespace }}/{{ $name }} exists and is not suspended, and that
              kube-state-metrics is scraped.
{{- end }}
{{- end }}
