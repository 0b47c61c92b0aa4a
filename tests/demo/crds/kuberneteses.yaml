# A fake of the kind that Cozystack's own API server serves. See ../fakecozystack.go.
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata: {name: kuberneteses.apps.cozystack.io}
spec:
  group: apps.cozystack.io
  scope: Namespaced
  names: {kind: Kubernetes, listKind: KubernetesList, plural: kuberneteses, singular: kubernetes}
  versions:
  - name: v1alpha1
    served: true
    storage: true
    schema:
      openAPIV3Schema: {type: object, x-kubernetes-preserve-unknown-fields: true}
