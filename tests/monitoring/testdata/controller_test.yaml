# Unit tests for promtool. alerts_test.go renders the rule file from the chart.
rule_files: [etcd-controller.yaml]
evaluation_interval: 1m
tests:
  - name: lasting errors of any of our controllers alert, and those of other operators do not
    interval: 1m
    input_series:
      - {series: cozy_etcd_leader_since_timestamp_seconds, values: '-3600x400'} # it started before the test
      - {series: 'leader_election_master_status{name="etcd-controller.cozy-etcd.io", job="ours", instance="a"}', values: '1x80'}
      - {series: 'controller_runtime_reconcile_errors_total{controller="rollout", job="ours", instance="a"}', values: '0+1x40 40x40'}
      - {series: 'controller_runtime_reconcile_errors_total{controller="added-later", job="ours", instance="a"}', values: '0+1x40 40x40'}
      - {series: 'controller_runtime_reconcile_errors_total{controller="one-burst", job="ours", instance="a"}', values: '0 0 9x78'}
      - {series: 'controller_runtime_reconcile_errors_total{controller="plan", job="ours", instance="a"}', values: '0x80'}
      - {series: 'leader_election_master_status{name="other", job="other", instance="b"}', values: '1x80'}
      - {series: 'controller_runtime_reconcile_errors_total{controller="plan", job="other", instance="b"}', values: '0+1x80'}
      - {series: 'leader_election_master_status{name="other", job="ours", instance="c"}', values: '1x80'}
      - {series: 'controller_runtime_reconcile_errors_total{controller="in-the-same-job", job="ours", instance="c"}', values: '0+1x80'}
    alert_rule_test:
      - {alertname: EtcdControllerErrors, eval_time: 29m}
      - alertname: EtcdControllerErrors
        eval_time: 35m
        exp_alerts:
          - exp_labels: {severity: warning, controller: rollout, service: cozy-etcd, exported_instance: rollout}
            exp_annotations:
              summary: Reconciles of the etcd-controller's rollout controller have been failing for 30 minutes
              runbook_url: https://github.com/cozy-etcd/cozy-etcd/blob/main/docs/reference/alerts.md#etcdcontrollererrors
          - exp_labels: {severity: warning, controller: added-later, service: cozy-etcd, exported_instance: added-later}
            exp_annotations:
              summary: Reconciles of the etcd-controller's added-later controller have been failing for 30 minutes
              runbook_url: https://github.com/cozy-etcd/cozy-etcd/blob/main/docs/reference/alerts.md#etcdcontrollererrors
      - {alertname: EtcdControllerErrors, eval_time: 60m}

  - name: standby replicas alone alert
    interval: 1m
    input_series:
      - {series: 'leader_election_master_status{name="etcd-controller.cozy-etcd.io", job="ours", instance="a"}', values: '1x19 stale'}
      - {series: 'leader_election_master_status{name="etcd-controller.cozy-etcd.io", job="ours", instance="b"}', values: '0x39 1x10'}
      - {series: 'cozy_etcd_leader_since_timestamp_seconds{instance="a"}', values: '-3600x19 stale'}
      - {series: 'cozy_etcd_leader_since_timestamp_seconds{instance="b"}', values: '_x40 2400x10'}
      - {series: 'up{job="ours", instance="b"}', values: '1x50'}
      - {series: 'leader_election_master_status{name="other", job="other", instance="c"}', values: '1x50'}
    alert_rule_test:
      - {alertname: EtcdControllerAbsent, eval_time: 25m}
      - alertname: EtcdControllerAbsent
        eval_time: 31m
        exp_alerts:
          - exp_labels: {severity: critical, service: cozy-etcd, exported_instance: etcd-controller}
            exp_annotations:
              summary: No replica of the etcd-controller is the leader, so no backup, restore or rolling update runs
              runbook_url: https://github.com/cozy-etcd/cozy-etcd/blob/main/docs/reference/alerts.md#etcdcontrollerabsent
      - {alertname: EtcdControllerAbsent, eval_time: 44m}

  - name: a controller that leads only briefly between its crashes alerts
    interval: 1m
    input_series:
      - {series: 'leader_election_master_status{name="etcd-controller.cozy-etcd.io"}', values: '1 stale _x4 1 stale _x4 1 stale _x4 1'}
      - {series: 'cozy_etcd_leader_since_timestamp_seconds', values: '0 stale _x4 360 stale _x4 720 stale _x4 1080'}
      - {series: 'up{job="other"}', values: '1x20'}
    promql_expr_test:
      - {expr: 'count(ALERTS{alertname="EtcdControllerAbsent", alertstate="firing"})', eval_time: 11m, exp_samples: [{value: 1}]}
      - {expr: 'count(ALERTS{alertname="EtcdControllerAbsent", alertstate="firing"})', eval_time: 18m, exp_samples: [{value: 1}]}

  - name: all rules are silent in a store that does not know of the controller
    interval: 1m
    input_series:
      - {series: 'leader_election_master_status{name="other", job="other", instance="c"}', values: '1x20'}
      - {series: 'up{job="other"}', values: '1x20'}
    promql_expr_test:
      - {expr: ALERTS, eval_time: 20m, exp_samples: []}

  - name: a controller that has disappeared alerts
    interval: 1m
    input_series:
      - {series: 'leader_election_master_status{name="etcd-controller.cozy-etcd.io", job="ours", instance="a"}', values: '1x5 stale'}
      - {series: 'up{job="other"}', values: '1x120'}
    promql_expr_test:
      - {expr: 'count(ALERTS{alertname="EtcdControllerAbsent", alertstate="firing"})', eval_time: 2h, exp_samples: [{value: 1}]}

  - name: a controller that was never scraped alerts if the store knows its Deployment
    interval: 1m
    input_series:
      - {series: 'kube_deployment_spec_replicas{namespace="platform", deployment="etcd-controller"}', values: '0x20'}
      - {series: 'up{job="kube-state-metrics"}', values: '1x20'}
    promql_expr_test:
      - {expr: 'count(ALERTS{alertname="EtcdControllerAbsent", alertstate="firing"})', eval_time: 20m, exp_samples: [{value: 1}]}

  - name: an unready Pod in the release's namespace alerts, unless it was evicted
    interval: 1m
    input_series:
      - {series: 'kube_pod_status_ready{namespace="platform", pod="etcd-controller-1", condition="true"}', values: '0x19 1x5'}
      - {series: 'kube_deployment_spec_replicas{namespace="platform", deployment="etcd-controller"}', values: '2x25'}
      - {series: 'kube_pod_status_ready{namespace="platform", pod="etcd-controller-evicted", condition="true"}', values: '0x25'}
      - {series: 'kube_pod_status_phase{namespace="platform", pod="etcd-controller-evicted", phase="Failed"}', values: '1x25'}
      - {series: 'kube_pod_status_ready{namespace="platform", pod="other-1", condition="true"}', values: '0x25'}
      - {series: 'kube_pod_status_ready{namespace="other", pod="etcd-controller-1", condition="true"}', values: '0x25'}
    alert_rule_test:
      - {alertname: EtcdControllerNotReady, eval_time: 14m}
      - alertname: EtcdControllerNotReady
        eval_time: 16m
        exp_alerts:
          - exp_labels: {severity: warning, namespace: platform, pod: etcd-controller-1,
              service: cozy-etcd, exported_instance: platform/etcd-controller-1}
            exp_annotations:
              summary: Pod platform/etcd-controller-1 of the etcd-controller is not ready
              runbook_url: https://github.com/cozy-etcd/cozy-etcd/blob/main/docs/reference/alerts.md#etcdcontrollernotready
      - {alertname: EtcdControllerNotReady, eval_time: 21m}
