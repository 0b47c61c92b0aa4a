{{- include "etcd.checks.types" . -}}
{{- /*
Kamaji before 26.6.1 checks that a DataStore's Secrets exist when the DataStore changes, and not when the Secrets appear. These empty
Secrets exist before the DataStore does, and cert-manager fills them.

They must never replace filled ones. So they are hooks, which no upgrade prunes; their delete policy never fires, whereas Helm's default
deletes an existing object first; and by default they are rendered only if a lookup shows that they are missing. Without a cluster every
lookup is empty, even that of a list. Argo CD has no cluster when it renders: it skips them, and orders the objects by sync waves.
*/}}
{{- $setting := .Values.dataStore.precreateSecrets }}
{{- $auto := kindIs "invalid" $setting }}
{{- if and .Values.dataStore.enabled (or $setting $auto) }}
{{- range $name := list "etcd-ca-tls" "etcd-client-tls" }}
{{- if and (not (lookup "v1" "Secret" $.Release.Namespace $name)) (or $setting (lookup "v1" "Secret" $.Release.Namespace "")) }}
---
apiVersion: v1
kind: Secret
metadata:
  name: {{ $name }}
  namespace: {{ $.Release.Namespace | quote }}
  labels:
    {{- include "etcd.labels" $ | nindent 4 }}
  annotations:
    helm.sh/hook: pre-install,pre-upgrade
    helm.sh/hook-delete-policy: hook-failed
    argocd.argoproj.io/hook: Skip
type: kubernetes.io/tls
data:
  tls.crt: ""
  tls.key: ""
{{- end }}
{{- end }}
{{- end }}
