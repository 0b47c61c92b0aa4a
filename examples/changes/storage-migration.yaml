# Migrates the cluster to another StorageClass. It changes nothing until you confirm: its status shows the estimated downtime and the
# command.
apiVersion: ops.cozy-etcd.io/v1alpha1
kind: EtcdOpsRequest
metadata:
  name: migrate
spec:
  clusterRef:
    name: etcd
  type: StorageMigration
  storageMigration:
    storageClassName: fast
    # size: 4Gi # may be smaller than before
  backupClassName: etcd-s3 # stores the data while the cluster is recreated
