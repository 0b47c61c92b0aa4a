{{- $etcd := printf "%s-etcd" .Release.Name }}
apiVersion: etcd-operator.cozystack.io/v1alpha2
kind: EtcdCluster
metadata: {name: {{ $etcd }}}
spec:
  replicas: {{ .Values.etcd.replicas }}
  # In Cozystack's chart, no value changes the version, the size or the resources.
  version: {{ .Values.fakeEtcdVersion }}
  storage: {size: 4Gi}
  resources:
    limits: {cpu: 1000m, memory: 512Mi}
    requests: {cpu: '0.1', memory: '536870912'}
  options: {autoCompactionMode: periodic, autoCompactionRetention: 5m, quotaBackendBytes: 4080218931, snapshotCount: 10000}
  additionalMetadata:
    labels: {cozystack.io/service: kubernetes-etcd}
  tls:
    client:
      operatorClientSecretRef: {name: {{ $etcd }}-client-tls}
      serverSecretRef: {name: {{ $etcd }}-server-tls}
    peer:
      secretRef: {name: {{ $etcd }}-peer-tls}
  topologySpreadConstraints:
  - labelSelector:
      matchLabels: {app.kubernetes.io/instance: {{ $etcd }}}
    maxSkew: 1
    nodeTaintsPolicy: Ignore
    topologyKey: kubernetes.io/hostname
    whenUnsatisfiable: DoNotSchedule
---
apiVersion: kamaji.clastix.io/v1alpha1
kind: DataStore
metadata: {name: {{ .Release.Namespace }}.{{ .Release.Name }}}
spec:
  driver: etcd
  endpoints: ['{{ $etcd }}.{{ .Release.Namespace }}.svc:2379']
  tlsConfig:
    {{- range $field, $secret := dict "certificateAuthority" "ca" "clientCertificate" "client" }}
    {{ $field }}:
      {{- range $part, $key := dict "certificate" "tls.crt" "privateKey" "tls.key" }}
      {{ $part }}:
        secretReference: {keyPath: {{ $key }}, name: {{ $etcd }}-{{ $secret }}-tls, namespace: {{ $.Release.Namespace }}}
      {{- end }}
    {{- end }}
