# The alerts of the PrometheusRule. The template adds a link to each runbook in docs/reference/alerts.md, and replaces cozy-etcd-system
# with the release's namespace. Their tests are in tests/monitoring/testdata.
#
# "max by" drops the labels of the controller's Pod, so that a new leader does not start another alert.

# Health and protection, from the EtcdProtections. The problems that these leave out have their own alerts below.
- alert: EtcdUnhealthy
  expr: |
    max by (namespace, application, reason)
      (cozy_etcd_problem{area="Service", warning="false", reason!~"CommitRefused|RequestFailed|RequestStuck"})
  for: 15m
  labels: {severity: warning}
  annotations:
    summary: "etcd {{ $labels.namespace }}/{{ $labels.application }} has been unhealthy for 15 minutes: {{ $labels.reason }}"
- alert: EtcdUnprotected # the second metric is absent if the etcd was never backed up, is scaled to zero or is uninstalled
  expr: |
    max by (namespace, application, protection)
      (cozy_etcd_protection_status{health!="Missing", protection=~"NoBackup|NoPlan|PlanNotReady|Overdue"})
    and on (namespace, application) cozy_etcd_last_successful_backup_timestamp_seconds
  for: 1h
  labels: {severity: warning}
  annotations:
    summary: "etcd {{ $labels.namespace }}/{{ $labels.application }} has been unprotected for an hour: {{ $labels.protection }}"

# Backups
- alert: EtcdNeverBackedUp # a new etcd has as long as EtcdBackupTooOld allows
  expr: |
    time() - max by (namespace, application) (cozy_etcd_cluster_created_timestamp_seconds and cozy_etcd_cluster_members_desired > 0)
      > 26 * 3600
    unless on (namespace, application) cozy_etcd_last_successful_backup_timestamp_seconds
  for: 15m
  labels: {severity: warning}
  annotations:
    summary: "etcd {{ $labels.namespace }}/{{ $labels.application }} has no usable Backup"
- alert: EtcdBackupTooOld # for daily Plans
  expr: time() - max by (namespace, application) (cozy_etcd_last_successful_backup_timestamp_seconds) > 26 * 3600
  for: 15m
  labels: {severity: warning}
  annotations:
    summary: "etcd {{ $labels.namespace }}/{{ $labels.application }} has had no backup for more than 26 hours"
- alert: EtcdBackupFailed # increase() misses the first event of a new counter
  expr: |
    increase(cozy_etcd_backupjobs_total{result="failed"}[1h]) > 0
      or (cozy_etcd_backupjobs_total{result="failed"} unless cozy_etcd_backupjobs_total offset 1h)
  labels: {severity: warning}
  annotations:
    summary: "A BackupJob in {{ $labels.namespace }} failed in the last hour"
- alert: EtcdBackupMuchSmaller # below 1 MiB, a few pages halve the size
  expr: |
    max by (namespace, application) (cozy_etcd_last_backup_size_bytes / (cozy_etcd_previous_backup_size_bytes > 1024 * 1024)) < 0.5
  for: 5m
  labels: {severity: warning}
  annotations:
    summary: >-
      The newest Backup of etcd {{ $labels.namespace }}/{{ $labels.application }} has {{ $value | humanizePercentage }} of the size of the
      previous one
- alert: EtcdBackupDamaged
  expr: cozy_etcd_backups_damaged > 0
  labels: {severity: warning}
  annotations:
    summary: "etcd {{ $labels.namespace }}/{{ $labels.application }} has Backups whose snapshot is missing or corrupt"
- alert: EtcdBackupsNotProven
  expr: |
    increase(cozy_etcd_backup_proofs_total{result="hindered"}[1d]) > 0
      unless on (pod) increase(cozy_etcd_backup_proofs_total{result="Verified"}[1d]) > 0
  labels: {severity: warning}
  annotations:
    summary: Verification of Backups is blocked, and none was verified in the last day
- alert: EtcdMirrorLagging
  expr: max by (mirror, namespace, application) (cozy_etcd_mirror_lag_seconds) > 6 * 3600
  for: 5m
  labels: {severity: warning}
  annotations:
    summary: >-
      A Backup or the change log of etcd {{ $labels.namespace }}/{{ $labels.application }} has waited more than 6 hours for its copy in
      BackupMirror {{ $labels.mirror }}
