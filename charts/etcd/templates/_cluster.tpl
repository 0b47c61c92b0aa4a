{{/* etcd.cluster.spec: that of the EtcdCluster, and to the letter that of the Etcd which stands for it in Git. */}}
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
options:
  quotaBackendBytes: {{ include "etcd.quotaBackendBytes" . }}
  autoCompactionMode: periodic
  autoCompactionRetention: 5m
  snapshotCount: 10000
additionalMetadata:
  labels:
    cozystack.io/service: etcd
# Immutable, and in this form what running tenants have: Secrets by name, no issuer of the operator's.
tls:
  {{- include "etcd.clusterTLS" . | nindent 2 }}
{{- end }}

{{/*
etcd.changes: the word for the annotation, where there is one to say. YAML makes false of Off without quotes. Where values say nothing, a running etcd keeps what it
has: a newer chart alone must not restart members for edits from long ago.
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
