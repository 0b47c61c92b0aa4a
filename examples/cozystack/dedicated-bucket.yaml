# The strategy of a bucket that holds only etcd backups. Fill it in, and apply it before the package.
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
        # Give each cluster that uses this bucket another first folder. Each owner's S3 key is limited to the second.
        key: "production/{{ .Application.metadata.namespace }}/{{ .Application.metadata.name }}/"
        region: us-east-1
        forcePathStyle: true
        # The controller copies each owner's Secret of controller.dedicatedCredentialsSource under this name, and overwrites older copies.
        # A strategy with other credentials, such as that of a rehearsal, needs another name.
        credentialsSecretRef:
          name: cozy-etcd-bucket-creds
