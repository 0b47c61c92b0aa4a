{{- /*
Without etcd's authentication, an API server serves whichever keys its arguments name, and on Cozystack a tenant writes those arguments.
A control plane that already has such an argument keeps it, because its data are there.
*/ -}}
{{- include "etcd-controller.normalize" . -}}
{{- if dig "enabled" true (.Values.etcdArgsPolicy | default dict) }}
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: etcd-args.cozy-etcd.io
  labels:
    {{- include "etcd-controller.labels" . | nindent 4 }}
spec:
  failurePolicy: Fail
  matchConstraints:
    resourceRules:
      - {apiGroups: [kamaji.clastix.io], apiVersions: ["*"], resources: [tenantcontrolplanes], operations: [CREATE, UPDATE]}
  variables:
    # A value can be the next argument, so the list is searched as one text. No argument of a process can contain the separator.
    - name: args
      expression: >-
        '\x00' + object.?spec.?controlPlane.?deployment.?extraArgs.?apiServer
        .optMap(a, a == null ? '' : a.join('\x00')).orValue('')
    - name: oldArgs
      expression: >-
        oldObject == null ? '' : '\x00' + oldObject.?spec.?controlPlane.?deployment.?extraArgs.?apiServer
        .optMap(a, a == null ? '' : a.join('\x00')).orValue('')
    # kube-apiserver reads _ as -. The last name has a $(VARIABLE), which the kubelet could expand to any of the others.
    - name: patterns
      expression: >-
        ['--etcd[-_]prefix', '--etcd[-_]servers', '--etcd[-_]servers[-_]overrides', r'[-_a-z]*[$][(][^=\x00]*']
        .map(name, r'\x00' + name + r'([=\x00][^\x00]*|$)')
    # The last of several values counts, so a flag must keep all of them in their order, or be removed.
    - name: changed
      expression: >-
        variables.patterns.filter(p, variables.args.matches(p) && variables.args.findAll(p) != variables.oldArgs.findAll(p))
  validations:
    - expression: variables.changed.size() == 0
      reason: Forbidden
      messageExpression: >-
        'spec.controlPlane.deployment.extraArgs.apiServer: "'
        + variables.args.findAll(variables.changed[0]).join('').replace('\x00', ' ').replace('\n', ' ').trim()
        + '" could give this API server the data of another control plane. Revert the change, or have an administrator allow it: '
        + 'kubectl label namespace ' + request.namespace + ' cozy-etcd.io/allow-etcd-args=true'
      # The API server uses this if the arguments make the message too long.
      message: >-
        spec.controlPlane.deployment.extraArgs.apiServer: a new --etcd-prefix or --etcd-servers needs the namespace label
        cozy-etcd.io/allow-etcd-args=true
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: etcd-args.cozy-etcd.io
  labels:
    {{- include "etcd-controller.labels" . | nindent 4 }}
spec:
  policyName: etcd-args.cozy-etcd.io
  matchResources:
    namespaceSelector:
      matchExpressions:
        - {key: cozy-etcd.io/allow-etcd-args, operator: NotIn, values: ["true"]}
  validationActions: [Deny]
{{- end }}
