---
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  annotations:
    controller-gen.kubebuilder.io/version: v0.23.0
  name: etcdopsrequests.ops.cozy-etcd.io
spec:
  group: ops.cozy-etcd.io
  names:
    kind: EtcdOpsRequest
    listKind: EtcdOpsRequestList
    plural: etcdopsrequests
    shortNames:
    - etcdops
    singular: etcdopsrequest
  scope: Namespaced
  versions:
  - additionalPrinterColumns:
    - jsonPath: .spec.clusterRef.name
      name: Cluster
      type: string
    - jsonPath: .spec.type
      name: Type
      type: string
    - jsonPath: .status.phase
      name: Phase
      type: string
    - jsonPath: .status.done
      name: Members
      type: string
    - jsonPath: .status.startedAt
      name: Since
      type: date
    - jsonPath: .status.message
      name: Message
      priority: 1
      type: string
    name: v1alpha1
    schema:
      openAPIV3Schema:
        description: |-
          EtcdOpsRequest performs one operation on a running etcd cluster, such as a rolling update. It changes one member at a
          time and preserves quorum, except for the types that recreate the cluster.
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
            description: Spec defines the operation.
            properties:
              allowDowntime:
                description: |-
                  AllowDowntime allows a single-member cluster to be unavailable while its member restarts. Defaults to false. The
                  annotation cozy-etcd.io/allow-downtime: "true" on the EtcdCluster has the same effect.
                type: boolean
              allowStaleMember:
                description: |-
                  AllowStaleMember lets RecoverFromQuorumLoss use a member that is behind the newest Backup or the change log,
                  which loses the writes in between. Defaults to false. Other types ignore it.
                type: boolean
              apply:
                default: IfReady
                description: |-
                  Apply defines whether the request starts while a member is unhealthy. With IfReady, the default, the request
                  waits until every member is either healthy or crashing, and changes the crashing members first. With Always, it
                  starts as soon as the cluster would keep its quorum without the next member. Quorum is preserved in both cases.
                enum:
                - IfReady
                - Always
                type: string
              backupClassName:
                description: |-
                  BackupClassName is the BackupClass that stores the data while the cluster is recreated. Required for
                  RecoverFromQuorumLoss, StorageMigration and ReconfigureTLS, and not allowed for other types.
                minLength: 1
                type: string
              clusterRef:
                description: ClusterRef refers to the EtcdCluster, in the namespace
                  of the request.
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
                - message: name must be the name of an EtcdCluster in the namespace
                    of the request, such as etcd, without a namespace or kind
                  rule: has(self.name) && size(self.name) <= 253 && self.name.matches('^[a-z0-9]([-a-z0-9.]*[a-z0-9])?$')
              confirm:
                description: |-
                  Confirm approves a StorageMigration or ReconfigureTLS. Set it to NAMESPACE/NAME of the EtcdCluster, such as
                  tenant-a/etcd. Until then, the request reports the estimated downtime in status.message and changes nothing.
                maxLength: 512
                minLength: 1
                type: string
              horizontalScaling:
                description: HorizontalScaling sets the number of members. Required
                  for type HorizontalScaling.
                properties:
                  replicas:
                    description: 'Replicas is the desired number of members: 1, 3,
                      5 or 7.'
                    format: int32
                    type: integer
                required:
                - replicas
                type: object
              maxRetries:
                description: MaxRetries is the number of retries for members that
                  do not become healthy again. Defaults to 0.
                format: int32
                maximum: 10
                minimum: 0
                type: integer
              member:
                description: |-
                  Member is the name of an EtcdMember: the member to replace for ReplaceMember, or the new leader for MoveLeader.
                  RecoverFromQuorumLoss proposes a member in status.message, and changes nothing until that name is set here.
                minLength: 1
                type: string
              reconfigureTLS:
                description: ReconfigureTLS defines the new spec.tls of the EtcdCluster.
                  Required for type ReconfigureTLS.
                properties:
                  tls:
                    description: TLS replaces the entire spec.tls of the EtcdCluster.
                    properties:
                      client:
                        description: Client configures TLS between clients, including
                          the operator, and members.
                        properties:
                          certManager:
                            description: CertManager makes the operator request the
                              certificates from cert-manager.
                            properties:
                              operatorClientIssuerRef:
                                description: OperatorClientIssuerRef refers to the
                                  issuer of the operator's client certificate.
                                properties:
                                  kind:
                                    default: Issuer
                                    description: Kind is Issuer or ClusterIssuer.
                                      Defaults to Issuer.
                                    enum:
                                    - Issuer
                                    - ClusterIssuer
                                    type: string
                                  name:
                                    description: Name is the name of the issuer.
                                    minLength: 1
                                    type: string
                                required:
                                - name
                                type: object
                              serverIssuerRef:
                                description: ServerIssuerRef refers to the issuer
                                  of the members' server certificates.
                                properties:
                                  kind:
                                    default: Issuer
                                    description: Kind is Issuer or ClusterIssuer.
                                      Defaults to Issuer.
                                    enum:
                                    - Issuer
                                    - ClusterIssuer
                                    type: string
                                  name:
                                    description: Name is the name of the issuer.
                                    minLength: 1
                                    type: string
                                required:
                                - name
                                type: object
                            required:
                            - serverIssuerRef
                            type: object
                          operatorClientSecretRef:
                            description: |-
                              OperatorClientSecretRef refers to the Secret with the operator's client certificate. If it is set, members require a certificate from
                              every client.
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
                          serverSecretRef:
                            description: ServerSecretRef refers to the Secret with
                              the members' server certificate. Its ca.crt is also
                              used to verify clients.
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
                        type: object
                        x-kubernetes-validations:
                        - message: tls.client takes either serverSecretRef or certManager
                          rule: has(self.serverSecretRef) != has(self.certManager)
                        - message: tls.client.operatorClientSecretRef cannot be combined
                            with certManager
                          rule: '!(has(self.certManager) && has(self.operatorClientSecretRef))'
                      peer:
                        description: Peer configures TLS between members.
                        properties:
                          certManager:
                            description: CertManager makes the operator request the
                              certificate from cert-manager.
                            properties:
                              issuerRef:
                                description: IssuerRef refers to the issuer of the
                                  members' peer certificates.
                                properties:
                                  kind:
                                    default: Issuer
                                    description: Kind is Issuer or ClusterIssuer.
                                      Defaults to Issuer.
                                    enum:
                                    - Issuer
                                    - ClusterIssuer
                                    type: string
                                  name:
                                    description: Name is the name of the issuer.
                                    minLength: 1
                                    type: string
                                required:
                                - name
                                type: object
                            required:
                            - issuerRef
                            type: object
                          secretRef:
                            description: SecretRef refers to the Secret with the members'
                              peer certificate.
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
                        type: object
                        x-kubernetes-validations:
                        - message: tls.peer takes either secretRef or certManager
                          rule: has(self.secretRef) != has(self.certManager)
                    type: object
                required:
                - tls
                type: object
                x-kubernetes-validations:
                - message: 'spec is immutable: delete this request and create another'
                  rule: self == oldSelf
              revision:
                description: |-
                  Revision is the revision up to which Compact discards history. Defaults to the current revision when the request
                  starts.
                format: int64
                minimum: 1
                type: integer
              storageMigration:
                description: StorageMigration defines the new volumes. Required for
                  type StorageMigration.
                properties:
                  size:
                    anyOf:
                    - type: integer
                    - type: string
                    description: Size is the size of the new volumes, such as 8Gi.
                      It may be smaller than the current size, which is the default.
                    pattern: ^(\+|-)?(([0-9]+(\.[0-9]*)?)|(\.[0-9]+))(([KMGTPE]i)|[numkMGTPE]|([eE](\+|-)?(([0-9]+(\.[0-9]*)?)|(\.[0-9]+))))?$
                    x-kubernetes-int-or-string: true
                  storageClassName:
                    description: StorageClassName is the StorageClass of the new volumes.
                    maxLength: 253
                    minLength: 1
                    type: string
                required:
                - storageClassName
                type: object
                x-kubernetes-validations:
                - message: 'spec is immutable: delete this request and create another'
                  rule: self == oldSelf
              timeout:
                default: 10m
                description: |-
                  Timeout is how long each member may take to become healthy again, such as 90s or 1h30m. After that the member is
                  rolled back, and the remaining members are not changed. Defaults to 10m.
                maxLength: 32
                type: string
                x-kubernetes-validations:
                - messageExpression: '''"'' + self + ''" is not a valid timeout: use
                    a positive duration such as 90s, 10m or 1h30m'''
                  rule: self.matches('^ *[+]?(0|( *([0-9]+[.]?[0-9]*|[.][0-9]+|(?i:an?
                    )) *(m|(?i:[nuµm]?s|[hdwy]|(sec|second|min|minute|hr|hour|day|wk|week|yr|year)s?)),?(
                    *(?i:and ))?)+) *$') && self.matches('[1-9]|(?i:^ *an? )')
              type:
                description: |-
                  Type is the operation to perform.

                  These types roll out the current spec of the EtcdCluster: VerticalScaling (spec.resources), Reconfigure
                  (spec.options), UpdateVersion (spec.version), VolumeExpansion (spec.storage.size) and Restart (spec.affinity,
                  spec.topologySpreadConstraints, spec.tolerations and spec.imagePullSecrets).

                  HorizontalScaling changes the number of members. ReplaceMember recreates one member with an empty volume.
                  MoveLeader transfers leadership. Compact discards old revisions. Defragment releases free pages of the database
                  files, and may restart the members for that. RotateAuth changes the root password.

                  RecoverFromQuorumLoss, StorageMigration and ReconfigureTLS recreate the cluster, and wait for confirmation first.
                enum:
                - Restart
                - VerticalScaling
                - Reconfigure
                - UpdateVersion
                - HorizontalScaling
                - VolumeExpansion
                - ReplaceMember
                - MoveLeader
                - Defragment
                - Compact
                - RecoverFromQuorumLoss
                - RotateAuth
                - StorageMigration
                - ReconfigureTLS
                type: string
            required:
            - clusterRef
            - type
            type: object
            x-kubernetes-validations:
            - message: 'spec is immutable: delete this request and create another'
              rule: self == oldSelf || (oldSelf.type == 'RecoverFromQuorumLoss' &&
                !has(oldSelf.member) && self.type == oldSelf.type && self.clusterRef
                == oldSelf.clusterRef) || (has(self.confirm) && !has(oldSelf.confirm)
                && self.type == oldSelf.type && self.clusterRef == oldSelf.clusterRef)
            - message: member is required for types ReplaceMember and MoveLeader,
                optional for RecoverFromQuorumLoss, and not allowed for other types
              rule: self.type == 'RecoverFromQuorumLoss' || (self.type in ['ReplaceMember',
                'MoveLeader']) == has(self.member)
            - message: backupClassName is required for types RecoverFromQuorumLoss,
                StorageMigration and ReconfigureTLS, and not allowed for other types
              rule: (self.type in ['RecoverFromQuorumLoss', 'StorageMigration', 'ReconfigureTLS'])
                == has(self.backupClassName)
            - message: storageMigration.storageClassName is required for type StorageMigration,
                and not allowed for other types
              rule: (self.type == 'StorageMigration') == has(self.storageMigration)
            - message: reconfigureTLS.tls is required for type ReconfigureTLS, and
                not allowed for other types
              rule: (self.type == 'ReconfigureTLS') == has(self.reconfigureTLS)
            - message: confirm is only allowed for types StorageMigration and ReconfigureTLS
              rule: '!has(self.confirm) || self.type in [''StorageMigration'', ''ReconfigureTLS'']'
            - message: horizontalScaling.replicas is required for type HorizontalScaling,
                and not allowed for other types
              rule: (self.type == 'HorizontalScaling') == has(self.horizontalScaling)
            - message: revision is only allowed for type Compact
              rule: '!has(self.revision) || self.type == ''Compact'''
          status:
            description: Status reports the progress and the result of the operation.
            properties:
              blocksGeneration:
                description: |-
                  BlocksGeneration is set if this request has failed or was denied, and so has stopped a rollout. It is the latest
                  generation of the EtcdCluster whose rollout was stopped.
                format: int64
                type: integer
              carriedBy:
                description: |-
                  CarriedBy is the name of the request that applies this request's change. That request holds the lock, and if it
                  fails, so does this one.
                type: string
              carries:
                description: |-
                  Carries lists the other requests whose changes this request applies in its rolling restart, so that each member
                  restarts once.
                items:
                  description: CarriedRequest refers to a request whose change another
                    request applies.
                  properties:
                    name:
                      description: Name is the name of the EtcdOpsRequest.
                      type: string
                    type:
                      description: Type is the type of the EtcdOpsRequest.
                      enum:
                      - Restart
                      - VerticalScaling
                      - Reconfigure
                      - UpdateVersion
                      - HorizontalScaling
                      - VolumeExpansion
                      - ReplaceMember
                      - MoveLeader
                      - Defragment
                      - Compact
                      - RecoverFromQuorumLoss
                      - RotateAuth
                      - StorageMigration
                      - ReconfigureTLS
                      type: string
                    uid:
                      description: UID is the UID of the EtcdOpsRequest.
                      type: string
                  required:
                  - name
                  - type
                  - uid
                  type: object
                type: array
                x-kubernetes-list-type: atomic
              completedAt:
                description: CompletedAt is the time at which the request reached
                  a final phase.
                format: date-time
                type: string
              conditions:
                description: Conditions are Ready, Reconciling and Stalled.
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
              done:
                description: Done is the number of updated members and the total,
                  such as 2/3.
                type: string
              members:
                description: Members reports the progress of each member of the cluster.
                items:
                  description: MemberStatus is the progress of a request on one member.
                  properties:
                    current:
                      description: Current is true if the change has been applied
                        to the member.
                      type: boolean
                    dbSizeBefore:
                      description: DBSizeBefore is the size of the member's database
                        file, in bytes, when a Defragment started on it.
                      format: int64
                      type: integer
                    message:
                      description: Message describes a problem with the member, if
                        there is one.
                      type: string
                    name:
                      description: Name is the name of the EtcdMember.
                      type: string
                    since:
                      description: Since is the time at which Current last changed.
                      format: date-time
                      type: string
                  required:
                  - current
                  - name
                  type: object
                type: array
                x-kubernetes-list-map-keys:
                - name
                x-kubernetes-list-type: map
              message:
                description: Message describes the current step or the result.
                type: string
              noRestartCause:
                description: NoRestartCause explains why a Defragment restarts no
                  member.
                type: string
              phase:
                description: |-
                  Phase is Proposed (waiting for approval), Pending, Progressing, Successful, Failed, Denied (refused without any
                  change) or Skipped (superseded by a newer request). The last four are final.
                type: string
              proposal:
                description: Proposal describes what the request would do. It is set
                  while the request waits for approval.
                properties:
                  member:
                    description: |-
                      Member is the survivor from which a RecoverFromQuorumLoss would recreate the cluster. Setting spec.member to it
                      confirms the request.
                    type: string
                  revision:
                    description: Revision is the latest revision of that member.
                    format: int64
                    type: integer
                  summary:
                    description: Summary is the request's message without the command
                      that approves it.
                    type: string
                required:
                - summary
                type: object
              replicas:
                description: |-
                  Replicas is the value of the EtcdCluster's spec.replicas that a HorizontalScaling request last observed. If
                  another client changes that field, the request ends.
                format: int32
                type: integer
              restarting:
                description: Restarting is the name of the member that is being restarted.
                type: string
              restartsFirst:
                description: |-
                  RestartsFirst means that a Defragment restarts each member before it defragments that member, so that clients
                  move to the others. It is decided when the request starts.
                type: boolean
              restoreJob:
                description: |-
                  RestoreJob is the name of the RestoreJob that recreates the cluster for a RecoverFromQuorumLoss, StorageMigration
                  or ReconfigureTLS. It restores the Backup of the same name.
                type: string
              retries:
                description: Retries counts the retries of members that did not become
                  healthy again.
                format: int32
                type: integer
              revision:
                description: Revision is the target revision of a Compact.
                format: int64
                type: integer
              startedAt:
                description: StartedAt is the time at which the request started, just
                  before its first change.
                format: date-time
                type: string
              volumes:
                description: Volumes describes the volumes that a RecoverFromQuorumLoss
                  has read, for the members that do not respond.
                items:
                  description: VolumeStatus describes the data on the volume of a
                    member that does not respond.
                  properties:
                    claimUID:
                      description: ClaimUID is the UID of the PersistentVolumeClaim
                        that was read.
                      type: string
                    empty:
                      description: Empty is true if etcd has stored nothing on the
                        volume.
                      type: boolean
                    logOnlyEntries:
                      description: |-
                        LogOnlyEntries is the number of committed entries that exist only in the write-ahead log. They are not recovered.
                        It is unset if the log cannot be read.
                      format: int64
                      type: integer
                    member:
                      description: Member is the name of the EtcdMember.
                      type: string
                    message:
                      description: Message explains why the database or the log cannot
                        be read.
                      type: string
                    raftIndex:
                      description: RaftIndex is the index of the last entry that was
                        applied to the database.
                      format: int64
                      type: integer
                    readAt:
                      description: ReadAt is the time at which the volume was read.
                      format: date-time
                      type: string
                    revision:
                      description: Revision is the latest revision in the database.
                        It is unset if the volume has no usable database.
                      format: int64
                      type: integer
                    uncommittedEntries:
                      description: |-
                        UncommittedEntries is the number of further entries in the log. The member does not know whether the others
                        committed them. They are not recovered.
                      format: int64
                      type: integer
                  required:
                  - claimUID
                  - member
                  - readAt
                  type: object
                type: array
                x-kubernetes-list-map-keys:
                - member
                x-kubernetes-list-type: map
              waitingSince:
                description: WaitingSince is the time since which the request has
                  made no progress.
                format: date-time
                type: string
            type: object
        required:
        - spec
        type: object
    served: true
    storage: true
    subresources:
      status: {}
