{{- /* HAProxy asks DNS itself, without the resolver's search path, so it needs full names. */}}
{{- define "stampede.balancerFile" -}}
{{- $domain := .Values.balancer.clusterDomain }}
{{- $gateways := dig "gateways" dict .Values.config -}}
[servers]
nodes = [
{{- range until (int .Values.nodes.count) }}
  "{{ include "stampede.host" (list $ .) }}.{{ $domain }}",
{{- end }}
]
{{- if include "stampede.hasSealer" . }}
# This service is headless, so its name has the address of every sealer.
sealers = ["{{ .Release.Name }}-sealer-metrics.{{ .Release.Namespace }}.svc.{{ $domain }}"]
{{- end }}
webhook_tls = {{ ne (toString $gateways.tls) "false" }}
midtrans_status_check = {{ not (empty (or $gateways.midtrans_status_url $gateways.midtrans_status_address)) }}
attempt_timeout = "{{ if eq (dig "raft" "profile" "" .Values.config) "region" }}4s{{ else }}2s{{ end }}"

[listen]
public = "0.0.0.0:8444"
gateway_sources = {{ toJson .Values.balancer.gatewaySources }}
admin = ""

[process]
tls_dir = "/etc/stampede/tls"
foreground = true
follow_dns = true
{{- end }}

{{- if (.Values.balancer).enabled }}
{{- $balancer := .Values.balancer }}
{{- if not (and $balancer.image $balancer.clusterDomain $balancer.service $balancer.publicService) }}
{{- fail "the balancer's default values are missing: upgrade with --reset-then-reuse-values instead of --reuse-values" }}
{{- else if not $balancer.tlsSecret }}
{{- fail "balancer.tlsSecret is not set: name a Secret with a public certificate, in tls.crt and tls.key" }}
{{- else if or .Values.gateways.tlsSecret (.Values.sealer).httpsSecret }}
{{- fail "the balancer trusts only the cluster's CA: move the certificate of gateways.tlsSecret or sealer.httpsSecret to balancer.tlsSecret" }}
{{- end }}
{{- $selector := include "stampede.selector" (list . "balancer") | fromYaml | toJson }}
apiVersion: apps/v1
kind: Deployment
metadata:
  {{- include "stampede.metadata" (list . "balancer" "-balancer") | nindent 2 }}
spec:
  replicas: {{ int $balancer.replicas }}
  strategy:
    rollingUpdate: {maxUnavailable: 0, maxSurge: 1}
  selector:
    matchLabels: {{ $selector }}
  template:
    metadata:
      labels: {{ $selector }}
      annotations:
        {{- with $balancer.podAnnotations }}
        {{- toYaml . | nindent 8 }}
        {{- end }}
        stampede/balancer.toml: |
          {{- include "stampede.balancerFile" . | nindent 10 }}
    spec:
      {{- include "stampede.pod" (list . $balancer) | nindent 6 }}
      automountServiceAccountToken: false
      # One dead machine should cost a node or a balancer, not both.
      affinity:
        podAntiAffinity:
          preferredDuringSchedulingIgnoredDuringExecution:
            {{- range $component, $weight := dict "balancer" 100 "node" 50 }}
            - weight: {{ $weight }}
              podAffinityTerm:
                topologyKey: kubernetes.io/hostname
                labelSelector: {matchLabels: {{ include "stampede.selector" (list $ $component) | fromYaml | toJson }}}
            {{- end }}
      initContainers:
        - name: configure
          {{- include "stampede.container" (list . .Values.image) | nindent 10 }}
          args: [generate, balancer, --dir, /etc/stampede/config, --out, /etc/stampede/balancer]
          resources: {{ toJson $balancer.resources }}
          volumeMounts:
            - {name: config, mountPath: /etc/stampede/config, readOnly: true}
            - {name: generated, mountPath: /etc/stampede/balancer}
      containers:
        - name: haproxy
          {{- include "stampede.container" (list . $balancer.image) | nindent 10 }}
          command: [haproxy, -W, -db, -f, /etc/stampede/balancer/haproxy.cfg]
          ports:
            - {name: public, containerPort: 8444}
            - {name: portals, containerPort: 8443}
            - {name: client, containerPort: 7700}
            - {name: status, containerPort: 8404}
          # The call goes to a node, and to a second one if the first is silent.
          readinessProbe:
            httpGet: {path: /readyz, port: status}
            periodSeconds: 1
            timeoutSeconds: 6
            failureThreshold: 2
          # A probe is a pod's only periodic command. This one makes HAProxy load renewed
          # certificates, without dropping a connection. It never restarts the container.
          livenessProbe:
            exec:
              command:
                - sh
                - -c
                - cd /etc/stampede; if [ tls/tls.crt -nt balancer/haproxy.cfg ]; then touch balancer/haproxy.cfg; kill -USR2 1; fi
            periodSeconds: 10
            timeoutSeconds: 5
            failureThreshold: 2147483647
          lifecycle:
            preStop: {sleep: {seconds: 5}}
          resources: {{ toJson $balancer.resources }}
          volumeMounts:
            - {name: generated, mountPath: /etc/stampede/balancer}
            - {name: tls, mountPath: /etc/stampede/tls, readOnly: true}
      volumes:
        {{- include "stampede.annotationVolume" (list "config" "balancer.toml") | nindent 8 }}
        - {name: generated, emptyDir: {}}
        # Of the nodes' Secret, the balancer gets only the CA's certificate.
        - name: tls
          projected:
            defaultMode: 288 # 0440
            sources:
              - secret:
                  name: {{ include "stampede.tlsSecret" (list . "node") | quote }}
                  items: [{key: ca.crt, path: ca.crt}]
              - secret:
                  name: {{ quote $balancer.tlsSecret }}
                  items: [{key: tls.crt, path: tls.crt}, {key: tls.key, path: tls.key}]
---
apiVersion: v1
kind: Service
metadata:
  {{- include "stampede.metadata" (list . "balancer" "-balancer") | nindent 2 }}
  annotations: {{ toJson $balancer.service.annotations }}
spec:
  {{- include "stampede.serviceType" $balancer.service | nindent 2 }}
  selector: {{ $selector }}
  ports:
    - {name: portals, port: 8443, targetPort: portals}
    - {name: client, port: 7700, targetPort: client}
---
apiVersion: v1
kind: Service
metadata:
  {{- include "stampede.metadata" (list . "public" "-public") | nindent 2 }}
  annotations: {{ toJson $balancer.publicService.annotations }}
spec:
  {{- include "stampede.serviceType" $balancer.publicService | nindent 2 }}
  selector: {{ $selector }}
  ports:
    - {name: public, port: 443, targetPort: public}
{{- if ge (int $balancer.replicas) 2 }}
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  {{- include "stampede.metadata" (list . "balancer" "-balancer") | nindent 2 }}
spec:
  maxUnavailable: 1
  unhealthyPodEvictionPolicy: AlwaysAllow
  selector:
    matchLabels: {{ $selector }}
{{- end }}
{{- end }}
