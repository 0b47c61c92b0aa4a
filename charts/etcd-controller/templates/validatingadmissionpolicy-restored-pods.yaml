{{- /*
Protects the Secret while the Pod that read a snapshot with it exists: after a node restart, that Pod runs its init container again.
The member's next Pod has none. The policy allows the deletion if it cannot be evaluated, or if the namespace is being deleted.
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
        + 'needs no Secret. To delete the Secret anyway: kubectl -n ' + oldObject.metadata.namespace + ' annotate secret ' + oldObject.metadata.name
        + ' cozy-etcd.io/allow-deletion=true'
