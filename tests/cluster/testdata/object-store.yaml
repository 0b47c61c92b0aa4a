# The S3 store of install.sh. Its keys are public, and its objects are lost with its Pod.
apiVersion: v1
kind: Namespace
metadata: {name: object-store}
---
apiVersion: v1
kind: Secret
metadata: {name: etcd-backup-credentials, namespace: object-store}
stringData:
  AWS_ACCESS_KEY_ID: test-cluster
  AWS_SECRET_ACCESS_KEY: only-for-test-clusters
---
apiVersion: v1
kind: Service
metadata: {name: s3, namespace: object-store}
spec:
  selector: {app: s3}
  ports: [{port: 8333}]
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: s3, namespace: object-store}
spec:
  selector: {matchLabels: {app: s3}}
  template:
    metadata: {labels: {app: s3}}
    spec:
      containers:
        - name: versitygw
          image: STORE_IMAGE
          args: [--port, ":8333", posix, --sidecar, /metadata, /buckets]
          env:
            - name: ROOT_ACCESS_KEY_ID
              valueFrom: {secretKeyRef: {name: etcd-backup-credentials, key: AWS_ACCESS_KEY_ID}}
            - name: ROOT_SECRET_ACCESS_KEY
              valueFrom: {secretKeyRef: {name: etcd-backup-credentials, key: AWS_SECRET_ACCESS_KEY}}
          readinessProbe: {tcpSocket: {port: 8333}, periodSeconds: 3}
          # Each directory in /buckets is a bucket.
          volumeMounts:
            - {name: bucket, mountPath: /buckets/etcd-backups}
            - {name: metadata, mountPath: /metadata}
      volumes:
        - {name: bucket, emptyDir: {}}
        - {name: metadata, emptyDir: {}}
