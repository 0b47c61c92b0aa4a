apiVersion: backups.cozystack.io/v1alpha1
kind: RestoreJob
metadata:
  name: migrate
  namespace: tenant-a
  annotations: {cozy-etcd.io/generated-job: migrate}
spec:
  backupRef: {name: migrate}
status: {phase: Succeeded, completedAt: "2026-11-18T10:00:00Z"}
