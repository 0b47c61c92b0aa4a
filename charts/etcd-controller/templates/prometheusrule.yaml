{{- include "etcd-controller.normalize" . -}}
{{- /* The map is missing after an upgrade with --reuse-values from an older release. */}}
{{- if dig "enabled" false (.Values.prometheusRule | default dict) }}
apiVersion: monitoring.coreos.com/v1
kind: PrometheusRule
metadata:
  name: {{ include "etcd-controller.name" . }}
  namespace: {{ .Release.Namespace | quote }}
  labels:
    {{- merge (include "etcd-controller.strings" .Values.prometheusRule.labels | fromYaml) (include "etcd-controller.labels" . | fromYaml) | toYaml | nindent 4 }}
spec:
  groups:
    - name: cozy-etcd
      rules:
        {{- $rules := .Files.Get "files/alerts.yaml" | replace "cozy-etcd-system" .Release.Namespace | fromYamlArray }}
        {{- range $rules }}
        {{- $_ := set .annotations "runbook_url" (print "https://github.com/cozy-etcd/cozy-etcd/blob/main/docs/reference/alerts.md#" (lower .alert)) }}
        {{- end }}
        {{- toYaml $rules | nindent 8 }}
{{- end }}
