{{- $name := include "rotabase.name" . }}
{{- $part := dict "root" . "part" "node" }}
# The endpoint for all statements, including queries. It selects the full nodes.
apiVersion: v1
kind: Service
metadata:
  name: {{ $name }}
  labels:
    {{- include "rotabase.labels" $part | nindent 4 }}
spec:
  selector:
    {{- include "rotabase.selector" $part | nindent 4 }}
  ports:
    - { name: postgresql, port: 7432, targetPort: postgresql }
---
# The web console. A login is valid only on the node that created it.
apiVersion: v1
kind: Service
metadata:
  name: {{ $name }}-console
  labels:
    {{- include "rotabase.labels" $part | nindent 4 }}
spec:
  sessionAffinity: ClientIP
  selector:
    {{- include "rotabase.selector" $part | nindent 4 }}
  ports:
    - { name: http, port: 7480, targetPort: http }
---
# Nodes find each other by the names of their pods, ready or not.
apiVersion: v1
kind: Service
metadata:
  name: {{ $name }}-nodes
  labels:
    {{- include "rotabase.labels" $part | nindent 4 }}
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector:
    {{- include "rotabase.selector" $part | nindent 4 }}
  ports:
    - { name: peer, port: 7433, targetPort: peer }
    - { name: http, port: 7480, targetPort: http }
{{- if .Values.replicas.count }}
---
apiVersion: v1
kind: Service
metadata:
  name: {{ $name }}-replicas
  labels:
    {{- include "rotabase.labels" (dict "root" . "part" "replica") | nindent 4 }}
spec:
  selector:
    {{- include "rotabase.selector" (dict "root" . "part" "replica") | nindent 4 }}
  ports:
    - { name: postgresql, port: 7432, targetPort: postgresql }
{{- end }}
