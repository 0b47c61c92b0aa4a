---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: etcd-controller
rules:
- apiGroups:
  - ""
  resources:
  - configmaps
  verbs:
  - create
  - get
  - patch
- apiGroups:
  - ""
  resourceNames:
  - cozy-etcd-store-ca
  resources:
  - configmaps
  verbs:
  - list
  - watch
- apiGroups:
  - ""
  resources:
  - limitranges
  - resourcequotas
  verbs:
  - list
- apiGroups:
  - ""
  resources:
  - namespaces
  - persistentvolumeclaims
  - services
  verbs:
  - get
  - list
  - patch
  - watch
- apiGroups:
  - ""
  resources:
  - nodes
  verbs:
  - get
  - list
- apiGroups:
  - ""
  resources:
  - persistentvolumes
  verbs:
  - get
  - list
  - patch
- apiGroups:
  - ""
  resources:
  - pods
  verbs:
  - delete
  - get
  - list
  - patch
  - watch
- apiGroups:
  - ""
  resources:
  - pods/eviction
  verbs:
  - create
- apiGroups:
  - ""
  resources:
  - secrets
  verbs:
  - create
  - delete
  - get
  - update
- apiGroups:
  - ""
  resourceNames:
  - cozy-backups-creds
  resources:
  - secrets
  verbs:
  - create
  - patch
- apiGroups:
  - ""
  resourceNames:
  - cozy-etcd-bucket-creds
  resources:
  - secrets
  verbs:
  - create
  - patch
- apiGroups:
  - admissionregistration.k8s.io
  resourceNames:
  - etcd-store-ca.cozy-etcd.io
  resources:
  - mutatingadmissionpolicies
  verbs:
  - get
- apiGroups:
  - apiregistration.k8s.io
  resources:
  - apiservices
  verbs:
  - list
  - watch
- apiGroups:
  - apps
  resources:
  - deployments
  - replicasets
  verbs:
  - get
- apiGroups:
  - apps
  resources:
  - deployments/scale
  verbs:
  - patch
- apiGroups:
  - apps.cozystack.io
  resources:
  - etcds
  verbs:
  - get
- apiGroups:
  - apps.cozystack.io
  resources:
  - kuberneteses
  verbs:
  - create
  - get
  - update
- apiGroups:
  - apps.cozystack.io
  resources:
  - kubernetesnodeses
  verbs:
  - create
- apiGroups:
  - autoscaling.cozy-etcd.io
  resources:
  - etcdautoscalers
  verbs:
  - get
  - list
  - watch
- apiGroups:
  - autoscaling.cozy-etcd.io
  resources:
  - etcdautoscalers/status
  verbs:
  - patch
- apiGroups:
  - autoscaling.k8s.io
  resources:
  - verticalpodautoscalers
  verbs:
  - list
  - watch
- apiGroups:
  - backups.cozystack.io
  resources:
  - backupclasses
  verbs:
  - get
  - list
  - watch
- apiGroups:
  - backups.cozystack.io
  resources:
  - backupjobs
  - backups
  - plans
  - restorejobs
  verbs:
  - create
  - delete
  - get
  - list
  - patch
  - watch
- apiGroups:
  - backups.cozystack.io
  resources:
  - backupjobs/finalizers
  - plans/finalizers
  - restorejobs/finalizers
  verbs:
  - update
- apiGroups:
  - backups.cozystack.io
  resources:
  - backupjobs/status
  - backups/status
  - plans/status
  - restorejobs/status
  verbs:
  - patch
- apiGroups:
  - batch
  resources:
  - jobs
  verbs:
  - delete
  - list
- apiGroups:
  - cert-manager.io
  resourceNames:
  - etcd-server
  resources:
  - certificates
  verbs:
  - get
  - patch
- apiGroups:
  - cert-manager.io
  resources:
  - certificates
  - issuers
  verbs:
  - get
- apiGroups:
  - controlplane.cluster.x-k8s.io
  resources:
  - kamajicontrolplanes
  verbs:
  - get
  - patch
- apiGroups:
  - coordination.k8s.io
  resources:
  - leases
  verbs:
  - create
  - delete
  - get
  - list
  - update
  - watch
- apiGroups:
  - coordination.k8s.io
  resourceNames:
  - strategy.backups.cozystack.io
  resources:
  - leases
  verbs:
  - get
  - list
  - watch
