apiVersion: v1
kind: ConfigMap
metadata:
  name: cancelled-snapshots-tenant-a
  namespace: cozy-etcd-system
  labels:
    cozy-etcd.io/record: cancelled-snapshots
data:
  nightly-0a1b2c3d: '{"application":"etcd","backupClassName":"daily","requestedAt":"2026-12-30T02:00:00Z","cancelledAt":"2026-12-30T02:45:00.123456789Z","controlPlanes":{"tenant-a/prod":"5d1f0c52-7a4e-4c0b-9a57-0e2f6b1d3c88"},"reported":true}'
