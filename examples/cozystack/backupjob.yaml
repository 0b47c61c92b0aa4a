# One backup with Cozystack's default class, which uses the platform's bucket and credentials.
apiVersion: backups.cozystack.io/v1alpha1
kind: BackupJob
metadata:
  name: before-upgrade
spec:
  applicationRef:
    apiGroup: apps.cozystack.io
    kind: Etcd
    name: etcd
  backupClassName: cozy-default
