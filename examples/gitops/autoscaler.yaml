# An autoscaler for an Etcd that is committed without the chart. With the chart, set autoscaling.enabled instead.
apiVersion: autoscaling.cozy-etcd.io/v1alpha1
kind: EtcdAutoscaler
metadata:
  name: etcd
spec:
  etcdRef:
    name: etcd
  storage:
    maxSize: 20Gi # enough to defragment a database of 8Gi, the default of maxQuota
  compute:
    maxMemory: 4Gi
