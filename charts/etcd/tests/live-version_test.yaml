suite: Version changes are checked against the running members
templates: [checks.yaml]
release: {name: etcd, namespace: tenant-a, upgrade: true}
kubernetesProvider:
  scheme:
    v1/Secret: {gvr: {version: v1, resource: secrets}, namespaced: true}
    etcd-operator.cozystack.io/v1alpha2/EtcdCluster: {gvr: {group: etcd-operator.cozystack.io, version: v1alpha2, resource: etcdclusters}, namespaced: true}
    etcd-operator.cozystack.io/v1alpha2/EtcdMember: {gvr: {group: etcd-operator.cozystack.io, version: v1alpha2, resource: etcdmembers}, namespaced: true}
    cert-manager.io/v1/Certificate: {gvr: {group: cert-manager.io, version: v1, resource: certificates}, namespaced: true}
    kamaji.clastix.io/v1alpha1/DataStore: {gvr: {group: kamaji.clastix.io, version: v1alpha1, resource: datastores}, namespaced: false}
  objects:
    - {apiVersion: etcd-operator.cozystack.io/v1alpha2, kind: EtcdCluster, metadata: {name: etcd, namespace: tenant-a}, spec: {version: 3.6.11, storage: {size: 4Gi}, tls: {client: {serverSecretRef: {name: etcd-server-tls}, operatorClientSecretRef: {name: etcd-client-tls}}, peer: {secretRef: {name: etcd-peer-tls}}}}}
    - {apiVersion: etcd-operator.cozystack.io/v1alpha2, kind: EtcdMember, metadata: {name: etcd-a, namespace: tenant-a}, spec: {clusterName: etcd, version: 3.6.11}}
    - {apiVersion: etcd-operator.cozystack.io/v1alpha2, kind: EtcdMember, metadata: {name: etcd-b, namespace: tenant-a}, spec: {clusterName: etcd, version: 3.6.11}, status: {version: 3.6.10}}
    - {apiVersion: etcd-operator.cozystack.io/v1alpha2, kind: EtcdMember, metadata: {name: foreign, namespace: tenant-a}, spec: {clusterName: other, version: 3.4.0}}
tests:
  - it: rejects an older minor version
    set: {version: 3.5.26}
    asserts:
      - failedTemplate: {errorPattern: 'version: members run 3.6.10, these values give 3.5.26, and etcd does not start on data of a newer minor; revert to 3.6'}
  - it: accepts an older patch version
    set: {version: 3.6.9}
    asserts:
      - notFailedTemplate: {}
  - it: rejects 3.7 while a member runs a version before 3.6.11
    set: {version: 3.7.0}
    asserts:
      - failedTemplate: {errorPattern: 'members run 3.6.10, these values give 3.7.0, and etcd 3.7 requires 3.6.11 or later on every member'}
  - it: rejects skipping a minor version
    set: {version: 3.8.0}
    asserts:
      - failedTemplate: {errorPattern: 'these values give 3.8.0, and etcd upgrades one minor version at a time; upgrade to 3.7 first'}
---
suite: Version changes during an incomplete upgrade
templates: [checks.yaml]
release: {name: etcd, namespace: tenant-a, upgrade: true}
kubernetesProvider:
  scheme:
    v1/Secret: {gvr: {version: v1, resource: secrets}, namespaced: true}
    etcd-operator.cozystack.io/v1alpha2/EtcdCluster: {gvr: {group: etcd-operator.cozystack.io, version: v1alpha2, resource: etcdclusters}, namespaced: true}
    etcd-operator.cozystack.io/v1alpha2/EtcdMember: {gvr: {group: etcd-operator.cozystack.io, version: v1alpha2, resource: etcdmembers}, namespaced: true}
    cert-manager.io/v1/Certificate: {gvr: {group: cert-manager.io, version: v1, resource: certificates}, namespaced: true}
    kamaji.clastix.io/v1alpha1/DataStore: {gvr: {group: kamaji.clastix.io, version: v1alpha1, resource: datastores}, namespaced: false}
  objects:
    - {apiVersion: etcd-operator.cozystack.io/v1alpha2, kind: EtcdCluster, metadata: {name: etcd, namespace: tenant-a}, spec: {version: 3.6.11, storage: {size: 4Gi}, tls: {client: {serverSecretRef: {name: etcd-server-tls}, operatorClientSecretRef: {name: etcd-client-tls}}, peer: {secretRef: {name: etcd-peer-tls}}}}}
    - {apiVersion: etcd-operator.cozystack.io/v1alpha2, kind: EtcdMember, metadata: {name: etcd-a, namespace: tenant-a}, spec: {clusterName: etcd, version: 3.6.11}, status: {version: 3.6.11}}
    - {apiVersion: etcd-operator.cozystack.io/v1alpha2, kind: EtcdMember, metadata: {name: etcd-b, namespace: tenant-a}, spec: {clusterName: etcd, version: 3.6.11}, status: {version: 3.5.26}}
tests:
  - it: accepts a rollback
    set: {version: 3.5.26}
    asserts:
      - notFailedTemplate: {}
  - it: rejects a further upgrade
    set: {version: 3.7.0}
    asserts:
      - failedTemplate: {errorPattern: 'members run 3.5.26, these values give 3.7.0'}
  - it: accepts the unchanged version
    set: {version: 3.6.11}
    asserts:
      - notFailedTemplate: {}
---
suite: Upgrades that need an intermediate version
templates: [checks.yaml]
release: {name: etcd, namespace: tenant-a, upgrade: true}
kubernetesProvider:
  scheme:
    v1/Secret: {gvr: {version: v1, resource: secrets}, namespaced: true}
    etcd-operator.cozystack.io/v1alpha2/EtcdCluster: {gvr: {group: etcd-operator.cozystack.io, version: v1alpha2, resource: etcdclusters}, namespaced: true}
    etcd-operator.cozystack.io/v1alpha2/EtcdMember: {gvr: {group: etcd-operator.cozystack.io, version: v1alpha2, resource: etcdmembers}, namespaced: true}
    cert-manager.io/v1/Certificate: {gvr: {group: cert-manager.io, version: v1, resource: certificates}, namespaced: true}
    kamaji.clastix.io/v1alpha1/DataStore: {gvr: {group: kamaji.clastix.io, version: v1alpha1, resource: datastores}, namespaced: false}
  objects:
    - {apiVersion: etcd-operator.cozystack.io/v1alpha2, kind: EtcdCluster, metadata: {name: etcd, namespace: tenant-a}, spec: {version: 3.5.12, storage: {size: 4Gi}, tls: {client: {serverSecretRef: {name: etcd-server-tls}, operatorClientSecretRef: {name: etcd-client-tls}}, peer: {secretRef: {name: etcd-peer-tls}}}}}
    - {apiVersion: etcd-operator.cozystack.io/v1alpha2, kind: EtcdMember, metadata: {name: etcd-a, namespace: tenant-a}, spec: {clusterName: etcd, version: 3.5.26}}
    - {apiVersion: etcd-operator.cozystack.io/v1alpha2, kind: EtcdMember, metadata: {name: etcd-b, namespace: tenant-a}, spec: {clusterName: etcd, version: 3.5.9}}
tests:
  - it: rejects 3.6 until every member runs 3.5.26
    set: {version: 3.6.11}
    asserts:
      - failedTemplate: {errorPattern: 'members run 3.5.9, these values give 3.6.11, and from 3.5 before 3.5.26.*upgrade to 3.5.26 or a later 3.5 first'}
  - it: accepts the intermediate version
    set: {version: 3.5.26}
    asserts:
      - notFailedTemplate: {}
