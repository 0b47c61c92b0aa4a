{{- include "etcd-controller.normalize" . -}}
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: {{ include "etcd-controller.name" . }}
  namespace: {{ .Release.Namespace | quote }}
  labels:
    {{- include "etcd-controller.labels" . | nindent 4 }}
rules:
  {{- include "etcd-controller.rules" (list . "Role") | nindent 2 }}
