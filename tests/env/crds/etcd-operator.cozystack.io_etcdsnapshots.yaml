---
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  annotations:
    controller-gen.kubebuilder.io/version: v0.23.0
  name: etcdsnapshots.etcd-operator.cozystack.io
spec:
  group: etcd-operator.cozystack.io
  names:
    kind: EtcdSnapshot
    listKind: EtcdSnapshotList
    plural: etcdsnapshots
    singular: etcdsnapshot
  scope: Namespaced
  versions:
  - additionalPrinterColumns:
    - jsonPath: .spec.clusterRef.name
      name: Cluster
      type: string
    - jsonPath: .status.phase
      name: Phase
      type: string
    - jsonPath: .metadata.creationTimestamp
      name: Age
      type: date
    name: v1alpha2
    schema:
      openAPIV3Schema:
        properties:
          apiVersion:
            type: string
          kind:
            type: string
          metadata:
            type: object
          spec:
            properties:
              clusterRef:
                properties:
                  name:
                    default: ""
                    type: string
                type: object
                x-kubernetes-map-type: atomic
              destination:
                properties:
                  pvc:
                    properties:
                      claimName:
                        minLength: 1
                        type: string
                      subPath:
                        type: string
                    required:
                    - claimName
                    type: object
                  s3:
                    properties:
                      bucket:
                        minLength: 1
                        type: string
                      caSecretRef:
                        properties:
                          key:
                            type: string
                          name:
                            default: ""
                            type: string
                          optional:
                            type: boolean
                        required:
                        - key
                        type: object
                        x-kubernetes-map-type: atomic
                      credentialsSecretRef:
                        properties:
                          name:
                            default: ""
                            type: string
                        type: object
                        x-kubernetes-map-type: atomic
                      endpoint:
                        minLength: 1
                        type: string
                      forcePathStyle:
                        type: boolean
                      insecureSkipTLSVerify:
                        type: boolean
                      key:
                        type: string
                      region:
                        type: string
                    required:
                    - bucket
                    - credentialsSecretRef
                    - endpoint
                    type: object
                    x-kubernetes-validations:
                    - message: caSecretRef.name and caSecretRef.key must not be empty
                      rule: '!has(self.caSecretRef) || (has(self.caSecretRef.name)
                        && size(self.caSecretRef.name) != 0 && size(self.caSecretRef.key)
                        != 0)'
                    - message: caSecretRef.optional must not be true
                      rule: '!(has(self.caSecretRef) && has(self.caSecretRef.optional)
                        && self.caSecretRef.optional)'
                    - message: set either caSecretRef or insecureSkipTLSVerify, and
                        not both
                      rule: '!has(self.caSecretRef) || !has(self.insecureSkipTLSVerify)
                        || !self.insecureSkipTLSVerify'
                type: object
                x-kubernetes-validations:
                - message: either s3 or pvc must be set, and not both
                  rule: has(self.s3) != has(self.pvc)
            required:
            - clusterRef
            - destination
            type: object
            x-kubernetes-validations:
            - message: 'spec cannot be changed: create another EtcdSnapshot'
              rule: self == oldSelf
          status:
            properties:
              artifact:
                properties:
                  checksum:
                    type: string
                  sizeBytes:
                    format: int64
                    type: integer
                  uri:
                    type: string
                required:
                - uri
                type: object
              conditions:
                items:
                  properties:
                    lastTransitionTime:
                      format: date-time
                      type: string
                    message:
                      maxLength: 32768
                      type: string
                    observedGeneration:
                      format: int64
                      minimum: 0
                      type: integer
                    reason:
                      maxLength: 1024
                      minLength: 1
                      pattern: ^[A-Za-z]([A-Za-z0-9_,:]*[A-Za-z0-9_])?$
                      type: string
                    status:
                      enum:
                      - "True"
                      - "False"
                      - Unknown
                      type: string
                    type:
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
                type: string
            type: object
        type: object
    served: true
    storage: true
    subresources:
      status: {}
