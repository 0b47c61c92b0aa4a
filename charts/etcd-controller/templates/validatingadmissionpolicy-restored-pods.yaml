{{- /*
Keeps the Secret for as long as the Pod that read a snapshot with it is there: after a restart of its node, that Pod runs its init container again. The next Pod of
the member has none. It only guards, so it never stands in the way where it cannot be evaluated, nor in a namespace that is being deleted.
*/ -}}
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: etcd-restore-pods.cozy-etcd.io
  labels:
    {{- include "etcd-controller.labels" . | nindent 4 }}
spec:
  failurePolicy: Ignore
  paramKind:
    apiVersion: v1
    kind: Pod
  matchConstraints:
    resourceRules:
      - apiGroups: [""]
        apiVersions: [v1]
        resources: [secrets]
        operations: [DELETE]
  validations:
    - expression: >-
        !params.spec.?initContainers.orValue([]).exists(c, c.?env.orValue([]).exists(e, e.?valueFrom.?secretKeyRef.?name.orValue('') == oldObject.metadata.name))
        || has(params.metadata.deletionTimestamp) || has(namespaceObject.metadata.deletionTimestamp)
        || oldObject.metadata.?annotations[?'cozy-etcd.io/allow-deletion'].orValue('').trim().lowerAscii() == 'true'
      reason: Forbidden
      messageExpression: >-
        'Pod "' + params.metadata.name + '" read its snapshot with this Secret, and cannot start again on its node without it. Delete that Pod first: the next one '
        + 'needs no Secret. To delete the Secret all the same: kubectl -n ' + oldObject.metadata.namespace + ' annotate secret ' + oldObject.metadata.name
        + ' cozy-etcd.io/allow-deletion=true'
