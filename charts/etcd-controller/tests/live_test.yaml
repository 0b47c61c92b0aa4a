suite: What others have in the cluster
templates: [templates/crds.yaml, templates/deployment.yaml]
release: {name: etcd-controller, namespace: cozy-etcd-system}
tests:
  - it: "CRDs that are there already, such as Cozystack's, are not taken over"
    template: templates/crds.yaml
    kubernetesProvider: &provider
      scheme: &scheme
        apiextensions.k8s.io/v1/CustomResourceDefinition: {gvr: {group: apiextensions.k8s.io, version: v1, resource: customresourcedefinitions}, namespaced: false}
        admissionregistration.k8s.io/v1/ValidatingAdmissionPolicy: {gvr: {group: admissionregistration.k8s.io, version: v1, resource: validatingadmissionpolicies}, namespaced: false}
      objects:
        - {apiVersion: apiextensions.k8s.io/v1, kind: CustomResourceDefinition, metadata: {name: plans.backups.cozystack.io}}
    asserts:
      - failedTemplate: {errorPattern: "crds.install: CustomResourceDefinition plans.backups.cozystack.io already exists and belongs to no Helm release; set crds.install to false"}
  - it: those that another release has kept
    template: templates/crds.yaml
    kubernetesProvider:
      scheme: *scheme
      objects:
        - {apiVersion: apiextensions.k8s.io/v1, kind: CustomResourceDefinition, metadata: {name: plans.backups.cozystack.io, annotations: {meta.helm.sh/release-name: etcd, meta.helm.sh/release-namespace: quick}}}
    asserts:
      - failedTemplate: {errorPattern: "belongs to quick/etcd; set crds.install to false; or, if that release is gone, .*release-name=etcd-controller meta.helm.sh/release-namespace=cozy-etcd-system"}
  - it: one command takes over all that another release has kept
    template: templates/crds.yaml
    kubernetesProvider:
      scheme: *scheme
      objects:
        - {apiVersion: apiextensions.k8s.io/v1, kind: CustomResourceDefinition, metadata: {name: plans.backups.cozystack.io, annotations: &kept {meta.helm.sh/release-name: etcd, meta.helm.sh/release-namespace: quick}}}
        - {apiVersion: apiextensions.k8s.io/v1, kind: CustomResourceDefinition, metadata: {name: backups.backups.cozystack.io, annotations: *kept}}
    asserts:
      - failedTemplate: {errorPattern: "crd backups.backups.cozystack.io plans.backups.cozystack.io meta.helm.sh/release-name=etcd-controller "}
  - it: they do not matter where none are made
    template: templates/crds.yaml
    set: {crds: {install: false}}
    kubernetesProvider: *provider
    asserts:
      - hasDocuments: {count: 2} # EtcdOpsRequests and Etcds, which nobody else brings
  - it: the release's own are updated
    template: templates/crds.yaml
    kubernetesProvider:
      scheme: *scheme
      objects:
        - {apiVersion: apiextensions.k8s.io/v1, kind: CustomResourceDefinition, metadata: {name: plans.backups.cozystack.io, annotations: {meta.helm.sh/release-name: etcd-controller, meta.helm.sh/release-namespace: cozy-etcd-system}}}
    asserts:
      - hasDocuments: {count: 8}
      - equal: {path: 'metadata.annotations["helm.sh/resource-policy"]', value: keep}
      - equal: {path: 'metadata.annotations["argocd.argoproj.io/sync-options"]', value: Prune=false}
  - it: a second release
    template: templates/deployment.yaml
    kubernetesProvider:
      scheme: *scheme
      objects:
        - {apiVersion: admissionregistration.k8s.io/v1, kind: ValidatingAdmissionPolicy, metadata: {name: etcd-restore-fence.cozy-etcd.io, annotations: {meta.helm.sh/release-name: first, meta.helm.sh/release-namespace: elsewhere}}}
    asserts:
      - failedTemplate: {errorPattern: "the controller is in this cluster already .its admission policy belongs to elsewhere/first."}
  - it: the release itself
    template: templates/deployment.yaml
    kubernetesProvider:
      scheme: *scheme
      objects:
        - {apiVersion: admissionregistration.k8s.io/v1, kind: ValidatingAdmissionPolicy, metadata: {name: etcd-restore-fence.cozy-etcd.io, annotations: {meta.helm.sh/release-name: etcd-controller, meta.helm.sh/release-namespace: cozy-etcd-system}}}
    asserts:
      - notFailedTemplate: {}
  - it: the guard that a quick start has left
    template: templates/deployment.yaml
    kubernetesProvider:
      scheme: *scheme
      objects:
        - {apiVersion: admissionregistration.k8s.io/v1, kind: ValidatingAdmissionPolicy, metadata: {name: etcd-in-use.cozy-etcd.io, annotations: {meta.helm.sh/release-name: etcd, meta.helm.sh/release-namespace: quick}}}
    asserts:
      - failedTemplate: {errorPattern: "an earlier release has left its guard .*kubectl delete validatingadmissionpolicy,validatingadmissionpolicybinding etcd-in-use.cozy-etcd.io"}
