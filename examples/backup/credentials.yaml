# S3 credentials, in the tenant's namespace under the name that the strategy gives. They need permission to read, write and delete
# under the tenant's prefix, and to list the bucket. Without list, the store returns 403 instead of 404 for a new object, and the
# snapshot fails. Ceph does so also if listing is limited to the prefix. docs/reference/stores.md has a bucket policy.
# Without delete, the snapshots that restores stage remain in the bucket. Give each tenant its own credentials, limited to its prefix:
# a snapshot contains all Secrets of the tenant's clusters.
apiVersion: v1
kind: Secret
metadata:
  name: etcd-backup-credentials
type: Opaque
stringData:
  AWS_ACCESS_KEY_ID: replace-me
  AWS_SECRET_ACCESS_KEY: replace-me
