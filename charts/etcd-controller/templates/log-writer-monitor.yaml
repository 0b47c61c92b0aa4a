{{- include "etcd-controller.normalize" . -}}
{{- if and (include "etcd-controller.writer" . | fromJson).enabled (dig "enabled" false (.Values.serviceMonitor | default dict)) }}
{{- $name := include "etcd-controller.writer.name" . }}
{{- $labels := include "etcd-controller.writer.labels" . }}
apiVersion: v1
kind: Service
metadata:
  name: {{ $name }}
  namespace: {{ .Release.Namespace | quote }}
  labels:
    {{- $labels | nindent 4 }}
spec:
  selector:
    {{- include "etcd-controller.writer.selector" . | nindent 4 }}
  ports:
    - name: metrics
      port: 8080
      targetPort: metrics
---
apiVersion: monitoring.coreos.com/v1
kind: ServiceMonitor
metadata:
  name: {{ $name }}
  namespace: {{ .Release.Namespace | quote }}
  labels:
    {{- merge (include "etcd-controller.strings" .Values.serviceMonitor.labels | fromYaml) ($labels | fromYaml) | toYaml | nindent 4 }}
spec:
  selector:
    matchLabels:
      app.kubernetes.io/name: etcd-change-log-writer
  endpoints:
    - port: metrics
      # The etcd alerts of Cozystack and kube-prometheus take each target whose job contains "etcd" for a member.
      relabelings:
        - {action: replace, targetLabel: job, replacement: cozy-datastore-log-writer}
      # The writer is the controller's program, so it also serves some of the controller's metrics, as zeros.
      metricRelabelings:
        - {action: keep, sourceLabels: [__name__], regex: (cozy_etcd_change_log_merge|process|go)_.*}
{{- end }}
