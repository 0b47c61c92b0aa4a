{{- /* The controller's copy of store.caBundle. From it, the controller writes the ConfigMap cozy-etcd-store-ca of each tenant. */ -}}
{{- with include "etcd-controller.storeCA" . }}
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ include "etcd-controller.name" $ }}-ca
  namespace: {{ $.Release.Namespace | quote }}
  labels:
    {{- include "etcd-controller.labels" $ | nindent 4 }}
data:
  ca.crt: {{ print . "\n" | quote }}
{{- end }}
