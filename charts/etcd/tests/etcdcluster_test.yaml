suite: EtcdCluster
templates: [etcdcluster.yaml]
release: {name: etcd, namespace: tenant-a}
tests:
  - it: renders the defaults
    asserts:
      - containsDocument: {apiVersion: etcd-operator.cozystack.io/v1alpha2, kind: EtcdCluster, name: etcd, namespace: tenant-a}
      - equal: {path: spec.version, value: "3.6.18"}
      - equal: {path: spec.replicas, value: 3}
      - equal:
          path: spec.resources
          value: {limits: {cpu: 1000m, memory: 512Mi}, requests: {cpu: 100m, memory: 512Mi}}
      - equal:
          path: spec.options
          value: {quotaBackendBytes: 3355443200, autoCompactionMode: periodic, autoCompactionRetention: 5m, snapshotCount: 10000}
      - equal: {path: spec.additionalMetadata.labels, value: {cozystack.io/service: etcd}}

  - it: references its Secrets by name, so the operator issues no certificates
    asserts:
      - equal:
          path: spec.tls
          value:
            client: {serverSecretRef: {name: etcd-server-tls}, operatorClientSecretRef: {name: etcd-client-tls}}
            peer: {secretRef: {name: etcd-peer-tls}}

  - it: leaves auth, bootstrap and the storage medium unset
    asserts:
      - notExists: {path: spec.auth}
      - notExists: {path: spec.bootstrap}
      - notExists: {path: spec.storage.medium}

  - it: sets a progress deadline that allows for a node to be added on demand
    asserts:
      - equal: {path: spec.progressDeadlineSeconds, value: 1800}
  - it: accepts a longer progress deadline
    set: {progressDeadlineSeconds: 3600}
    asserts:
      - equal: {path: spec.progressDeadlineSeconds, value: 3600}
  - it: omits the progress deadline for values of an older release
    set: {progressDeadlineSeconds: null}
    asserts:
      - notExists: {path: spec.progressDeadlineSeconds}

  - it: passes imagePullSecrets through
    set: {imagePullSecrets: [{name: mirror}]}
    asserts:
      - equal: {path: spec.imagePullSecrets, value: [{name: mirror}]}
  - it: omits imagePullSecrets by default
    asserts:
      - notExists: {path: spec.imagePullSecrets}
  - it: rejects imagePullSecrets given as strings
    set: {imagePullSecrets: [mirror]}
    asserts:
      - failedTemplate: {errorPattern: "at '/imagePullSecrets/0': got string, want object"}

  - it: keeps the spelling of the size
    set: {size: 1.5Gi}
    asserts:
      - equal: {path: spec.storage.size, value: 1.5Gi}
      - equal: {path: spec.options.quotaBackendBytes, value: 880803840}
  - it: does not render an integer size in scientific notation
    set: {size: 10737418240}
    asserts:
      - equal: {path: spec.storage.size, value: "10737418240"}
      - equal: {path: spec.options.quotaBackendBytes, value: 8589934592}
  - it: distinguishes decimal from binary units
    set: {size: 500M}
    asserts:
      - equal: {path: spec.options.quotaBackendBytes, value: 199218750}
  - it: accepts the milli form that the API server returns
    set: {size: 219902325555200m}
    asserts:
      - equal: {path: spec.options.quotaBackendBytes, value: 8589934592}
  - it: rejects a size of zero
    set: {size: 0Gi}
    asserts:
      - failedTemplate: {errorMessage: 'size: "0Gi" is zero; write for example 4Gi'}

  - it: caps the quota at the 8 GiB that etcd is tested with
    set: {size: 20Gi}
    asserts:
      - equal: {path: spec.options.quotaBackendBytes, value: 8589934592}
  - it: rejects an explicit quota larger than the volume
    set: {size: 1Gi, quotaBackendBytes: 2Gi}
    asserts:
      - failedTemplate: {errorPattern: 'quotaBackendBytes: 2Gi \(2147483648 bytes\) is larger than the volume, size 1Gi'}

  - it: omits storageClassName for an empty storageClass
    asserts:
      - notExists: {path: spec.storage.storageClassName}
  - it: omits storageClassName for a null storageClass
    set: {storageClass: null}
    asserts:
      - notExists: {path: spec.storage.storageClassName}
  - it: passes a storageClass name through
    set: {storageClass: fast}
    asserts:
      - equal: {path: spec.storage.storageClassName, value: fast}
  - it: renders an empty storageClassName for a dash
    set: {storageClass: "-"}
    asserts:
      - equal: {path: spec.storage.storageClassName, value: ""}

  - it: prefers to spread members over nodes and zones, and selects only members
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
  - it: applies the platform's topology spread constraints to members only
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
  - it: omits a resource that is set to null
    set: {resources: {cpu: null}}
    asserts:
      - equal: {path: spec.resources, value: {limits: {memory: 512Mi}, requests: {memory: 512Mi}}}
  - it: rejects 512m of memory as a typo
    set: {resources: {memory: 512m}}
    asserts:
      - failedTemplate: {errorPattern: 'resources.memory: "512m" is 1 bytes'}

  - it: scales the cluster to zero
    set: {replicas: 0}
    asserts:
      - equal: {path: spec.replicas, value: 0}
  - it: is deleted with its release only on request
    set: {keepOnUninstall: false}
    asserts:
      - notExists: {path: 'metadata.annotations["helm.sh/resource-policy"]'}
  - it: drops nulls in the affinity, which the CRD would reject
    set:
      affinity: {nodeAffinity: null, podAffinity: {requiredDuringSchedulingIgnoredDuringExecution: null, preferredDuringSchedulingIgnoredDuringExecution: [{weight: 100, podAffinityTerm: {topologyKey: zone, namespaceSelector: null, labelSelector: {matchLabels: {app: a}}}}]}}
    asserts:
      - equal:
          path: spec.affinity
          value: {podAffinity: {preferredDuringSchedulingIgnoredDuringExecution: [{weight: 100, podAffinityTerm: {topologyKey: zone, labelSelector: {matchLabels: {app: a}}}}]}}
  - it: uses the default affinity if all given rules are null
    set: {affinity: {nodeAffinity: null, podAntiAffinity: null}}
    asserts:
      - exists: {path: "spec.affinity.podAntiAffinity.preferredDuringSchedulingIgnoredDuringExecution[0]"}
  - it: disables spreading with an empty rule
    set: {affinity: {podAntiAffinity: {}}}
    asserts:
      - equal: {path: spec.affinity, value: {podAntiAffinity: {}}}

  - it: sets no changes annotation for Manual
    set: {changes: Manual}
    asserts:
      - equal: {path: metadata.annotations, value: {argocd.argoproj.io/sync-options: "Prune=false,Delete=false", helm.sh/resource-policy: keep, cozy-etcd.io/isolate-control-planes: "true"}}
  - it: defaults to Automatic changes for a new cluster
    asserts:
      - equal: {path: metadata.annotations, value: {argocd.argoproj.io/sync-options: "Prune=false,Delete=false", helm.sh/resource-policy: keep, cozy-etcd.io/isolate-control-planes: "true", cozy-etcd.io/changes: Automatic}}
  - it: accepts an unquoted Off
    set: {changes: false}
    asserts:
      - equal: {path: metadata.annotations, value: {argocd.argoproj.io/sync-options: "Prune=false,Delete=false", helm.sh/resource-policy: keep, cozy-etcd.io/isolate-control-planes: "true", cozy-etcd.io/changes: "Off"}}

  - it: sets the annotations for scheduled defragmentation
    set: {changes: Manual, defragment: {schedule: "0 */6 * * *"}}
    asserts:
      - equal: {path: metadata.annotations, value: {argocd.argoproj.io/sync-options: "Prune=false,Delete=false", helm.sh/resource-policy: keep, cozy-etcd.io/isolate-control-planes: "true", cozy-etcd.io/defragment: "0 */6 * * *", cozy-etcd.io/defragment-free: 200Mi, cozy-etcd.io/defragment-full: "80"}}
  - it: omits defragmentation for values of an older release
    set: {changes: Manual, defragment: null}
    asserts:
      - equal: {path: metadata.annotations, value: {argocd.argoproj.io/sync-options: "Prune=false,Delete=false", helm.sh/resource-policy: keep, cozy-etcd.io/isolate-control-planes: "true"}}
  - it: asks for isolation with the values of an older release
    set: {dataStore: {isolate: null}}
    asserts:
      - equal: {path: 'metadata.annotations["cozy-etcd.io/isolate-control-planes"]', value: "true"}
  - it: does not ask for isolation if it is switched off
    set: {dataStore: {isolate: false}}
    asserts:
      - notExists: {path: 'metadata.annotations["cozy-etcd.io/isolate-control-planes"]'}
  - it: adds labels and annotations to the members
    set: {podLabels: {example.com/team: platform, tier: 1}, podAnnotations: {scrape: true}}
    asserts:
      - equal:
          path: spec.additionalMetadata
          value: {labels: {cozystack.io/service: etcd, example.com/team: platform, tier: "1"}, annotations: {scrape: "true"}}
