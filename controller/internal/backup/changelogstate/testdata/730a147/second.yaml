apiVersion: backups.cozystack.io/v1alpha1
kind: Backup
metadata:
  annotations:
    cozy-etcd.io/change-log: '{"logID":"01284f191a7ad8dd","revision":12,"start":"2026-12-26T21:43:18Z","end":"2026-12-26T21:43:18.90406155Z","endRevision":12,"cause":"AuthChanged","controller":"tenant-2"}'
  creationTimestamp: "2026-12-26T21:43:17Z"
  generation: 1
  labels:
    cozy-etcd.io/application: etcd
    cozy-etcd.io/proof: Verified
  name: second
  namespace: tenant-1
  uid: 371035fa-d5bc-4b7e-b25d-866c587c1932
spec:
  applicationRef:
    apiGroup: null
    kind: Etcd
    name: etcd
  driverMetadata:
    cozy-etcd.io/cluster-id: cdf818194e3a8c32
    cozy-etcd.io/cluster-uid: a4fa6343-3177-4777-9bf4-d69143e7ffa0
    etcd.aenix.io/backup-name: second
    etcd.aenix.io/bucket: backups
    etcd.aenix.io/credentials-secret-name: creds
    etcd.aenix.io/endpoint: http://127.0.0.1:29000
    etcd.aenix.io/force-path-style: "true"
    etcd.aenix.io/key: tenant-1/etcd/
    etcd.aenix.io/region: ""
  planRef:
    name: nightly
  strategyRef:
    apiGroup: strategy.backups.cozystack.io
    kind: Etcd
    name: tenant-1
  takenAt: "2026-12-26T21:43:17Z"
status:
  artifact:
    checksum: sha256:e1be56e4ad5dae010e6afcc16f3fca400035beb2b9b99094db80dde93180398e
    sizeBytes: 36896
    uri: s3://backups/tenant-1/etcd/second.db
  conditions:
  - lastTransitionTime: "2026-12-26T21:43:17Z"
    message: s3://backups/tenant-1/etcd/second.db, 36896 bytes, sha256:e1be56e4ad5dae010e6afcc16f3fca400035beb2b9b99094db80dde93180398e
    reason: SnapshotStored
    status: "True"
    type: Ready
  phase: Ready
  underlyingResources:
    apiVersion: backups.cozystack.io/v1alpha1
    destination:
      s3:
        bucket: backups
        credentialsSecretRef:
          name: creds
        endpoint: http://127.0.0.1:29000
        forcePathStyle: true
        key: tenant-1/etcd/
    kind: EtcdBackupSnapshot
