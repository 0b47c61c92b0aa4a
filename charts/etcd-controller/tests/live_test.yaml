suite: Objects that already exist in the cluster
templates: [templates/crds.yaml, templates/deployment.yaml]
release: {name: etcd-controller, namespace: cozy-etcd-system}
tests:
  - it: does not adopt existing CRDs, such as Cozystack's
    template: templates/crds.yaml
    kubernetesProvider: &provider
      scheme: &scheme
        apiextensions.k8s.io/v1/CustomResourceDefinition: {gvr: {group: apiextensions.k8s.io, version: v1, resource: customresourcedefinitions}, namespaced: false}
        admissionregistration.k8s.io/v1/ValidatingAdmissionPolicy: {gvr: {group: admissionregistration.k8s.io, version: v1, resource: validatingadmissionpolicies}, namespaced: false}
      objects:
        - {apiVersion: apiextensions.k8s.io/v1, kind: CustomResourceDefinition, metadata: {name: plans.backups.cozystack.io}}
    asserts:
      - failedTemplate: {errorPattern: "crds.install: CustomResourceDefinition plans.backups.cozystack.io already exists and belongs to no Helm release; set crds.install to false"}
  - it: rejects CRDs that another release left
    template: templates/crds.yaml
    kubernetesProvider:
      scheme: *scheme
      objects:
        - {apiVersion: apiextensions.k8s.io/v1, kind: CustomResourceDefinition, metadata: {name: plans.backups.cozystack.io, annotations: {meta.helm.sh/release-name: etcd, meta.helm.sh/release-namespace: quick}}}
    asserts:
      - failedTemplate: {errorPattern: "belongs to quick/etcd; set crds.install to false; or, if that release is gone, .*release-name=etcd-controller meta.helm.sh/release-namespace=cozy-etcd-system"}
  - it: suggests one command that adopts all CRDs of another release
    template: templates/crds.yaml
    kubernetesProvider:
      scheme: *scheme
      objects:
        - {apiVersion: apiextensions.k8s.io/v1, kind: CustomResourceDefinition, metadata: {name: plans.backups.cozystack.io, annotations: &kept {meta.helm.sh/release-name: etcd, meta.helm.sh/release-namespace: quick}}}
        - {apiVersion: apiextensions.k8s.io/v1, kind: CustomResourceDefinition, metadata: {name: backups.backups.cozystack.io, annotations: *kept}}
    asserts:
      - failedTemplate: {errorPattern: "crd backups.backups.cozystack.io plans.backups.cozystack.io meta.helm.sh/release-name=etcd-controller "}
  - it: ignores existing CRDs if crds.install is false
    template: templates/crds.yaml
    set: {crds: {install: false}}
    kubernetesProvider: *provider
    asserts:
      - hasDocuments: {count: 7} # those of the groups that end in cozy-etcd.io, which only this chart installs
  - it: updates the release's own CRDs
    template: templates/crds.yaml
    kubernetesProvider:
      scheme: *scheme
      objects:
        - {apiVersion: apiextensions.k8s.io/v1, kind: CustomResourceDefinition, metadata: {name: plans.backups.cozystack.io, annotations: {meta.helm.sh/release-name: etcd-controller, meta.helm.sh/release-namespace: cozy-etcd-system}}}
    asserts:
      - hasDocuments: {count: 13}
      - equal: {path: 'metadata.annotations["helm.sh/resource-policy"]', value: keep}
      - equal: {path: 'metadata.annotations["argocd.argoproj.io/sync-options"]', value: Prune=false}
  - it: rejects a second release
    template: templates/deployment.yaml
    kubernetesProvider:
      scheme: *scheme
      objects:
        - {apiVersion: admissionregistration.k8s.io/v1, kind: ValidatingAdmissionPolicy, metadata: {name: etcd-restore-fence.cozy-etcd.io, annotations: {meta.helm.sh/release-name: first, meta.helm.sh/release-namespace: elsewhere}}}
    asserts:
      - failedTemplate: {errorPattern: "the controller is already installed .its admission policy belongs to elsewhere/first."}
  - it: accepts the release's own admission policy
    template: templates/deployment.yaml
    kubernetesProvider:
      scheme: *scheme
      objects:
        - {apiVersion: admissionregistration.k8s.io/v1, kind: ValidatingAdmissionPolicy, metadata: {name: etcd-restore-fence.cozy-etcd.io, annotations: {meta.helm.sh/release-name: etcd-controller, meta.helm.sh/release-namespace: cozy-etcd-system}}}
    asserts:
      - notFailedTemplate: {}
  - it: rejects an upgrade from a release whose fence has parameters
    template: templates/deployment.yaml
    kubernetesProvider:
      scheme: *scheme
      objects:
        - {apiVersion: admissionregistration.k8s.io/v1, kind: ValidatingAdmissionPolicy, metadata: {name: etcd-restore-fence.cozy-etcd.io, annotations: {meta.helm.sh/release-name: etcd-controller, meta.helm.sh/release-namespace: cozy-etcd-system}}, spec: {paramKind: {kind: Lease}}}
    asserts:
      - failedTemplate: {errorPattern: "upgrade to commit 4b81cf3f first"}
  - it: rejects an upgrade from a release that knows fewer names than the last
    template: templates/deployment.yaml
    kubernetesProvider:
      scheme: *scheme
      objects:
        - {apiVersion: admissionregistration.k8s.io/v1, kind: ValidatingAdmissionPolicy, metadata: {name: etcd-spelling.cozy-etcd.io}, spec: {variables: [{expression: 'name in ["finished"]'}]}}
    asserts:
      - failedTemplate: {errorPattern: "upgrade to commit 4b81cf3f first"}
  - it: accepts an upgrade from the last release
    template: templates/deployment.yaml
    kubernetesProvider:
      scheme: *scheme
      objects:
        - {apiVersion: admissionregistration.k8s.io/v1, kind: ValidatingAdmissionPolicy, metadata: {name: etcd-spelling.cozy-etcd.io}, spec: {variables: [{expression: 'name in ["finished","from-file"]'}]}}
    asserts:
      - notFailedTemplate: {}
  - it: rejects the admission policy that a quick-start release left
    template: templates/deployment.yaml
    kubernetesProvider:
      scheme: *scheme
      objects:
        - {apiVersion: admissionregistration.k8s.io/v1, kind: ValidatingAdmissionPolicy, metadata: {name: etcd-in-use.cozy-etcd.io, annotations: {meta.helm.sh/release-name: etcd, meta.helm.sh/release-namespace: quick}}}
    asserts:
      - failedTemplate: {errorPattern: "an earlier release left an admission policy .*kubectl delete validatingadmissionpolicy,validatingadmissionpolicybinding etcd-in-use.cozy-etcd.io"}
