{{/*
etcd.forms: how a text has to look where its type does not say it, and what that is called. They stand here and not in the schema, which can only answer with the form.
*/}}
{{- define "etcd.forms" -}}
certificates.privateKey.algorithm: ["^(RSA|ECDSA)$", "algorithm that cert-manager makes keys with (RSA, ECDSA)"]
changes: ["^(Manual|Automatic|Off|false)?$", "word for it (Manual, Automatic, Off)"]
dataStore.name: ["^([a-z0-9]+((-+|[.])[a-z0-9]+)*)?$", "name of an object in Kubernetes (small letters and digits, - and . between them)"]
gitops.backupClassName: ["^([a-z0-9]+((-+|[.])[a-z0-9]+)*)?$", "name of a BackupClass (small letters and digits, - and . between them)"]
gitops.deletionPolicy: ["^(Keep|Delete)?$", "word for it (Keep, Delete)"]
storageClass: ["^(-|[a-z0-9]+((-+|[.])[a-z0-9]+)*)?$", "name of a StorageClass (small letters and digits, - and . between them)"]
version: ["^(0|[1-9][0-9]*)[.](0|[1-9][0-9]*)[.](0|[1-9][0-9]*)$", "version X.Y.Z"]
{{- end }}

{{/* etcd.check.form: {path, value, form, example}. */}}
{{- define "etcd.check.form" -}}
{{- if and .form (not (kindIs "invalid" .value)) -}}
  {{- $form := index .form 0 -}}
  {{- if not (regexMatch $form (toString .value)) -}}
    {{- $meant := include "etcd.form.meant" (dict "text" (toString .value) "form" $form) -}}
    {{- fail (printf "%s: %s is no %s; write for example %s: %s" .path (toJson .value) (index .form 1) (splitList "." .path | last) (ternary (toJson $meant) .example (ne $meant ""))) -}}
  {{- end -}}
{{- end -}}
{{- end }}

{{/* etcd.form.meant: {text, form}: the text without what people mix up (capitals, spaces, a leading v), where that has the form; else nothing. */}}
{{- define "etcd.form.meant" -}}
{{- $small := .text | trim | lower -}}
{{- $meant := "" -}}
{{- range list (trim .text) $small (title $small) (upper $small) (trimPrefix "v" $small) (regexReplaceAll "[ _]+" $small "-") -}}
  {{- if and . (not $meant) (regexMatch $.form .) -}}
    {{- $meant = . -}}
  {{- end -}}
{{- end -}}
{{- $meant -}}
{{- end }}
