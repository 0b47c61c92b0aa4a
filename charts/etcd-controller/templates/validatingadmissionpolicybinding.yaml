{{- /*
The policy has no paramKind, so the API server ignores paramRef. Installed bindings have it, and it stays so that an upgrade
does not change the binding of an active fence.
*/ -}}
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
