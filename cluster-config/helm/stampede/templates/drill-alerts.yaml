{{- /* `helm template` sees no API of the cluster, and then has no way to tell. */}}
{{- $seesCluster := lookup "apps/v1" "StatefulSet" .Release.Namespace "" }}
{{- $lacksOperator := and $seesCluster (not (.Capabilities.APIVersions.Has "monitoring.coreos.com/v1/PrometheusRule")) }}
{{- if and .Values.drill.enabled .Values.drill.alerts.enabled (not $lacksOperator) }}
{{- $cluster := include "stampede.clusterName" . }}
{{- $ours := printf "{job=\"stampede-drill\", cluster=%q}" $cluster }}
{{- $hours := int .Values.drill.alerts.overdueAfterHours -}}
apiVersion: monitoring.coreos.com/v1
kind: PrometheusRule
metadata:
  {{- include "stampede.metadata" (list . "drill" "-drill") | nindent 2 }}
    {{- with .Values.monitoring.rules.labels }}
    {{- toYaml . | nindent 4 }}
    {{- end }}
spec:
  groups:
    - name: stampede-drill-{{ $cluster }}
      rules:
        - alert: StampedeDrillFailed
          # The Pushgateway keeps the result of every scenario that ever ran; the newest one counts.
          expr: |
            max by (cluster, scenario) (stampede_drill_result_exit_code{{ $ours }}) != 0
            and on (cluster, scenario) topk(1, stampede_drill_result_timestamp_seconds{{ $ours }})
          labels:
            severity: warning
            {{ include "stampede.routingLabel" . }}
          annotations:
            summary: The latest drill of cluster {{ $cluster }} failed
            description: >-
              Scenario {{ "{{ $labels.scenario }} exited with {{ $value }}" }}. Read the log of the newest
              job of CronJob {{ .Release.Namespace }}/{{ .Release.Name }}-drill.
        - alert: StampedeDrillOverdue
          expr: time() - max by (cluster) (stampede_drill_result_timestamp_seconds{{ $ours }}) > {{ $hours }} * 3600
          labels:
            severity: warning
            {{ include "stampede.routingLabel" . }}
          annotations:
            summary: The drill of cluster {{ $cluster }} is overdue
            description: >-
              The latest result is {{ "{{ $value | humanizeDuration }}" }} old. Check that CronJob
              {{ .Release.Namespace }}/{{ .Release.Name }}-drill is not suspended, and that its pods start.
        - alert: StampedeDrillOverdue
          expr: max by (cluster) (absent(stampede_drill_result_timestamp_seconds{{ $ours }}))
          for: {{ $hours }}h
          labels:
            severity: warning
            {{ include "stampede.routingLabel" . }}
          annotations:
            summary: The drill of cluster {{ $cluster }} is overdue
            description: >-
              Prometheus has seen no result for {{ $hours }} hours. Check the jobs of CronJob
              {{ .Release.Namespace }}/{{ .Release.Name }}-drill, and that the Pushgateway is scraped with honor_labels.
{{- end }}
