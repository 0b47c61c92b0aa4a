# The base nightly-29913299 was pinned when the policy was announced. A recovery has taken the Backup recovered-x7k2p
# since, which the annotation has, but not yet the status. Do not edit the sample.
apiVersion: backups.cozystack.io/v1alpha1
kind: Plan
metadata:
  name: nightly
  namespace: tenant-a
  generation: 1
  annotations:
    cozy-etcd.io/retention-exceptions: |-
      b092e81c8
      b092e81c8 rb18c5d96
spec:
  applicationRef: {apiGroup: apps.cozystack.io, kind: Etcd, name: etcd}
  backupClassName: etcd-s3
  schedule: {type: cron, cron: "0 3 * * *"}
status:
  conditions:
    - type: RetentionExceptions
      status: "True"
      observedGeneration: 1
      reason: "sha256:17011c36574f8f59"
      message: "after an exception to the rules ends, nothing is deleted for an hour"
      lastTransitionTime: "2027-01-05T02:00:00Z"
