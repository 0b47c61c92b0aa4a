---
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  annotations:
    controller-gen.kubebuilder.io/version: v0.23.0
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
          EtcdProtection reports the health and the backups of the etcd with the same name. The controller creates it, updates
          it when the assessment changes, and deletes it when no EtcdCluster, Plan, Backup or unfinished operation of that etcd
          is left.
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
              Status is the assessment of the etcd. It is not a subresource, so the controller creates the object together with
              its status. If a user creates the object instead, the default status makes Flux wait until the controller has
              filled it in.
            properties:
              attention:
                description: Attention lists the problems that need attention. Problems
                  of the members come first.
                items:
                  description: Problem is something that needs attention.
                  properties:
                    area:
                      description: Area is Service, Certificates, Autoscaler, Backups
                        or ChangeLog.
                      type: string
                    command:
                      description: |-
                        Command has the arguments of a "kubectl cozy-etcd" command that explains or fixes the problem. The arguments do
                        not include the namespace.
                      items:
                        type: string
                      type: array
                    message:
                      description: Message describes the cause in human-readable form.
                      type: string
                    reason:
                      description: |-
                        Reason identifies the problem. It is a value of health or protection, or one of RestoreFailed, CommitRefused,
                        RequestFailed, RequestStuck, MemberMissing, Unreachable, CertificateOverdue, OldCATrusted, AutoscalerBlocked,
                        CAKeyChanged, MirrorReadOnly, SnapshotBlocked, StoreUnreadable, StoreDenied, ClaimTerminating and ChangeLogHeld.
                      type: string
                    warning:
                      description: Warning is true if the problem may be intended,
                        or is expected to go away without action.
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
                    description: |-
                      Problems explain why the autoscaler does not work, or cannot raise a value that is too low. Each problem includes
                      its remedy.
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
                            Since is when this CA certificate replaced an earlier one in the Secret. A member that started before then may
                            still trust the earlier one. The field is removed once all members and API servers have restarted.
                          format: date-time
                          type: string
                      type: object
                    type: array
                  problems:
                    description: |-
                      Problems lists the certificates that are overdue for renewal, and the members and API servers that still use a CA
                      certificate from before its renewal.
                    items:
                      description: Problem is something that needs attention.
                      properties:
                        area:
                          description: Area is Service, Certificates, Autoscaler,
                            Backups or ChangeLog.
                          type: string
                        command:
                          description: |-
                            Command has the arguments of a "kubectl cozy-etcd" command that explains or fixes the problem. The arguments do
                            not include the namespace.
                          items:
                            type: string
                          type: array
                        message:
                          description: Message describes the cause in human-readable
                            form.
                          type: string
                        reason:
                          description: |-
                            Reason identifies the problem. It is a value of health or protection, or one of RestoreFailed, CommitRefused,
                            RequestFailed, RequestStuck, MemberMissing, Unreachable, CertificateOverdue, OldCATrusted, AutoscalerBlocked,
                            CAKeyChanged, MirrorReadOnly, SnapshotBlocked, StoreUnreadable, StoreDenied, ClaimTerminating and ChangeLogHeld.
                          type: string
                        warning:
                          description: Warning is true if the problem may be intended,
                            or is expected to go away without action.
                          type: boolean
                      type: object
                    type: array
                type: object
              changeLog:
                description: ChangeLog is set if a Plan enables the change log, or
                  if a Backup remains to which an earlier log can be applied.
                properties:
                  behind:
                    description: Behind means that the log is enabled, but cannot
                      be relied on.
                    type: boolean
                  message:
                    description: Message is the message of the Plan's ChangeLog condition.
                    type: string
                  plan:
                    description: Plan is the name of the Plan that reports on the
                      log. It is empty if no Plan enables the log any more.
                    type: string
                  reason:
                    description: Reason is the reason of the Plan's ChangeLog condition.
                    type: string
                  through:
                    description: |-
                      Through is the time up to which the current log is stored. An EtcdProtection has this field only while the log
                      lags.
                    format: date-time
                    type: string
                  windows:
                    description: |-
                      Windows are the periods in which any moment can be restored, oldest first. The time between two windows cannot be
                      restored from the log.
                    items:
                      description: Window is a period in which any moment can be restored.
                      properties:
                        bases:
                          description: Bases counts the Backups from which a restore
                            into the window can start.
                          type: integer
                        cause:
                          description: Cause explains why the window ends. It is empty
                            while the window is open and current.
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
                    description: ClusterUID is the UID of the EtcdCluster that was
                      checked.
                    type: string
                  crashes:
                    description: Crashes lists the members that are down after a crash.
                    items:
                      description: Crash is the last termination of a member's etcd.
                      properties:
                        member:
                          description: Member is the member's name.
                          type: string
                        oomKilled:
                          description: OOMKilled means that it ran out of memory.
                          type: boolean
                      type: object
                    type: array
                  keepOldVolumesRefused:
                    description: KeepOldVolumesRefused means that the only member
                      is down, and a restore with keepOldVolumes would be refused.
                    type: boolean
                  leaderless:
                    description: Leaderless means that most members answer, but have
                      no leader.
                    type: boolean
                  message:
                    description: Message explains any result other than Serving. It
                      also explains why members reject a new connection.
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
                  terminatingClaims:
                    description: TerminatingClaims names the members whose PersistentVolumeClaim
                      is being deleted.
                    items:
                      type: string
                    type: array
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
                description: |-
                  ControllerNamespace is the namespace of the Lease cozy-etcd-protection. The status is current only while the
                  controller renews that Lease.
                type: string
              deletedApplications:
                description: |-
                  DeletedApplications is set for the own etcd of a Kubernetes application. It lists the applications of that name
                  that are gone and have not returned, newest first.
                items:
                  description: DeletedApplication describes a Kubernetes application
                    that had its own etcd, and of which only Backups are left.
                  properties:
                    backup:
                      description: Backup is the name of the Backup whose RestoreJob
                        brings it back. It is not set if there is none.
                      type: string
                    deletedAt:
                      description: DeletedAt is when its deletion began. It is not
                        set if the controller has not seen the deletion.
                      format: date-time
                      type: string
                    expiresAt:
                      description: ExpiresAt is the time until which that Backup stays.
                        It is not set if the Backup does not expire.
                      format: date-time
                      type: string
                    takenAt:
                      description: TakenAt is the moment for which that Backup stands.
                      format: date-time
                      type: string
                    uid:
                      description: UID is that of its TenantControlPlane. It tells
                        applications of the same name apart.
                      type: string
                  type: object
                type: array
              failedBackupJob:
                description: |-
                  FailedBackupJob is the name of the last BackupJob that has failed since the newest Backup. It does not affect the
                  protection or the condition Ready.
                type: string
              health:
                description: |-
                  Health is Healthy, ScaledToZero, Starting, Restoring, Degraded, Unavailable, ControlPlaneDown, Missing,
                  Deleted or Unknown.
                type: string
              isolation:
                description: Isolation is set if several control planes share the
                  etcd. It does not affect the condition Ready.
                properties:
                  authentication:
                    description: Authentication is On, Off or Unknown. etcd enforces
                      the control planes' roles only while it is on.
                    type: string
                  message:
                    description: |-
                      Message says why authentication is not on. If it is on, the message reports a control plane whose user or etcd
                      version does not suit it.
                    type: string
                type: object
              lastGoodBackup:
                description: |-
                  LastGoodBackup is like NewestBackup, but is neither a safety snapshot nor has only half-restored control planes.
                  A Backup that was restored counts as taken at the end of that restore.
                properties:
                  name:
                    description: Name is the name of the Backup.
                    type: string
                  sizeBytes:
                    description: SizeBytes is the size of its snapshot.
                    format: int64
                    type: integer
                  storeError:
                    description: |-
                      StoreError is set if the controller could not reach or read the store when it last checked the Backup's object.
                      It gives the cause.
                    type: string
                  takenAt:
                    description: TakenAt is when its snapshot was taken.
                    format: date-time
                    type: string
                  verification:
                    description: Verification is the highest level of verification
                      that the Backup has passed.
                    type: string
                type: object
              lastTestRestore:
                description: LastTestRestore is the most recent test restore of a
                  Backup that still exists.
                properties:
                  backup:
                    description: Backup is the name of the Backup.
                    type: string
                  reason:
                    description: Reason is the reason of the Backup's condition Restorable,
                      unless the test has passed.
                    type: string
                  result:
                    description: Result is Passed, Failed, or Blocked if the test
                      could not run.
                    type: string
                  time:
                    description: Time is when the test began. If it is blocked, it
                      is the time of the first attempt.
                    format: date-time
                    type: string
                type: object
              mirror:
                description: Mirror is set if a BackupMirror selects the etcd's Backups.
                properties:
                  laggingSince:
                    description: |-
                      LaggingSince is the time since which the mirror has been behind. The mirror is behind while a Backup waits for
                      its copy, and is newer than the newest copy.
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
                        description: |-
                          StoreError is set if the controller could not reach or read the store when it last checked the Backup's object.
                          It gives the cause.
                        type: string
                      takenAt:
                        description: TakenAt is when its snapshot was taken.
                        format: date-time
                        type: string
                      verification:
                        description: Verification is the highest level of verification
                          that the Backup has passed.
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
                    description: |-
                      StoreError is set if the controller could not reach or read the store when it last checked the Backup's object.
                      It gives the cause.
                    type: string
                  takenAt:
                    description: TakenAt is when its snapshot was taken.
                    format: date-time
                    type: string
                  verification:
                    description: Verification is the highest level of verification
                      that the Backup has passed.
                    type: string
                type: object
              newestVerifiedBackup:
                description: NewestVerifiedBackup is the newest verified Backup of
                  the running cluster's lineage.
                properties:
                  name:
                    description: Name is the name of the Backup.
                    type: string
                  sizeBytes:
                    description: SizeBytes is the size of its snapshot.
                    format: int64
                    type: integer
                  storeError:
                    description: |-
                      StoreError is set if the controller could not reach or read the store when it last checked the Backup's object.
                      It gives the cause.
                    type: string
                  takenAt:
                    description: TakenAt is when its snapshot was taken.
                    format: date-time
                    type: string
                  verification:
                    description: Verification is the highest level of verification
                      that the Backup has passed.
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
                      description: Phase is the phase of the object, or Queued for
                        a request that the controller will approve later.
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
                      description: Phase is the phase of the object, or Queued for
                        a request that the controller will approve later.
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
                description: |-
                  Protection is Protected, NoBackup, NotRestorable, NoPlan, PlanNotReady, Overdue, MirrorBehind, ChangeLogBehind,
                  Retained or Unknown.
                type: string
              readyMembers:
                description: ReadyMembers is the number of members that are ready,
                  according to both the operator and their Pods.
                type: integer
              readySince:
                description: ReadySince is the time since which the operator has reported
                  all members as ready.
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
