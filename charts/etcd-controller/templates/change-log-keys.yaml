{{- include "etcd-controller.normalize" . -}}
{{- /* The plugin verifies change logs with these public keys, also when a tenant runs it. The controller creates the ConfigMap. */}}
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: cozy-etcd-change-log-keys
  namespace: {{ .Release.Namespace | quote }}
  labels:
    {{- include "etcd-controller.labels" . | nindent 4 }}
rules:
  - apiGroups: [""]
    resources: [configmaps]
    resourceNames: [cozy-etcd-change-log-keys]
    verbs: [get]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: cozy-etcd-change-log-keys
  namespace: {{ .Release.Namespace | quote }}
  labels:
    {{- include "etcd-controller.labels" . | nindent 4 }}
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: Role
  name: cozy-etcd-change-log-keys
subjects:
  - apiGroup: rbac.authorization.k8s.io
    kind: Group
    name: system:authenticated
