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
      {{- include "rotabase.selector" $part | nindent 6 }}
