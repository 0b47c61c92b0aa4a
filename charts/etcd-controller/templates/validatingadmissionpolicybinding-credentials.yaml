{{- /* Without a namespace, the members in the Secret's namespace are used. If there are none, the deletion is allowed. */ -}}
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: etcd-restore-credentials.cozy-etcd.io
  labels:
    {{- include "etcd-controller.labels" . | nindent 4 }}
spec:
  policyName: etcd-restore-credentials.cozy-etcd.io
  paramRef:
    parameterNotFoundAction: Allow
    selector: {}
  validationActions: [Deny]
