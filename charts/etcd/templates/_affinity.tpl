{{/*
etcd.affinity: by default, members prefer different nodes and zones. A required rule would leave them Pending on small clusters and
with node-local volumes.
*/}}
{{- define "etcd.affinity" -}}
{{- $given := get (include "etcd.withoutNulls" .Values.affinity | fromJson) "value" -}}
{{- if $given -}}
{{- range dig "podAntiAffinity" "requiredDuringSchedulingIgnoredDuringExecution" list $given -}}
  {{- include "etcd.affinity.selectOnlyMembers" (.labelSelector | default dict) -}}
{{- end -}}
{{- toYaml $given -}}
{{- else -}}
podAntiAffinity:
  preferredDuringSchedulingIgnoredDuringExecution:
    {{- range list "kubernetes.io/hostname" "topology.kubernetes.io/zone" }}
    - weight: 100
      podAffinityTerm:
        topologyKey: {{ . }}
        labelSelector:
          matchLabels:
            {{- include "etcd.memberLabels" $ | nindent 12 }}
    {{- end }}
{{- end -}}
{{- end }}

{{/*
etcd.affinity.selectOnlyMembers: narrows a label selector in place, if it selects only by the operator's cluster label. The Pods of
snapshots have that label too, and would find no node once each has a member.
*/}}
{{- define "etcd.affinity.selectOnlyMembers" -}}
{{- $labels := .matchLabels | default dict -}}
{{- $required := keys $labels -}}
{{- range .matchExpressions -}}
  {{- if has .operator (list "In" "Exists") -}}
    {{- $required = append $required .key -}}
  {{- end -}}
{{- end -}}
{{- if eq (uniq $required | join ",") "etcd-operator.cozystack.io/cluster" -}}
  {{- $_ := set . "matchLabels" (set $labels "app.kubernetes.io/name" "etcd") -}}
{{- end -}}
{{- end }}

{{/*
etcd.check.affinity: {value, operators}. Refuses what the CRD accepts but the API server rejects in each member's Pod, where the error
is easy to miss. It descends into maps and lists. Pod selectors have fewer operators than node selectors.
*/}}
{{- define "etcd.check.affinity" -}}
{{- $wrong := "" -}}
{{- if kindIs "slice" .value -}}
  {{- range .value -}}
    {{- include "etcd.check.affinity" (dict "value" . "operators" $.operators) -}}
  {{- end -}}
{{- else if kindIs "map" .value -}}
  {{- if and (hasKey .value "weight") (not (regexMatch "^([1-9][0-9]?|100)$" (toString .value.weight))) -}}
    {{- $wrong = printf "weight %v is not a whole number from 1 to 100" .value.weight -}}
  {{- else if and (hasKey .value "nodeSelectorTerms") (not .value.nodeSelectorTerms) -}}
    {{- $wrong = "nodeSelectorTerms is empty; write a term or leave the rule out" -}}
  {{- else if and (hasKey .value "topologyKey") (not .value.topologyKey) -}}
    {{- $wrong = "topologyKey is empty; write for example kubernetes.io/hostname" -}}
  {{- else if not (regexMatch "^[-A-Za-z0-9_./]*$" (toString (.value.topologyKey | default .value.key | default ""))) -}}
    {{- $wrong = printf "%q is not a valid label name; write for example kubernetes.io/hostname" (.value.topologyKey | default .value.key) -}}
  {{- else if hasKey .value "operator" -}}
    {{- $wrong = include "etcd.affinity.expression" . -}}
  {{- end -}}
  {{- range $key, $value := ternary .value.matchLabels dict (kindIs "map" .value.matchLabels) -}}
    {{- if not (and (regexMatch "^[-A-Za-z0-9_./]*$" $key) (regexMatch "^[-A-Za-z0-9_.]*$" (toString ($value | default "")))) -}}
      {{- $wrong = printf "matchLabels has %q: %s, which is not a valid label; names and values may contain letters, digits, -, _ and ., and names also /" $key (toJson $value) -}}
    {{- end -}}
  {{- end -}}
  {{- range $key, $value := omit .value "matchLabels" -}}
    {{- $operators := ternary (list "In" "NotIn" "Exists" "DoesNotExist") $.operators (has $key (list "labelSelector" "namespaceSelector")) -}}
    {{- include "etcd.check.affinity" (dict "value" $value "operators" $operators) -}}
  {{- end -}}
{{- end -}}
{{- if $wrong -}}
  {{- fail (printf "affinity: %s; the API server would refuse every member's Pod" $wrong) -}}
{{- end -}}
{{- end }}

{{/* etcd.affinity.expression: {value, operators}. The error in an item of matchExpressions or matchFields, if any. */}}
{{- define "etcd.affinity.expression" -}}
{{- $operator := toString .value.operator -}}
{{- $values := .value.values | default list -}}
{{- $given := printf "%v %s %s" .value.key $operator (toJson $values) -}}
{{- if not (has $operator .operators) -}}
  {{- printf "operator %q is not one of %s" $operator (join ", " .operators) -}}
{{- else if and (has $operator (list "In" "NotIn")) (not $values) -}}
  {{- printf "%s needs values" $given -}}
{{- else if and (has $operator (list "Exists" "DoesNotExist")) $values -}}
  {{- printf "%s takes no values" $given -}}
{{- else if and (has $operator (list "Gt" "Lt")) (not (regexMatch `^\["-?[0-9]+"\]$` (toJson $values))) -}}
  {{- printf "%s needs one whole number in quotes" $given -}}
{{- end -}}
{{- end }}

{{/*
etcd.withoutNulls: a value as JSON {"value": …} without its null keys, which mean "unset" in values but are invalid in an EtcdCluster.
*/}}
{{- define "etcd.withoutNulls" -}}
{{- $clean := . -}}
{{- if kindIs "map" . -}}
  {{- $clean = dict -}}
  {{- range $key, $value := . -}}
    {{- if not (kindIs "invalid" $value) -}}
      {{- $_ := set $clean $key (get (include "etcd.withoutNulls" $value | fromJson) "value") -}}
    {{- end -}}
  {{- end -}}
{{- else if kindIs "slice" . -}}
  {{- $clean = list -}}
  {{- range . -}}
    {{- $clean = append $clean (get (include "etcd.withoutNulls" . | fromJson) "value") -}}
  {{- end -}}
{{- end -}}
{{- dict "value" $clean | toJson -}}
{{- end }}
