{{- /*
Blocks Cozystack's built-in driver, which cannot exclude a kind, from new etcd jobs. Each driver finishes the jobs that it started, and no
other user is affected. The controller starts no job until these rules have rejected its own dry run.
*/ -}}
{{- include "etcd-controller.normalize" . }}{{ if dig "enabled" true (.Values.takeover | default dict) }}
{{- $driver := printf "system:serviceaccount:%s:backupstrategy-controller" .Values.controller.stockDriverNamespace }}
{{- $ours := printf "system:serviceaccount:%s:%s" .Release.Namespace (include "etcd-controller.name" .) }}
{{- $who := printf "request.userInfo.username == '%s' || (request.?dryRun.orValue(false) && request.userInfo.username == '%s')" $driver $ours }}
{{- $etcd := "(%[1]s.kind == 'Etcd' && %[1]s.?apiGroup.orValue('') in ['', 'apps.cozystack.io'])" }}
{{- $resolved := ".?status.?conditions.orValue([]).exists(c, c.type == 'Resolved')" }}
{{- $message := "etcd is backed up and restored by cozy-etcd: takeover.enabled of its chart etcd-controller" }}
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: etcd-takeover.cozy-etcd.io
  labels:
    {{- include "etcd-controller.labels" . | nindent 4 }}
spec:
  failurePolicy: Fail
  matchConstraints:
    resourceRules:
      - {apiGroups: [backups.cozystack.io], apiVersions: ["*"], resources: [backupjobs/status, restorejobs/status], operations: [UPDATE]}
      # The built-in driver creates no BackupJobs. The controller creates one in a dry run, to check that this rule works.
      - {apiGroups: [backups.cozystack.io], apiVersions: ["*"], resources: [backupjobs], operations: [CREATE]}
  matchConditions:
    - name: other-driver
      expression: {{ $who | quote }}
  variables:
    - name: started
      expression: oldObject != null && has(oldObject.status) && has(oldObject.status.startedAt)
    - name: ours
      expression: >-
        oldObject != null && (oldObject.metadata.?finalizers.orValue([]).exists(f, f.startsWith('cozy-etcd.io/'))
        || oldObject.metadata.?annotations[?'cozy-etcd.io/run-as-uid'].hasValue()
        || oldObject.metadata.?labels[?'cozy-etcd.io/driver'].hasValue() || oldObject{{ $resolved }})
    - name: etcd
      expression: request.resource.resource == 'backupjobs' && {{ printf $etcd "dyn(object).spec.applicationRef" }}
  validations:
    - expression: "!variables.ours && (variables.started || !variables.etcd)"
      reason: Forbidden
      message: {{ $message | quote }}
---
{{- /*
A RestoreJob's application kind is in its Backup. Parameters are collected for every request, so with Fail an error would block all RestoreJobs.
Every Backup in the namespace is evaluated, so jobs with the controller's label are skipped; the first policy covers them.
*/}}
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: etcd-takeover-restores.cozy-etcd.io
  labels:
    {{- include "etcd-controller.labels" . | nindent 4 }}
spec:
  failurePolicy: Ignore
  paramKind: {apiVersion: backups.cozystack.io/v1alpha1, kind: Backup}
  matchConstraints:
    resourceRules:
      - {apiGroups: [backups.cozystack.io], apiVersions: ["*"], resources: [restorejobs/status], operations: [UPDATE]}
    objectSelector: {matchExpressions: [{key: cozy-etcd.io/driver, operator: DoesNotExist}]}
  matchConditions:
    - name: other-driver
      expression: {{ $who | quote }}
    - name: not-started
      expression: "!has(oldObject.status) || !has(oldObject.status.startedAt)"
  validations:
    - expression: params.metadata.name != object.spec.backupRef.name || !{{ printf $etcd "params.spec.applicationRef" }}
      reason: Forbidden
      message: {{ $message | quote }}
---
{{- /*
The built-in driver treats a BackupJob with startedAt as its own: it takes a snapshot and creates the Backup without a status update
first. Objects that the controller creates have its label, and are not evaluated.
*/}}
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: etcd-takeover-snapshots.cozy-etcd.io
  labels:
    {{- include "etcd-controller.labels" . | nindent 4 }}
spec:
  failurePolicy: Ignore
  paramKind: {apiVersion: backups.cozystack.io/v1alpha1, kind: BackupJob}
  matchConstraints:
    resourceRules:
      - {apiGroups: [etcd-operator.cozystack.io], apiVersions: ["*"], resources: [etcdsnapshots], operations: [CREATE]}
      - {apiGroups: [backups.cozystack.io], apiVersions: ["*"], resources: [backups], operations: [CREATE]}
    objectSelector: {matchExpressions: [{key: cozy-etcd.io/driver, operator: DoesNotExist}]}
  matchConditions:
    - name: other-driver
      expression: {{ $who | quote }}
  variables:
    - name: job
      expression: >-
        request.resource.resource == 'backups' ? object.metadata.name : object.metadata.?labels[?'backups.cozystack.io/owned-by.BackupJobName'].orValue('')
  validations:
    - expression: >-
        params.metadata.name != variables.job || !{{ printf $etcd "params.spec.applicationRef" }}
        || (params.?status.?startedAt.hasValue() && !params{{ $resolved }})
      reason: Forbidden
      message: {{ $message | quote }}
{{- range $name, $params := dict
  "etcd-takeover" nil
  "etcd-takeover-restores" (dict "parameterNotFoundAction" "Allow" "selector" dict)
  "etcd-takeover-snapshots" (dict "parameterNotFoundAction" "Allow" "selector" (dict "matchExpressions" (list (dict "key" "cozy-etcd.io/finished" "operator" "DoesNotExist")))) }}
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: {{ $name }}.cozy-etcd.io
  labels:
    {{- include "etcd-controller.labels" $ | nindent 4 }}
spec:
  policyName: {{ $name }}.cozy-etcd.io
  {{- with $params }}
  paramRef:
    {{- toYaml . | nindent 4 }}
  {{- end }}
  validationActions: [Deny]
{{- end }}
{{- end }}
