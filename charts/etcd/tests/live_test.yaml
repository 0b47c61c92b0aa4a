suite: Upgrades are checked against existing objects
# The fake client of helm-unittest needs numbers as floats and has no terminating objects. tests/chart/live uses a real API server.
templates: [checks.yaml]
release: {name: etcd, namespace: tenant-a, upgrade: true}
tests:
  - it: accepts an unchanged cluster with API server defaults
    kubernetesProvider:
      scheme: &scheme
        v1/Secret: {gvr: {version: v1, resource: secrets}, namespaced: true}
        etcd-operator.cozystack.io/v1alpha2/EtcdCluster: {gvr: {group: etcd-operator.cozystack.io, version: v1alpha2, resource: etcdclusters}, namespaced: true}
        etcd-operator.cozystack.io/v1alpha2/EtcdMember: {gvr: {group: etcd-operator.cozystack.io, version: v1alpha2, resource: etcdmembers}, namespaced: true}
        v1/PersistentVolumeClaim: {gvr: {version: v1, resource: persistentvolumeclaims}, namespaced: true}
        cert-manager.io/v1/Certificate: {gvr: {group: cert-manager.io, version: v1, resource: certificates}, namespaced: true}
        kamaji.clastix.io/v1alpha1/DataStore: {gvr: {group: kamaji.clastix.io, version: v1alpha1, resource: datastores}, namespaced: false}
      objects:
        - {apiVersion: etcd-operator.cozystack.io/v1alpha2, kind: EtcdCluster, metadata: {name: etcd, namespace: tenant-a}, spec: {storage: {size: 4Gi, medium: ""}, tls: {client: {serverSecretRef: {name: etcd-server-tls}, operatorClientSecretRef: {name: etcd-client-tls}}, peer: {secretRef: {name: etcd-peer-tls}}}, replicas: 3.0, progressDeadlineSeconds: 600.0}}
    asserts:
      - notFailedTemplate: {}
  - it: accepts a restored cluster, because the chart never sets bootstrap
    kubernetesProvider:
      scheme: *scheme
      objects:
        - {apiVersion: etcd-operator.cozystack.io/v1alpha2, kind: EtcdCluster, metadata: {name: etcd, namespace: tenant-a}, spec: {storage: {size: 4Gi, medium: ""}, tls: {client: {serverSecretRef: {name: etcd-server-tls}, operatorClientSecretRef: {name: etcd-client-tls}}, peer: {secretRef: {name: etcd-peer-tls}}}, bootstrap: {restore: {source: {s3: {bucket: b, endpoint: "https://s3", key: k}}}}}}
    asserts:
      - notFailedTemplate: {}
  - it: accepts the same size in another unit
    set: {size: 4Gi}
    kubernetesProvider:
      scheme: *scheme
      objects:
        - {apiVersion: etcd-operator.cozystack.io/v1alpha2, kind: EtcdCluster, metadata: {name: etcd, namespace: tenant-a}, spec: {storage: {size: "4294967296"}, tls: {client: {serverSecretRef: {name: etcd-server-tls}, operatorClientSecretRef: {name: etcd-client-tls}}, peer: {secretRef: {name: etcd-peer-tls}}}}}
    asserts:
      - notFailedTemplate: {}
  - it: accepts a larger size
    set: {size: 10Gi}
    kubernetesProvider:
      scheme: *scheme
      objects:
        - {apiVersion: etcd-operator.cozystack.io/v1alpha2, kind: EtcdCluster, metadata: {name: etcd, namespace: tenant-a}, spec: {storage: {size: 4Gi}, tls: {client: {serverSecretRef: {name: etcd-server-tls}, operatorClientSecretRef: {name: etcd-client-tls}}, peer: {secretRef: {name: etcd-peer-tls}}}}}
    asserts:
      - notFailedTemplate: {}
  - it: rejects adding a StorageClass
    set: {storageClass: fast}
    kubernetesProvider:
      scheme: *scheme
      objects:
        - {apiVersion: etcd-operator.cozystack.io/v1alpha2, kind: EtcdCluster, metadata: {name: etcd, namespace: tenant-a}, spec: {storage: {size: 4Gi}, tls: {client: {serverSecretRef: {name: etcd-server-tls}, operatorClientSecretRef: {name: etcd-client-tls}}, peer: {secretRef: {name: etcd-peer-tls}}}}}
        - {apiVersion: etcd-operator.cozystack.io/v1alpha2, kind: EtcdMember, metadata: {name: etcd-a, namespace: tenant-a}, spec: {clusterName: etcd}}
    asserts:
      - failedTemplate: {errorPattern: 'storageClass: the running EtcdCluster has spec.storage.storageClassName unset, these values give "fast". The field is immutable, so the change needs backup \+ restore: run an EtcdOpsRequest of type StorageMigration first; or revert the value, which is empty'}
  - it: advises only an empty storageClass if the volumes already have the class as the default
    set: {storageClass: fast}
    kubernetesProvider:
      scheme: *scheme
      objects:
        - &withoutClass {apiVersion: etcd-operator.cozystack.io/v1alpha2, kind: EtcdCluster, metadata: {name: etcd, namespace: tenant-a}, spec: {storage: {size: 4Gi}, tls: {client: {serverSecretRef: {name: etcd-server-tls}, operatorClientSecretRef: {name: etcd-client-tls}}, peer: {secretRef: {name: etcd-peer-tls}}}}}
        - &memberA {apiVersion: etcd-operator.cozystack.io/v1alpha2, kind: EtcdMember, metadata: {name: etcd-a, namespace: tenant-a}, spec: {clusterName: etcd}, status: {pvcName: data-etcd-a}}
        - &memberB {apiVersion: etcd-operator.cozystack.io/v1alpha2, kind: EtcdMember, metadata: {name: etcd-b, namespace: tenant-a}, spec: {clusterName: etcd}, status: {pvcName: data-etcd-b}}
        - {apiVersion: etcd-operator.cozystack.io/v1alpha2, kind: EtcdMember, metadata: {name: etcd-new, namespace: tenant-a}, spec: {clusterName: etcd}}
        - {apiVersion: etcd-operator.cozystack.io/v1alpha2, kind: EtcdMember, metadata: {name: other-a, namespace: tenant-a}, spec: {clusterName: other}, status: {pvcName: data-other-a}}
        - &fastClaim {apiVersion: v1, kind: PersistentVolumeClaim, metadata: {name: data-etcd-a, namespace: tenant-a}, spec: {storageClassName: fast}}
        - {apiVersion: v1, kind: PersistentVolumeClaim, metadata: {name: data-etcd-b, namespace: tenant-a}, spec: {storageClassName: fast}}
        - {apiVersion: v1, kind: PersistentVolumeClaim, metadata: {name: data-other-a, namespace: tenant-a}, spec: {storageClassName: slow}}
    asserts:
      - failedTemplate: {errorPattern: 'storageClass: all volumes already have StorageClass "fast", so there is nothing to migrate.*; leave storageClass empty$'}
  - it: advises a StorageMigration if one volume has another class
    set: {storageClass: fast}
    kubernetesProvider:
      scheme: *scheme
      objects:
        - *withoutClass
        - *memberA
        - *memberB
        - *fastClaim
        - {apiVersion: v1, kind: PersistentVolumeClaim, metadata: {name: data-etcd-b, namespace: tenant-a}, spec: {storageClassName: slow}}
    asserts:
      - failedTemplate: {errorPattern: 'run an EtcdOpsRequest of type StorageMigration first'}
  - it: rejects removing the StorageClass
    kubernetesProvider:
      scheme: *scheme
      objects:
        - {apiVersion: etcd-operator.cozystack.io/v1alpha2, kind: EtcdCluster, metadata: {name: etcd, namespace: tenant-a}, spec: {storage: {size: 4Gi, storageClassName: fast}, tls: {client: {serverSecretRef: {name: etcd-server-tls}, operatorClientSecretRef: {name: etcd-client-tls}}, peer: {secretRef: {name: etcd-peer-tls}}}}}
    asserts:
      - failedTemplate: {errorPattern: 'spec.storage.storageClassName "fast", these values give unset.*backup \+ restore'}
  - it: rejects changing the StorageClass
    set: {storageClass: slow}
    kubernetesProvider:
      scheme: *scheme
      objects:
        - {apiVersion: etcd-operator.cozystack.io/v1alpha2, kind: EtcdCluster, metadata: {name: etcd, namespace: tenant-a}, spec: {storage: {size: 4Gi, storageClassName: fast}, tls: {client: {serverSecretRef: {name: etcd-server-tls}, operatorClientSecretRef: {name: etcd-client-tls}}, peer: {secretRef: {name: etcd-peer-tls}}}}}
    asserts:
      - failedTemplate: {errorPattern: 'spec.storage.storageClassName "fast", these values give "slow".*backup \+ restore'}
  - it: distinguishes an empty storageClassName from an unset one
    kubernetesProvider:
      scheme: *scheme
      objects:
        - {apiVersion: etcd-operator.cozystack.io/v1alpha2, kind: EtcdCluster, metadata: {name: etcd, namespace: tenant-a}, spec: {storage: {size: 4Gi, storageClassName: ""}, tls: {client: {serverSecretRef: {name: etcd-server-tls}, operatorClientSecretRef: {name: etcd-client-tls}}, peer: {secretRef: {name: etcd-peer-tls}}}}}
    asserts:
      - failedTemplate: {errorPattern: 'spec.storage.storageClassName "", these values give unset.*backup \+ restore.*revert the value, which is "-"'}
  - it: accepts an unchanged empty storageClassName
    set: {storageClass: "-"}
    kubernetesProvider:
      scheme: *scheme
      objects:
        - {apiVersion: etcd-operator.cozystack.io/v1alpha2, kind: EtcdCluster, metadata: {name: etcd, namespace: tenant-a}, spec: {storage: {size: 4Gi, storageClassName: ""}, tls: {client: {serverSecretRef: {name: etcd-server-tls}, operatorClientSecretRef: {name: etcd-client-tls}}, peer: {secretRef: {name: etcd-peer-tls}}}}}
    asserts:
      - notFailedTemplate: {}
  - it: rejects a smaller size
    set: {size: 3Gi}
    kubernetesProvider:
      scheme: *scheme
      objects:
        - {apiVersion: etcd-operator.cozystack.io/v1alpha2, kind: EtcdCluster, metadata: {name: etcd, namespace: tenant-a}, spec: {storage: {size: 4Gi}, tls: {client: {serverSecretRef: {name: etcd-server-tls}, operatorClientSecretRef: {name: etcd-client-tls}}, peer: {secretRef: {name: etcd-peer-tls}}}}}
    asserts:
      - failedTemplate: {errorPattern: 'size: the running EtcdCluster has spec.storage.size "4Gi", these values give "3Gi", which is smaller.*StorageMigration'}
  - it: rejects a smaller size in another unit
    set: {size: 4G}
    kubernetesProvider:
      scheme: *scheme
      objects:
        - {apiVersion: etcd-operator.cozystack.io/v1alpha2, kind: EtcdCluster, metadata: {name: etcd, namespace: tenant-a}, spec: {storage: {size: 4Gi}, tls: {client: {serverSecretRef: {name: etcd-server-tls}, operatorClientSecretRef: {name: etcd-client-tls}}, peer: {secretRef: {name: etcd-peer-tls}}}}}
    asserts:
      - failedTemplate: {errorPattern: 'spec.storage.size "4Gi".*backup \+ restore'}
  - it: rejects a cluster with memory storage
    kubernetesProvider:
      scheme: *scheme
      objects:
        - {apiVersion: etcd-operator.cozystack.io/v1alpha2, kind: EtcdCluster, metadata: {name: etcd, namespace: tenant-a}, spec: {storage: {size: 4Gi, medium: Memory}, tls: {client: {serverSecretRef: {name: etcd-server-tls}, operatorClientSecretRef: {name: etcd-client-tls}}, peer: {secretRef: {name: etcd-peer-tls}}}}}
    asserts:
      - failedTemplate: {errorPattern: 'spec.storage.medium "Memory".*backup \+ restore'}
  - it: rejects a cluster with different TLS settings
    kubernetesProvider:
      scheme: *scheme
      objects:
        - {apiVersion: etcd-operator.cozystack.io/v1alpha2, kind: EtcdCluster, metadata: {name: etcd, namespace: tenant-a}, spec: {storage: {size: 4Gi}, tls: {client: {certManager: {serverIssuerRef: {name: i, kind: Issuer}}}}}}
    asserts:
      - failedTemplate: {errorPattern: 'spec.tls .*certManager.*backup \+ restore'}
  - it: rejects a cluster without TLS
    kubernetesProvider:
      scheme: *scheme
      objects:
        - {apiVersion: etcd-operator.cozystack.io/v1alpha2, kind: EtcdCluster, metadata: {name: etcd, namespace: tenant-a}, spec: {storage: {size: 4Gi}}}
    asserts:
      - failedTemplate: {errorPattern: 'spec.tls .*backup \+ restore'}
  - it: rejects a cluster with auth
    kubernetesProvider:
      scheme: *scheme
      objects:
        - {apiVersion: etcd-operator.cozystack.io/v1alpha2, kind: EtcdCluster, metadata: {name: etcd, namespace: tenant-a}, spec: {storage: {size: 4Gi}, tls: {client: {serverSecretRef: {name: etcd-server-tls}, operatorClientSecretRef: {name: etcd-client-tls}}, peer: {secretRef: {name: etcd-peer-tls}}}, auth: {enabled: true}}}
    asserts:
      - failedTemplate: {errorPattern: 'spec.auth .*backup \+ restore'}
  - it: rejects changing the key type of the existing CA
    set: {certificates: {privateKey: {algorithm: ECDSA, size: 384}}}
    kubernetesProvider:
      scheme: *scheme
      objects:
        - {apiVersion: cert-manager.io/v1, kind: Certificate, metadata: {name: etcd-ca, namespace: tenant-a}, spec: {privateKey: {algorithm: RSA, size: 4096.0}}}
    asserts:
      - failedTemplate: {errorPattern: 'certificates.privateKey: the existing CA etcd-ca has the key type RSA 4096, these values give ECDSA 384'}
  - it: accepts the key type of the existing CA
    kubernetesProvider:
      scheme: *scheme
      objects:
        - {apiVersion: cert-manager.io/v1, kind: Certificate, metadata: {name: etcd-ca, namespace: tenant-a}, spec: {privateKey: {algorithm: RSA, size: 4096.0}}}
    asserts:
      - notFailedTemplate: {}
  - it: rejects another tenant's DataStore
    set: {dataStore: {name: shared}}
    kubernetesProvider:
      scheme: *scheme
      objects:
        - {apiVersion: kamaji.clastix.io/v1alpha1, kind: DataStore, metadata: {name: shared, annotations: {meta.helm.sh/release-name: etcd, meta.helm.sh/release-namespace: tenant-b}}}
    asserts:
      - failedTemplate: {errorPattern: 'dataStore.name: DataStore "shared" belongs to the release tenant-b/etcd'}
  - it: rejects a DataStore without a release, which Flux would adopt
    set: {dataStore: {name: default}}
    kubernetesProvider:
      scheme: *scheme
      objects:
        - {apiVersion: kamaji.clastix.io/v1alpha1, kind: DataStore, metadata: {name: default}, spec: {driver: etcd, endpoints: ["etcd-0.etcd.kamaji-system.svc:2379", "etcd-1.etcd.kamaji-system.svc:2379"]}}
    asserts:
      - failedTemplate: {errorPattern: 'dataStore.name: DataStore "default" already exists and points to etcd-0.etcd.kamaji-system.svc:2379, etcd-1'}
  - it: accepts a DataStore without a release that points to this etcd, as after kubectl apply or Argo CD
    kubernetesProvider:
      scheme: *scheme
      objects:
        - {apiVersion: kamaji.clastix.io/v1alpha1, kind: DataStore, metadata: {name: tenant-a}, spec: {driver: etcd, endpoints: ["etcd.tenant-a.svc:2379"]}}
    asserts:
      - notFailedTemplate: {}
  - it: accepts the release's own DataStore
    kubernetesProvider:
      scheme: *scheme
      objects:
        - {apiVersion: kamaji.clastix.io/v1alpha1, kind: DataStore, metadata: {name: tenant-a, annotations: {meta.helm.sh/release-name: etcd, meta.helm.sh/release-namespace: tenant-a}}}
    asserts:
      - notFailedTemplate: {}
  - it: ignores another tenant's DataStore if dataStore is disabled
    set: {dataStore: {enabled: false, name: shared}}
    kubernetesProvider:
      scheme: *scheme
      objects:
        - {apiVersion: kamaji.clastix.io/v1alpha1, kind: DataStore, metadata: {name: shared, annotations: {meta.helm.sh/release-name: etcd, meta.helm.sh/release-namespace: tenant-b}}}
    asserts:
      - notFailedTemplate: {}
  - it: rejects a leftover leaf certificate whose CA is missing
    kubernetesProvider:
      scheme: *scheme
      objects:
        - {apiVersion: v1, kind: Secret, metadata: {name: etcd-server-tls, namespace: tenant-a}, data: {tls.crt: eA==, tls.key: eA==, ca.crt: eA==}}
    asserts:
      - failedTemplate: {errorPattern: 'Secret etcd-server-tls is left from an earlier install, but the Secret of its CA, etcd-ca-tls, is missing'}
  - it: rejects a leftover peer certificate whose CA Secret is empty
    kubernetesProvider:
      scheme: *scheme
      objects:
        - {apiVersion: v1, kind: Secret, metadata: {name: etcd-peer-tls, namespace: tenant-a}, data: {tls.crt: eA==, tls.key: eA==, ca.crt: eA==}}
        - {apiVersion: v1, kind: Secret, metadata: {name: etcd-peer-ca-tls, namespace: tenant-a}, data: {tls.key: ""}}
    asserts:
      - failedTemplate: {errorPattern: 'Secret etcd-peer-tls is left .* etcd-peer-ca-tls, is missing'}
  - it: accepts a complete set of leftover Secrets
    kubernetesProvider:
      scheme: *scheme
      objects:
        - {apiVersion: v1, kind: Secret, metadata: {name: etcd-ca-tls, namespace: tenant-a}, data: {tls.crt: eA==, tls.key: eA==, ca.crt: eA==}}
        - {apiVersion: v1, kind: Secret, metadata: {name: etcd-peer-ca-tls, namespace: tenant-a}, data: {tls.crt: eA==, tls.key: eA==, ca.crt: eA==}}
        - {apiVersion: v1, kind: Secret, metadata: {name: etcd-server-tls, namespace: tenant-a}, data: {tls.crt: eA==, tls.key: eA==, ca.crt: eA==}}
        - {apiVersion: v1, kind: Secret, metadata: {name: etcd-peer-tls, namespace: tenant-a}, data: {tls.crt: eA==, tls.key: eA==, ca.crt: eA==}}
        - {apiVersion: v1, kind: Secret, metadata: {name: etcd-client-tls, namespace: tenant-a}, data: {tls.crt: eA==, tls.key: eA==, ca.crt: eA==}}
    asserts:
      - notFailedTemplate: {}
  - it: accepts leftover CA Secrets without leaf certificates
    kubernetesProvider:
      scheme: *scheme
      objects:
        - {apiVersion: v1, kind: Secret, metadata: {name: etcd-ca-tls, namespace: tenant-a}, data: {tls.crt: eA==, tls.key: eA==, ca.crt: eA==}}
        - {apiVersion: v1, kind: Secret, metadata: {name: etcd-peer-ca-tls, namespace: tenant-a}, data: {tls.crt: eA==, tls.key: eA==, ca.crt: eA==}}
    asserts:
      - notFailedTemplate: {}
  - it: rejects changing the key type of the existing peer CA
    kubernetesProvider:
      scheme: *scheme
      objects:
        - {apiVersion: cert-manager.io/v1, kind: Certificate, metadata: {name: etcd-peer-ca, namespace: tenant-a}, spec: {privateKey: {algorithm: RSA, size: 2048.0}}}
    asserts:
      - failedTemplate: {errorPattern: 'the existing CA etcd-peer-ca has the key type RSA 2048, these values give RSA 4096'}
  - it: rejects a leftover CA with another key type
    kubernetesProvider:
      scheme: *scheme
      objects:
        - {apiVersion: v1, kind: Secret, metadata: {name: etcd-ca-tls, namespace: tenant-a}, data: {tls.crt: eA==, tls.key: LS0tLS1CRUdJTiBFQyBQUklWQVRFIEtFWS0tLS0tCnh4eHh4eHh4eHh4eHh4eHh4eHh4eHh4eHh4eHh4eHh4eHh4eHh4eHh4eHh4eHh4eHh4eHh4eHh4eHh4eHh4eHh4eHh4eHh4eHh4eHh4eHh4eHh4eHh4eHh4eHh4eHh4eHh4eHh4eHh4eHh4eHh4eHh4eHh4eHh4eHh4eHh4eHh4eHh4eHh4eHh4eHh4eHh4eHh4eHh4eHh4eHh4eHh4eHh4eHh4eHh4eHh4eHh4eHh4eHh4eHh4eHh4eHh4eHh4eHh4eHg=}}
    asserts:
      - failedTemplate: {errorPattern: 'Secret etcd-ca-tls of an earlier install has the key type ECDSA 256, these values give RSA 4096'}
  - it: accepts a leftover CA with the same key type
    set: {certificates: {privateKey: {algorithm: ECDSA, size: 256}}}
    kubernetesProvider:
      scheme: *scheme
      objects:
        - {apiVersion: v1, kind: Secret, metadata: {name: etcd-ca-tls, namespace: tenant-a}, data: {tls.crt: eA==, tls.key: LS0tLS1CRUdJTiBFQyBQUklWQVRFIEtFWS0tLS0tCnh4eHh4eHh4eHh4eHh4eHh4eHh4eHh4eHh4eHh4eHh4eHh4eHh4eHh4eHh4eHh4eHh4eHh4eHh4eHh4eHh4eHh4eHh4eHh4eHh4eHh4eHh4eHh4eHh4eHh4eHh4eHh4eHh4eHh4eHh4eHh4eHh4eHh4eHh4eHh4eHh4eHh4eHh4eHh4eHh4eHh4eHh4eHh4eHh4eHh4eHh4eHh4eHh4eHh4eHh4eHh4eHh4eHh4eHh4eHh4eHh4eHh4eHh4eHh4eHh4eHg=}}
    asserts:
      - notFailedTemplate: {}
  - it: rejects renaming a DataStore in use
    set: {dataStore: {name: other}}
    kubernetesProvider:
      scheme: *scheme
      objects:
        - {apiVersion: kamaji.clastix.io/v1alpha1, kind: DataStore, metadata: {name: tenant-a, annotations: {meta.helm.sh/release-name: etcd, meta.helm.sh/release-namespace: tenant-a}}, status: {usedBy: [tenant-a/one]}}
    asserts:
      - failedTemplate: {errorPattern: 'dataStore: these values give "other" and delete DataStore "tenant-a", which tenant-a/one use.s.'}
  - it: rejects reverting a DataStore in use to the default name
    kubernetesProvider:
      scheme: *scheme
      objects:
        - {apiVersion: cert-manager.io/v1, kind: Certificate, metadata: {name: etcd-client, namespace: tenant-a, annotations: {cozy-etcd.io/datastore: shared}}}
        - {apiVersion: kamaji.clastix.io/v1alpha1, kind: DataStore, metadata: {name: shared, annotations: {meta.helm.sh/release-name: etcd, meta.helm.sh/release-namespace: tenant-a}}, status: {usedBy: [tenant-a/one]}}
    asserts:
      - failedTemplate: {errorPattern: 'dataStore: these values give "tenant-a" and delete DataStore "shared", which tenant-a/one use.s.; revert the value'}
  - it: accepts an unchanged name for a DataStore in use
    set: {dataStore: {name: shared}}
    kubernetesProvider:
      scheme: *scheme
      objects:
        - {apiVersion: cert-manager.io/v1, kind: Certificate, metadata: {name: etcd-client, namespace: tenant-a, annotations: {cozy-etcd.io/datastore: shared}}}
        - {apiVersion: kamaji.clastix.io/v1alpha1, kind: DataStore, metadata: {name: shared, annotations: {meta.helm.sh/release-name: etcd, meta.helm.sh/release-namespace: tenant-a}}, status: {usedBy: [tenant-a/one]}}
    asserts:
      - notFailedTemplate: {}
  - it: rejects disabling a DataStore in use
    set: {dataStore: {enabled: false}}
    capabilities: {apiVersions: [kamaji.clastix.io/v1alpha1/DataStore]}
    kubernetesProvider:
      scheme: *scheme
      objects:
        - {apiVersion: kamaji.clastix.io/v1alpha1, kind: DataStore, metadata: {name: tenant-a, annotations: {meta.helm.sh/release-name: etcd, meta.helm.sh/release-namespace: tenant-a}}, status: {usedBy: [tenant-a/one]}}
    asserts:
      - failedTemplate: {errorPattern: 'dataStore: these values give none and delete DataStore "tenant-a", which tenant-a/one use.s.'}
  - it: accepts renaming an unused DataStore
    set: {dataStore: {name: other}}
    kubernetesProvider:
      scheme: *scheme
      objects:
        - {apiVersion: kamaji.clastix.io/v1alpha1, kind: DataStore, metadata: {name: tenant-a, annotations: {meta.helm.sh/release-name: etcd, meta.helm.sh/release-namespace: tenant-a}}, status: {usedBy: []}}
    asserts:
      - notFailedTemplate: {}
