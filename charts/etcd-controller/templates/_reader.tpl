{{- /* The variables from which the controller builds the Pods that read a member's volume, and those that check a download. */}}
{{- define "etcd-controller.readerEnv" -}}
- name: READER_IMAGE
  value: {{ include "etcd-controller.image" . | quote }}
- name: DOWNLOAD_CHECK_IMAGE
  value: {{ include "etcd-controller.image" . | quote }}
{{- with .Values.imagePullSecrets }}
- name: READER_PULL_SECRETS
  value: "{{ range $i, $secret := . }}{{ if $i }} {{ end }}{{ $secret.name }}{{ end }}"
{{- end }}
{{- end }}