- apiGroups:
  - etcd-operator.cozystack.io
  resources:
  - etcdclusters
  - etcdsnapshots
  verbs:
  - create
  - delete
  - get
  - list
  - patch
  - watch
- apiGroups:
  - etcd-operator.cozystack.io
  resources:
  - etcdclusters/finalizers
  verbs:
  - update
- apiGroups:
  - etcd-operator.cozystack.io
  resources:
  - etcdclusters/status
  verbs:
  - patch
- apiGroups:
  - etcd-operator.cozystack.io
  resources:
  - etcddefrags
  verbs:
  - list
- apiGroups:
  - etcd-operator.cozystack.io
  resources:
  - etcdmembers
  verbs:
  - delete
  - get
  - list
  - patch
  - watch
- apiGroups:
  - events.k8s.io
  resources:
  - events
  verbs:
  - create
  - patch
- apiGroups:
  - gitops.cozy-etcd.io
  resources:
  - etcds
  verbs:
  - get
  - list
  - patch
  - watch
- apiGroups:
  - gitops.cozy-etcd.io
  - strategy.backups.cozystack.io
  resources:
  - etcds/status
  verbs:
  - patch
- apiGroups:
  - helm.toolkit.fluxcd.io
  resources:
  - helmreleases
  verbs:
  - get
  - list
  - patch
  - watch
- apiGroups:
  - kamaji.clastix.io
  resources:
  - datastores
  verbs:
  - get
  - list
  - watch
- apiGroups:
  - kamaji.clastix.io
  resources:
  - tenantcontrolplanes
  verbs:
  - get
  - list
  - patch
  - watch
- apiGroups:
  - mirror.cozy-etcd.io
  resources:
  - backupmirrors
  verbs:
  - get
  - list
  - watch
- apiGroups:
  - mirror.cozy-etcd.io
  resources:
  - backupmirrors/status
  verbs:
  - patch
- apiGroups:
  - ops.cozy-etcd.io
  resources:
  - etcdopsrequests
  verbs:
  - create
  - delete
  - get
  - list
  - patch
  - watch
- apiGroups:
  - ops.cozy-etcd.io
  resources:
  - etcdopsrequests/status
  verbs:
  - patch
- apiGroups:
  - policy
  resources:
  - poddisruptionbudgets
  verbs:
  - get
  - list
  - watch
- apiGroups:
  - protection.cozy-etcd.io
  resources:
  - etcdprotections
  - kubernetesprotections
  verbs:
  - create
  - delete
  - get
  - list
  - patch
  - watch
- apiGroups:
  - protection.cozy-etcd.io
  resources:
  - etcdrestorereports
  verbs:
  - create
  - patch
- apiGroups:
  - storage.k8s.io
  resources:
  - storageclasses
  verbs:
  - get
  - list
- apiGroups:
  - strategy.backups.cozystack.io
  resources:
  - etcds
  verbs:
  - get
  - list
  - watch
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: etcd-controller
  namespace: system
rules:
- apiGroups:
  - ""
  resources:
  - configmaps
  verbs:
  - create
  - delete
  - get
  - list
  - patch
  - update
  - watch
- apiGroups:
  - ""
  resources:
  - events
  verbs:
  - create
  - patch
- apiGroups:
  - ""
  resources:
  - secrets
  verbs:
  - create
  - delete
  - update
- apiGroups:
  - batch
  resources:
  - jobs
  verbs:
  - list
  - watch
- apiGroups:
  - coordination.k8s.io
  resources:
  - leases
  verbs:
  - create
- apiGroups:
  - coordination.k8s.io
  resourceNames:
  - cozy-etcd-protection
  resources:
  - leases
  verbs:
  - patch
- apiGroups:
  - coordination.k8s.io
  resourceNames:
  - etcd-controller.cozy-etcd.io
  resources:
  - leases
  verbs:
  - get
  - update
- apiGroups:
  - rbac.authorization.k8s.io
  resourceNames:
  - cozy-etcd-takeover
  resources:
  - rolebindings
  verbs:
  - create
  - get
  - patch
- apiGroups:
  - rbac.authorization.k8s.io
  resourceNames:
  - cozy-etcd-takeover
  resources:
  - roles
  verbs:
  - bind
  - get
