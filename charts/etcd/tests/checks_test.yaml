suite: Checks
templates: [checks.yaml]
release: {name: etcd, namespace: tenant-a}
tests:
  - it: renders nothing by itself
    asserts:
      - hasDocuments: {count: 0}
  - it: "C07: the release is called etcd"
    release: {name: etcd-b, namespace: tenant-a}
    asserts:
      - failedTemplate: {errorMessage: 'the release is called "etcd-b", but this chart must be installed as "etcd", once per namespace: helm install etcd ... --namespace tenant-a'}
  - it: "C51: even numbers"
    set: {replicas: 4}
    asserts:
      - failedTemplate: {errorPattern: "replicas: 4 members tolerate no more failures than 3; write 3 or 5"}
  - it: "C52: a version with a leading v"
    set: {version: v3.6.11}
    asserts:
      - notFailedTemplate: {}
  - it: a typo
    set: {storageclass: fast}
    asserts:
      - failedTemplate: {errorPattern: "storageclass: this chart has no such value[.] Did you mean storageClass[?]"}
  - it: "C80: a singular"
    set: {replica: 3}
    asserts:
      - failedTemplate: {errorPattern: "replica: this chart has no such value[.] Did you mean replicas[?]"}
  - it: "C80: a value that stands one level too high"
    set: {memory: 1Gi}
    asserts:
      - failedTemplate: {errorPattern: "memory: this chart has no such value[.] Did you mean resources.memory[?]"}
  - it: "C80: a word of another chart"
    set: {ingress: {a: b}}
    asserts:
      - failedTemplate: {errorPattern: "ingress: this chart has no such value[.] Its README lists all[.] .A key that only holds a YAML anchor begins with x-"}
  - it: "C80: a key that holds an anchor"
    set: {x-small: &small {cpu: 500m, memory: 1Gi}, resources: *small}
    asserts:
      - notFailedTemplate: {}
  - it: what the former chart and the platform leave behind
    set: {backup: {enabled: true, schedule: "0 2 * * *"}, _cluster: {scheduling: {}}, _namespace: {etcd: tenant-root}}
    asserts:
      - notFailedTemplate: {}
  - it: a weight that no Pod may have
    set: {affinity: {podAntiAffinity: {preferredDuringSchedulingIgnoredDuringExecution: [{weight: 100, podAffinityTerm: {topologyKey: a}}, {weight: 1000, podAffinityTerm: {topologyKey: b}}]}}}
    asserts:
      - failedTemplate: {errorPattern: "affinity: weight 1000 is not a whole number from 1 to 100"}
  - it: an operator in small letters
    set: {affinity: {nodeAffinity: {requiredDuringSchedulingIgnoredDuringExecution: {nodeSelectorTerms: [{matchExpressions: [{key: a, operator: Exists}, {key: b, operator: in, values: [c]}]}]}}}}
    asserts:
      - failedTemplate: {errorPattern: 'affinity: operator "in" is none of In, NotIn, Exists, DoesNotExist, Gt, Lt'}
  - it: weights and operators as they should be, and labels of those names
    set: {affinity: {nodeAffinity: {preferredDuringSchedulingIgnoredDuringExecution: [{weight: 1, preference: {matchExpressions: [{key: a, operator: Gt, values: ["1"]}]}}]}, podAffinity: {preferredDuringSchedulingIgnoredDuringExecution: [{weight: 100, podAffinityTerm: {topologyKey: a, labelSelector: {matchLabels: {weight: "1000", operator: none}}}}]}}}
    asserts:
      - notFailedTemplate: {}
  - it: what a selector of Pods does not know, though one of nodes does
    set: {affinity: {podAntiAffinity: {requiredDuringSchedulingIgnoredDuringExecution: [{topologyKey: a, labelSelector: {matchExpressions: [{key: b, operator: Gt, values: ["1"]}]}}]}}}
    asserts:
      - failedTemplate: {errorPattern: 'affinity: operator "Gt" is none of In, NotIn, Exists, DoesNotExist; the API server'}
  - it: values where none belong
    set: {affinity: {podAffinity: {requiredDuringSchedulingIgnoredDuringExecution: [{topologyKey: a, namespaceSelector: {matchExpressions: [{key: b, operator: Exists, values: [c]}]}}]}}}
    asserts:
      - failedTemplate: {errorPattern: 'affinity: b Exists ."c". takes no values'}
  - it: no values where some are needed
    set: {affinity: {nodeAffinity: {preferredDuringSchedulingIgnoredDuringExecution: [{weight: 1, preference: {matchExpressions: [{key: b, operator: NotIn}]}}]}}}
    asserts:
      - failedTemplate: {errorPattern: 'affinity: b NotIn .. needs values'}
  - it: a comparison with a word
    set: {affinity: {nodeAffinity: {requiredDuringSchedulingIgnoredDuringExecution: {nodeSelectorTerms: [{matchExpressions: [{key: b, operator: Lt, values: [c]}]}]}}}}
    asserts:
      - failedTemplate: {errorPattern: 'affinity: b Lt ."c". needs one whole number in quotes'}
  - it: no topology
    set: {affinity: {podAntiAffinity: {requiredDuringSchedulingIgnoredDuringExecution: [{topologyKey: "", labelSelector: {}}]}}}
    asserts:
      - failedTemplate: {errorPattern: "affinity: topologyKey is empty; write for example kubernetes.io/hostname"}
  - it: no terms
    set: {affinity: {nodeAffinity: {requiredDuringSchedulingIgnoredDuringExecution: {nodeSelectorTerms: []}}}}
    asserts:
      - failedTemplate: {errorPattern: "affinity: nodeSelectorTerms is empty; write a term or leave the rule out"}
  - it: schedules that never were
    set: {defragment: {schedule: "0 24 * * *"}}
    asserts:
      - failedTemplate: {errorPattern: 'defragment.schedule: "0 24 [*] [*] [*]" is not five fields of cron .*write for example 0 [*] [*] [*] [*]'}
  - it: a schedule with seconds
    set: {defragment: {schedule: "0 0 * * * *"}}
    asserts:
      - failedTemplate: {errorPattern: 'defragment.schedule'}
  - it: a schedule with a zone, lists, ranges and steps
    set: {defragment: {schedule: "CRON_TZ=Europe/Berlin 5,35 1-5/2 ? JAN-MAR MON,WED"}}
    asserts:
      - notFailedTemplate: {}
  - it: a schedule by its name
    set: {defragment: {schedule: "@daily"}}
    asserts:
      - notFailedTemplate: {}
  - it: a size that is none
    set: {defragment: {schedule: "@daily", free: 0Mi}}
    asserts:
      - failedTemplate: {errorPattern: 'defragment.free: "0Mi" is zero; write for example 200Mi'}
