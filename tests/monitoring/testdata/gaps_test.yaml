# Unit tests for promtool. alerts_test.go renders the rule file from the chart.
# TestFiringAlertsSurviveAGap adds a gap to the tests of all files. These are about what happens before an alert fires, and after a gap.
rule_files: [etcd-controller.yaml]
evaluation_interval: 1m
tests:
  - name: one failed scrape does not bring back old failures
    interval: 1m
    input_series:
      - {series: 'cozy_etcd_leader_since_timestamp_seconds', values: '-3600x99 stale -3600x100'}
      - {series: 'cozy_etcd_last_failed_restore_timestamp_seconds{namespace="a", effect="Outage"}', values: '0x99 stale 0x100'}
      - {series: 'cozy_etcd_restorejobs_total{namespace="a", result="failed"}', values: '1x99 stale 1x100'}
      - {series: 'cozy_etcd_backupjobs_total{namespace="a", result="failed"}', values: '1x99 stale 1x100'}
    promql_expr_test:
      - {expr: 'ALERTS', eval_time: 100m, exp_samples: []}
      - {expr: 'ALERTS', eval_time: 101m, exp_samples: []}
      - {expr: 'ALERTS', eval_time: 160m, exp_samples: []}

  - name: a gap does not bring back a problem that ended just before it
    interval: 1m
    input_series:
      - {series: 'cozy_etcd_leader_since_timestamp_seconds', values: '-3600x10 stale'}
      - {series: 'cozy_etcd_backups_damaged{namespace="a", application="etcd"}', values: '1x9 stale'}
    promql_expr_test:
      - {expr: 'ALERTS', eval_time: 11m, exp_samples: []}
      - {expr: 'ALERTS', eval_time: 20m, exp_samples: []}

  - name: the wait of a pending alert continues across a restart
    interval: 1m
    input_series:
      - {series: 'cozy_etcd_leader_since_timestamp_seconds{pod="old"}', values: '-3600x29 stale'}
      - {series: 'cozy_etcd_leader_since_timestamp_seconds{pod="new"}', values: '_x40 2400x30'}
      - series: 'cozy_etcd_protection_status{namespace="a", application="etcd", pod="old", health="Healthy", protection="Unknown"}'
        values: '1x29 stale'
      - series: 'cozy_etcd_protection_status{namespace="a", application="etcd", pod="new", health="Healthy", protection="Unknown"}'
        values: '_x40 1x30'
    alert_rule_test:
      - {alertname: EtcdProtectionUnknown, eval_time: 59m}
      - alertname: EtcdProtectionUnknown
        eval_time: 61m
        exp_alerts:
          - exp_labels: {severity: warning, namespace: a, application: etcd, service: cozy-etcd, exported_instance: a/etcd}
            exp_annotations:
              summary: "The Backups of etcd a/etcd could not be checked for an hour"
              runbook_url: https://github.com/cozy-etcd/cozy-etcd/blob/main/docs/reference/alerts.md#etcdprotectionunknown

  - name: a new leader has three minutes to export a problem again
    interval: 1m
    input_series:
      - {series: 'cozy_etcd_leader_since_timestamp_seconds', values: '-3600x9 600x10'}
      - {series: 'cozy_etcd_backups_damaged{namespace="a", application="etcd"}', values: '1x9 stale'}
    alert_rule_test:
      - alertname: EtcdBackupDamaged
        eval_time: 12m
        exp_alerts:
          - exp_labels: {severity: warning, namespace: a, application: etcd, service: cozy-etcd, exported_instance: a/etcd}
            exp_annotations:
              summary: "etcd a/etcd has Backups whose snapshot is missing or corrupt"
              runbook_url: https://github.com/cozy-etcd/cozy-etcd/blob/main/docs/reference/alerts.md#etcdbackupdamaged
      - {alertname: EtcdBackupDamaged, eval_time: 14m}

  - name: a store that scrapes nothing any more does not report the controller as absent
    interval: 1m
    input_series:
      - {series: 'leader_election_master_status{name="etcd-controller.cozy-etcd.io"}', values: '1x10'}
      - {series: 'cozy_etcd_leader_since_timestamp_seconds', values: '-3600x10'}
      - {series: 'up{job="other"}', values: '1x11'}
    promql_expr_test:
      - {expr: 'ALERTS', eval_time: 40m, exp_samples: []}

  - name: a problem that one scrape saw does not page because the leader changes
    interval: 1m
    input_series:
      - {series: 'cozy_etcd_leader_since_timestamp_seconds{pod="old"}', values: '-3600x10 stale'}
      - {series: 'cozy_etcd_leader_since_timestamp_seconds{pod="new"}', values: '_x13 780x10'}
      - series: 'cozy_etcd_problem{namespace="a", application="etcd", area="Service", reason="Unavailable", warning="false"}'
        values: '_x10 1 stale'
      - {series: 'cozy_etcd_autoscaler_shortage{namespace="a", application="etcd", resource="storage"}', values: '_x10 1 stale'}
    promql_expr_test:
      - {expr: 'count_over_time(ALERTS{alertstate="firing"}[20m])', eval_time: 20m, exp_samples: []}

  - name: the first scrape of a new leader resolves an alert that follows from the state metrics
    interval: 1m
    input_series:
      - {series: 'cozy_etcd_leader_since_timestamp_seconds', values: '-3600x9 600x10'}
      - series: 'cozy_etcd_problem{namespace="a", application="etcd", area="Service", reason="Unavailable", warning="false"}'
        values: '1x9 stale'
    promql_expr_test:
      - {expr: 'count(ALERTS{alertstate="firing"})', eval_time: 9m, exp_samples: [{value: 1}]}
      - {expr: 'ALERTS', eval_time: 10m, exp_samples: []}
