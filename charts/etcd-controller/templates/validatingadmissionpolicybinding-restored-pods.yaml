{{- /* Without a namespace, the Pods in the Secret's namespace are used. If there are none, the deletion is allowed. */ -}}
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: etcd-restore-pods.cozy-etcd.io
  labels:
    {{- include "etcd-controller.labels" . | nindent 4 }}
spec:
  policyName: etcd-restore-pods.cozy-etcd.io
  paramRef:
    parameterNotFoundAction: Allow
    selector:
      matchExpressions:
        - {key: etcd-operator.cozystack.io/cluster, operator: Exists}
  validationActions: [Deny]
