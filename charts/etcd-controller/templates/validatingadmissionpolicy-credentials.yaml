{{- /*
Protects the Secret with which the first member of a restored cluster reads its snapshot. Its Pods cannot start without it until the
controller removes spec.restore from the EtcdMember. The policy allows the deletion if it cannot be evaluated, or if the namespace is
being deleted.
*/ -}}
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: etcd-restore-credentials.cozy-etcd.io
  labels:
    {{- include "etcd-controller.labels" . | nindent 4 }}
spec:
  failurePolicy: Ignore
  paramKind:
    apiVersion: etcd-operator.cozystack.io/v1alpha2
    kind: EtcdMember
  matchConstraints:
    resourceRules:
      - apiGroups: [""]
        apiVersions: [v1]
        resources: [secrets]
        operations: [DELETE]
  validations:
    - expression: >-
        params.?spec.?restore.?source.?s3.?credentialsSecretRef.?name.orValue('') != oldObject.metadata.name
        || has(params.metadata.deletionTimestamp) || has(namespaceObject.metadata.deletionTimestamp)
        || oldObject.metadata.?annotations[?'cozy-etcd.io/allow-deletion'].orValue('').trim().lowerAscii() == 'true'
      reason: Forbidden
      messageExpression: >-
        'EtcdMember "' + params.metadata.name + '" starts from a snapshot, and its Pod does not start without this Secret. The controller removes this dependency once the member is ready '
        + 'and a voter. To delete the Secret anyway: kubectl -n ' + oldObject.metadata.namespace + ' annotate secret '
        + oldObject.metadata.name + ' cozy-etcd.io/allow-deletion=true'
