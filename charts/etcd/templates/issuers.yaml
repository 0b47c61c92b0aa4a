{{- range $name, $spec := dict
  "etcd-selfsigning-issuer" (dict "selfSigned" dict)
  "etcd-issuer" (dict "ca" (dict "secretName" "etcd-ca-tls"))
  "etcd-peer-issuer" (dict "ca" (dict "secretName" "etcd-peer-ca-tls"))
}}
---
apiVersion: cert-manager.io/v1
kind: Issuer
metadata:
  name: {{ $name }}
  namespace: {{ $.Release.Namespace | quote }}
  labels:
    {{- include "etcd.labels" $ | nindent 4 }}
  annotations:
    {{- include "etcd.tls.syncWave" $ | nindent 4 }}
    {{- include "etcd.keep" $ | nindent 4 }}
spec:
  {{- toYaml $spec | nindent 2 }}
{{- end }}
