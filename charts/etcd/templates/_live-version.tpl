{{/*
etcd.live.version: {context, cluster}. Checks a version change against the lowest version that a member runs: the operator does not
change running members, and etcd's cluster version is the lowest one.
*/}}
{{- define "etcd.live.version" -}}
{{- $wanted := .context.Values.version -}}
{{- $lowest := "" -}}
{{- $live := dig "spec" "version" "" .cluster -}}
{{- if and $live (ne $wanted $live) (not (include "etcd.live.awaitsFirstStart" .cluster)) -}}
  {{- range dig "items" list (lookup "etcd-operator.cozystack.io/v1alpha2" "EtcdMember" .context.Release.Namespace "") -}}
    {{- $runs := dig "status" "version" "" . | default .spec.version -}}
    {{- if and (eq .spec.clusterName (include "etcd.name" $)) (or (not $lowest) (semverCompare (printf "< %s" $lowest) $runs)) -}}
      {{- $lowest = $runs -}}
    {{- end -}}
  {{- end -}}
{{- end -}}
{{- if $lowest -}}
  {{- $from := semver $lowest -}}
  {{- $to := semver $wanted -}}
  {{- $change := printf "version: members run %s, these values give %s" $lowest $wanted -}}
  {{- if lt $to.Minor $from.Minor -}}
    {{- fail (printf "%s, and etcd does not start on data of a newer minor; revert to %d.%d" $change $from.Major $from.Minor) -}}
  {{- else if gt $to.Minor (add1 $from.Minor) -}}
    {{- fail (printf "%s, and etcd upgrades one minor version at a time; upgrade to %d.%d first, until every member runs it" $change $from.Major (add1 $from.Minor)) -}}
  {{- else if and (ge $to.Minor 6) (semverCompare "< 3.5.26" $lowest) -}}
    {{- fail (printf "%s, and from 3.5 before 3.5.26 members may turn into learners or removed ones come back; upgrade to 3.5.26 or a later 3.5 first, until every member runs it" $change) -}}
  {{- else if and (ge $to.Minor 7) (semverCompare "< 3.6.11" $lowest) -}}
    {{- fail (printf "%s, and etcd 3.7 requires 3.6.11 or later on every member; upgrade to 3.6.11 or a later 3.6 first" $change) -}}
  {{- end -}}
{{- end -}}
{{- end }}
