{{/*
etcd.tls.names: every name that a client dials or a reverse lookup of a member returns. A wildcard covers only one label, so each form
is listed.
*/}}
{{- define "etcd.tls.names" -}}
dnsNames:
  - etcd
  - etcd-client
  - etcd-voters
  {{- range list "" ".svc" (printf ".svc.%s" (include "etcd.clusterDomain" .)) }}
  - etcd.{{ $.Release.Namespace }}{{ . }}
  - etcd-client.{{ $.Release.Namespace }}{{ . }}
  - etcd-voters.{{ $.Release.Namespace }}{{ . }}
  - "*.etcd.{{ $.Release.Namespace }}{{ . }}"
  - "*.etcd-headless.{{ $.Release.Namespace }}{{ . }}"
  {{- end }}
  - localhost
ipAddresses:
  - 127.0.0.1
  - "::1"
{{- end }}

{{/* etcd.tls.syncWave: Argo CD applies the DataStore and the cluster only after the Issuers and Certificates are Ready. */}}
{{- define "etcd.tls.syncWave" -}}
argocd.argoproj.io/sync-wave: "-2"
{{- end }}

{{- define "etcd.tls.subject" -}}
subject:
  organizations:
    - {{ .Release.Namespace | quote }}
  organizationalUnits:
    - {{ .Release.Name | quote }}
{{- end }}

{{/*
etcd.tls.ca: the fields of a CA Certificate. Its key is never rotated: members that had reloaded would reject certificates of the old
key.
*/}}
{{- define "etcd.tls.ca" -}}
isCA: true
{{ include "etcd.tls.subject" . }}
duration: {{ .Values.certificates.ca.duration }}
{{- with .Values.certificates.ca.renewBefore }}
renewBefore: {{ . }}
{{- end }}
usages:
  - signing
  - key encipherment
  - cert sign
privateKey:
  rotationPolicy: Never
  {{- toYaml .Values.certificates.privateKey | nindent 2 }}
issuerRef:
  name: etcd-selfsigning-issuer
  kind: Issuer
  group: cert-manager.io
{{- end }}

{{/* etcd.tls.leaf: {context, issuer, usages}: the fields that all leaf Certificates share. */}}
{{- define "etcd.tls.leaf" -}}
isCA: false
{{ include "etcd.tls.subject" .context }}
duration: {{ .context.Values.certificates.leaf.duration }}
{{- with .context.Values.certificates.leaf.renewBefore }}
renewBefore: {{ . }}
{{- end }}
usages:
  - signing
  - key encipherment
  {{- range .usages }}
  - {{ . }}
  {{- end }}
privateKey:
  rotationPolicy: Always
  {{- toYaml .context.Values.certificates.privateKey | nindent 2 }}
issuerRef:
  name: {{ .issuer }}
  kind: Issuer
  group: cert-manager.io
{{- end }}

{{/* etcd.clusterTLS: spec.tls of the EtcdCluster. */}}
{{- define "etcd.clusterTLS" -}}
client:
  serverSecretRef:
    name: etcd-server-tls
  operatorClientSecretRef:
    name: etcd-client-tls
peer:
  secretRef:
    name: etcd-peer-tls
{{- end }}

{{/* etcd.tls.seconds: a duration as seconds. */}}
{{- define "etcd.tls.seconds" -}}
{{- $total := 0 -}}
{{- range $unit, $seconds := dict "h" 3600 "m" 60 "s" 1 -}}
  {{- $count := regexReplaceAll "^0+" (regexFind (printf "[0-9]+%s" $unit) $ | trimSuffix $unit) "" | default "0" -}}
  {{- $total = add $total (mul (int64 $count) $seconds) -}}
{{- end -}}
{{- $total -}}
{{- end }}
