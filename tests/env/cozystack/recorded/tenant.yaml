# What Cozystack v1.8.1's etcd package renders for a tenant, without its hooks. VMPodScrape, PrometheusRule and CronJob are stubs.
apiVersion: etcd-operator.cozystack.io/v1alpha2
kind: EtcdCluster
metadata: {name: etcd, namespace: tenant-r}
spec:
  additionalMetadata:
    labels: {cozystack.io/service: etcd}
  affinity:
    podAntiAffinity:
      preferredDuringSchedulingIgnoredDuringExecution:
      - weight: 100
        podAffinityTerm:
          labelSelector:
            matchLabels: {app.kubernetes.io/instance: etcd}
          topologyKey: kubernetes.io/hostname
  options: {autoCompactionMode: periodic, autoCompactionRetention: 5m, quotaBackendBytes: 4080218931, snapshotCount: 10000}
  replicas: 3
  resources:
    limits: {cpu: 1000m, memory: 512Mi}
    requests: {cpu: '0.1', memory: '536870912'}
  storage: {size: 4Gi}
  tls:
    client:
      operatorClientSecretRef: {name: etcd-client-tls}
      serverSecretRef: {name: etcd-server-tls}
    peer:
      secretRef: {name: etcd-peer-tls}
  topologySpreadConstraints:
  - labelSelector:
      matchLabels: {app.kubernetes.io/instance: etcd}
    maxSkew: 1
    nodeTaintsPolicy: Ignore
    topologyKey: kubernetes.io/hostname
    whenUnsatisfiable: DoNotSchedule
  version: 3.6.11
---
apiVersion: cert-manager.io/v1
kind: Certificate
metadata: {name: etcd-ca, namespace: tenant-r}
spec:
  commonName: etcd-ca
  duration: 87600h
  isCA: true
  issuerRef: {group: cert-manager.io, kind: Issuer, name: etcd-selfsigning-issuer}
  privateKey: {algorithm: RSA, rotationPolicy: Never, size: 4096}
  secretName: etcd-ca-tls
  subject:
    organizationalUnits: [etcd]
    organizations: [tenant-r]
  usages: [signing, key encipherment, cert sign]
---
apiVersion: cert-manager.io/v1
kind: Certificate
metadata: {name: etcd-client, namespace: tenant-r}
spec:
  commonName: root
  issuerRef: {kind: Issuer, name: etcd-issuer}
  privateKey: {algorithm: RSA, rotationPolicy: Always, size: 4096}
  secretName: etcd-client-tls
  subject:
    organizationalUnits: [etcd]
    organizations: [tenant-r]
  usages: [signing, key encipherment, client auth]
---
apiVersion: cert-manager.io/v1
kind: Certificate
metadata: {name: etcd-peer, namespace: tenant-r}
spec:
  commonName: etcd-peer
  dnsNames: [etcd, etcd.tenant-r.svc, '*.etcd.tenant-r.svc', etcd-client, etcd-client.tenant-r.svc, '*.etcd-headless.tenant-r.svc', localhost]
  ipAddresses: [127.0.0.1]
  isCA: false
  issuerRef: {kind: Issuer, name: etcd-peer-issuer}
  privateKey: {algorithm: RSA, rotationPolicy: Always, size: 4096}
  secretName: etcd-peer-tls
  subject:
    organizationalUnits: [etcd]
    organizations: [tenant-r]
  usages: [server auth, client auth, signing, key encipherment]
---
apiVersion: cert-manager.io/v1
kind: Certificate
metadata: {name: etcd-peer-ca, namespace: tenant-r}
spec:
  commonName: etcd-peer-ca
  duration: 87600h
  isCA: true
  issuerRef: {group: cert-manager.io, kind: Issuer, name: etcd-selfsigning-issuer}
  privateKey: {algorithm: RSA, rotationPolicy: Never, size: 4096}
  secretName: etcd-peer-ca-tls
  subject:
    organizationalUnits: [etcd]
    organizations: [tenant-r]
  usages: [signing, key encipherment, cert sign]
