# A Backup for a snapshot in S3 whose Backup object was lost. Prefer `etcd-controller import`, which creates these for a whole bucket.
# Only an administrator may create it, because a restore trusts it.
#
# The snapshot must be under the strategy's prefix for this namespace and application. Its file name does not matter.
apiVersion: backups.cozystack.io/v1alpha1
kind: Backup
metadata:
  name: found-again
spec:
  applicationRef:
    apiGroup: apps.cozystack.io
    kind: Etcd
    name: etcd
  strategyRef:
    apiGroup: strategy.backups.cozystack.io
    kind: Etcd
    name: etcd-s3
  # When the snapshot was taken; informational.
  takenAt: "2026-01-01T00:00:00Z"
  driverMetadata:
    etcd.aenix.io/endpoint: http://s3.object-store.svc:8333
    etcd.aenix.io/bucket: etcd-backups
    etcd.aenix.io/credentials-secret-name: etcd-backup-credentials
status:
  phase: Ready
  artifact:
    uri: s3://etcd-backups/example/tenant-a/etcd/before-upgrade-42057cef.db
    # If known, add sizeBytes and checksum (sha256:<hex>). Without them, only etcd's own hash is verified.
