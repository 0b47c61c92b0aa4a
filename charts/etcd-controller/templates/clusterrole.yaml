{{- include "etcd-controller.normalize" . -}}
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: {{ include "etcd-controller.name" . }}
  labels:
    {{- include "etcd-controller.labels" . | nindent 4 }}
rules:
  {{- include "etcd-controller.rules" (list . "ClusterRole") | nindent 2 }}
