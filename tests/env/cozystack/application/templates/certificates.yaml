{{- $etcd := printf "%s-etcd" .Release.Name }}
{{- $service := printf "%s.%s.svc" $etcd .Release.Namespace }}
apiVersion: cert-manager.io/v1
kind: Issuer
metadata: {name: {{ $etcd }}-selfsigning-issuer}
spec: {selfSigned: {}}
{{- range list $etcd (printf "%s-peer" $etcd) }}
---
apiVersion: cert-manager.io/v1
kind: Certificate
metadata: {name: {{ . }}-ca}
spec:
  commonName: {{ . }}-ca
  duration: 87600h
  isCA: true
  issuerRef: {kind: Issuer, name: {{ $etcd }}-selfsigning-issuer}
  privateKey: {algorithm: ECDSA, rotationPolicy: Never, size: 256}
  secretName: {{ . }}-ca-tls
  usages: [signing, key encipherment, cert sign]
---
apiVersion: cert-manager.io/v1
kind: Issuer
metadata: {name: {{ . }}-issuer}
spec:
  ca: {secretName: {{ . }}-ca-tls}
{{- end }}
{{- range $name, $issuer := dict "server" "issuer" "peer" "peer-issuer" }}
---
apiVersion: cert-manager.io/v1
kind: Certificate
metadata: {name: {{ $etcd }}-{{ $name }}}
spec:
  commonName: {{ $etcd }}-{{ $name }}
  dnsNames: [{{ $etcd }}, {{ $service }}, '*.{{ $service }}', {{ $etcd }}-client, {{ $etcd }}-client.{{ $.Release.Namespace }}.svc, localhost]
  ipAddresses: [127.0.0.1]
  issuerRef: {kind: Issuer, name: {{ $etcd }}-{{ $issuer }}}
  privateKey: {algorithm: ECDSA, rotationPolicy: Always, size: 256}
  secretName: {{ $etcd }}-{{ $name }}-tls
  usages: [client auth, server auth, signing, key encipherment]
{{- end }}
---
apiVersion: cert-manager.io/v1
kind: Certificate
metadata: {name: {{ $etcd }}-client}
spec:
  commonName: root
  issuerRef: {kind: Issuer, name: {{ $etcd }}-issuer}
  privateKey: {algorithm: ECDSA, rotationPolicy: Always, size: 256}
  secretName: {{ $etcd }}-client-tls
  usages: [signing, key encipherment, client auth]
