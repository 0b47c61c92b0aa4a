# Recovers from the loss of quorum. It changes nothing until you confirm: its status shows the member with the newest data and the
# command.
apiVersion: ops.cozy-etcd.io/v1alpha1
kind: EtcdOpsRequest
metadata:
  name: recover
spec:
  clusterRef:
    name: etcd
  type: RecoverFromQuorumLoss
  backupClassName: etcd-s3 # stores the surviving member's data