- alert: EtcdMirrorUnhealthy # Pruned is False by design with credentials that cannot delete
  expr: min by (mirror, condition) (cozy_etcd_mirror_condition{condition!="Pruned"}) == 0
  for: 30m
  labels: {severity: warning}
  annotations:
    summary: "Condition {{ $labels.condition }} of BackupMirror {{ $labels.mirror }} has not been True for 30 minutes"
- alert: EtcdPlanRunsLost
  expr: |
    increase(cozy_etcd_plan_runs_skipped_total[1d]) > 0
      or (cozy_etcd_plan_runs_skipped_total unless cozy_etcd_plan_runs_skipped_total offset 1d)
  labels: {severity: warning}
  annotations:
    summary: "A run of Plan {{ $labels.namespace }}/{{ $labels.plan }} created no BackupJob in the last day: {{ $labels.reason }}"

# Change log
- alert: EtcdChangeLogLagging
  expr: max by (namespace, application) (cozy_etcd_change_log_status{reason="ChangeLogLagging"}) == 1
  for: 2m
  labels: {severity: warning}
  annotations:
    summary: The change log of etcd {{ $labels.namespace }}/{{ $labels.application }} is behind, so its latest writes cannot be restored
- alert: EtcdChangeLogNotReady
  expr: max by (namespace, application) (cozy_etcd_change_log_status{reason=~"ChangeLogStarting|WaitingForBase|ChangeLogInvalid"}) == 1
  for: 30m
  labels: {severity: warning}
  annotations:
    summary: The change log of etcd {{ $labels.namespace }}/{{ $labels.application }} has not started, has no base, or has invalid settings
- alert: EtcdChangeLogGap # the other causes follow from what a user did
  expr: |
    time() - max by (namespace, application, cause) (
      cozy_etcd_change_log_last_gap_timestamp_seconds{cause!~"SwitchedOff|DestinationChanged|ClusterChanged|AuthChanged"}) < 3600
  labels: {severity: warning}
  annotations:
    summary: "The change log of etcd {{ $labels.namespace }}/{{ $labels.application }} had a gap in the last hour: {{ $labels.cause }}"
- alert: EtcdChangeLogMismatch
  expr: max by (namespace, application) (cozy_etcd_change_log_audit_failed) == 1
  labels: {severity: warning}
  annotations:
    summary: The change log of etcd {{ $labels.namespace }}/{{ $labels.application }} failed its audit, so one window cannot be restored

# Restores
- alert: EtcdRestoreFailed
  expr: |
    increase(cozy_etcd_restorejobs_total{result="failed"}[1h]) > 0
      or (cozy_etcd_restorejobs_total{result="failed"} unless cozy_etcd_restorejobs_total offset 1h)
  labels: {severity: critical}
  annotations:
    summary: "A RestoreJob in {{ $labels.namespace }} failed in the last hour, so the tenant may have no etcd"
- alert: EtcdControlPlaneScaledToZero # while its job runs, only if it has been down for an hour
  expr: |
    max by (namespace, control_plane, state) (cozy_etcd_control_plane_scaled_to_zero{state!="InProgress"})
      or max by (namespace, control_plane, state) (cozy_etcd_control_plane_scaled_to_zero)
        and on (namespace, control_plane)
          count_over_time((max by (namespace, control_plane) (cozy_etcd_control_plane_scaled_to_zero))[1h:1m]) >= 55
  for: 5m
  labels: {severity: critical}
  annotations:
    summary: "Control plane {{ $labels.namespace }}/{{ $labels.control_plane }} was scaled to zero and is still down: {{ $labels.state }}"
- alert: EtcdRestoreRecordOrphaned
  expr: cozy_etcd_restore_records_orphaned > 0
  for: 3h
  labels: {severity: warning}
  annotations:
    summary: A restore checkpoint has no RestoreJob, and may hold the only copy of a cluster's spec
- alert: EtcdRestoreCopyLeft
  expr: cozy_etcd_restore_copies_left > 0
  for: 1d
  labels: {severity: warning}
  annotations:
    summary: A staged snapshot with all data of a tenant was left in the object store

# Changes
- alert: EtcdOpsRequestFailed # the range bridges the moment in which a denied request is recreated
  expr: max by (namespace, application, type, request, reason) (max_over_time(cozy_etcd_opsrequest_failed[3m]))
  for: 5m
  labels: {severity: warning}
  annotations:
    summary: "EtcdOpsRequest {{ $labels.namespace }}/{{ $labels.request }} ({{ $labels.type }}) failed: {{ $labels.reason }}"
