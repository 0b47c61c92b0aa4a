# Scales between three and five members without losing quorum. Set replicas in the release to the same number.
apiVersion: ops.cozy-etcd.io/v1alpha1
kind: EtcdOpsRequest
metadata:
  name: five-members
spec:
  clusterRef:
    name: etcd
  type: HorizontalScaling
  horizontalScaling:
    replicas: 5
