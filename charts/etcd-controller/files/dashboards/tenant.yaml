# Is this tenant's etcd healthy and protected, and what is changing? Continues common.yaml.
uid: cozy-etcd-tenant
title: etcd / Tenant
description: The members, backups and changes of one tenant's etcd.
time: {from: now-6h, to: now}
templating:
  list:
    - *datasource
    # A tenant's own monitoring has only the members' metrics, and an etcd that is down has only the controller's.
    - name: namespace
      label: Namespace
      type: query
      datasource: {type: prometheus, uid: "${datasource}"}
      query: label_values({__name__=~"cozy_etcd_cluster_members_desired|etcd_server_has_leader"}, namespace)
      refresh: 2
      sort: 1
    - name: job
      label: Members' scrape job
      type: query
      datasource: {type: prometheus, uid: "${datasource}"}
      query: label_values(etcd_server_has_leader{namespace="$namespace"}, job)
      refresh: 2
      sort: 1

panels:
  - <<: *stat
    title: Members up
    description: Members that answer the scrape.
    fieldConfig: {defaults: *plain}
    targets:
      - expr: sum(up{namespace="$namespace", job="$job"})
  - <<: *stat
    title: Members not ready
    description: Desired members that the operator does not report as ready.
    fieldConfig: {defaults: {<<: *problems, noValue: Unknown}}
    targets:
      - expr: clamp_min(max(cozy_etcd_cluster_members_desired{namespace="$namespace"} - cozy_etcd_cluster_members_ready), 0)
  - <<: *stat
    title: Has a leader
    fieldConfig:
      defaults:
        noValue: Unknown
        mappings: [{type: value, options: {"0": {text: "No"}, "1": {text: "Yes"}}}]
        thresholds: {mode: absolute, steps: [{color: red, value: null}, {color: green, value: 1}]}
    targets:
      - expr: max(etcd_server_has_leader{namespace="$namespace", job="$job"})
  - <<: *stat
    title: Quota used
    description: Of the fullest member. At 100% etcd refuses writes.
    fieldConfig: {defaults: {unit: percentunit, decimals: 1, thresholds: *quotaUsed}}
    targets:
      - expr: max(etcd_mvcc_db_total_size_in_bytes{namespace="$namespace", job="$job"} / etcd_server_quota_backend_bytes)
  - <<: *stat
    title: Last backup
    description: Time since the last successful backup. This panel and those on its right need the controller's metrics.
    fieldConfig:
      defaults:
        unit: s
        noValue: None
        thresholds: *backupAge
        mappings: [{type: special, options: {match: "null", result: {text: None, color: red}}}]
    targets:
      - expr: time() - max(cozy_etcd_last_successful_backup_timestamp_seconds{namespace="$namespace"})
  - <<: *stat
    title: Damaged Backups
    fieldConfig: {defaults: *problems}
    targets:
      - expr: max(cozy_etcd_backups_damaged{namespace="$namespace"})
  - <<: *stat
    title: Failed requests
    fieldConfig: {defaults: *problems}
    targets:
      - expr: count(max by (request) (cozy_etcd_opsrequest_failed{namespace="$namespace"}))
  - <<: *stat
    title: GitOps
    options: {colorMode: none, graphMode: none, textMode: name, reduceOptions: {calcs: [lastNotNull]}}
    fieldConfig: {defaults: {noValue: Not used}}
    targets:
      - legendFormat: "{{status}}: {{reason}}"
        expr: max by (status, reason) (cozy_etcd_gitops_status{namespace="$namespace"})

  - <<: *table
    title: Firing alerts
    fieldConfig: *list
    transformations: *labelsOnly
    targets:
      - expr: count by (alertname, severity) (ALERTS{alertname=~"Etcd.+", alertstate="firing", namespace="$namespace"})
  - <<: *table
    title: Members
    targets:
      - expr: max by (pod) (up{namespace="$namespace", job="$job"})
      - expr: max by (pod) (etcd_server_is_leader{namespace="$namespace", job="$job"})
      - expr: max by (pod) (time() - process_start_time_seconds{namespace="$namespace", job="$job"})
      - expr: max by (pod, server_version) (etcd_server_version{namespace="$namespace", job="$job"})
    transformations:
      - {id: merge, options: {}}
      - id: organize
        options:
          excludeByName: {Time: true, "Value #D": true}
          renameByName: {"Value #A": up, "Value #B": leader, "Value #C": uptime, server_version: version}
    fieldConfig:
      defaults: {}
      overrides:
        - {matcher: {id: byName, options: uptime}, properties: [{id: unit, value: s}]}
        - matcher: {id: byRegexp, options: "^(up|leader)$"}
          properties: [{id: mappings, value: [{type: value, options: {"0": {text: "No"}, "1": {text: "Yes"}}}]}]

  - {<<: *row, title: Backups and changes}
  - <<: *graph
    title: Size of the newest Backup
    description: A drop means a defragmentation, a restore, or lost data. Compare it with the number of keys.
    fieldConfig: *bytes
    targets:
      - legendFormat: "{{application}}"
        expr: max by (application) (cozy_etcd_last_backup_size_bytes{namespace="$namespace"})
  - <<: *graph
    title: Jobs in the preceding hour
    fieldConfig: *count
    targets: # increase() misses the first event of a new counter
      - legendFormat: backups {{result}}
        expr: >-
          sum by (result) ((cozy_etcd_backupjobs_total{namespace="$namespace"}
          unless cozy_etcd_backupjobs_total{namespace="$namespace"} offset 1h)
          or increase(cozy_etcd_backupjobs_total{namespace="$namespace"}[1h]))
      - legendFormat: restores {{result}}
        expr: >-
          sum by (result) ((cozy_etcd_restorejobs_total{namespace="$namespace"}
          unless cozy_etcd_restorejobs_total{namespace="$namespace"} offset 1h)
          or increase(cozy_etcd_restorejobs_total{namespace="$namespace"}[1h]))
  - <<: *graph
    title: EtcdOpsRequests by phase
    fieldConfig: *count
    targets:
      - legendFormat: "{{phase}}"
        expr: max by (phase) (cozy_etcd_opsrequests{namespace="$namespace"})
  - <<: *table
    title: Failed requests
    gridPos: {w: 6, h: 5}
    fieldConfig: *list
    transformations: *labelsOnly
    targets:
      - expr: max by (request, reason) (cozy_etcd_opsrequest_failed{namespace="$namespace"})
  - <<: *table
    title: Requests awaiting approval
    gridPos: {w: 6, h: 5}
    fieldConfig: *waits
    transformations: *withWait
    targets:
      - expr: time() - max by (request) (cozy_etcd_opsrequest_proposed_timestamp_seconds{namespace="$namespace"})
  - <<: *table
    title: Running requests, and the time without progress
    gridPos: {w: 6, h: 5}
    fieldConfig: *waits
    transformations: *withWait
    targets:
      - expr: time() - max by (request) (cozy_etcd_opsrequest_progress_timestamp_seconds{namespace="$namespace"})
  - <<: *table
    title: Control planes scaled to zero
    description: Those in this namespace. The fleet dashboard lists all.
    gridPos: {w: 6, h: 5}
    fieldConfig: *list
    transformations: *labelsOnly
    targets:
      - expr: max by (control_plane, state) (cozy_etcd_control_plane_scaled_to_zero{namespace="$namespace"})

  - {<<: *row, title: Storage}
  - <<: *graph
    title: Database size
    description: A defragmentation releases the difference between the file and the part in use.
    fieldConfig: *bytes
    targets:
      - legendFormat: "{{pod}} file"
        expr: etcd_mvcc_db_total_size_in_bytes{namespace="$namespace", job="$job"}
      - legendFormat: "{{pod}} in use"
        expr: etcd_mvcc_db_total_size_in_use_in_bytes{namespace="$namespace", job="$job"}
  - <<: *graph
    title: Keys
    description: Deleted keys count until they are compacted.
    fieldConfig: *count
    targets:
      - legendFormat: "{{pod}}"
        expr: etcd_debugging_mvcc_keys_total{namespace="$namespace", job="$job"}
  - <<: *graph
    title: Disk latency, 99th percentile
    description: etcd expects less than 10 ms for the log, and 25 ms for the database.
    fieldConfig: *seconds
    targets:
      - legendFormat: "{{pod}} log fsync"
        expr: >-
          histogram_quantile(0.99, sum by (pod, le) (
          rate(etcd_disk_wal_fsync_duration_seconds_bucket{namespace="$namespace", job="$job"}[$__rate_interval])))
      - legendFormat: "{{pod}} database commit"
        expr: >-
          histogram_quantile(0.99, sum by (pod, le) (
          rate(etcd_disk_backend_commit_duration_seconds_bucket{namespace="$namespace", job="$job"}[$__rate_interval])))

  - {<<: *row, title: Consensus}
  - <<: *graph
    title: Leader changes in the preceding 15 minutes
    fieldConfig: *count
    targets:
      - legendFormat: "{{pod}}"
        expr: increase(etcd_server_leader_changes_seen_total{namespace="$namespace", job="$job"}[15m])
  - <<: *graph
    title: Proposals
    description: Proposals fail during an election, and without quorum.
    fieldConfig: *perSecond
    targets:
      - legendFormat: committed
        expr: max(rate(etcd_server_proposals_committed_total{namespace="$namespace", job="$job"}[$__rate_interval]))
      - legendFormat: failed
        expr: sum(rate(etcd_server_proposals_failed_total{namespace="$namespace", job="$job"}[$__rate_interval]))
  - <<: *graph
    title: Round trip to peers, 99th percentile
    description: Empty for a single member.
    fieldConfig: *seconds
    targets:
      - legendFormat: "{{pod}}"
        expr: >-
          histogram_quantile(0.99, sum by (pod, le) (
          rate(etcd_network_peer_round_trip_time_seconds_bucket{namespace="$namespace", job="$job"}[$__rate_interval])))

  - {<<: *row, title: Load}
  - <<: *graph
    title: Client requests
    fieldConfig: *perSecond
    targets:
      - legendFormat: "{{grpc_method}}"
        expr: >-
          sum by (grpc_method) (
          rate(grpc_server_started_total{namespace="$namespace", job="$job", grpc_service="etcdserverpb.KV"}[$__rate_interval]))
      - legendFormat: server errors
        expr: >-
          sum(rate(grpc_server_handled_total{namespace="$namespace", job="$job", grpc_type="unary",
          grpc_code=~"Unknown|ResourceExhausted|Internal|Unavailable|DataLoss|DeadlineExceeded"}[$__rate_interval]))
  - <<: *graph
    title: Resident memory
    fieldConfig: *bytes
    targets:
      - legendFormat: "{{pod}}"
        expr: process_resident_memory_bytes{namespace="$namespace", job="$job"}
  - <<: *graph
    title: CPU cores
    fieldConfig: {defaults: {min: 0}}
    targets:
      - legendFormat: "{{pod}}"
        expr: rate(process_cpu_seconds_total{namespace="$namespace", job="$job"}[$__rate_interval])
