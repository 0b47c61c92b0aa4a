{{- include "etcd-controller.normalize" . -}}
{{- /* The map is missing if it is set to null, or if --reuse-values keeps values without it. */}}
{{- $values := .Values.dashboards | default dict }}
{{- $namespace := $values.namespace | default .Release.Namespace }}
{{- $labels := include "etcd-controller.labels" . | fromYaml }}
{{- range $name := list "fleet" "tenant" }}
{{- if $values.configMaps }}
---
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ include "etcd-controller.name" $ }}-{{ $name }}
  namespace: {{ $namespace | quote }}
  labels:
    {{- merge (include "etcd-controller.strings" $values.labels | fromYaml | default (dict "grafana_dashboard" "1")) $labels | toYaml | nindent 4 }}
  {{- with $values.folder }}
  annotations:
    grafana_folder: {{ . | quote }}
  {{- end }}
data:
  cozy-etcd-{{ $name }}.json: |
    {{- include "etcd-controller.dashboard" (list $ $name) | nindent 4 }}
{{- end }}
{{- if $values.grafanaOperator }}
---
apiVersion: grafana.integreatly.org/v1beta1
kind: GrafanaDashboard
metadata:
  name: {{ include "etcd-controller.name" $ }}-{{ $name }}
  namespace: {{ $namespace | quote }}
  labels:
    {{- toYaml $labels | nindent 4 }}
spec:
  instanceSelector:
    matchLabels:
      {{- include "etcd-controller.strings" $values.instanceSelector | fromYaml | default (dict "dashboards" "grafana") | toYaml | nindent 6 }}
  allowCrossNamespaceImport: {{ not $values.namespace }}
  {{- with $values.folder }}
  folder: {{ . | quote }}
  {{- end }}
  json: |
    {{- include "etcd-controller.dashboard" (list $ $name) | nindent 4 }}
{{- end }}
{{- end }}
