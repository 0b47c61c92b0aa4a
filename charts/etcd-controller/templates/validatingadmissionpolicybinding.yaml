{{- /* Without a namespace, the Leases in the object's namespace are used. If none has the fence label, the creation is allowed. */ -}}
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: etcd-restore-fence.cozy-etcd.io
  labels:
    {{- include "etcd-controller.labels" . | nindent 4 }}
spec:
  policyName: etcd-restore-fence.cozy-etcd.io
  paramRef:
    parameterNotFoundAction: Allow
    selector:
      matchLabels:
        cozy-etcd.io/fence: "on"
  validationActions: [Deny]
