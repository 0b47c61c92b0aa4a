{{- /*
The policy has no paramKind, so the API server ignores paramRef. An upgrade or a rollback briefly pairs this binding with the policy
of an earlier version. Without paramRef, that policy would refuse every EtcdCluster as Invalid, which ends a running restore.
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
