# The fields of an Argo CD Application that the examples use. Argo CD does not run here.
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata: {name: applications.argoproj.io}
spec:
  group: argoproj.io
  scope: Namespaced
  names: {kind: Application, listKind: ApplicationList, plural: applications, singular: application}
  versions:
  - name: v1alpha1
    served: true
    storage: true
    schema:
      openAPIV3Schema:
        type: object
        required: [spec]
        properties:
          spec:
            type: object
            required: [destination, project]
            properties:
              project: {type: string}
              source:
                type: object
                required: [repoURL]
                properties:
                  repoURL: {type: string}
                  targetRevision: {type: string}
                  path: {type: string}
                  helm:
                    type: object
                    properties:
                      releaseName: {type: string}
                      valuesObject: {type: object, x-kubernetes-preserve-unknown-fields: true}
              destination:
                type: object
                properties:
                  server: {type: string}
                  namespace: {type: string}
              syncPolicy:
                type: object
                properties:
                  automated: {type: object, properties: {prune: {type: boolean}, selfHeal: {type: boolean}}}
                  syncOptions: {type: array, items: {type: string}}
