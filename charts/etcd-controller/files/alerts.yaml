# The source of the PrometheusRule. Its tests are in tests/monitoring/testdata, and its runbooks in docs/reference/alerts.md.
# templates/prometheusrule.yaml replaces cozy-etcd-system with the release's namespace, and turns these extra fields into PromQL:
#
#   by        The labels that identify an alert. All others are dropped, so that a new leader does not start another alert.
#   evidence  Optional. A query that is empty while the input of expr is missing. A firing alert keeps its state meanwhile, and so
#             does a pending one that waits ten minutes or more. By default, this is while the controller is not scraped.
#   warmUp    Optional. Set it if expr needs a metric from outside package metrics/statemetrics, which a new leader exports only after a while.
#             The alert then also keeps its state in a leader's first three minutes.
#   keep      Optional. Label matchers that select which of those alerts keep their state.
#
# A rule about an etcd reads gauges that follow from stored objects, and never a counter, which a restart resets.

# Health and protection, from the EtcdProtections
- alert: EtcdUnavailable # after a failed restore, the problem has the reason RestoreFailed, so only the health shows the outage
  by: [namespace, application]
  expr: |
    cozy_etcd_problem{area="Service", warning="false", reason="Unavailable"}
      or cozy_etcd_protection_status{health="Unavailable"}
  for: 3m
  labels: {severity: critical}
  annotations:
    summary: "etcd {{ $labels.namespace }}/{{ $labels.application }} is unavailable, so its control planes are down"
- alert: EtcdControlPlaneDown
  by: [namespace, application]
  expr: cozy_etcd_problem{area="Service", warning="false", reason="ControlPlaneDown"}
  for: 15m
  labels: {severity: critical}
  annotations:
    summary: "A control plane on etcd {{ $labels.namespace }}/{{ $labels.application }} has been down for 15 minutes"
- alert: EtcdUnhealthy # the problems that it leaves out have their own alerts
  by: [namespace, application, reason]
  expr: |
    cozy_etcd_problem{area="Service", warning="false",
      reason!~"Unavailable|ControlPlaneDown|Unreachable|Unknown|CommitRefused|RequestFailed|RequestStuck"}
  for: 15m
  labels: {severity: warning}
  annotations:
    summary: "etcd {{ $labels.namespace }}/{{ $labels.application }} has been unhealthy for 15 minutes: {{ $labels.reason }}"
- alert: EtcdUnreachable
  by: [namespace, application]
  expr: cozy_etcd_problem{reason="Unreachable"}
  for: 15m
  labels: {severity: warning}
  annotations:
    summary: "The controller cannot reach etcd {{ $labels.namespace }}/{{ $labels.application }}, although its Pods are ready"
- alert: EtcdHealthUnknown
  by: [namespace, application]
  expr: |
    cozy_etcd_protection_status{health="Unknown"}
      unless on (namespace, application) cozy_etcd_problem{reason="Unreachable"}
  for: 15m
  labels: {severity: warning}
  annotations:
    summary: "The health of etcd {{ $labels.namespace }}/{{ $labels.application }} could not be checked for 15 minutes"
- alert: EtcdCertificateOverdue
  by: [namespace, application]
  expr: cozy_etcd_problem{area="Certificates", reason="CertificateOverdue"}
  for: 15m
  labels: {severity: warning}
  annotations:
    summary: "A certificate of etcd {{ $labels.namespace }}/{{ $labels.application }} is past its renewal time"
- alert: EtcdCertificatesUnknown
  by: [namespace, application]
  expr: cozy_etcd_problem{area="Certificates", reason="Unknown"}
  for: 1h
  labels: {severity: warning}
  annotations:
    summary: "The certificates of etcd {{ $labels.namespace }}/{{ $labels.application }} could not be inspected for an hour"
- alert: EtcdOldCATrusted # the hour leaves time for the restarts that follow a renewal
  by: [namespace, application]
  expr: cozy_etcd_problem{area="Certificates", reason=~"OldCATrusted|CAKeyChanged"}
  for: 1h
  labels: {severity: warning}
  annotations:
    summary: >-
      Members or API servers of etcd {{ $labels.namespace }}/{{ $labels.application }} still trust a previous CA certificate
- alert: EtcdUnprotected # a deleted application's etcd has the protection Retained
  by: [namespace, application, protection]
  expr: |
    cozy_etcd_protection_status{health!~"Missing|ScaledToZero", protection=~"NoBackup|NotRestorable|NoPlan|PlanNotReady|Overdue"}
      unless on (namespace) cozy_etcd_unprotected_allowed
  for: 1h
  labels: {severity: warning}
  annotations:
    summary: "etcd {{ $labels.namespace }}/{{ $labels.application }} has been unprotected for an hour: {{ $labels.protection }}"
