# Rotates etcd's root password, in etcd and in the Secret that the EtcdCluster's spec.auth names (here etcd-root). The Role allows the
# controller to update that one Secret.
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: etcd-password
rules:
  - apiGroups: [""]
    resources: [secrets]
    resourceNames: [etcd-root]
    verbs: [patch]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: etcd-password
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: Role
  name: etcd-password
subjects:
  - kind: ServiceAccount
    name: etcd-controller
    namespace: cozy-etcd-system
---
apiVersion: ops.cozy-etcd.io/v1alpha1
kind: EtcdOpsRequest
metadata:
  name: rotate
spec:
  clusterRef:
    name: etcd
  type: RotateAuth
