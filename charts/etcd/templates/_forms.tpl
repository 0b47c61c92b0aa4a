{{/* etcd.forms: the pattern and description of string values. They are not in the schema, whose errors show only the pattern. */}}
{{- define "etcd.forms" -}}
autoCompactionRetention: ["^([1-9][0-9]{0,3}h([0-9]{1,4}m)?([0-9]{1,4}s)?|[1-9][0-9]{0,4}m([0-9]{1,4}s)?|([6-9][0-9]|[1-9][0-9]{2,5})s)?$", "a duration of at least one minute"]
certificates.privateKey.algorithm: ["^(RSA|ECDSA)$", "a supported key algorithm (RSA, ECDSA)"]
changes: ["^(Manual|Automatic|Off|false)?$", "a valid policy (Manual, Automatic, Off)"]
dataStore.name: ["^([a-z0-9]+((-+|[.])[a-z0-9]+)*)?$", "a valid object name (lowercase letters and digits, separated by - or .)"]
gitops.backupClassName: ["^([a-z0-9]+((-+|[.])[a-z0-9]+)*)?$", "a valid BackupClass name (lowercase letters and digits, separated by - or .)"]
gitops.deletionPolicy: ["^(Keep|Delete)?$", "a valid policy (Keep, Delete)"]
storageClass: ["^(-|[a-z0-9]+((-+|[.])[a-z0-9]+)*)?$", "a valid StorageClass name (lowercase letters and digits, separated by - or .)"]
version: ["^(0|[1-9][0-9]*)[.](0|[1-9][0-9]*)[.](0|[1-9][0-9]*)$", "a version X.Y.Z"]
{{- end }}

{{/* etcd.check.form: {path, value, form, example}. */}}
{{- define "etcd.check.form" -}}
{{- if and .form (not (kindIs "invalid" .value)) -}}
  {{- $form := index .form 0 -}}
  {{- if not (regexMatch $form (toString .value)) -}}
    {{- $meant := include "etcd.form.meant" (dict "text" (toString .value) "form" $form) -}}
    {{- fail (printf "%s: %s is not %s; write for example %s: %s" .path (toJson .value) (index .form 1) (splitList "." .path | last) (ternary (toJson $meant) .example (ne $meant ""))) -}}
  {{- end -}}
{{- end -}}
{{- end }}

{{/* etcd.form.meant: {text, form}. The text with case, spaces and a leading v corrected, if it then matches the pattern. */}}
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

{{/* etcd.check.range: {path, value}. A schema would not apply its bounds to a quoted number, and cannot name a remedy. */}}
{{- define "etcd.check.range" -}}
{{- $bounds := get (dict "replicas" (list 0 7) "defragment.full" (list 1 100) "progressDeadlineSeconds" (list 60 86400)) .path -}}
{{- if hasPrefix "autoscaling." .path -}}
  {{- $bounds = get (dict "threshold" (list 10 95) "step" (list 10 300)) (splitList "." .path | last) -}}
{{- end -}}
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
