# Unit tests for promtool. alerts_test.go renders the rule file from the chart.
rule_files: [etcd.yaml]
evaluation_interval: 1m
tests:
  - name: one missing member is a warning, and two are a lost quorum
    interval: 1m
    input_series:
      - &victoriaMetrics {series: vm_app_version, values: '1x150'}
      - {series: 'up{job="tenant-a/etcd-pod-scrape", pod="m1"}', values: '1x50'}
      - {series: 'up{job="tenant-a/etcd-pod-scrape", pod="m2"}', values: '1x29 0x9 1x10'}
      - {series: 'up{job="tenant-a/etcd-pod-scrape", pod="m3"}', values: '1x4 0x34 1x10'}
      - {series: 'up{job="tenant-b/etcd-pod-scrape", pod="m1"}', values: '1x50'}
    alert_rule_test:
      - {alertname: EtcdMemberMissing, eval_time: 19m}
      - alertname: EtcdMemberMissing
        eval_time: 21m
        exp_alerts:
          - exp_labels: {severity: warning, namespace: tenant-a, service: cozy-etcd, exported_instance: tenant-a/etcd}
            exp_annotations:
              summary: "etcd of tenant-a: fewer than 3 members respond: the next failure may stop all writes"
              runbook_url: https://github.com/cozy-etcd/cozy-etcd/blob/main/docs/reference/alerts.md#etcdmembermissing
      - {alertname: EtcdQuorumLost, eval_time: 32m}
      - alertname: EtcdQuorumLost
        eval_time: 34m
        exp_alerts:
          - exp_labels: {severity: critical, namespace: tenant-a, service: cozy-etcd, exported_instance: tenant-a/etcd}
            exp_annotations:
              summary: "etcd of tenant-a: too few of 3 members respond, so writes fail"
              runbook_url: https://github.com/cozy-etcd/cozy-etcd/blob/main/docs/reference/alerts.md#etcdquorumlost
      - {alertname: EtcdQuorumLost, eval_time: 41m}
      - {alertname: EtcdMemberMissing, eval_time: 41m}

  - name: all rules are silent in a store that has only another tenant's series
    interval: 1m
    input_series:
      - {series: 'up{job="tenant-b/etcd-pod-scrape", pod="m1"}', values: '1x20'}
    promql_expr_test:
      - {expr: ALERTS, eval_time: 20m, exp_samples: []}

  - name: the disappearance of all Pods is a lost quorum
    interval: 1m
    input_series:
      - *victoriaMetrics
      - {series: 'up{job="tenant-a/etcd-pod-scrape", pod="m1"}', values: '1x5 stale'}
      - {series: 'up{job="tenant-a/etcd-pod-scrape", pod="m2"}', values: '1x5 stale'}
    alert_rule_test:
      - alertname: EtcdQuorumLost
        eval_time: 2h
        exp_alerts:
          - exp_labels: {severity: critical, namespace: tenant-a, service: cozy-etcd, exported_instance: tenant-a/etcd}
            exp_annotations:
              summary: "etcd of tenant-a: too few of 3 members respond, so writes fail"
              runbook_url: https://github.com/cozy-etcd/cozy-etcd/blob/main/docs/reference/alerts.md#etcdquorumlost

  - name: one member without a leader warns, and all of them page
    interval: 1m
    input_series:
      - &scraped {series: 'up{job="tenant-a/etcd-pod-scrape", pod="m1"}', values: '1x60'}
      - {series: 'etcd_server_has_leader{job="tenant-a/etcd-pod-scrape", pod="m1"}', values: '1 0x9 1x3'}
      - {series: 'etcd_server_has_leader{job="tenant-a/etcd-pod-scrape", pod="m2"}', values: '1x5 0x4 1x3'}
      - {series: 'etcd_server_has_leader{job="tenant-b/etcd-pod-scrape", pod="m1"}', values: '0x14'}
    alert_rule_test:
      - {alertname: EtcdNoLeader, eval_time: 3m}
      - alertname: EtcdMemberIsolated
        eval_time: 3m
        exp_alerts:
          - exp_labels: {severity: warning, namespace: tenant-a, pod: m1, service: cozy-etcd, exported_instance: tenant-a/m1}
            exp_annotations:
              summary: "etcd of tenant-a: member m1 has no leader, but others have"
              runbook_url: https://github.com/cozy-etcd/cozy-etcd/blob/main/docs/reference/alerts.md#etcdmemberisolated
      - {alertname: EtcdMemberIsolated, eval_time: 8m}
      - alertname: EtcdNoLeader
        eval_time: 8m
        exp_alerts:
          - exp_labels: {severity: critical, namespace: tenant-a, service: cozy-etcd, exported_instance: tenant-a/etcd}
            exp_annotations:
              summary: "etcd of tenant-a: no member has a leader, so writes fail"
              runbook_url: https://github.com/cozy-etcd/cozy-etcd/blob/main/docs/reference/alerts.md#etcdnoleader
      - {alertname: EtcdNoLeader, eval_time: 12m}

  - name: frequent elections alert, and those of a rolling update do not
    interval: 1m
    input_series:
      - *scraped
      - {series: 'etcd_server_leader_changes_seen_total{job="tenant-a/etcd-pod-scrape", pod="m1"}', values: '0+1x30 30x30'}
      - {series: 'etcd_server_leader_changes_seen_total{job="tenant-a/etcd-pod-scrape", pod="m2"}', values: '0+1x3 3x57'}
    alert_rule_test:
      - alertname: EtcdLeaderChanges
        eval_time: 25m
        exp_alerts:
          - exp_labels: {severity: warning, namespace: tenant-a, pod: m1, service: cozy-etcd, exported_instance: tenant-a/m1}
            exp_annotations:
              summary: "etcd of tenant-a: member m1 saw more than 3 leader changes in 15 minutes"
              runbook_url: https://github.com/cozy-etcd/cozy-etcd/blob/main/docs/reference/alerts.md#etcdleaderchanges
      - {alertname: EtcdLeaderChanges, eval_time: 50m}

  - name: a database above 80% of its quota alerts until it shrinks
    interval: 1m
    input_series:
      - *scraped
      - {series: 'etcd_mvcc_db_total_size_in_bytes{job="tenant-a/etcd-pod-scrape", pod="m1"}', values: '81x14 40x5'}
      - {series: 'etcd_server_quota_backend_bytes{job="tenant-a/etcd-pod-scrape", pod="m1"}', values: '100x20'}
      - {series: 'etcd_mvcc_db_total_size_in_bytes{job="tenant-a/etcd-pod-scrape", pod="m2"}', values: '80x20'}
      - {series: 'etcd_server_quota_backend_bytes{job="tenant-a/etcd-pod-scrape", pod="m2"}', values: '100x20'}
    alert_rule_test:
      - alertname: EtcdDatabaseNearlyFull
        eval_time: 11m
        exp_alerts:
          - exp_labels: {severity: warning, namespace: tenant-a, pod: m1, service: cozy-etcd, exported_instance: tenant-a/m1}
            exp_annotations:
              summary: "etcd of tenant-a: the database of member m1 takes more than 80 % of its quota; at 100 % writes stop"
              runbook_url: https://github.com/cozy-etcd/cozy-etcd/blob/main/docs/reference/alerts.md#etcddatabasenearlyfull
      - {alertname: EtcdDatabaseNearlyFull, eval_time: 16m}

  - name: slow writes alert until they are fast again
    interval: 1m
    input_series:
      - *scraped
      - series: 'etcd_disk_wal_fsync_duration_seconds_bucket{job="tenant-a/etcd-pod-scrape", pod="m1", le="0.256"}'
        values: '0x20 100+100x10'
      - {series: 'etcd_disk_wal_fsync_duration_seconds_bucket{job="tenant-a/etcd-pod-scrape", pod="m1", le="1.024"}', values: '0+100x31'}
      - {series: 'etcd_disk_wal_fsync_duration_seconds_bucket{job="tenant-a/etcd-pod-scrape", pod="m1", le="+Inf"}', values: '0+100x31'}
    alert_rule_test:
      - alertname: EtcdDiskSlow
        eval_time: 15m
        exp_alerts:
          - exp_labels: {severity: warning, namespace: tenant-a, pod: m1, service: cozy-etcd, exported_instance: tenant-a/m1}
            exp_annotations:
              summary: "etcd of tenant-a: the disk of member m1 takes more than half a second for a write"
              runbook_url: https://github.com/cozy-etcd/cozy-etcd/blob/main/docs/reference/alerts.md#etcddiskslow
      - {alertname: EtcdDiskSlow, eval_time: 30m}

  - name: a vmagent that stops raises no alert, although the series end one after another
    interval: 1m
    input_series:
      - {series: 'vm_app_version', values: '1x12 _x30 1x10'}
      - {series: 'up{job="tenant-a/etcd-pod-scrape", pod="m1"}', values: '1x10 _x32 1x10'}
      - {series: 'up{job="tenant-a/etcd-pod-scrape", pod="m2"}', values: '1x11 _x31 1x10'}
      - {series: 'up{job="tenant-a/etcd-pod-scrape", pod="m3"}', values: '1x12 _x30 1x10'}
    promql_expr_test:
      - {expr: 'ALERTS', eval_time: 16m, exp_samples: []}
      - {expr: 'ALERTS', eval_time: 30m, exp_samples: []}
      - {expr: 'ALERTS', eval_time: 45m, exp_samples: []}

  - name: failed scrapes of a member do not restart the wait of its alert
    interval: 1m
    input_series:
      - {series: 'up{job="tenant-a/etcd-pod-scrape", pod="m1"}', values: '1x4 0x2 1x10'}
      - {series: 'etcd_mvcc_db_total_size_in_bytes{job="tenant-a/etcd-pod-scrape", pod="m1"}', values: '81x4 stale _x2 81x10'}
      - {series: 'etcd_server_quota_backend_bytes{job="tenant-a/etcd-pod-scrape", pod="m1"}', values: '100x4 stale _x2 100x10'}
    alert_rule_test:
      - alertname: EtcdDatabaseNearlyFull
        eval_time: 11m
        exp_alerts:
          - exp_labels: {severity: warning, namespace: tenant-a, pod: m1, service: cozy-etcd, exported_instance: tenant-a/m1}
            exp_annotations:
              summary: "etcd of tenant-a: the database of member m1 takes more than 80 % of its quota; at 100 % writes stop"
              runbook_url: https://github.com/cozy-etcd/cozy-etcd/blob/main/docs/reference/alerts.md#etcddatabasenearlyfull

  - name: the alert of a member ends when the member is removed
    interval: 1m
    input_series:
      - {series: 'up{job="tenant-a/etcd-pod-scrape", pod="m1"}', values: '1x14 stale'}
      - {series: 'up{job="tenant-a/etcd-pod-scrape", pod="m2"}', values: '1x20'}
      - {series: 'etcd_mvcc_db_total_size_in_bytes{job="tenant-a/etcd-pod-scrape", pod="m1"}', values: '81x14 stale'}
      - {series: 'etcd_server_quota_backend_bytes{job="tenant-a/etcd-pod-scrape", pod="m1"}', values: '100x14 stale'}
    alert_rule_test:
      - {alertname: EtcdDatabaseNearlyFull, eval_time: 16m}

  - name: an election that one scrape saw does not page as a missing leader while the next scrapes fail
    interval: 1m
    input_series:
      - *victoriaMetrics
      - {series: 'up{job="tenant-a/etcd-pod-scrape", pod="m1"}', values: '1x10 0x5'}
      - {series: 'etcd_server_has_leader{job="tenant-a/etcd-pod-scrape", pod="m1"}', values: '1x9 0 stale'}
    promql_expr_test:
      - {expr: 'ALERTS{alertname="EtcdNoLeader"}', eval_time: 12m, exp_samples: []}
