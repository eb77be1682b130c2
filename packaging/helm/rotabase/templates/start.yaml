{{- $name := include "rotabase.name" . }}
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ $name }}
  labels:
    {{- include "rotabase.labels" (dict "root" . "part" "node") | nindent 4 }}
data:
  founds: {{ or .Release.IsInstall .Values.found | quote }}
  node: |
    # Starts the node of a pod: the first pod founds the cluster, others join it. A node that has data ignores whom it
    # could join.
    set -eu
    host() { echo "{{ $name }}-$1.{{ $name }}-nodes.{{ .Release.Namespace }}.svc"; }
    address() { echo "$(host "$1"):7433"; }
    number=${POD##*-}
    join=$(address 0)
    if [ "$number" = 0 ]; then
        join=
        if [ ! -e "$ROTABASE_DATA/log" ]; then
            # It has lost its disk, if there is a cluster.
            other=1
            while [ -z "$join" ] && [ "$other" -lt {{ .Values.nodes }} ]; do
                if rotabase cluster status --peer "$(address "$other")" > /dev/null; then join=$(address "$other"); fi
                other=$((other + 1))
            done
            if [ -z "$join" ] && [ "$(cat /etc/rotabase/start/founds)" = false ]; then
                echo "no other node answers, and this one may not found a cluster: see \`found\` in values.yaml" >&2
                exit 1
            fi
        fi
    fi
    # It listens at its name, which it gets shortly after its start.
    until getent hosts "$(host "$number")" > /dev/null; do sleep 1; done
    exec /usr/lib/rotabase/entrypoint start --peer "$(address "$number")" ${join:+--join "$join"} "$@"
