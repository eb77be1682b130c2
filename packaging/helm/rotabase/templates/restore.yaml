{{- if (.Values.restore).from }}
{{- $name := include "rotabase.name" . }}
{{- $part := dict "root" . "part" "restore" }}
# The StatefulSet adopts this claim for its first pod.
apiVersion: v1
kind: PersistentVolumeClaim
metadata:
  name: data-{{ $name }}-0
  annotations:
    helm.sh/resource-policy: keep
spec:
  accessModes: [ReadWriteOnce]
  {{- with .Values.storage.className }}
  storageClassName: {{ . }}
  {{- end }}
  resources:
    requests:
      storage: {{ .Values.storage.size }}
---
apiVersion: batch/v1
kind: Job
metadata:
  name: {{ $name }}-restore
  labels:
    {{- include "rotabase.labels" $part | nindent 4 }}
spec:
  backoffLimit: 0
  template:
    metadata:
      labels:
        {{- include "rotabase.labels" $part | nindent 8 }}
    spec:
      {{- include "rotabase.podSettings" . | nindent 6 }}
      restartPolicy: Never
      containers:
        - name: restore
          {{- include "rotabase.containerSettings" . | nindent 10 }}
          args:
            - restore
            - --from
            - {{ .Values.restore.from | quote }}
            - --data
            - /var/lib/rotabase/data
            {{- range .Values.restore.arguments }}
            - {{ . | quote }}
            {{- end }}
          {{- with .Values.backup.credentialsSecret }}
          envFrom:
            - secretRef: { name: {{ . }} }
          {{- end }}
          volumeMounts:
            - { name: data, mountPath: /var/lib/rotabase }
            - { name: temporary, mountPath: /tmp }
      volumes:
        - name: data
          persistentVolumeClaim: { claimName: data-{{ $name }}-0 }
        - name: temporary
          emptyDir: {}
{{- end }}
