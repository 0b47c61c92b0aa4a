{{- include "etcd.checks.types" . -}}
{{- range $name := list "etcd-ca" "etcd-peer-ca" }}
---
apiVersion: cert-manager.io/v1
kind: Certificate
metadata:
  name: {{ $name }}
  namespace: {{ $.Release.Namespace | quote }}
  labels:
    {{- include "etcd.labels" $ | nindent 4 }}
  annotations:
    {{- include "etcd.tls.syncWave" $ | nindent 4 }}
    {{- include "etcd.keep" $ | nindent 4 }}
spec:
  commonName: {{ $name }}
  secretName: {{ $name }}-tls
  {{- include "etcd.tls.ca" $ | nindent 2 }}
{{- end }}
