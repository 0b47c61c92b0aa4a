{{- /*
etcd-controller.dashboard: (list context name). Renders files/dashboards/NAME.yaml as Grafana's JSON. The files are Grafana's model
without what would repeat: this adds common.yaml, ids and the data source, and places the panels left to right by their width and height.
*/}}
{{- define "etcd-controller.dashboard" -}}
{{- $files := (first .).Files -}}
{{- $dashboard := print ($files.Get "files/dashboards/common.yaml") ($files.Get (printf "files/dashboards/%s.yaml" (last .))) | fromYaml -}}
{{- with $dashboard.Error }}{{ fail . }}{{ end -}}
{{- $source := dict "type" "prometheus" "uid" "${datasource}" -}}
{{- $x := 0 }}{{ $y := 0 }}{{ $height := 0 -}}
{{- range $i, $panel := $dashboard.panels -}}
  {{- $size := $panel.gridPos -}}
  {{- if gt (add $x $size.w) 24 }}{{ $x = 0 }}{{ $y = add $y $height }}{{ $height = 0 }}{{ end -}}
  {{- $_ := set $panel "gridPos" (dict "x" $x "y" $y "w" $size.w "h" $size.h) -}}
  {{- $x = add $x $size.w }}{{ $height = max $height $size.h -}}
  {{- $_ := set $panel "id" (add1 $i) -}}
  {{- range $j, $target := $panel.targets -}}
    {{- $_ := set $panel "datasource" $source -}}
    {{- $_ := set $target "datasource" $source -}}
    {{- $_ := set $target "refId" (substr $j (add1 $j | int) "ABCDEFGH") -}}
    {{- if ne $panel.type "timeseries" }}{{ $_ := set $target "instant" true }}{{ $_ := set $target "range" false }}{{ end -}}
    {{- if eq $panel.type "table" }}{{ $_ := set $target "format" "table" }}{{ end -}}
  {{- end -}}
{{- end -}}
{{- omit $dashboard "anchors" | toPrettyJson -}}
{{- end }}
