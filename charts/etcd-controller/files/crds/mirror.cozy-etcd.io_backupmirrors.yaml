---
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  annotations:
    controller-gen.kubebuilder.io/version: v0.23.0
  name: backupmirrors.mirror.cozy-etcd.io
spec:
  group: mirror.cozy-etcd.io
  names:
    categories:
    - cozy-etcd
    kind: BackupMirror
    listKind: BackupMirrorList
    plural: backupmirrors
    singular: backupmirror
  scope: Cluster
  versions:
  - additionalPrinterColumns:
    - jsonPath: .spec.destination.s3.bucket
      name: Bucket
      type: string
    - jsonPath: .spec.destination.s3.endpoint
      name: Endpoint
      priority: 1
      type: string
    - jsonPath: .status.conditions[?(@.type=="Ready")].status
      name: Ready
      type: string
    - jsonPath: .status.copies
      name: Copies
      type: integer
    - jsonPath: .status.pendingBackups
      name: Pending
      type: integer
    - jsonPath: .status.laggingSince
      name: Lag
      type: date
    - jsonPath: .status.conditions[?(@.type=="Checked")].status
      name: Checked
      type: string
    - jsonPath: .metadata.creationTimestamp
      name: Age
      type: date
    name: v1alpha1
    schema:
      openAPIV3Schema:
        description: |-
          BackupMirror copies Backups to a second object store, compressed with zstd and encrypted with age. Deleting it
          deletes no copy.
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
            description: Spec defines which Backups are copied, where to, and for
              how long.
            properties:
              backupClassNames:
                description: BackupClassNames selects the Backups of these BackupClasses.
                  Defaults to all classes.
                items:
                  type: string
                type: array
                x-kubernetes-list-type: set
              checkInterval:
                description: |-
                  CheckInterval is the pause between two checks. A check downloads every copy and compares its size and hash. With
                  an identity, it also test-restores the newest copy of each etcd. Any edit of the spec starts a check. Defaults to
                  7d; the minimum is 1m, and 0 means never.
                maxLength: 32
                type: string
                x-kubernetes-validations:
                - message: write a duration such as 12h or 30d
                  rule: self.matches('^ *[+]?(0|( *([0-9]+[.]?[0-9]*|[.][0-9]+|(?i:an?
                    )) *(m|(?i:[nuµm]?s|[hdwy]|(sec|second|min|minute|hr|hour|day|wk|week|yr|year)s?)),?(
                    *(?i:and ))?)+) *$')
              dailyLimit:
                description: |-
                  DailyLimit is the maximum number of copies that are written for one namespace in 24 hours. Further Backups wait.
                  A Backup that is older than a day is copied only while less than half of the limit is used. Defaults to 100.
                format: int32
                minimum: 1
                type: integer
              destination:
                description: Destination is where the copies are stored. Tenants must
                  not be able to write there.
                properties:
                  s3:
                    description: S3 is a location in an S3-compatible object store.
                    properties:
                      bucket:
                        description: Bucket is the name of the bucket.
                        minLength: 1
                        type: string
                      caBundle:
                        description: CABundle holds PEM certificates that are trusted
                          for this endpoint, in addition to the system roots.
                        type: string
                      credentialsSecretRef:
                        description: |-
                          CredentialsSecretRef refers to a Secret in the controller's namespace with the keys AWS_ACCESS_KEY_ID and
                          AWS_SECRET_ACCESS_KEY.
                        properties:
                          name:
                            description: Name is the name of the Secret.
                            minLength: 1
                            type: string
                        required:
                        - name
                        type: object
                      endpoint:
                        description: Endpoint is the http or https URL of the object
                          store, such as https://s3.example.com.
                        minLength: 1
                        type: string
                      forcePathStyle:
                        description: ForcePathStyle puts the bucket name in the URL
                          path instead of the host name. Defaults to false.
                        type: boolean
                      key:
                        description: |-
                          Key is the prefix of the object keys, such as the name of the Kubernetes cluster. It is not a template. Each
                          Kubernetes cluster needs its own prefix.
                        type: string
                      region:
                        description: Region is the region of the bucket, if the object
                          store requires one.
                        type: string
                    required:
                    - bucket
                    - credentialsSecretRef
                    - endpoint
                    type: object
                required:
                - s3
                type: object
              encryption:
                description: Encryption configures the keys that encrypt and decrypt
                  the copies.
                properties:
                  identitySecretRef:
                    description: |-
                      IdentitySecretRef refers to a Secret in the controller's namespace whose key identity.txt holds age private keys,
                      one per line. The Secret may be missing, because only test restores and restores from the mirror need it.
                      Defaults to the BackupMirror's name followed by -identity.
                    properties:
                      name:
                        description: Name is the name of the Secret.
                        minLength: 1
                        type: string
                    required:
                    - name
                    type: object
                  recipients:
                    description: |-
                      Recipients are the age public keys to which each copy is encrypted. The private key of any one of them decrypts
                      the copy. A change applies to new copies only.
                    items:
                      description: Recipient is an age public key.
                      maxLength: 4096
                      type: string
                      x-kubernetes-validations:
                      - message: 'use the public key that age-keygen prints: age1…'
                        rule: self.startsWith('age1')
                    maxItems: 20
                    minItems: 1
                    type: array
                    x-kubernetes-list-type: atomic
                required:
                - recipients
                type: object
              namespaceSelector:
                description: |-
                  NamespaceSelector selects the Backups in namespaces with these labels. Defaults to all namespaces. To select by
                  name, use the label kubernetes.io/metadata.name.
                properties:
                  matchExpressions:
                    description: matchExpressions is a list of label selector requirements.
                      The requirements are ANDed.
                    items:
                      description: |-
                        A label selector requirement is a selector that contains values, a key, and an operator that
                        relates the key and values.
                      properties:
                        key:
                          description: key is the label key that the selector applies
                            to.
                          type: string
                        operator:
                          description: |-
                            operator represents a key's relationship to a set of values.
                            Valid operators are In, NotIn, Exists and DoesNotExist.
                          type: string
                        values:
                          description: |-
                            values is an array of string values. If the operator is In or NotIn,
                            the values array must be non-empty. If the operator is Exists or DoesNotExist,
                            the values array must be empty. This array is replaced during a strategic
                            merge patch.
                          items:
                            type: string
                          type: array
                          x-kubernetes-list-type: atomic
                      required:
                      - key
                      - operator
                      type: object
                    type: array
                    x-kubernetes-list-type: atomic
                  matchLabels:
                    additionalProperties:
                      type: string
                    description: |-
                      matchLabels is a map of {key,value} pairs. A single {key,value} in the matchLabels
                      map is equivalent to an element of matchExpressions, whose key field is "key", the
                      operator is "In", and the values array contains only "value". The requirements are ANDed.
                    type: object
                type: object
                x-kubernetes-map-type: atomic
              objectLock:
                description: ObjectLock locks each new copy. The bucket must have
                  Object Lock enabled.
                properties:
                  mode:
                    description: |-
                      Mode is Compliance or Governance. No user can remove a Compliance lock. Users with a special permission can
                      remove a Governance lock. Defaults to Compliance.
                    enum:
                    - Compliance
                    - Governance
                    type: string
                  period:
                    description: Period is how long a copy is locked after it was
                      written. It cannot exceed retention.maxAge.
                    maxLength: 32
                    type: string
                    x-kubernetes-validations:
                    - message: write a duration such as 12h or 30d
                      rule: self.matches('^ *[+]?(0|( *([0-9]+[.]?[0-9]*|[.][0-9]+|(?i:an?
                        )) *(m|(?i:[nuµm]?s|[hdwy]|(sec|second|min|minute|hr|hour|day|wk|week|yr|year)s?)),?(
                        *(?i:and ))?)+) *$')
                required:
                - period
                type: object
              primaryRetentionWait:
                description: |-
                  PrimaryRetentionWait is how long a Plan's retention waits for the copy of a Backup before it may delete that
                  Backup. The wait starts when this mirror selects the Backup. Defaults to 7d. With 0, retention does not wait.
                maxLength: 32
                type: string
                x-kubernetes-validations:
                - message: write a duration such as 12h or 30d
                  rule: self.matches('^ *[+]?(0|( *([0-9]+[.]?[0-9]*|[.][0-9]+|(?i:an?
                    )) *(m|(?i:[nuµm]?s|[hdwy]|(sec|second|min|minute|hr|hour|day|wk|week|yr|year)s?)),?(
                    *(?i:and ))?)+) *$')
              readOnly:
                description: |-
                  ReadOnly stops all copying, checking and deleting. Restores still read the mirror. Set it in a cluster that
                  rehearses a recovery from another cluster's mirror.
                type: boolean
              retention:
                description: Retention deletes old copies. Without it, the controller
                  deletes nothing.
                properties:
                  maxAge:
                    description: |-
                      MaxAge is how long a copy is kept, counted from when its snapshot was taken. The minimum is 1d. The newest copy
                      of each lineage from before that period is kept too.
                    maxLength: 32
                    type: string
                    x-kubernetes-validations:
                    - message: write a duration such as 12h or 30d
                      rule: self.matches('^ *[+]?(0|( *([0-9]+[.]?[0-9]*|[.][0-9]+|(?i:an?
                        )) *(m|(?i:[nuµm]?s|[hdwy]|(sec|second|min|minute|hr|hour|day|wk|week|yr|year)s?)),?(
                        *(?i:and ))?)+) *$')
                required:
                - maxAge
                type: object
            required:
            - destination
            - encryption
            type: object
          status:
            description: Status reports the state of the store and of its copies.
            properties:
              check:
                description: Check is the progress of the current or last check.
                properties:
                  checked:
                    description: Checked counts the copies whose size and hash were
                      compared.
                    format: int32
                    type: integer
                  completedAt:
                    description: CompletedAt is when the check ended. It is absent
                      while the check runs.
                    format: date-time
                    type: string
                  generation:
                    description: Generation is the generation of the BackupMirror
                      at which the check started.
                    format: int64
                    type: integer
                  lastCopy:
                    description: LastCopy names the last copy that was checked. Copies
                      are checked in the order of their names.
                    type: string
                  readProblem:
                    description: ReadProblem describes the first unreadable copy.
                    type: string
                  retryingSince:
                    description: |-
                      RetryingSince is set while the check retries a copy that it cannot read, although the store answers other
                      requests. It is the time of the first failed attempt.
                    format: date-time
                    type: string
                  startedAt:
                    description: StartedAt is when the check started.
                    format: date-time
                    type: string
                  testRestoreProblem:
                    description: TestRestoreProblem describes the first test restore
                      of this check that did not pass.
                    type: string
                  testRestored:
                    description: TestRestored counts the copies from which an etcd
                      was started.
                    format: int32
                    type: integer
                  unreadable:
                    description: |-
                      Unreadable counts the copies that were skipped, because the store refused them or failed to send them for an
                      hour.
                    format: int32
                    type: integer
                required:
                - generation
                - startedAt
                type: object
              conditions:
                description: Conditions are Ready, Checked, TestRestored and Pruned.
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
              copies:
                description: Copies counts the complete copies in the store.
                format: int32
                type: integer
              damagedCopies:
                description: DamagedCopies names the copies that failed their last
                  check, up to 100.
                items:
                  type: string
                type: array
                x-kubernetes-list-type: atomic
              laggingSince:
                description: |-
                  LaggingSince is the time since which the mirror has been behind. The mirror is behind while a Backup waits for
                  its copy, and is newer than the newest copy of its etcd. The field is absent if the mirror is not behind.
                format: date-time
                type: string
              observedGeneration:
                description: ObservedGeneration is the generation that the Ready condition
                  describes.
                format: int64
                type: integer
              pendingBackups:
                description: PendingBackups counts the selected Backups that have
                  no intact copy yet.
                format: int32
                type: integer
              storedBytes:
                description: StoredBytes is the total size of the complete copies.
                format: int64
                type: integer
            type: object
        required:
        - spec
        type: object
    served: true
    storage: true
    subresources:
      status: {}
