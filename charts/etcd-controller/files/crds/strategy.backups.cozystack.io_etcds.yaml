---
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  annotations:
    controller-gen.kubebuilder.io/version: v0.23.0
  name: etcds.strategy.backups.cozystack.io
spec:
  group: strategy.backups.cozystack.io
  names:
    kind: Etcd
    listKind: EtcdList
    plural: etcds
    shortNames:
    - etcdstrategy
    singular: etcd
  scope: Cluster
  versions:
  - additionalPrinterColumns:
    - jsonPath: .spec.template.destination.s3.bucket
      name: Bucket
      type: string
    - jsonPath: .spec.template.destination.s3.endpoint
      name: Endpoint
      type: string
    - jsonPath: .spec.template.destination.s3.key
      name: Prefix
      priority: 1
      type: string
    - jsonPath: .status.conditions[?(@.type=="Ready")].status
      name: Ready
      type: string
    - jsonPath: .status.conditions[?(@.type=="KeysSealed")].status
      name: Keys sealed
      type: string
    - jsonPath: .metadata.creationTimestamp
      name: Age
      type: date
    name: v1alpha1
    schema:
      openAPIV3Schema:
        description: Etcd is the backup strategy that stores etcd snapshots in S3
          and restores them.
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
            description: Spec defines where snapshots are stored.
            properties:
              template:
                description: |-
                  Template is rendered for each job. Every string in it is a Go template with the variables .Application (the
                  application object) and .Parameters (the parameters of the BackupClass entry). A missing key is an error.
                properties:
                  destination:
                    description: Destination is where snapshots are stored.
                    properties:
                      s3:
                        description: S3 is a location in an S3-compatible object store.
                        properties:
                          bucket:
                            description: Bucket is the name of the bucket.
                            minLength: 1
                            type: string
                          caSecretRef:
                            description: |-
                              CASecretRef selects PEM certificates in a Secret of the application's namespace, which are trusted in addition to
                              the system roots. Its name can be a template. It requires etcd-operator v0.6.0.
                            properties:
                              key:
                                description: The key of the secret to select from.  Must
                                  be a valid secret key.
                                type: string
                              name:
                                default: ""
                                description: |-
                                  Name of the referent.
                                  This field is effectively required, but due to backwards compatibility is
                                  allowed to be empty. Instances of this type with an empty value here are
                                  almost certainly wrong.
                                  More info: https://kubernetes.io/docs/concepts/overview/working-with-objects/names/#names
                                type: string
                              optional:
                                description: Specify whether the Secret or its key
                                  must be defined
                                type: boolean
                            required:
                            - key
                            type: object
                            x-kubernetes-map-type: atomic
                          credentialsSecretRef:
                            description: |-
                              CredentialsSecretRef refers to a Secret in the application's namespace with the keys AWS_ACCESS_KEY_ID and
                              AWS_SECRET_ACCESS_KEY.
                            properties:
                              name:
                                description: Name is the name of the Secret. It can
                                  be a template.
                                minLength: 1
                                type: string
                            required:
                            - name
                            type: object
                          endpoint:
                            description: Endpoint is the http or https URL of the
                              object store, such as https://s3.example.com.
                            minLength: 1
                            type: string
                          forcePathStyle:
                            description: ForcePathStyle puts the bucket name in the
                              URL path instead of the host name. Defaults to false.
                            type: boolean
                          insecureSkipTLSVerify:
                            description: |-
                              InsecureSkipTLSVerify accepts any certificate of the object store. Together with caSecretRef, it applies only in
                              namespaces that lack those certificates. It requires etcd-operator v0.6.0. Defaults to false.
                            type: boolean
                          key:
                            description: |-
                              Key is the prefix of the object keys, such as "{{ .Application.metadata.namespace }}/{{
                              .Application.metadata.name }}/". The name of each snapshot is appended to it, after a slash if the prefix does
                              not end with one.
                            type: string
                          region:
                            description: Region is the region of the bucket, if the
                              object store requires one.
                            type: string
                        required:
                        - bucket
                        - credentialsSecretRef
                        - endpoint
                        type: object
                        x-kubernetes-validations:
                        - message: caSecretRef.name and caSecretRef.key must not be
                            empty
                          rule: '!has(self.caSecretRef) || (has(self.caSecretRef.name)
                            && size(self.caSecretRef.name) != 0 && size(self.caSecretRef.key)
                            != 0)'
                        - message: caSecretRef.optional must not be true
                          rule: '!(has(self.caSecretRef) && has(self.caSecretRef.optional)
                            && self.caSecretRef.optional)'
                    required:
                    - s3
                    type: object
                    x-kubernetes-validations:
                    - message: 'destination.s3 must be set: the Etcd strategy supports
                        only S3'
                      rule: has(self.s3)
                required:
                - destination
                type: object
            required:
            - template
            type: object
          status:
            description: Status reports whether the strategy is valid.
            properties:
              conditions:
                description: 'Conditions report the state of the strategy: Ready and
                  KeysSealed.'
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
            type: object
        type: object
    served: true
    storage: true
    subresources:
      status: {}
