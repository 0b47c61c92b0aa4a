# A BackupJob every night. Times are UTC, whatever zone anything runs in, unless the schedule begins with one, as in
# "CRON_TZ=Europe/Berlin 30 2 * * *". A run that could not start within five minutes is skipped, and so is one that falls
# due while a restore is in progress.
apiVersion: backups.cozystack.io/v1alpha1
kind: Plan
metadata:
  name: nightly
spec:
  applicationRef:
    apiGroup: apps.cozystack.io
    kind: Etcd
    name: etcd
  backupClassName: etcd-s3
  schedule:
    type: cron
    # minute, hour, day of the month, month, day of the week
    cron: "30 2 * * *"
