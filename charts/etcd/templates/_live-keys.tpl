{{/*
cert-manager stops if a CA key does not match its Certificate, and a new key would lock out clients. A key in the Secret of an earlier
install is reused, so it is checked too.
*/}}
{{- define "etcd.live.caKey" -}}
{{- $key := .Values.certificates.privateKey -}}
{{- range $name := list "etcd-ca" "etcd-peer-ca" -}}
  {{- $certificate := lookup "cert-manager.io/v1" "Certificate" $.Release.Namespace $name -}}
  {{- with dig "spec" "privateKey" dict $certificate -}}
    {{- if and .algorithm (or (ne .algorithm $key.algorithm) (ne (int .size) (int $key.size))) -}}
      {{- $ifEmpty := "" -}}
      {{- $cluster := lookup "etcd-operator.cozystack.io/v1alpha2" "EtcdCluster" $.Release.Namespace (include "etcd.name" $) -}}
      {{- if or (not $cluster) (include "etcd.live.awaitsFirstStart" $cluster) -}}
        {{- $ifEmpty = printf ". If no member ever ran, it holds no data: run %s, delete those Secrets, and try again" (include "etcd.keep.delete" $) -}}
      {{- end -}}
      {{- fail (printf "certificates.privateKey: the existing CA %s has the key type %s %v, these values give %s %v. That would replace both CA keys while members are running; revert the values; another key needs a new etcd without the five etcd-*-tls Secrets: see %s#recreate-an-etcd%s" $name .algorithm .size $key.algorithm $key.size (include "etcd.keep.manual" .) $ifEmpty) -}}
    {{- end -}}
  {{- end -}}
  {{- $left := include "etcd.live.keyOf" (lookup "v1" "Secret" $.Release.Namespace (printf "%s-tls" $name)) -}}
  {{- $wanted := printf "%s %d" $key.algorithm (int $key.size) -}}
  {{- if and (not $certificate) $left (ne $left $wanted) -}}
    {{- fail (printf "certificates.privateKey: Secret %s-tls of an earlier install has the key type %s, these values give %s, and cert-manager never replaces a CA key; revert the values, or delete all five etcd-*-tls Secrets and try again" $name $left $wanted) -}}
  {{- end -}}
{{- end -}}
{{- end }}

{{/*
etcd.live.keyOf: the type of a Secret's private key, such as "RSA 4096", from its PEM header and length; empty for other formats.
*/}}
{{- define "etcd.live.keyOf" -}}
{{- $pem := dig "data" "tls.key" "" . | b64dec -}}
{{- if hasPrefix "-----BEGIN RSA PRIVATE KEY-----" $pem -}}
RSA {{ if lt (len $pem) 2070 }}2048{{ else if lt (len $pem) 2850 }}3072{{ else }}4096{{ end }}
{{- else if hasPrefix "-----BEGIN EC PRIVATE KEY-----" $pem -}}
ECDSA {{ if lt (len $pem) 258 }}256{{ else if lt (len $pem) 327 }}384{{ else }}521{{ end }}
{{- end -}}
{{- end }}

{{/* cert-manager keeps a valid certificate even after its CA was recreated, so members and clients would have different CAs. */}}
{{- define "etcd.live.leftovers" -}}
{{- range $ca, $leaves := dict "etcd-ca-tls" (list "etcd-server-tls" "etcd-client-tls") "etcd-peer-ca-tls" (list "etcd-peer-tls") -}}
  {{- $secret := lookup "v1" "Secret" $.Release.Namespace $ca -}}
  {{- if not (dig "data" "tls.key" "" $secret) -}}
    {{- range $leaves -}}
      {{- if dig "data" "tls.crt" "" (lookup "v1" "Secret" $.Release.Namespace .) -}}
        {{- fail (printf "Secret %s is left from an earlier install, but the Secret of its CA, %s, is missing. The certificate would not match a new CA; delete %s (all five etcd-*-tls Secrets belong together), then try again" . $ca .) -}}
      {{- end -}}
    {{- end -}}
  {{- end -}}
{{- end -}}
{{- end }}
