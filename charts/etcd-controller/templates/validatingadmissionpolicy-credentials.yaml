{{- /*
Keeps the Secret with which a restored cluster's first member reads its snapshot, until the controller takes spec.restore off that EtcdMember: each Pod that is made
before needs the Secret, and does not start without it. It only guards, so it never
stands in the way where it cannot be evaluated, as before the etcd-operator is installed, nor in a namespace that is being deleted.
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
        'EtcdMember "' + params.metadata.name + '" starts from a snapshot, and its Pod does not start without this Secret. That ends by itself once the member is ready '
        + 'and votes, while the etcd-controller runs. To delete the Secret all the same: kubectl -n ' + oldObject.metadata.namespace + ' annotate secret '
        + oldObject.metadata.name + ' cozy-etcd.io/allow-deletion=true'
