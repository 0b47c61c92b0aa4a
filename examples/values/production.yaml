# Three members: one may fail.
replicas: 3
# The volume of each member. It can grow later and never shrink; a restore needs about twice the snapshot's size free.
size: 20Gi
# Refuse a size beyond the namespace's quota. Helm must be allowed to list ResourceQuotas, LimitRanges and PersistentVolumeClaims.
checkStorageLimits: true
# Every write waits for the disk, so choose the fastest class. Changing it later requires a migration.
storageClass: fast
# Limits of each member. Memory is requested in full, and CPU in part.
resources:
  cpu: "2"
  memory: 4Gi
# Check every hour whether defragmentation would free enough space.
defragment:
  schedule: "0 * * * *"
# Require a separate node for each member. The chart's default only prefers it.
affinity:
  podAntiAffinity:
    requiredDuringSchedulingIgnoredDuringExecution:
      - topologyKey: kubernetes.io/hostname
        labelSelector:
          matchLabels:
            app.kubernetes.io/name: etcd
            app.kubernetes.io/instance: etcd
