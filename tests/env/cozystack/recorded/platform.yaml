# A part of the class, and the etcd strategy of Cozystack v1.8.1, which its package renders with the bucket and the endpoint of the platform.
apiVersion: backups.cozystack.io/v1alpha1
kind: BackupClass
metadata: {name: cozy-default}
spec:
  strategies:
  - application: {apiGroup: apps.cozystack.io, kind: Postgres}
    strategyRef: {apiGroup: strategy.backups.cozystack.io, kind: CNPG, name: cozy-default-cnpg}
  - application: {apiGroup: apps.cozystack.io, kind: MariaDB}
    strategyRef: {apiGroup: strategy.backups.cozystack.io, kind: MariaDB, name: cozy-default-mariadb}
  - application: {apiGroup: apps.cozystack.io, kind: Etcd}
    strategyRef: {apiGroup: strategy.backups.cozystack.io, kind: Etcd, name: cozy-default-etcd}
  - application: {apiGroup: apps.cozystack.io, kind: Kubernetes}
    strategyRef: {apiGroup: strategy.backups.cozystack.io, kind: Kubernetes, name: cozy-default-kubernetes}
  - application: {apiGroup: apps.cozystack.io, kind: ClickHouse}
    strategyRef: {apiGroup: strategy.backups.cozystack.io, kind: Altinity, name: cozy-default-altinity}
  - application: {apiGroup: apps.cozystack.io, kind: VMInstance}
    strategyRef: {apiGroup: strategy.backups.cozystack.io, kind: Velero, name: cozy-default-velero-vminstance}
  - application: {apiGroup: apps.cozystack.io, kind: VMDisk}
    strategyRef: {apiGroup: strategy.backups.cozystack.io, kind: Velero, name: cozy-default-velero-vmdisk}
---
apiVersion: strategy.backups.cozystack.io/v1alpha1
kind: Etcd
metadata: {name: cozy-default-etcd}
spec:
  template:
    destination:
      s3:
        bucket: BUCKET
        endpoint: ENDPOINT
        key: '{{ .Application.metadata.namespace }}/{{ .Application.metadata.name }}/'
        region: us-east-1
        forcePathStyle: true
        credentialsSecretRef: {name: cozy-backups-creds}
---
# The credentials that a platform bucket provides.
apiVersion: v1
kind: Secret
metadata: {name: bucket-cozy-backups-system-credentials, namespace: tenant-root}
type: Opaque
stringData: {accessKey: ACCESS, secretKey: SECRET, endpoint: ENDPOINT, bucketName: BUCKET}
---
# The values that the platform passes to every application of the tenant, plus the small keys of this environment.
apiVersion: v1
kind: Secret
metadata: {name: cozystack-values, namespace: tenant-r}
type: Opaque
stringData:
  values.yaml: |
    _cluster: {cluster-domain: cozy.local}
    _namespace: {etcd: tenant-r}
    certificates: {privateKey: {algorithm: ECDSA, size: 256}}
