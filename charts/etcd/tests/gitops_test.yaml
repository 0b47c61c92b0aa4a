suite: An EtcdCluster leaves the release only after it has the keep policy
templates: [etcdcluster.yaml, gitops.yaml, checks.yaml]
release: {name: etcd, namespace: tenant-a, upgrade: true}
set: {gitops: {enabled: true}}
tests:
  - it: adds the keep policy in the first upgrade
    kubernetesProvider:
      scheme: &scheme
        v1/Secret: {gvr: {version: v1, resource: secrets}, namespaced: true}
        etcd-operator.cozystack.io/v1alpha2/EtcdCluster: {gvr: {group: etcd-operator.cozystack.io, version: v1alpha2, resource: etcdclusters}, namespaced: true}
        etcd-operator.cozystack.io/v1alpha2/EtcdMember: {gvr: {group: etcd-operator.cozystack.io, version: v1alpha2, resource: etcdmembers}, namespaced: true}
        gitops.cozy-etcd.io/v1alpha1/Etcd: {gvr: {group: gitops.cozy-etcd.io, version: v1alpha1, resource: etcds}, namespaced: true}
        cert-manager.io/v1/Certificate: {gvr: {group: cert-manager.io, version: v1, resource: certificates}, namespaced: true}
        kamaji.clastix.io/v1alpha1/DataStore: {gvr: {group: kamaji.clastix.io, version: v1alpha1, resource: datastores}, namespaced: false}
      objects:
        - apiVersion: etcd-operator.cozystack.io/v1alpha2
          kind: EtcdCluster
          metadata: {name: etcd, namespace: tenant-a}
          spec: &spec
            storage: {size: 4Gi}
            tls: {client: {serverSecretRef: {name: etcd-server-tls}, operatorClientSecretRef: {name: etcd-client-tls}}, peer: {secretRef: {name: etcd-peer-tls}}}
    asserts:
      - {hasDocuments: {count: 1}, template: gitops.yaml}
      - {equal: {path: 'metadata.annotations["helm.sh/resource-policy"]', value: keep}, template: etcdcluster.yaml}
      - {equal: {path: 'metadata.annotations["argocd.argoproj.io/sync-options"]', value: "Prune=false,Delete=false"}, template: etcdcluster.yaml}
  - it: omits the EtcdCluster in the next upgrade
    kubernetesProvider:
      scheme: *scheme
      objects:
        - apiVersion: etcd-operator.cozystack.io/v1alpha2
          kind: EtcdCluster
          metadata: {name: etcd, namespace: tenant-a, annotations: {helm.sh/resource-policy: keep, argocd.argoproj.io/compare-options: IgnoreExtraneous}}
          spec: *spec
    asserts:
      - {hasDocuments: {count: 1}, template: gitops.yaml}
      - {hasDocuments: {count: 0}, template: etcdcluster.yaml}
      - {equal: {path: 'metadata.annotations["cozy-etcd.io/isolate-control-planes"]', value: "true"}, template: gitops.yaml}
  - it: leaves a StorageClass change to the controller after the handover
    set: {storageClass: fast, gitops: {backupClassName: "2026"}}
    kubernetesProvider: &marked
      scheme: *scheme
      objects:
        - {apiVersion: etcd-operator.cozystack.io/v1alpha2, kind: EtcdMember, metadata: {name: etcd-a, namespace: tenant-a}, spec: {clusterName: etcd}}
        - apiVersion: etcd-operator.cozystack.io/v1alpha2
          kind: EtcdCluster
          metadata: {name: etcd, namespace: tenant-a, annotations: {helm.sh/resource-policy: keep, argocd.argoproj.io/compare-options: IgnoreExtraneous}}
          spec: *spec
    asserts:
      - {equal: {path: spec.storage.storageClassName, value: fast}, template: gitops.yaml}
      - {equal: {path: 'metadata.annotations["cozy-etcd.io/backup-class"]', value: "2026"}, template: gitops.yaml}
  - it: rejects a StorageClass change while the EtcdCluster is in the release
    set: {storageClass: fast, gitops: {handOver: true}}
    kubernetesProvider: *marked
    asserts:
      - {failedTemplate: {errorPattern: 'storageClass: the running EtcdCluster has'}, template: checks.yaml}
---
suite: Disabling GitOps mode
templates: [checks.yaml]
release: {name: etcd, namespace: tenant-a, upgrade: true}
capabilities: {apiVersions: [gitops.cozy-etcd.io/v1alpha1/Etcd]}
kubernetesProvider:
  scheme:
    v1/Secret: {gvr: {version: v1, resource: secrets}, namespaced: true}
    etcd-operator.cozystack.io/v1alpha2/EtcdCluster: {gvr: {group: etcd-operator.cozystack.io, version: v1alpha2, resource: etcdclusters}, namespaced: true}
    gitops.cozy-etcd.io/v1alpha1/Etcd: {gvr: {group: gitops.cozy-etcd.io, version: v1alpha1, resource: etcds}, namespaced: true}
    cert-manager.io/v1/Certificate: {gvr: {group: cert-manager.io, version: v1, resource: certificates}, namespaced: true}
    kamaji.clastix.io/v1alpha1/DataStore: {gvr: {group: kamaji.clastix.io, version: v1alpha1, resource: datastores}, namespaced: false}
  objects:
    - apiVersion: gitops.cozy-etcd.io/v1alpha1
      kind: Etcd
      metadata: {name: etcd, namespace: tenant-a}
      spec:
        version: 3.6.18
        replicas: 3.0
        progressDeadlineSeconds: 1800.0
        storage: {size: 4Gi, medium: ""}
        resources: {limits: {cpu: 1000m, memory: 512Mi}, requests: {cpu: 100m, memory: 512Mi}}
        options: {autoCompactionMode: periodic, autoCompactionRetention: 5m, quotaBackendBytes: 3355443200.0, snapshotCount: 10000.0}
        additionalMetadata: {labels: {cozystack.io/service: etcd}}
        affinity: {podAntiAffinity: {}}
        tls: {client: {serverSecretRef: {name: etcd-server-tls}, operatorClientSecretRef: {name: etcd-client-tls}}, peer: {secretRef: {name: etcd-peer-tls}}}
tests:
  - it: accepts unchanged values
    set: {affinity: {podAntiAffinity: {}}}
    asserts:
      - notFailedTemplate: {}
  - it: rejects changed values, which Helm would not write
    set: {affinity: {podAntiAffinity: {}}, replicas: 5}
    asserts:
      - failedTemplate: {errorPattern: 'gitops.enabled: it is switched off, and spec.replicas changes from 3 to 5 in the same upgrade'}
