---
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  annotations:
    controller-gen.kubebuilder.io/version: v0.21.0
  name: etcdprotections.protection.cozy-etcd.io
spec:
  group: protection.cozy-etcd.io
  names:
    kind: EtcdProtection
    listKind: EtcdProtectionList
    plural: etcdprotections
    shortNames:
    - etcdprot
    singular: etcdprotection
  scope: Namespaced
  versions:
  - additionalPrinterColumns:
    - jsonPath: .status.health
      name: Health
      type: string
    - jsonPath: .status.protection
      name: Protection
      type: string
    - jsonPath: .status.newestBackup.takenAt
      name: Last Backup
      type: date
    - jsonPath: .status.nextRun.time
      name: Next Backup
      type: string
    - jsonPath: .status.conditions[?(@.type=="Ready")].status
      name: Ready
      type: string
    - jsonPath: .status.attention[0].reason
      name: Attention
      type: string
    - jsonPath: .status.attention[0].message
      name: Message
      priority: 1
      type: string
    name: v1alpha1
    schema:
      openAPIV3Schema:
        description: |-
          EtcdProtection reports the health and the backups of the etcd with the same name. The controller creates it, updates it when the
          assessment changes, and deletes it when no EtcdCluster, Plan, Backup or unfinished operation of that etcd is left.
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
          status:
            default:
              conditions:
              - lastTransitionTime: "1970-01-01T00:00:00Z"
                message: The etcd does not exist yet
                reason: Pending
                status: Unknown
                type: Ready
              health: ""
              protection: ""
              readyMembers: 0
              replicas: 0
            description: |-
              Status is the assessment. It is not a subresource, so the object is complete from its creation. The default makes Flux wait for an
              object that a user has created.
            properties:
              attention:
                description: Attention lists what needs attention, starting with the
                  members.
                items:
                  description: Problem is something that needs attention.
                  properties:
                    area:
                      description: Area is Service, Certificates, Autoscaler, Backups
                        or ChangeLog.
                      type: string
                    command:
                      description: Command has the arguments of a "kubectl cozy-etcd"
                        command that explains or fixes it, without the namespace.
                      items:
                        type: string
                      type: array
                    message:
                      description: Message gives the cause, for people.
                      type: string
                    reason:
                      description: |-
                        Reason identifies the problem. It is a value of health or protection, or one of RestoreFailed, CommitRefused, RequestFailed,
                        RequestStuck, MemberMissing, Unreachable, CertificateOverdue, OldCATrusted, AutoscalerBlocked and StoreUnreadable.
                      type: string
                    warning:
                      description: Warning marks what may be intended, or is expected
                        to pass.
                      type: boolean
                  type: object
                type: array
              autoscaler:
                description: Autoscaler is set if the etcd has an EtcdAutoscaler.
                properties:
                  memory:
                    anyOf:
                    - type: integer
                    - type: string
                    description: Memory is the memory of the members, if the autoscaler
                      owns it.
                    pattern: ^(\+|-)?(([0-9]+(\.[0-9]*)?)|(\.[0-9]+))(([KMGTPE]i)|[numkMGTPE]|([eE](\+|-)?(([0-9]+(\.[0-9]*)?)|(\.[0-9]+))))?$
                    x-kubernetes-int-or-string: true
                  name:
                    description: Name is the name of the EtcdAutoscaler.
                    type: string
                  problems:
                    description: Problems say why it does not work, or cannot grow
                      what is needed now. Each has the remedy.
                    items:
                      type: string
                    type: array
                  quota:
                    anyOf:
                    - type: integer
                    - type: string
                    description: Quota is the quota of the database, if the autoscaler
                      owns it.
                    pattern: ^(\+|-)?(([0-9]+(\.[0-9]*)?)|(\.[0-9]+))(([KMGTPE]i)|[numkMGTPE]|([eE](\+|-)?(([0-9]+(\.[0-9]*)?)|(\.[0-9]+))))?$
                    x-kubernetes-int-or-string: true
                  size:
                    anyOf:
                    - type: integer
                    - type: string
                    description: Size is the size of the volumes, if the autoscaler
                      owns it.
                    pattern: ^(\+|-)?(([0-9]+(\.[0-9]*)?)|(\.[0-9]+))(([KMGTPE]i)|[numkMGTPE]|([eE](\+|-)?(([0-9]+(\.[0-9]*)?)|(\.[0-9]+))))?$
                    x-kubernetes-int-or-string: true
                  state:
                    description: State is the reason of its Ready condition.
                    type: string
                type: object
              certificates:
                description: Certificates is the result of the controller's last inspection
                  of the certificates.
                properties:
                  cas:
                    description: CAs describes the CA certificates that a member loads
                      when it starts.
                    items:
                      description: TrustedCA describes the ca.crt of a Secret that
                        members mount.
                      properties:
                        notAfter:
                          description: NotAfter is when the CA certificate expires.
                          format: date-time
                          type: string
                        secret:
                          description: Secret is the name of the Secret.
                          type: string
                        since:
                          description: |-
                            Since is when it replaced an earlier CA certificate in the Secret. A member that started before then may still trust the earlier one.
                            It is removed once all members and API servers have restarted.
                          format: date-time
                          type: string
                      type: object
                    type: array
                  problems:
                    description: Problems are the certificates that are overdue for
                      renewal, and the clients of CA certificates that have been renewed.
                    items:
                      description: Problem is something that needs attention.
                      properties:
                        area:
                          description: Area is Service, Certificates, Autoscaler,
                            Backups or ChangeLog.
                          type: string
                        command:
                          description: Command has the arguments of a "kubectl cozy-etcd"
                            command that explains or fixes it, without the namespace.
                          items:
                            type: string
                          type: array
                        message:
                          description: Message gives the cause, for people.
                          type: string
                        reason:
                          description: |-
                            Reason identifies the problem. It is a value of health or protection, or one of RestoreFailed, CommitRefused, RequestFailed,
                            RequestStuck, MemberMissing, Unreachable, CertificateOverdue, OldCATrusted, AutoscalerBlocked and StoreUnreadable.
                          type: string
                        warning:
                          description: Warning marks what may be intended, or is expected
                            to pass.
                          type: boolean
                      type: object
                    type: array
                type: object
              changeLog:
                description: ChangeLog is set if a Plan enables the change log, or
                  bases remain.
                properties:
                  behind:
                    description: Behind means that the log is enabled, but cannot
                      be relied on.
                    type: boolean
                  message:
                    description: Message is that of the Plan's ChangeLog condition.
                    type: string
                  plan:
                    description: Plan is the Plan that reports on the log. It is empty
                      if only bases remain.
                    type: string
                  reason:
                    description: Reason is that of the Plan's ChangeLog condition.
                    type: string
                  through:
                    description: Through is the time up to which the open log is stored.
                      An EtcdProtection has it only while the log lags.
                    format: date-time
                    type: string
                  windows:
                    description: Windows are the restorable periods, oldest first.
                      A gap lies between each two.
                    items:
                      description: Window is a period in which any moment can be restored.
                      properties:
                        bases:
                          description: Bases counts the Backups from which a restore
                            into the window can start.
                          type: integer
                        cause:
                          description: Cause is why it ends. It is empty while the
                            window is open and current.
                          type: string
                        end:
                          description: End is the last restorable second. An EtcdProtection
                            omits it while the window is open and current.
                          format: date-time
                          type: string
                        start:
                          description: Start is the first restorable second.
                          format: date-time
                          type: string
                      type: object
                    type: array
                type: object
              check:
                description: Check is the result of the controller's last health check.
                  Health follows from it.
                properties:
                  alarms:
                    description: Alarms are the types of etcd's active alarms.
                    items:
                      type: string
                    type: array
                  clusterUID:
                    description: ClusterUID is the EtcdCluster that was checked.
                    type: string
                  message:
                    description: Message is the cause of any result other than Serving,
                      or of RefusingMembers.
                    type: string
                  readyMembers:
                    description: ReadyMembers is the number of voting members whose
                      Pod exists and is ready.
                    type: integer
                  refusingMembers:
                    description: RefusingMembers is the number of members that reject
                      a new connection, while another member serves.
                    type: integer
                  result:
                    description: Result is Serving, NoQuorum, NoRead, NotReady, Refused,
                      Unreachable or NoCredentials.
                    type: string
                type: object
              conditions:
                description: Conditions has Ready, which is True if nothing needs
                  attention.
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
              controllerNamespace:
                description: ControllerNamespace holds the Lease cozy-etcd-protection.
                  The status is current only while that Lease is renewed.
                type: string
              health:
                description: Health is Healthy, ScaledToZero, Starting, Restoring,
                  Degraded, Unavailable, ControlPlaneDown, Missing or Unknown.
                type: string
              mirror:
                description: Mirror is set if a BackupMirror selects the etcd's Backups.
                properties:
                  laggingSince:
                    description: LaggingSince is since when a Backup has waited that
                      is newer than the newest copy.
                    format: date-time
                    type: string
                  newestCopy:
                    description: NewestCopy is the newest Backup of the running cluster's
                      lineage that has a copy.
                    properties:
                      name:
                        description: Name is the name of the Backup.
                        type: string
                      sizeBytes:
                        description: SizeBytes is the size of its snapshot.
                        format: int64
                        type: integer
                      storeError:
                        description: StoreError is why the controller's last check
                          of the object could not reach or read the store.
                        type: string
                      takenAt:
                        description: TakenAt is when its snapshot was taken.
                        format: date-time
                        type: string
                      verification:
                        description: Verification is the deepest verification that
                          it has passed.
                        type: string
                    type: object
                  pendingBackups:
                    description: PendingBackups counts the Backups that wait for a
                      copy.
                    type: integer
                type: object
              newestBackup:
                description: NewestBackup is the newest usable Backup of the running
                  cluster's lineage.
                properties:
                  name:
                    description: Name is the name of the Backup.
                    type: string
                  sizeBytes:
                    description: SizeBytes is the size of its snapshot.
                    format: int64
                    type: integer
                  storeError:
                    description: StoreError is why the controller's last check of
                      the object could not reach or read the store.
                    type: string
                  takenAt:
                    description: TakenAt is when its snapshot was taken.
                    format: date-time
                    type: string
                  verification:
                    description: Verification is the deepest verification that it
                      has passed.
                    type: string
                type: object
              newestVerifiedBackup:
                description: NewestVerifiedBackup is the newest of those Backups that
                  was verified.
                properties:
                  name:
                    description: Name is the name of the Backup.
                    type: string
                  sizeBytes:
                    description: SizeBytes is the size of its snapshot.
                    format: int64
                    type: integer
                  storeError:
                    description: StoreError is why the controller's last check of
                      the object could not reach or read the store.
                    type: string
                  takenAt:
                    description: TakenAt is when its snapshot was taken.
                    format: date-time
                    type: string
                  verification:
                    description: Verification is the deepest verification that it
                      has passed.
                    type: string
                type: object
              nextRun:
                description: NextRun is the next scheduled backup.
                properties:
                  plan:
                    description: Plan is the name of the Plan.
                    type: string
                  time:
                    description: Time is the scheduled time.
                    format: date-time
                    type: string
                type: object
              operations:
                description: Operations are the unfinished BackupJobs, RestoreJobs
                  and EtcdOpsRequests, oldest first.
                items:
                  description: Operation is a BackupJob, RestoreJob or EtcdOpsRequest.
                  properties:
                    kind:
                      description: Kind is the kind of the object.
                      type: string
                    message:
                      description: Message is the message in its status.
                      type: string
                    name:
                      description: Name is the name of the object.
                      type: string
                    phase:
                      description: Phase is the phase of the object.
                      type: string
                    since:
                      description: Since is when the object was created.
                      format: date-time
                      type: string
                    type:
                      description: Type is Backup, Restore, or the type of the EtcdOpsRequest.
                      type: string
                  type: object
                type: array
              pendingApprovals:
                description: PendingApprovals are the EtcdOpsRequests that wait for
                  a user, oldest first.
                items:
                  description: Operation is a BackupJob, RestoreJob or EtcdOpsRequest.
                  properties:
                    kind:
                      description: Kind is the kind of the object.
                      type: string
                    message:
                      description: Message is the message in its status.
                      type: string
                    name:
                      description: Name is the name of the object.
                      type: string
                    phase:
                      description: Phase is the phase of the object.
                      type: string
                    since:
                      description: Since is when the object was created.
                      format: date-time
                      type: string
                    type:
                      description: Type is Backup, Restore, or the type of the EtcdOpsRequest.
                      type: string
                  type: object
                type: array
              protection:
                description: Protection is Protected, NoBackup, NotRestorable, NoPlan,
                  PlanNotReady, Overdue, MirrorBehind, ChangeLogBehind or Unknown.
                type: string
              readyMembers:
                description: ReadyMembers is the number of members that are ready,
                  according to both the operator and their Pods.
                type: integer
              readySince:
                description: ReadySince is since when the operator has seen all members
                  ready.
                format: date-time
                type: string
              replicas:
                description: Replicas is the desired number of members.
                type: integer
              version:
                description: Version is the etcd version in the EtcdCluster's spec.
                type: string
            type: object
        type: object
    served: true
    storage: true
    subresources: {}
