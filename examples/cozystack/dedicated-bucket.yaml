# The strategy of a private store: a bucket for etcd backups only, which are encrypted, and whose key no tenant gets.
# Fill it in, create its Secret, and apply it before the package. See docs/guides/cozystack.md.
apiVersion: strategy.backups.cozystack.io/v1alpha1
kind: Etcd
metadata:
  name: etcd-dedicated
  annotations:
    cozy-etcd.io/private-store: etcd-store # the same name as in credentialsSecretRef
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
        # In the controller's namespace, with the keys AWS_ACCESS_KEY_ID, AWS_SECRET_ACCESS_KEY and identity.
        credentialsSecretRef:
          name: etcd-store
