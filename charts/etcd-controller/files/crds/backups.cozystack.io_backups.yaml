---
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  annotations:
    controller-gen.kubebuilder.io/version: v0.23.0
    options.cozystack.io/source.applicationRef.kind: appkind
  name: backups.backups.cozystack.io
spec:
  group: backups.cozystack.io
  names:
    categories:
    - cozy-etcd
    kind: Backup
    listKind: BackupList
    plural: backups
    shortNames:
    - bkp
    singular: backup
  scope: Namespaced
  versions:
  - additionalPrinterColumns:
    - jsonPath: .status.phase
      name: Phase
      type: string
    - jsonPath: .spec.applicationRef.name
      name: Application
      type: string
    - jsonPath: .metadata.labels['cozy-etcd\.io/proof']
      name: Proof
      type: string
    - jsonPath: .spec.takenAt
      name: Taken
      type: date
    - jsonPath: .status.artifact.sizeBytes
      name: Bytes
      type: integer
    - jsonPath: .spec.driverMetadata['cozy-etcd\.io/revision']
      name: Revision
      type: string
    - jsonPath: .spec.driverMetadata['cozy-etcd\.io/etcd-version']
      name: Version
      priority: 1
      type: string
    - jsonPath: .status.artifact.uri
      name: URI
      priority: 1
      type: string
    - jsonPath: .metadata.creationTimestamp
      name: Age
      type: date
    name: v1alpha1
    schema:
      openAPIV3Schema:
        description: |-
          Backup describes one stored snapshot of an application's data. It has no owner, so deleting its BackupJob or Plan
          does not delete it.

          The kind has no status subresource: the status is written together with the object.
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
            description: Spec describes what was backed up, when, and with which strategy.
            properties:
              applicationRef:
                description: ApplicationRef refers to the application that was backed
                  up.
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
              driverMetadata:
                additionalProperties:
                  type: string
                description: |-
                  DriverMetadata holds what the strategy needs to locate and restore the snapshot, such as the bucket and the etcd
                  version. It contains no secrets.
                type: object
              planRef:
                description: PlanRef refers to the Plan that scheduled the backup,
                  if any.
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
              strategyRef:
                description: StrategyRef refers to the strategy that created the Backup
                  and can restore it.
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
              takenAt:
                description: TakenAt is the time at which the snapshot was taken.
                format: date-time
                type: string
            required:
            - applicationRef
            - strategyRef
            - takenAt
            type: object
          status:
            description: Status describes the stored object and the results of its
              verification.
            properties:
              artifact:
                description: Artifact describes the stored object.
                properties:
                  checksum:
                    description: Checksum is the digest of the entire object in the
                      form ALGORITHM:HEX, such as sha256:9f86d0….
                    type: string
                  sizeBytes:
                    description: SizeBytes is the size of the object in bytes.
                    format: int64
                    type: integer
                  uri:
                    description: URI is the location of the object, such as s3://bucket/key.
                    type: string
                required:
                - uri
                type: object
              conditions:
                description: Conditions report the state of the Backup, such as Ready,
                  Stored, Verified and Restorable.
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
              phase:
                description: Phase is Pending, Ready or Failed.
                type: string
              underlyingResources:
                description: |-
                  UnderlyingResources is a strategy-specific document, identified by its kind and apiVersion. The Etcd strategy
                  writes an EtcdBackupSnapshot, which holds the rendered destination and the class parameters.
                type: object
                x-kubernetes-preserve-unknown-fields: true
            type: object
        type: object
    selectableFields:
    - jsonPath: .spec.applicationRef.apiGroup
    - jsonPath: .spec.applicationRef.kind
    - jsonPath: .spec.applicationRef.name
    served: true
    storage: true
    subresources: {}
