{{- include "etcd-controller.normalize" . -}}
{{- $class := .Values.backupClass | default dict -}}
{{- if $class.enabled }}
{{- /* The dashboard sets no annotations, so the owner of an etcd shares it by picking the second class. */}}
{{- range $suffix, $more := dict "" dict "-shared" (dict "descendants.enabled" "true") }}
---
apiVersion: backups.cozystack.io/v1alpha1
kind: BackupClass
metadata:
  name: {{ print (required "backupClass.name is not set" $class.name) $suffix | quote }}
  labels:
    {{- include "etcd-controller.labels" $ | nindent 4 }}
  annotations:
    # Tenants' Plans refer to it. After an uninstall, Cozystack's built-in driver continues those of etcds, unless the store is private.
    helm.sh/resource-policy: keep
    argocd.argoproj.io/sync-options: Prune=false
spec:
  strategies:
    {{- range list "Etcd" "Kubernetes" }}
    - application: {apiGroup: apps.cozystack.io, kind: {{ . }}}
      strategyRef:
        apiGroup: strategy.backups.cozystack.io
        kind: Etcd
        name: {{ required "backupClass.strategy is empty: set the name of an Etcd strategy. To keep the former default, with the S3 key that all tenants share, set cozy-default-etcd" $class.strategy | quote }}
      {{- with include "etcd-controller.strings" (merge dict $more ($class.parameters | default dict)) | trim }}
      parameters:
        {{- . | nindent 8 }}
      {{- end }}
    {{- end }}
{{- end }}
{{- end }}
