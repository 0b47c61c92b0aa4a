{{/*
etcd.cluster.rendered: "true" if the release contains the EtcdCluster. Helm deletes objects that leave a release, so the first upgrade
with gitops.enabled only adds the Etcd, and sets the keep policy. That upgrade contains the EtcdCluster even if it already has the policy,
because Helm cannot safely roll back to an object that has left the release. The sign of a finished handover is the compare option, which
only the controller sets, and which stays when the Etcd is deleted.
*/}}
{{- define "etcd.cluster.rendered" -}}
{{- $gitops := .Values.gitops | default dict -}}
{{- if or (not $gitops.enabled) $gitops.handOver -}}
true
{{- else -}}
  {{- $live := lookup "etcd-operator.cozystack.io/v1alpha2" "EtcdCluster" .Release.Namespace (include "etcd.name" .) -}}
  {{- $kept := eq (dig "metadata" "annotations" "helm.sh/resource-policy" "" $live) "keep" -}}
  {{- $managed := dig "metadata" "annotations" "argocd.argoproj.io/compare-options" "" $live | contains "IgnoreExtraneous" -}}
  {{- $handedOver := and $kept (or $managed .Release.IsInstall) -}}
  {{- if and $live (not $handedOver) -}}
true
  {{- end -}}
{{- end -}}
{{- end }}

{{/* Disabling GitOps mode deletes the Etcd, and returns its EtcdCluster to the release. */}}
{{- define "etcd.live.gitopsDisabled" -}}
{{- if and (not (.Values.gitops | default dict).enabled) (.Capabilities.APIVersions.Has "gitops.cozy-etcd.io/v1alpha1/Etcd") -}}
  {{- $etcd := lookup "gitops.cozy-etcd.io/v1alpha1" "Etcd" .Release.Namespace (include "etcd.name" .) -}}
  {{- $setting := dig "settings" "deletionPolicy" "" $etcd -}}
  {{- $policy := dig "metadata" "annotations" "cozy-etcd.io/deletion-policy" "" $etcd | default $setting -}}
  {{- if and (eq ($policy | trim | lower) "delete") (ne $setting "Keep") -}}
    {{- fail (printf "gitops.enabled: it is switched off, which deletes the Etcd, whose deletion policy Delete would delete the data too; first run kubectl -n %s annotate etcds.gitops.cozy-etcd.io %s cozy-etcd.io/deletion-policy=Keep --overwrite" .Release.Namespace $etcd.metadata.name) -}}
  {{- end -}}
  {{- /* Helm does not patch an EtcdCluster when it adopts it again, so other changes in that upgrade would never be applied. */}}
  {{- $spec := dig "spec" dict $etcd -}}
  {{- range $field, $value := include "etcd.cluster.spec" . | fromYaml -}}
    {{- $previous := get $spec $field -}}
    {{- if kindIs "map" $value -}}
      {{- $value = merge (deepCopy $value) ($previous | default dict) -}}
    {{- end -}}
    {{- if and $spec (ne (toJson $value) (toJson $previous)) -}}
      {{- fail (printf "gitops.enabled: it is switched off, and spec.%s changes from %s to %s in the same upgrade, which Helm would not write; revert those values, disable GitOps mode first, and change them in the next upgrade" $field (toJson $previous) (toJson $value)) -}}
    {{- end -}}
  {{- end -}}
{{- end -}}
{{- end }}

{{/* An Etcd that is being deleted applies no changes, and deletes the data once no control plane uses them. */}}
{{- define "etcd.live.etcdDeleted" -}}
{{- if and (.Values.gitops | default dict).enabled (.Capabilities.APIVersions.Has "gitops.cozy-etcd.io/v1alpha1/Etcd") -}}
  {{- with lookup "gitops.cozy-etcd.io/v1alpha1" "Etcd" .Release.Namespace (include "etcd.name" .) -}}
    {{- $hint := printf "wait until it is gone. To keep the data, first run kubectl -n %s annotate etcds.gitops.cozy-etcd.io %s cozy-etcd.io/deletion-policy=Keep --overwrite" .metadata.namespace .metadata.name -}}
    {{- include "etcd.live.terminating" (dict "kind" "Etcd" "object" . "hint" $hint) -}}
  {{- end -}}
{{- end -}}
{{- end }}
