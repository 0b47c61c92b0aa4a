# Reports what a restore of this Backup would change, and changes nothing. Read the report with:
#   kubectl get etcdrestorereport what-if -o jsonpath='{.data.report\.txt}'
apiVersion: backups.cozystack.io/v1alpha1
kind: RestoreJob
metadata:
  name: what-if
spec:
  backupRef:
    name: before-upgrade
  options:
    dryRun: true
