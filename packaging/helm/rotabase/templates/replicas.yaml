{{- if .Values.replicas.count }}
{{- $name := include "rotabase.name" . }}
{{- $part := dict "root" . "part" "replica" }}
apiVersion: apps/v1
kind: Deployment
metadata:
  name: {{ $name }}-replicas
  labels:
    {{- include "rotabase.labels" $part | nindent 4 }}
spec:
  replicas: {{ .Values.replicas.count }}
  selector:
    matchLabels:
      {{- include "rotabase.selector" $part | nindent 6 }}
  template:
    metadata:
      labels:
        {{- include "rotabase.labels" $part | nindent 8 }}
      annotations:
        prometheus.io/scrape: "true"
        prometheus.io/port: "7480"
    spec:
      {{- include "rotabase.podSettings" . | nindent 6 }}
      terminationGracePeriodSeconds: 90
      {{- include "rotabase.spread" $part | nindent 6 }}
      containers:
        - name: rotabase
          {{- include "rotabase.server" . | nindent 10 }}
          args:
            - start
            - --replica-of
            {{- if (.Values.settings).peer_certificate }}
            - {{ include "rotabase.hosts" (dict "root" . "suffix" ":7432") }}
            {{- else }}
            - {{ $name }}:7432
            {{- end }}
          env:
            {{- include "rotabase.settings" . | nindent 12 }}
          ports:
            - { name: postgresql, containerPort: 7432 }
            - { name: http, containerPort: 7480 }
          readinessProbe:
            httpGet: { path: "/readyz{{ if ne (toString .Values.replicas.maxLag) `` }}?max_lag={{ .Values.replicas.maxLag }}{{ end }}", port: http }
            periodSeconds: 2
            timeoutSeconds: 2
      volumes:
        {{- include "rotabase.volumes" . | nindent 8 }}
        # A new replica copies the whole log from a node.
        - name: data
          emptyDir: {}
{{- end }}
