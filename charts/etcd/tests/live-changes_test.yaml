suite: Change policy of a running cluster
release: {name: etcd, namespace: tenant-a, upgrade: true}
templates: [etcdcluster.yaml]
tests:
  - it: stays Manual for a cluster that an older or different chart created
    kubernetesProvider:
      scheme: &scheme
        v1/Secret: {gvr: {version: v1, resource: secrets}, namespaced: true}
        etcd-operator.cozystack.io/v1alpha2/EtcdCluster: {gvr: {group: etcd-operator.cozystack.io, version: v1alpha2, resource: etcdclusters}, namespaced: true}
        cert-manager.io/v1/Certificate: {gvr: {group: cert-manager.io, version: v1, resource: certificates}, namespaced: true}
        kamaji.clastix.io/v1alpha1/DataStore: {gvr: {group: kamaji.clastix.io, version: v1alpha1, resource: datastores}, namespaced: false}
      objects:
        - {apiVersion: etcd-operator.cozystack.io/v1alpha2, kind: EtcdCluster, metadata: {name: etcd, namespace: tenant-a}, spec: {}}
    asserts:
      - notExists: {path: 'metadata.annotations["cozy-etcd.io/changes"]'}
  - it: becomes Automatic if the values say so
    set: {changes: Automatic}
    kubernetesProvider:
      scheme: *scheme
      objects:
        - {apiVersion: etcd-operator.cozystack.io/v1alpha2, kind: EtcdCluster, metadata: {name: etcd, namespace: tenant-a}, spec: {}}
    asserts:
      - equal: {path: 'metadata.annotations["cozy-etcd.io/changes"]', value: Automatic}
  - it: stays Automatic if it was before
    kubernetesProvider:
      scheme: *scheme
      objects:
        - {apiVersion: etcd-operator.cozystack.io/v1alpha2, kind: EtcdCluster, metadata: {name: etcd, namespace: tenant-a, annotations: {cozy-etcd.io/changes: Automatic}}, spec: {}}
    asserts:
      - equal: {path: 'metadata.annotations["cozy-etcd.io/changes"]', value: Automatic}