- alert: EtcdProtectionUnknown
  by: [namespace, application]
  expr: cozy_etcd_protection_status{protection="Unknown"}
  for: 1h
  labels: {severity: warning}
  annotations:
    summary: "The Backups of etcd {{ $labels.namespace }}/{{ $labels.application }} could not be checked for an hour"
- alert: EtcdEarlierLineage # the hour leaves time for the restore that follows a reinstall
  by: [namespace, application]
  expr: cozy_etcd_problem{area="Backups", reason="EarlierLineage"}
  for: 1h
  labels: {severity: warning}
  annotations:
    summary: "etcd {{ $labels.namespace }}/{{ $labels.application }} lacks data that the Backups of an earlier cluster have"

# Backups
- alert: EtcdNeverBackedUp # a new etcd has as long as EtcdBackupTooOld allows
  by: [namespace, application]
  warmUp: true
  expr: |
    time() - (cozy_etcd_cluster_created_timestamp_seconds and cozy_etcd_cluster_members_desired > 0) > 26 * 3600
      unless on (namespace, application) cozy_etcd_last_successful_backup_timestamp_seconds
      unless on (namespace) cozy_etcd_unprotected_allowed
  for: 15m
  labels: {severity: warning}
  annotations:
    summary: "etcd {{ $labels.namespace }}/{{ $labels.application }} has no usable Backup"
- alert: EtcdBackupTooOld # for daily Plans
  by: [namespace, application]
  warmUp: true
  expr: |
    time() - max by (namespace, application) (cozy_etcd_last_successful_backup_timestamp_seconds) > 26 * 3600
      unless on (namespace) cozy_etcd_unprotected_allowed
  for: 15m
  labels: {severity: warning}
  annotations:
    summary: "etcd {{ $labels.namespace }}/{{ $labels.application }} has had no backup for more than 26 hours"
- alert: EtcdBackupFailed # the comparison covers a later job that was deleted, or that ended before an upgrade
  by: [namespace, application]
  expr: |
    cozy_etcd_last_failed_backup_timestamp_seconds
      unless cozy_etcd_last_successful_backup_timestamp_seconds > cozy_etcd_last_failed_backup_timestamp_seconds
  labels: {severity: warning}
  annotations:
    summary: "The last BackupJob of etcd {{ $labels.namespace }}/{{ $labels.application }} failed"
- alert: EtcdBackupMuchSmaller # below 1 MiB, a few pages halve the size
  by: [namespace, application]
  warmUp: true
  expr: cozy_etcd_last_backup_size_bytes / (cozy_etcd_previous_backup_size_bytes > 1024 * 1024) < 0.5
  for: 5m
  labels: {severity: warning}
  annotations:
    summary: "The newest Backup of etcd {{ $labels.namespace }}/{{ $labels.application }} has less than half the size of the previous one"
- alert: EtcdBackupDamaged
  by: [namespace, application]
  warmUp: true
  expr: cozy_etcd_backups_damaged > 0
  labels: {severity: warning}
  annotations:
    summary: "etcd {{ $labels.namespace }}/{{ $labels.application }} has Backups whose snapshot is missing or corrupt"
- alert: EtcdBackupsNotProven # after a nightly run of many Plans, a Backup can wait for hours in the workers' queue
  by: [namespace, application]
  warmUp: true
  expr: cozy_etcd_backups_awaiting_verification > 0
  for: 6h
  labels: {severity: warning}
  annotations:
    summary: "The newest Backups of etcd {{ $labels.namespace }}/{{ $labels.application }} have waited 6 hours for their verification"
- alert: EtcdMirrorLagging
  by: [namespace, application, mirror]
  warmUp: true
  expr: cozy_etcd_mirror_lag_seconds > 6 * 3600
  for: 5m
  labels: {severity: warning}
  annotations:
    summary: >-
      A Backup or the change log of etcd {{ $labels.namespace }}/{{ $labels.application }} has waited more than 6 hours for its copy in
      BackupMirror {{ $labels.mirror }}
- alert: EtcdMirrorUnhealthy # Pruned is False by design with credentials that cannot delete
  by: [mirror, condition]
  warmUp: true
  expr: cozy_etcd_mirror_condition{condition!="Pruned"} == 0
  for: 30m
  labels: {severity: warning}
  annotations:
    summary: "Condition {{ $labels.condition }} of BackupMirror {{ $labels.mirror }} has not been True for 30 minutes"
- alert: EtcdPlanRunsLost
  by: [namespace, plan, reason]
  expr: cozy_etcd_plan_last_run_lost
  labels: {severity: warning}
  annotations:
    summary: "The last run of Plan {{ $labels.namespace }}/{{ $labels.plan }} created no BackupJob: {{ $labels.reason }}"

