# Unit tests for promtool. alerts_test.go renders the rule file from the chart.
rule_files: [etcd-controller.yaml]
evaluation_interval: 1m
tests:
  - name: a restore that left an outage pages for an hour, and for as long as the etcd is down
    interval: 1m
    input_series:
      - &leader {series: cozy_etcd_leader_since_timestamp_seconds, values: '-3600x400'} # it started before the test
      - {series: 'cozy_etcd_last_failed_restore_timestamp_seconds{namespace="a", effect="Outage"}', values: '_x10 600x100'}
      - series: 'cozy_etcd_problem{namespace="a", application="etcd", area="Service", reason="RestoreFailed", warning="false"}'
        values: '_x10 1x79 stale'
      - {series: 'cozy_etcd_last_failed_restore_timestamp_seconds{namespace="b", effect="Outage"}', values: '_x10 600x100'}
    alert_rule_test:
      - {alertname: EtcdRestoreFailed, eval_time: 9m}
      - alertname: EtcdRestoreFailed
        eval_time: 11m
        exp_alerts:
          - exp_labels: {severity: critical, namespace: a, service: cozy-etcd, exported_instance: a}
            exp_annotations:
              summary: "A RestoreJob in a failed after it had changed the etcd, so the tenant may be down"
              runbook_url: https://github.com/cozy-etcd/cozy-etcd/blob/main/docs/reference/alerts.md#etcdrestorefailed
          - exp_labels: {severity: critical, namespace: b, service: cozy-etcd, exported_instance: b}
            exp_annotations:
              summary: "A RestoreJob in b failed after it had changed the etcd, so the tenant may be down"
              runbook_url: https://github.com/cozy-etcd/cozy-etcd/blob/main/docs/reference/alerts.md#etcdrestorefailed
      - alertname: EtcdRestoreFailed
        eval_time: 80m
        exp_alerts:
          - exp_labels: {severity: critical, namespace: a, service: cozy-etcd, exported_instance: a}
            exp_annotations:
              summary: "A RestoreJob in a failed after it had changed the etcd, so the tenant may be down"
              runbook_url: https://github.com/cozy-etcd/cozy-etcd/blob/main/docs/reference/alerts.md#etcdrestorefailed
      - {alertname: EtcdRestoreFailed, eval_time: 91m}

  - name: a restore that was rolled back warns for an hour
    interval: 1m
    input_series:
      - *leader
      - {series: 'cozy_etcd_last_failed_restore_timestamp_seconds{namespace="a", effect="Changed"}', values: '0x70'}
    alert_rule_test:
      - {alertname: EtcdRestoreFailed, eval_time: 1m}
      - alertname: EtcdRestoreIncomplete
        eval_time: 1m
        exp_alerts:
          - exp_labels: {severity: warning, namespace: a, service: cozy-etcd, exported_instance: a}
            exp_annotations:
              summary: "A RestoreJob in a was rolled back or did not finish in the last hour"
              runbook_url: https://github.com/cozy-etcd/cozy-etcd/blob/main/docs/reference/alerts.md#etcdrestoreincomplete
      - {alertname: EtcdRestoreIncomplete, eval_time: 61m}

  - name: a control plane alerts soon after its job has ended, until it is scaled up
    interval: 1m
    input_series:
      - *leader
      - {series: 'cozy_etcd_control_plane_scaled_to_zero{namespace="a", control_plane="half", state="InProgress"}', values: '1x9 stale'}
      - series: 'cozy_etcd_control_plane_scaled_to_zero{namespace="a", control_plane="half", state="HalfRestored"}'
        values: '_x10 1x19 stale'
      - {series: 'cozy_etcd_control_plane_scaled_to_zero{namespace="a", control_plane="cp", state="Abandoned"}', values: '_x10 1x19 stale'}
    alert_rule_test:
      - {alertname: EtcdControlPlaneScaledToZero, eval_time: 12m}
      - alertname: EtcdControlPlaneScaledToZero
        eval_time: 16m
        exp_alerts:
          - exp_labels: {severity: critical, namespace: a, control_plane: half, state: HalfRestored,
              service: cozy-etcd, exported_instance: a/half/HalfRestored}
            exp_annotations:
              summary: "Control plane a/half was scaled to zero and is still down: HalfRestored"
              runbook_url: https://github.com/cozy-etcd/cozy-etcd/blob/main/docs/reference/alerts.md#etcdcontrolplanescaledtozero
          - exp_labels: {severity: critical, namespace: a, control_plane: cp, state: Abandoned,
              service: cozy-etcd, exported_instance: a/cp/Abandoned}
            exp_annotations:
              summary: "Control plane a/cp was scaled to zero and is still down: Abandoned"
              runbook_url: https://github.com/cozy-etcd/cozy-etcd/blob/main/docs/reference/alerts.md#etcdcontrolplanescaledtozero
      - {alertname: EtcdControlPlaneScaledToZero, eval_time: 31m}

  - name: a control plane whose job still runs alerts after an hour
    interval: 1m
    input_series:
      - *leader
      - {series: 'cozy_etcd_control_plane_scaled_to_zero{namespace="a", control_plane="slow", state="InProgress"}', values: '1x70 stale'}
    alert_rule_test:
      - {alertname: EtcdControlPlaneScaledToZero, eval_time: 50m}
      - alertname: EtcdControlPlaneScaledToZero
        eval_time: 61m
        exp_alerts:
          - exp_labels: {severity: critical, namespace: a, control_plane: slow, state: InProgress,
              service: cozy-etcd, exported_instance: a/slow/InProgress}
            exp_annotations:
              summary: "Control plane a/slow was scaled to zero and is still down: InProgress"
              runbook_url: https://github.com/cozy-etcd/cozy-etcd/blob/main/docs/reference/alerts.md#etcdcontrolplanescaledtozero
      - {alertname: EtcdControlPlaneScaledToZero, eval_time: 72m}

  - name: an orphaned checkpoint alerts after three hours
    interval: 5m
    input_series:
      - *leader
      - {series: 'cozy_etcd_restore_records_orphaned', values: '1x47 0x5'}
    alert_rule_test:
      - {alertname: EtcdRestoreRecordOrphaned, eval_time: 2h}
      - alertname: EtcdRestoreRecordOrphaned
        eval_time: 3h1m
        exp_alerts:
          - exp_labels: {severity: warning, service: cozy-etcd, exported_instance: etcd-controller}
            exp_annotations:
              summary: A restore checkpoint has no RestoreJob, and may hold the only copy of a cluster's spec
              runbook_url: https://github.com/cozy-etcd/cozy-etcd/blob/main/docs/reference/alerts.md#etcdrestorerecordorphaned
      - {alertname: EtcdRestoreRecordOrphaned, eval_time: 4h1m}

  - name: a staged snapshot alerts after a day
    interval: 5m
    input_series:
      - *leader
      - {series: 'cozy_etcd_restore_copies_left', values: '1x299 0x5'}
    alert_rule_test:
      - {alertname: EtcdRestoreCopyLeft, eval_time: 23h}
      - alertname: EtcdRestoreCopyLeft
        eval_time: 24h1m
        exp_alerts:
          - exp_labels: {severity: warning, service: cozy-etcd, exported_instance: etcd-controller}
            exp_annotations:
              summary: A staged snapshot with all data of a tenant was left in the object store
              runbook_url: https://github.com/cozy-etcd/cozy-etcd/blob/main/docs/reference/alerts.md#etcdrestorecopyleft
      - {alertname: EtcdRestoreCopyLeft, eval_time: 25h1m}
