apiVersion: etcd-operator.cozystack.io/v1alpha2
kind: EtcdSnapshot
metadata:
  name: nightly-29916120
  namespace: tenant-a
  annotations: {cozy-etcd.io/backup-class: etcd-s3}
  ownerReferences:
    - {apiVersion: backups.cozystack.io/v1alpha1, kind: BackupJob, name: nightly-29916120, uid: 7a2e, controller: true}
    - {apiVersion: etcd-operator.cozystack.io/v1alpha2, kind: EtcdCluster, name: etcd, uid: 5c1f}
spec:
  clusterRef: {name: etcd}