# Change log
- alert: EtcdChangeLogLagging
  by: [namespace, application]
  warmUp: true
  expr: cozy_etcd_change_log_status{reason="ChangeLogLagging"} == 1
  for: 2m
  labels: {severity: warning}
  annotations:
    summary: The change log of etcd {{ $labels.namespace }}/{{ $labels.application }} is behind, so its latest writes cannot be restored
- alert: EtcdChangeLogNotReady
  by: [namespace, application]
  warmUp: true
  expr: cozy_etcd_change_log_status{reason=~"ChangeLogStarting|WaitingForBase|ChangeLogInvalid"} == 1
  for: 30m
  labels: {severity: warning}
  annotations:
    summary: The change log of etcd {{ $labels.namespace }}/{{ $labels.application }} has not started, has no base, or has invalid settings
- alert: EtcdChangeLogGap # the other causes follow from what a user did
  by: [namespace, application, cause]
  warmUp: true
  expr: |
    time() - cozy_etcd_change_log_last_gap_timestamp_seconds{cause!~"SwitchedOff|DestinationChanged|ClusterChanged|AuthChanged"} < 3600
  labels: {severity: warning}
  annotations:
    summary: "The change log of etcd {{ $labels.namespace }}/{{ $labels.application }} had a gap in the last hour: {{ $labels.cause }}"
- alert: EtcdChangeLogMismatch
  by: [namespace, application]
  warmUp: true
  expr: cozy_etcd_change_log_audit_failed == 1
  labels: {severity: warning}
  annotations:
    summary: The change log of etcd {{ $labels.namespace }}/{{ $labels.application }} failed its audit, so one window cannot be restored

# Restores
- alert: EtcdRestoreFailed # for an hour, and beyond it while the EtcdProtection blames the restore
  by: [namespace]
  expr: |
    time() - cozy_etcd_last_failed_restore_timestamp_seconds{effect="Outage"} < 3600
      or cozy_etcd_last_failed_restore_timestamp_seconds{effect="Outage"} and on (namespace) cozy_etcd_problem{reason="RestoreFailed"}
  labels: {severity: critical}
  annotations:
    summary: "A RestoreJob in {{ $labels.namespace }} failed after it had changed the etcd, so the tenant may be down"
- alert: EtcdRestoreIncomplete
  by: [namespace]
  expr: time() - cozy_etcd_last_failed_restore_timestamp_seconds{effect="Changed"} < 3600
  labels: {severity: warning}
  annotations:
    summary: "A RestoreJob in {{ $labels.namespace }} was rolled back or did not finish in the last hour"
- alert: EtcdControlPlaneScaledToZero
  by: [namespace, control_plane, state]
  expr: cozy_etcd_control_plane_scaled_to_zero{state!="InProgress"}
  keep: state!="InProgress"
  for: 5m
  labels: {severity: critical}
  annotations:
    summary: "Control plane {{ $labels.namespace }}/{{ $labels.control_plane }} was scaled to zero and is still down: {{ $labels.state }}"
- alert: EtcdControlPlaneScaledToZero # the label makes this a different rule for promtool
  by: [namespace, control_plane, state]
  expr: cozy_etcd_control_plane_scaled_to_zero{state="InProgress"}
  keep: state="InProgress"
  for: 1h
  labels: {severity: critical, state: InProgress}
  annotations:
    summary: "Control plane {{ $labels.namespace }}/{{ $labels.control_plane }} was scaled to zero and is still down: {{ $labels.state }}"
- alert: EtcdRestoreRecordOrphaned
  by: []
  warmUp: true
  expr: cozy_etcd_restore_records_orphaned > 0
  for: 3h
  labels: {severity: warning}
  annotations:
    summary: A restore checkpoint has no RestoreJob, and may hold the only copy of a cluster's spec
- alert: EtcdRestoreCopyLeft
  by: []
  warmUp: true
  expr: cozy_etcd_restore_copies_left > 0
  for: 1d
  labels: {severity: warning}
  annotations:
    summary: A staged snapshot with all data of a tenant was left in the object store

# Changes
- alert: EtcdOpsRequestFailed # the range bridges the moment in which a denied request is recreated
  by: [namespace, application, type, request, reason]
  expr: max_over_time(cozy_etcd_opsrequest_failed[3m])
  for: 5m
  labels: {severity: warning}
  annotations:
    summary: "EtcdOpsRequest {{ $labels.namespace }}/{{ $labels.request }} ({{ $labels.type }}) failed: {{ $labels.reason }}"
