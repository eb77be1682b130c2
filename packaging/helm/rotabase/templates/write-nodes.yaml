{{- if (.Values.writeNodes).count }}
{{- $name := include "rotabase.name" . }}
{{- $write := include "rotabase.writeName" . }}
{{- $part := dict "root" . "part" "write-node" }}
# The endpoint for INSERTs.
apiVersion: v1
kind: Service
metadata:
  name: {{ $write }}
  labels:
    {{- include "rotabase.labels" $part | nindent 4 }}
spec:
  selector:
    {{- include "rotabase.selector" $part | nindent 4 }}
  ports:
    - { name: postgresql, port: 7432, targetPort: postgresql }
---
# Provides the DNS names at which other nodes reach the write nodes, whether or not they are ready.
apiVersion: v1
kind: Service
metadata:
  name: {{ $write }}-nodes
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
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: {{ $write }}
  labels:
    {{- include "rotabase.labels" $part | nindent 4 }}
spec:
  serviceName: {{ $write }}-nodes
  replicas: {{ .Values.writeNodes.count }}
  # A pod becomes ready only with a quorum, so the pods must start together.
  podManagementPolicy: Parallel
  # Rolling updates ignore the disruption budget. If both StatefulSets rolled at once, two voters of a shard could be
  # down. NOTES.txt prints the commands that replace these pods after the full nodes.
  updateStrategy:
    type: OnDelete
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
          command:
            - /bin/sh
            - -ec
            - |
              own_host=$POD.{{ $write }}-nodes.{{ .Release.Namespace }}.svc
              {{- include "rotabase.waitForName" . | nindent 14 }}
              # A node that has data does not join again.
              exec /usr/lib/rotabase/entrypoint start --node-type write --peer "$own_host:7433" \
                  --join {{ include "rotabase.firstPeer" . }}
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
            storage: {{ .Values.writeNodes.storageSize | default .Values.storage.size }}
{{- if ne (toString .Values.writeNodes.drainFullNodes) "false" }}
{{- $part := dict "root" . "part" "drain" }}
---
# Moves all votes to the write nodes, which turns the full nodes into query nodes.
apiVersion: batch/v1
kind: Job
metadata:
  # A job's template is immutable, so each revision needs a new name.
  name: {{ $name | trunc 46 | trimSuffix "-" }}-drain-{{ list .Values .Chart.Version .Chart.AppVersion .Release.Revision | toJson | sha256sum | trunc 8 }}
  labels:
    {{- include "rotabase.labels" $part | nindent 4 }}
spec:
  template:
    metadata:
      labels:
        {{- include "rotabase.labels" $part | nindent 8 }}
    spec:
      {{- include "rotabase.podSettings" . | nindent 6 }}
      restartPolicy: OnFailure
      containers:
        - name: drain
          {{- include "rotabase.containerSettings" . | nindent 10 }}
          command:
            - /usr/lib/rotabase/drain-full-nodes
            - {{ include "rotabase.firstPeer" . }}
            - {{ .Values.nodes | quote }}
            - {{ .Values.writeNodes.count | quote }}
          env:
            {{- include "rotabase.peerSettings" . | nindent 12 }}
          volumeMounts:
            - { name: temporary, mountPath: /tmp }
            {{- include "rotabase.certificatesMount" . | nindent 12 }}
            {{- include "rotabase.keyMount" . | nindent 12 }}
      volumes:
        {{- include "rotabase.peerVolumes" . | nindent 8 }}
{{- end }}
{{- end }}
