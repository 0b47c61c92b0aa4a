# The exceptions are changeLog.retention=7d and the pinned Backup nightly-29913299.
apiVersion: backups.cozystack.io/v1alpha1
kind: Plan
metadata: {name: nightly, namespace: tenant-a, generation: 2}
spec:
  applicationRef: {apiGroup: apps.cozystack.io, kind: Etcd, name: etcd}
  backupClassName: etcd-s3
  schedule: {type: cron, cron: "0 3 * * *"}
status:
  conditions:
    - type: ScheduleApplied
      status: "True"
      observedGeneration: 2
      reason: "Scheduled"
      message: "the schedule applies from 2026-11-18T09:30:00Z"
      lastTransitionTime: "2026-11-18T09:30:00Z"
    - type: EarlierRun
      status: "True"
      observedGeneration: 2
      reason: "Scheduled"
      message: "before then, the last run was due at 2026-11-18T02:00:00Z"
      lastTransitionTime: "2026-11-18T02:00:00Z"
    - type: RetentionPolicy
      status: "True"
      observedGeneration: 2
      reason: "maxCount:3"
      message: "maxCount=3 from 2026-11-17T03:00:00Z"
      lastTransitionTime: "2026-11-17T03:00:00Z"
    - type: RetentionExceptions
      status: "True"
      observedGeneration: 2
      reason: "sha256:cb127d6679192390"
      message: "other settings keep Backups from the rules; after one of those ends, nothing is deleted for an hour; fingerprints: b092e81c8 s10a83084"
      lastTransitionTime: "2026-11-17T02:00:00Z"
    - type: Retention
      status: "True"
      observedGeneration: 2
      reason: "NothingToRemove"
      message: "maxCount=3 from 2026-11-17T03:00:00Z: no Backups to delete"
      lastTransitionTime: "2026-11-17T03:00:00Z"
