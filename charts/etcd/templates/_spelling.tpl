{{/*
etcd.normalize: {parent, key, path, want, form}. Replaces an unambiguous other spelling of a value with the standard one, in .Values
itself, so that all templates see only that. Anything else is left for the checks to refuse.
*/}}
{{- define "etcd.normalize" -}}
{{- $given := index .parent .key -}}
{{- if kindIs "string" $given -}}
  {{- $value := trim $given -}}
  {{- if eq .want "whole number" -}}
    {{- $digits := ternary (trimSuffix "%" $value | trim) $value (or (eq .path "defragment.full") (hasPrefix "autoscaling." .path)) -}}
    {{- if regexMatch "^-?[0-9]{1,9}$" $digits -}}{{- $value = atoi $digits -}}{{- end -}}
  {{- else if eq .want "boolean" -}}
    {{- $words := dict "true" true "yes" true "on" true "false" false "no" false "off" false -}}
    {{- if hasKey $words (lower $value) -}}{{- $value = get $words (lower $value) -}}{{- end -}}
  {{- else if eq .want "quantity" -}}
    {{- /* 4 GiB is 4Gi, but 4GB may mean 4G or 4Gi. */}}
    {{- if regexMatch "(?i)^[0-9.]+ *[kmgtpe]i(b|bytes?)?$" $value -}}
      {{- $value = include "etcd.quantity.meant" $value | default $value -}}
    {{- end -}}
  {{- else if eq .want "duration" -}}
    {{- /* Months have no fixed length, and M may mean months or minutes. */}}
    {{- if not (or (regexMatch "^([0-9]+h)?([0-9]+m)?([0-9]+s)?$" $value) (regexMatch "(?i:mo)|M($|[^A-Za-z])" $value)) -}}
      {{- $value = include "etcd.duration.meant" $value | default $value -}}
    {{- end -}}
  {{- else if eq .path "clusterDomain" -}}
    {{- $value = lower $value | trimSuffix "." | default $value -}}
  {{- else if has .path (list "version" "changes" "gitops.deletionPolicy" "certificates.privateKey.algorithm") -}}
    {{- $value = include "etcd.form.meant" (dict "text" $value "form" (index .form 0)) | default $value -}}
  {{- end -}}
  {{- $_ := set .parent .key $value -}}
{{- end -}}
{{- end }}

{{/*
etcd.duration.meant: converts a duration such as "90 days", "1.5d" or "2 hours 30 min" to hours, minutes and seconds; empty for other
text.
*/}}
{{- define "etcd.duration.meant" -}}
{{- $part := "([0-9]{1,7}([.][0-9]{0,3})?|[.][0-9]{1,3})(years?|yrs?|y|months?|mo|weeks?|wks?|w|days?|d|hours?|hrs?|h|minutes?|mins?|m|seconds?|secs?|s)" -}}
{{- $text := regexReplaceAll "([0-9])M($|[0-9 ])" . "${1}mo${2}" | lower -}}{{/* 3M are months, 3m are minutes */}}
{{- $text = regexReplaceAll "\\ban? " (regexReplaceAll "^ *[+]|([a-z]),|\\band " $text "${1}") "1" | nospace -}}
{{- $seconds := 0 -}}
{{- if regexMatch (printf "^(%s)+$" $part) $text -}}
  {{- range regexFindAll $part $text -1 -}}
    {{- $unit := regexFind "[a-z]+" . -}}
    {{- $worth := get (dict "y" 31536000 "mo" 2592000 "w" 604800 "d" 86400 "h" 3600 "m" 60 "s" 1) (ternary "mo" (trunc 1 $unit) (hasPrefix "mo" $unit)) -}}
    {{- $seconds = addf $seconds (mulf (trimSuffix $unit .) $worth) -}}
  {{- end -}}
{{- end -}}
{{- if ge (int64 $seconds) 60 -}}
  {{- with div $seconds 3600 }}{{ . }}h{{ end }}
  {{- with mod (div $seconds 60) 60 }}{{ . }}m{{ end }}
  {{- with mod $seconds 60 }}{{ . }}s{{ end }}
{{- end -}}
{{- end }}
