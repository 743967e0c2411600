{{- /* monitoring/alertmanager.yml, in the form that the Prometheus Operator takes. */}}

{{- /* Takes a list of matchers of the form "NAME OPERATOR VALUE". */}}
{{- define "stampede.matchers" -}}
{{- $matchers := list }}
{{- range . }}
{{- $parts := splitn " " 3 . }}
{{- $matchers = append $matchers (dict "name" $parts._0 "matchType" $parts._1 "value" $parts._2) }}
{{- end }}
{{- toJson $matchers }}
{{- end }}

{{- /* An AlertmanagerConfig applies only to the alerts that carry its namespace as a label. */}}
{{- define "stampede.routingLabel" -}}
{{- if (.Values.monitoring.alertmanager).enabled }}
{{- printf "namespace: %q" .Release.Namespace }}
{{- end }}
{{- end }}

{{- define "stampede.route" -}}
receiver: {{ .receiver }}
{{- if .group_wait }}
groupWait: {{ .group_wait }}
groupInterval: {{ .group_interval }}
repeatInterval: {{ .repeat_interval }}
{{- end }}
{{- end }}

{{- with .Values.monitoring.alertmanager }}
{{- if .enabled }}
{{- if not $.Values.monitoring.rules.enabled }}
{{- fail "monitoring.alertmanager routes only this release's alerts: set monitoring.rules.enabled too" }}
{{- else if not (.receivers).page }}
{{- fail "monitoring.alertmanager would page nobody: set monitoring.alertmanager.receivers.page" }}
{{- end }}
{{- $config := include "stampede.linkedFile" (list $ "monitoring/alertmanager.yml") | fromYaml }}
{{- $receivers := .receivers }}
apiVersion: monitoring.coreos.com/v1alpha1
kind: AlertmanagerConfig
metadata:
  {{- include "stampede.metadata" (list $ "monitoring" "") | nindent 2 }}
    {{- with .labels }}
    {{- toYaml . | nindent 4 }}
    {{- end }}
spec:
  receivers:
    {{- range $config.receivers }}
    - {{ get $receivers (trimPrefix "stampede-" .name) | default dict | merge . | toJson }}
    {{- end }}
  route:
    matchers: {{ include "stampede.matchers" (list "alertname =~ Stampede.+") }}
    groupBy: {{ toJson $config.route.group_by }}
    {{- include "stampede.route" $config.route | nindent 4 }}
    routes:
      {{- range $config.route.routes }}
      - matchers: {{ include "stampede.matchers" .matchers }}
        {{- include "stampede.route" . | nindent 8 }}
      {{- end }}
  inhibitRules:
    {{- range $config.inhibit_rules }}
    - sourceMatch: {{ include "stampede.matchers" .source_matchers }}
      targetMatch: {{ include "stampede.matchers" .target_matchers }}
      equal: {{ toJson .equal }}
    {{- end }}
{{- end }}
{{- end }}
