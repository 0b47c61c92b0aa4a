{{- include "etcd.checks.types" . -}}
{{- if and .Values.dataStore.enabled (not (include "etcd.live.dataStoreDeleted" .)) }}
apiVersion: kamaji.clastix.io/v1alpha1
kind: DataStore
metadata:
  name: {{ include "etcd.dataStoreName" . | quote }}
  labels:
    {{- include "etcd.labels" . | nindent 4 }}
  annotations:
    # After the Certificates, whose Secrets Kamaji must find when it first sees the DataStore.
    argocd.argoproj.io/sync-wave: "0"
    {{- include "etcd.keep" . | nindent 4 }}
    {{- $live := lookup "kamaji.clastix.io/v1alpha1" "DataStore" "" (include "etcd.dataStoreName" .) }}
    {{- if not (dig "status" "ready" true $live) }}
    # Any change makes Kamaji validate an unready DataStore again.
    cozy-etcd.io/revalidate: {{ .Release.Revision | quote }}
    {{- end }}
spec:
  driver: etcd
  endpoints:
    - etcd.{{ .Release.Namespace }}.svc:2379
  # Kamaji signs a client certificate for each tenant control plane, hence the CA's private key.
  tlsConfig:
    certificateAuthority:
      certificate:
        secretReference:
          {{- include "etcd.dataStoreSecret" (list . "etcd-ca-tls" "tls.crt") | nindent 10 }}
      privateKey:
        secretReference:
          {{- include "etcd.dataStoreSecret" (list . "etcd-ca-tls" "tls.key") | nindent 10 }}
    clientCertificate:
      certificate:
        secretReference:
          {{- include "etcd.dataStoreSecret" (list . "etcd-client-tls" "tls.crt") | nindent 10 }}
      privateKey:
        secretReference:
          {{- include "etcd.dataStoreSecret" (list . "etcd-client-tls" "tls.key") | nindent 10 }}
{{- end }}
{{- define "etcd.dataStoreSecret" -}}
name: {{ index . 1 }}
namespace: {{ (index . 0).Release.Namespace | quote }}
keyPath: {{ index . 2 }}
{{- end }}
