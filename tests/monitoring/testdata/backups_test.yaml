# Unit tests for promtool. alerts_test.go renders the rule file from the chart.
rule_files: [etcd-controller.yaml]
evaluation_interval: 1m
tests:
  - name: an etcd alerts from 26 hours after its creation until its first backup, unless it is scaled to zero or opted out
    interval: 5m
    input_series:
      - &leader {series: cozy_etcd_leader_since_timestamp_seconds, values: '-3600x400'} # it started before the test
      - {series: 'cozy_etcd_cluster_created_timestamp_seconds{namespace="a", application="etcd"}', values: '0x400'}
      - {series: 'cozy_etcd_cluster_created_timestamp_seconds{namespace="backed-up", application="etcd"}', values: '0x400'}
      - {series: 'cozy_etcd_cluster_created_timestamp_seconds{namespace="zero", application="etcd"}', values: '0x400'}
      - {series: 'cozy_etcd_cluster_members_desired{namespace="a", application="etcd"}', values: '3x400'}
      - {series: 'cozy_etcd_cluster_members_desired{namespace="backed-up", application="etcd"}', values: '3x400'}
      - {series: 'cozy_etcd_cluster_members_desired{namespace="zero", application="etcd"}', values: '0x400'}
      - {series: 'cozy_etcd_cluster_created_timestamp_seconds{namespace="opted-out", application="etcd"}', values: '0x400'}
      - {series: 'cozy_etcd_cluster_members_desired{namespace="opted-out", application="etcd"}', values: '3x400'}
      - {series: 'cozy_etcd_unprotected_allowed{namespace="opted-out"}', values: '1x400'}
      - {series: 'cozy_etcd_last_successful_backup_timestamp_seconds{namespace="a", application="etcd"}', values: '_x336 100800x64'}
      - {series: 'cozy_etcd_last_successful_backup_timestamp_seconds{namespace="backed-up", application="etcd"}', values: '60x400'}
    alert_rule_test:
      - {alertname: EtcdNeverBackedUp, eval_time: 26h}
      - alertname: EtcdNeverBackedUp
        eval_time: 27h
        exp_alerts:
          - exp_labels: {severity: warning, namespace: a, application: etcd, service: cozy-etcd, exported_instance: a/etcd}
            exp_annotations:
              summary: etcd a/etcd has no usable Backup
              runbook_url: https://github.com/cozy-etcd/cozy-etcd/blob/main/docs/reference/alerts.md#etcdneverbackedup
      - {alertname: EtcdNeverBackedUp, eval_time: 28h1m}

  - name: an old backup alerts until the next one, across a change of the leader
    interval: 5m
    input_series:
      - {series: 'cozy_etcd_last_successful_backup_timestamp_seconds{namespace="opted-out", application="etcd"}', values: '0x400'}
      - {series: 'cozy_etcd_unprotected_allowed{namespace="opted-out"}', values: '1x400'}
      - *leader
      - {series: 'cozy_etcd_last_successful_backup_timestamp_seconds{namespace="a", application="etcd", pod="old"}', values: '0x322 stale'}
      - series: 'cozy_etcd_last_successful_backup_timestamp_seconds{namespace="a", application="etcd", pod="new"}'
        values: '_x323 0x12 100800x10'
      - {series: 'cozy_etcd_last_successful_backup_timestamp_seconds{namespace="b", application="etcd"}', values: '0+300x400'}
    alert_rule_test:
      - {alertname: EtcdBackupTooOld, eval_time: 26h}
      - alertname: EtcdBackupTooOld
        eval_time: 27h
        exp_alerts:
          - exp_labels: {severity: warning, namespace: a, application: etcd, service: cozy-etcd, exported_instance: a/etcd}
            exp_annotations:
              summary: etcd a/etcd has had no backup for more than 26 hours
              runbook_url: https://github.com/cozy-etcd/cozy-etcd/blob/main/docs/reference/alerts.md#etcdbackuptooold
      - {alertname: EtcdBackupTooOld, eval_time: 28h1m}

  - name: a failed job alerts until a later one succeeds
    interval: 1m
    input_series:
      - *leader
      - {series: 'cozy_etcd_last_failed_backup_timestamp_seconds{namespace="a", application="etcd"}', values: '_x10 600x89 stale'}
      - {series: 'cozy_etcd_last_successful_backup_timestamp_seconds{namespace="a", application="etcd"}', values: '60x99 6000x10'}
      - {series: 'cozy_etcd_last_failed_backup_timestamp_seconds{namespace="b", application="etcd"}', values: '0x110'}
      - {series: 'cozy_etcd_last_successful_backup_timestamp_seconds{namespace="b", application="etcd"}', values: '60x110'}
    alert_rule_test:
      - {alertname: EtcdBackupFailed, eval_time: 9m}
      - alertname: EtcdBackupFailed
        eval_time: 90m
        exp_alerts:
          - exp_labels: {severity: warning, namespace: a, application: etcd, service: cozy-etcd, exported_instance: a/etcd}
            exp_annotations:
              summary: "The last BackupJob of etcd a/etcd failed"
              runbook_url: https://github.com/cozy-etcd/cozy-etcd/blob/main/docs/reference/alerts.md#etcdbackupfailed
      - {alertname: EtcdBackupFailed, eval_time: 101m}

  - name: less than half the size alerts until the next Backup, except for a tiny or a first one
    interval: 1m
    input_series:
      - *leader
      - {series: 'cozy_etcd_last_backup_size_bytes{namespace="a", application="etcd"}', values: '1e7x30'}
      - {series: 'cozy_etcd_previous_backup_size_bytes{namespace="a", application="etcd"}', values: '1e8x19 1e7x10'}
      - {series: 'cozy_etcd_last_backup_size_bytes{namespace="half", application="etcd"}', values: '5e7x30'}
      - {series: 'cozy_etcd_previous_backup_size_bytes{namespace="half", application="etcd"}', values: '1e8x30'}
      - {series: 'cozy_etcd_last_backup_size_bytes{namespace="tiny", application="etcd"}', values: '2e4x30'}
      - {series: 'cozy_etcd_previous_backup_size_bytes{namespace="tiny", application="etcd"}', values: '9e4x30'}
      - {series: 'cozy_etcd_last_backup_size_bytes{namespace="first", application="etcd"}', values: '2e4x30'}
    alert_rule_test:
      - alertname: EtcdBackupMuchSmaller
        eval_time: 10m
        exp_alerts:
          - exp_labels: {severity: warning, namespace: a, application: etcd, service: cozy-etcd, exported_instance: a/etcd}
            exp_annotations:
              summary: The newest Backup of etcd a/etcd has less than half the size of the previous one
              runbook_url: https://github.com/cozy-etcd/cozy-etcd/blob/main/docs/reference/alerts.md#etcdbackupmuchsmaller
      - {alertname: EtcdBackupMuchSmaller, eval_time: 21m}

  - name: a damaged Backup alerts until it is gone
    interval: 1m
    input_series:
      - *leader
      - {series: 'cozy_etcd_backups_damaged{namespace="a", application="etcd"}', values: '2x5 stale'}
    alert_rule_test:
      - alertname: EtcdBackupDamaged
        eval_time: 1m
        exp_alerts:
          - exp_labels: {severity: warning, namespace: a, application: etcd, service: cozy-etcd, exported_instance: a/etcd}
            exp_annotations:
              summary: etcd a/etcd has Backups whose snapshot is missing or corrupt
              runbook_url: https://github.com/cozy-etcd/cozy-etcd/blob/main/docs/reference/alerts.md#etcdbackupdamaged
      - {alertname: EtcdBackupDamaged, eval_time: 7m}

  - name: blocked verifications alert after six hours, until one succeeds
    interval: 5m
    input_series:
      - *leader
      - {series: 'cozy_etcd_backups_awaiting_verification{namespace="a", application="etcd"}', values: '1+1x74 stale'}
      - {series: 'cozy_etcd_backups_awaiting_verification{namespace="b", application="etcd"}', values: '1x30 stale'}
    alert_rule_test:
      - {alertname: EtcdBackupsNotProven, eval_time: 5h}
      - alertname: EtcdBackupsNotProven
        eval_time: 6h5m
        exp_alerts:
          - exp_labels: {severity: warning, namespace: a, application: etcd, service: cozy-etcd, exported_instance: a/etcd}
            exp_annotations:
              summary: "The newest Backups of etcd a/etcd have waited 6 hours for their verification"
              runbook_url: https://github.com/cozy-etcd/cozy-etcd/blob/main/docs/reference/alerts.md#etcdbackupsnotproven
      - {alertname: EtcdBackupsNotProven, eval_time: 6h16m}

  - name: a lost run alerts until the next one starts
    interval: 1m
    input_series:
      - *leader
      - {series: 'cozy_etcd_plan_last_run_lost{namespace="a", plan="daily", reason="RunMissed"}', values: '1x9 stale'}
    alert_rule_test:
      - alertname: EtcdPlanRunsLost
        eval_time: 1m
        exp_alerts:
          - exp_labels: {severity: warning, namespace: a, plan: daily, reason: RunMissed,
              service: cozy-etcd, exported_instance: a/daily/RunMissed}
            exp_annotations:
              summary: "The last run of Plan a/daily created no BackupJob: RunMissed"
              runbook_url: https://github.com/cozy-etcd/cozy-etcd/blob/main/docs/reference/alerts.md#etcdplanrunslost
      - {alertname: EtcdPlanRunsLost, eval_time: 11m}

  - name: a mirror that lags by six hours alerts until it has caught up
    interval: 1m
    input_series:
      - *leader
      - {series: 'cozy_etcd_mirror_lag_seconds{mirror="m", namespace="a", application="etcd", pod="p"}', values: '21000+60x30 0x10'}
      - {series: 'cozy_etcd_mirror_lag_seconds{mirror="m", namespace="b", application="etcd", pod="p"}', values: '0x41'}
    alert_rule_test:
      - {alertname: EtcdMirrorLagging, eval_time: 10m}
      - alertname: EtcdMirrorLagging
        eval_time: 25m
        exp_alerts:
          - exp_labels: {severity: warning, mirror: m, namespace: a, application: etcd, service: cozy-etcd, exported_instance: a/etcd/m}
            exp_annotations:
              summary: A Backup or the change log of etcd a/etcd has waited more than 6 hours for its copy in BackupMirror m
              runbook_url: https://github.com/cozy-etcd/cozy-etcd/blob/main/docs/reference/alerts.md#etcdmirrorlagging
      - {alertname: EtcdMirrorLagging, eval_time: 40m}

  - name: a damaged copy alerts, but credentials that cannot delete do not
    interval: 1m
    input_series:
      - *leader
      - {series: 'cozy_etcd_mirror_condition{mirror="m", condition="Ready", pod="p"}', values: '1x40'}
      - {series: 'cozy_etcd_mirror_condition{mirror="m", condition="Checked", pod="p"}', values: '0x40'}
      - {series: 'cozy_etcd_mirror_condition{mirror="m", condition="Pruned", pod="p"}', values: '0x40'}
    alert_rule_test:
      - {alertname: EtcdMirrorUnhealthy, eval_time: 20m}
      - alertname: EtcdMirrorUnhealthy
        eval_time: 40m
        exp_alerts:
          - exp_labels: {severity: warning, mirror: m, condition: Checked, service: cozy-etcd, exported_instance: m/Checked}
            exp_annotations:
              summary: Condition Checked of BackupMirror m has not been True for 30 minutes
              runbook_url: https://github.com/cozy-etcd/cozy-etcd/blob/main/docs/reference/alerts.md#etcdmirrorunhealthy
