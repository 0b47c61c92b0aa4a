suite: EtcdCluster
templates: [etcdcluster.yaml]
release: {name: etcd, namespace: tenant-a}
tests:
  - it: renders the defaults
    asserts:
      - containsDocument: {apiVersion: etcd-operator.cozystack.io/v1alpha2, kind: EtcdCluster, name: etcd, namespace: tenant-a}
      - equal: {path: spec.version, value: "3.6.11"}
      - equal: {path: spec.replicas, value: 3}
      - equal:
          path: spec.resources
          value: {limits: {cpu: 1000m, memory: 512Mi}, requests: {cpu: 100m, memory: 512Mi}}
      - equal:
          path: spec.options
          value: {quotaBackendBytes: 3758096384, autoCompactionMode: periodic, autoCompactionRetention: 5m, snapshotCount: 10000}
      - equal: {path: spec.additionalMetadata.labels, value: {cozystack.io/service: etcd}}

  - it: refers to its Secrets by name, and to nothing that the operator would issue
    asserts:
      - equal:
          path: spec.tls
          value:
            client: {serverSecretRef: {name: etcd-server-tls}, operatorClientSecretRef: {name: etcd-client-tls}}
            peer: {secretRef: {name: etcd-peer-tls}}

  - it: says nothing about what is immutable or the restore's own
    asserts:
      - notExists: {path: spec.auth}
      - notExists: {path: spec.bootstrap}
      - notExists: {path: spec.storage.medium}

  - it: "C68: the first start has time for a node that is added on demand"
    asserts:
      - equal: {path: spec.progressDeadlineSeconds, value: 1800}
  - it: "C68: the tenant may give it more"
    set: {progressDeadlineSeconds: 3600}
    asserts:
      - equal: {path: spec.progressDeadlineSeconds, value: 3600}
  - it: "C68: values of an older release do not know it"
    set: {progressDeadlineSeconds: null}
    asserts:
      - notExists: {path: spec.progressDeadlineSeconds}

  - it: "C78: a mirror that asks for a password"
    set: {imagePullSecrets: [{name: mirror}]}
    asserts:
      - equal: {path: spec.imagePullSecrets, value: [{name: mirror}]}
  - it: "C78: most ask for none"
    asserts:
      - notExists: {path: spec.imagePullSecrets}
  - it: "C78: a bare name"
    set: {imagePullSecrets: [mirror]}
    asserts:
      - failedTemplate: {errorPattern: "at '/imagePullSecrets/0': got string, want object"}

  - it: "C01: the size goes through as it is spelled"
    set: {size: 1.5Gi}
    asserts:
      - equal: {path: spec.storage.size, value: 1.5Gi}
      - equal: {path: spec.options.quotaBackendBytes, value: 1073741824}
  - it: "C01: a bare integer is no power of ten"
    set: {size: 10737418240}
    asserts:
      - equal: {path: spec.storage.size, value: "10737418240"}
      - equal: {path: spec.options.quotaBackendBytes, value: 8589934592}
  - it: "C01: decimal units are not binary ones"
    set: {size: 500M}
    asserts:
      - equal: {path: spec.options.quotaBackendBytes, value: 250000000}
  - it: "C01: the milli form that the API server writes back"
    set: {size: 219902325555200m}
    asserts:
      - equal: {path: spec.options.quotaBackendBytes, value: 8589934592}
  - it: "C01: zero is no size"
    set: {size: 0Gi}
    asserts:
      - failedTemplate: {errorMessage: 'size: "0Gi" is zero; write for example 4Gi'}

  - it: "C03: a big volume gets the 8 GiB that etcd is tested with"
    set: {size: 20Gi}
    asserts:
      - equal: {path: spec.options.quotaBackendBytes, value: 8589934592}
  - it: "C03: an explicit quota larger than the volume"
    set: {size: 1Gi, quotaBackendBytes: 2Gi}
    asserts:
      - failedTemplate: {errorPattern: 'quotaBackendBytes: 2Gi \(2147483648 bytes\) is larger than the volume, size 1Gi'}

  - it: "C04: the empty class omits the key"
    asserts:
      - notExists: {path: spec.storage.storageClassName}
  - it: "C04: null omits the key"
    set: {storageClass: null}
    asserts:
      - notExists: {path: spec.storage.storageClassName}
  - it: "C04: a name is a name"
    set: {storageClass: fast}
    asserts:
      - equal: {path: spec.storage.storageClassName, value: fast}
  - it: "C04: a dash is explicitly no class"
    set: {storageClass: "-"}
    asserts:
      - equal: {path: spec.storage.storageClassName, value: ""}

  - it: spreads members over nodes and zones where that is possible, and only members
    asserts:
      - notExists: {path: spec.topologySpreadConstraints}
      - notExists: {path: spec.affinity.podAntiAffinity.requiredDuringSchedulingIgnoredDuringExecution}
      - equal:
          path: spec.affinity.podAntiAffinity.preferredDuringSchedulingIgnoredDuringExecution
          value:
            - weight: 100
              podAffinityTerm:
                topologyKey: kubernetes.io/hostname
                labelSelector: &members
                  matchLabels:
                    app.kubernetes.io/name: etcd
                    app.kubernetes.io/instance: etcd
                    app.kubernetes.io/managed-by: etcd-operator
                    etcd-operator.cozystack.io/cluster: etcd
            - weight: 100
              podAffinityTerm: {topologyKey: topology.kubernetes.io/zone, labelSelector: *members}
  - it: "C67: the platform's spread over zones, counted over members only"
    set:
      _cluster:
        scheduling:
          globalAppTopologySpreadConstraints: |
            topologySpreadConstraints:
              - {maxSkew: 1, topologyKey: topology.kubernetes.io/zone, whenUnsatisfiable: DoNotSchedule}
              - {maxSkew: 2, topologyKey: rack, whenUnsatisfiable: ScheduleAnyway, nodeTaintsPolicy: Honor, labelSelector: {matchLabels: {app: other}}, matchLabelKeys: [pod-template-hash]}
    asserts:
      - equal:
          path: spec.topologySpreadConstraints
          value:
            - {maxSkew: 1, topologyKey: topology.kubernetes.io/zone, whenUnsatisfiable: DoNotSchedule, labelSelector: *members}
            - {maxSkew: 2, topologyKey: rack, whenUnsatisfiable: ScheduleAnyway, nodeTaintsPolicy: Honor, labelSelector: *members}
      - exists: {path: "spec.affinity.podAntiAffinity.preferredDuringSchedulingIgnoredDuringExecution[1]"}
  - it: takes a given affinity verbatim, in place of the default
    set:
      affinity: {nodeAffinity: {requiredDuringSchedulingIgnoredDuringExecution: {nodeSelectorTerms: [{matchExpressions: [{key: disk, operator: In, values: [ssd]}]}]}}}
    asserts:
      - equal:
          path: spec.affinity
          value: {nodeAffinity: {requiredDuringSchedulingIgnoredDuringExecution: {nodeSelectorTerms: [{matchExpressions: [{key: disk, operator: In, values: [ssd]}]}]}}}

  - it: divides CPU by the platform's ratio
    set: {_cluster: {cpu-allocation-ratio: "4"}, resources: {cpu: 2}}
    asserts:
      - equal: {path: spec.resources.limits.cpu, value: "2"}
      - equal: {path: spec.resources.requests.cpu, value: 500m}
  - it: leaves out a resource that is taken away
    set: {resources: {cpu: null}}
    asserts:
      - equal: {path: spec.resources, value: {limits: {memory: 512Mi}, requests: {memory: 512Mi}}}
  - it: half a byte of memory is a slip
    set: {resources: {memory: 512m}}
    asserts:
      - failedTemplate: {errorPattern: 'resources.memory: "512m" is 1 bytes'}

  - it: "C51: 0 parks the cluster"
    set: {replicas: 0}
    asserts:
      - equal: {path: spec.replicas, value: 0}
  - it: "C57: is deleted with its release, since its certificates are too"
    asserts:
      - notExists: {path: 'metadata.annotations["helm.sh/resource-policy"]'}
  - it: null in an affinity is nothing given; the CRD would refuse it
    set:
      affinity: {nodeAffinity: null, podAffinity: {requiredDuringSchedulingIgnoredDuringExecution: null, preferredDuringSchedulingIgnoredDuringExecution: [{weight: 100, podAffinityTerm: {topologyKey: zone, namespaceSelector: null, labelSelector: {matchLabels: {app: a}}}}]}}
    asserts:
      - equal:
          path: spec.affinity
          value: {podAffinity: {preferredDuringSchedulingIgnoredDuringExecution: [{weight: 100, podAffinityTerm: {topologyKey: zone, labelSelector: {matchLabels: {app: a}}}}]}}
  - it: an affinity of nothing but null leaves the default
    set: {affinity: {nodeAffinity: null, podAntiAffinity: null}}
    asserts:
      - exists: {path: "spec.affinity.podAntiAffinity.preferredDuringSchedulingIgnoredDuringExecution[0]"}
  - it: an empty rule asks for no spreading
    set: {affinity: {podAntiAffinity: {}}}
    asserts:
      - equal: {path: spec.affinity, value: {podAntiAffinity: {}}}

  - it: leaves it to a person to say go
    set: {changes: Manual}
    asserts:
      - equal: {path: metadata.annotations, value: {argocd.argoproj.io/sync-options: Prune=false}}
  - it: has edits of a new etcd reach its members by themselves
    asserts:
      - equal: {path: metadata.annotations, value: {argocd.argoproj.io/sync-options: Prune=false, cozy-etcd.io/changes: Automatic}}
  - it: "takes Off for a word, also without quotes"
    set: {changes: false}
    asserts:
      - equal: {path: metadata.annotations, value: {argocd.argoproj.io/sync-options: Prune=false, cozy-etcd.io/changes: "Off"}}

  - it: asks for defragmentation by a schedule
    set: {changes: Manual, defragment: {schedule: "0 */6 * * *"}}
    asserts:
      - equal: {path: metadata.annotations, value: {argocd.argoproj.io/sync-options: Prune=false, cozy-etcd.io/defragment: "0 */6 * * *", cozy-etcd.io/defragment-free: 200Mi, cozy-etcd.io/defragment-full: "80"}}
  - it: asks for none where an older release's values do not know it
    set: {changes: Manual, defragment: null}
    asserts:
      - equal: {path: metadata.annotations, value: {argocd.argoproj.io/sync-options: Prune=false}}
