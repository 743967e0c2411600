{{- /*
Takes (list $ COMPONENT SUFFIX PORTS), where PORTS maps port names to keys of networkPolicy.from.

Policies add up to what any of them allows. The drill's could neither cut the peer port, which this
one opens, nor keep the other ports closed, so the drill cuts no link beside it.
*/}}
{{- define "stampede.networkPolicy" -}}
{{- $root := first . -}}
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  {{- include "stampede.metadata" (initial .) | nindent 2 }}
spec:
  podSelector:
    matchLabels:
      {{- include "stampede.selector" (slice . 0 2) | nindent 6 }}
  policyTypes: [Ingress]
  ingress:
    - from:
        - podSelector:
            matchLabels: {app.kubernetes.io/name: stampede, app.kubernetes.io/instance: {{ quote $root.Release.Name }}}
    {{- range $port, $key := last . }}
    {{- /* A rule without sources would allow all of them. */}}
    {{- with get ($root.Values.networkPolicy.from | default dict) $key }}
    - ports: [{port: {{ $port }}}]
      from: {{ toJson . }}
    {{- end }}
    {{- end }}
{{- end }}

{{- if (.Values.networkPolicy).enabled }}
---
{{ include "stampede.networkPolicy" (list . "node" "" (dict "client" "client" "webhook" "webhook" "admin" "admin" "metrics" "metrics")) }}
    # The restore job of another release refuses to run while one of these nodes answers it.
    - ports: [{port: peer}]
      from:
        - podSelector:
            matchLabels: {app.kubernetes.io/name: stampede, app.kubernetes.io/component: restore}
{{- if (.Values.balancer).enabled }}
---
{{ include "stampede.networkPolicy" (list . "balancer" "-balancer" (dict "portals" "client" "client" "client" "public" "webhook" "status" "metrics")) }}
{{- end }}
{{- if include "stampede.hasSealer" . }}
---
{{ include "stampede.networkPolicy" (list . "sealer" "-sealer" (dict "https" "sealer" "metrics" "metrics")) }}
{{- end }}
{{- end }}
