suite: Cozystack dashboard and monitoring
release: {name: etcd, namespace: tenant-a-b}
capabilities:
  apiVersions: [cozystack.io/v1alpha1/WorkloadMonitor, operator.victoriametrics.com/v1beta1/VMPodScrape, monitoring.coreos.com/v1/PrometheusRule, autoscaling.k8s.io/v1/VerticalPodAutoscaler]
tests:
  - it: renders a WorkloadMonitor that counts members, with the name that the dashboard expects
    template: workloadmonitor.yaml
    asserts:
      - containsDocument: {apiVersion: cozystack.io/v1alpha1, kind: WorkloadMonitor, name: etcd, namespace: tenant-a-b}
      - equal: {path: spec.replicas, value: 3}
      - equal: {path: spec.minReplicas, value: 2}
      - equal: {path: 'spec.selector["app.kubernetes.io/managed-by"]', value: etcd-operator}
  - it: requires no members of a cluster that is scaled to zero
    template: workloadmonitor.yaml
    set: {replicas: 0}
    asserts:
      - equal: {path: spec.minReplicas, value: 0}
  - it: grants dashboard access to the tenant and its parent tenants
    template: dashboard.yaml
    documentIndex: 1
    asserts:
      - equal:
          path: subjects
          value:
            - {kind: ServiceAccount, name: tenant-a, namespace: tenant-a}
            - {apiGroup: rbac.authorization.k8s.io, kind: Group, name: tenant-a-super-admin}
            - {kind: ServiceAccount, name: tenant-a-b, namespace: tenant-a-b}
            - {apiGroup: rbac.authorization.k8s.io, kind: Group, name: tenant-a-b-super-admin}
            - {kind: ServiceAccount, name: tenant-root, namespace: tenant-root}
            - {apiGroup: rbac.authorization.k8s.io, kind: Group, name: tenant-root-super-admin}
  - it: lists tenant-root only once
    template: dashboard.yaml
    release: {name: etcd, namespace: tenant-root}
    documentIndex: 1
    asserts:
      - lengthEqual: {path: subjects, count: 2}
  - it: grants no access in a namespace that is not a tenant
    template: dashboard.yaml
    release: {name: etcd, namespace: etcd}
    asserts:
      - hasDocuments: {count: 0}
  - it: renders the scrape with the name that the alert rules use
    template: podscrape.yaml
    asserts:
      - equal: {path: metadata.name, value: etcd-pod-scrape}
      - equal: {path: "spec.podMetricsEndpoints[0].port", value: metrics}
  - it: derives alert thresholds from the number of replicas
    template: alerts.yaml
    set: {replicas: 5}
    asserts:
      - matchRegex: {path: "spec.groups[0].rules[0].expr", pattern: 'sum\(up\{job="tenant-a-b/etcd-pod-scrape"\}\).* < 3\)'}
      - matchRegex: {path: "spec.groups[0].rules[1].expr", pattern: 'sum\(up\{job="tenant-a-b/etcd-pod-scrape"\}\).* < 5\)'}
      - equal: {path: "spec.groups[0].rules[3].annotations.summary", value: "etcd of tenant-a-b: member {{ $labels.pod }} has no leader, but others have"}
  - it: omits alert rules for a cluster that is scaled to zero
    template: alerts.yaml
    set: {replicas: 0}
    asserts:
      - hasDocuments: {count: 0}
  - it: omits alert rules without the scrape
    template: alerts.yaml
    set: {platform: {scrape: false}}
    asserts:
      - hasDocuments: {count: 0}
  - it: omits the VerticalPodAutoscaler by default
    template: verticalpodautoscaler.yaml
    asserts:
      - hasDocuments: {count: 0}
  - it: renders a VerticalPodAutoscaler that never evicts
    template: verticalpodautoscaler.yaml
    set: {platform: {verticalPodAutoscaler: true}}
    asserts:
      - equal: {path: spec.updatePolicy.updateMode, value: Initial}
      - equal: {path: "spec.resourcePolicy.containerPolicies[0].minAllowed", value: {cpu: 25m, memory: 256Mi}}
