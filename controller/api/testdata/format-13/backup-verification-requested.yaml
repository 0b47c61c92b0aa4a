# The request that the controller leaves when it begins a deletion: now-RESOURCEVERSION. Do not edit the sample.
apiVersion: backups.cozystack.io/v1alpha1
kind: Backup
metadata:
  name: nightly-29985270
  namespace: tenant-a
  labels:
    cozy-etcd.io/proof: DeletionBegun
  annotations:
    cozy-etcd.io/next-proof: now-1798765432
    cozy-etcd.io/remove: "true"
status:
  phase: Ready
