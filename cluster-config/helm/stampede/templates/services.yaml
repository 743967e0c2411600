{{- $selector := include "stampede.selector" (list . "node") | fromYaml | toJson -}}
apiVersion: v1
kind: Service
metadata:
  {{- include "stampede.metadata" (list . "node" "-nodes") | nindent 2 }}
spec:
  clusterIP: None
  # Nodes must find each other to become ready, and Prometheus must scrape those that are not.
  publishNotReadyAddresses: true
  selector: {{ $selector }}
  ports:
    - {name: client, port: 7700, targetPort: client}
    - {name: peer, port: 7701, targetPort: peer}
    - {name: admin, port: 7703, targetPort: admin}
    - {name: metrics, port: 9464, targetPort: metrics}
---
apiVersion: v1
kind: Service
metadata:
  {{- include "stampede.metadata" (list . "client" "") | nindent 2 }}
  annotations: {{ toJson .Values.service.annotations }}
spec:
  {{- include "stampede.serviceType" .Values.service | nindent 2 }}
  selector: {{ $selector }}
  ports:
    - {name: client, port: 7700, targetPort: client}
{{- if .Values.gateways.secret }}
---
# A service of its own, so that the internet can reach this port and no other.
apiVersion: v1
kind: Service
metadata:
  {{- include "stampede.metadata" (list . "webhook" "-webhook") | nindent 2 }}
  annotations: {{ toJson .Values.gateways.service.annotations }}
spec:
  {{- include "stampede.serviceType" .Values.gateways.service | nindent 2 }}
  selector: {{ $selector }}
  ports:
    - {name: webhook, port: 7702, targetPort: webhook}
{{- end }}
