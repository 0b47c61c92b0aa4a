{{- /*
The restore fence. Between the deletion of a cluster and its recreation, and after a failed restore that left no cluster, an
EtcdCluster that is not created from the snapshot would be empty. The parameter is the application's Lease, which the controller labels
meanwhile. The controller deletes no cluster unless this policy and its binding work.
*/ -}}
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: etcd-restore-fence.cozy-etcd.io
  labels:
    {{- include "etcd-controller.labels" . | nindent 4 }}
spec:
  failurePolicy: Fail
  paramKind:
    apiVersion: coordination.k8s.io/v1
    kind: Lease
  matchConstraints:
    resourceRules:
      - apiGroups: [etcd-operator.cozystack.io]
        apiVersions: ["*"]
        resources: [etcdclusters]
        operations: [CREATE]
  variables:
    - name: application
      expression: params.metadata.annotations['cozy-etcd.io/application']
    - name: source
      expression: >-
        has(object.spec.bootstrap) && has(object.spec.bootstrap.restore) && has(object.spec.bootstrap.restore.source)
        && has(object.spec.bootstrap.restore.source.s3)
        ? [object.spec.bootstrap.restore.source.s3.endpoint, object.spec.bootstrap.restore.source.s3.bucket, object.spec.bootstrap.restore.source.s3.key].join('/')
        : ''
  validations:
    - expression: >-
        object.metadata.name != variables.application ||
        variables.source == params.metadata.annotations['cozy-etcd.io/fence-source']
      reason: Forbidden
      messageExpression: >-
        'RestoreJob "' + params.metadata.annotations[?'cozy-etcd.io/fence-restorejob'].orValue('?') + '" of namespace ' + params.metadata.namespace
        + ' restores EtcdCluster "' + variables.application + '", and only that restore creates it: any other would be empty. Wait until it has ended. '
        + 'If it failed, create a new RestoreJob; or, if an empty cluster is wanted: kubectl -n ' + params.metadata.namespace
        + ' delete lease ' + params.metadata.name
