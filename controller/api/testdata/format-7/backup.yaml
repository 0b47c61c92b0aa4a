apiVersion: backups.cozystack.io/v1alpha1
kind: Backup
metadata:
  name: nightly-29916120
  namespace: tenant-a
  labels: {cozy-etcd.io/proof: Verified}
  annotations:
    cozy-etcd.io/restorable-minors: "3.5,3.6"
    cozy-etcd.io/test-restore-pending: "true"
spec:
  applicationRef: {apiGroup: apps.cozystack.io, kind: Etcd, name: etcd}
  strategyRef: {apiGroup: strategy.backups.cozystack.io, kind: Etcd, name: etcd-s3}
  takenAt: "2026-11-18T02:00:03Z"
status: {phase: Ready}
