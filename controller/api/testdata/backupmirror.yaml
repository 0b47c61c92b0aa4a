apiVersion: mirror.cozy-etcd.io/v1alpha1
kind: BackupMirror
metadata: {name: offsite}
spec:
  backupClassNames: [etcd-s3]
  namespaceSelector: {matchLabels: {tier: paid}}
  destination:
    s3:
      endpoint: https://s3.example.com
      bucket: etcd-offsite
      key: cluster-a
      region: us-east-1
      forcePathStyle: true
      caBundle: PEM
      credentialsSecretRef: {name: offsite-credentials}
  encryption:
    recipients: [age1example]
    identitySecretRef: {name: offsite-identity}
  retention: {maxAge: 90d}
  objectLock: {period: 30d, mode: Compliance}
  dailyLimit: 100
  primaryRetentionWait: 7d
  checkInterval: 7d
  readOnly: true
status:
  observedGeneration: 1
  pendingBackups: 1
  laggingSince: "2026-01-02T03:04:05Z"
  copies: 2
  storedBytes: 4096
  damagedCopies: [tenant-a/etcd/lineage/20260101T000000Z-0123456789abcdef]
  check:
    generation: 1
    startedAt: "2026-01-02T03:04:05Z"
    completedAt: "2026-01-02T03:05:05Z"
    lastCopy: tenant-a/etcd/lineage/20260102T000000Z-0123456789abcdef
    checked: 2
    unreadable: 1
    readProblem: the object is archived
    retryingSince: "2026-01-02T03:04:35Z"
    testRestored: 1
    testRestoreProblem: no private key decrypts the copy
