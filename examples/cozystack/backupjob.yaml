# One backup with the class of package.yaml.
apiVersion: backups.cozystack.io/v1alpha1
kind: BackupJob
metadata:
  name: before-upgrade
spec:
  applicationRef:
    apiGroup: apps.cozystack.io
    kind: Etcd
    name: etcd
  backupClassName: cozy-etcd
