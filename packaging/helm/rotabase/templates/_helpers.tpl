{{- define "rotabase.name" -}}
{{- if contains "rotabase" .Release.Name }}{{ .Release.Name | trunc 40 | trimSuffix "-" }}
{{- else }}{{ printf "%s-rotabase" (.Release.Name | trunc 40 | trimSuffix "-") }}{{ end }}
{{- end }}

{{- define "rotabase.secret" -}}
{{ .Values.existingSecret | default (include "rotabase.name" .) }}
{{- end }}

{{- define "rotabase.image" -}}
{{ .Values.image.repository }}:{{ .Values.image.tag | default .Chart.AppVersion }}
{{- end }}

{{/* Which pods: those of one part of a release. */}}
{{- define "rotabase.selector" -}}
app.kubernetes.io/name: rotabase
app.kubernetes.io/instance: {{ .root.Release.Name }}
app.kubernetes.io/component: {{ .part }}
{{- end }}

{{- define "rotabase.labels" -}}
{{ include "rotabase.selector" . }}
app.kubernetes.io/version: {{ .root.Chart.AppVersion | quote }}
app.kubernetes.io/managed-by: {{ .root.Release.Service }}
helm.sh/chart: {{ printf "%s-%s" .root.Chart.Name .root.Chart.Version }}
{{- end }}

{{/* The settings as arguments of `rotabase start`. */}}
{{- define "rotabase.settings" -}}
{{- range $name, $value := .Values.settings }}
- --set
- {{ printf "%s=%s" $name (kindIs "string" $value | ternary $value (toJson $value)) | quote }}
{{- end }}
{{- end }}

{{- define "rotabase.podSettings" -}}
# A service named rotabase would become variables that look like settings.
enableServiceLinks: false
automountServiceAccountToken: false
securityContext:
  runAsNonRoot: true
  runAsUser: 7432
  runAsGroup: 7432
  fsGroup: 7432
  fsGroupChangePolicy: OnRootMismatch
  seccompProfile:
    type: RuntimeDefault
{{- with .Values.nodeSelector }}
nodeSelector:
  {{- toYaml . | nindent 2 }}
{{- end }}
{{- with .Values.tolerations }}
tolerations:
  {{- toYaml . | nindent 2 }}
{{- end }}
{{- end }}

{{- define "rotabase.containerSettings" -}}
image: {{ include "rotabase.image" . }}
imagePullPolicy: {{ .Values.image.pullPolicy }}
securityContext:
  allowPrivilegeEscalation: false
  readOnlyRootFilesystem: true
  capabilities:
    drop: [ALL]
{{- end }}

{{/* What serves clients, be it a node or a replica. */}}
{{- define "rotabase.server" -}}
{{ include "rotabase.containerSettings" . }}
resources:
  {{- toYaml .Values.resources | nindent 2 }}
# A server that comes to a large schedule, or to a cluster, takes its time before it answers.
startupProbe:
  httpGet: { path: /healthz, port: http }
  periodSeconds: 5
  failureThreshold: 720
livenessProbe:
  httpGet: { path: /healthz, port: http }
  periodSeconds: 10
  timeoutSeconds: 5
volumeMounts:
  - { name: data, mountPath: /var/lib/rotabase }
  - { name: temporary, mountPath: /tmp }
  - { name: password, mountPath: /run/secrets/rotabase-password, subPath: password, readOnly: true }
  {{- if .Values.certificatesSecret }}
  - { name: certificates, mountPath: /etc/rotabase/certificates, readOnly: true }
  {{- end }}
{{- end }}

{{- define "rotabase.volumes" -}}
- name: temporary
  emptyDir: {}
- name: password
  secret:
    secretName: {{ include "rotabase.secret" . }}
{{- if .Values.certificatesSecret }}
- name: certificates
  secret:
    secretName: {{ .Values.certificatesSecret }}
    defaultMode: 0440
{{- end }}
{{- end }}
