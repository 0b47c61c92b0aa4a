---
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  annotations:
    controller-gen.kubebuilder.io/version: v0.23.0
  name: etcdautoscalers.autoscaling.cozy-etcd.io
spec:
  group: autoscaling.cozy-etcd.io
  names:
    kind: EtcdAutoscaler
    listKind: EtcdAutoscalerList
    plural: etcdautoscalers
    shortNames:
    - etcdas
    singular: etcdautoscaler
  scope: Namespaced
  versions:
  - additionalPrinterColumns:
    - jsonPath: .spec.etcdRef.name
      name: Etcd
      type: string
    - jsonPath: .status.size
      name: Size
      type: string
    - jsonPath: .status.quota
      name: Quota
      type: string
    - jsonPath: .status.memory
      name: Memory
      type: string
    - jsonPath: .status.conditions[?(@.type=="Ready")].reason
      name: Status
      type: string
    - jsonPath: .metadata.creationTimestamp
      name: Age
      type: date
    - jsonPath: .status.conditions[?(@.type=="Ready")].message
      name: Message
      priority: 1
      type: string
    name: v1alpha1
    schema:
      openAPIV3Schema:
        description: |-
          EtcdAutoscaler grows the volumes, the quota and the memory of a GitOps Etcd as its database and its usage grow.
          EtcdOpsRequests roll out the changes. It never lowers a value.
        properties:
          apiVersion:
            description: |-
              APIVersion defines the versioned schema of this representation of an object.
              Servers should convert recognized schemas to the latest internal value, and
              may reject unrecognized values.
              More info: https://git.k8s.io/community/contributors/devel/sig-architecture/api-conventions.md#resources
            type: string
          kind:
            description: |-
              Kind is a string value representing the REST resource this object represents.
              Servers may infer this from the endpoint the client submits requests to.
              Cannot be updated.
              In CamelCase.
              More info: https://git.k8s.io/community/contributors/devel/sig-architecture/api-conventions.md#types-kinds
            type: string
          metadata:
            type: object
          spec:
            description: Spec defines what may grow, when, and how far.
            properties:
              compute:
                description: Compute makes the autoscaler own the memory limit and
                  request in spec.resources of the Etcd.
                properties:
                  cooldown:
                    default: 10m
                    description: |-
                      Cooldown is how long the autoscaler waits after it has changed the memory. During that time, neither high usage
                      nor an OOM kill causes another change. Defaults to 10m.
                    maxLength: 32
                    type: string
                    x-kubernetes-validations:
                    - message: must be a duration such as 90s, 10m or 1h30m
                      rule: self.matches('^ *[+]?(0|( *([0-9]+[.]?[0-9]*|[.][0-9]+|(?i:an?
                        )) *(m|(?i:[nuµm]?s|[hdwy]|(sec|second|min|minute|hr|hour|day|wk|week|yr|year)s?)),?(
                        *(?i:and ))?)+) *$')
                  maxMemory:
                    anyOf:
                    - type: integer
                    - type: string
                    description: MaxMemory is the largest memory limit of a member,
                      such as 4Gi.
                    pattern: ^(\+|-)?(([0-9]+(\.[0-9]*)?)|(\.[0-9]+))(([KMGTPE]i)|[numkMGTPE]|([eE](\+|-)?(([0-9]+(\.[0-9]*)?)|(\.[0-9]+))))?$
                    x-kubernetes-int-or-string: true
                    x-kubernetes-validations:
                    - message: must be from 16Mi to 1Pi, such as 4Gi
                      rule: isQuantity(string(self)) && quantity(string(self)).compareTo(quantity('16Mi'))
                        >= 0 && quantity(string(self)).compareTo(quantity('1Pi'))
                        <= 0
                  step:
                    default: 50
                    description: Step is the percentage by which the memory limit
                      is raised. Defaults to 50.
                    format: int32
                    maximum: 300
                    minimum: 10
                    type: integer
                  threshold:
                    default: 80
                    description: |-
                      Threshold is the percentage of the memory limit that a member must use before the limit is raised. The page cache
                      does not count as usage. Defaults to 80.
                    format: int32
                    maximum: 95
                    minimum: 10
                    type: integer
                required:
                - maxMemory
                type: object
              etcdRef:
                description: EtcdRef refers to the Etcd (gitops.cozy-etcd.io), in
                  the namespace of the autoscaler. It is immutable.
                properties:
                  name:
                    default: ""
                    description: |-
                      Name of the referent.
                      This field is effectively required, but due to backwards compatibility is
                      allowed to be empty. Instances of this type with an empty value here are
                      almost certainly wrong.
                      More info: https://kubernetes.io/docs/concepts/overview/working-with-objects/names/#names
                    type: string
                type: object
                x-kubernetes-map-type: atomic
                x-kubernetes-validations:
                - message: name must be the name of an Etcd in the namespace of the
                    autoscaler, such as etcd, without a namespace or kind
                  rule: has(self.name) && size(self.name) <= 253 && self.name.matches('^[a-z0-9]([-a-z0-9.]*[a-z0-9])?$')
                - message: 'etcdRef is immutable: delete this autoscaler and create
                    another'
                  rule: self == oldSelf
              storage:
                description: Storage makes the autoscaler own spec.storage.size and
                  spec.options.quotaBackendBytes of the Etcd.
                properties:
                  maxQuota:
                    anyOf:
                    - type: integer
                    - type: string
                    default: 8Gi
                    description: MaxQuota is the upper limit for the database quota.
                      Defaults to 8Gi, the largest size with which etcd is tested.
                    pattern: ^(\+|-)?(([0-9]+(\.[0-9]*)?)|(\.[0-9]+))(([KMGTPE]i)|[numkMGTPE]|([eE](\+|-)?(([0-9]+(\.[0-9]*)?)|(\.[0-9]+))))?$
                    x-kubernetes-int-or-string: true
                    x-kubernetes-validations:
                    - message: must be from 1Mi to 1Pi, such as 8Gi
                      rule: isQuantity(string(self)) && quantity(string(self)).compareTo(quantity('1Mi'))
                        >= 0 && quantity(string(self)).compareTo(quantity('1Pi'))
                        <= 0
                  maxSize:
                    anyOf:
                    - type: integer
                    - type: string
                    description: |-
                      MaxSize is the largest size of a member's volume, such as 20Gi. The quota is raised to at most half of what
                      the file system and 384Mi for etcd's log leave, so that a defragmentation fits.
                    pattern: ^(\+|-)?(([0-9]+(\.[0-9]*)?)|(\.[0-9]+))(([KMGTPE]i)|[numkMGTPE]|([eE](\+|-)?(([0-9]+(\.[0-9]*)?)|(\.[0-9]+))))?$
                    x-kubernetes-int-or-string: true
                    x-kubernetes-validations:
                    - message: must be from 1Mi to 1Pi, such as 20Gi
                      rule: isQuantity(string(self)) && quantity(string(self)).compareTo(quantity('1Mi'))
                        >= 0 && quantity(string(self)).compareTo(quantity('1Pi'))
                        <= 0
                  step:
                    default: 50
                    description: |-
                      Step is the percentage by which the quota is raised. For a fast-growing database, the autoscaler uses a step of
                      up to 300 percent. Defaults to 50.
                    format: int32
                    maximum: 300
                    minimum: 10
                    type: integer
                  threshold:
                    default: 80
                    description: |-
                      Threshold is the percentage of the quota that the database must reach before the autoscaler acts. The autoscaler
                      acts earlier if the database would be full within ten minutes at its current rate of growth. Defaults to 80.
                    format: int32
                    maximum: 95
                    minimum: 10
                    type: integer
                required:
                - maxSize
                type: object
            required:
            - etcdRef
            type: object
            x-kubernetes-validations:
            - message: set storage, compute or both
              rule: has(self.storage) || has(self.compute)
          status:
            description: Status records the values that the autoscaler wants, and
              what limits them.
            properties:
              conditions:
                description: |-
                  Conditions are Ready, Reconciling, Stalled, StoragePressure, StorageLimited, MemoryPressure and MemoryLimited.
                  Ready stays true at a limit, so that tools that wait for it can still upgrade the release.
                items:
                  description: Condition contains details for one aspect of the current
                    state of this API Resource.
                  properties:
                    lastTransitionTime:
                      description: |-
                        lastTransitionTime is the last time the condition transitioned from one status to another.
                        This should be when the underlying condition changed.  If that is not known, then using the time when the API field changed is acceptable.
                      format: date-time
                      type: string
                    message:
                      description: |-
                        message is a human readable message indicating details about the transition.
                        This may be an empty string.
                      maxLength: 32768
                      type: string
                    observedGeneration:
                      description: |-
                        observedGeneration represents the .metadata.generation that the condition was set based upon.
                        For instance, if .metadata.generation is currently 12, but the .status.conditions[x].observedGeneration is 9, the condition is out of date
                        with respect to the current state of the instance.
                      format: int64
                      minimum: 0
                      type: integer
                    reason:
                      description: |-
                        reason contains a programmatic identifier indicating the reason for the condition's last transition.
                        Producers of specific condition types may define expected values and meanings for this field,
                        and whether the values are considered a guaranteed API.
                        The value should be a CamelCase string.
                        This field may not be empty.
                      maxLength: 1024
                      minLength: 1
                      pattern: ^[A-Za-z]([A-Za-z0-9_,:]*[A-Za-z0-9_])?$
                      type: string
                    status:
                      description: status of the condition, one of True, False, Unknown.
                      enum:
                      - "True"
                      - "False"
                      - Unknown
                      type: string
                    type:
                      description: type of condition in CamelCase or in foo.example.com/CamelCase.
                      maxLength: 316
                      pattern: ^([a-z0-9]([-a-z0-9]*[a-z0-9])?(\.[a-z0-9]([-a-z0-9]*[a-z0-9])?)*/)?(([A-Za-z0-9][-A-Za-z0-9_.]*)?[A-Za-z0-9])$
                      type: string
                  required:
                  - lastTransitionTime
                  - message
                  - reason
                  - status
                  - type
                  type: object
                type: array
                x-kubernetes-list-map-keys:
                - type
                x-kubernetes-list-type: map
              memory:
                anyOf:
                - type: integer
                - type: string
                description: Memory is the memory limit of each member. It is set
                  while the autoscaler owns it.
                pattern: ^(\+|-)?(([0-9]+(\.[0-9]*)?)|(\.[0-9]+))(([KMGTPE]i)|[numkMGTPE]|([eE](\+|-)?(([0-9]+(\.[0-9]*)?)|(\.[0-9]+))))?$
                x-kubernetes-int-or-string: true
              memoryChangedAt:
                description: MemoryChangedAt is the time from which spec.compute.cooldown
                  is counted.
                format: date-time
                type: string
              observedGeneration:
                description: ObservedGeneration is the generation of the spec that
                  this status describes.
                format: int64
                type: integer
              quota:
                anyOf:
                - type: integer
                - type: string
                description: Quota is the database size at which etcd refuses writes.
                  It is set while the autoscaler owns it.
                pattern: ^(\+|-)?(([0-9]+(\.[0-9]*)?)|(\.[0-9]+))(([KMGTPE]i)|[numkMGTPE]|([eE](\+|-)?(([0-9]+(\.[0-9]*)?)|(\.[0-9]+))))?$
                x-kubernetes-int-or-string: true
              size:
                anyOf:
                - type: integer
                - type: string
                description: Size is the size of each volume. It is set while the
                  autoscaler owns it.
                pattern: ^(\+|-)?(([0-9]+(\.[0-9]*)?)|(\.[0-9]+))(([KMGTPE]i)|[numkMGTPE]|([eE](\+|-)?(([0-9]+(\.[0-9]*)?)|(\.[0-9]+))))?$
                x-kubernetes-int-or-string: true
            type: object
        required:
        - spec
        type: object
    served: true
    storage: true
    subresources:
      status: {}
