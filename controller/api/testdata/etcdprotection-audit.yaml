apiVersion: protection.cozy-etcd.io/v1alpha1
kind: EtcdProtection
metadata: {name: etcd, namespace: tenant-a}
status:
  health: Healthy
  replicas: 3
  readyMembers: 3
  protection: Protected
  lastGoodBackup: {name: nightly-29976660, takenAt: "2027-01-04T02:30:00Z", sizeBytes: 454656, verification: Verified}
  lastTestRestore: {backup: nightly-29976660, time: "2027-01-04T02:31:00Z", result: Failed, reason: RestoreFailed}
  controllerNamespace: cozy-etcd-system
