# The operator's kind EtcdDefrag, with the fields that the fake operator uses. Other fields are preserved.
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  name: etcddefrags.etcd-operator.cozystack.io
spec:
  group: etcd-operator.cozystack.io
  names: {kind: EtcdDefrag, listKind: EtcdDefragList, plural: etcddefrags, singular: etcddefrag}
  scope: Namespaced
  versions:
    - name: v1alpha2
      served: true
      storage: true
      subresources:
        status: {}
      schema:
        openAPIV3Schema:
          type: object
          properties:
            spec:
              type: object
              x-kubernetes-preserve-unknown-fields: true
              required: [clusterRef]
              properties:
                clusterRef:
                  type: object
                  properties:
                    name: {type: string}
                rule:
                  type: object
                  x-kubernetes-preserve-unknown-fields: true
                  properties:
                    all: {type: boolean}
            status:
              type: object
              x-kubernetes-preserve-unknown-fields: true
              properties:
                phase: {type: string}
                startedAt: {type: string, format: date-time}
                completedAt: {type: string, format: date-time}
                defragmented: {type: integer, format: int32}
