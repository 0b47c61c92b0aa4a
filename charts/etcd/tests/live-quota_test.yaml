suite: Quota of a running cluster
release: {name: etcd, namespace: tenant-a, upgrade: true}
templates: [etcdcluster.yaml, NOTES.txt]
tests:
  - it: keeps and reports a larger quota, such as the 95% that Cozystack's chart and older releases set
    kubernetesProvider:
      scheme: &scheme
        v1/Secret: {gvr: {version: v1, resource: secrets}, namespaced: true}
        etcd-operator.cozystack.io/v1alpha2/EtcdCluster: {gvr: {group: etcd-operator.cozystack.io, version: v1alpha2, resource: etcdclusters}, namespaced: true}
        cert-manager.io/v1/Certificate: {gvr: {group: cert-manager.io, version: v1, resource: certificates}, namespaced: true}
        kamaji.clastix.io/v1alpha1/DataStore: {gvr: {group: kamaji.clastix.io, version: v1alpha1, resource: datastores}, namespaced: false}
      objects: &existing
        - {apiVersion: etcd-operator.cozystack.io/v1alpha2, kind: EtcdCluster, metadata: {name: etcd, namespace: tenant-a}, spec: {options: {quotaBackendBytes: 4080218931.0}}}
    asserts:
      - equal: {path: spec.options.quotaBackendBytes, value: 4080218931}
        template: etcdcluster.yaml
      - matchRegexRaw: {pattern: 'NOTE The quota stays at the 4080218931 bytes .* size 4Gi is 3355443200'}
        template: NOTES.txt
  - it: keeps the default quota of an earlier release
    kubernetesProvider:
      scheme: *scheme
      objects:
        - {apiVersion: etcd-operator.cozystack.io/v1alpha2, kind: EtcdCluster, metadata: {name: etcd, namespace: tenant-a}, spec: {storage: {size: 4Gi}, options: {quotaBackendBytes: 3758096384.0}}}
    asserts:
      - equal: {path: spec.options.quotaBackendBytes, value: 3758096384}
        template: etcdcluster.yaml
  - it: keeps a quota above 8 GiB
    set: {size: 20Gi}
    kubernetesProvider:
      scheme: *scheme
      objects:
        - {apiVersion: etcd-operator.cozystack.io/v1alpha2, kind: EtcdCluster, metadata: {name: etcd, namespace: tenant-a}, spec: {options: {quotaBackendBytes: 20401094656.0}}}
    asserts:
      - equal: {path: spec.options.quotaBackendBytes, value: 20401094656}
        template: etcdcluster.yaml
  - it: raises the quota when the volume grows
    set: {size: 8Gi}
    kubernetesProvider: {scheme: *scheme, objects: *existing}
    asserts:
      - equal: {path: spec.options.quotaBackendBytes, value: 7314866176}
        template: etcdcluster.yaml
      - notMatchRegexRaw: {pattern: The quota stays}
        template: NOTES.txt
  - it: prefers an explicit quota
    set: {quotaBackendBytes: 3355443200}
    kubernetesProvider: {scheme: *scheme, objects: *existing}
    asserts:
      - equal: {path: spec.options.quotaBackendBytes, value: 3355443200}
        template: etcdcluster.yaml
      - notMatchRegexRaw: {pattern: The quota stays}
        template: NOTES.txt
  - it: derives the quota if the running cluster's is zero or unset
    kubernetesProvider:
      scheme: *scheme
      objects:
        - {apiVersion: etcd-operator.cozystack.io/v1alpha2, kind: EtcdCluster, metadata: {name: etcd, namespace: tenant-a}, spec: {options: {quotaBackendBytes: 0.0}}}
        - {apiVersion: etcd-operator.cozystack.io/v1alpha2, kind: EtcdCluster, metadata: {name: etcd, namespace: tenant-b}, spec: {}}
    asserts:
      - equal: {path: spec.options.quotaBackendBytes, value: 3355443200}
        template: etcdcluster.yaml
