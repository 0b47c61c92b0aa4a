{{- if (include "etcd-controller.writer" . | fromJson).enabled }}
{{- $name := include "etcd-controller.writer.name" . }}
{{- $labels := include "etcd-controller.writer.labels" . }}
apiVersion: v1
kind: ServiceAccount
metadata:
  name: {{ $name }}
  namespace: {{ .Release.Namespace | quote }}
  labels:
    {{- $labels | nindent 4 }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: {{ $name }}
  labels:
    {{- $labels | nindent 4 }}
rules:
  # etcd's client certificate and password, the S3 credentials and the signing key. Most of their names are not known in advance.
  - {apiGroups: [""], resources: [secrets], verbs: [get]}
  - {apiGroups: [etcd-operator.cozystack.io], resources: [etcdclusters], verbs: [get]}
  - {apiGroups: [etcd-operator.cozystack.io], resources: [etcdmembers], verbs: [list]}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: {{ $name }}
  namespace: {{ .Release.Namespace | quote }}
  labels:
    {{- $labels | nindent 4 }}
rules:
  # The assignments and heads of the change logs, and the public keys.
  - {apiGroups: [""], resources: [configmaps], verbs: [get, list, watch, patch]}
{{- range list "ClusterRole" "Role" }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: {{ . }}Binding
metadata:
  name: {{ $name }}
  {{- if eq . "Role" }}
  namespace: {{ $.Release.Namespace | quote }}
  {{- end }}
  labels:
    {{- $labels | nindent 4 }}
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: {{ . }}
  name: {{ $name }}
subjects:
  - kind: ServiceAccount
    name: {{ $name }}
    namespace: {{ $.Release.Namespace | quote }}
{{- end }}
{{- end }}
