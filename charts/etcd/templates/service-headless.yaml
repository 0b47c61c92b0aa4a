apiVersion: v1
kind: Service
metadata:
  name: etcd-headless
  namespace: {{ .Release.Namespace | quote }}
  labels:
    {{- include "etcd.labels" . | nindent 4 }}
  {{- with include "etcd.keep" . }}
  annotations:
    {{- . | nindent 4 }}
  {{- end }}
spec:
  clusterIP: None
  # Members find each other by name before they are ready.
  publishNotReadyAddresses: true
  selector:
    {{- include "etcd.memberLabels" . | nindent 4 }}
  ports:
    - name: client
      port: 2379
      targetPort: 2379
      protocol: TCP
    - name: peer
      port: 2380
      targetPort: 2380
      protocol: TCP
