# Permissions for a tenant's users in their namespace. It grants more than it appears to:
# - A RestoreJob replaces the etcd's data with that of any Backup here, and stops the control planes that use it.
#   Remove restorejobs for users who should only take backups.
# - An EtcdOpsRequest restarts, replaces or scales members, rotates the root password, or recreates the cluster on other volumes.
# It does not grant a change of TLS (spec.options.tls, type ReconfigureTLS) or a RestoreJob's storageClassName and storageSize:
# an admission policy requires permission to update the EtcdCluster for those.
# Do not add write access to Backups or to any status: it lets a user point a restore at other data.
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: etcd-backups
rules:
  - apiGroups: [backups.cozystack.io]
    resources: [backupjobs, plans, restorejobs]
    verbs: [get, list, watch, create, update, patch, delete]
  - apiGroups: [backups.cozystack.io]
    resources: [backups]
    verbs: [get, list, watch]
  # For "kubectl cozy-etcd status". These objects name Secrets, but contain none.
  - apiGroups: [etcd-operator.cozystack.io]
    resources: [etcdclusters, etcdmembers]
    verbs: [get, list, watch]
  - apiGroups: [protection.cozy-etcd.io]
    resources: [etcdprotections, etcdrestorereports, kubernetesprotections]
    verbs: [get, list, watch]
  - apiGroups: [autoscaling.cozy-etcd.io]
    resources: [etcdautoscalers]
    verbs: [get, list, watch]
  - apiGroups: [gitops.cozy-etcd.io]
    resources: [etcds]
    verbs: [get, list, watch]
  # Every type of request but ReconfigureTLS.
  - apiGroups: [ops.cozy-etcd.io]
    resources: [etcdopsrequests]
    verbs: [get, list, watch, create, delete]
