apiVersion: autoscaling.cozy-etcd.io/v1alpha1
kind: EtcdAutoscaler
metadata: {name: etcd, namespace: tenant-a}
spec:
  etcdRef: {name: etcd}
  storage: {threshold: 80, step: 50, maxSize: 20Gi, maxQuota: 8Gi}
  compute: {threshold: 80, step: 50, maxMemory: 4Gi, cooldown: 10m0s}
status:
  observedGeneration: 1
  size: 2Gi
  quota: 816Mi
  memory: 768Mi
  memoryChangedAt: "2026-01-02T03:04:05Z"
