{{- if or .Release.IsInstall .Values.found }}
{{- $name := include "rotabase.name" . }}
{{- $part := dict "root" . "part" "bootstrap" }}
# The first pod may bootstrap a cluster only while this service's name resolves, which is while the job below runs.
apiVersion: v1
kind: Service
metadata:
  name: {{ $name }}-init
  labels:
    {{- include "rotabase.labels" $part | nindent 4 }}
spec:
  clusterIP: None
  selector:
    {{- include "rotabase.selector" $part | nindent 4 }}
---
# Completes as soon as any node responds. It has no time to live, because a deployment tool would create it again.
apiVersion: batch/v1
kind: Job
metadata:
  # A job's template is immutable, so each revision needs a new name.
  name: {{ $name }}-init-{{ list .Values .Chart.Version .Chart.AppVersion .Release.Revision | toJson | sha256sum | trunc 8 }}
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
        - name: bootstrap
          {{- include "rotabase.containerSettings" . | nindent 10 }}
          command:
            - /bin/sh
            - -c
            - |
              while sleep 1; do
                  for node in {{ include "rotabase.hosts" (dict "root" . "suffix" ":7433") | replace "," " " }}; do
                      if rotabase cluster status --peer "$node"; then exit 0; fi
                  done
              done
          env:
            {{- include "rotabase.peerSettings" . | nindent 12 }}
          volumeMounts:
            - { name: temporary, mountPath: /tmp }
            {{- include "rotabase.certificatesMount" . | nindent 12 }}
            {{- include "rotabase.keyMount" . | nindent 12 }}
      volumes:
        {{- include "rotabase.peerVolumes" . | nindent 8 }}
{{- end }}
