apiVersion: backups.cozystack.io/v1alpha1
kind: Backup
metadata:
  creationTimestamp: "2026-12-25T21:23:44Z"
  labels:
    cozy-etcd.io/application: etcd
    cozy-etcd.io/proof: Pending
  name: b
  namespace: tenant-a
spec:
  applicationRef:
    apiGroup: null
    kind: Etcd
    name: etcd
  driverMetadata:
    etcd.aenix.io/backup-name: b
    etcd.aenix.io/bucket: ""
    etcd.aenix.io/credentials-secret-name: ""
    etcd.aenix.io/endpoint: ""
    etcd.aenix.io/force-path-style: "false"
    etcd.aenix.io/key: ""
    etcd.aenix.io/region: ""
  planRef:
    name: nightly
  strategyRef:
    apiGroup: strategy.backups.cozystack.io
    kind: Etcd
    name: s3
  takenAt: "2026-12-25T21:23:43Z"
status:
  artifact:
    checksum: sha256:00
    sizeBytes: 1
    uri: s3://b/a/s.db
  conditions:
  - lastTransitionTime: "2026-12-25T21:23:43Z"
    message: s3://b/a/s.db, 1 bytes, sha256:00
    reason: SnapshotStored
    status: "True"
    type: Ready
  phase: Ready
  underlyingResources:
    apiVersion: backups.cozystack.io/v1alpha1
    destination:
      s3:
        bucket: ""
        credentialsSecretRef: {}
        endpoint: ""
    kind: EtcdBackupSnapshot
    parameters:
      proof.level: Verified
