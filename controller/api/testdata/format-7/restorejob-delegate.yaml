apiVersion: backups.cozystack.io/v1alpha1
kind: RestoreJob
metadata:
  name: kubernetes-0123456789abcdef
  namespace: tenant-a
  finalizers: [cozy-etcd.io/restore-result]
spec:
  backupRef: {name: nightly-29916120}
status:
  phase: Succeeded
  conditions:
    - type: ObjectsPresent
      status: "True"
      observedGeneration: 1
      reason: "ObjectsPresent"
      message: "no written object was deleted again"
      lastTransitionTime: "2026-11-18T10:00:00Z"
