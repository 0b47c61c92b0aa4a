suite: Secrets created before cert-manager fills them
templates: [secrets-precreated.yaml]
release: {name: etcd, namespace: tenant-a}
tests:
  - it: renders none by default without cluster access, where they could replace filled ones
    asserts:
      - hasDocuments: {count: 0}
  - it: renders none without a DataStore
    set: {dataStore: {enabled: false, precreateSecrets: true}}
    asserts:
      - hasDocuments: {count: 0}
  - it: renders the two empty Secrets that the DataStore references, but none that members mount
    set: {dataStore: {precreateSecrets: true}}
    asserts:
      - hasDocuments: {count: 2}
      - equal: {path: metadata.name, value: etcd-ca-tls}
        documentIndex: 0
      - equal: {path: metadata.name, value: etcd-client-tls}
        documentIndex: 1
      - equal: {path: data, value: {tls.crt: "", tls.key: ""}}
      - equal: {path: type, value: kubernetes.io/tls}
  - it: renders them as hooks that Helm deletes neither before creation nor after success
    set: {dataStore: {precreateSecrets: true}}
    asserts:
      - equal: {path: 'metadata.annotations["helm.sh/hook"]', value: "pre-install,pre-upgrade"}
      - equal: {path: 'metadata.annotations["helm.sh/hook-delete-policy"]', value: hook-failed}
  - it: makes Argo CD skip them, because it does no lookups and would empty filled ones
    set: {dataStore: {precreateSecrets: true}}
    asserts:
      - equal: {path: 'metadata.annotations["argocd.argoproj.io/hook"]', value: Skip}
  - it: omits a Secret that exists
    set: {dataStore: {precreateSecrets: true}}
    kubernetesProvider:
      scheme:
        v1/Secret: {gvr: {version: v1, resource: secrets}, namespaced: true}
        etcd-operator.cozystack.io/v1alpha2/EtcdCluster: {gvr: {group: etcd-operator.cozystack.io, version: v1alpha2, resource: etcdclusters}, namespaced: true}
        cert-manager.io/v1/Certificate: {gvr: {group: cert-manager.io, version: v1, resource: certificates}, namespaced: true}
        kamaji.clastix.io/v1alpha1/DataStore: {gvr: {group: kamaji.clastix.io, version: v1alpha1, resource: datastores}, namespaced: false}
      objects:
        - {apiVersion: v1, kind: Secret, metadata: {name: etcd-ca-tls, namespace: tenant-a}}
    asserts:
      - hasDocuments: {count: 1}
      - equal: {path: metadata.name, value: etcd-client-tls}
