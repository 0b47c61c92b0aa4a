{{/*
etcd.platform.has: {context, switch, kind}. "true" if the object is enabled and the cluster serves its kind. Values of an older release
lack the switch, which counts as disabled.
*/}}
{{- define "etcd.platform.has" -}}
{{- if and (get (.context.Values.platform | default dict) .switch | default false) (.context.Capabilities.APIVersions.Has .kind) -}}
true
{{- end -}}
{{- end }}

{{/* etcd.platform.scrapes: without scraped series, alerts would fire always or never. */}}
{{- define "etcd.platform.scrapes" -}}
{{- include "etcd.platform.has" (dict "context" . "switch" "scrape" "kind" "operator.victoriametrics.com/v1beta1/VMPodScrape") -}}
{{- end }}

{{/* etcd.platform.tenants: a tenant's namespace and its Cozystack ancestors: tenant-a-b, tenant-a, tenant-root. */}}
{{- define "etcd.platform.tenants" -}}
{{- $above := list -}}
{{- if hasPrefix "tenant-" .Release.Namespace -}}
  {{- $parts := splitList "-" .Release.Namespace -}}
  {{- range $end := untilStep 2 (add1 (len $parts) | int) 1 -}}
    {{- $above = append $above (slice $parts 0 $end | join "-") -}}
  {{- end -}}
  {{- $above = append $above "tenant-root" | uniq -}}
{{- end -}}
{{- toYaml $above -}}
{{- end }}
