{{/*
If the first member is not ready in time, the operator abandons the cluster permanently, and an upgrade would only appear to succeed.
Restored clusters are exempt, because their RestoreJob has the remedy. So are clusters whose member became ready later, which may hold
data.
*/}}
{{- define "etcd.live.abandoned" -}}
{{- range dig "status" "conditions" list . -}}
  {{- if and (eq .reason "BootstrapFailed") (not (hasKey $.spec "bootstrap")) (not (include "etcd.live.serves" $)) -}}
    {{- $delete := printf "kubectl -n %s delete etcdcluster %s" $.metadata.namespace $.metadata.name -}}
    {{- fail (printf "EtcdCluster %q did not start in time, and the operator has abandoned it permanently, so no change takes effect. If no member ever ran, it holds no data: remove the cause (kubectl -n %s get certificate,pvc,pod), then %s, and try again" $.metadata.name $.metadata.namespace $delete) -}}
  {{- end -}}
{{- end -}}
{{- end }}

{{/* etcd.live.serves: empty if no member of the EtcdCluster is ready. */}}
{{- define "etcd.live.serves" -}}
{{- range $member := dig "items" list (lookup "etcd-operator.cozystack.io/v1alpha2" "EtcdMember" .metadata.namespace "") -}}
  {{- range dig "status" "conditions" list $member -}}
    {{- if and (eq $member.spec.clusterName $.metadata.name) (eq .type "Ready") (eq .status "True") -}}
      {{- $member.metadata.name -}}
    {{- end -}}
  {{- end -}}
{{- end -}}
{{- end }}

{{/*
etcd.live.awaitsFirstStart: "true" if the operator is working on a new, empty EtcdCluster, and has seen no member ready. It lists the
members, which Helm's Role may not allow, so call it only for another version, or before a refusal.
*/}}
{{- define "etcd.live.awaitsFirstStart" -}}
{{- $starting := and (dig "status" "observed" "" .) (not (dig "status" "clusterID" "" .)) -}}
{{- if and $starting (not (hasKey .spec "bootstrap")) (not (include "etcd.live.serves" .)) -}}
true
{{- end -}}
{{- end }}

{{/* etcd.live.deleteIfEmpty: the remedy for an immutable field of an EtcdCluster that never started; empty for any other. */}}
{{- define "etcd.live.deleteIfEmpty" -}}
{{- if include "etcd.live.awaitsFirstStart" . -}}
but if no member ever ran, it holds no data: kubectl -n {{ .metadata.namespace }} delete etcdcluster {{ .metadata.name }}, and try again
{{- end -}}
{{- end }}
