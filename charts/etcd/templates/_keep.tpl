{{/*
etcd.kept: "true" if an uninstall keeps the etcd. Cozystack's tenants could not delete what an uninstall leaves, so it is deleted there by
default.
*/}}
{{- define "etcd.kept" -}}
{{- include "etcd.checks.types" . -}}
{{- $gitops := .Values.gitops | default dict -}}
{{- $keep := .Values.keepOnUninstall -}}
{{- if $gitops.enabled -}}
  {{- $keep = ne (toString $gitops.deletionPolicy) "Delete" -}}
{{- else if kindIs "invalid" $keep -}}
  {{- $keep = not .Values._namespace -}}
{{- end -}}
{{- if $keep -}}
true
{{- end -}}
{{- end }}

{{/* etcd.keep: the annotations of an object that the etcd and its control planes need in order to outlive the release. */}}
{{- define "etcd.keep" -}}
{{- if include "etcd.kept" . -}}
helm.sh/resource-policy: keep
argocd.argoproj.io/sync-options: Delete=false
{{- end -}}
{{- end }}

{{/* etcd.keep.delete: the command that deletes the kept objects of the namespace. It stops if the EtcdCluster's deletion is refused. */}}
{{- define "etcd.keep.delete" -}}
kubectl -n {{ .Release.Namespace }} delete etcdcluster etcd --ignore-not-found && kubectl -n {{ .Release.Namespace }} delete certificates,issuers,services -l cozystack.io/service=etcd,app.kubernetes.io/managed-by=Helm
{{- end }}

{{- define "etcd.keep.manual" -}}
https://github.com/cozy-etcd/cozy-etcd/blob/main/docs/guides/uninstall.md
{{- end }}
