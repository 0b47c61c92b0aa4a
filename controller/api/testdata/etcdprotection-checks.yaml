apiVersion: protection.cozy-etcd.io/v1alpha1
kind: EtcdProtection
metadata:
  name: etcd
  namespace: tenant-a
status:
  attention:
  - area: Certificates
    message: Kamaji has not given the renewed CA certificate to control plane tenant-a/kubernetes. The previous one expires at 2036-12-27T06:53:01Z.
      See https://github.com/cozy-etcd/cozy-etcd/blob/main/charts/etcd/README.md#renew-the-cas.
    reason: OldCATrusted
  certificates:
    cas:
    - notAfter: '2036-12-27T06:55:11Z'
      secret: etcd-server-tls
      since: '2026-12-30T06:56:16Z'
    - notAfter: '2036-12-27T06:55:13Z'
      secret: etcd-peer-tls
    problems:
    - area: Certificates
      message: Kamaji has not given the renewed CA certificate to control plane tenant-a/kubernetes. The previous one expires at 2036-12-27T06:53:01Z.
        See https://github.com/cozy-etcd/cozy-etcd/blob/main/charts/etcd/README.md#renew-the-cas.
      reason: OldCATrusted
  check:
    clusterUID: ecb4af84-d2cb-4c14-9815-1f80df93b178
    readyMembers: 3
    result: Serving
  conditions:
  - lastTransitionTime: '2026-12-30T06:55:19Z'
    message: Kamaji has not given the renewed CA certificate to control plane tenant-a/kubernetes. The previous one expires at 2036-12-27T06:53:01Z.
      See https://github.com/cozy-etcd/cozy-etcd/blob/main/charts/etcd/README.md#renew-the-cas.
    reason: OldCATrusted
    status: 'False'
    type: Ready
  controllerNamespace: cozy-etcd-system
  health: Healthy
  newestBackup:
    name: backup-5mrn6
    sizeBytes: 389152
    takenAt: '2026-12-30T06:55:02Z'
    verification: Restorable
  newestVerifiedBackup:
    name: backup-5mrn6
    sizeBytes: 389152
    takenAt: '2026-12-30T06:55:02Z'
    verification: Restorable
  nextRun:
    plan: etcd
    time: '2028-02-29T00:00:00Z'
  protection: Protected
  readyMembers: 3
  readySince: '2026-12-30T06:57:09Z'
  replicas: 3
  version: 3.6.11
