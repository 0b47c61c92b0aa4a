apiVersion: protection.cozy-etcd.io/v1alpha1
kind: EtcdProtection
metadata: {name: etcd, namespace: tenant-a}
status:
  health: Degraded
  replicas: 3
  readyMembers: 2
  readySince: "2026-11-01T00:00:00Z"
  version: 3.6.11
  protection: Protected
  newestBackup: &backup {name: b, takenAt: "2026-11-20T02:00:00Z", sizeBytes: 4096, verification: Verified, storeError: refused}
  newestVerifiedBackup: *backup
  nextRun: {plan: nightly, time: "2026-11-21T02:00:00Z"}
  operations: [&operation {kind: EtcdOpsRequest, name: r, type: Restart, phase: Pending, since: "2026-11-20T03:00:00Z", message: waiting}]
  pendingApprovals: [*operation]
  mirror: {newestCopy: *backup, pendingBackups: 1, laggingSince: "2026-11-20T02:00:00Z"}
  autoscaler: {name: scaler, state: Stalled, size: 4Gi, quota: 1Gi, memory: 1Gi, problems: [stalled]}
  changeLog:
    plan: nightly
    reason: ChangeLogLagging
    message: lagging
    through: "2026-11-20T03:00:00Z"
    behind: true
    windows: [{start: "2026-11-20T02:00:00Z", end: "2026-11-20T03:00:00Z", cause: Lagging, bases: 1}]
  attention: [{area: Service, reason: Degraded, message: 2 of 3 members are ready., command: [why, etcdcluster/etcd], warning: true}]
  controllerNamespace: cozy-etcd-system
  conditions: [{type: Ready, status: "False", reason: Degraded, message: 2 of 3 members are ready., lastTransitionTime: "2026-11-20T03:00:00Z"}]
