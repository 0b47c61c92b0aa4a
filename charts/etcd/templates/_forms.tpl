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

{{/* etcd.check.range: {path, value}. A schema would not apply its bounds to a quoted number, and could not say what to write. */}}
{{- define "etcd.check.range" -}}
{{- $bounds := get (dict "replicas" (list 0 7) "defragment.full" (list 1 100) "progressDeadlineSeconds" (list 60 86400)) .path -}}
{{- if and $bounds (not (kindIs "invalid" .value)) -}}
  {{- $text := include "etcd.quantity.text" .value -}}
  {{- $number := float64 $text -}}
  {{- $outside := or (lt $number (float64 (first $bounds))) (gt $number (float64 (last $bounds))) -}}
  {{- if and (eq .path "replicas") $outside -}}
    {{- fail (printf "replicas: %s is not supported; write 1, 3, 5 or 7, or 0 to stop a running cluster" $text) -}}
  {{- else if $outside -}}
    {{- fail (printf "%s: %s is out of range; write a whole number from %d to %d" .path $text (first $bounds) (last $bounds)) -}}
  {{- else if and (eq .path "replicas") (has (int $number) (list 2 4 6)) -}}
    {{- $fewer := sub (int $number) 1 -}}
    {{- fail (printf "replicas: %s members tolerate no more failures than %d; write %d or %d" $text $fewer $fewer (add $fewer 2)) -}}
  {{- end -}}
{{- end -}}
{{- end }}
