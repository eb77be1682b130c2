{{- $part := dict "root" . "part" "node" }}
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: {{ include "rotabase.name" . }}
  labels:
    {{- include "rotabase.labels" $part | nindent 4 }}
spec:
  # Every shard keeps a quorum of its three voters.
  maxUnavailable: 1
  selector:
    matchLabels:
      app.kubernetes.io/name: rotabase
      app.kubernetes.io/instance: {{ .Release.Name }}
    matchExpressions:
      - { key: app.kubernetes.io/component, operator: In, values: [node, write-node] }
