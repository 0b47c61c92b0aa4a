---
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  annotations:
    controller-gen.kubebuilder.io/version: v0.23.0
  name: kubernetesprotections.protection.cozy-etcd.io
spec:
  group: protection.cozy-etcd.io
  names:
    kind: KubernetesProtection
    listKind: KubernetesProtectionList
    plural: kubernetesprotections
    shortNames:
    - k8sprot
    singular: kubernetesprotection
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
    - jsonPath: .status.changeLog.reason
      name: Change Log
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
          KubernetesProtection reports the health and the backups of the Kubernetes application with the same name. It is in
          the application's namespace, and reveals nothing about other control planes on the same etcd. The controller
          maintains it while the TenantControlPlane exists, and afterwards while the application's own etcd has Backups.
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
            description: |-
              Status is the assessment of the application. It is not a subresource, so the controller creates the object
              together with its status.
            properties:
              attention:
                description: Attention lists the problems that need attention. Problems
                  with the application's health come first.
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
              changeLog:
                description: |-
                  ChangeLog has the state of the etcd's change log, and the windows in which this application can be restored. Its
                  fields plan and message are always empty. It is not set if the application may not use the etcd's Backups.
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
                  ControllerNamespace is the namespace of the Lease cozy-etcd-protection, which shows whether the status is
                  current.
                type: string
              deletedApplications:
                description: |-
                  DeletedApplications lists the applications of this name that had their own etcd, are gone and have not returned,
                  newest first.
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
              health:
                description: |-
                  Health is Healthy, ScaledToZero, Starting, Restoring, ControlPlaneDown or Unknown. It is Degraded or Unavailable
                  if the application's etcd is in that state, and Deleted or Missing if the application is gone.
                type: string
              newestBackup:
                description: |-
                  NewestBackup is the application's newest good Backup. That is no safety snapshot, unless a restore has returned to it.
                  A Backup that was restored counts as taken at the end of that restore.
                properties:
                  name:
                    description: Name is the name of the Backup in the application's
                      namespace.
                    type: string
                  takenAt:
                    description: TakenAt is when its snapshot was taken.
                    format: date-time
                    type: string
                  verification:
                    description: Verification is the highest level of verification
                      that the Backup's snapshot has passed.
                    type: string
                type: object
              nextRun:
                description: NextRun is the time of the etcd's next scheduled backup.
                format: date-time
                type: string
              protection:
                description: |-
                  Protection is Protected, NoBackup, NotRestorable, NoPlan, PlanNotReady, Overdue, MirrorBehind, ChangeLogBehind,
                  Retained or Unknown.
                type: string
            type: object
        type: object
    served: true
    storage: true
    subresources: {}
