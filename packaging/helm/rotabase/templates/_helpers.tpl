{{- define "rotabase.name" -}}
{{- if contains "rotabase" .Release.Name }}{{ .Release.Name | trunc 40 | trimSuffix "-" }}
{{- else }}{{ printf "%s-rotabase" (.Release.Name | trunc 40 | trimSuffix "-") }}{{ end }}
{{- end }}

{{/* The name of the write nodes' service and StatefulSet. A StatefulSet's name has at most 52 characters. */}}
{{- define "rotabase.writeName" -}}
{{ include "rotabase.name" . | trunc 46 | trimSuffix "-" }}-write
{{- end }}

{{/* The peer address of the first full node. */}}
{{- define "rotabase.firstPeer" -}}
{{ include "rotabase.hosts" (dict "root" . "suffix" ":7433") | splitList "," | first }}
{{- end }}

{{/* The shard count of a new database. */}}
{{- define "rotabase.shards" -}}
{{- if and (or .Release.IsInstall .Values.found) (.Values.writeNodes).count (not .Values.shards) }}
{{- fail "write nodes share the load only with several shards, and the count cannot change later: set shards, such as --set shards=12" }}
{{- end -}}
{{ .Values.shards | default 1 }}
{{- end }}

{{- define "rotabase.secret" -}}
{{ .Values.existingSecret | default (include "rotabase.name" .) }}
{{- end }}

{{- define "rotabase.image" -}}
{{ .Values.image.repository }}:{{ .Values.image.tag | default .Chart.AppVersion }}
{{- end }}

{{/* The labels that select the pods of one component of a release. */}}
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

{{/* A value in TOML syntax. JSON differs only for maps. */}}
{{- define "rotabase.toml" -}}
{{- if kindIs "map" . }}
{{- $pairs := list }}
{{- range $key, $value := . }}
{{- $pairs = append $pairs (printf "%s = %s" (toJson $key) (include "rotabase.toml" $value)) }}
{{- end }}
{{- printf "{ %s }" (join ", " $pairs) }}
{{- else }}
{{- toJson . }}
{{- end }}
{{- end }}

{{/* The settings as environment variables, so that `rotabase cluster` in a pod finds the peer certificate too. */}}
{{- define "rotabase.settings" -}}
{{- range $name, $value := .Values.settings }}
{{- if not (kindIs "invalid" $value) }}
- name: ROTABASE_{{ upper $name }}
  value: {{ kindIs "string" $value | ternary $value (include "rotabase.toml" $value) | quote }}
{{- end }}
{{- end }}
{{- end }}

{{/* Non-empty if the nodes use the cluster key in the Secret. */}}
{{- define "rotabase.hasKey" -}}
{{- if not (or (.Values.settings).peer_certificate (.Values.settings).cluster_key) }}true{{ end }}
{{- end }}

{{/* The settings, the mount and the volume of the pods that use the peer port. Replicas and backups get no key. */}}
{{- define "rotabase.peerSettings" -}}
{{- include "rotabase.settings" . }}
{{- if include "rotabase.hasKey" . }}
- name: ROTABASE_CLUSTER_KEY
  value: /etc/rotabase/key/cluster.key
{{- end }}
{{- end }}

{{- define "rotabase.keyMount" -}}
{{- if include "rotabase.hasKey" . -}}
- { name: cluster-key, mountPath: /etc/rotabase/key, readOnly: true }
{{- end }}
{{- end }}

{{- define "rotabase.peerVolumes" -}}
{{ include "rotabase.volumes" . }}
{{- if include "rotabase.hasKey" . }}
- name: cluster-key
  secret:
    secretName: {{ include "rotabase.secret" . }}
    items: [{ key: cluster-key, path: cluster.key }]
    defaultMode: 0440
{{- end }}
{{- end }}

{{/* The host names of all nodes, each followed by `suffix`, separated by commas. Peer certificates contain them. */}}
{{- define "rotabase.hosts" -}}
{{- $name := include "rotabase.name" .root }}
{{- $hosts := list }}
{{- range until (int .root.Values.nodes) }}
{{- $hosts = append $hosts (printf "%s-%d.%s-nodes.%s.svc%s" $name . $name $.root.Release.Namespace $.suffix) }}
{{- end }}
{{- join "," $hosts }}
{{- end }}

