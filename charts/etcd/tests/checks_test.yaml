suite: Checks
templates: [checks.yaml]
release: {name: etcd, namespace: tenant-a}
tests:
  - it: renders no objects
    asserts:
      - hasDocuments: {count: 0}
  - it: requires the release name etcd
    release: {name: etcd-b, namespace: tenant-a}
    asserts:
      - failedTemplate: {errorMessage: 'the release is called "etcd-b", but this chart must be installed as "etcd", once per namespace: helm install etcd ... --namespace tenant-a'}
  - it: rejects an even number of replicas
    set: {replicas: 4}
    asserts:
      - failedTemplate: {errorPattern: "replicas: 4 members tolerate no more failures than 3; write 3 or 5"}
  - it: accepts a version with a leading v
    set: {version: v3.6.11}
    asserts:
      - notFailedTemplate: {}
  - it: suggests the right key for a typo
    set: {storageclass: fast}
    asserts:
      - failedTemplate: {errorPattern: "storageclass: this chart has no such value[.] Did you mean storageClass[?]"}
  - it: suggests the plural of a key
    set: {replica: 3}
    asserts:
      - failedTemplate: {errorPattern: "replica: this chart has no such value[.] Did you mean replicas[?]"}
  - it: suggests the full path of a key at the wrong level
    set: {memory: 1Gi}
    asserts:
      - failedTemplate: {errorPattern: "memory: this chart has no such value[.] Did you mean resources.memory[?]"}
  - it: rejects a key of another chart
    set: {ingress: {a: b}}
    asserts:
      - failedTemplate: {errorPattern: "ingress: this chart has no such value[.] Its README lists all[.] .A key that only holds a YAML anchor begins with x-"}
  - it: accepts an x- key that holds a YAML anchor
    set: {x-small: &small {cpu: 500m, memory: 1Gi}, resources: *small}
    asserts:
      - notFailedTemplate: {}
  - it: accepts values of the previous chart and the platform
    set: {backup: {enabled: true, schedule: "0 2 * * *"}, _cluster: {scheduling: {}}, _namespace: {etcd: tenant-root}}
    asserts:
      - notFailedTemplate: {}
  - it: rejects an affinity weight out of range
    set: {affinity: {podAntiAffinity: {preferredDuringSchedulingIgnoredDuringExecution: [{weight: 100, podAffinityTerm: {topologyKey: a}}, {weight: 1000, podAffinityTerm: {topologyKey: b}}]}}}
    asserts:
      - failedTemplate: {errorPattern: "affinity: weight 1000 is not a whole number from 1 to 100"}
  - it: rejects a lowercase operator
    set: {affinity: {nodeAffinity: {requiredDuringSchedulingIgnoredDuringExecution: {nodeSelectorTerms: [{matchExpressions: [{key: a, operator: Exists}, {key: b, operator: in, values: [c]}]}]}}}}
    asserts:
      - failedTemplate: {errorPattern: 'affinity: operator "in" is not one of In, NotIn, Exists, DoesNotExist, Gt, Lt'}
  - it: accepts valid weights and operators, and labels with those names
    set: {affinity: {nodeAffinity: {preferredDuringSchedulingIgnoredDuringExecution: [{weight: 1, preference: {matchExpressions: [{key: a, operator: Gt, values: ["1"]}]}}]}, podAffinity: {preferredDuringSchedulingIgnoredDuringExecution: [{weight: 100, podAffinityTerm: {topologyKey: a, labelSelector: {matchLabels: {weight: "1000", operator: none}}}}]}}}
    asserts:
      - notFailedTemplate: {}
  - it: rejects a node selector operator in a Pod selector
    set: {affinity: {podAntiAffinity: {requiredDuringSchedulingIgnoredDuringExecution: [{topologyKey: a, labelSelector: {matchExpressions: [{key: b, operator: Gt, values: ["1"]}]}}]}}}
    asserts:
      - failedTemplate: {errorPattern: 'affinity: operator "Gt" is not one of In, NotIn, Exists, DoesNotExist; the API server'}
  - it: rejects values for Exists
    set: {affinity: {podAffinity: {requiredDuringSchedulingIgnoredDuringExecution: [{topologyKey: a, namespaceSelector: {matchExpressions: [{key: b, operator: Exists, values: [c]}]}}]}}}
    asserts:
      - failedTemplate: {errorPattern: 'affinity: b Exists ."c". takes no values'}
  - it: rejects NotIn without values
    set: {affinity: {nodeAffinity: {preferredDuringSchedulingIgnoredDuringExecution: [{weight: 1, preference: {matchExpressions: [{key: b, operator: NotIn}]}}]}}}
    asserts:
      - failedTemplate: {errorPattern: 'affinity: b NotIn .. needs values'}
  - it: rejects Lt with a non-numeric value
    set: {affinity: {nodeAffinity: {requiredDuringSchedulingIgnoredDuringExecution: {nodeSelectorTerms: [{matchExpressions: [{key: b, operator: Lt, values: [c]}]}]}}}}
    asserts:
      - failedTemplate: {errorPattern: 'affinity: b Lt ."c". needs one whole number in quotes'}
  - it: rejects an empty topologyKey
    set: {affinity: {podAntiAffinity: {requiredDuringSchedulingIgnoredDuringExecution: [{topologyKey: "", labelSelector: {}}]}}}
    asserts:
      - failedTemplate: {errorPattern: "affinity: topologyKey is empty; write for example kubernetes.io/hostname"}
  - it: rejects empty nodeSelectorTerms
    set: {affinity: {nodeAffinity: {requiredDuringSchedulingIgnoredDuringExecution: {nodeSelectorTerms: []}}}}
    asserts:
      - failedTemplate: {errorPattern: "affinity: nodeSelectorTerms is empty; write a term or leave the rule out"}
  - it: rejects a schedule with an hour out of range
    set: {defragment: {schedule: "0 24 * * *"}}
    asserts:
      - failedTemplate: {errorPattern: 'defragment.schedule: "0 24 [*] [*] [*]" is not a cron expression with five fields .*write for example 0 [*] [*] [*] [*]'}
  - it: rejects a schedule with seconds
    set: {defragment: {schedule: "0 0 * * * *"}}
    asserts:
      - failedTemplate: {errorPattern: 'defragment.schedule'}
  - it: accepts a schedule with a time zone, lists, ranges and steps
    set: {defragment: {schedule: "CRON_TZ=Europe/Berlin 5,35 1-5/2 ? JAN-MAR MON,WED"}}
    asserts:
      - notFailedTemplate: {}
  - it: accepts a predefined schedule
    set: {defragment: {schedule: "@daily"}}
    asserts:
      - notFailedTemplate: {}
  - it: rejects a defragment.free of zero
    set: {defragment: {schedule: "@daily", free: 0Mi}}
    asserts:
      - failedTemplate: {errorPattern: 'defragment.free: "0Mi" is zero; write for example 200Mi'}
