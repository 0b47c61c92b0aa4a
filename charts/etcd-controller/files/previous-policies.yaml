# Copies of two policies of version 5bdaa0c1 and earlier, for the upgrade from those versions. Their successors read annotations
# that only the new controller writes. That controller deletes the copies once the new fence has refused a dry run.
# Do not apply this file at any other time: its built-in paramKinds can make aggregated API servers unready.
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: etcd-restore-fence-previous.cozy-etcd.io
  annotations: {helm.sh/hook: pre-upgrade}
spec:
  failurePolicy: Fail
  paramKind: {apiVersion: coordination.k8s.io/v1, kind: Lease}
  matchConstraints:
    resourceRules:
      - {apiGroups: [etcd-operator.cozystack.io], apiVersions: ["*"], resources: [etcdclusters], operations: [CREATE]}
  variables:
    - name: source
      expression: object.spec.?bootstrap.?restore.?source.?s3.optMap(s3, [s3.endpoint, s3.bucket, s3.key].join('/')).orValue('')
  validations:
    - expression: >-
        object.metadata.name != params.metadata.annotations['cozy-etcd.io/application']
        || variables.source == params.metadata.annotations['cozy-etcd.io/fence-source']
      reason: Forbidden
      # Controllers recognize a denial of the fence by the quoted name of its policy.
      message: >-
        Only a restore may create this EtcdCluster: any other would be empty.
        This policy stands in for ValidatingAdmissionPolicy 'etcd-restore-fence.cozy-etcd.io' until the controller is upgraded
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: etcd-restore-fence-previous.cozy-etcd.io
  annotations: {helm.sh/hook: pre-upgrade}
spec:
  policyName: etcd-restore-fence-previous.cozy-etcd.io
  paramRef:
    parameterNotFoundAction: Allow
    selector:
      matchLabels: {cozy-etcd.io/fence: "on"}
  validationActions: [Deny]
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: etcd-restore-pods-previous.cozy-etcd.io
  annotations: {helm.sh/hook: pre-upgrade}
spec:
  failurePolicy: Ignore
  paramKind: {apiVersion: v1, kind: Pod}
  matchConstraints:
    resourceRules:
      - {apiGroups: [""], apiVersions: [v1], resources: [secrets], operations: [DELETE]}
  validations:
    - expression: >-
        !params.spec.?initContainers.orValue([]).exists(c, c.?env.orValue([]).exists(e, e.?valueFrom.?secretKeyRef.?name.orValue('') == oldObject.metadata.name))
        || has(params.metadata.deletionTimestamp) || has(namespaceObject.metadata.deletionTimestamp)
        || oldObject.metadata.?annotations[?'cozy-etcd.io/allow-deletion'].orValue('').trim().lowerAscii() == 'true'
      reason: Forbidden
      messageExpression: >-
        'Pod "' + params.metadata.name + '" read its snapshot with this Secret, and cannot start again on its node without it. '
        + 'Delete that Pod first, or annotate the Secret with cozy-etcd.io/allow-deletion=true'
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: etcd-restore-pods-previous.cozy-etcd.io
  annotations: {helm.sh/hook: pre-upgrade}
spec:
  policyName: etcd-restore-pods-previous.cozy-etcd.io
  paramRef:
    parameterNotFoundAction: Allow
    selector:
      matchExpressions:
        - {key: etcd-operator.cozystack.io/cluster, operator: Exists}
  validationActions: [Deny]
