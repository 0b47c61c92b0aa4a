{{- /*
etcd-controller.normalize rewrites unambiguous spellings in .Values to the canonical one, and renders nothing. Helm does not promise an
order of templates, so each template that reads one of these values includes it first.
*/}}
{{- define "etcd-controller.normalize" -}}
{{- $values := .Values -}}
{{- range $path := include "etcd-controller.booleans" . | fromYamlArray -}}
  {{- $parent := $values -}}
  {{- range splitList "." $path | initial -}}
    {{- $parent = get $parent . | default dict -}}
  {{- end -}}
  {{- $key := splitList "." $path | last -}}
  {{- if kindIs "string" (index $parent $key) -}}
    {{- $_ := set $parent $key (has (get $parent $key | lower) (list "true" "yes" "on")) -}}
  {{- end -}}
{{- end -}}
{{- $_ := set $values "replicas" (int $values.replicas) -}}
{{- $policies := dict "always" "Always" "ifnotpresent" "IfNotPresent" "never" "Never" -}}
{{- $_ := set $values.image "pullPolicy" (get $policies (lower $values.image.pullPolicy)) -}}
{{- include "etcd-controller.normalize.size" (list $values.scratch "sizeLimit") -}}
{{- range pick ($values.resources | default dict) "limits" "requests" -}}
  {{- include "etcd-controller.normalize.size" (list (. | default dict) "memory") -}}
{{- end -}}
{{- $_ := set $values.controller "backupDeadline" (include "etcd-controller.goDuration" $values.controller.backupDeadline) -}}
{{- $args := list -}}
{{- range $flag := $values.controller.extraArgs -}}
  {{- $value := regexFind "=.*" $flag | trimPrefix "=" -}}
  {{- $args = append $args (print (trimSuffix $value $flag) (include "etcd-controller.goDuration" $value)) -}}
{{- end -}}
{{- $_ := set $values.controller "extraArgs" $args -}}
{{- end }}

{{- /* etcd-controller.normalize.size: (list map key). Rewrites a size such as "8 GiB" or "8gi" to 8Gi. */}}
{{- define "etcd-controller.normalize.size" -}}
{{- $size := get (first .) (last .) | toString | nospace | upper -}}
{{- if regexMatch "^[0-9.]+[KMGT]IB?$" $size -}}
  {{- $_ := set (first .) (last .) (regexReplaceAll "IB?$" $size "i") -}}
{{- end -}}
{{- end }}

{{- /* etcd-controller.goDuration rewrites a duration such as 2d or 90s to the form that the chart checks. Any other text is unchanged. */}}
{{- define "etcd-controller.goDuration" -}}
{{- if regexMatch "^[1-9][0-9]*(h([0-9]+m)?|m)([0-9]+s)?$" . }}{{ . }}{{ else }}{{ include "etcd-controller.duration" . }}{{ end -}}
{{- end }}
