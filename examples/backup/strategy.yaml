# Where etcd snapshots are stored. Cluster-scoped, written by an administrator.
#
# Every string is a Go template over .Application (the application object; metadata.name and metadata.namespace are always
# there) and .Parameters (from the BackupClass). A key that does not exist is an error, never an empty string.
apiVersion: strategy.backups.cozystack.io/v1alpha1
kind: Etcd
metadata:
  name: etcd-s3
  # With this annotation, each Backup also stores the control planes' CA and service-account keys, encrypted. Without it, `check` warns that
  # they are missing. See docs/guides/disaster-recovery.md#without-a-mirror.
  # annotations:
  #   cozy-etcd.io/secrets-recipients: AGE_PUBLIC_KEY
spec:
  template:
    destination:
      s3:
        # With scheme, without a path. The etcd operator, its snapshot Job and a restored member reach the store at this
        # address, and verify its certificate. For a private CA, set store.caBundle in the controller's chart.
        endpoint: "{{ .Parameters.endpoint }}"
        bucket: "{{ .Parameters.bucket }}"
        # A prefix that no other cluster has; it ends in a slash, so that "acme" is never the beginning of "acme-prod".
        # Each snapshot adds a file name of its own.
        key: "{{ .Parameters.installation }}/{{ .Application.metadata.namespace }}/{{ .Application.metadata.name }}/"
        region: "{{ .Parameters.region }}"
        # True for most stores that are not AWS.
        forcePathStyle: true
        # A Secret in the tenant's namespace. Keep it after a restore: the first member needs it until its Pod is replaced.
        credentialsSecretRef:
          name: etcd-backup-credentials
