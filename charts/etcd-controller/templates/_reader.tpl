{{- /* The variables from which the controller builds the Pods that read a member's volume. */}}
{{- define "etcd-controller.readerEnv" -}}
- name: READER_IMAGE
  value: {{ include "etcd-controller.image" . | quote }}
{{- with .Values.imagePullSecrets }}
- name: READER_PULL_SECRETS
  value: "{{ range $i, $secret := . }}{{ if $i }} {{ end }}{{ $secret.name }}{{ end }}"
{{- end }}
{{- end }}
