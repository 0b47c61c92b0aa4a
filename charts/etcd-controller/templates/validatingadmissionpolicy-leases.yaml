{{- /*
Rejects nothing. kube-apiserver stops watching Leases when the last binding of a policy that reads them is deleted, and resumes only
after a restart (kubernetes/kubernetes#130887). The restore fence of a later install would then see no Lease, so this policy is kept on
uninstall. If another release left it, it is not changed.
*/ -}}
{{- if include "etcd-controller.free" (list "ValidatingAdmissionPolicy" "etcd-restore-leases.cozy-etcd.io" .) }}
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: etcd-restore-leases.cozy-etcd.io
  labels:
    {{- include "etcd-controller.labels" . | nindent 4 }}
  annotations:
    helm.sh/resource-policy: keep
    argocd.argoproj.io/sync-options: Prune=false
spec:
  failurePolicy: Ignore
  paramKind:
    apiVersion: coordination.k8s.io/v1
    kind: Lease
  matchConstraints:
    resourceRules:
      - apiGroups: [cozy-etcd.io]
        apiVersions: ["*"]
        resources: [none]
        operations: [CREATE]
  validations:
    - expression: "true"
{{- end }}
{{- if include "etcd-controller.free" (list "ValidatingAdmissionPolicyBinding" "etcd-restore-leases.cozy-etcd.io" .) }}
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: etcd-restore-leases.cozy-etcd.io
  labels:
    {{- include "etcd-controller.labels" . | nindent 4 }}
  annotations:
    helm.sh/resource-policy: keep
    argocd.argoproj.io/sync-options: Prune=false
spec:
  policyName: etcd-restore-leases.cozy-etcd.io
  validationActions: [Audit]
{{- end }}
