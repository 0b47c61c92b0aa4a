{{- include "etcd-controller.normalize" . -}}
{{- /* An upgrade with --reuse-values from a release without this value has no map here. */}}
{{- if dig "enabled" false (.Values.podDisruptionBudget | default dict) }}
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: {{ include "etcd-controller.name" . }}
  namespace: {{ .Release.Namespace | quote }}
  labels:
    {{- include "etcd-controller.labels" . | nindent 4 }}
spec:
  maxUnavailable: 1
  # Pods are not ready for as long as a kind is missing, and no drain should wait for that.
  unhealthyPodEvictionPolicy: AlwaysAllow
  selector:
    matchLabels:
      {{- include "etcd-controller.selector" . | nindent 6 }}
{{- end }}
