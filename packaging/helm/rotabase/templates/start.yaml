{{- $name := include "rotabase.name" . }}
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ $name }}
  labels:
    {{- include "rotabase.labels" (dict "root" . "part" "node") | nindent 4 }}
data:
  node: |
    # Starts the node of a pod. The first pod bootstraps the cluster, and the others join it. A node that has data
    # does not join again.
    set -eu
    host() { echo "{{ $name }}-$1.{{ $name }}-nodes.{{ .Release.Namespace }}.svc"; }
    address() { echo "$(host "$1"):7433"; }
    responding_node() {
        others=$(for other in $(seq 1 $(({{ .Values.nodes }} - 1))); do address "$other"; done)
        {{- $write := include "rotabase.writeName" . }}
        {{- range until (int (.Values.writeNodes).count) }}
        others="$others {{ $write }}-{{ . }}.{{ $write }}-nodes.{{ $.Release.Namespace }}.svc:7433"
        {{- end }}
        for other in $others; do
            if rotabase cluster status --peer "$other" > /dev/null; then echo "$other"; return; fi
        done
    }
    # This name resolves only while the bootstrap job runs.
    may_bootstrap() { getent hosts "{{ $name }}-init.{{ .Release.Namespace }}.svc" > /dev/null; }
    # The server completes a store that it was creating.
    has_data() { [ -e "$ROTABASE_DATA/log/CURRENT" ] || grep -qs shards "$ROTABASE_DATA/CREATING"; }
    number=${POD##*-}
    join=$(address 0)
    if [ "$number" = 0 ]; then
        join=
        # Without data, this pod either is new or has lost its disk.
        until has_data; do
            join=$(responding_node)
            if [ -n "$join" ] || may_bootstrap; then break; fi
            echo "waiting for another node or for the bootstrap job: see \`found\` in values.yaml" >&2
            sleep 2
        done
        # Only `init` can set the password of a database that it was creating.
        if [ -z "$join" ] && { ! has_data || [ -e "$ROTABASE_DATA/INITIALIZING" ]; }; then
            /usr/lib/rotabase/entrypoint init --shards {{ include "rotabase.shards" . }}
        fi
    fi
    own_host=$(host "$number")
    {{- include "rotabase.waitForName" . | nindent 4 }}
    exec /usr/lib/rotabase/entrypoint start --peer "$(address "$number")" ${join:+--join "$join"} "$@"
