# Rolls out the release's new `version` to one member at a time.
apiVersion: ops.cozy-etcd.io/v1alpha1
kind: EtcdOpsRequest
metadata:
  name: version-3-6-16 # unique for each request
spec:
  clusterRef:
    name: etcd
  type: UpdateVersion # or VerticalScaling, Reconfigure, Restart
