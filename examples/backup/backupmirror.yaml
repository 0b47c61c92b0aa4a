# Copies the Backups of all classes and namespaces to a second store. See docs/guides/mirror.md.
apiVersion: mirror.cozy-etcd.io/v1alpha1
kind: BackupMirror
metadata:
  name: offsite
spec:
  destination:
    s3:
      endpoint: https://s3.example.com
      bucket: etcd-offsite
      key: cluster-a
      # A Secret in the controller's namespace, with the keys AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY.
      credentialsSecretRef:
        name: offsite-credentials
  encryption:
    # Replace this with the public key that age-keygen prints. Until then, the mirror is not Ready and copies nothing.
    recipients:
      - age1replace-with-your-public-key
  retention:
    maxAge: 90d
  # The bucket must have Object Lock enabled. Remove this if it has not.
  objectLock:
    period: 30d
