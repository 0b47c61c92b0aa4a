{{- include "etcd.checks.types" . -}}
{{- if include "etcd.cluster.rendered" . }}
{{- $annotations := include "etcd.defragment" . | fromYaml }}
{{- with include "etcd.changes" . }}
{{- $_ := set $annotations "cozy-etcd.io/changes" . }}
{{- end }}
{{- if .Values.allowDowntime }}
{{- $_ := set $annotations "cozy-etcd.io/allow-downtime" "true" }}
{{- end }}
{{- if ne (toString .Values.dataStore.isolate) "false" }}
{{- $_ := set $annotations "cozy-etcd.io/isolate-control-planes" "true" }}
{{- end }}
{{- /* Argo CD must not prune it when gitops.enabled removes it from the manifests. */}}
{{- $_ := set $annotations "argocd.argoproj.io/sync-options" "Prune=false" }}
{{- /* In GitOps mode, only the controller deletes it. */}}
{{- if or (include "etcd.kept" .) (.Values.gitops | default dict).enabled }}
{{- $_ := set $annotations "helm.sh/resource-policy" "keep" }}
{{- $_ := set $annotations "argocd.argoproj.io/sync-options" "Prune=false,Delete=false" }}
{{- end }}
apiVersion: etcd-operator.cozystack.io/v1alpha2
kind: EtcdCluster
metadata:
  name: {{ include "etcd.name" . }}
  namespace: {{ .Release.Namespace | quote }}
  labels:
    {{- include "etcd.labels" . | nindent 4 }}
  annotations:
    {{- toYaml $annotations | nindent 4 }}
spec:
  {{- include "etcd.cluster.spec" . | nindent 2 }}
{{- end }}
