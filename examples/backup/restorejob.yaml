# Restores a Backup in place. The EtcdCluster is deleted and recreated from the snapshot. Writes after the snapshot are lost, and etcd
# is unavailable until the new cluster has started.
apiVersion: backups.cozystack.io/v1alpha1
kind: RestoreJob
metadata:
  name: back-to-before-upgrade
spec:
  backupRef:
    name: before-upgrade
  # Optional. It must be the application that the Backup was taken from.
  targetApplicationRef:
    apiGroup: apps.cozystack.io
    kind: Etcd
    name: etcd
  options:
    # How long the whole restore may take.
    restoreTimeoutSeconds: 1800
    # Back up the running cluster first, and roll back to it if the restored cluster fails. This is the default.
    safetySnapshot: true
    # How long to keep the previous members' volumes. By default, they are reclaimed immediately.
    keepOldVolumes: 72h
