# A bucket that holds only etcd backups. Apply this file after the package, which creates the namespace.
apiVersion: v1
kind: Secret
metadata:
  name: etcd-bucket
  namespace: cozy-etcd-system
stringData:
  accessKey: replace-me
  secretKey: replace-me
---
apiVersion: strategy.backups.cozystack.io/v1alpha1
kind: Etcd
metadata:
  name: etcd-dedicated
spec:
  template:
    destination:
      s3:
        endpoint: https://s3.example.com
        bucket: etcd-backups
        # Give each cluster that uses this bucket another first folder.
        key: "production/{{ .Application.metadata.namespace }}/{{ .Application.metadata.name }}/"
        region: us-east-1
        forcePathStyle: true
        # The controller copies the Secret of controller.dedicatedCredentialsSource under this name, and overwrites older copies.
        # A strategy with other credentials, such as that of a rehearsal, needs another name.
        credentialsSecretRef:
          name: cozy-etcd-bucket-creds
