{{/*
etcd.topologySpread: the platform's spread constraints, with a selector for members. Tenants cannot fix the platform's values, so an
invalid constraint is left out and reported in the notes.
*/}}
{{- define "etcd.topologySpread" -}}
{{- $constraints := list -}}
{{- $kinds := list -}}
{{- range include "etcd.topologySpread.configured" . | fromYamlArray -}}
  {{- if include "etcd.topologySpread.valid" . -}}
    {{- $kind := list .topologyKey .whenUnsatisfiable -}}
    {{- if not (has $kind $kinds) -}}
      {{- $constraint := dict "labelSelector" (dict "matchLabels" (include "etcd.memberLabels" $ | fromYaml)) -}}
      {{- range $field, $value := pick . "maxSkew" "topologyKey" "whenUnsatisfiable" "minDomains" "nodeAffinityPolicy" "nodeTaintsPolicy" -}}
        {{- if $value -}}{{- $_ := set $constraint $field $value -}}{{- end -}}
      {{- end -}}
      {{- $constraints = append $constraints $constraint -}}
      {{- $kinds = append $kinds $kind -}}
    {{- end -}}
  {{- end -}}
{{- end -}}
{{- if $constraints -}}
{{- toYaml $constraints -}}
{{- end -}}
{{- end }}

{{/*
etcd.topologySpread.configured: the list in the YAML string _cluster.scheduling.globalAppTopologySpreadConstraints; [null] if it is not
a list.
*/}}
{{- define "etcd.topologySpread.configured" -}}
{{- $scheduling := (.Values._cluster | default dict).scheduling -}}
{{- $text := "" -}}
{{- if kindIs "map" $scheduling -}}
  {{- $text = $scheduling.globalAppTopologySpreadConstraints | default "" -}}
{{- end -}}
{{- $configured := (toString $text | fromYaml).topologySpreadConstraints -}}
{{- if kindIs "slice" $configured -}}
  {{- toYaml $configured -}}
{{- else -}}
  {{- ternary "[]" "[null]" (empty $text) -}}
{{- end -}}
{{- end }}

{{/* etcd.topologySpread.valid: applies the API server's rules for Pods, because the EtcdCluster CRD has none. */}}
{{- define "etcd.topologySpread.valid" -}}
{{- if kindIs "map" . -}}
  {{- $number := "^[1-9][0-9]{0,4}$" -}}
  {{- $policies := list "Honor" "Ignore" -}}
  {{- $hard := eq (toString .whenUnsatisfiable) "DoNotSchedule" -}}
  {{- if and (regexMatch $number (toString .maxSkew)) .topologyKey (kindIs "string" .topologyKey) (or $hard (eq (toString .whenUnsatisfiable) "ScheduleAnyway"))
    (or (not .minDomains) (and $hard (regexMatch $number (toString .minDomains))))
    (has (.nodeAffinityPolicy | default "Honor") $policies) (has (.nodeTaintsPolicy | default "Honor") $policies) -}}
true
  {{- end -}}
{{- end -}}
{{- end }}
