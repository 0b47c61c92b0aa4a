{{- include "etcd-controller.normalize" . -}}
{{- /* The map is missing if it is set to null, or if --reuse-values keeps values without it. */}}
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
  # Pods are unready while a CRD is missing, which must not block a drain.
  unhealthyPodEvictionPolicy: AlwaysAllow
  selector:
    matchLabels:
      {{- include "etcd-controller.selector" . | nindent 6 }}
{{- end }}
