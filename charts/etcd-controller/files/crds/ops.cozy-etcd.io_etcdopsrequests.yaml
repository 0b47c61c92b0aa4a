---
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  annotations:
    controller-gen.kubebuilder.io/version: v0.21.0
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
        description: EtcdOpsRequest is one change that reaches the running members
          of an etcd, one by one, with quorum kept.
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
            description: EtcdOpsRequestSpec says what is to be done, once.
            properties:
              allowDowntime:
                description: |-
                  AllowDowntime lets an etcd of a single member be away while that restarts.
                  The annotation cozy-etcd.io/allow-downtime: "true" on the EtcdCluster has the same effect.
                type: boolean
              apply:
                default: IfReady
                description: |-
                  Apply tells whether the request begins while a member is not healthy. IfReady waits until all are, or crash: those come first then. Always begins where the
                  quorum can do without the next member. The quorum is kept in both cases.
                enum:
                - IfReady
                - Always
                type: string
              backupClassName:
                description: BackupClassName says where RecoverFromQuorumLoss keeps
                  a copy of what is left, as for a BackupJob; and StorageMigration
                  and ReconfigureTLS one of all data.
                minLength: 1
                type: string
              clusterRef:
                description: ClusterRef names the EtcdCluster, in the namespace of
                  the request.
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
                description: Confirm is namespace/name of the EtcdCluster. StorageMigration
                  and ReconfigureTLS tell in their message for how long etcd is away,
                  and do nothing before this is written.
                maxLength: 512
                minLength: 1
                type: string
              horizontalScaling:
                description: HorizontalScaling says how many members there are to
                  be.
                properties:
                  replicas:
                    description: 'Replicas is the number of members in the end: 1,
                      3, 5 or 7.'
                    format: int32
                    type: integer
                required:
                - replicas
                type: object
              maxRetries:
                description: MaxRetries is how often it is tried again with members
                  that did not come back.
                format: int32
                maximum: 10
                minimum: 0
                type: integer
              member:
                description: |-
                  Member is the EtcdMember that ReplaceMember replaces, or that leads after MoveLeader. RecoverFromQuorumLoss names one in its message, and does nothing before that name is
                  written here.
                minLength: 1
                type: string
              reconfigureTLS:
                description: ReconfigureTLS says what spec.tls of the EtcdCluster
                  is then.
                properties:
                  tls:
                    description: TLS takes the place of spec.tls of the EtcdCluster
                      as a whole.
                    properties:
                      client:
                        description: 'Client plane: members as servers, and the operator
                          as a client.'
                        properties:
                          certManager:
                            description: CertManager lets the operator ask cert-manager.
                            properties:
                              operatorClientIssuerRef:
                                description: OperatorClientIssuerRef signs the operator's
                                  certificate.
                                properties:
                                  kind:
                                    default: Issuer
                                    description: Kind of the issuer.
                                    enum:
                                    - Issuer
                                    - ClusterIssuer
                                    type: string
                                  name:
                                    description: Name of the issuer.
                                    minLength: 1
                                    type: string
                                required:
                                - name
                                type: object
                              serverIssuerRef:
                                description: ServerIssuerRef signs the members' certificates.
                                properties:
                                  kind:
                                    default: Issuer
                                    description: Kind of the issuer.
                                    enum:
                                    - Issuer
                                    - ClusterIssuer
                                    type: string
                                  name:
                                    description: Name of the issuer.
                                    minLength: 1
                                    type: string
                                required:
                                - name
                                type: object
                            required:
                            - serverIssuerRef
                            type: object
                          operatorClientSecretRef:
                            description: OperatorClientSecretRef names the operator's
                              own certificate. Its presence makes members demand one
                              from clients.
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
                            description: ServerSecretRef names the members' certificate;
                              its ca.crt is the clients' trust too.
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
                        - message: tls.client.operatorClientSecretRef does not go
                            with certManager
                          rule: '!(has(self.certManager) && has(self.operatorClientSecretRef))'
                      peer:
                        description: 'Peer plane: members among themselves.'
                        properties:
                          certManager:
                            description: CertManager lets the operator ask cert-manager.
                            properties:
                              issuerRef:
                                description: IssuerRef signs the members' peer certificates.
                                properties:
                                  kind:
                                    default: Issuer
                                    description: Kind of the issuer.
                                    enum:
                                    - Issuer
                                    - ClusterIssuer
                                    type: string
                                  name:
                                    description: Name of the issuer.
                                    minLength: 1
                                    type: string
                                required:
                                - name
                                type: object
                            required:
                            - issuerRef
                            type: object
                          secretRef:
                            description: SecretRef names the members' peer certificate.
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
                - message: 'a request is made once: delete this one and create another'
                  rule: self == oldSelf
              revision:
                description: Revision is the one that Compact compacts to; by default
                  that at its start.
                format: int64
                minimum: 1
                type: integer
              storageMigration:
                description: StorageMigration says which volumes the members have
                  then.
                properties:
                  size:
                    anyOf:
                    - type: integer
                    - type: string
                    description: Size of the new volumes, which may be smaller than
                      the present ones; by default the same.
                    pattern: ^(\+|-)?(([0-9]+(\.[0-9]*)?)|(\.[0-9]+))(([KMGTPE]i)|[numkMGTPE]|([eE](\+|-)?(([0-9]+(\.[0-9]*)?)|(\.[0-9]+))))?$
                    x-kubernetes-int-or-string: true
                  storageClassName:
                    description: StorageClassName of the new volumes.
                    maxLength: 253
                    minLength: 1
                    type: string
                required:
                - storageClassName
                type: object
                x-kubernetes-validations:
                - message: 'a request is made once: delete this one and create another'
                  rule: self == oldSelf
              timeout:
                default: 10m
                description: Timeout is how long one member may take to be back. It
                  then gets its former values again, and the others are left alone.
                maxLength: 32
                type: string
                x-kubernetes-validations:
                - messageExpression: '''"'' + self + ''" is no time to wait: write
                    one such as 90s, 10m or 1h30m'''
                  rule: self.matches('^([0-9]{1,6}([.][0-9]+)?(ms|s|m|h))+$') && duration(self)
                    > duration('0s')
              type:
                description: |-
                  Type is what is done to each member. VerticalScaling brings what spec.resources of the EtcdCluster says by now, Reconfigure spec.options, UpdateVersion
                  spec.version, VolumeExpansion spec.storage.size. Restart brings spec.affinity, topologySpreadConstraints and imagePullSecrets.
                  Defragment restarts nobody: it gives the free pages of the database file back.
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
            - message: 'a request is made once: delete this one and create another'
              rule: self == oldSelf || (oldSelf.type == 'RecoverFromQuorumLoss' &&
                !has(oldSelf.member) && self.type == oldSelf.type && self.clusterRef
                == oldSelf.clusterRef) || (has(self.confirm) && !has(oldSelf.confirm)
                && self.type == oldSelf.type && self.clusterRef == oldSelf.clusterRef)
            - message: member goes with the types ReplaceMember and MoveLeader, which
                need it, with RecoverFromQuorumLoss, and with no other
              rule: self.type == 'RecoverFromQuorumLoss' || (self.type in ['ReplaceMember',
                'MoveLeader']) == has(self.member)
            - message: backupClassName goes with the types RecoverFromQuorumLoss,
                StorageMigration and ReconfigureTLS, which need it, and with no other
              rule: (self.type in ['RecoverFromQuorumLoss', 'StorageMigration', 'ReconfigureTLS'])
                == has(self.backupClassName)
            - message: storageMigration.storageClassName goes with type StorageMigration,
                which needs it, and with no other
              rule: (self.type == 'StorageMigration') == has(self.storageMigration)
            - message: reconfigureTLS.tls goes with type ReconfigureTLS, which needs
                it, and with no other
              rule: (self.type == 'ReconfigureTLS') == has(self.reconfigureTLS)
            - message: confirm goes with the types StorageMigration and ReconfigureTLS
                only
              rule: '!has(self.confirm) || self.type in [''StorageMigration'', ''ReconfigureTLS'']'
            - message: horizontalScaling.replicas goes with type HorizontalScaling,
                which needs it, and with no other
              rule: (self.type == 'HorizontalScaling') == has(self.horizontalScaling)
            - message: revision goes with type Compact only
              rule: '!has(self.revision) || self.type == ''Compact'''
          status:
            description: EtcdOpsRequestStatus is how far a request is.
            properties:
              completedAt:
                description: CompletedAt is when the request ended.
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
                description: Done says how many members are current, such as 2/3.
                type: string
              members:
                description: Members are those of the cluster.
                items:
                  description: MemberStatus is how far one member is.
                  properties:
                    current:
                      description: Current tells that the member has what the request
                        brings.
                      type: boolean
                    dbSizeBefore:
                      description: DBSizeBefore is the size of the member's database
                        file, in bytes, when a Defragment started on it.
                      format: int64
                      type: integer
                    message:
                      description: Message says what is not well with the member;
                        empty otherwise.
                      type: string
                    name:
                      description: Name of the EtcdMember.
                      type: string
                    since:
                      description: Since is when Current changed last.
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
                description: Message says what is going on, or how it ended.
                type: string
              phase:
                description: Phase sums the request up.
                type: string
              replicas:
                description: Replicas is what spec.replicas of the EtcdCluster was
                  when a HorizontalScaling looked last. If somebody else changes it,
                  the request ends.
                format: int32
                type: integer
              restoreJob:
                description: RestoreJob is the one that a RecoverFromQuorumLoss, StorageMigration
                  or ReconfigureTLS has left the rest to. It restores the Backup of
                  the same name.
                type: string
              retries:
                description: Retries is how often a member that did not come back
                  was tried again.
                format: int32
                type: integer
              revision:
                description: Revision is the one that a Compact compacts to.
                format: int64
                type: integer
              startedAt:
                description: StartedAt is when the first change was made ready.
                format: date-time
                type: string
              waitingSince:
                description: WaitingSince is since when the request gets no further.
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
