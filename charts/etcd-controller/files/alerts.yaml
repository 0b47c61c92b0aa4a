# The alerts of the PrometheusRule. The runbooks are in docs/reference/alerts.md.
- alert: EtcdBackupTooOld        # daily plans
  expr: time() - max by (namespace, application) (cozy_etcd_last_successful_backup_timestamp_seconds) > 26 * 3600
  for: 15m
- alert: EtcdBackupFailed        # increase() misses the first event of a new counter
  expr: |
    increase(cozy_etcd_backupjobs_total{result="failed"}[1h]) > 0
      or (cozy_etcd_backupjobs_total{result="failed"} unless cozy_etcd_backupjobs_total offset 1h)
- alert: EtcdBackupDamaged       # kubectl get backups -A -l cozy-etcd.io/proof=Failed
  expr: cozy_etcd_backups_damaged > 0
- alert: EtcdBackupsNotProven
  expr: increase(cozy_etcd_backup_proofs_total{result="hindered"}[1d]) > 0 unless on (pod) increase(cozy_etcd_backup_proofs_total{result="Verified"}[1d]) > 0
- alert: EtcdRestoreFailed       # page: a tenant may be without etcd
  expr: |
    increase(cozy_etcd_restorejobs_total{result="failed"}[1h]) > 0
      or (cozy_etcd_restorejobs_total{result="failed"} unless cozy_etcd_restorejobs_total offset 1h)
- alert: EtcdRestoreRecordOrphaned
  expr: cozy_etcd_restore_records_orphaned > 0
  for: 3h
- alert: EtcdRestoreCopyLeft     # all data of a tenant, in the bucket
  expr: cozy_etcd_restore_copies_left > 0
  for: 1d
- alert: EtcdPlanRunsLost
  expr: |
    increase(cozy_etcd_plan_runs_skipped_total[1d]) > 0
      or (cozy_etcd_plan_runs_skipped_total unless cozy_etcd_plan_runs_skipped_total offset 1d)
- alert: EtcdControllerErrors
  expr: sum by (controller) (rate(controller_runtime_reconcile_errors_total{controller=~"backupjob|restorejob|plan"}[15m])) > 0
  for: 30m
- alert: EtcdControllerAbsent    # no replica is the leader
  expr: absent(leader_election_master_status{name="etcd-controller.cozy-etcd.io"} == 1)
  for: 10m
- alert: EtcdControllerNotReady  # needs kube-state-metrics. A CRD or permission is missing, or the built-in driver is not blocked
  expr: |
    kube_pod_status_ready{namespace="cozy-etcd-system", pod=~"(.+-)?etcd-controller-.+", condition="true"} == 0
      unless on (namespace, pod) kube_pod_status_phase{phase="Failed"} == 1     # an evicted Pod stays listed
  for: 15m
