# A nightly Plan whose etcd is also recorded in a change log, so that it can be restored to any moment. The first Backup is taken as
# soon as the log has started. See docs/guides/change-log.md.
apiVersion: backups.cozystack.io/v1alpha1
kind: Plan
metadata:
  name: continuous
  annotations:
    cozy-etcd.io/changeLog.enabled: "true"
    # The most that is lost together with all members. From 10s; the default is 60s.
    cozy-etcd.io/changeLog.flushInterval: 10s
    # Optional: how far back every moment stays restorable. Without it, the log reaches back to the oldest Backup.
    # cozy-etcd.io/changeLog.retention: 7d
spec:
  applicationRef:
    apiGroup: apps.cozystack.io
    kind: Etcd
    name: etcd
  backupClassName: etcd-s3
  schedule:
    type: cron
    cron: "30 2 * * *"
