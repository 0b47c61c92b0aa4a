---
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  annotations:
    controller-gen.kubebuilder.io/version: v0.23.0
  name: tenantcontrolplanes.kamaji.clastix.io
spec:
  group: kamaji.clastix.io
  names:
    categories:
    - kamaji
    kind: TenantControlPlane
    listKind: TenantControlPlaneList
    plural: tenantcontrolplanes
    shortNames:
    - tcp
    singular: tenantcontrolplane
  scope: Namespaced
  versions:
  - additionalPrinterColumns:
    - jsonPath: .spec.kubernetes.version
      name: Version
      type: string
    - jsonPath: .status.storage.dataStoreName
      name: Datastore
      type: string
    - jsonPath: .metadata.creationTimestamp
      name: Age
      type: date
    name: v1alpha1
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
              controlPlane:
                properties:
                  deployment:
                    properties:
                      replicas:
                        default: 2
                        format: int32
                        type: integer
                    type: object
                    x-kubernetes-preserve-unknown-fields: true
                  service:
                    properties:
                      serviceType:
                        enum:
                        - ClusterIP
                        - NodePort
                        - LoadBalancer
                        type: string
                    required:
                    - serviceType
                    type: object
                    x-kubernetes-preserve-unknown-fields: true
                required:
                - service
                type: object
                x-kubernetes-preserve-unknown-fields: true
              dataStore:
                type: string
              dataStoreOverrides:
                items:
                  properties:
                    dataStore:
                      type: string
                    resource:
                      type: string
                  type: object
                type: array
              dataStoreSchema:
                type: string
                x-kubernetes-validations:
                - message: dataStoreSchema cannot be changed
                  rule: self == oldSelf
              dataStoreUsername:
                type: string
                x-kubernetes-validations:
                - message: dataStoreUsername cannot be changed
                  rule: self == oldSelf
              kubernetes:
                properties:
                  kubelet:
                    properties:
                      cgroupfs:
                        enum:
                        - systemd
                        - cgroupfs
                        type: string
                    type: object
                    x-kubernetes-preserve-unknown-fields: true
                  version:
                    type: string
                required:
                - kubelet
                - version
                type: object
                x-kubernetes-preserve-unknown-fields: true
              networkProfile:
                properties:
                  address:
                    type: string
                  port:
                    default: 6443
                    format: int32
                    type: integer
                type: object
                x-kubernetes-preserve-unknown-fields: true
            required:
            - controlPlane
            - kubernetes
            type: object
            x-kubernetes-preserve-unknown-fields: true
            x-kubernetes-validations:
            - message: dataStore cannot be removed
              rule: '!has(oldSelf.dataStore) || has(self.dataStore)'
            - message: dataStoreSchema cannot be removed
              rule: '!has(oldSelf.dataStoreSchema) || has(self.dataStoreSchema)'
            - message: dataStoreUsername cannot be removed
              rule: '!has(oldSelf.dataStoreUsername) || has(self.dataStoreUsername)'
            - message: 'networkProfile must be set: Kamaji''s validation rules read
                it'
              rule: has(self.networkProfile)
          status:
            properties:
              certificates:
                properties:
                  ca:
                    properties:
                      lastUpdate:
                        format: date-time
                        type: string
                      secretName:
                        type: string
                    type: object
                    x-kubernetes-preserve-unknown-fields: true
                  sa:
                    properties:
                      lastUpdate:
                        format: date-time
                        type: string
                      secretName:
                        type: string
                    type: object
                    x-kubernetes-preserve-unknown-fields: true
                type: object
                x-kubernetes-preserve-unknown-fields: true
              kubernetesResources:
                properties:
                  version:
                    properties:
                      status:
                        type: string
                      version:
                        type: string
                    type: object
                type: object
                x-kubernetes-preserve-unknown-fields: true
              observedGeneration:
                format: int64
                type: integer
              storage:
                properties:
                  certificate:
                    properties:
                      checksum:
                        type: string
                      lastUpdate:
                        format: date-time
                        type: string
                      secretName:
                        type: string
                    type: object
                  config:
                    properties:
                      checksum:
                        type: string
                      secretName:
                        type: string
                    type: object
                  dataStoreName:
                    type: string
                  driver:
                    type: string
                  setup:
                    properties:
                      checksum:
                        type: string
                      lastUpdate:
                        format: date-time
                        type: string
                      schema:
                        type: string
                      user:
                        type: string
                    type: object
                type: object
            type: object
            x-kubernetes-preserve-unknown-fields: true
        type: object
    served: true
    storage: true
    subresources:
      status: {}
