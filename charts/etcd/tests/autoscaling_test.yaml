suite: Autoscaling
templates: [autoscaler.yaml, gitops.yaml, checks.yaml]
release: {name: etcd, namespace: tenant-a, upgrade: true}
set: {gitops: {enabled: true}}
tests:
  - it: is off by default
    asserts:
      - {hasDocuments: {count: 0}, template: autoscaler.yaml}
      - {notExists: {path: 'metadata.annotations["cozy-etcd.io/autoscaling"]'}, template: gitops.yaml}
  - it: renders the enabled sections, and names them on the Etcd
    set: {autoscaling: {enabled: true, storage: {threshold: 70%, maxSize: 30 GiB}, compute: {enabled: false}}}
    asserts:
      - equal: {path: spec, value: {etcdRef: {name: etcd}, storage: {maxSize: 30Gi, maxQuota: 8Gi, threshold: 70, step: 50}}}
        template: autoscaler.yaml
      - {equal: {path: 'metadata.annotations["cozy-etcd.io/autoscaling"]', value: storage}, template: gitops.yaml}
  - it: has defaults for the values of an older release
    set: {autoscaling: {enabled: true, storage: null, compute: null}}
    asserts:
      - {equal: {path: spec.compute, value: {maxMemory: 4Gi, threshold: 80, step: 50, cooldown: 10m}}, template: autoscaler.yaml}
  - it: requires GitOps mode
    set: {gitops: {enabled: false}, autoscaling: {enabled: true}}
    asserts:
      - {failedTemplate: {errorPattern: 'autoscaling.enabled: true requires gitops.enabled'}, template: checks.yaml}
  - it: requires that the EtcdCluster has left the release
    set: {gitops: {handOver: true}, autoscaling: {enabled: true}}
    asserts:
      - {failedTemplate: {errorPattern: the EtcdCluster is still part of the release}, template: checks.yaml}
  - it: refuses compute beside a VerticalPodAutoscaler
    set: {platform: {verticalPodAutoscaler: true}, autoscaling: {enabled: true}}
    asserts:
      - {failedTemplate: {errorPattern: platform.verticalPodAutoscaler already manages}, template: checks.yaml}
  - it: refuses a maximum below the value
    set: {size: 50Gi, autoscaling: {enabled: true}}
    asserts:
      - {failedTemplate: {errorPattern: 'autoscaling.storage.maxSize: 20Gi is less than size'}, template: checks.yaml}
  - it: renders the committed values for a grown cluster
    set: {autoscaling: {enabled: true}}
    kubernetesProvider: &grown
      scheme:
        v1/Secret: {gvr: {version: v1, resource: secrets}, namespaced: true}
        etcd-operator.cozystack.io/v1alpha2/EtcdCluster: {gvr: {group: etcd-operator.cozystack.io, version: v1alpha2, resource: etcdclusters}, namespaced: true}
        cert-manager.io/v1/Certificate: {gvr: {group: cert-manager.io, version: v1, resource: certificates}, namespaced: true}
        kamaji.clastix.io/v1alpha1/DataStore: {gvr: {group: kamaji.clastix.io, version: v1alpha1, resource: datastores}, namespaced: false}
      objects:
        - apiVersion: etcd-operator.cozystack.io/v1alpha2
          kind: EtcdCluster
          metadata:
            name: etcd
            namespace: tenant-a
            annotations:
              helm.sh/resource-policy: keep
              argocd.argoproj.io/compare-options: IgnoreExtraneous
              cozy-etcd.io/wrapper: Automatic
              cozy-etcd.io/overridden: '{"quota":"3758096384","size":"4294967296"}'
          spec:
            storage: {size: 11Gi}
            options: {quotaBackendBytes: 5637144576.0}
            tls: {client: {serverSecretRef: {name: etcd-server-tls}, operatorClientSecretRef: {name: etcd-client-tls}}, peer: {secretRef: {name: etcd-peer-tls}}}
    asserts: &unchanged
      - {notFailedTemplate: {}, template: checks.yaml}
      - {equal: {path: spec.storage.size, value: 4Gi}, template: gitops.yaml}
      - {equal: {path: spec.options.quotaBackendBytes, value: 3758096384}, template: gitops.yaml}
  - it: renders the same after autoscaling is turned off
    kubernetesProvider: *grown
    asserts: *unchanged
  - it: then leaves a new size below the grown one for the controller to refuse
    set: {size: 5Gi}
    kubernetesProvider: *grown
    asserts:
      - {equal: {path: spec.storage.size, value: 5Gi}, template: gitops.yaml}
  - it: refuses to take the grown EtcdCluster back
    set: {gitops: {enabled: false}}
    kubernetesProvider: *grown
    asserts:
      - {failedTemplate: {errorPattern: has values of an autoscaler}, template: checks.yaml}
