{{- /*
A volume reader may mount only the claim of a member. A policy must hold for each of its parameters, so these are all other claims of the
Pod's namespace. It is kept on uninstall, because kube-apiserver may otherwise stop watching claims (kubernetes/kubernetes#130887). It
affects only Pods with the reader's label. If another release left it, it is not changed.
*/ -}}
{{- if include "etcd-controller.free" (list "ValidatingAdmissionPolicy" "etcd-volume-reader-claims.cozy-etcd.io" .) }}
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: etcd-volume-reader-claims.cozy-etcd.io
  labels:
    {{- include "etcd-controller.labels" . | nindent 4 }}
  annotations:
    helm.sh/resource-policy: keep
    argocd.argoproj.io/sync-options: Prune=false
spec:
  failurePolicy: Fail
  paramKind:
    apiVersion: v1
    kind: PersistentVolumeClaim
  matchConstraints:
    objectSelector:
      matchExpressions:
        - {key: cozy-etcd.io/volume-reader, operator: Exists}
    resourceRules:
      - {apiGroups: [""], apiVersions: [v1], resources: [pods], operations: [CREATE]}
  validations:
    - expression: object.spec.?volumes.orValue([]).all(v, v.?persistentVolumeClaim.?claimName.orValue('') != params.metadata.name)
      reason: Forbidden
      messageExpression: "'PersistentVolumeClaim ' + params.metadata.name + ' is not the volume of an etcd member'"
{{- end }}
{{- if include "etcd-controller.free" (list "ValidatingAdmissionPolicyBinding" "etcd-volume-reader-claims.cozy-etcd.io" .) }}
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: etcd-volume-reader-claims.cozy-etcd.io
  labels:
    {{- include "etcd-controller.labels" . | nindent 4 }}
  annotations:
    helm.sh/resource-policy: keep
    argocd.argoproj.io/sync-options: Prune=false
spec:
  policyName: etcd-volume-reader-claims.cozy-etcd.io
  paramRef:
    parameterNotFoundAction: Allow
    selector:
      matchExpressions:
        - {key: etcd-operator.cozystack.io/cluster, operator: DoesNotExist}
  validationActions: [Deny]
{{- end }}
