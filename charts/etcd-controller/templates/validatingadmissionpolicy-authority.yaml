{{- /*
A restore recreates the EtcdCluster with the controller's permissions, and the controller cannot tell who asked for it. So a request that
changes the cluster's certificates, or a RestoreJob that changes its volumes, needs an author who may change the EtcdCluster directly.
So does the option skipAdmissionChecks, which stands for an annotation of the EtcdCluster.
The controller refuses to change spec.tls until this policy has refused its dry run of a RestoreJob named authority-probe.
*/ -}}
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: etcd-authority.cozy-etcd.io
  labels:
    {{- include "etcd-controller.labels" . | nindent 4 }}
spec:
  failurePolicy: Fail
  matchConstraints:
    resourceRules:
      - {apiGroups: [backups.cozystack.io], apiVersions: ["*"], resources: [restorejobs], operations: [CREATE, UPDATE]}
      - {apiGroups: [ops.cozy-etcd.io], apiVersions: ["*"], resources: [etcdopsrequests], operations: [CREATE, UPDATE]}
  matchConditions:
    - name: spec-is-written
      expression: has(object.spec) && (oldObject == null || !has(oldObject.spec) || object.spec != oldObject.spec)
    # The controller refuses a RestoreJob of an etcd whose target is of another kind, unless it has the option controlPlaneUID.
    - name: may-be-etcd
      expression: >-
        dyn(object).?spec.?targetApplicationRef.?kind.orValue('Etcd') == 'Etcd'
        || dyn(object).?spec.?options.?controlPlaneUID.hasValue()
  variables:
    - name: spec
      expression: dyn(object).spec
    - name: fields
      expression: >-
        has(variables.spec.reconfigureTLS) ? ['spec.reconfigureTLS']
        : ['tls', 'storageClassName', 'storageSize', 'skipAdmissionChecks']
        .filter(o, o in variables.spec.?options.orValue({})).map(o, 'spec.options.' + o)
  validations:
    - expression: >-
        size(variables.fields) == 0 || ['update', 'patch'].exists(verb,
        authorizer.group('etcd-operator.cozystack.io').resource('etcdclusters').namespace(request.namespace)
        .name(variables.spec.?clusterRef.?name.orValue('')).check(verb).allowed())
      reason: Forbidden
      messageExpression: >-
        variables.fields[0] + ' requires the RBAC permission to update etcdclusters.etcd-operator.cozystack.io'
        + ' in namespace ' + request.namespace + '. Remove it, or ask a user who has that permission'
    - expression: "!(request.?dryRun.orValue(false) && object.metadata.?name.orValue('') == 'authority-probe')"
      reason: Forbidden
      message: the name authority-probe is reserved for the controller's check of this policy
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: etcd-authority.cozy-etcd.io
  labels:
    {{- include "etcd-controller.labels" . | nindent 4 }}
spec:
  policyName: etcd-authority.cozy-etcd.io
  validationActions: [Deny]
