# The class that tenants refer to in BackupJobs and Plans. Cluster-scoped, and written by an administrator.
apiVersion: backups.cozystack.io/v1alpha1
kind: BackupClass
metadata:
  name: etcd-s3
spec:
  # The first entry that matches the application is used. Applications without an entry cannot use this class.
  strategies:
    - application:
        apiGroup: apps.cozystack.io
        kind: Etcd
      strategyRef:
        apiGroup: strategy.backups.cozystack.io
        kind: Etcd
        name: etcd-s3
      # No secrets here: parameters are copied into each Backup's status, which tenants can read.
      parameters:
        installation: example
        endpoint: http://s3.object-store.svc:8333
        bucket: etcd-backups
        region: us-east-1
        # Optional, see docs/reference/settings.md. Without a retention rule, no Backup is deleted.
        # retention.maxCount: "14"
        # schedule.window: 2h
        # The default method of RestoreJobs.
        # restore.method: Live
