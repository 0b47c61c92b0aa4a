# The names that the policy etcd-spelling accepts. docs/spelling_test.go compares them with the code.
annotations: [
  allow-deletion, allow-downtime, allow-tls-downgrade, application, approved, asleep-for, auto-approve, autoscaling, backup-class,
  change-log, changeLog.enabled, changeLog.flushInterval, changeLog.retention, changes, cluster-id, cluster-spec, cluster-uid,
  automatic, consumers, download-check, skip-download-check, control-planes, generated-job, restorable-minors,
  copies, data-bytes, datastore, defragment, defragment-free, defragment-full, delete-cluster, deletion-policy, descendants.enabled,
  descendants.interval, driver, edited-cluster, etcd-version, fence, fence-helmrelease, fence-restorejob, fence-source, finished,
  for-version, former-destinations, half-restored, hand-back, high-water-revision, image-digest, imported, kept-by, kept-claim-uid,
  kept-until, lineage, live-writes, lock, lost-control-planes, mirror, namespace, next-proof, ops-request, overridden, parameters,
  pod-missing, prior-reclaim-policy, proof, record, release-lineages, remove, remove-by, replicas-before, requester, requester-uid,
  recovery, restore, restore-result, restore-secret,
  restored, restored-by, restored-lineage, restorejob, retention.daily, retention.dryRun, retention.maxAge, retention.maxCount,
  retention.monthly, retention.othersMaxAge, retention.weekly, revalidate, revision, rotated-by, run-as-uid, safety-for,
  schedule.catchUp, schedule.maxRunning, schedule.window, scheduled, secrets-recipients, skip-pod-dry-run, source-namespace,
  source-proof, source-uid, strategy, successor, suspended-by, tenant-chart, under-way, uninstall, uninstall-since, unreadable,
  test-restore-pending, verification-attempts, volume-reader, worker, wrapper
]
options: [
  addOnly, allowOtherMinor, allowUnknownEncryptionKeys, allowVolumeDeletion, controlPlane, controlPlaneUID, dryRun, fromPrefix,
  includeControlPlanes, keepOldVolumes, method, onlyNamespaces, onlyResources, partOfDeletion, pauseControlPlane, prefix,
  recoveryRevision, recoveryTime, restartConsumers, restoreTimeoutSeconds, safetySnapshot, storageClassName, storageSize, tls,
  requireEmpty, skipDownloadCheck, undelete, unwritten
]
