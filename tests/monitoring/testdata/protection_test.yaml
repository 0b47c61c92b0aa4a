# Unit tests for promtool. alerts_test.go renders the rule file from the chart.
rule_files: [etcd-controller.yaml]
evaluation_interval: 1m
tests:
  - name: an unhealthy etcd alerts after 15 minutes, unless that is expected or has its own alert
    interval: 1m
    input_series:
      - &leader {series: cozy_etcd_leader_since_timestamp_seconds, values: '-3600x400'} # it started before the test
      - {series: 'cozy_etcd_problem{namespace="a", application="etcd", area="Service", reason="Degraded", warning="false"}', values: '1x19 stale'}
      - {series: 'cozy_etcd_problem{namespace="b", application="etcd", area="Service", reason="Degraded", warning="true"}', values: '1x30'}
      - {series: 'cozy_etcd_problem{namespace="c", application="etcd", area="Service", reason="RequestFailed", warning="false"}', values: '1x30'}
    alert_rule_test:
      - {alertname: EtcdUnhealthy, eval_time: 14m}
      - alertname: EtcdUnhealthy
        eval_time: 16m
        exp_alerts:
          - exp_labels: {severity: warning, namespace: a, application: etcd, reason: Degraded,
              service: cozy-etcd, exported_instance: a/etcd/Degraded}
            exp_annotations:
              summary: "etcd a/etcd has been unhealthy for 15 minutes: Degraded"
              runbook_url: https://github.com/cozy-etcd/cozy-etcd/blob/main/docs/reference/alerts.md#etcdunhealthy
      - {alertname: EtcdUnhealthy, eval_time: 22m}
  - name: an unprotected etcd alerts after an hour, unless it is opted out, at zero replicas or deleted
    interval: 1m
    input_series:
      - *leader
      - {series: 'cozy_etcd_protection_status{namespace="a", application="etcd", health="Healthy", protection="Overdue"}', values: '1x70'}
      - {series: 'cozy_etcd_protection_status{namespace="b", application="etcd", health="Healthy", protection="NoBackup"}', values: '1x70'}
      - {series: 'cozy_etcd_protection_status{namespace="c", application="etcd", health="Healthy", protection="Protected"}', values: '1x70'}
      - {series: 'cozy_etcd_protection_status{namespace="d", application="etcd", health="Healthy", protection="NoPlan"}', values: '1x70'}
      - {series: 'cozy_etcd_unprotected_allowed{namespace="d"}', values: '1x70'}
      - {series: 'cozy_etcd_protection_status{namespace="e", application="etcd", health="ScaledToZero", protection="NoBackup"}', values: '1x70'}
      - {series: 'cozy_etcd_protection_status{namespace="f", application="etcd", health="Deleted", protection="Retained"}', values: '1x70'}
      - {series: 'cozy_etcd_protection_status{namespace="g", application="etcd", health="Missing", protection="NoPlan"}', values: '1x70'}
    alert_rule_test:
      - {alertname: EtcdUnprotected, eval_time: 59m}
      - alertname: EtcdUnprotected
        eval_time: 61m
        exp_alerts:
          - exp_labels: {severity: warning, namespace: a, application: etcd, protection: Overdue,
              service: cozy-etcd, exported_instance: a/etcd/Overdue}
            exp_annotations:
              summary: "etcd a/etcd has been unprotected for an hour: Overdue"
              runbook_url: https://github.com/cozy-etcd/cozy-etcd/blob/main/docs/reference/alerts.md#etcdunprotected
          - exp_labels: {severity: warning, namespace: b, application: etcd, protection: NoBackup,
              service: cozy-etcd, exported_instance: b/etcd/NoBackup}
            exp_annotations:
              summary: "etcd b/etcd has been unprotected for an hour: NoBackup"
              runbook_url: https://github.com/cozy-etcd/cozy-etcd/blob/main/docs/reference/alerts.md#etcdunprotected

  - name: an unavailable etcd pages
    interval: 1m
    input_series:
      - *leader
      - series: 'cozy_etcd_problem{namespace="a", application="etcd", area="Service", reason="Unavailable", warning="false"}'
        values: '1x7 stale'
      - series: 'cozy_etcd_protection_status{namespace="b", application="etcd", health="Restoring", protection="Protected"}'
        values: '1x13'
    alert_rule_test:
      - {alertname: EtcdUnavailable, eval_time: 2m}
      - alertname: EtcdUnavailable
        eval_time: 4m
        exp_alerts:
          - exp_labels: {severity: critical, namespace: a, application: etcd, service: cozy-etcd, exported_instance: a/etcd}
            exp_annotations:
              summary: "etcd a/etcd is unavailable, so its control planes are down"
              runbook_url: https://github.com/cozy-etcd/cozy-etcd/blob/main/docs/reference/alerts.md#etcdunavailable
      - {alertname: EtcdUnavailable, eval_time: 9m}

  - name: a control plane that is down pages
    interval: 1m
    input_series:
      - *leader
      - series: 'cozy_etcd_problem{namespace="a", application="etcd", area="Service", reason="ControlPlaneDown", warning="false"}'
        values: '1x19 stale'
    alert_rule_test:
      - {alertname: EtcdControlPlaneDown, eval_time: 14m}
      - alertname: EtcdControlPlaneDown
        eval_time: 16m
        exp_alerts:
          - exp_labels: {severity: critical, namespace: a, application: etcd, service: cozy-etcd, exported_instance: a/etcd}
            exp_annotations:
              summary: "A control plane on etcd a/etcd has been down for 15 minutes"
              runbook_url: https://github.com/cozy-etcd/cozy-etcd/blob/main/docs/reference/alerts.md#etcdcontrolplanedown
      - {alertname: EtcdUnhealthy, eval_time: 16m}
      - {alertname: EtcdControlPlaneDown, eval_time: 21m}

  - name: a blocked network path only warns, and not that the etcd is down
    interval: 1m
    input_series:
      - *leader
      - series: 'cozy_etcd_problem{namespace="a", application="etcd", area="Service", reason="Unreachable", warning="false"}'
        values: '1x20'
      - {series: 'cozy_etcd_protection_status{namespace="a", application="etcd", health="Unknown", protection="Protected"}', values: '1x20'}
    alert_rule_test:
      - {alertname: EtcdUnreachable, eval_time: 14m}
      - alertname: EtcdUnreachable
        eval_time: 16m
        exp_alerts:
          - exp_labels: {severity: warning, namespace: a, application: etcd, service: cozy-etcd, exported_instance: a/etcd}
            exp_annotations:
              summary: "The controller cannot reach etcd a/etcd, although its Pods are ready"
              runbook_url: https://github.com/cozy-etcd/cozy-etcd/blob/main/docs/reference/alerts.md#etcdunreachable
    promql_expr_test:
      - {expr: 'ALERTS{alertname!="EtcdUnreachable"}', eval_time: 16m, exp_samples: []}

  - name: health without evidence warns
    interval: 1m
    input_series:
      - *leader
      - series: 'cozy_etcd_protection_status{namespace="a", application="etcd", health="Unknown", protection="Protected"}'
        values: '1x19 stale'
    alert_rule_test:
      - {alertname: EtcdHealthUnknown, eval_time: 14m}
      - alertname: EtcdHealthUnknown
        eval_time: 16m
        exp_alerts:
          - exp_labels: {severity: warning, namespace: a, application: etcd, service: cozy-etcd, exported_instance: a/etcd}
            exp_annotations:
              summary: "The health of etcd a/etcd could not be checked for 15 minutes"
              runbook_url: https://github.com/cozy-etcd/cozy-etcd/blob/main/docs/reference/alerts.md#etcdhealthunknown
      - {alertname: EtcdHealthUnknown, eval_time: 21m}

  - name: an overdue certificate warns, also while the problem is only a warning
    interval: 1m
    input_series:
      - *leader
      - series: 'cozy_etcd_problem{namespace="a", application="etcd", area="Certificates", reason="CertificateOverdue", warning="true"}'
        values: '1x19 stale'
    alert_rule_test:
      - {alertname: EtcdCertificateOverdue, eval_time: 14m}
      - alertname: EtcdCertificateOverdue
        eval_time: 16m
        exp_alerts:
          - exp_labels: {severity: warning, namespace: a, application: etcd, service: cozy-etcd, exported_instance: a/etcd}
            exp_annotations:
              summary: "A certificate of etcd a/etcd is past its renewal time"
              runbook_url: https://github.com/cozy-etcd/cozy-etcd/blob/main/docs/reference/alerts.md#etcdcertificateoverdue
      - {alertname: EtcdCertificateOverdue, eval_time: 21m}

  - name: an unfinished CA renewal warns after an hour
    interval: 1m
    input_series:
      - *leader
      - series: 'cozy_etcd_problem{namespace="a", application="etcd", area="Certificates", reason="OldCATrusted", warning="false"}'
        values: '1x64 stale'
    alert_rule_test:
      - {alertname: EtcdOldCATrusted, eval_time: 59m}
      - alertname: EtcdOldCATrusted
        eval_time: 61m
        exp_alerts:
          - exp_labels: {severity: warning, namespace: a, application: etcd, service: cozy-etcd, exported_instance: a/etcd}
            exp_annotations:
              summary: "Members or API servers of etcd a/etcd still trust a previous CA certificate"
              runbook_url: https://github.com/cozy-etcd/cozy-etcd/blob/main/docs/reference/alerts.md#etcdoldcatrusted
      - {alertname: EtcdOldCATrusted, eval_time: 66m}

  - name: protection without evidence warns after an hour
    interval: 1m
    input_series:
      - *leader
      - series: 'cozy_etcd_protection_status{namespace="a", application="etcd", health="Healthy", protection="Unknown"}'
        values: '1x64 stale'
    alert_rule_test:
      - {alertname: EtcdProtectionUnknown, eval_time: 59m}
      - alertname: EtcdProtectionUnknown
        eval_time: 61m
        exp_alerts:
          - exp_labels: {severity: warning, namespace: a, application: etcd, service: cozy-etcd, exported_instance: a/etcd}
            exp_annotations:
              summary: "The Backups of etcd a/etcd could not be checked for an hour"
              runbook_url: https://github.com/cozy-etcd/cozy-etcd/blob/main/docs/reference/alerts.md#etcdprotectionunknown
      - {alertname: EtcdProtectionUnknown, eval_time: 66m}

  - name: a reinstalled etcd that is not restored warns after an hour
    interval: 1m
    input_series:
      - *leader
      - series: 'cozy_etcd_problem{namespace="a", application="etcd", area="Backups", reason="EarlierLineage", warning="false"}'
        values: '1x64 stale'
    alert_rule_test:
      - {alertname: EtcdEarlierLineage, eval_time: 59m}
      - alertname: EtcdEarlierLineage
        eval_time: 61m
        exp_alerts:
          - exp_labels: {severity: warning, namespace: a, application: etcd, service: cozy-etcd, exported_instance: a/etcd}
            exp_annotations:
              summary: "etcd a/etcd lacks data that the Backups of an earlier cluster have"
              runbook_url: https://github.com/cozy-etcd/cozy-etcd/blob/main/docs/reference/alerts.md#etcdearlierlineage
      - {alertname: EtcdEarlierLineage, eval_time: 66m}

  - name: an unavailable etcd pages although its problem blames a restore
    interval: 1m
    input_series:
      - *leader
      - {series: 'cozy_etcd_protection_status{namespace="a", application="etcd", health="Unavailable", protection="Protected"}', values: '1x9'}
      - {series: 'cozy_etcd_problem{namespace="a", application="etcd", area="Service", reason="RestoreFailed", warning="false"}', values: '1x9'}
    promql_expr_test:
      - {expr: 'count(ALERTS{alertname="EtcdUnavailable", alertstate="firing"})', eval_time: 4m, exp_samples: [{value: 1}]}

  - name: certificates that cannot be inspected warn after an hour
    interval: 1m
    input_series:
      - *leader
      - series: 'cozy_etcd_problem{namespace="a", application="etcd", area="Certificates", reason="Unknown", warning="false"}'
        values: '1x64 stale'
      - {series: 'cozy_etcd_problem{namespace="b", application="etcd", area="Service", reason="Unknown", warning="false"}', values: '1x70'}
    alert_rule_test:
      - {alertname: EtcdCertificatesUnknown, eval_time: 59m}
      - alertname: EtcdCertificatesUnknown
        eval_time: 61m
        exp_alerts:
          - exp_labels: {severity: warning, namespace: a, application: etcd, service: cozy-etcd, exported_instance: a/etcd}
            exp_annotations:
              summary: "The certificates of etcd a/etcd could not be inspected for an hour"
              runbook_url: https://github.com/cozy-etcd/cozy-etcd/blob/main/docs/reference/alerts.md#etcdcertificatesunknown
      - {alertname: EtcdCertificatesUnknown, eval_time: 66m}
