# The controller on Cozystack, once per cluster. Its chart comes from the HelmRepository in docs/guides/shared-etcds.md.
apiVersion: v1
kind: Namespace
metadata:
  name: cozy-etcd-system
  annotations:
    # It holds the keys of change logs and the checkpoints of restores.
    kustomize.toolkit.fluxcd.io/prune: disabled
  labels:
    # Tenants' network policies allow traffic from the platform's namespaces.
    cozystack.io/system: "true"
---
apiVersion: helm.toolkit.fluxcd.io/v2
kind: HelmRelease
metadata:
  name: etcd-controller
  namespace: cozy-etcd-system
spec:
  interval: 10m
  chart:
    spec:
      chart: etcd-controller
      version: VERSION # as make push printed it
      sourceRef:
        kind: HelmRepository
        name: cozy-etcd
        namespace: cozy-system
  # The Pods become ready only after the etcd-operator is installed, which may be later.
  install:
    disableWait: true
  upgrade:
    disableWait: true
  values:
    crds:
      install: false # Cozystack installs them
    controller:
      plans: false # Cozystack's backup-controller creates the BackupJobs of Plans
      operatorDeployment: cozy-etcd-operator/etcd-operator-controller-manager # no restore deletes an etcd while it is down
    backupClass:
      enabled: true
      strategy: etcd-dedicated # from dedicated-bucket.yaml
