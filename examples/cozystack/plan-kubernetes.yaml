# Backs up the control plane of a Kubernetes application every night. See docs/guides/cozystack.md.
apiVersion: backups.cozystack.io/v1alpha1
kind: Plan
metadata:
  name: prod
spec:
  applicationRef:
    apiGroup: apps.cozystack.io
    kind: Kubernetes
    name: prod # its TenantControlPlane is kubernetes-prod
  backupClassName: cozy-etcd # from package.yaml
  schedule:
    type: cron
    cron: "30 2 * * *"
