{{- if .Values.backup.enabled }}
{{- $name := include "rotabase.name" . }}
{{- $part := dict "root" . "part" "backup" }}
{{- range $job, $schedule := dict "backup" .Values.backup.schedule "verify" .Values.backup.verifySchedule }}
{{- if $schedule }}
{{- with $ }}
---
apiVersion: batch/v1
kind: CronJob
metadata:
  # A CronJob's name has at most 52 characters.
  name: {{ $name | trunc 45 | trimSuffix "-" }}-{{ $job }}
  labels:
    {{- include "rotabase.labels" $part | nindent 4 }}
spec:
  schedule: {{ $schedule | quote }}
  # Each backup is incremental.
  concurrencyPolicy: Forbid
  jobTemplate:
    spec:
      backoffLimit: 2
      {{- /* The default is here, because `helm upgrade --reuse-values` omits new values. */}}
      {{- with kindIs "invalid" .Values.backup.deadlineSeconds | ternary 21600 .Values.backup.deadlineSeconds | int }}
      activeDeadlineSeconds: {{ . }}
      {{- end }}
      template:
        metadata:
          labels:
            {{- include "rotabase.labels" $part | nindent 12 }}
        spec:
          {{- include "rotabase.podSettings" . | nindent 10 }}
          restartPolicy: Never
          containers:
            - name: backup
              {{- include "rotabase.containerSettings" . | nindent 14 }}
              args:
                - backup
                - --from
                - {{ include "rotabase.backupSource" . | quote }}
                - --to
                - {{ .Values.backup.to | quote }}
                {{- if eq $job "verify" }}
                - --verify
                {{- end }}
                {{- with .Values.backup.keep }}
                - --keep
                - {{ . | quote }}
                {{- end }}
              env:
                - name: PGPASSWORD
                  valueFrom: { secretKeyRef: { name: {{ include "rotabase.secret" . }}, key: password } }
              {{- with .Values.backup.credentialsSecret }}
              envFrom:
                - secretRef: { name: {{ . }} }
              {{- end }}
              volumeMounts:
                - { name: temporary, mountPath: /tmp }
                {{- include "rotabase.certificatesMount" . | nindent 16 }}
          volumes:
            {{- include "rotabase.volumes" . | nindent 12 }}
{{- end }}
{{- end }}
{{- end }}
{{- end }}
