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
        {{- .Files.Get "files/alerts.yaml" | nindent 8 }}
{{- end }}
