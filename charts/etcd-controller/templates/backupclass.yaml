{{- include "etcd-controller.normalize" . -}}
{{- $class := .Values.backupClass | default dict -}}
{{- if $class.enabled }}
apiVersion: backups.cozystack.io/v1alpha1
kind: BackupClass
metadata:
  name: {{ required "backupClass.name is not set" $class.name | quote }}
  labels:
    {{- include "etcd-controller.labels" . | nindent 4 }}
  annotations:
    # Tenants' Plans refer to it. After an uninstall, Cozystack's built-in driver continues those of etcds.
    helm.sh/resource-policy: keep
    argocd.argoproj.io/sync-options: Prune=false
spec:
  strategies:
    {{- range list "Etcd" "Kubernetes" }}
    - application: {apiGroup: apps.cozystack.io, kind: {{ . }}}
      strategyRef:
        apiGroup: strategy.backups.cozystack.io
        kind: Etcd
        name: {{ required "backupClass.strategy is not set" $class.strategy | quote }}
      {{- with include "etcd-controller.strings" $class.parameters | trim }}
      parameters:
        {{- . | nindent 8 }}
      {{- end }}
    {{- end }}
{{- end }}
