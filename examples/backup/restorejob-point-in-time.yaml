# Restores one control plane to a moment. The Backup is the base: the newest one from before that moment, of a Plan with a change log.
# `kubectl cozy-etcd restore --to TIME` picks it for you.
apiVersion: backups.cozystack.io/v1alpha1
kind: RestoreJob
metadata:
  name: before-the-deletion
spec:
  backupRef:
    name: last-night
  options:
    controlPlane: tenant-a/prod
    # RFC 3339 with a zone, or latest. recoveryRevision takes an etcd revision instead.
    recoveryTime: "2026-12-24T14:02:00Z"
