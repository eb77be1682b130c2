{{- if not .Values.existingSecret }}
{{- $name := include "rotabase.name" . }}
{{- $kept := lookup "v1" "Secret" .Release.Namespace $name | default dict }}
apiVersion: v1
kind: Secret
metadata:
  name: {{ $name }}
  labels:
    {{- include "rotabase.labels" (dict "root" . "part" "node") | nindent 4 }}
  annotations:
    # The volumes survive `helm uninstall`, and the database on them keeps this password.
    helm.sh/resource-policy: keep
data:
  password: {{ dig "data" "password" "" $kept | default (randAlphaNum 24 | b64enc) }}
  cluster-key: {{ dig "data" "cluster-key" "" $kept | default (randAlphaNum 44 | b64enc) }}
{{- end }}
