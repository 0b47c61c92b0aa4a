# Unit tests for promtool. alerts_test.go renders the rule file from the chart.
rule_files: [etcd-controller.yaml]
evaluation_interval: 1m
tests:
  - name: a shortage of storage alerts after a minute, and one of memory after five, across a gap
    interval: 1m
    input_series:
      - &leader {series: cozy_etcd_leader_since_timestamp_seconds, values: '-3600x400'} # it started before the test
      - {series: 'cozy_etcd_autoscaler_shortage{namespace="a", application="etcd", resource="storage", reason="AtMaximum"}', values: '1x9 stale'}
      - {series: 'cozy_etcd_autoscaler_shortage{namespace="b", application="etcd", resource="memory", reason="AtMaximum"}', values: '1x2 stale 1x5 stale'}
    alert_rule_test:
      - {alertname: EtcdStorageLimited, eval_time: 0m}
      - alertname: EtcdStorageLimited
        eval_time: 1m
        exp_alerts:
          - exp_labels: {severity: critical, namespace: a, application: etcd, reason: AtMaximum,
              service: cozy-etcd, exported_instance: a/etcd/AtMaximum}
            exp_annotations:
              summary: "etcd a/etcd is running out of space, and cannot grow: AtMaximum"
              runbook_url: https://github.com/cozy-etcd/cozy-etcd/blob/main/docs/reference/alerts.md#etcdstoragelimited
      - {alertname: EtcdStorageLimited, eval_time: 11m}
      - {alertname: EtcdMemoryLimited, eval_time: 4m}
      - alertname: EtcdMemoryLimited
        eval_time: 6m
        exp_alerts:
          - exp_labels: {severity: warning, namespace: b, application: etcd, reason: AtMaximum,
              service: cozy-etcd, exported_instance: b/etcd/AtMaximum}
            exp_annotations:
              summary: "etcd b/etcd needs more memory, and cannot get it: AtMaximum"
              runbook_url: https://github.com/cozy-etcd/cozy-etcd/blob/main/docs/reference/alerts.md#etcdmemorylimited
      - {alertname: EtcdMemoryLimited, eval_time: 14m}
