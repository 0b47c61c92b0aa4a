{{- /*
The operator deletes crashing members with their volumes, even if all of them crash. With this policy, it can delete only a member that
the controller has annotated. The policy has no parameters, so it depends on no cache, and it holds while the controller is down.
*/ -}}
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: etcd-member-deletion.cozy-etcd.io
  labels:
    {{- include "etcd-controller.labels" . | nindent 4 }}
spec:
  failurePolicy: Fail
  matchConstraints:
    resourceRules:
      - {apiGroups: [etcd-operator.cozystack.io], apiVersions: ["*"], resources: [etcdmembers], operations: [DELETE]}
  matchConditions:
    # The name of the operator's account depends on its installation, so it is recognized by its permission to create members.
    - name: by-the-operator
      expression: >-
        request.userInfo.username.startsWith('system:serviceaccount:') && authorizer.requestResource.check('create').allowed()
    # Some clusters give all permissions to all accounts.
    - name: not-by-kubernetes-or-the-controller
      expression: >-
        !(request.userInfo.username in ['system:serviceaccount:kube-system:generic-garbage-collector',
        'system:serviceaccount:kube-system:namespace-controller',
        'system:serviceaccount:{{ .Release.Namespace }}:{{ include "etcd-controller.name" . }}'])
    - name: has-joined
      expression: oldObject.?status.?isVoter.orValue(false) || oldObject.?status.?memberID.orValue('') != ''
    - name: has-a-volume
      expression: oldObject.?spec.?storage.?medium.orValue('') != 'Memory'
  validations:
    - expression: >-
        oldObject.metadata.?annotations[?'cozy-etcd.io/removable'].hasValue()
        || oldObject.metadata.?annotations[?'cozy-etcd.io/allow-deletion'].orValue('').trim().lowerAscii() in ['true', 't', 'yes', 'y', 'on', '1']
      reason: Forbidden
      messageExpression: >-
        'The cozy-etcd controller has not confirmed that the other members have a quorum. To delete this member and its volume anyway: '
        + 'kubectl -n ' + request.namespace + ' annotate etcdmember ' + oldObject.metadata.name + ' cozy-etcd.io/allow-deletion=true'
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: etcd-member-deletion.cozy-etcd.io
  labels:
    {{- include "etcd-controller.labels" . | nindent 4 }}
spec:
  policyName: etcd-member-deletion.cozy-etcd.io
  validationActions: [Deny]
