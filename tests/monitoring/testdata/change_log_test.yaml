# Unit tests for promtool. alerts_test.go renders the rule file from the chart.
rule_files: [etcd-controller.yaml]
evaluation_interval: 1m

tests:
  - name: a log that lags alerts until it catches up, and one of an etcd that is scaled to zero does not
    interval: 1m
    input_series:
      - &leader {series: cozy_etcd_leader_since_timestamp_seconds, values: '-3600x400'} # it started before the test
      - {series: 'cozy_etcd_change_log_status{namespace="a", application="etcd", reason="ChangeLogLagging", pod="p"}', values: '1x10 stale'}
      - {series: 'cozy_etcd_change_log_status{namespace="b", application="etcd", reason="ClusterParked", pod="p"}', values: '1x20'}
    alert_rule_test:
      - {alertname: EtcdChangeLogLagging, eval_time: 1m}
      - alertname: EtcdChangeLogLagging
        eval_time: 5m
        exp_alerts:
          - exp_labels: {severity: warning, namespace: a, application: etcd, service: cozy-etcd, exported_instance: a/etcd}
            exp_annotations:
              summary: "The change log of etcd a/etcd is behind, so its latest writes cannot be restored"
              runbook_url: https://github.com/cozy-etcd/cozy-etcd/blob/main/docs/reference/alerts.md#etcdchangeloglagging
      - {alertname: EtcdChangeLogLagging, eval_time: 15m}

  - name: the time without a base counts from the start of the wait
    interval: 1m
    input_series:
      - *leader
      - {series: 'cozy_etcd_change_log_status{namespace="a", application="etcd", reason="ChangeLogStarting", pod="p"}', values: '1x19 stale'}
      - {series: 'cozy_etcd_change_log_status{namespace="a", application="etcd", reason="WaitingForBase", pod="p"}', values: '_x20 1x30'}
      - {series: 'cozy_etcd_change_log_status{namespace="b", application="etcd", reason="ChangeLogCurrent", pod="p"}', values: '1x50'}
    alert_rule_test:
      - {alertname: EtcdChangeLogNotReady, eval_time: 25m}
      - alertname: EtcdChangeLogNotReady
        eval_time: 35m
        exp_alerts:
          - exp_labels: {severity: warning, namespace: a, application: etcd, service: cozy-etcd, exported_instance: a/etcd}
            exp_annotations:
              summary: "The change log of etcd a/etcd has not started, has no base, or has invalid settings"
              runbook_url: https://github.com/cozy-etcd/cozy-etcd/blob/main/docs/reference/alerts.md#etcdchangelognotready

  - name: a compaction alerts for an hour, and a restore does not
    interval: 1m
    input_series:
      - *leader
      - {series: 'cozy_etcd_change_log_last_gap_timestamp_seconds{namespace="a", application="etcd", cause="Compacted", pod="p"}', values: '0x80'}
      - {series: 'cozy_etcd_change_log_last_gap_timestamp_seconds{namespace="b", application="etcd", cause="ClusterChanged", pod="p"}', values: '0x80'}
    alert_rule_test:
      - alertname: EtcdChangeLogGap
        eval_time: 10m
        exp_alerts:
          - exp_labels: {severity: warning, namespace: a, application: etcd, cause: Compacted,
              service: cozy-etcd, exported_instance: a/etcd/Compacted}
            exp_annotations:
              summary: "The change log of etcd a/etcd had a gap in the last hour: Compacted"
              runbook_url: https://github.com/cozy-etcd/cozy-etcd/blob/main/docs/reference/alerts.md#etcdchangeloggap
      - {alertname: EtcdChangeLogGap, eval_time: 70m}

  - name: a failed audit alerts until a later one passes
    interval: 1m
    input_series:
      - *leader
      - {series: 'cozy_etcd_change_log_audit_failed{namespace="a", application="etcd", pod="p"}', values: '1x10 stale'}
    alert_rule_test:
      - alertname: EtcdChangeLogMismatch
        eval_time: 5m
        exp_alerts:
          - exp_labels: {severity: warning, namespace: a, application: etcd, service: cozy-etcd, exported_instance: a/etcd}
            exp_annotations:
              summary: "The change log of etcd a/etcd failed its audit, so one window cannot be restored"
              runbook_url: https://github.com/cozy-etcd/cozy-etcd/blob/main/docs/reference/alerts.md#etcdchangelogmismatch
      - {alertname: EtcdChangeLogMismatch, eval_time: 15m}
