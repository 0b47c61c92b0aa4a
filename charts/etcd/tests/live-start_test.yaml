suite: A cluster whose bootstrap failed
templates: [checks.yaml]
release: {name: etcd, namespace: tenant-a, upgrade: true}
tests:
  - it: rejects the upgrade, which would have no effect
    kubernetesProvider:
      scheme: &scheme
        v1/Secret: {gvr: {version: v1, resource: secrets}, namespaced: true}
        etcd-operator.cozystack.io/v1alpha2/EtcdCluster: {gvr: {group: etcd-operator.cozystack.io, version: v1alpha2, resource: etcdclusters}, namespaced: true}
        etcd-operator.cozystack.io/v1alpha2/EtcdMember: {gvr: {group: etcd-operator.cozystack.io, version: v1alpha2, resource: etcdmembers}, namespaced: true}
        cert-manager.io/v1/Certificate: {gvr: {group: cert-manager.io, version: v1, resource: certificates}, namespaced: true}
        kamaji.clastix.io/v1alpha1/DataStore: {gvr: {group: kamaji.clastix.io, version: v1alpha1, resource: datastores}, namespaced: false}
      objects:
        - apiVersion: etcd-operator.cozystack.io/v1alpha2
          kind: EtcdCluster
          metadata: {name: etcd, namespace: tenant-a}
          spec: {storage: {size: 4Gi, storageClassName: no-such}}
          status: &failed {conditions: [{type: Available, status: "False", reason: BootstrapFailed}, {type: Progressing, status: "False", reason: BootstrapFailed}]}
        - apiVersion: etcd-operator.cozystack.io/v1alpha2
          kind: EtcdMember
          metadata: {name: etcd-x7k2p, namespace: tenant-a}
          spec: {clusterName: etcd}
          status: {conditions: [{type: Ready, status: "False", reason: PodNotReady}]}
    asserts:
      - failedTemplate: {errorPattern: 'EtcdCluster "etcd" did not start in time, .* then kubectl -n tenant-a delete etcdcluster etcd, and try again'}
  - it: accepts a cluster whose first member started late, because it may hold data
    kubernetesProvider:
      scheme: *scheme
      objects:
        - apiVersion: etcd-operator.cozystack.io/v1alpha2
          kind: EtcdCluster
          metadata: {name: etcd, namespace: tenant-a}
          spec:
            storage: {size: 4Gi}
            tls: {client: {serverSecretRef: {name: etcd-server-tls}, operatorClientSecretRef: {name: etcd-client-tls}}, peer: {secretRef: {name: etcd-peer-tls}}}
          status: *failed
        - apiVersion: etcd-operator.cozystack.io/v1alpha2
          kind: EtcdMember
          metadata: {name: etcd-x7k2p, namespace: tenant-a}
          spec: {clusterName: etcd}
          status: {conditions: [{type: Ready, status: "True", reason: PodReady}]}
    asserts:
      - notFailedTemplate: {}
  - it: leaves a restored cluster to its RestoreJob
    kubernetesProvider:
      scheme: *scheme
      objects:
        - apiVersion: etcd-operator.cozystack.io/v1alpha2
          kind: EtcdCluster
          metadata: {name: etcd, namespace: tenant-a}
          spec: &spec
            storage: {size: 4Gi}
            bootstrap: {restore: {source: {s3: {key: a.db}}}}
            tls: {client: {serverSecretRef: {name: etcd-server-tls}, operatorClientSecretRef: {name: etcd-client-tls}}, peer: {secretRef: {name: etcd-peer-tls}}}
          status: *failed
    asserts:
      - notFailedTemplate: {}
  - it: accepts a cluster that is still bootstrapping
    kubernetesProvider:
      scheme: *scheme
      objects:
        - apiVersion: etcd-operator.cozystack.io/v1alpha2
          kind: EtcdCluster
          metadata: {name: etcd, namespace: tenant-a}
          spec: *spec
          status: {conditions: [{type: Available, status: "False", reason: WaitingForSeed}]}
    asserts:
      - notFailedTemplate: {}
