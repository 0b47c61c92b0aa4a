{{- include "etcd.checks.types" . -}}
{{- /* Renders no object; it only runs the checks. */}}
{{- include "etcd.checks" . }}
{{- include "etcd.live.checks" . }}
