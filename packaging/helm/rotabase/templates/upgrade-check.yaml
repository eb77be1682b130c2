{{- /*
Fails an upgrade while members of an older minor release run. They cannot communicate with this one, so a rolling update
would stall at a pod that never becomes ready. The version label is that of the chart, so a version in the image's tag takes
precedence.
*/}}
{{- if .Release.IsUpgrade }}
{{- $namespace := .Release.Namespace }}
{{- $chart := semver .Chart.AppVersion }}
{{- $release := printf "%d.%d" $chart.Major $chart.Minor }}
{{- $older := list }}
{{- range (lookup "v1" "Pod" $namespace "").items }}
{{- $labels := .metadata.labels | default dict }}
{{- $isOurs := and (eq (get $labels "app.kubernetes.io/name") "rotabase") (eq (get $labels "app.kubernetes.io/instance") $.Release.Name) }}
{{- $isMember := has (get $labels "app.kubernetes.io/component") (list "node" "write-node") }}
{{- if and $isOurs $isMember (not (has (.status).phase (list "Succeeded" "Failed"))) }}
{{- $version := get $labels "app.kubernetes.io/version" }}
{{- range .spec.containers }}
{{- if eq .name "rotabase" }}
{{- $tag := .image | splitList "@" | first | splitList "/" | last | splitList ":" | last }}
{{- $version = regexFind "^v?[0-9]+\\.[0-9]+(\\.|$)" $tag | default $version }}
{{- end }}
{{- end }}
{{- $minor := regexFind "^v?[0-9]+\\.[0-9]+" $version }}
{{- if and $minor (semverCompare (printf "<%s.0" $release) $minor) }}
{{- $older = append $older .metadata.name }}
{{- end }}
{{- end }}
{{- end }}
{{- if $older }}
{{- $selector := printf "--selector 'app.kubernetes.io/name=rotabase,app.kubernetes.io/instance=%s,app.kubernetes.io/component in (node,write-node)'" .Release.Name }}
{{- fail (join "\n" (list
  (printf "cannot upgrade while pods of a release before Rotabase %s are running: %s" $release (join ", " $older))
  "Nothing was changed. Their nodes cannot communicate with this release, so the cluster must stop once:"
  "1. Take a backup with the old release in a location that the new release will not write to. It is the only way back."
  "2. Stop all nodes:"
  (printf "     kubectl --namespace %s scale statefulset --replicas 0 %s" $namespace $selector)
  (printf "     kubectl --namespace %s wait pod --for delete --timeout 5m %s" $namespace $selector)
  "3. Repeat this `helm upgrade`, which starts them again. If you set image.tag, change it too."
  "   If Helm reports a conflict in .spec.replicas, add --force-conflicts."
  "See \"Upgrading\" in the manual.")) }}
{{- end }}
{{- end }}
