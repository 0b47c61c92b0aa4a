apiVersion: v1
kind: ConfigMap
metadata:
  name: settings
data:
  greeting: {{ .Values.greeting | quote }}
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: db
spec:
  serviceName: db
  selector:
    matchLabels: {app: db}
  template:
    metadata:
      labels: {app: db}
    spec:
      containers:
        - name: db
          image: {{ .Values.image | quote }}
          imagePullPolicy: IfNotPresent
          volumeMounts:
            - {name: data, mountPath: /data, readOnly: true}
  volumeClaimTemplates:
    - metadata:
        name: data
      spec:
        storageClassName: ""
        volumeName: store
        accessModes: [ReadWriteOnce]
        resources:
          requests: {storage: 1Gi}
---
apiVersion: batch/v1
kind: Job
metadata:
  name: import
spec:
  backoffLimit: 0
  template:
    metadata:
      labels: {app: import}
    spec:
      restartPolicy: Never
      containers:
        - name: import
          image: {{ .Values.image | quote }}
          imagePullPolicy: IfNotPresent
