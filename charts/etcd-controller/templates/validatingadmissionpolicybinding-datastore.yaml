{{- /* DataStores are cluster-scoped, so all of them are evaluated. */ -}}
{{- include "etcd-controller.normalize" . -}}
{{- if dig "enabled" true (.Values.inUsePolicy | default dict) }}
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: etcd-in-use.cozy-etcd.io
  labels:
    {{- include "etcd-controller.labels" . | nindent 4 }}
  {{- if eq .Release.Name "etcd" }}
  annotations:
    helm.sh/resource-policy: keep
  {{- end }}
spec:
  policyName: etcd-in-use.cozy-etcd.io
  paramRef:
    parameterNotFoundAction: Allow
    selector: {}
  validationActions: [Deny]
{{- end }}
