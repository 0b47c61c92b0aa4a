# The controller and its BackupClass as a Cozystack package. A release has this file as cozystack-package.yaml, with its registry and
# version filled in. Apply dedicated-bucket.yaml, and create its Secret, first. See docs/guides/cozystack.md.
apiVersion: source.toolkit.fluxcd.io/v1
kind: OCIRepository
metadata:
  name: cozy-etcd
  namespace: cozy-system
spec:
  interval: 1h
  url: oci://REGISTRY/charts/etcd-controller
  insecure: false # true for a registry without TLS
  ref:
    tag: VERSION # with _ for +. The chart pins its image by digest
  layerSelector:
    mediaType: application/vnd.cncf.helm.chart.content.v1.tar+gzip
    operation: extract
---
apiVersion: cozystack.io/v1alpha1
kind: PackageSource
metadata:
  name: cozy-etcd.controller
  annotations:
    # The chart needs none of the platform's values, and its schema rejects unknown ones.
    operator.cozystack.io/skip-cozystack-values: "true"
spec:
  sourceRef:
    kind: OCIRepository
    name: cozy-etcd
    namespace: cozy-system
    path: /
  variants:
    - name: default
      dependsOn:
        - cozystack.etcd-operator
        - cozystack.backup-controller # the backup CRDs, and Plans
        - cozystack.backupstrategy-controller # the CRD of strategies
        - cozystack.prometheus-operator-crds # ServiceMonitor and PrometheusRule
        - cozystack.grafana-operator # GrafanaDashboard
      components:
        - name: etcd-controller
          path: etcd-controller
          install:
            namespace: cozy-etcd-system
            releaseName: etcd-controller
---
apiVersion: cozystack.io/v1alpha1
kind: Package
metadata:
  name: cozy-etcd.controller
spec:
  variant: default
  components:
    etcd-controller:
      values:
        crds:
          install: false # Cozystack installs them
        controller:
          plans: false # Cozystack's backup-controller creates the BackupJobs of Plans
          operatorDeployment: cozy-etcd-operator/etcd-operator-controller-manager # no restore deletes an etcd while it is down
          defaultPlanClass: cozy-etcd # each etcd that a control plane uses gets a Plan, unless it has one
        backupClass:
          enabled: true
          strategy: etcd-dedicated # from dedicated-bucket.yaml
          parameters:
            changeLog.enabled: "true"
            retention.maxAge: 14d
        serviceMonitor:
          enabled: true
        prometheusRule:
          enabled: true
        dashboards:
          grafanaOperator: true
          namespace: tenant-root # only its Grafana has the controller's metrics
