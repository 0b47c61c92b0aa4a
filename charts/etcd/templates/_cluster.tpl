{{/* etcd.cluster.spec: the spec of the EtcdCluster, and of the Etcd in GitOps mode. */}}
{{- define "etcd.cluster.spec" -}}
version: {{ .Values.version | quote }}
replicas: {{ include "etcd.quantity.text" .Values.replicas }}
{{- with include "etcd.quantity.text" .Values.progressDeadlineSeconds }}
progressDeadlineSeconds: {{ . }}
{{- end }}
storage:
  size: {{ include "etcd.quantity.text" .Values.size | quote }}
  {{- with include "etcd.storageClassName" . }}
  {{- . | nindent 2 }}
  {{- end }}
{{- with .Values.imagePullSecrets }}
imagePullSecrets:
  {{- toYaml . | nindent 2 }}
{{- end }}
{{- with include "etcd.resources" . }}
resources:
  {{- . | nindent 2 }}
{{- end }}
affinity:
  {{- include "etcd.affinity" . | nindent 2 }}
{{- with include "etcd.topologySpread" . }}
topologySpreadConstraints:
  {{- . | nindent 2 }}
{{- end }}
{{- with .Values.tolerations }}
tolerations:
  {{- toYaml . | nindent 2 }}
{{- end }}
options:
  quotaBackendBytes: {{ include "etcd.quotaBackendBytes" . }}
  autoCompactionMode: periodic
  autoCompactionRetention: {{ include "etcd.valueOrDefault" (list . "autoCompactionRetention") }}
  snapshotCount: 10000
additionalMetadata:
  labels:
    cozystack.io/service: etcd
    {{- with include "etcd.strings" (omit (.Values.podLabels | default dict) "cozystack.io/service") | trim }}
    {{- . | nindent 4 }}
    {{- end }}
  {{- with include "etcd.strings" .Values.podAnnotations | trim }}
  annotations:
    {{- . | nindent 4 }}
  {{- end }}
# Immutable. Existing tenants have this form: Secrets by name, and no issuer of the operator.
tls:
  {{- include "etcd.clusterTLS" . | nindent 2 }}
{{- end }}

{{/*
etcd.changes: the value of the annotation, if any. YAML parses an unquoted Off as false. If the value is unset, an existing cluster
keeps its policy, so that upgrading only the chart does not roll out old edits.
*/}}
{{- define "etcd.changes" -}}
{{- if has (toString .Values.changes) (list "Automatic" "Off" "false") -}}
{{- toString .Values.changes | replace "false" "Off" -}}
{{- else if not .Values.changes -}}
  {{- include "etcd.live.served" . -}}
  {{- with lookup "etcd-operator.cozystack.io/v1alpha2" "EtcdCluster" .Release.Namespace (include "etcd.name" .) -}}
    {{- dig "metadata" "annotations" "cozy-etcd.io/changes" "" . | trim | lower | replace "false" "off" | title -}}
  {{- else -}}
    Automatic
  {{- end -}}
{{- end -}}
{{- end }}

{{/* etcd.strings: a map of labels or annotations. Values such as true become strings, and null values are dropped. */}}
{{- define "etcd.strings" -}}
{{- range $name, $value := . }}
{{- if not (kindIs "invalid" $value) }}
{{ $name | quote }}: {{ ternary (toJson $value) (toString $value) (kindIs "float64" $value) | quote }}
{{- end }}
{{- end }}
{{- end }}
