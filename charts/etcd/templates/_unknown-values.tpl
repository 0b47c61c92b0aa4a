{{/* etcd.check.names: refuses all values that this chart does not know at once. */}}
{{- define "etcd.check.names" -}}
{{- with include "etcd.unknown.lines" (dict "values" .Values "prefix" "") -}}
  {{- fail (trim .) -}}
{{- end -}}
{{- end }}

{{/* etcd.unknown.lines: {values, prefix}. One line for each unknown key, with a hint that a schema could not give. */}}
{{- define "etcd.unknown.lines" -}}
{{- $accepted := include "etcd.accepted" . | fromYamlArray | join "|" | replace "*" ".*" | printf "^(%s)$" -}}
{{- $table := include "etcd.values" . | fromYaml -}}
{{- range $name, $value := .values -}}
  {{- $path := print $.prefix $name -}}
  {{- if regexMatch $accepted $path -}}
  {{- else if or (not (hasKey $table $path)) (contains "." $name) -}}
    {{- $advice := include "etcd.unknown.advice" (dict "path" $path "value" $value) -}}
    {{- $similar := include "etcd.unknown.similar" (dict "name" $name "prefix" $.prefix "paths" (keys $table | sortAlpha)) -}}
    {{- printf "%s: %s\n" $path ($advice | default $similar) -}}
  {{- else if and (eq (get $table $path).type "object") (kindIs "map" $value) -}}
    {{- include "etcd.unknown.lines" (dict "values" $value "prefix" (print $path ".")) -}}
  {{- end -}}
{{- end -}}
{{- end }}

{{/* etcd.unknown.advice: {path, value}. What to do instead of a value that other charts have; nothing for any other name. */}}
{{- define "etcd.unknown.advice" -}}
{{- $mutate := "set it with a mutating admission policy on Pods labeled app.kubernetes.io/managed-by=etcd-operator" -}}
{{- $given := ternary .value dict (kindIs "map" .value) -}}
{{- if has .path (list "resources.limits" "resources.requests") -}}
  this chart takes only limits, directly under resources, and derives the requests from them; write resources:
  {{- printf " {cpu: %s, memory: %s}" (include "etcd.quantity.text" $given.cpu | default (include "etcd.example" "resources.cpu")) (include "etcd.quantity.text" $given.memory | default (include "etcd.example" "resources.memory")) -}}
{{- else if eq .path "nodeSelector" -}}
  {{- $terms := list -}}
  {{- range $key, $value := $given | default (dict "LABEL" "VALUE") -}}
    {{- $terms = append $terms (printf "{key: %s, operator: In, values: [%q]}" $key (toString $value)) -}}
  {{- end -}}
  the etcd-operator has no such field; write affinity: {nodeAffinity: {requiredDuringSchedulingIgnoredDuringExecution:
  {{- printf " {nodeSelectorTerms: [{matchExpressions: [%s]}]}}}" (join ", " $terms) }}, which replaces the default anti-affinity
{{- else if has .path (list "priorityClassName" "runtimeClassName" "schedulerName" "securityContext" "podSecurityContext") -}}
  the etcd-operator has no such field; {{ $mutate }}
{{- else if eq .path "image" -}}
  the etcd-operator chooses the repository; set the tag with version, and registry credentials with imagePullSecrets
{{- else if has .path (list "persistence" "storage" "storageClassName") -}}
  this chart has no such value; set the volumes with size and storageClass
{{- else if eq .path "replicaCount" -}}
  this chart has no such value; write replicas: {{ include "etcd.quantity.text" .value | default (include "etcd.example" "replicas") }}
{{- end -}}
{{- end }}

{{/* etcd.unknown.similar: {name, prefix, paths}. Names the values that may have been meant, or else those that exist at that level. */}}
{{- define "etcd.unknown.similar" -}}
{{- $plain := include "etcd.unknown.plain" (splitList "." .name | last) -}}
{{- $meant := list -}}
{{- $siblings := list -}}
{{- range .paths -}}
  {{- if and (ge (len $plain) 3) (hasPrefix $plain (include "etcd.unknown.plain" (splitList "." . | last))) -}}
    {{- $meant = append $meant . -}}
  {{- end -}}
  {{- if and (hasPrefix $.prefix .) (not (contains "." (trimPrefix $.prefix .))) -}}
    {{- $siblings = append $siblings . -}}
  {{- end -}}
{{- end -}}
this chart has no such value.
{{- if $meant }} Did you mean {{ join " or " $meant }}?
{{- else if .prefix }} It has {{ join ", " $siblings }}.
{{- else }} Its README lists all.
{{- end }}
{{- if not .prefix }} (A key that only holds a YAML anchor begins with x-){{ end -}}
{{- end }}

{{/* etcd.unknown.plain: a name without case, separators and plural. */}}
{{- define "etcd.unknown.plain" -}}
{{- regexReplaceAll "[-_.]" (lower .) "" | trimSuffix "s" -}}
{{- end }}