- alert: EtcdOpsRequestStuck # "for" gives a request that was approved long after its creation time to start
  by: [namespace, application, type, request]
  expr: time() - cozy_etcd_opsrequest_progress_timestamp_seconds > 15 * 60
  for: 45m
  labels: {severity: warning}
  annotations:
    summary: "EtcdOpsRequest {{ $labels.namespace }}/{{ $labels.request }} ({{ $labels.type }}) has made no progress for an hour"
- alert: EtcdOpsRequestAwaitingApproval
  by: [namespace, application, type, request]
  expr: time() - cozy_etcd_opsrequest_proposed_timestamp_seconds > 24 * 3600
  for: 15m
  labels: {severity: warning}
  annotations:
    summary: "EtcdOpsRequest {{ $labels.namespace }}/{{ $labels.request }} ({{ $labels.type }}) has awaited approval for more than a day"
- alert: EtcdGitOpsFailed # the range bridges the retry of a denied change
  by: [namespace, application, reason]
  expr: max_over_time(cozy_etcd_gitops_status{status="Failed"}[3m])
  for: 5m
  labels: {severity: warning}
  annotations:
    summary: "The spec of Etcd {{ $labels.namespace }}/{{ $labels.application }} was not rolled out: {{ $labels.reason }}"
- alert: EtcdGitOpsStuck # the alerts of EtcdOpsRequests cover the excluded reasons
  by: [namespace, application, reason]
  expr: cozy_etcd_gitops_status{status=~"Pending|InProgress", reason!~"WaitingForRequest|WaitingForConfirmation|Recreating"}
  for: 1h
  labels: {severity: warning}
  annotations:
    summary: "The rollout of Etcd {{ $labels.namespace }}/{{ $labels.application }} has waited for an hour: {{ $labels.reason }}"
- alert: EtcdStorageLimited # a fast-growing database is full within ten minutes
  by: [namespace, application, reason]
  expr: cozy_etcd_autoscaler_shortage{resource="storage"}
  for: 1m
  labels: {severity: critical}
  annotations:
    summary: "etcd {{ $labels.namespace }}/{{ $labels.application }} is running out of space, and cannot grow: {{ $labels.reason }}"
- alert: EtcdMemoryLimited # the range bridges a retry, and the dips of the garbage collector
  by: [namespace, application, reason]
  expr: max_over_time(cozy_etcd_autoscaler_shortage{resource="memory"}[3m])
  for: 5m
  labels: {severity: warning}
  annotations:
    summary: "etcd {{ $labels.namespace }}/{{ $labels.application }} needs more memory, and cannot get it: {{ $labels.reason }}"

# The controller
- alert: EtcdControllerErrors # other operators export the same metric: the Lease's name identifies our Pods
  by: [controller]
  warmUp: true
  expr: |
    rate(controller_runtime_reconcile_errors_total[15m]) > 0
      and on (job, instance) leader_election_master_status{name="etcd-controller.cozy-etcd.io"}
  for: 30m
  labels: {severity: warning}
  annotations:
    summary: "Reconciles of the etcd-controller's {{ $labels.controller }} controller have been failing for 30 minutes"
# Each VMAlert of Cozystack loads all rules, so this one needs a store that knows of the controller. A store without any series "up"
# scrapes nothing, which says nothing about the controller. The leader's series may be the first to end then, so "pending" is not kept.
# A leader counts only after three minutes, or each start of a crash-looping controller would restart the wait.
- alert: EtcdControllerAbsent
  by: []
  expr: |
    absent(leader_election_master_status{name="etcd-controller.cozy-etcd.io"} == 1
        and on () (time() - max(cozy_etcd_leader_since_timestamp_seconds) > 180))
      and on () (max_over_time(leader_election_master_status{name="etcd-controller.cozy-etcd.io"}[1d])
        or kube_deployment_spec_replicas{namespace="cozy-etcd-system", deployment=~"(.+-)?etcd-controller"})
      and on () count(up)
  evidence: count(up)
  keep: alertstate="firing"
  for: 10m
  labels: {severity: critical}
  annotations:
    summary: No replica of the etcd-controller is the leader, so no backup, restore or rolling update runs
- alert: EtcdControllerNotReady # needs kube-state-metrics. An evicted Pod stays listed
  by: [namespace, pod]
  expr: |
    kube_pod_status_ready{namespace="cozy-etcd-system", pod=~"(.+-)?etcd-controller-.+", condition="true"} == 0
      unless on (namespace, pod) kube_pod_status_phase{phase="Failed"} == 1
  evidence: kube_deployment_spec_replicas{namespace="cozy-etcd-system"}
  for: 15m
  labels: {severity: warning}
  annotations:
    summary: "Pod {{ $labels.namespace }}/{{ $labels.pod }} of the etcd-controller is not ready"
