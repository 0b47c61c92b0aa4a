# A stand-in for the kind Kubernetes of Cozystack's API server.
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  name: kuberneteses.apps.cozystack.io
spec:
  group: apps.cozystack.io
  scope: Namespaced
  names: {kind: Kubernetes, plural: kuberneteses}
  versions:
    - name: v1alpha1
      served: true
      storage: true
      schema:
        openAPIV3Schema: {type: object, x-kubernetes-preserve-unknown-fields: true}
