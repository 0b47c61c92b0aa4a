{{- include "etcd-controller.normalize" . -}}
{{- /* An upgrade with --reuse-values from a release without this value has no map here. */}}
{{- if dig "enabled" false (.Values.serviceMonitor | default dict) }}
apiVersion: monitoring.coreos.com/v1
kind: ServiceMonitor
metadata:
  name: {{ include "etcd-controller.name" . }}
  namespace: {{ .Release.Namespace | quote }}
  labels:
    {{- /* A key that stood here twice would stop Flux and kustomize. */}}
    {{- merge (include "etcd-controller.strings" .Values.serviceMonitor.labels | fromYaml) (include "etcd-controller.labels" . | fromYaml) | toYaml | nindent 4 }}
spec:
  selector:
    # Not the instance: Argo CD writes a name of its own there. One cluster has one controller.
    matchLabels:
      app.kubernetes.io/name: etcd-controller
  endpoints:
    - port: metrics
      # The label namespace is the tenant's. Prometheus would put the Pod's in its place, and one tenant's fresh backup would hide that all others have none.
      honorLabels: true
{{- end }}
