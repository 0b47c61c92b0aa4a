{{- include "etcd.checks.types" . -}}
{{- $sections := include "etcd.autoscaling.sections" . }}
{{- if $sections }}
apiVersion: autoscaling.cozy-etcd.io/v1alpha1
kind: EtcdAutoscaler
metadata:
  name: {{ include "etcd.name" . }}
  namespace: {{ .Release.Namespace | quote }}
  labels:
    {{- include "etcd.labels" . | nindent 4 }}
  annotations:
    # The Etcd has it too, so that one upgrade can turn a section off and change its values.
    cozy-etcd.io/autoscaling: {{ $sections | quote }}
spec:
  etcdRef:
    name: {{ include "etcd.name" . }}
  {{- if contains "storage" $sections }}
  {{- $storage := .Values.autoscaling.storage | default dict }}
  storage:
    maxSize: {{ include "etcd.autoscaling.max" (dict "value" $storage.maxSize "default" "20Gi") | quote }}
    maxQuota: {{ include "etcd.autoscaling.max" (dict "value" $storage.maxQuota "default" "8Gi") | quote }}
    threshold: {{ $storage.threshold | default 80 | include "etcd.quantity.text" }}
    step: {{ $storage.step | default 50 | include "etcd.quantity.text" }}
  {{- end }}
  {{- if contains "compute" $sections }}
  {{- $compute := .Values.autoscaling.compute | default dict }}
  compute:
    maxMemory: {{ include "etcd.autoscaling.max" (dict "value" $compute.maxMemory "default" "4Gi") | quote }}
    threshold: {{ $compute.threshold | default 80 | include "etcd.quantity.text" }}
    step: {{ $compute.step | default 50 | include "etcd.quantity.text" }}
    cooldown: {{ $compute.cooldown | default "10m" | quote }}
  {{- end }}
{{- end }}
