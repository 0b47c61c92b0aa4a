# Unit tests for promtool. alerts_test.go renders the rule file from the chart.
rule_files: [etcd-controller.yaml]
evaluation_interval: 1m
tests:
  - name: an unhealthy etcd alerts after 15 minutes, unless that is expected or has its own alert
    interval: 1m
    input_series:
      - {series: 'cozy_etcd_problem{namespace="a", application="etcd", area="Service", reason="ControlPlaneDown", warning="false"}', values: '1x19 stale'}
      - {series: 'cozy_etcd_problem{namespace="b", application="etcd", area="Service", reason="Degraded", warning="true"}', values: '1x30'}
      - {series: 'cozy_etcd_problem{namespace="c", application="etcd", area="Service", reason="RequestFailed", warning="false"}', values: '1x30'}
    alert_rule_test:
      - {alertname: EtcdUnhealthy, eval_time: 14m}
      - alertname: EtcdUnhealthy
        eval_time: 16m
        exp_alerts:
          - exp_labels: {severity: warning, namespace: a, application: etcd, reason: ControlPlaneDown}
            exp_annotations:
              summary: "etcd a/etcd has been unhealthy for 15 minutes: ControlPlaneDown"
              runbook_url: https://github.com/cozy-etcd/cozy-etcd/blob/main/docs/reference/alerts.md#etcdunhealthy
      - {alertname: EtcdUnhealthy, eval_time: 22m}
  - name: an unprotected etcd alerts after an hour, unless it was never backed up
    interval: 1m
    input_series:
      - {series: 'cozy_etcd_protection_status{namespace="a", application="etcd", health="Healthy", protection="Overdue"}', values: '1x70'}
      - {series: 'cozy_etcd_last_successful_backup_timestamp_seconds{namespace="a", application="etcd"}', values: '0x70'}
      - {series: 'cozy_etcd_protection_status{namespace="b", application="etcd", health="Healthy", protection="NoBackup"}', values: '1x70'}
      - {series: 'cozy_etcd_protection_status{namespace="c", application="etcd", health="Healthy", protection="Protected"}', values: '1x70'}
      - {series: 'cozy_etcd_last_successful_backup_timestamp_seconds{namespace="c", application="etcd"}', values: '0x70'}
    alert_rule_test:
      - {alertname: EtcdUnprotected, eval_time: 59m}
      - alertname: EtcdUnprotected
        eval_time: 61m
        exp_alerts:
          - exp_labels: {severity: warning, namespace: a, application: etcd, protection: Overdue}
            exp_annotations:
              summary: "etcd a/etcd has been unprotected for an hour: Overdue"
              runbook_url: https://github.com/cozy-etcd/cozy-etcd/blob/main/docs/reference/alerts.md#etcdunprotected