- alert: EtcdOpsRequestStuck # "for" gives a request that was approved long after its creation time to start
  expr: time() - max by (namespace, application, type, request) (cozy_etcd_opsrequest_progress_timestamp_seconds) > 15 * 60
  for: 45m
  labels: {severity: warning}
  annotations:
    summary: "EtcdOpsRequest {{ $labels.namespace }}/{{ $labels.request }} ({{ $labels.type }}) has made no progress for an hour"
- alert: EtcdOpsRequestAwaitingApproval
  expr: time() - max by (namespace, application, type, request) (cozy_etcd_opsrequest_proposed_timestamp_seconds) > 24 * 3600
  for: 15m
  labels: {severity: warning}
  annotations:
    summary: "EtcdOpsRequest {{ $labels.namespace }}/{{ $labels.request }} ({{ $labels.type }}) has awaited approval for more than a day"
- alert: EtcdGitOpsFailed # the range bridges the retry of a denied change
  expr: max by (namespace, application, reason) (max_over_time(cozy_etcd_gitops_status{status="Failed"}[3m]))
  for: 5m
  labels: {severity: warning}
  annotations:
    summary: "The spec of Etcd {{ $labels.namespace }}/{{ $labels.application }} was not rolled out: {{ $labels.reason }}"
- alert: EtcdGitOpsStuck # the alerts of EtcdOpsRequests cover the excluded reasons
  expr: |
    max by (namespace, application, reason)
      (cozy_etcd_gitops_status{status=~"Pending|InProgress", reason!~"WaitingForRequest|WaitingForConfirmation|Recreating"})
  for: 1h
  labels: {severity: warning}
  annotations:
    summary: "The rollout of Etcd {{ $labels.namespace }}/{{ $labels.application }} has waited for an hour: {{ $labels.reason }}"
- alert: EtcdStorageLimited # a fast-growing database is full within ten minutes
  expr: max by (namespace, application, reason) (cozy_etcd_autoscaler_shortage{resource="storage"})
  for: 1m
  labels: {severity: critical}
  annotations:
    summary: "etcd {{ $labels.namespace }}/{{ $labels.application }} is running out of space, and cannot grow: {{ $labels.reason }}"
- alert: EtcdMemoryLimited # the range bridges a retry, and the dips of the garbage collector
  expr: max by (namespace, application, reason) (max_over_time(cozy_etcd_autoscaler_shortage{resource="memory"}[3m]))
  for: 5m
  labels: {severity: warning}
  annotations:
    summary: "etcd {{ $labels.namespace }}/{{ $labels.application }} needs more memory, and cannot get it: {{ $labels.reason }}"

# The controller
- alert: EtcdControllerErrors # other operators export the same metric: the Lease's name identifies our Pods
  expr: |
    sum by (controller) (
      rate(controller_runtime_reconcile_errors_total[15m])
        and on (job, instance) leader_election_master_status{name="etcd-controller.cozy-etcd.io"}
    ) > 0
  for: 30m
  labels: {severity: warning}
  annotations:
    summary: "Reconciles of the etcd-controller's {{ $labels.controller }} controller have been failing for 30 minutes"
- alert: EtcdControllerAbsent # only in a store that knows of the controller, because each VMAlert of Cozystack loads all rules
  expr: |
    absent(leader_election_master_status{name="etcd-controller.cozy-etcd.io"} == 1)
      and on () (max_over_time(leader_election_master_status{name="etcd-controller.cozy-etcd.io"}[1d])
        or kube_deployment_spec_replicas{namespace="cozy-etcd-system", deployment=~"(.+-)?etcd-controller"})
  for: 10m
  labels: {severity: critical}
  annotations:
    summary: No replica of the etcd-controller is the leader, so no backup, restore or rolling update runs
- alert: EtcdControllerNotReady # needs kube-state-metrics. An evicted Pod stays listed
  expr: |
    kube_pod_status_ready{namespace="cozy-etcd-system", pod=~"(.+-)?etcd-controller-.+", condition="true"} == 0
      unless on (namespace, pod) kube_pod_status_phase{phase="Failed"} == 1
  for: 15m
  labels: {severity: warning}
  annotations:
    summary: "Pod {{ $labels.namespace }}/{{ $labels.pod }} of the etcd-controller is not ready"
