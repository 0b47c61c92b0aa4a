{{- /*
Warns about an unknown annotation of this project or RestoreJob option when it is added or changed. It refuses nothing, and does not see
status updates. Other drivers have options of their own, and a RestoreJob need not name the kind that it restores. In that case only a name
that resembles one of ours is reported: it has about the same length, and the same first or last half.
*/ -}}
{{- $known := .Files.Get "files/known-names.yaml" | fromYaml -}}
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: etcd-spelling.cozy-etcd.io
  labels:
    {{- include "etcd-controller.labels" . | nindent 4 }}
spec:
  failurePolicy: Ignore
  matchConstraints:
    resourceRules:
      - apiGroups: [backups.cozystack.io, gitops.cozy-etcd.io, ops.cozy-etcd.io, autoscaling.cozy-etcd.io, mirror.cozy-etcd.io]
        apiVersions: ["*"]
        resources: ["*"]
        operations: [CREATE, UPDATE]
      - apiGroups: [etcd-operator.cozystack.io, strategy.backups.cozystack.io]
        apiVersions: ["*"]
        resources: [etcdclusters, etcds]
        operations: [CREATE, UPDATE]
  matchConditions:
    - name: not-the-controller
      expression: request.userInfo.username != 'system:serviceaccount:{{ .Release.Namespace }}:{{ include "etcd-controller.name" . }}'
  variables:
    - name: annotations
      expression: >-
        object.metadata.?annotations.orValue({}).filter(name, name.matches('^(?i)[^/]*cozy.?etcd[^/]*/')
        && !(name.startsWith('cozy-etcd.io/') && name.substring(13) in {{ toJson $known.annotations }})
        && (oldObject == null || oldObject.metadata.?annotations[?name] != object.metadata.?annotations[?name]))
    - name: known
      expression: {{ toJson $known.options | quote }}
    - name: options
      expression: >-
        request.kind.kind != 'RestoreJob' ? [] : dyn(object).spec.?options.orValue({}).filter(name, !(name in variables.known)
        && (oldObject == null || !dyn(oldObject).spec.?options[?name].hasValue()))
    - name: target
      expression: dyn(object).spec.?targetApplicationRef.?kind.orValue('')
    - name: misspelled
      expression: >-
        variables.options.filter(name, variables.target == 'Etcd' || variables.target == '' && variables.known.exists(k,
        size(name) - size(k) in [-2, -1, 0, 1, 2] && (name.lowerAscii().startsWith(k.lowerAscii().substring(0, (size(k) - 1) / 2))
        || name.lowerAscii().endsWith(k.lowerAscii().substring(size(k) / 2 + 1)))))
  validations:
    - expression: size(variables.annotations) == 0
      message: an unknown cozy-etcd.io annotation has no effect
      messageExpression: >-
        'unknown annotation ' + variables.annotations.join(', ') + ' has no effect: see https://github.com/cozy-etcd/cozy-etcd/blob/main/docs/reference/labels-annotations.md'
    - expression: size(variables.misspelled) == 0
      message: spec.options has an unknown option, so the restore of an etcd will fail
      messageExpression: >-
        'spec.options: unknown option ' + variables.misspelled.join(', ') + ': the restore of an etcd will fail. Use one of '
        + variables.known.join(', ')
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: etcd-spelling.cozy-etcd.io
  labels:
    {{- include "etcd-controller.labels" . | nindent 4 }}
spec:
  policyName: etcd-spelling.cozy-etcd.io
  validationActions: [Warn]
