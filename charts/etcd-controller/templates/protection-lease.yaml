{{- include "etcd-controller.normalize" . -}}
{{- /* This Lease shows any user whether the EtcdProtections are current. The controller creates it. */}}
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: cozy-etcd-protection
  namespace: {{ .Release.Namespace | quote }}
  labels:
    {{- include "etcd-controller.labels" . | nindent 4 }}
rules:
  - apiGroups: [coordination.k8s.io]
    resources: [leases]
    resourceNames: [cozy-etcd-protection]
    verbs: [get]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: cozy-etcd-protection
  namespace: {{ .Release.Namespace | quote }}
  labels:
    {{- include "etcd-controller.labels" . | nindent 4 }}
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: Role
  name: cozy-etcd-protection
subjects:
  - apiGroup: rbac.authorization.k8s.io
    kind: Group
    name: system:authenticated
