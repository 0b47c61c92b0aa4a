apiVersion: backups.cozystack.io/v1alpha1
kind: Backup
metadata:
  annotations:
    cozy-etcd.io/change-log: '{"logID":"01284f191a7ad8dd","revision":3,"start":"2026-12-26T21:43:12Z","end":"2026-12-26T21:43:18.90406155Z","endRevision":12,"cause":"AuthChanged","audit":"Passed","controller":"tenant-2"}'
  creationTimestamp: "2026-12-26T21:43:11Z"
  generation: 1
  labels:
    cozy-etcd.io/application: etcd
    cozy-etcd.io/proof: Verified
  name: first
  namespace: tenant-1
  uid: fa2341d2-fd26-4a5a-948b-786b88fb550b
spec:
  applicationRef:
    apiGroup: null
    kind: Etcd
    name: etcd
  driverMetadata:
    cozy-etcd.io/cluster-id: cdf818194e3a8c32
    cozy-etcd.io/cluster-uid: a4fa6343-3177-4777-9bf4-d69143e7ffa0
    etcd.aenix.io/backup-name: first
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
  takenAt: "2026-12-26T21:43:11Z"
status:
  artifact:
    checksum: sha256:0348240a085f4d7a8ad82df8756832cce6dc5cb6d407afe7697a32aaf6dc27b3
    sizeBytes: 36896
    uri: s3://backups/tenant-1/etcd/first.db
  conditions:
  - lastTransitionTime: "2026-12-26T21:43:11Z"
    message: s3://backups/tenant-1/etcd/first.db, 36896 bytes, sha256:0348240a085f4d7a8ad82df8756832cce6dc5cb6d407afe7697a32aaf6dc27b3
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
