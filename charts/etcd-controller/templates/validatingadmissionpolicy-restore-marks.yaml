{{- /*
Cozystack's strategy for Kubernetes applications takes none of the controller's locks. So the controller marks the control planes that it
restores, on their Namespace, and this policy refuses that strategy's RestoreJob for them. The start of a job is checked too, because the
job may be older than the mark. Parameters are collected for every request, so with Fail an error would block all RestoreJobs. The
controller also stops if such a job starts nevertheless.
*/ -}}
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: etcd-restore-marks.cozy-etcd.io
  labels:
    {{- include "etcd-controller.labels" . | nindent 4 }}
spec:
  failurePolicy: Ignore
  paramKind: {apiVersion: backups.cozystack.io/v1alpha1, kind: Backup}
  matchConstraints:
    resourceRules:
      - {apiGroups: [backups.cozystack.io], apiVersions: ["*"], resources: [restorejobs, restorejobs/status], operations: [CREATE, UPDATE]}
  matchConditions:
    - name: its-backup
      expression: params.metadata.name == object.spec.backupRef.name
    - name: of-the-kubernetes-strategy
      expression: >-
        params.spec.strategyRef.?apiGroup.orValue('') == 'strategy.backups.cozystack.io' && params.spec.strategyRef.kind == 'Kubernetes'
    - name: created-redirected-or-started
      expression: >-
        oldObject == null || object.spec.backupRef != oldObject.spec.backupRef
        || object.?status.?startedAt.hasValue() && !oldObject.?status.?startedAt.hasValue() && object.status.?phase.orValue('') != 'Failed'
  variables:
    - name: controlPlane
      expression: "'kubernetes-' + params.spec.applicationRef.name"
    - name: marks
      expression: >-
        !has(namespaceObject.metadata.annotations) ? [] : namespaceObject.metadata.annotations.filter(key,
        key.startsWith('restoring.cozy-etcd.io/') && variables.controlPlane in namespaceObject.metadata.annotations[key].split(' '))
    - name: holder
      expression: namespaceObject.metadata.annotations[variables.marks[0]].split(' ')
  validations:
    - expression: size(variables.marks) == 0
      reason: Forbidden
      message: cozy-etcd is restoring this control plane. Wait until that has ended
      messageExpression: >-
        variables.holder[0] + ' ' + variables.holder[1] + ' of cozy-etcd is restoring control plane ' + variables.controlPlane
        + ', and a second restore would mix two states. Wait until it has ended. If it is stuck, an administrator can remove its mark: '
        + 'kubectl annotate namespace ' + request.namespace + ' ' + variables.marks[0] + '-'
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: etcd-restore-marks.cozy-etcd.io
  labels:
    {{- include "etcd-controller.labels" . | nindent 4 }}
spec:
  policyName: etcd-restore-marks.cozy-etcd.io
  paramRef:
    parameterNotFoundAction: Allow
    selector: {matchExpressions: [{key: cozy-etcd.io/driver, operator: DoesNotExist}]}
  validationActions: [Deny]
