# Unit tests for promtool. alerts_test.go renders the rule file from the chart.
rule_files: [etcd-controller.yaml]
evaluation_interval: 1m
tests:
  - name: a failed request alerts until it is resolved, across a gap and a change of the leader
    interval: 1m
    input_series:
      - &leader {series: cozy_etcd_leader_since_timestamp_seconds, values: '-3600x400'} # it started before the test
      - series: >-
          cozy_etcd_opsrequest_failed{namespace="a", application="etcd", type="UpdateVersion", request="up", reason="MemberNotBack",
          pod="old"}
        values: '1x9 stale'
      - series: >-
          cozy_etcd_opsrequest_failed{namespace="a", application="etcd", type="UpdateVersion", request="up", reason="MemberNotBack",
          pod="new"}
        values: '_x11 1x9 stale'
    alert_rule_test:
      - {alertname: EtcdOpsRequestFailed, eval_time: 4m}
      - alertname: EtcdOpsRequestFailed
        eval_time: 12m
        exp_alerts:
          - exp_labels: {severity: warning, namespace: a, application: etcd, type: UpdateVersion, request: up, reason: MemberNotBack,
              service: cozy-etcd, exported_instance: a/etcd/UpdateVersion/up/MemberNotBack}
            exp_annotations:
              summary: "EtcdOpsRequest a/up (UpdateVersion) failed: MemberNotBack"
              runbook_url: https://github.com/cozy-etcd/cozy-etcd/blob/main/docs/reference/alerts.md#etcdopsrequestfailed
      - {alertname: EtcdOpsRequestFailed, eval_time: 24m}

  - name: a denial that is lifted at once does not alert
    interval: 1m
    input_series:
      - *leader
      - series: >-
          cozy_etcd_opsrequest_failed{namespace="a", application="etcd", type="UpdateVersion", request="up", reason="OthersNotHealthy"}
        values: '1 stale'
    alert_rule_test:
      - {alertname: EtcdOpsRequestFailed, eval_time: 2m}
      - {alertname: EtcdOpsRequestFailed, eval_time: 5m}

  - name: a request alerts after an hour without progress, until it continues
    interval: 1m
    input_series:
      - *leader
      - series: 'cozy_etcd_opsrequest_progress_timestamp_seconds{namespace="a", application="etcd", type="UpdateVersion", request="up"}'
        values: '0x69 4200x10'
      - series: 'cozy_etcd_opsrequest_progress_timestamp_seconds{namespace="a", application="etcd", type="UpdateVersion", request="busy"}'
        values: '0+50x80'
    alert_rule_test:
      - {alertname: EtcdOpsRequestStuck, eval_time: 59m}
      - alertname: EtcdOpsRequestStuck
        eval_time: 62m
        exp_alerts:
          - exp_labels: {severity: warning, namespace: a, application: etcd, type: UpdateVersion, request: up,
              service: cozy-etcd, exported_instance: a/etcd/UpdateVersion/up}
            exp_annotations:
              summary: EtcdOpsRequest a/up (UpdateVersion) has made no progress for an hour
              runbook_url: https://github.com/cozy-etcd/cozy-etcd/blob/main/docs/reference/alerts.md#etcdopsrequeststuck
      - {alertname: EtcdOpsRequestStuck, eval_time: 71m}

  - name: a request alerts after a day without approval, and is not stuck when it is approved
    interval: 5m
    input_series:
      - *leader
      - series: 'cozy_etcd_opsrequest_proposed_timestamp_seconds{namespace="a", application="etcd", type="UpdateVersion", request="up"}'
        values: '0x311 stale'
      - series: 'cozy_etcd_opsrequest_progress_timestamp_seconds{namespace="a", application="etcd", type="UpdateVersion", request="up"}'
        values: '_x312 0x10'
    alert_rule_test:
      - {alertname: EtcdOpsRequestAwaitingApproval, eval_time: 24h}
      - alertname: EtcdOpsRequestAwaitingApproval
        eval_time: 25h
        exp_alerts:
          - exp_labels: {severity: warning, namespace: a, application: etcd, type: UpdateVersion, request: up,
              service: cozy-etcd, exported_instance: a/etcd/UpdateVersion/up}
            exp_annotations:
              summary: EtcdOpsRequest a/up (UpdateVersion) has awaited approval for more than a day
              runbook_url: https://github.com/cozy-etcd/cozy-etcd/blob/main/docs/reference/alerts.md#etcdopsrequestawaitingapproval
      - {alertname: EtcdOpsRequestAwaitingApproval, eval_time: 26h1m}
      - {alertname: EtcdOpsRequestStuck, eval_time: 26h30m}

  - name: a failed rollout alerts until a commit corrects it, across a retry
    interval: 1m
    input_series:
      - *leader
      - series: 'cozy_etcd_gitops_status{namespace="a", application="etcd", status="Failed", reason="RequestFailed"}'
        values: '1x9 stale 1x9 stale'
      - {series: 'cozy_etcd_gitops_status{namespace="a", application="etcd", status="Current", reason="Current"}', values: '_x21 1x10'}
      - {series: 'cozy_etcd_gitops_status{namespace="b", application="etcd", status="InProgress", reason="Changing"}', values: '1x30'}
    alert_rule_test:
      - {alertname: EtcdGitOpsFailed, eval_time: 4m}
      - alertname: EtcdGitOpsFailed
        eval_time: 12m
        exp_alerts:
          - exp_labels: {severity: warning, namespace: a, application: etcd, reason: RequestFailed,
              service: cozy-etcd, exported_instance: a/etcd/RequestFailed}
            exp_annotations:
              summary: "The spec of Etcd a/etcd was not rolled out: RequestFailed"
              runbook_url: https://github.com/cozy-etcd/cozy-etcd/blob/main/docs/reference/alerts.md#etcdgitopsfailed
      - {alertname: EtcdGitOpsFailed, eval_time: 24m}

  - name: a rollout alerts after waiting for an hour, unless it waits for a request
    interval: 1m
    input_series:
      - *leader
      - series: 'cozy_etcd_gitops_status{namespace="a", application="etcd", status="InProgress", reason="WaitingForMembers"}'
        values: '1x69 stale'
      - {series: 'cozy_etcd_gitops_status{namespace="b", application="etcd", status="Pending", reason="WaitingForRequest"}', values: '1x80'}
      - {series: 'cozy_etcd_gitops_status{namespace="c", application="etcd", status="Current", reason="Current"}', values: '1x80'}
    alert_rule_test:
      - {alertname: EtcdGitOpsStuck, eval_time: 59m}
      - alertname: EtcdGitOpsStuck
        eval_time: 61m
        exp_alerts:
          - exp_labels: {severity: warning, namespace: a, application: etcd, reason: WaitingForMembers,
              service: cozy-etcd, exported_instance: a/etcd/WaitingForMembers}
            exp_annotations:
              summary: "The rollout of Etcd a/etcd has waited for an hour: WaitingForMembers"
              runbook_url: https://github.com/cozy-etcd/cozy-etcd/blob/main/docs/reference/alerts.md#etcdgitopsstuck
      - {alertname: EtcdGitOpsStuck, eval_time: 71m}
