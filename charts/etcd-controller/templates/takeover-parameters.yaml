{{- /*
The takeover policies that read another object. Parameters are collected for every request, so with Fail an error would block all jobs.
Jobs that only this controller can run are reserved before it is ready: the built-in driver fails those of the kind Kubernetes with an
Etcd strategy, and would ignore the options of a restore and the name of its etcd.
*/ -}}
{{- include "etcd-controller.normalize" . }}{{ if dig "enabled" true (.Values.takeover | default dict) }}
{{- $takenOver := include "etcd-controller.cel.takenOver" . }}
{{- $builtIn := include "etcd-controller.cel.builtIn" . }}
{{- $ofEtcd := include "etcd-controller.cel.application" (list "params.spec.applicationRef" "Etcd") }}
{{- /* A BackupJob's strategy is in the first matching entry of its class. */}}
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: etcd-takeover-classes.cozy-etcd.io
  labels:
    {{- include "etcd-controller.labels" . | nindent 4 }}
spec:
  failurePolicy: Ignore
  paramKind: {apiVersion: backups.cozystack.io/v1alpha1, kind: BackupClass}
  matchConstraints:
    resourceRules:
      - {apiGroups: [backups.cozystack.io], apiVersions: ["*"], resources: [backupjobs/status], operations: [UPDATE]}
  matchConditions:
    - name: other-driver
      expression: {{ include "etcd-controller.cel.otherDriver" . | quote }}
    - name: not-started
      expression: "!has(oldObject.status) || !has(oldObject.status.startedAt)"
    - name: application
      expression: {{ include "etcd-controller.cel.application" (list "object.spec.applicationRef" "Etcd" "Kubernetes") | quote }}
  variables:
    - name: entries
      expression: >-
        params.spec.strategies.filter(s, s.application.kind == object.spec.applicationRef.kind
        && s.application.?apiGroup.orValue('') in ['', 'apps.cozystack.io'])
  validations:
    - expression: >-
        params.metadata.name != object.spec.backupClassName || size(variables.entries) == 0
        || !{{ include "etcd-controller.cel.etcdStrategy" "variables.entries[0].strategyRef" }}
        || object.spec.applicationRef.kind == 'Etcd' && !{{ $takenOver }}
      reason: Forbidden
      message: {{ include "etcd-controller.takeoverMessage" . }}
---
{{- /*
A RestoreJob's application and strategy are in its Backup. Every Backup in the namespace is evaluated, so jobs with the controller's label
are skipped; the policy etcd-takeover covers them.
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
      expression: {{ include "etcd-controller.cel.otherDriver" . | quote }}
    - name: not-started
      expression: "!has(oldObject.status) || !has(oldObject.status.startedAt)"
  variables:
    - name: served
      expression: >-
        {{ include "etcd-controller.cel.application" (list "params.spec.applicationRef" "Etcd" "Kubernetes") }}
        && {{ include "etcd-controller.cel.etcdStrategy" "params.spec.strategyRef" }} || {{ $ofEtcd }} && {{ $builtIn }}
    - name: builtInCanRun
      expression: >-
        {{ $ofEtcd }} && params.spec.applicationRef.name == 'etcd'
        && dyn(object).spec.?options.orValue({}).all(name, name == 'restoreTimeoutSeconds')
  validations:
    - expression: >-
        params.metadata.name != object.spec.backupRef.name || !variables.served || variables.builtInCanRun && !{{ $takenOver }}
      reason: Forbidden
      message: {{ include "etcd-controller.takeoverMessage" . }}
---
{{- /*
The built-in driver treats a BackupJob with startedAt as its own: it takes a snapshot and creates the Backup without a status update
first. Objects that the controller creates have its label, and are not evaluated. Others may import the Backup of a completed job again.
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
      expression: {{ include "etcd-controller.cel.otherDriver" . | quote }}
  variables:
    - name: job
      expression: >-
        request.resource.resource == 'backups' ? object.metadata.name : object.metadata.?labels[?'backups.cozystack.io/owned-by.BackupJobName'].orValue('')
    - name: ours
      expression: >-
        {{ include "etcd-controller.cel.ourBackupJob" "params" }} && ({{ $builtIn }} || !params.?status.?completedAt.hasValue())
    - name: reserved
      expression: >-
        {{ $ofEtcd }} && !params.?status.?startedAt.hasValue() && {{ $builtIn }} && {{ $takenOver }}
  validations:
    - expression: params.metadata.name != variables.job || !variables.ours && !variables.reserved
      reason: Forbidden
      message: {{ include "etcd-controller.takeoverMessage" . }}
{{- end }}
