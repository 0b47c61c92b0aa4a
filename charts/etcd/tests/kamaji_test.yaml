suite: DataStore and headless Service
release: {name: etcd, namespace: tenant-a}
tests:
  - it: names the DataStore after the namespace and points it to the Service
    template: datastore.yaml
    asserts:
      - equal: {path: metadata.name, value: tenant-a}
      - notExists: {path: metadata.namespace}
      - equal: {path: spec.driver, value: etcd}
      - equal: {path: spec.endpoints, value: ["etcd.tenant-a.svc:2379"]}
      - equal:
          path: spec.tlsConfig
          value:
            certificateAuthority:
              certificate: {secretReference: {name: etcd-ca-tls, namespace: tenant-a, keyPath: tls.crt}}
              privateKey: {secretReference: {name: etcd-ca-tls, namespace: tenant-a, keyPath: tls.key}}
            clientCertificate:
              certificate: {secretReference: {name: etcd-client-tls, namespace: tenant-a, keyPath: tls.crt}}
              privateKey: {secretReference: {name: etcd-client-tls, namespace: tenant-a, keyPath: tls.key}}
  - it: gives each tenant its own DataStore name
    template: datastore.yaml
    release: {name: etcd, namespace: tenant-b}
    asserts:
      - equal: {path: metadata.name, value: tenant-b}
      - equal: {path: spec.endpoints, value: ["etcd.tenant-b.svc:2379"]}
  - it: keeps a numeric namespace a string
    template: datastore.yaml
    release: {name: etcd, namespace: "123"}
    asserts:
      - equal: {path: metadata.name, value: "123"}
  - it: uses a custom DataStore name
    template: datastore.yaml
    set: {dataStore: {name: shared}}
    asserts:
      - equal: {path: metadata.name, value: shared}
  - it: omits a disabled DataStore
    template: datastore.yaml
    set: {dataStore: {enabled: false}}
    asserts:
      - hasDocuments: {count: 0}

  - it: keeps the headless Service that members of the previous operator use
    template: service-headless.yaml
    asserts:
      - equal: {path: metadata.name, value: etcd-headless}
      - equal: {path: spec.clusterIP, value: None}
      - equal: {path: spec.publishNotReadyAddresses, value: true}
      - equal: {path: "spec.ports[0].port", value: 2379}
      - equal: {path: "spec.ports[1].port", value: 2380}
  - it: selects members but not snapshot Pods, which have only the cluster label
    template: service-headless.yaml
    asserts:
      - equal:
          path: spec.selector
          value:
            app.kubernetes.io/name: etcd
            app.kubernetes.io/instance: etcd
            app.kubernetes.io/managed-by: etcd-operator
            etcd-operator.cozystack.io/cluster: etcd
