# Which tenants need attention? Continues common.yaml.
uid: cozy-etcd-fleet
title: etcd / Fleet
description: The etcds of all tenants, their backups and changes, and the controller.
time: {from: now-24h, to: now}
templating:
  list: [*datasource]

panels:
  - <<: *stat
    title: Controller leaders
    description: Should be 1. Without a leader nothing is backed up, and the other panels are empty.
    fieldConfig:
      defaults: {noValue: Absent, thresholds: {mode: absolute, steps: [{color: red, value: null}, {color: green, value: 1}]}}
    targets:
      - expr: sum(leader_election_master_status{name="etcd-controller.cozy-etcd.io"})
  - <<: *stat
    title: etcds
    description: EtcdClusters that are not scaled to zero.
    fieldConfig: {defaults: *plain}
    targets:
      - expr: count(max by (namespace, application) (cozy_etcd_cluster_members_desired) > 0)
  - <<: *stat
    title: Members missing
    description: etcds with fewer ready members than desired.
    fieldConfig: {defaults: *problems}
    targets:
      - expr: sum(max by (namespace, application) (cozy_etcd_cluster_members_ready < bool cozy_etcd_cluster_members_desired))
  - <<: *stat
    title: Without a Backup
    fieldConfig: {defaults: *problems}
    targets:
      - expr: >-
          count(max by (namespace, application) (cozy_etcd_cluster_members_desired) > 0
          unless on (namespace, application) cozy_etcd_last_successful_backup_timestamp_seconds)
  - <<: *stat
    title: Backup too old
    description: etcds whose last backup is older than 26 hours.
    fieldConfig: {defaults: *problems}
    targets:
      - expr: sum(time() - max by (namespace, application) (cozy_etcd_last_successful_backup_timestamp_seconds) > bool 26 * 3600)
  - <<: *stat
    title: Damaged Backups
    fieldConfig: {defaults: *problems}
    targets:
      - expr: sum(max by (namespace, application) (cozy_etcd_backups_damaged))
  - <<: *stat
    title: Failed changes
    description: etcds with a failed EtcdOpsRequest or GitOps rollout.
    fieldConfig: {defaults: *problems}
    targets:
      - expr: count(max by (namespace, application) (cozy_etcd_opsrequest_failed or cozy_etcd_gitops_status{status="Failed"}))
  - <<: *stat
    title: Control planes down
    description: Control planes that a restore or an EtcdOpsRequest has scaled to zero.
    fieldConfig: {defaults: *problems}
    targets:
      - expr: count(max by (namespace, control_plane) (cozy_etcd_control_plane_scaled_to_zero))

  - <<: *table
    title: Firing alerts
    gridPos: {w: 8, h: 10}
    fieldConfig: *list
    transformations: *labelsOnly
    targets:
      - expr: count by (alertname, severity, namespace) (ALERTS{alertname=~"Etcd.+", alertstate="firing"})
  - <<: *table
    title: Tenants
    description: Click a namespace for its dashboard. The quota is that of the fullest member.
    gridPos: {w: 16, h: 10}
    options: {sortBy: [{displayName: last backup, desc: true}]}
    targets:
      - expr: max by (namespace, application) (cozy_etcd_cluster_members_desired)
      - expr: max by (namespace, application) (cozy_etcd_cluster_members_ready)
      - expr: time() - max by (namespace, application) (cozy_etcd_last_successful_backup_timestamp_seconds)
      - expr: max by (namespace, application) (cozy_etcd_last_backup_size_bytes)
      - expr: >-
          group by (namespace, application) (cozy_etcd_cluster_members_desired)
          * on (namespace) group_left () max by (namespace) (etcd_mvcc_db_total_size_in_bytes / etcd_server_quota_backend_bytes)
      - expr: max by (namespace, application) (cozy_etcd_mirror_lag_seconds)
    transformations:
      - {id: merge, options: {}}
      - id: organize
        options:
          excludeByName: {Time: true}
          indexByName: {namespace: 0, application: 1, "Value #A": 2, "Value #B": 3, "Value #C": 4, "Value #D": 5, "Value #E": 6, "Value #F": 7}
          renameByName: {"Value #A": members, "Value #B": ready, "Value #C": last backup, "Value #D": backup size, "Value #E": quota used,
            "Value #F": mirror lag}
    fieldConfig:
      defaults: {custom: {filterable: true}}
      overrides:
        - *tenantLink
        - matcher: {id: byName, options: last backup}
          properties:
            - {id: unit, value: s}
            - {id: thresholds, value: *backupAge}
            - {id: custom.cellOptions, value: {type: color-text}}
        - {matcher: {id: byName, options: mirror lag}, properties: [{id: unit, value: s}]}
        - {matcher: {id: byName, options: backup size}, properties: [{id: unit, value: bytes}]}
        - matcher: {id: byName, options: quota used}
          properties:
            - {id: unit, value: percentunit}
            - {id: thresholds, value: *quotaUsed}
            - {id: custom.cellOptions, value: {type: color-text}}

  - {<<: *row, title: Backups and restores}
  - <<: *table
    title: etcds without a Backup
    fieldConfig: *waits
    transformations: *withWait
    targets:
      - expr: >-
          time() - max by (namespace, application) (cozy_etcd_cluster_created_timestamp_seconds and cozy_etcd_cluster_members_desired > 0)
          unless on (namespace, application) cozy_etcd_last_successful_backup_timestamp_seconds
  - <<: *table
    title: Control planes scaled to zero
    fieldConfig: *list
    transformations: *labelsOnly
    targets:
      - expr: max by (namespace, control_plane, state) (cozy_etcd_control_plane_scaled_to_zero)
  - <<: *graph
    title: Jobs in the preceding hour
    fieldConfig: *count
    targets: # increase() misses the first event of a new counter
      - legendFormat: backups {{result}}
        expr: >-
          sum by (result) ((cozy_etcd_backupjobs_total unless cozy_etcd_backupjobs_total offset 1h)
          or increase(cozy_etcd_backupjobs_total[1h]))
      - legendFormat: restores {{result}}
        expr: >-
          sum by (result) ((cozy_etcd_restorejobs_total unless cozy_etcd_restorejobs_total offset 1h)
          or increase(cozy_etcd_restorejobs_total[1h]))
  - <<: *graph
    title: Backup duration in the preceding hour
    fieldConfig: *seconds
    targets:
      - legendFormat: median
        expr: histogram_quantile(0.5, sum by (le) (rate(cozy_etcd_backup_duration_seconds_bucket[1h])))
      - legendFormat: 99th percentile
        expr: histogram_quantile(0.99, sum by (le) (rate(cozy_etcd_backup_duration_seconds_bucket[1h])))
  - <<: *graph
    title: Verifications in the preceding hour
    description: The result "hindered" means that the verification could not be carried out, as during an S3 outage.
    fieldConfig: *count
    targets:
      - legendFormat: "{{result}}"
        expr: >-
          sum by (result) ((cozy_etcd_backup_proofs_total unless cozy_etcd_backup_proofs_total offset 1h)
          or increase(cozy_etcd_backup_proofs_total[1h]))

  - {<<: *row, title: Changes}
  - <<: *table
    title: Failed requests
    fieldConfig: *list
    transformations: *labelsOnly
    targets:
      - expr: max by (namespace, request, type, reason) (cozy_etcd_opsrequest_failed)
  - <<: *table
    title: GitOps rollouts that are not current
    fieldConfig: *list
    transformations: *labelsOnly
    targets:
      - expr: max by (namespace, application, status, reason) (cozy_etcd_gitops_status{status!="Current"})
  - <<: *table
    title: Requests awaiting approval
    fieldConfig: *waits
    transformations: *withWait
    targets:
      - expr: time() - max by (namespace, request, type) (cozy_etcd_opsrequest_proposed_timestamp_seconds)
  - <<: *table
    title: Running requests, and the time without progress
    fieldConfig: *waits
    transformations: *withWait
    targets:
      - expr: time() - max by (namespace, request, type) (cozy_etcd_opsrequest_progress_timestamp_seconds)

  - {<<: *row, title: Members}
  - <<: *graph
    title: Fullest databases
    description: Size against the quota. At 100% etcd refuses writes.
    fieldConfig: {defaults: {unit: percentunit, min: 0}}
    targets:
      - legendFormat: "{{namespace}}"
        expr: >-
          topk(10, max by (namespace) (etcd_mvcc_db_total_size_in_bytes / etcd_server_quota_backend_bytes)
          and on (namespace) cozy_etcd_cluster_members_desired)
  - <<: *graph
    title: Slowest disks
    description: The 99th percentile of the write-ahead log's fsync. etcd expects less than 10 ms.
    fieldConfig: *seconds
    targets:
      - legendFormat: "{{namespace}}"
        expr: >-
          topk(10, max by (namespace) (histogram_quantile(0.99, rate(etcd_disk_wal_fsync_duration_seconds_bucket[$__rate_interval])))
          and on (namespace) cozy_etcd_cluster_members_desired)
  - <<: *graph
    title: Members by version
    fieldConfig: *count
    targets:
      - legendFormat: "{{server_version}}"
        expr: count by (server_version) (etcd_server_version and on (namespace) cozy_etcd_cluster_members_desired)

  - {<<: *row, title: Controller}
  - <<: *graph
    title: Reconcile errors
    fieldConfig: *perSecond
    targets:
      - legendFormat: "{{controller}}"
        expr: >-
          sum by (controller) (rate(controller_runtime_reconcile_errors_total[$__rate_interval])
          and on (job, instance) leader_election_master_status{name="etcd-controller.cozy-etcd.io"})
  - <<: *graph
    title: Work queue depth
    fieldConfig: *count
    targets:
      - legendFormat: "{{name}}"
        expr: sum by (name) (workqueue_depth and on (job, instance) leader_election_master_status{name="etcd-controller.cozy-etcd.io"})
  - <<: *graph
    title: Resident memory
    fieldConfig: *bytes
    targets:
      - legendFormat: "{{pod}}"
        expr: process_resident_memory_bytes and on (job, instance) leader_election_master_status{name="etcd-controller.cozy-etcd.io"}
