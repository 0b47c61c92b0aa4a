{{- /* A Pod cannot turn preemption off itself: admission takes its preemptionPolicy from its class. */ -}}
{{- if include "etcd-controller.workers.enabled" . }}
apiVersion: scheduling.k8s.io/v1
kind: PriorityClass
metadata:
  name: etcd-worker-background
  labels:
    {{- include "etcd-controller.labels" . | nindent 4 }}
description: Workers that verify, audit and copy etcd snapshots. They wait for capacity, and preempt no Pod.
value: 0
preemptionPolicy: Never
{{- end }}
