{{- include "etcd-controller.normalize" . -}}
{{- /* Cozystack aggregates these into its tenants' roles. Elsewhere, bind them with a RoleBinding in a tenant's namespace. */}}
{{- if dig "enabled" true (.Values.tenantRoles | default dict) }}
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: cozy-etcd-tenant-view
  labels:
    {{- include "etcd-controller.labels" . | nindent 4 }}
    rbac.cozystack.io/aggregate-to-tenant-view: "true"
rules:
  - apiGroups: [backups.cozystack.io]
    resources: [backupjobs, backups, plans, restorejobs]
    verbs: [get, list, watch]
  - apiGroups: [protection.cozy-etcd.io]
    resources: [etcdprotections, etcdrestorereports, kubernetesprotections]
    verbs: [get, list, watch]
  - apiGroups: [etcd-operator.cozystack.io]
    resources: [etcdclusters, etcdmembers, etcdsnapshots]
    verbs: [get, list, watch]
  - apiGroups: [ops.cozy-etcd.io]
    resources: [etcdopsrequests]
    verbs: [get, list, watch]
  - apiGroups: [autoscaling.cozy-etcd.io]
    resources: [etcdautoscalers]
    verbs: [get, list, watch]
  - apiGroups: [gitops.cozy-etcd.io]
    resources: [etcds]
    verbs: [get, list, watch]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: cozy-etcd-tenant-admin
  labels:
    {{- include "etcd-controller.labels" . | nindent 4 }}
    rbac.cozystack.io/aggregate-to-tenant-admin: "true"
rules:
  - apiGroups: [backups.cozystack.io]
    resources: [backupjobs, plans, restorejobs]
    verbs: [create, update, patch, delete]
{{- end }}
