{{- /* The policy etcd-worker confines this permission, and is rendered under the same condition. */ -}}
{{- if include "etcd-controller.workers.enabled" . }}
{{- $name := include "etcd-controller.name" . }}
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: {{ $name }}-workers
  namespace: {{ .Release.Namespace | quote }}
  labels:
    {{- include "etcd-controller.labels" . | nindent 4 }}
rules:
  - {apiGroups: [batch], resources: [jobs], verbs: [create, delete, list]}
  # Only Events tell why a Job has no Pod, and that a node is being added for one.
  - {apiGroups: [""], resources: [events], verbs: [list]}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: {{ $name }}-workers
  namespace: {{ .Release.Namespace | quote }}
  labels:
    {{- include "etcd-controller.labels" . | nindent 4 }}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: Role, name: {{ $name }}-workers}
subjects:
  - {kind: ServiceAccount, name: {{ $name }}, namespace: {{ .Release.Namespace | quote }}}
{{- end }}
