{{- /*
Refuses a spec.version that the members cannot move to. The operator creates every new or replacement member with that version, whatever an
EtcdOpsRequest says. The policy is evaluated once per EtcdMember, against the version that it runs, so an upgrade that has not reached all
members can be reverted. The rules are those of package rolloutdiff. If the policy cannot be evaluated, the change is admitted.
*/ -}}
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: etcd-versions.cozy-etcd.io
  labels:
    {{- include "etcd-controller.labels" . | nindent 4 }}
spec:
  failurePolicy: Ignore
  paramKind:
    apiVersion: etcd-operator.cozystack.io/v1alpha2
    kind: EtcdMember
  matchConstraints:
    resourceRules:
      - apiGroups: [etcd-operator.cozystack.io]
        apiVersions: ["*"]
        resources: [etcdclusters]
        operations: [UPDATE]
  matchConditions:
    - name: another-version
      expression: object.spec.version != oldObject.spec.version && oldObject.?status.?clusterID.orValue('') != ''
    - name: member-has-run
      expression: >-
        params.spec.clusterName == object.metadata.name && (params.?status.?version.orValue('') != '' || params.?status.?isVoter.orValue(false))
  variables:
    - name: runs
      expression: "params.?status.?version.orValue('') != '' ? params.status.version : params.spec.version"
    - name: from
      expression: variables.runs.split('-')[0].split('.').map(n, int(n))
    - name: to
      expression: object.spec.version.split('.').map(n, int(n))
    - name: step
      expression: variables.to[1] - variables.from[1]
    - name: mixed
      expression: oldObject.status.?conditions.orValue([]).exists(c, c.type == 'MixedVersions' && c.status == 'True')
    - name: leastPatch
      expression: "variables.from[1] == 5 ? 26 : variables.from[1] == 6 ? 11 : 0"
    - name: refusal
      expression: "'spec.version: member ' + params.metadata.name + ' runs ' + variables.runs + ' and cannot move to ' + object.spec.version"
  validations:
    - expression: variables.to[0] == variables.from[0] && (variables.step in [0, 1] || variables.step == -1 && variables.mixed)
      reason: Invalid
      messageExpression: >-
        variables.refusal + ': etcd upgrades one minor version at a time, and a downgrade requires a restore into a new cluster'
    - expression: variables.step != 1 || variables.from[2] >= variables.leastPatch
      reason: Invalid
      messageExpression: >-
        variables.refusal + ': upgrade all members to 3.' + string(variables.from[1]) + '.' + string(variables.leastPatch) + ' or later first'
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: etcd-versions.cozy-etcd.io
  labels:
    {{- include "etcd-controller.labels" . | nindent 4 }}
spec:
  policyName: etcd-versions.cozy-etcd.io
  paramRef:
    # Without a namespace, the members in the EtcdCluster's own namespace are used.
    parameterNotFoundAction: Allow
    selector: {}
  validationActions: [Deny]
