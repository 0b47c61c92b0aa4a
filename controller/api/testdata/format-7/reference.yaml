apiVersion: backups.cozystack.io/v1alpha1
kind: Backup
metadata:
  name: prod-29916120
  namespace: tenant-a
  labels: {cozy-etcd.io/automatic: "true"}
spec:
  applicationRef: {apiGroup: apps.cozystack.io, kind: Kubernetes, name: prod}
  strategyRef: {apiGroup: strategy.backups.cozystack.io, kind: Etcd, name: etcd-s3}
  takenAt: "2026-11-18T02:00:03Z"
status: {phase: Ready}
