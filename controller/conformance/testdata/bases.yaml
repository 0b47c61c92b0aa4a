# Objects that the edits of edits_test.go start from. Each is valid; name is how the table refers to it.
apiVersion: etcd-operator.cozystack.io/v1alpha2
kind: EtcdCluster
metadata: {name: cluster}
spec:
  version: 3.6.11
  replicas: 3
  storage: {size: 4Gi}
  options: {quotaBackendBytes: 4080218931, autoCompactionMode: periodic, autoCompactionRetention: 5m, snapshotCount: 10000}
  resources: {limits: {cpu: 1000m, memory: 512Mi}, requests: {cpu: 100m, memory: 512Mi}}
  additionalMetadata: {labels: {cozystack.io/service: etcd}}
---
apiVersion: etcd-operator.cozystack.io/v1alpha2
kind: EtcdCluster
metadata: {name: cluster-secured}
spec:
  version: 3.6.11
  storage: {size: 4Gi, storageClassName: fast}
  tls:
    client: {serverSecretRef: {name: etcd-server-tls}, operatorClientSecretRef: {name: etcd-client-tls}}
    peer: {secretRef: {name: etcd-peer-tls}}
  auth: {enabled: true, rootCredentialsSecretRef: {name: root}}
---
apiVersion: etcd-operator.cozystack.io/v1alpha2
kind: EtcdCluster
metadata: {name: cluster-restored}
spec:
  version: 3.6.11
  progressDeadlineSeconds: 1800
  bootstrap:
    restore:
      source:
        s3: {endpoint: "http://s3.store.svc:8333", bucket: backups, key: a/b/c.db, region: us-east-1, forcePathStyle: true, credentialsSecretRef: {name: creds}}
---
apiVersion: etcd-operator.cozystack.io/v1alpha2
kind: EtcdCluster
metadata: {name: cluster-memory}
spec:
  version: 3.6.11
  storage: {size: 1Gi, medium: Memory}
---
apiVersion: etcd-operator.cozystack.io/v1alpha2
kind: EtcdMember
metadata: {name: member}
spec:
  clusterName: etcd
  clusterToken: tenant-a-etcd-0
  initialCluster: ""
  bootstrap: true
  version: 3.6.11
  storage: {size: 4Gi}
  tls: {clientMTLS: true, clientServerSecretRef: {name: etcd-server-tls}, peerSecretRef: {name: etcd-peer-tls}}
  restore: {source: {s3: {endpoint: "http://s3.store.svc:8333", bucket: backups, key: a/b/c.db, credentialsSecretRef: {name: creds}}}}
---
apiVersion: etcd-operator.cozystack.io/v1alpha2
kind: EtcdSnapshot
metadata: {name: snapshot}
spec:
  clusterRef: {name: etcd}
  destination: {s3: {endpoint: "http://s3.store.svc:8333", bucket: backups, key: a/b/, region: us-east-1, forcePathStyle: true, credentialsSecretRef: {name: creds}}}
---
apiVersion: backups.cozystack.io/v1alpha1
kind: BackupClass
metadata: {name: class}
spec:
  strategies:
    - application: {kind: Etcd}
      strategyRef: {apiGroup: strategy.backups.cozystack.io, kind: Etcd, name: strategy}
      parameters: {bucket: backups}
---
apiVersion: backups.cozystack.io/v1alpha1
kind: BackupJob
metadata:
  name: job
  labels: {backups.cozystack.io/owned-by.BackupJobName: job}
spec:
  applicationRef: {apiGroup: apps.cozystack.io, kind: Etcd, name: etcd}
  backupClassName: class
  planRef: {name: plan}
---
apiVersion: backups.cozystack.io/v1alpha1
kind: Backup
metadata: {name: backup}
spec:
  applicationRef: {apiGroup: apps.cozystack.io, kind: Etcd, name: etcd}
  strategyRef: {apiGroup: strategy.backups.cozystack.io, kind: Etcd, name: strategy}
  planRef: {name: plan}
  takenAt: "2026-01-02T03:04:05Z"
  driverMetadata: {etcd.aenix.io/bucket: backups, etcd.aenix.io/key: a/b/, etcd.aenix.io/force-path-style: "true", cozy-etcd.io/revision: "31"}
