{{- $name := include "rotabase.name" . }}
{{- $part := dict "root" . "part" "node" }}
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: {{ $name }}
  labels:
    {{- include "rotabase.labels" $part | nindent 4 }}
spec:
  serviceName: {{ $name }}-nodes
  replicas: {{ .Values.nodes }}
  # With ordered startup, the first pod would wait for a quorum of pods that start only after it is ready.
  podManagementPolicy: Parallel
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
            {{- include "rotabase.keyMount" . | nindent 12 }}
            - { name: start, mountPath: /etc/rotabase/start, readOnly: true }
          command: [/bin/sh, /etc/rotabase/start/node]
          env:
            {{- include "rotabase.podIdentity" . | nindent 12 }}
            {{- include "rotabase.peerSettings" . | nindent 12 }}
          ports:
            - { name: postgresql, containerPort: 7432 }
            - { name: peer, containerPort: 7433 }
            - { name: http, containerPort: 7480 }
          readinessProbe:
            httpGet: { path: /readyz, port: http }
            periodSeconds: 2
            timeoutSeconds: 2
      volumes:
        {{- include "rotabase.peerVolumes" . | nindent 8 }}
        - name: start
          configMap:
            name: {{ $name }}
  volumeClaimTemplates:
    - metadata:
        name: data
      spec:
        accessModes: [ReadWriteOnce]
        {{- with .Values.storage.className }}
        storageClassName: {{ . }}
        {{- end }}
        resources:
          requests:
            storage: {{ .Values.storage.size }}
