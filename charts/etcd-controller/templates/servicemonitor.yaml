{{- include "etcd-controller.normalize" . -}}
{{- /* The map is missing if it is set to null, or if --reuse-values keeps values without it. */}}
{{- if dig "enabled" false (.Values.serviceMonitor | default dict) }}
apiVersion: monitoring.coreos.com/v1
kind: ServiceMonitor
metadata:
  name: {{ include "etcd-controller.name" . }}
  namespace: {{ .Release.Namespace | quote }}
  labels:
    {{- /* Flux and kustomize reject duplicate keys. */}}
    {{- merge (include "etcd-controller.strings" .Values.serviceMonitor.labels | fromYaml) (include "etcd-controller.labels" . | fromYaml) | toYaml | nindent 4 }}
spec:
  selector:
    # Argo CD overwrites the instance label, so it is not used. A cluster has only one controller.
    matchLabels:
      app.kubernetes.io/name: etcd-controller
  endpoints:
    - port: metrics
      # The namespace label names the tenant. If Prometheus overwrote it, one tenant's recent backup would hide the missing backups of
      # all others.
      honorLabels: true
      # The etcd alerts of Cozystack and kube-prometheus take each target whose job contains "etcd" for a member.
      relabelings:
        - {action: replace, targetLabel: job, replacement: cozy-datastore-controller}
{{- end }}