---
apiVersion: cert-manager.io/v1
kind: Certificate
metadata: {name: etcd-server, namespace: tenant-r}
spec:
  commonName: etcd-server
  dnsNames: [etcd, etcd.tenant-r.svc, '*.etcd.tenant-r.svc', etcd-client, etcd-client.tenant-r.svc, '*.etcd-headless.tenant-r.svc', localhost]
  ipAddresses: [127.0.0.1]
  isCA: false
  issuerRef: {kind: Issuer, name: etcd-issuer}
  privateKey: {algorithm: RSA, rotationPolicy: Always, size: 4096}
  secretName: etcd-server-tls
  subject:
    organizationalUnits: [etcd]
    organizations: [tenant-r]
  usages: [client auth, server auth, signing, key encipherment]
---
apiVersion: cert-manager.io/v1
kind: Issuer
metadata: {name: etcd-issuer, namespace: tenant-r}
spec:
  ca: {secretName: etcd-ca-tls}
---
apiVersion: cert-manager.io/v1
kind: Issuer
metadata: {name: etcd-peer-issuer, namespace: tenant-r}
spec:
  ca: {secretName: etcd-peer-ca-tls}
---
apiVersion: cert-manager.io/v1
kind: Issuer
metadata: {name: etcd-selfsigning-issuer, namespace: tenant-r}
spec:
  selfSigned: {}
---
apiVersion: v1
kind: Service
metadata:
  name: etcd-headless
  namespace: tenant-r
  labels: {app.kubernetes.io/instance: etcd, app.kubernetes.io/name: etcd, cozystack.io/service: etcd}
spec:
  clusterIP: None
  ports:
  - {name: client, port: 2379, protocol: TCP, targetPort: 2379}
  - {name: peer, port: 2380, protocol: TCP, targetPort: 2380}
  publishNotReadyAddresses: true
  selector: {etcd-operator.cozystack.io/cluster: etcd}
---
apiVersion: cozystack.io/v1alpha1
kind: WorkloadMonitor
metadata: {name: etcd, namespace: tenant-r}
spec:
  kind: etcd
  minReplicas: 2
  replicas: 3
  selector: {app.kubernetes.io/instance: etcd, app.kubernetes.io/managed-by: etcd-operator, app.kubernetes.io/name: etcd}
  type: etcd
  version: 0.0.0+d4c52d78d177
---
apiVersion: autoscaling.k8s.io/v1
kind: VerticalPodAutoscaler
metadata: {name: etcd, namespace: tenant-r}
spec:
  resourcePolicy:
    containerPolicies:
    - containerName: etcd
      maxAllowed: {cpu: '0.5', memory: '8589934592'}
      minAllowed: {cpu: '0.025', memory: '268435456'}
  targetRef: {apiVersion: etcd-operator.cozystack.io/v1alpha2, kind: EtcdCluster, name: etcd}
  updatePolicy: {updateMode: Initial}
---
apiVersion: kamaji.clastix.io/v1alpha1
kind: DataStore
metadata: {name: tenant-r}
spec:
  driver: etcd
  endpoints: ['etcd.tenant-r.svc:2379']
  tlsConfig:
    certificateAuthority:
      certificate:
        secretReference: {keyPath: tls.crt, name: etcd-ca-tls, namespace: tenant-r}
      privateKey:
        secretReference: {keyPath: tls.key, name: etcd-ca-tls, namespace: tenant-r}
    clientCertificate:
      certificate:
        secretReference: {keyPath: tls.crt, name: etcd-client-tls, namespace: tenant-r}
      privateKey:
        secretReference: {keyPath: tls.key, name: etcd-client-tls, namespace: tenant-r}
---
apiVersion: operator.victoriametrics.com/v1beta1
kind: VMPodScrape
metadata: {name: etcd-pod-scrape, namespace: tenant-r}
spec: {}
---
apiVersion: monitoring.coreos.com/v1
kind: PrometheusRule
metadata: {name: etcd-rules, namespace: tenant-r}
spec: {}
---
apiVersion: batch/v1
kind: CronJob
metadata: {name: etcd-defrag, namespace: tenant-r}
spec:
  schedule: 0 * * * *
  jobTemplate:
    spec:
      template:
        spec:
          restartPolicy: OnFailure
          containers:
          - {name: etcd-defrag, image: etcd-defrag}