{{/* The connection string of the backup job. With peer certificates, only a client that presents one may read the log. */}}
{{- define "rotabase.backupSource" -}}
{{- $settings := .Values.settings | default dict }}
{{- if $settings.peer_certificate -}}
host={{ include "rotabase.hosts" (dict "root" . "suffix" "") }} sslmode=verify-full sslnegotiation=direct
{{- printf " sslcert='%s' sslkey='%s' sslrootcert='%s'" $settings.peer_certificate $settings.peer_key $settings.peer_ca }}
{{- else -}}
host={{ include "rotabase.name" . }}
{{- end }} port=7432 user=rotabase dbname=rotabase
{{- end }}

{{- define "rotabase.podSettings" -}}
# A service named rotabase would become variables that look like settings.
enableServiceLinks: false
automountServiceAccountToken: false
{{- with .Values.serviceAccountName }}
serviceAccountName: {{ . | quote }}
{{- end }}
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

{{/* Spreads the pods of one component. The defaults are here, because `helm upgrade --reuse-values` omits new values. */}}
{{- define "rotabase.spread" -}}
{{- $constraints := .root.Values.topologySpreadConstraints }}
{{- if kindIs "invalid" $constraints }}
{{- $constraints = list (dict "topologyKey" "kubernetes.io/hostname") (dict "topologyKey" "topology.kubernetes.io/zone") }}
{{- end }}
{{- $selector := dict "matchLabels" (include "rotabase.selector" . | fromYaml) -}}
topologySpreadConstraints:
{{- range $constraints }}
{{- $constraint := dict "maxSkew" 1 "whenUnsatisfiable" "ScheduleAnyway" "labelSelector" $selector }}
{{- range $key, $value := . }}{{ $_ := set $constraint $key $value }}{{ end }}
  - {{ toYaml $constraint | indent 4 | trim }}
{{- else }} []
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

{{/* The container settings that nodes and replicas share. */}}
{{- define "rotabase.server" -}}
{{ include "rotabase.containerSettings" . }}
{{- with (.Values.logArchive).credentialsSecret }}
envFrom:
  - secretRef: { name: {{ . }} }
{{- end }}
{{- $resources := deepCopy (.Values.resources | default dict) }}
{{- with .Values.memoryLimit }}
{{- $resources = mergeOverwrite $resources (dict "requests" (dict "memory" .) "limits" (dict "memory" .)) }}
{{- end }}
resources:
  {{- toYaml $resources | nindent 2 }}
# SIGTERM closes the ports at once, while the services still route new connections to the pod for a moment.
lifecycle:
  preStop:
    exec: { command: [sleep, "5"] }
# A server that opens a large schedule or joins a cluster can take a long time to respond.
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
  {{- include "rotabase.certificatesMount" . | nindent 2 }}
{{- end }}

{{/* The environment variables that identify a node's pod. */}}
{{- define "rotabase.podIdentity" -}}
- name: POD
  valueFrom: { fieldRef: { fieldPath: metadata.name } }
- name: POD_IP
  valueFrom: { fieldRef: { fieldPath: status.podIP } }
{{- end }}

{{/* Shell commands that wait until the name in $own_host resolves. A pod of an older chart can lack POD_IP. */}}
{{- define "rotabase.waitForName" -}}
# The node listens on its DNS name. That resolves shortly after the pod starts, and can first have the previous pod's address.
until getent ahosts "$own_host" | grep -q "^${POD_IP:+$POD_IP }"; do
    echo "waiting until $own_host resolves to this pod" >&2
    sleep 1
done
{{- end }}

{{- define "rotabase.certificatesMount" -}}
{{- if .Values.certificatesSecret -}}
- { name: certificates, mountPath: /etc/rotabase/certificates, readOnly: true }
{{- end }}
{{- end }}

{{- define "rotabase.volumes" -}}
- name: temporary
  emptyDir: {}
- name: password
  secret:
    secretName: {{ include "rotabase.secret" . }}
    items: [{ key: password, path: password }]
{{- if .Values.certificatesSecret }}
- name: certificates
  secret:
    secretName: {{ .Values.certificatesSecret }}
    defaultMode: 0440
{{- end }}
{{- end }}
