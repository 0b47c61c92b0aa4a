{{- /*
Blocks Cozystack's built-in driver, which cannot exclude a kind, from new etcd jobs once the controller has been ready. Each driver finishes
the jobs that it started. The controller starts no job until these rules have rejected its own dry run. The policies that need a
parameter are in takeover-parameters.yaml.
*/ -}}
{{- include "etcd-controller.normalize" . }}{{ if dig "enabled" true (.Values.takeover | default dict) }}
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: cozy-etcd-takeover
  namespace: {{ .Release.Namespace | quote }}
  labels:
    {{- include "etcd-controller.labels" . | nindent 4 }}
rules:
  # No such resource exists. The controller binds this Role when it is ready, and the policies check for the permission.
  - {apiGroups: [cozy-etcd.io], resources: [takeover], verbs: [use]}
---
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
      # Only dry runs, with which the controller checks that this policy works.
      - {apiGroups: [backups.cozystack.io], apiVersions: ["*"], resources: [backupjobs], operations: [CREATE]}
  matchConditions:
    - name: other-driver
      expression: {{ include "etcd-controller.cel.otherDriver" . | quote }}
    - name: status-or-probe
      expression: request.operation == 'UPDATE' || request.?dryRun.orValue(false)
  variables:
    - name: started
      expression: oldObject != null && has(oldObject.status) && has(oldObject.status.startedAt)
    - name: ours
      expression: >-
        oldObject != null && (oldObject.metadata.?finalizers.orValue([]).exists(f, f.startsWith('cozy-etcd.io/'))
        || oldObject.metadata.?annotations[?'cozy-etcd.io/run-as-uid'].hasValue()
        || oldObject.metadata.?labels[?'cozy-etcd.io/driver'].hasValue()
        || request.resource.resource == 'backupjobs' && {{ include "etcd-controller.cel.ourBackupJob" "dyn(oldObject)" }})
    - name: etcd
      expression: >-
        request.resource.resource == 'backupjobs' && {{ include "etcd-controller.cel.application" (list "dyn(object).spec.applicationRef" "Etcd") }}
    - name: takenOver
      expression: {{ include "etcd-controller.cel.takenOver" . | quote }}
  validations:
    - expression: >-
        !variables.ours && (variables.started || !variables.etcd || !{{ include "etcd-controller.cel.builtIn" . }} || !variables.takenOver)
      reason: Forbidden
      message: {{ include "etcd-controller.takeoverMessage" . }}
{{- range $name, $params := dict
  "etcd-takeover" nil
  "etcd-takeover-classes" (dict "parameterNotFoundAction" "Allow" "selector" dict)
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
