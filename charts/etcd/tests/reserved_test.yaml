suite: Values that Cozystack reserves
templates: [checks.yaml, NOTES.txt]
release: {name: etcd, namespace: tenant-a}
set: {_namespace: {etcd: tenant-a}}
tests:
  - it: refuses the DataStore name of a tenant that has no etcd yet
    set: {dataStore: {name: tenant-b}}
    template: checks.yaml
    kubernetesProvider: &new
      scheme: &scheme
        v1/Secret: {gvr: {version: v1, resource: secrets}, namespaced: true}
        etcd-operator.cozystack.io/v1alpha2/EtcdCluster: {gvr: {group: etcd-operator.cozystack.io, version: v1alpha2, resource: etcdclusters}, namespaced: true}
        gitops.cozy-etcd.io/v1alpha1/Etcd: {gvr: {group: gitops.cozy-etcd.io, version: v1alpha1, resource: etcds}, namespaced: true}
        cert-manager.io/v1/Certificate: {gvr: {group: cert-manager.io, version: v1, resource: certificates}, namespaced: true}
        kamaji.clastix.io/v1alpha1/DataStore: {gvr: {group: kamaji.clastix.io, version: v1alpha1, resource: datastores}, namespaced: false}
      objects:
        - &values {apiVersion: v1, kind: Secret, metadata: {name: cozystack-values, namespace: tenant-a}}
    asserts:
      - failedTemplate: {errorPattern: 'dataStore.name: on Cozystack, "tenant-b" is reserved for the etcd of tenant-b.*leave dataStore.name empty.*See https://'}
  - it: refuses the DataStore name of a child tenant
    set: {dataStore: {name: tenant-a-dev}}
    template: checks.yaml
    kubernetesProvider: *new
    asserts:
      - failedTemplate: {errorPattern: 'reserved for the etcd of tenant-a-dev'}
  - it: refuses another tenant's name with a suffix
    set: {dataStore: {name: tenant-b.kubernetes-prod}}
    template: checks.yaml
    kubernetesProvider: *new
    asserts:
      - failedTemplate: {errorPattern: 'reserved for the etcd of tenant-b,'}
  - it: accepts the defaults without a warning
    template: NOTES.txt
    kubernetesProvider: *new
    asserts:
      - notMatchRegexRaw: {pattern: 'WARNING (dataStore|pod)'}
  - it: accepts the tenant's own name with a suffix
    set: {dataStore: {name: tenant-a.extra}}
    template: checks.yaml
    kubernetesProvider: *new
    asserts:
      - notFailedTemplate: {}
  - it: accepts a name that no tenant can have
    set: {dataStore: {name: shared}}
    template: checks.yaml
    kubernetesProvider: *new
    asserts:
      - notFailedTemplate: {}
  - it: ignores the name of a disabled DataStore
    set: {dataStore: {enabled: false, name: tenant-b}}
    template: checks.yaml
    kubernetesProvider: *new
    asserts:
      - notFailedTemplate: {}
  - it: refuses a label of Cozystack's network policies
    set: {podLabels: {policy.cozystack.io/allow-to-apiserver: true}}
    template: checks.yaml
    kubernetesProvider: *new
    asserts:
      - failedTemplate: {errorPattern: 'podLabels: policy.cozystack.io/allow-to-apiserver: "true" has a prefix that is reserved on Cozystack.*remove the key'}
  - it: refuses the label of a security group, whose value is empty
    set: {podLabels: {securitygroup.sdn.cozystack.io/db: ""}}
    template: checks.yaml
    kubernetesProvider: *new
    asserts:
      - failedTemplate: {errorPattern: 'podLabels: securitygroup.sdn.cozystack.io/db'}
  - it: refuses a label of Cilium
    set: {podLabels: {io.cilium.k8s.policy.serviceaccount: other}}
    template: checks.yaml
    kubernetesProvider: *new
    asserts:
      - failedTemplate: {errorPattern: 'podLabels: io.cilium.k8s.policy.serviceaccount'}
  - it: refuses an annotation of Kube-OVN
    set: {podAnnotations: {ovn.kubernetes.io/logical_switch: other}}
    template: checks.yaml
    kubernetesProvider: *new
    asserts:
      - failedTemplate: {errorPattern: 'podAnnotations: ovn.kubernetes.io/logical_switch'}
  - it: refuses an annotation of Multus, also in GitOps mode
    set: {gitops: {enabled: true}, podAnnotations: {k8s.v1.cni.cncf.io/networks: tenant-b/net}}
    template: checks.yaml
    kubernetesProvider: *new
    asserts:
      - failedTemplate: {errorPattern: 'podAnnotations: k8s.v1.cni.cncf.io/networks'}
  - it: accepts other keys, and the label that the chart sets itself
    set:
      podLabels: {team: a, cozystack.io/service: ingress, notcozystack.io/a: b, cozystack.io.example.com/a: b}
      podAnnotations: {prometheus.io/scrape: true, cluster-autoscaler.kubernetes.io/safe-to-evict: false}
    template: checks.yaml
    kubernetesProvider: *new
    asserts:
      - notFailedTemplate: {}
  - it: reserves nothing outside Cozystack
    set: {_namespace: null, dataStore: {name: tenant-b}, podLabels: {policy.cozystack.io/allow-to-apiserver: true}}
    kubernetesProvider: *new
    asserts:
      - notFailedTemplate: {}
        template: checks.yaml
      - notMatchRegexRaw: {pattern: 'WARNING (dataStore|pod)'}
        template: NOTES.txt
  - it: upgrades a release that already has reserved values, and warns about each
    release: {upgrade: true}
    set:
      dataStore: {name: tenant-b}
      podLabels: {policy.cozystack.io/allow-to-apiserver: true}
      podAnnotations: {ovn.kubernetes.io/logical_switch: old}
    kubernetesProvider: &existing
      scheme: *scheme
      objects:
        - *values
        - {apiVersion: kamaji.clastix.io/v1alpha1, kind: DataStore, metadata: {name: tenant-b, annotations: {meta.helm.sh/release-name: etcd, meta.helm.sh/release-namespace: tenant-a}}}
        - apiVersion: etcd-operator.cozystack.io/v1alpha2
          kind: EtcdCluster
          metadata: {name: etcd, namespace: tenant-a}
          spec:
            storage: {size: 4Gi}
            tls: {client: {serverSecretRef: {name: etcd-server-tls}, operatorClientSecretRef: {name: etcd-client-tls}}, peer: {secretRef: {name: etcd-peer-tls}}}
            additionalMetadata: {labels: {policy.cozystack.io/allow-to-apiserver: "true"}, annotations: {ovn.kubernetes.io/logical_switch: old}}
    asserts:
      - notFailedTemplate: {}
        template: checks.yaml
      - matchRegexRaw: {pattern: '(?s)WARNING dataStore.name: .*WARNING podLabels: .*WARNING podAnnotations: '}
        template: NOTES.txt
  - it: refuses a change of an existing reserved value
    release: {upgrade: true}
    set: {dataStore: {name: tenant-b}, podAnnotations: {ovn.kubernetes.io/logical_switch: new}}
    template: checks.yaml
    kubernetesProvider: *existing
    asserts:
      - failedTemplate: {errorPattern: 'podAnnotations: ovn.kubernetes.io/logical_switch: "new"'}
  - it: refuses a further reserved key in an existing release
    release: {upgrade: true}
    set: {dataStore: {name: tenant-b}, podLabels: {policy.cozystack.io/allow-to-apiserver: true, policy.cozystack.io/allow-to-etcd: true}}
    template: checks.yaml
    kubernetesProvider: *existing
    asserts:
      - failedTemplate: {errorPattern: 'podLabels: policy.cozystack.io/allow-to-etcd'}
  - it: refuses a change from one reserved DataStore name to another
    release: {upgrade: true}
    set: {dataStore: {name: tenant-c}}
    template: checks.yaml
    kubernetesProvider: *existing
    asserts:
      - failedTemplate: {errorPattern: 'reserved for the etcd of tenant-c'}
  - it: accepts a reserved label that only the Etcd of GitOps mode has so far
    release: {upgrade: true}
    capabilities: {apiVersions: [gitops.cozy-etcd.io/v1alpha1/Etcd]}
    set: {gitops: {enabled: true}, podLabels: {policy.cozystack.io/allow-to-apiserver: true}}
    template: checks.yaml
    kubernetesProvider:
      scheme: *scheme
      objects:
        - *values
        - {apiVersion: gitops.cozy-etcd.io/v1alpha1, kind: Etcd, metadata: {name: etcd, namespace: tenant-a}, spec: {additionalMetadata: {labels: {policy.cozystack.io/allow-to-apiserver: "true"}}}}
    asserts:
      - notFailedTemplate: {}
  - it: only warns without cluster access, because the release may exist
    set: {dataStore: {name: tenant-b}}
    asserts:
      - notFailedTemplate: {}
        template: checks.yaml
      - matchRegexRaw: {pattern: 'WARNING dataStore.name: '}
        template: NOTES.txt
  - it: advises no other name to a tenant whose own DataStore belongs to another release
    template: checks.yaml
    kubernetesProvider: &taken
      scheme: *scheme
      objects:
        - {apiVersion: kamaji.clastix.io/v1alpha1, kind: DataStore, metadata: {name: tenant-a, annotations: {meta.helm.sh/release-name: etcd, meta.helm.sh/release-namespace: tenant-b}}}
    asserts:
      - failedTemplate: {errorPattern: 'belongs to the release tenant-b/etcd; ask an administrator to free that name.*Another dataStore.name does not help.*See https://'}
  - it: advises no other name to a tenant whose own DataStore points elsewhere
    template: checks.yaml
    kubernetesProvider:
      scheme: *scheme
      objects:
        - {apiVersion: kamaji.clastix.io/v1alpha1, kind: DataStore, metadata: {name: tenant-a}, spec: {endpoints: ["etcd.tenant-b.svc:2379"]}}
    asserts:
      - failedTemplate: {errorPattern: 'points to etcd.tenant-b.svc:2379; ask an administrator to free that name'}
  - it: advises another name outside Cozystack
    set: {_namespace: null}
    template: checks.yaml
    kubernetesProvider: *taken
    asserts:
      - failedTemplate: {errorPattern: 'set dataStore.name to a name of your own'}
  - it: refuses a toleration, which would open the platform's nodes to the tenant
    set: {tolerations: [{operator: Exists}]}
    template: checks.yaml
    kubernetesProvider: *new
    asserts:
      - failedTemplate: {errorPattern: 'tolerations: .*Exists.* is reserved on Cozystack'}
  - it: accepts a toleration that an administrator has given the etcd
    release: {upgrade: true}
    capabilities: {apiVersions: [gitops.cozy-etcd.io/v1alpha1/Etcd]}
    set: {gitops: {enabled: true}, tolerations: [{key: pool, value: etcd}]}
    template: checks.yaml
    kubernetesProvider:
      scheme: *scheme
      objects:
        - *values
        - {apiVersion: gitops.cozy-etcd.io/v1alpha1, kind: Etcd, metadata: {name: etcd, namespace: tenant-a}, spec: {tolerations: [{value: etcd, key: pool}]}}
    asserts:
      - notFailedTemplate: {}
