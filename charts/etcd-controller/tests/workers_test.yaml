suite: Workers
release: {name: etcd-controller, namespace: cozy-etcd-system}
templates: [templates/deployment.yaml, templates/validatingadmissionpolicy-worker.yaml, templates/workers-rbac.yaml]
tests:
  - it: may be created only in the controller's namespace
    template: templates/workers-rbac.yaml
    documentIndex: 0
    asserts:
      - isKind: {of: Role}
      - equal: {path: metadata.namespace, value: cozy-etcd-system}
      - contains: {path: rules, content: {apiGroups: [batch], resources: [jobs], verbs: [create, delete, list]}}
  - it: have no permission and no policy if they are disabled
    templates: [templates/validatingadmissionpolicy-worker.yaml, templates/workers-rbac.yaml]
    set: {workers.enabled: "Off"}
    asserts:
      - hasDocuments: {count: 0}
  - it: have no Pod template if they are disabled
    template: templates/deployment.yaml
    set: {workers.enabled: false}
    asserts:
      - notContains: {path: "spec.template.spec.containers[0].env", content: {name: WORKER_POD_TEMPLATE}, any: true}
  - it: run with the values of an earlier release, whose image knows none of their flags
    template: templates/deployment.yaml
    set: {workers: null}
    asserts:
      - contains: {path: "spec.template.spec.containers[0].env", content: {name: WORKER_POD_TEMPLATE}, any: true}
      - equal: {path: "spec.template.spec.containers[0].args[-1:]", value: --scratch-limit=8Gi}
  - it: accept sizes as users write them
    template: templates/deployment.yaml
    set: {workers: {maxJobs: "3", smallSnapshotSize: 0, maxMemory: 8 GiB, maxScratchSize: 68719476736}}
    asserts:
      - contains: {path: "spec.template.spec.containers[0].args", content: --worker-max-jobs=3}
      - contains: {path: "spec.template.spec.containers[0].args", content: --worker-small-snapshot-size=0}
      - contains: {path: "spec.template.spec.containers[0].args", content: --worker-max-memory=8Gi}
      - contains: {path: "spec.template.spec.containers[0].args", content: --worker-max-scratch-size=68719476736}
  - it: refuse a size without a unit
    template: templates/deployment.yaml
    set: {workers.smallSnapshotSize: 32m}
    asserts:
      - failedTemplate: {errorPattern: "workers.smallSnapshotSize: 32m is a number of bytes"}
