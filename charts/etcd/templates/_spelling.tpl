{{/*
etcd.normalize: {parent, key, path, want, form}. Replaces an unambiguous other spelling of a value with the standard one, in .Values
itself, so that all templates see only that. Anything else is left for the checks to refuse.
*/}}
{{- define "etcd.normalize" -}}
{{- $given := index .parent .key -}}
{{- if kindIs "string" $given -}}
  {{- $value := trim $given -}}
  {{- if eq .want "whole number" -}}
    {{- $digits := ternary (trimSuffix "%" $value | trim) $value (eq .path "defragment.full") -}}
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
    {{- /* Months and years have no fixed length, and M may mean months or minutes. */}}
    {{- if not (or (regexMatch "^([0-9]+h)?([0-9]+m)?([0-9]+s)?$" $value) (regexMatch "[0-9] *((?i:y|mo)|M($|[0-9 ]))" $value)) -}}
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
