{{- /*
Warns when an EtcdCluster, or an Etcd in GitOps mode, is given a minor version whose backups may not be restorable. It refuses nothing.
*/ -}}
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: etcd-restorable-versions.cozy-etcd.io
  labels:
    {{- include "etcd-controller.labels" . | nindent 4 }}
spec:
  failurePolicy: Ignore
  matchConstraints:
    resourceRules:
      - apiGroups: [etcd-operator.cozystack.io]
        apiVersions: ["*"]
        resources: [etcdclusters]
        operations: [CREATE, UPDATE]
      - apiGroups: [gitops.cozy-etcd.io]
        apiVersions: ["*"]
        resources: [etcds]
        operations: [CREATE, UPDATE]
  matchConditions:
    - name: new-version
      expression: oldObject == null || object.spec.version != oldObject.spec.version
  variables:
    - name: minors
      expression: {{ toJson (toStrings .Values.controller.operatorRestoreMinors) | quote }}
  validations:
    - expression: variables.minors.exists(m, object.spec.version.startsWith(m + '.'))
      messageExpression: >-
        'spec.version: backups of etcd ' + object.spec.version + ' may not be restorable: controller.operatorRestoreMinors lists only '
        + variables.minors.join(', ') + '. An upgrade to a minor version that cannot be restored waits for manual approval'
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: etcd-restorable-versions.cozy-etcd.io
  labels:
    {{- include "etcd-controller.labels" . | nindent 4 }}
spec:
  policyName: etcd-restorable-versions.cozy-etcd.io
  validationActions: [Warn]
