suite: What an upgrade must not do to objects that are already there
# Numbers are floats and nothing is half deleted here, because the client that helm-unittest fakes knows no better; tests/chart/live has the real thing.
templates: [checks.yaml]
release: {name: etcd, namespace: tenant-a, upgrade: true}
tests:
  - it: an unchanged cluster is let through, whatever the API server has added
    kubernetesProvider:
      scheme:
        v1/Secret: {gvr: {version: v1, resource: secrets}, namespaced: true}
        etcd-operator.cozystack.io/v1alpha2/EtcdCluster: {gvr: {group: etcd-operator.cozystack.io, version: v1alpha2, resource: etcdclusters}, namespaced: true}
        cert-manager.io/v1/Certificate: {gvr: {group: cert-manager.io, version: v1, resource: certificates}, namespaced: true}
        kamaji.clastix.io/v1alpha1/DataStore: {gvr: {group: kamaji.clastix.io, version: v1alpha1, resource: datastores}, namespaced: false}
      objects:
        - {apiVersion: etcd-operator.cozystack.io/v1alpha2, kind: EtcdCluster, metadata: {name: etcd, namespace: tenant-a}, spec: {storage: {size: 4Gi, medium: ""}, tls: {client: {serverSecretRef: {name: etcd-server-tls}, operatorClientSecretRef: {name: etcd-client-tls}}, peer: {secretRef: {name: etcd-peer-tls}}}, replicas: 3.0, progressDeadlineSeconds: 600.0}}
    asserts:
      - notFailedTemplate: {}
  - it: "C57: a restored cluster is let through; the chart never says anything of bootstrap"
    kubernetesProvider:
      scheme:
        v1/Secret: {gvr: {version: v1, resource: secrets}, namespaced: true}
        etcd-operator.cozystack.io/v1alpha2/EtcdCluster: {gvr: {group: etcd-operator.cozystack.io, version: v1alpha2, resource: etcdclusters}, namespaced: true}
        cert-manager.io/v1/Certificate: {gvr: {group: cert-manager.io, version: v1, resource: certificates}, namespaced: true}
        kamaji.clastix.io/v1alpha1/DataStore: {gvr: {group: kamaji.clastix.io, version: v1alpha1, resource: datastores}, namespaced: false}
      objects:
        - {apiVersion: etcd-operator.cozystack.io/v1alpha2, kind: EtcdCluster, metadata: {name: etcd, namespace: tenant-a}, spec: {storage: {size: 4Gi, medium: ""}, tls: {client: {serverSecretRef: {name: etcd-server-tls}, operatorClientSecretRef: {name: etcd-client-tls}}, peer: {secretRef: {name: etcd-peer-tls}}}, bootstrap: {restore: {source: {s3: {bucket: b, endpoint: "https://s3", key: k}}}}}}
    asserts:
      - notFailedTemplate: {}
  - it: "C01: the same size in another spelling"
    set: {size: 4Gi}
    kubernetesProvider:
      scheme:
        v1/Secret: {gvr: {version: v1, resource: secrets}, namespaced: true}
        etcd-operator.cozystack.io/v1alpha2/EtcdCluster: {gvr: {group: etcd-operator.cozystack.io, version: v1alpha2, resource: etcdclusters}, namespaced: true}
        cert-manager.io/v1/Certificate: {gvr: {group: cert-manager.io, version: v1, resource: certificates}, namespaced: true}
        kamaji.clastix.io/v1alpha1/DataStore: {gvr: {group: kamaji.clastix.io, version: v1alpha1, resource: datastores}, namespaced: false}
      objects:
        - {apiVersion: etcd-operator.cozystack.io/v1alpha2, kind: EtcdCluster, metadata: {name: etcd, namespace: tenant-a}, spec: {storage: {size: "4294967296"}, tls: {client: {serverSecretRef: {name: etcd-server-tls}, operatorClientSecretRef: {name: etcd-client-tls}}, peer: {secretRef: {name: etcd-peer-tls}}}}}
    asserts:
      - notFailedTemplate: {}
  - it: a size grows
    set: {size: 10Gi}
    kubernetesProvider:
      scheme:
        v1/Secret: {gvr: {version: v1, resource: secrets}, namespaced: true}
        etcd-operator.cozystack.io/v1alpha2/EtcdCluster: {gvr: {group: etcd-operator.cozystack.io, version: v1alpha2, resource: etcdclusters}, namespaced: true}
        cert-manager.io/v1/Certificate: {gvr: {group: cert-manager.io, version: v1, resource: certificates}, namespaced: true}
        kamaji.clastix.io/v1alpha1/DataStore: {gvr: {group: kamaji.clastix.io, version: v1alpha1, resource: datastores}, namespaced: false}
      objects:
        - {apiVersion: etcd-operator.cozystack.io/v1alpha2, kind: EtcdCluster, metadata: {name: etcd, namespace: tenant-a}, spec: {storage: {size: 4Gi}, tls: {client: {serverSecretRef: {name: etcd-server-tls}, operatorClientSecretRef: {name: etcd-client-tls}}, peer: {secretRef: {name: etcd-peer-tls}}}}}
    asserts:
      - notFailedTemplate: {}
  - it: "C04: a class is added"
    set: {storageClass: fast}
    kubernetesProvider:
      scheme:
        v1/Secret: {gvr: {version: v1, resource: secrets}, namespaced: true}
        etcd-operator.cozystack.io/v1alpha2/EtcdCluster: {gvr: {group: etcd-operator.cozystack.io, version: v1alpha2, resource: etcdclusters}, namespaced: true}
        cert-manager.io/v1/Certificate: {gvr: {group: cert-manager.io, version: v1, resource: certificates}, namespaced: true}
        kamaji.clastix.io/v1alpha1/DataStore: {gvr: {group: kamaji.clastix.io, version: v1alpha1, resource: datastores}, namespaced: false}
      objects:
        - {apiVersion: etcd-operator.cozystack.io/v1alpha2, kind: EtcdCluster, metadata: {name: etcd, namespace: tenant-a}, spec: {storage: {size: 4Gi}, tls: {client: {serverSecretRef: {name: etcd-server-tls}, operatorClientSecretRef: {name: etcd-client-tls}}, peer: {secretRef: {name: etcd-peer-tls}}}}}
    asserts:
      - failedTemplate: {errorPattern: 'storageClass: the running EtcdCluster has spec.storage.storageClassName unset, these values give "fast". The field is immutable, so the change needs backup \+ restore.*former value back, which is the empty one'}
  - it: "C04: a class is dropped"
    kubernetesProvider:
      scheme:
        v1/Secret: {gvr: {version: v1, resource: secrets}, namespaced: true}
        etcd-operator.cozystack.io/v1alpha2/EtcdCluster: {gvr: {group: etcd-operator.cozystack.io, version: v1alpha2, resource: etcdclusters}, namespaced: true}
        cert-manager.io/v1/Certificate: {gvr: {group: cert-manager.io, version: v1, resource: certificates}, namespaced: true}
        kamaji.clastix.io/v1alpha1/DataStore: {gvr: {group: kamaji.clastix.io, version: v1alpha1, resource: datastores}, namespaced: false}
      objects:
        - {apiVersion: etcd-operator.cozystack.io/v1alpha2, kind: EtcdCluster, metadata: {name: etcd, namespace: tenant-a}, spec: {storage: {size: 4Gi, storageClassName: fast}, tls: {client: {serverSecretRef: {name: etcd-server-tls}, operatorClientSecretRef: {name: etcd-client-tls}}, peer: {secretRef: {name: etcd-peer-tls}}}}}
    asserts:
      - failedTemplate: {errorPattern: 'spec.storage.storageClassName "fast", these values give unset.*backup \+ restore'}
  - it: "C04: a class is changed"
    set: {storageClass: slow}
    kubernetesProvider:
      scheme:
        v1/Secret: {gvr: {version: v1, resource: secrets}, namespaced: true}
        etcd-operator.cozystack.io/v1alpha2/EtcdCluster: {gvr: {group: etcd-operator.cozystack.io, version: v1alpha2, resource: etcdclusters}, namespaced: true}
        cert-manager.io/v1/Certificate: {gvr: {group: cert-manager.io, version: v1, resource: certificates}, namespaced: true}
        kamaji.clastix.io/v1alpha1/DataStore: {gvr: {group: kamaji.clastix.io, version: v1alpha1, resource: datastores}, namespaced: false}
      objects:
        - {apiVersion: etcd-operator.cozystack.io/v1alpha2, kind: EtcdCluster, metadata: {name: etcd, namespace: tenant-a}, spec: {storage: {size: 4Gi, storageClassName: fast}, tls: {client: {serverSecretRef: {name: etcd-server-tls}, operatorClientSecretRef: {name: etcd-client-tls}}, peer: {secretRef: {name: etcd-peer-tls}}}}}
    asserts:
      - failedTemplate: {errorPattern: 'spec.storage.storageClassName "fast", these values give "slow".*backup \+ restore'}
  - it: "C04: explicitly none is something else than nothing said"
    kubernetesProvider:
      scheme:
        v1/Secret: {gvr: {version: v1, resource: secrets}, namespaced: true}
        etcd-operator.cozystack.io/v1alpha2/EtcdCluster: {gvr: {group: etcd-operator.cozystack.io, version: v1alpha2, resource: etcdclusters}, namespaced: true}
        cert-manager.io/v1/Certificate: {gvr: {group: cert-manager.io, version: v1, resource: certificates}, namespaced: true}
        kamaji.clastix.io/v1alpha1/DataStore: {gvr: {group: kamaji.clastix.io, version: v1alpha1, resource: datastores}, namespaced: false}
      objects:
        - {apiVersion: etcd-operator.cozystack.io/v1alpha2, kind: EtcdCluster, metadata: {name: etcd, namespace: tenant-a}, spec: {storage: {size: 4Gi, storageClassName: ""}, tls: {client: {serverSecretRef: {name: etcd-server-tls}, operatorClientSecretRef: {name: etcd-client-tls}}, peer: {secretRef: {name: etcd-peer-tls}}}}}
    asserts:
      - failedTemplate: {errorPattern: 'spec.storage.storageClassName "", these values give unset.*backup \+ restore.*former value back, which is "-"'}
  - it: "C04: explicitly none stays"
    set: {storageClass: "-"}
    kubernetesProvider:
      scheme:
        v1/Secret: {gvr: {version: v1, resource: secrets}, namespaced: true}
        etcd-operator.cozystack.io/v1alpha2/EtcdCluster: {gvr: {group: etcd-operator.cozystack.io, version: v1alpha2, resource: etcdclusters}, namespaced: true}
        cert-manager.io/v1/Certificate: {gvr: {group: cert-manager.io, version: v1, resource: certificates}, namespaced: true}
        kamaji.clastix.io/v1alpha1/DataStore: {gvr: {group: kamaji.clastix.io, version: v1alpha1, resource: datastores}, namespaced: false}
      objects:
        - {apiVersion: etcd-operator.cozystack.io/v1alpha2, kind: EtcdCluster, metadata: {name: etcd, namespace: tenant-a}, spec: {storage: {size: 4Gi, storageClassName: ""}, tls: {client: {serverSecretRef: {name: etcd-server-tls}, operatorClientSecretRef: {name: etcd-client-tls}}, peer: {secretRef: {name: etcd-peer-tls}}}}}
    asserts:
      - notFailedTemplate: {}
  - it: a size shrinks
    set: {size: 3Gi}
    kubernetesProvider:
      scheme:
        v1/Secret: {gvr: {version: v1, resource: secrets}, namespaced: true}
        etcd-operator.cozystack.io/v1alpha2/EtcdCluster: {gvr: {group: etcd-operator.cozystack.io, version: v1alpha2, resource: etcdclusters}, namespaced: true}
        cert-manager.io/v1/Certificate: {gvr: {group: cert-manager.io, version: v1, resource: certificates}, namespaced: true}
        kamaji.clastix.io/v1alpha1/DataStore: {gvr: {group: kamaji.clastix.io, version: v1alpha1, resource: datastores}, namespaced: false}
      objects:
        - {apiVersion: etcd-operator.cozystack.io/v1alpha2, kind: EtcdCluster, metadata: {name: etcd, namespace: tenant-a}, spec: {storage: {size: 4Gi}, tls: {client: {serverSecretRef: {name: etcd-server-tls}, operatorClientSecretRef: {name: etcd-client-tls}}, peer: {secretRef: {name: etcd-peer-tls}}}}}
    asserts:
      - failedTemplate: {errorPattern: 'size: the running EtcdCluster has spec.storage.size "4Gi", these values give "3Gi", which is smaller.*backup \+ restore'}
  - it: a size shrinks from one unit to another
    set: {size: 4G}
    kubernetesProvider:
      scheme:
        v1/Secret: {gvr: {version: v1, resource: secrets}, namespaced: true}
        etcd-operator.cozystack.io/v1alpha2/EtcdCluster: {gvr: {group: etcd-operator.cozystack.io, version: v1alpha2, resource: etcdclusters}, namespaced: true}
        cert-manager.io/v1/Certificate: {gvr: {group: cert-manager.io, version: v1, resource: certificates}, namespaced: true}
        kamaji.clastix.io/v1alpha1/DataStore: {gvr: {group: kamaji.clastix.io, version: v1alpha1, resource: datastores}, namespaced: false}
      objects:
        - {apiVersion: etcd-operator.cozystack.io/v1alpha2, kind: EtcdCluster, metadata: {name: etcd, namespace: tenant-a}, spec: {storage: {size: 4Gi}, tls: {client: {serverSecretRef: {name: etcd-server-tls}, operatorClientSecretRef: {name: etcd-client-tls}}, peer: {secretRef: {name: etcd-peer-tls}}}}}
    asserts:
      - failedTemplate: {errorPattern: 'spec.storage.size "4Gi".*backup \+ restore'}
  - it: a cluster in memory
    kubernetesProvider:
      scheme:
        v1/Secret: {gvr: {version: v1, resource: secrets}, namespaced: true}
        etcd-operator.cozystack.io/v1alpha2/EtcdCluster: {gvr: {group: etcd-operator.cozystack.io, version: v1alpha2, resource: etcdclusters}, namespaced: true}
        cert-manager.io/v1/Certificate: {gvr: {group: cert-manager.io, version: v1, resource: certificates}, namespaced: true}
        kamaji.clastix.io/v1alpha1/DataStore: {gvr: {group: kamaji.clastix.io, version: v1alpha1, resource: datastores}, namespaced: false}
      objects:
        - {apiVersion: etcd-operator.cozystack.io/v1alpha2, kind: EtcdCluster, metadata: {name: etcd, namespace: tenant-a}, spec: {storage: {size: 4Gi, medium: Memory}, tls: {client: {serverSecretRef: {name: etcd-server-tls}, operatorClientSecretRef: {name: etcd-client-tls}}, peer: {secretRef: {name: etcd-peer-tls}}}}}
    asserts:
      - failedTemplate: {errorPattern: 'spec.storage.medium "Memory".*backup \+ restore'}
  - it: "C57: other TLS"
    kubernetesProvider:
      scheme:
        v1/Secret: {gvr: {version: v1, resource: secrets}, namespaced: true}
        etcd-operator.cozystack.io/v1alpha2/EtcdCluster: {gvr: {group: etcd-operator.cozystack.io, version: v1alpha2, resource: etcdclusters}, namespaced: true}
        cert-manager.io/v1/Certificate: {gvr: {group: cert-manager.io, version: v1, resource: certificates}, namespaced: true}
        kamaji.clastix.io/v1alpha1/DataStore: {gvr: {group: kamaji.clastix.io, version: v1alpha1, resource: datastores}, namespaced: false}
      objects:
        - {apiVersion: etcd-operator.cozystack.io/v1alpha2, kind: EtcdCluster, metadata: {name: etcd, namespace: tenant-a}, spec: {storage: {size: 4Gi}, tls: {client: {certManager: {serverIssuerRef: {name: i, kind: Issuer}}}}}}
    asserts:
      - failedTemplate: {errorPattern: 'spec.tls .*certManager.*backup \+ restore'}
  - it: no TLS
    kubernetesProvider:
      scheme:
        v1/Secret: {gvr: {version: v1, resource: secrets}, namespaced: true}
        etcd-operator.cozystack.io/v1alpha2/EtcdCluster: {gvr: {group: etcd-operator.cozystack.io, version: v1alpha2, resource: etcdclusters}, namespaced: true}
        cert-manager.io/v1/Certificate: {gvr: {group: cert-manager.io, version: v1, resource: certificates}, namespaced: true}
        kamaji.clastix.io/v1alpha1/DataStore: {gvr: {group: kamaji.clastix.io, version: v1alpha1, resource: datastores}, namespaced: false}
      objects:
        - {apiVersion: etcd-operator.cozystack.io/v1alpha2, kind: EtcdCluster, metadata: {name: etcd, namespace: tenant-a}, spec: {storage: {size: 4Gi}}}
    asserts:
      - failedTemplate: {errorPattern: 'spec.tls .*backup \+ restore'}
  - it: auth
    kubernetesProvider:
      scheme:
        v1/Secret: {gvr: {version: v1, resource: secrets}, namespaced: true}
        etcd-operator.cozystack.io/v1alpha2/EtcdCluster: {gvr: {group: etcd-operator.cozystack.io, version: v1alpha2, resource: etcdclusters}, namespaced: true}
        cert-manager.io/v1/Certificate: {gvr: {group: cert-manager.io, version: v1, resource: certificates}, namespaced: true}
        kamaji.clastix.io/v1alpha1/DataStore: {gvr: {group: kamaji.clastix.io, version: v1alpha1, resource: datastores}, namespaced: false}
      objects:
        - {apiVersion: etcd-operator.cozystack.io/v1alpha2, kind: EtcdCluster, metadata: {name: etcd, namespace: tenant-a}, spec: {storage: {size: 4Gi}, tls: {client: {serverSecretRef: {name: etcd-server-tls}, operatorClientSecretRef: {name: etcd-client-tls}}, peer: {secretRef: {name: etcd-peer-tls}}}, auth: {enabled: true}}}
    asserts:
      - failedTemplate: {errorPattern: 'spec.auth .*backup \+ restore'}
  - it: "C15: the key of the running authority"
    set: {certificates: {privateKey: {algorithm: ECDSA, size: 384}}}
    kubernetesProvider:
      scheme:
        v1/Secret: {gvr: {version: v1, resource: secrets}, namespaced: true}
        etcd-operator.cozystack.io/v1alpha2/EtcdCluster: {gvr: {group: etcd-operator.cozystack.io, version: v1alpha2, resource: etcdclusters}, namespaced: true}
        cert-manager.io/v1/Certificate: {gvr: {group: cert-manager.io, version: v1, resource: certificates}, namespaced: true}
        kamaji.clastix.io/v1alpha1/DataStore: {gvr: {group: kamaji.clastix.io, version: v1alpha1, resource: datastores}, namespaced: false}
      objects:
        - {apiVersion: cert-manager.io/v1, kind: Certificate, metadata: {name: etcd-ca, namespace: tenant-a}, spec: {privateKey: {algorithm: RSA, size: 4096.0}}}
    asserts:
      - failedTemplate: {errorPattern: 'certificates.privateKey: the running authority etcd-ca has a key RSA 4096, these values give ECDSA 384'}
  - it: the key of the running authority as it is
    kubernetesProvider:
      scheme:
        v1/Secret: {gvr: {version: v1, resource: secrets}, namespaced: true}
        etcd-operator.cozystack.io/v1alpha2/EtcdCluster: {gvr: {group: etcd-operator.cozystack.io, version: v1alpha2, resource: etcdclusters}, namespaced: true}
        cert-manager.io/v1/Certificate: {gvr: {group: cert-manager.io, version: v1, resource: certificates}, namespaced: true}
        kamaji.clastix.io/v1alpha1/DataStore: {gvr: {group: kamaji.clastix.io, version: v1alpha1, resource: datastores}, namespaced: false}
      objects:
        - {apiVersion: cert-manager.io/v1, kind: Certificate, metadata: {name: etcd-ca, namespace: tenant-a}, spec: {privateKey: {algorithm: RSA, size: 4096.0}}}
    asserts:
      - notFailedTemplate: {}
  - it: "C07: a DataStore of another tenant"
    set: {dataStore: {name: shared}}
    kubernetesProvider:
      scheme:
        v1/Secret: {gvr: {version: v1, resource: secrets}, namespaced: true}
        etcd-operator.cozystack.io/v1alpha2/EtcdCluster: {gvr: {group: etcd-operator.cozystack.io, version: v1alpha2, resource: etcdclusters}, namespaced: true}
        cert-manager.io/v1/Certificate: {gvr: {group: cert-manager.io, version: v1, resource: certificates}, namespaced: true}
        kamaji.clastix.io/v1alpha1/DataStore: {gvr: {group: kamaji.clastix.io, version: v1alpha1, resource: datastores}, namespaced: false}
      objects:
        - {apiVersion: kamaji.clastix.io/v1alpha1, kind: DataStore, metadata: {name: shared, annotations: {meta.helm.sh/release-name: etcd, meta.helm.sh/release-namespace: tenant-b}}}
    asserts:
      - failedTemplate: {errorPattern: 'dataStore.name: DataStore "shared" belongs to the release tenant-b/etcd'}
  - it: "a DataStore of no release, which Flux would take over"
    set: {dataStore: {name: default}}
    kubernetesProvider:
      scheme:
        v1/Secret: {gvr: {version: v1, resource: secrets}, namespaced: true}
        etcd-operator.cozystack.io/v1alpha2/EtcdCluster: {gvr: {group: etcd-operator.cozystack.io, version: v1alpha2, resource: etcdclusters}, namespaced: true}
        cert-manager.io/v1/Certificate: {gvr: {group: cert-manager.io, version: v1, resource: certificates}, namespaced: true}
        kamaji.clastix.io/v1alpha1/DataStore: {gvr: {group: kamaji.clastix.io, version: v1alpha1, resource: datastores}, namespaced: false}
      objects:
        - {apiVersion: kamaji.clastix.io/v1alpha1, kind: DataStore, metadata: {name: default}, spec: {driver: etcd, endpoints: ["etcd-0.etcd.kamaji-system.svc:2379", "etcd-1.etcd.kamaji-system.svc:2379"]}}
    asserts:
      - failedTemplate: {errorPattern: 'dataStore.name: DataStore "default" already exists and points to etcd-0.etcd.kamaji-system.svc:2379, etcd-1'}
  - it: "one of no release that leads here already, as after kubectl apply or Argo CD"
    kubernetesProvider:
      scheme:
        v1/Secret: {gvr: {version: v1, resource: secrets}, namespaced: true}
        etcd-operator.cozystack.io/v1alpha2/EtcdCluster: {gvr: {group: etcd-operator.cozystack.io, version: v1alpha2, resource: etcdclusters}, namespaced: true}
        cert-manager.io/v1/Certificate: {gvr: {group: cert-manager.io, version: v1, resource: certificates}, namespaced: true}
        kamaji.clastix.io/v1alpha1/DataStore: {gvr: {group: kamaji.clastix.io, version: v1alpha1, resource: datastores}, namespaced: false}
      objects:
        - {apiVersion: kamaji.clastix.io/v1alpha1, kind: DataStore, metadata: {name: tenant-a}, spec: {driver: etcd, endpoints: ["etcd.tenant-a.svc:2379"]}}
    asserts:
      - notFailedTemplate: {}
  - it: "the release's own DataStore"
    kubernetesProvider:
      scheme:
        v1/Secret: {gvr: {version: v1, resource: secrets}, namespaced: true}
        etcd-operator.cozystack.io/v1alpha2/EtcdCluster: {gvr: {group: etcd-operator.cozystack.io, version: v1alpha2, resource: etcdclusters}, namespaced: true}
        cert-manager.io/v1/Certificate: {gvr: {group: cert-manager.io, version: v1, resource: certificates}, namespaced: true}
        kamaji.clastix.io/v1alpha1/DataStore: {gvr: {group: kamaji.clastix.io, version: v1alpha1, resource: datastores}, namespaced: false}
      objects:
        - {apiVersion: kamaji.clastix.io/v1alpha1, kind: DataStore, metadata: {name: tenant-a, annotations: {meta.helm.sh/release-name: etcd, meta.helm.sh/release-namespace: tenant-a}}}
    asserts:
      - notFailedTemplate: {}
  - it: "C07: another tenant's DataStore does not matter where none is made"
    set: {dataStore: {enabled: false, name: shared}}
    kubernetesProvider:
      scheme:
        v1/Secret: {gvr: {version: v1, resource: secrets}, namespaced: true}
        etcd-operator.cozystack.io/v1alpha2/EtcdCluster: {gvr: {group: etcd-operator.cozystack.io, version: v1alpha2, resource: etcdclusters}, namespaced: true}
        cert-manager.io/v1/Certificate: {gvr: {group: cert-manager.io, version: v1, resource: certificates}, namespaced: true}
        kamaji.clastix.io/v1alpha1/DataStore: {gvr: {group: kamaji.clastix.io, version: v1alpha1, resource: datastores}, namespaced: false}
      objects:
        - {apiVersion: kamaji.clastix.io/v1alpha1, kind: DataStore, metadata: {name: shared, annotations: {meta.helm.sh/release-name: etcd, meta.helm.sh/release-namespace: tenant-b}}}
    asserts:
      - notFailedTemplate: {}
  - it: "C10: a leaf is left from an earlier install, its authority is gone"
    kubernetesProvider:
      scheme:
        v1/Secret: {gvr: {version: v1, resource: secrets}, namespaced: true}
        etcd-operator.cozystack.io/v1alpha2/EtcdCluster: {gvr: {group: etcd-operator.cozystack.io, version: v1alpha2, resource: etcdclusters}, namespaced: true}
        cert-manager.io/v1/Certificate: {gvr: {group: cert-manager.io, version: v1, resource: certificates}, namespaced: true}
        kamaji.clastix.io/v1alpha1/DataStore: {gvr: {group: kamaji.clastix.io, version: v1alpha1, resource: datastores}, namespaced: false}
      objects:
        - {apiVersion: v1, kind: Secret, metadata: {name: etcd-server-tls, namespace: tenant-a}, data: {tls.crt: eA==, tls.key: eA==, ca.crt: eA==}}
    asserts:
      - failedTemplate: {errorPattern: 'Secret etcd-server-tls is left from an earlier install, but that of its authority, etcd-ca-tls, is gone'}
  - it: "C10: a peer leaf is left, and its authority is there only as an empty Secret"
    kubernetesProvider:
      scheme:
        v1/Secret: {gvr: {version: v1, resource: secrets}, namespaced: true}
        etcd-operator.cozystack.io/v1alpha2/EtcdCluster: {gvr: {group: etcd-operator.cozystack.io, version: v1alpha2, resource: etcdclusters}, namespaced: true}
        cert-manager.io/v1/Certificate: {gvr: {group: cert-manager.io, version: v1, resource: certificates}, namespaced: true}
        kamaji.clastix.io/v1alpha1/DataStore: {gvr: {group: kamaji.clastix.io, version: v1alpha1, resource: datastores}, namespaced: false}
      objects:
        - {apiVersion: v1, kind: Secret, metadata: {name: etcd-peer-tls, namespace: tenant-a}, data: {tls.crt: eA==, tls.key: eA==, ca.crt: eA==}}
        - {apiVersion: v1, kind: Secret, metadata: {name: etcd-peer-ca-tls, namespace: tenant-a}, data: {tls.key: ""}}
    asserts:
      - failedTemplate: {errorPattern: 'Secret etcd-peer-tls is left .* etcd-peer-ca-tls, is gone'}
  - it: "C10: all Secrets are left"
    kubernetesProvider:
      scheme:
        v1/Secret: {gvr: {version: v1, resource: secrets}, namespaced: true}
        etcd-operator.cozystack.io/v1alpha2/EtcdCluster: {gvr: {group: etcd-operator.cozystack.io, version: v1alpha2, resource: etcdclusters}, namespaced: true}
        cert-manager.io/v1/Certificate: {gvr: {group: cert-manager.io, version: v1, resource: certificates}, namespaced: true}
        kamaji.clastix.io/v1alpha1/DataStore: {gvr: {group: kamaji.clastix.io, version: v1alpha1, resource: datastores}, namespaced: false}
      objects:
        - {apiVersion: v1, kind: Secret, metadata: {name: etcd-ca-tls, namespace: tenant-a}, data: {tls.crt: eA==, tls.key: eA==, ca.crt: eA==}}
        - {apiVersion: v1, kind: Secret, metadata: {name: etcd-peer-ca-tls, namespace: tenant-a}, data: {tls.crt: eA==, tls.key: eA==, ca.crt: eA==}}
        - {apiVersion: v1, kind: Secret, metadata: {name: etcd-server-tls, namespace: tenant-a}, data: {tls.crt: eA==, tls.key: eA==, ca.crt: eA==}}
        - {apiVersion: v1, kind: Secret, metadata: {name: etcd-peer-tls, namespace: tenant-a}, data: {tls.crt: eA==, tls.key: eA==, ca.crt: eA==}}
        - {apiVersion: v1, kind: Secret, metadata: {name: etcd-client-tls, namespace: tenant-a}, data: {tls.crt: eA==, tls.key: eA==, ca.crt: eA==}}
    asserts:
      - notFailedTemplate: {}
  - it: only the authorities are left
    kubernetesProvider:
      scheme:
        v1/Secret: {gvr: {version: v1, resource: secrets}, namespaced: true}
        etcd-operator.cozystack.io/v1alpha2/EtcdCluster: {gvr: {group: etcd-operator.cozystack.io, version: v1alpha2, resource: etcdclusters}, namespaced: true}
        cert-manager.io/v1/Certificate: {gvr: {group: cert-manager.io, version: v1, resource: certificates}, namespaced: true}
        kamaji.clastix.io/v1alpha1/DataStore: {gvr: {group: kamaji.clastix.io, version: v1alpha1, resource: datastores}, namespaced: false}
      objects:
        - {apiVersion: v1, kind: Secret, metadata: {name: etcd-ca-tls, namespace: tenant-a}, data: {tls.crt: eA==, tls.key: eA==, ca.crt: eA==}}
        - {apiVersion: v1, kind: Secret, metadata: {name: etcd-peer-ca-tls, namespace: tenant-a}, data: {tls.crt: eA==, tls.key: eA==, ca.crt: eA==}}
    asserts:
      - notFailedTemplate: {}
  - it: "C15: the key of the running peer authority"
    kubernetesProvider:
      scheme:
        v1/Secret: {gvr: {version: v1, resource: secrets}, namespaced: true}
        etcd-operator.cozystack.io/v1alpha2/EtcdCluster: {gvr: {group: etcd-operator.cozystack.io, version: v1alpha2, resource: etcdclusters}, namespaced: true}
        cert-manager.io/v1/Certificate: {gvr: {group: cert-manager.io, version: v1, resource: certificates}, namespaced: true}
        kamaji.clastix.io/v1alpha1/DataStore: {gvr: {group: kamaji.clastix.io, version: v1alpha1, resource: datastores}, namespaced: false}
      objects:
        - {apiVersion: cert-manager.io/v1, kind: Certificate, metadata: {name: etcd-peer-ca, namespace: tenant-a}, spec: {privateKey: {algorithm: RSA, size: 2048.0}}}
    asserts:
      - failedTemplate: {errorPattern: 'the running authority etcd-peer-ca has a key RSA 2048, these values give RSA 4096'}
  - it: "C10, C15: an authority of an earlier install has another key"
    kubernetesProvider:
      scheme:
        v1/Secret: {gvr: {version: v1, resource: secrets}, namespaced: true}
        etcd-operator.cozystack.io/v1alpha2/EtcdCluster: {gvr: {group: etcd-operator.cozystack.io, version: v1alpha2, resource: etcdclusters}, namespaced: true}
        cert-manager.io/v1/Certificate: {gvr: {group: cert-manager.io, version: v1, resource: certificates}, namespaced: true}
        kamaji.clastix.io/v1alpha1/DataStore: {gvr: {group: kamaji.clastix.io, version: v1alpha1, resource: datastores}, namespaced: false}
      objects:
        - {apiVersion: v1, kind: Secret, metadata: {name: etcd-ca-tls, namespace: tenant-a}, data: {tls.crt: eA==, tls.key: LS0tLS1CRUdJTiBFQyBQUklWQVRFIEtFWS0tLS0tCnh4eHh4eHh4eHh4eHh4eHh4eHh4eHh4eHh4eHh4eHh4eHh4eHh4eHh4eHh4eHh4eHh4eHh4eHh4eHh4eHh4eHh4eHh4eHh4eHh4eHh4eHh4eHh4eHh4eHh4eHh4eHh4eHh4eHh4eHh4eHh4eHh4eHh4eHh4eHh4eHh4eHh4eHh4eHh4eHh4eHh4eHh4eHh4eHh4eHh4eHh4eHh4eHh4eHh4eHh4eHh4eHh4eHh4eHh4eHh4eHh4eHh4eHh4eHh4eHh4eHg=}}
    asserts:
      - failedTemplate: {errorPattern: 'Secret etcd-ca-tls of an earlier install has a key ECDSA 256, these values give RSA 4096'}
  - it: "C10, C15: an authority of an earlier install has the key that is wanted"
    set: {certificates: {privateKey: {algorithm: ECDSA, size: 256}}}
    kubernetesProvider:
      scheme:
        v1/Secret: {gvr: {version: v1, resource: secrets}, namespaced: true}
        etcd-operator.cozystack.io/v1alpha2/EtcdCluster: {gvr: {group: etcd-operator.cozystack.io, version: v1alpha2, resource: etcdclusters}, namespaced: true}
        cert-manager.io/v1/Certificate: {gvr: {group: cert-manager.io, version: v1, resource: certificates}, namespaced: true}
        kamaji.clastix.io/v1alpha1/DataStore: {gvr: {group: kamaji.clastix.io, version: v1alpha1, resource: datastores}, namespaced: false}
      objects:
        - {apiVersion: v1, kind: Secret, metadata: {name: etcd-ca-tls, namespace: tenant-a}, data: {tls.crt: eA==, tls.key: LS0tLS1CRUdJTiBFQyBQUklWQVRFIEtFWS0tLS0tCnh4eHh4eHh4eHh4eHh4eHh4eHh4eHh4eHh4eHh4eHh4eHh4eHh4eHh4eHh4eHh4eHh4eHh4eHh4eHh4eHh4eHh4eHh4eHh4eHh4eHh4eHh4eHh4eHh4eHh4eHh4eHh4eHh4eHh4eHh4eHh4eHh4eHh4eHh4eHh4eHh4eHh4eHh4eHh4eHh4eHh4eHh4eHh4eHh4eHh4eHh4eHh4eHh4eHh4eHh4eHh4eHh4eHh4eHh4eHh4eHh4eHh4eHh4eHh4eHh4eHg=}}
    asserts:
      - notFailedTemplate: {}
  - it: "C08: another name for a DataStore in use"
    set: {dataStore: {name: other}}
    kubernetesProvider:
      scheme:
        v1/Secret: {gvr: {version: v1, resource: secrets}, namespaced: true}
        etcd-operator.cozystack.io/v1alpha2/EtcdCluster: {gvr: {group: etcd-operator.cozystack.io, version: v1alpha2, resource: etcdclusters}, namespaced: true}
        cert-manager.io/v1/Certificate: {gvr: {group: cert-manager.io, version: v1, resource: certificates}, namespaced: true}
        kamaji.clastix.io/v1alpha1/DataStore: {gvr: {group: kamaji.clastix.io, version: v1alpha1, resource: datastores}, namespaced: false}
      objects:
        - {apiVersion: kamaji.clastix.io/v1alpha1, kind: DataStore, metadata: {name: tenant-a, annotations: {meta.helm.sh/release-name: etcd, meta.helm.sh/release-namespace: tenant-a}}, status: {usedBy: [tenant-a/one]}}
    asserts:
      - failedTemplate: {errorPattern: 'dataStore: these values give "other" and delete DataStore "tenant-a", which tenant-a/one use.s.'}
  - it: "C08: back to the default name from one in use"
    kubernetesProvider:
      scheme:
        v1/Secret: {gvr: {version: v1, resource: secrets}, namespaced: true}
        etcd-operator.cozystack.io/v1alpha2/EtcdCluster: {gvr: {group: etcd-operator.cozystack.io, version: v1alpha2, resource: etcdclusters}, namespaced: true}
        cert-manager.io/v1/Certificate: {gvr: {group: cert-manager.io, version: v1, resource: certificates}, namespaced: true}
        kamaji.clastix.io/v1alpha1/DataStore: {gvr: {group: kamaji.clastix.io, version: v1alpha1, resource: datastores}, namespaced: false}
      objects:
        - {apiVersion: cert-manager.io/v1, kind: Certificate, metadata: {name: etcd-client, namespace: tenant-a, annotations: {cozy-etcd.io/datastore: shared}}}
        - {apiVersion: kamaji.clastix.io/v1alpha1, kind: DataStore, metadata: {name: shared, annotations: {meta.helm.sh/release-name: etcd, meta.helm.sh/release-namespace: tenant-a}}, status: {usedBy: [tenant-a/one]}}
    asserts:
      - failedTemplate: {errorPattern: 'dataStore: these values give "tenant-a" and delete DataStore "shared", which tenant-a/one use.s.; revert the value'}
  - it: "C08: the name stays, with the DataStore in use"
    set: {dataStore: {name: shared}}
    kubernetesProvider:
      scheme:
        v1/Secret: {gvr: {version: v1, resource: secrets}, namespaced: true}
        etcd-operator.cozystack.io/v1alpha2/EtcdCluster: {gvr: {group: etcd-operator.cozystack.io, version: v1alpha2, resource: etcdclusters}, namespaced: true}
        cert-manager.io/v1/Certificate: {gvr: {group: cert-manager.io, version: v1, resource: certificates}, namespaced: true}
        kamaji.clastix.io/v1alpha1/DataStore: {gvr: {group: kamaji.clastix.io, version: v1alpha1, resource: datastores}, namespaced: false}
      objects:
        - {apiVersion: cert-manager.io/v1, kind: Certificate, metadata: {name: etcd-client, namespace: tenant-a, annotations: {cozy-etcd.io/datastore: shared}}}
        - {apiVersion: kamaji.clastix.io/v1alpha1, kind: DataStore, metadata: {name: shared, annotations: {meta.helm.sh/release-name: etcd, meta.helm.sh/release-namespace: tenant-a}}, status: {usedBy: [tenant-a/one]}}
    asserts:
      - notFailedTemplate: {}
  - it: "C08: no DataStore any more, with one in use"
    set: {dataStore: {enabled: false}}
    capabilities: {apiVersions: [kamaji.clastix.io/v1alpha1/DataStore]}
    kubernetesProvider:
      scheme:
        v1/Secret: {gvr: {version: v1, resource: secrets}, namespaced: true}
        etcd-operator.cozystack.io/v1alpha2/EtcdCluster: {gvr: {group: etcd-operator.cozystack.io, version: v1alpha2, resource: etcdclusters}, namespaced: true}
        cert-manager.io/v1/Certificate: {gvr: {group: cert-manager.io, version: v1, resource: certificates}, namespaced: true}
        kamaji.clastix.io/v1alpha1/DataStore: {gvr: {group: kamaji.clastix.io, version: v1alpha1, resource: datastores}, namespaced: false}
      objects:
        - {apiVersion: kamaji.clastix.io/v1alpha1, kind: DataStore, metadata: {name: tenant-a, annotations: {meta.helm.sh/release-name: etcd, meta.helm.sh/release-namespace: tenant-a}}, status: {usedBy: [tenant-a/one]}}
    asserts:
      - failedTemplate: {errorPattern: 'dataStore: these values give none and delete DataStore "tenant-a", which tenant-a/one use.s.'}
  - it: "C08: another name for a DataStore that nobody uses"
    set: {dataStore: {name: other}}
    kubernetesProvider:
      scheme:
        v1/Secret: {gvr: {version: v1, resource: secrets}, namespaced: true}
        etcd-operator.cozystack.io/v1alpha2/EtcdCluster: {gvr: {group: etcd-operator.cozystack.io, version: v1alpha2, resource: etcdclusters}, namespaced: true}
        cert-manager.io/v1/Certificate: {gvr: {group: cert-manager.io, version: v1, resource: certificates}, namespaced: true}
        kamaji.clastix.io/v1alpha1/DataStore: {gvr: {group: kamaji.clastix.io, version: v1alpha1, resource: datastores}, namespaced: false}
      objects:
        - {apiVersion: kamaji.clastix.io/v1alpha1, kind: DataStore, metadata: {name: tenant-a, annotations: {meta.helm.sh/release-name: etcd, meta.helm.sh/release-namespace: tenant-a}}, status: {usedBy: []}}
    asserts:
      - notFailedTemplate: {}
