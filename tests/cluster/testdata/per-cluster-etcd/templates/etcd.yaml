{{- $e := printf "%s-etcd" .Release.Name }}{{ $ns := .Release.Namespace }}
apiVersion: etcd-operator.cozystack.io/v1alpha2
kind: EtcdCluster
metadata: {name: {{ $e }}}
spec:
  version: "3.6.11"
  replicas: {{ .Values.etcd.replicas }}
  storage: {size: 4Gi}
  options: {quotaBackendBytes: 4080218931, autoCompactionMode: periodic, autoCompactionRetention: 5m, snapshotCount: 10000}
  resources: {requests: {cpu: 100m, memory: 128Mi}, limits: {cpu: "1", memory: 512Mi}}
  additionalMetadata: {labels: {cozystack.io/service: kubernetes-etcd}}
  tls:
    client:
      serverSecretRef: {name: {{ $e }}-server-tls}
      operatorClientSecretRef: {name: {{ $e }}-client-tls}
    peer:
      secretRef: {name: {{ $e }}-peer-tls}
  topologySpreadConstraints:
  - maxSkew: 1
    topologyKey: kubernetes.io/hostname
    whenUnsatisfiable: DoNotSchedule
    labelSelector: {matchLabels: {app.kubernetes.io/instance: {{ $e }}}}
---
apiVersion: cert-manager.io/v1
kind: Issuer
metadata: {name: {{ $e }}-selfsigning-issuer}
spec: {selfSigned: {}}
{{- range list $e (print $e "-peer") }}
---
apiVersion: cert-manager.io/v1
kind: Certificate
metadata: {name: {{ . }}-ca}
spec:
  isCA: true
  commonName: {{ . }}-ca
  secretName: {{ . }}-ca-tls
  duration: 87600h
  usages: [signing, key encipherment, cert sign]
  privateKey: {rotationPolicy: Never, algorithm: RSA, size: 2048}
  issuerRef: {kind: Issuer, name: {{ $e }}-selfsigning-issuer}
---
apiVersion: cert-manager.io/v1
kind: Issuer
metadata: {name: {{ . }}-issuer}
spec: {ca: {secretName: {{ . }}-ca-tls}}
{{- end }}
{{- range list "server" "peer" "client" }}
---
apiVersion: cert-manager.io/v1
kind: Certificate
metadata: {name: {{ $e }}-{{ . }}}
spec:
  secretName: {{ $e }}-{{ . }}-tls
  privateKey: {rotationPolicy: Always, algorithm: RSA, size: 2048}
  issuerRef: {kind: Issuer, name: {{ $e }}{{ if eq . "peer" }}-peer{{ end }}-issuer}
  {{- if eq . "client" }}
  commonName: root
  usages: [signing, key encipherment, client auth]
  {{- else }}
  commonName: {{ $e }}-{{ . }}
  usages: [signing, key encipherment, client auth, server auth]
  dnsNames: [{{ $e }}, {{ $e }}.{{ $ns }}.svc, "*.{{ $e }}.{{ $ns }}.svc", {{ $e }}-client, {{ $e }}-client.{{ $ns }}.svc, localhost]
  ipAddresses: [127.0.0.1]
  {{- end }}
{{- end }}
---
apiVersion: kamaji.clastix.io/v1alpha1
kind: DataStore
metadata: {name: {{ $ns }}.{{ .Release.Name }}}
spec:
  driver: etcd
  endpoints: ["{{ $e }}.{{ $ns }}.svc:2379"]
  tlsConfig:
    {{- range $field, $secret := dict "certificateAuthority" "ca" "clientCertificate" "client" }}
    {{ $field }}:
      certificate: {secretReference: {namespace: {{ $ns }}, name: {{ $e }}-{{ $secret }}-tls, keyPath: tls.crt}}
      privateKey: {secretReference: {namespace: {{ $ns }}, name: {{ $e }}-{{ $secret }}-tls, keyPath: tls.key}}
    {{- end }}
