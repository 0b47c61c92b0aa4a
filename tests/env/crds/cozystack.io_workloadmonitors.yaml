---
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  annotations:
    controller-gen.kubebuilder.io/version: v0.23.0
  name: workloadmonitors.cozystack.io
spec:
  group: cozystack.io
  names:
    kind: WorkloadMonitor
    listKind: WorkloadMonitorList
    plural: workloadmonitors
    singular: workloadmonitor
  scope: Namespaced
  versions:
  - additionalPrinterColumns:
    - jsonPath: .spec.kind
      name: Kind
      type: string
    - jsonPath: .spec.type
      name: Type
      type: string
    - jsonPath: .spec.version
      name: Version
      type: string
    - jsonPath: .spec.replicas
      name: Replicas
      type: integer
    - jsonPath: .spec.minReplicas
      name: MinReplicas
      type: integer
    - jsonPath: .status.availableReplicas
      name: Available
      type: integer
    - jsonPath: .status.observedReplicas
      name: Observed
      type: integer
    - jsonPath: .status.operational
      name: Operational
      type: boolean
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
              kind:
                type: string
              minReplicas:
                format: int32
                minimum: 0
                type: integer
              replicas:
                format: int32
                minimum: 0
                type: integer
              selector:
                additionalProperties:
                  type: string
                minProperties: 1
                type: object
              type:
                type: string
              version:
                type: string
            required:
            - selector
            type: object
          status:
            properties:
              availableReplicas:
                format: int32
                type: integer
              message:
                type: string
              observedReplicas:
                format: int32
                type: integer
              operational:
                type: boolean
              reason:
                type: string
            type: object
        type: object
    served: true
    storage: true
    subresources:
      status: {}
