{{- include "etcd.checks.types" . -}}
{{- $both := list "server auth" "client auth" }}
{{- /* The server certificate needs the client usage too: etcd's own gateway dials with it. */}}
{{- range list
  (dict "name" "etcd-server" "commonName" "etcd-server" "issuer" "etcd-issuer" "usages" $both "names" true)
  (dict "name" "etcd-peer" "commonName" "etcd-peer" "issuer" "etcd-peer-issuer" "usages" $both "names" true)
  (dict "name" "etcd-client" "commonName" "root" "issuer" "etcd-issuer" "usages" (list "client auth") "names" false)
}}
---
apiVersion: cert-manager.io/v1
kind: Certificate
metadata:
  name: {{ .name }}
  namespace: {{ $.Release.Namespace | quote }}
  labels:
    {{- include "etcd.labels" $ | nindent 4 }}
  annotations:
    {{- include "etcd.tls.syncWave" $ | nindent 4 }}
    {{- include "etcd.keep" $ | nindent 4 }}
    {{- if eq .name "etcd-client" }}
    # The next upgrade reads this to find the DataStore that it would delete.
    cozy-etcd.io/datastore: {{ ternary (include "etcd.dataStoreName" $) "" $.Values.dataStore.enabled | quote }}
    {{- end }}
spec:
  commonName: {{ .commonName }}
  secretName: {{ .name }}-tls
  {{- include "etcd.tls.leaf" (dict "context" $ "issuer" .issuer "usages" .usages) | nindent 2 }}
  {{- if .names }}
  {{- include "etcd.tls.names" $ | nindent 2 }}
  {{- end }}
{{- end }}
