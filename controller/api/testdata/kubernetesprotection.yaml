apiVersion: protection.cozy-etcd.io/v1alpha1
kind: KubernetesProtection
metadata: {name: prod, namespace: tenant-a-dev}
status:
  health: Degraded
  protection: Protected
  newestBackup: {name: b, takenAt: "2026-11-20T02:00:00Z", verification: Verified}
  nextRun: "2026-11-21T02:00:00Z"
  changeLog: {reason: ChangeLogCurrent, behind: false, windows: [{start: "2026-11-20T02:00:00Z", bases: 1}]}
  attention: [{area: Service, reason: Degraded, message: A member of its etcd is down., warning: true}]
  controllerNamespace: cozy-etcd-system
  conditions: [{type: Ready, status: "False", reason: Degraded, message: A member of its etcd is down., lastTransitionTime: "2026-11-20T03:00:00Z"}]
