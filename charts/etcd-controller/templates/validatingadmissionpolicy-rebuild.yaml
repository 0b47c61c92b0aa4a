{{- /*
A RestoreJob recreates a deleted Kubernetes application with zero replicas. It can pause the control plane only once that exists, and the
controller may be down by then. Until the pause, this policy keeps Git from setting the replicas, which would start an empty control
plane. The job sets them in the same write in which it removes the annotation.
*/ -}}
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: etcd-rebuild.cozy-etcd.io
  labels:
    {{- include "etcd-controller.labels" . | nindent 4 }}
spec:
  failurePolicy: Fail
  matchConstraints:
    objectSelector:
      matchLabels: {apps.cozystack.io/application.kind: Kubernetes}
    resourceRules:
      - {apiGroups: [helm.toolkit.fluxcd.io], apiVersions: ["*"], resources: [helmreleases], operations: [UPDATE]}
  matchConditions:
    - name: is-being-rebuilt
      expression: "'apps.cozystack.io-cozy-etcd.io/rebuilding' in object.metadata.?annotations.orValue({})"
    - name: was-stopped
      expression: dyn(oldObject).spec.?values.?controlPlane.?replicas.orValue(-1) == 0
  validations:
    - expression: dyn(object).spec.?values.?controlPlane.?replicas.orValue(-1) == 0
      reason: Forbidden
      messageExpression: >-
        'controlPlane.replicas must stay 0, because a RestoreJob has recreated this application and its data are not back yet. '
        + 'Wait for that job, or restore again if it has ended. To allow an empty start instead: kubectl -n ' + request.namespace
        + ' annotate kuberneteses.apps.cozystack.io ' + object.metadata.name.replace('kubernetes-', '', 1) + ' cozy-etcd.io/rebuilding-'
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: etcd-rebuild.cozy-etcd.io
  labels:
    {{- include "etcd-controller.labels" . | nindent 4 }}
spec:
  policyName: etcd-rebuild.cozy-etcd.io
  validationActions: [Deny]
