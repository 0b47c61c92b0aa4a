{{- /*
The restore fence. Between the deletion of a cluster and its recreation, and after a failed restore that left no cluster, an
EtcdCluster that is not created from the snapshot would be empty. The controller records the fence on the application's Lease, and
copies it to an annotation of the Namespace. It deletes no cluster unless this policy and its binding work.
*/ -}}
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: etcd-restore-fence.cozy-etcd.io
  labels:
    {{- include "etcd-controller.labels" . | nindent 4 }}
spec:
  failurePolicy: Fail
  matchConstraints:
    resourceRules:
      - apiGroups: [etcd-operator.cozystack.io]
        apiVersions: ["*"]
        resources: [etcdclusters]
        operations: [CREATE]
  variables:
    - name: annotation
      expression: "'fence.cozy-etcd.io/' + object.metadata.name"
    - name: fenced
      expression: has(namespaceObject.metadata.annotations) && variables.annotation in namespaceObject.metadata.annotations
    - name: jobAndSource
      expression: namespaceObject.metadata.annotations[variables.annotation].split(' ', 2)
    - name: from
      expression: object.spec.?bootstrap.?restore.?source.orValue({})
    - name: source
      expression: >-
        has(variables.from.s3) ? [variables.from.s3.endpoint, variables.from.s3.bucket, variables.from.s3.key].join('/')
        : has(variables.from.pvc) ? 'pvc:' + variables.from.pvc.claimName + '/' + variables.from.pvc.?subPath.orValue('')
        : ''
  validations:
    - expression: "!variables.fenced || size(variables.jobAndSource) == 2 && variables.source == variables.jobAndSource[1]"
      reason: Forbidden
      messageExpression: >-
        'RestoreJob "' + variables.jobAndSource[0] + '" of namespace ' + request.namespace
        + ' restores EtcdCluster "' + object.metadata.name + '", and only that restore creates it: any other would be empty. Wait until it has ended. '
        + 'If it failed, create a new RestoreJob; or, if an empty cluster is wanted: kubectl -n ' + request.namespace
        + ' delete lease ' + object.metadata.name + '-lock.cozy-etcd.io. If the controller is not running, also: kubectl annotate namespace '
        + request.namespace + ' ' + variables.annotation + '-'
