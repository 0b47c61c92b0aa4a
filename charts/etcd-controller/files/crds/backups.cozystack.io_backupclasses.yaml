---
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  annotations:
    controller-gen.kubebuilder.io/version: v0.23.0
  name: backupclasses.backups.cozystack.io
spec:
  group: backups.cozystack.io
  names:
    kind: BackupClass
    listKind: BackupClassList
    plural: backupclasses
    shortNames:
    - bclass
    singular: backupclass
  scope: Cluster
  versions:
  - additionalPrinterColumns:
    - jsonPath: .spec.strategies[*].application.kind
      name: Kinds
      type: string
    - jsonPath: .spec.strategies[*].strategyRef.name
      name: Strategies
      type: string
    - jsonPath: .metadata.creationTimestamp
      name: Age
      type: date
    name: v1alpha1
    schema:
      openAPIV3Schema:
        description: |-
          BackupClass defines how each kind of application is backed up. An administrator creates it, and tenants refer to it
          in their BackupJobs and Plans.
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
            description: Spec maps kinds of applications to strategies.
            properties:
              strategies:
                description: |-
                  Strategies lists the entries of the class. The first entry that matches an application is used. An application
                  that matches no entry cannot be backed up with this class.
                items:
                  description: BackupClassStrategy is one entry of a BackupClass.
                  properties:
                    application:
                      description: Application selects the kind of application to
                        which the entry applies.
                      properties:
                        apiGroup:
                          description: APIGroup is the API group of the application.
                            Defaults to apps.cozystack.io.
                          type: string
                        kind:
                          description: Kind is the kind of the application, such as
                            Etcd.
                          type: string
                      required:
                      - kind
                      type: object
                    parameters:
                      additionalProperties:
                        type: string
                      description: |-
                        Parameters are available to the strategy's templates as .Parameters. They also configure retention, scheduling,
                        verification and restores, for example retention.maxCount: "14". They are copied into the status of each Backup,
                        which tenants can read, so they must not contain secrets.
                      type: object
                    strategyRef:
                      description: StrategyRef refers to the cluster-scoped strategy
                        that performs the backup.
                      properties:
                        apiGroup:
                          description: |-
                            APIGroup is the group for the resource being referenced.
                            If APIGroup is not specified, the specified Kind must be in the core API group.
                            For any other third-party types, APIGroup is required.
                          type: string
                        kind:
                          description: Kind is the type of resource being referenced
                          type: string
                        name:
                          description: Name is the name of resource being referenced
                          type: string
                      required:
                      - kind
                      - name
                      type: object
                      x-kubernetes-map-type: atomic
                  required:
                  - application
                  - strategyRef
                  type: object
                type: array
            required:
            - strategies
            type: object
          status:
            description: Status is the observed state of the class.
            properties:
              conditions:
                description: Conditions report the state of the class.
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
            type: object
        type: object
    served: true
    storage: true
    subresources:
      status: {}
