{{- include "etcd.checks.types" . -}}
# The operator's Service etcd-client also selects learners, which pass the readiness probe but refuse reads and writes.
apiVersion: v1
kind: Service
metadata:
  name: etcd-voters
  namespace: {{ .Release.Namespace | quote }}
  labels:
    {{- include "etcd.labels" . | nindent 4 }}
  annotations:
    cozy-etcd.io/member-policy: {{ empty (include "etcd.memberPolicy.obstacle" .) | quote }}
    cozy-etcd.io/keep-reason: {{ include "etcd.keep.reason" . }}
  {{- with include "etcd.keep" . }}
    {{- . | nindent 4 }}
  {{- end }}
spec:
  selector:
    {{- include "etcd.memberLabels" . | nindent 4 }}
    etcd-operator.cozystack.io/role: voter
  ports:
    - name: client
      port: 2379
      targetPort: 2379
      protocol: TCP
