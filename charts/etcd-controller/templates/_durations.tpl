{{- /* The Pod would not start with an invalid deadline. */}}
{{- define "etcd-controller.check.durations" -}}
{{- $deadline := .Values.controller.backupDeadline -}}
{{- if not (regexMatch "^([1-9][0-9]{0,4}h([0-9]{1,4}m)?([0-9]{1,4}s)?|[1-9][0-9]{0,5}m([0-9]{1,4}s)?)$" $deadline) -}}
  {{- fail (printf "controller.backupDeadline: %q is not a duration of at least one minute; write for example 45m" $deadline) -}}
{{- end -}}
{{- end }}

{{- /*
etcd-controller.duration: converts a duration such as "2 days" or "1.5d" to hours, minutes and seconds; empty for other text.
*/}}
{{- define "etcd-controller.duration" -}}
{{- $part := "([0-9]{1,7}([.][0-9]{0,3})?|[.][0-9]{1,3})(years?|yrs?|y|months?|mo|weeks?|wks?|w|days?|d|hours?|hrs?|h|minutes?|mins?|m|seconds?|secs?|s)" -}}
{{- $text := lower . -}}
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