status:
  phase: Ready
  artifact: {uri: "s3://backups/a/b/c.db", sizeBytes: 20512, checksum: "sha256:00"}
  underlyingResources:
    kind: EtcdBackupSnapshot
    apiVersion: backups.cozystack.io/v1alpha1
    destination: {s3: {endpoint: "http://s3.store.svc:8333", bucket: backups, key: a/b/, credentialsSecretRef: {name: creds}}}
    parameters: {bucket: backups}
  conditions: [{type: Ready, status: "True", reason: SnapshotStored, message: "", lastTransitionTime: "2026-01-02T03:04:05Z"}]
---
apiVersion: backups.cozystack.io/v1alpha1
kind: Plan
metadata: {name: plan}
spec:
  applicationRef: {apiGroup: apps.cozystack.io, kind: Etcd, name: etcd}
  backupClassName: class
  schedule: {type: cron, cron: "30 2 * * *"}
---
apiVersion: backups.cozystack.io/v1alpha1
kind: RestoreJob
metadata: {name: restore}
spec:
  backupRef: {name: backup}
  targetApplicationRef: {apiGroup: apps.cozystack.io, kind: Etcd, name: etcd}
  options: {restoreTimeoutSeconds: 900, some: {other: [option]}}
---
apiVersion: strategy.backups.cozystack.io/v1alpha1
kind: Etcd
metadata: {name: strategy}
spec:
  template:
    destination:
      s3: {endpoint: "{{ .Parameters.endpoint }}", bucket: backups, key: "{{ .Application.metadata.namespace }}/", region: us-east-1, forcePathStyle: true, credentialsSecretRef: {name: creds}}
---
apiVersion: helm.toolkit.fluxcd.io/v2
kind: HelmRelease
metadata: {name: release, finalizers: [cozy-etcd.io/restore]}
spec:
  releaseName: etcd
  interval: 5m
  suspend: true
  chartRef: {kind: ExternalArtifact, name: etcd, namespace: cozy-system}
  install: {remediation: {retries: -1}, strategy: {name: RetryOnFailure}}
  upgrade: {force: true, serverSideApply: enabled, remediation: {retries: -1}, strategy: {name: RetryOnFailure, retryInterval: 1m}}
  valuesFrom: [{kind: Secret, name: cozystack-values}]
  values: {replicas: 3, nested: {anything: [1, 2]}}
---
apiVersion: kamaji.clastix.io/v1alpha1
kind: DataStore
metadata: {name: datastore}
status: {ready: false}
spec:
  driver: etcd
  endpoints: ["etcd.tenant-a.svc:2379"]
  tlsConfig:
    certificateAuthority:
      certificate: {secretReference: {name: etcd-ca-tls, namespace: tenant-a, keyPath: tls.crt}}
      privateKey: {secretReference: {name: etcd-ca-tls, namespace: tenant-a, keyPath: tls.key}}
    clientCertificate:
      certificate: {secretReference: {name: etcd-client-tls, namespace: tenant-a, keyPath: tls.crt}}
      privateKey: {secretReference: {name: etcd-client-tls, namespace: tenant-a, keyPath: tls.key}}
---
apiVersion: kamaji.clastix.io/v1alpha1
kind: TenantControlPlane
metadata: {name: tcp}
spec:
  dataStore: tenant-a
  dataStoreSchema: tenant_a_tcp
  dataStoreUsername: tenant_a_tcp
  dataStoreOverrides: [{resource: /events, dataStore: other}]
  controlPlane: {deployment: {replicas: 1}, service: {serviceType: ClusterIP}}
  kubernetes: {version: v1.34.0, kubelet: {}}
  networkProfile: {address: 127.0.0.1, port: 6443}
---
apiVersion: cozystack.io/v1alpha1
kind: WorkloadMonitor
metadata: {name: monitor}
spec:
  kind: etcd
  type: etcd
  version: 0.1.0
  replicas: 3
  minReplicas: 2
  selector: {app.kubernetes.io/name: etcd, app.kubernetes.io/instance: etcd}
