{{/* The nodes' configuration files. */}}

{{/* The keys that the chart sets on every node, as YAML. */}}
{{- define "stampede.ownKeys" -}}
node:
  data_dir: /var/lib/stampede
listen:
  client: 0.0.0.0:7700
  peer: 0.0.0.0:7701
  webhook: 0.0.0.0:7702
  admin: 0.0.0.0:7703
  metrics: 0.0.0.0:9464
security:
  tls_dir: /etc/stampede/tls
serials:
  key_file: /etc/stampede/serial-key/{{ .Values.serialKey.key }}
  {{- with .Values.serialKey.moreKeys }}
  more_key_files:
    {{- range . }}
    - /etc/stampede/serial-key/{{ . }}
    {{- end }}
  {{- end }}
{{- if .Values.gateways.secret }}
gateways:
  {{- with .Values.gateways.midtransKey }}
  midtrans_keys_file: /etc/stampede/gateways/{{ . }}
  {{- end }}
  {{- with .Values.gateways.xenditKey }}
  xendit_tokens_file: /etc/stampede/gateways/{{ . }}
  {{- end }}
  {{- if .Values.gateways.tlsSecret }}
  tls_dir: /etc/stampede/webhook-tls
  {{- end }}
{{- end }}
{{- if .Values.backup.continuous }}
backup:
  target: {{ .Values.backup.target | quote }}
  serial_leases: {{ dig "backup" "serial_leases" true .Values.config }}
  {{- with .Values.backup.recipients }}
  recipients: {{ toJson . }}
  {{- end }}
{{- end }}
{{- end }}

{{/* Helm reads every number as a float. JSON prints a whole one as TOML wants it; toToml does not. */}}
{{- define "stampede.sharedFile" -}}
{{- range $section, $keys := mergeOverwrite (deepCopy .Values.config) (include "stampede.ownKeys" . | fromYaml) }}
[{{ $section }}]
{{- range $key, $value := $keys }}
{{ $key }} = {{ toRawJson $value }}
{{- end }}
{{ end }}
{{- end }}

{{/*
One pod's file; takes (list $ ORDINAL). The image has no shell that could add one to an ordinal, so
each pod picks its file by its name. The member list is here, and not in the shared file, so that a
change of membership restarts no other pod.
*/}}
{{- define "stampede.podFile" -}}
{{- $root := first . }}
{{- $joined := toStrings $root.Values.nodes.joined }}
{{- /* With only itself in its list, the last founder could form a second cluster on a lost volume. */}}
{{- $isAlone := and $joined (eq (add1 (len (uniq $joined))) (int64 $root.Values.nodes.count)) }}
{{- if or $isAlone (has (toString (last .)) $joined) -}}
[advertise]
client = "{{ include "stampede.host" . }}:7700"
peer = "{{ include "stampede.host" . }}:7701"
{{- else -}}
[node]
id = {{ add1 (last .) }}

[cluster]
name = {{ include "stampede.clusterName" $root | quote }}
members = [
{{- range until (int $root.Values.nodes.count) }}
{{- if not (has (toString .) $joined) }}
{{- $host := include "stampede.host" (list $root .) }}
    { id = {{ add1 . }}, client = "{{ $host }}:7700", peer = "{{ $host }}:7701", admin = "{{ $host }}:7703" },
{{- end }}
{{- end }}
]
{{- end }}
{{- end }}
