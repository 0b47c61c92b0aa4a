---
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  annotations:
    controller-gen.kubebuilder.io/version: v0.23.0
    options.cozystack.io/source.applicationRef.kind: appkind
    options.cozystack.io/source.backupClassName: backupclass
  name: plans.backups.cozystack.io
spec:
  group: backups.cozystack.io
  names:
    categories:
    - cozy-etcd
    kind: Plan
    listKind: PlanList
    plural: plans
    shortNames:
    - bplan
    singular: plan
  scope: Namespaced
  versions:
  - additionalPrinterColumns:
    - jsonPath: .spec.applicationRef.name
      name: Application
      type: string
    - jsonPath: .spec.backupClassName
      name: Class
      type: string
    - jsonPath: .spec.schedule.cron
      name: Cron
      type: string
    - jsonPath: .status.conditions[?(@.type=="Ready")].status
      name: Ready
      type: string
    - jsonPath: .status.conditions[?(@.type=="Ready")].reason
      name: Reason
      type: string
    - jsonPath: .metadata.creationTimestamp
      name: Age
      type: date
    name: v1alpha1
    schema:
      openAPIV3Schema:
        description: Plan creates BackupJobs on a schedule.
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
            description: Spec defines what to back up, with which class, and when.
            properties:
              applicationRef:
                description: |-
                  ApplicationRef refers to the application to back up, in the namespace of the Plan. Its apiGroup defaults to
                  apps.cozystack.io. For example: {kind: Etcd, name: etcd}.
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
              backupClassName:
                description: BackupClassName is the name of the BackupClass that each
                  BackupJob uses.
                type: string
              concurrencyPolicy:
                description: |-
                  ConcurrencyPolicy defines what happens to a run that is due while an earlier run of this Plan is unfinished. Allow
                  creates its BackupJob anyway. Forbid delays it by up to five minutes and then skips it, unless the earlier run is
                  24 hours old. If the field is not set, the run is skipped at once.
                enum:
                - Allow
                - Forbid
                type: string
              schedule:
                description: Schedule defines when BackupJobs are created.
                properties:
                  cron:
                    description: |-
                      Cron is a five-field cron expression, such as "0 */6 * * *". It is evaluated in UTC unless it starts with a time
                      zone, as in "CRON_TZ=Europe/Berlin 0 3 * * *".
                    type: string
                  type:
                    description: Type is the format of the schedule. Defaults to cron,
                      the only supported value.
                    type: string
                type: object
            required:
            - applicationRef
            - backupClassName
            - schedule
            type: object
          status:
            description: Status reports the state of the schedule and of retention.
            properties:
              conditions:
                description: Conditions report the state of the Plan, such as Ready
                  and Retention.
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
              lastScheduleTime:
                description: LastScheduleTime is the time up to which each scheduled
                  run was started, skipped or missed.
                format: date-time
                type: string
            type: object
        type: object
    selectableFields:
    - jsonPath: .spec.applicationRef.apiGroup
    - jsonPath: .spec.applicationRef.kind
    - jsonPath: .spec.applicationRef.name
    served: true
    storage: true
    subresources:
      status: {}
