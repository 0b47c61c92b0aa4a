# Reports what a restore of this Backup would change, and changes nothing. The report is in ConfigMap what-if-report:
#   kubectl get configmap what-if-report -o jsonpath='{.data.report\.txt}'
apiVersion: backups.cozystack.io/v1alpha1
kind: RestoreJob
metadata:
  name: what-if
spec:
  backupRef:
    name: before-upgrade
  options:
    dryRun: true
