{{- /*
Cozystack's own strategies for Kubernetes applications ignore unknown options, so a dry run or a partial restore would restore the whole
cluster and delete its volumes. The start of a job is checked too, because the job may be older than its Backup or this policy. Parameters
are collected for every request, so with Fail an error would block all RestoreJobs.
*/ -}}
{{- $ours := without (.Files.Get "files/known-names.yaml" | fromYaml).options "restoreTimeoutSeconds" -}}
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: etcd-restore-options.cozy-etcd.io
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
    - name: created-edited-or-started
      expression: >-
        oldObject == null || object.spec != oldObject.spec || object.?status.?startedAt.hasValue() && !oldObject.?status.?startedAt.hasValue()
  variables:
    - name: builtIn
      expression: >-
        {{ include "etcd-controller.cel.application" (list "params.spec.applicationRef" "Kubernetes") }}
        && params.spec.strategyRef.?apiGroup.orValue('') == 'strategy.backups.cozystack.io' && params.spec.strategyRef.kind != 'Etcd'
    - name: ignored
      expression: >-
        dyn(object).spec.?options.orValue({}).filter(name, name.lowerAscii().replace('-', '').replace('_', '') in {{ toJson $ours | lower }})
  validations:
    - expression: "!variables.builtIn || size(variables.ignored) == 0"
      reason: Forbidden
      message: the strategy of this Backup ignores the options of cozy-etcd, and would restore the whole cluster
      messageExpression: >-
        'spec.options: Backup ' + params.metadata.name + ' has the strategy ' + params.spec.strategyRef.kind + ', which ignores '
        + variables.ignored.join(', ') + ' and would restore the whole cluster. Nothing was changed. Use a Backup with an Etcd strategy'
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: etcd-restore-options.cozy-etcd.io
  labels:
    {{- include "etcd-controller.labels" . | nindent 4 }}
spec:
  policyName: etcd-restore-options.cozy-etcd.io
  paramRef:
    parameterNotFoundAction: Allow
    selector: {matchExpressions: [{key: cozy-etcd.io/driver, operator: DoesNotExist}]}
  validationActions: [Deny]
