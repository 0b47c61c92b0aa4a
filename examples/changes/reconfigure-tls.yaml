# Recreates the cluster with certificates from other Secrets. It changes nothing until you confirm: its status shows the estimated
# downtime and the command.
apiVersion: ops.cozy-etcd.io/v1alpha1
kind: EtcdOpsRequest
metadata:
  name: certificates
spec:
  clusterRef:
    name: etcd
  type: ReconfigureTLS
  reconfigureTLS:
    tls:
      client:
        serverSecretRef:
          name: etcd-server-other
        operatorClientSecretRef:
          name: etcd-client-other
      peer:
        secretRef:
          name: etcd-peer-other
  backupClassName: etcd-s3 # stores the data while the cluster is recreated
