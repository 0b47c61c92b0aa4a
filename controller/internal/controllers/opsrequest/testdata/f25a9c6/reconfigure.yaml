now: "2026-03-01T12:00:07Z"
objects:
- apiVersion: ops.cozy-etcd.io/v1alpha1
  kind: EtcdOpsRequest
  metadata:
    creationTimestamp: "2026-03-01T12:00:04Z"
    finalizers:
    - cozy-etcd.io/ops-request
    name: r
    namespace: tenant
    resourceVersion: "5"
    uid: r
  spec:
    clusterRef:
      name: etcd
    timeout: 1m0s
    type: Reconfigure
  status:
    conditions:
    - lastTransitionTime: "2026-12-25T21:11:50Z"
      message: 'waiting for member etcd-01: it is not ready yet'
      reason: WaitingForMember
      status: "False"
      type: Ready
    - lastTransitionTime: "2026-12-25T21:11:50Z"
      message: 'waiting for member etcd-01: it is not ready yet'
      reason: WaitingForMember
      status: "True"
      type: Reconciling
    done: 1/3
    members:
    - current: true
      message: it is not ready yet
      name: etcd-01
      since: "2026-03-01T12:00:07Z"
    - current: false
      name: etcd-03
      since: "2026-03-01T12:00:05Z"
    - current: false
      name: etcd-05
      since: "2026-03-01T12:00:05Z"
    message: 'waiting for member etcd-01: it is not ready yet'
    phase: Progressing
    startedAt: "2026-03-01T12:00:05Z"
- apiVersion: coordination.k8s.io/v1
  kind: Lease
  metadata:
    annotations:
      cozy-etcd.io/application: etcd
    labels:
      app.kubernetes.io/managed-by: etcd-controller
      cozy-etcd.io/lock: application
    name: etcd-lock.cozy-etcd.io
    namespace: tenant
    resourceVersion: "1"
  spec:
    acquireTime: "2026-03-01T12:00:04.500000Z"
    holderIdentity: EtcdOpsRequest/r/r
    leaseTransitions: 1
- apiVersion: etcd-operator.cozystack.io/v1alpha2
  kind: EtcdCluster
  metadata:
    name: etcd
    namespace: tenant
    resourceVersion: "2"
    uid: cluster
  spec:
    options:
      quotaBackendBytes: 3221225472
    replicas: 3
    resources:
      limits:
        memory: 512Mi
    storage:
      size: 4Gi
    version: 3.6.11
  status:
    clusterID: "1"
- apiVersion: etcd-operator.cozystack.io/v1alpha2
  kind: EtcdMember
  metadata:
    annotations:
      cozy-etcd.io/under-way: '{"request":"r","at":"2026-03-01T12:00:06Z","pod":"pod-2","former":{},"wanted":{"options":{"quotaBackendBytes":3221225472}}}'
    creationTimestamp: "2026-03-01T12:00:00Z"
    finalizers:
    - operator
    labels:
      etcd-operator.cozystack.io/cluster: etcd
    name: etcd-01
    namespace: tenant
    ownerReferences:
    - apiVersion: etcd-operator.cozystack.io/v1alpha2
      blockOwnerDeletion: true
      controller: true
      kind: EtcdCluster
      name: etcd
      uid: cluster
    resourceVersion: "5"
    uid: etcd-01
  spec:
    clusterName: etcd
    clusterToken: ""
    initialCluster: ""
    options:
      quotaBackendBytes: 3221225472
    resources:
      limits:
        memory: 512Mi
    storage:
      size: 4Gi
    version: 3.6.11
  status:
    conditions:
    - lastTransitionTime: "2026-12-25T21:11:50Z"
      message: ""
      reason: PodNotReady
      status: "False"
      type: Ready
    isVoter: true
- apiVersion: etcd-operator.cozystack.io/v1alpha2
  kind: EtcdMember
  metadata:
    creationTimestamp: "2026-03-01T12:00:01Z"
    finalizers:
    - operator
    labels:
      etcd-operator.cozystack.io/cluster: etcd
    name: etcd-03
    namespace: tenant
    ownerReferences:
    - apiVersion: etcd-operator.cozystack.io/v1alpha2
      blockOwnerDeletion: true
      controller: true
      kind: EtcdCluster
      name: etcd
      uid: cluster
    resourceVersion: "3"
    uid: etcd-03
  spec:
    clusterName: etcd
    clusterToken: ""
    initialCluster: ""
    resources:
      limits:
        memory: 512Mi
    storage:
      size: 4Gi
    version: 3.6.11
  status:
    conditions:
    - lastTransitionTime: "2026-12-25T21:11:50Z"
      message: ""
      reason: PodReady
      status: "True"
      type: Ready
    isVoter: true
- apiVersion: etcd-operator.cozystack.io/v1alpha2
  kind: EtcdMember
  metadata:
    creationTimestamp: "2026-03-01T12:00:01Z"
    finalizers:
    - operator
    labels:
      etcd-operator.cozystack.io/cluster: etcd
    name: etcd-05
    namespace: tenant
    ownerReferences:
    - apiVersion: etcd-operator.cozystack.io/v1alpha2
      blockOwnerDeletion: true
      controller: true
      kind: EtcdCluster
      name: etcd
      uid: cluster
    resourceVersion: "3"
    uid: etcd-05
  spec:
    clusterName: etcd
    clusterToken: ""
    initialCluster: ""
    resources:
      limits:
        memory: 512Mi
    storage:
      size: 4Gi
    version: 3.6.11
  status:
    conditions:
    - lastTransitionTime: "2026-12-25T21:11:50Z"
      message: ""
      reason: PodReady
      status: "True"
      type: Ready
    isVoter: true
- apiVersion: v1
  kind: Pod
  metadata:
    annotations:
      version: 3.6.11
    creationTimestamp: "2026-03-01T12:00:07Z"
    labels:
      etcd-operator.cozystack.io/cluster: etcd
    name: etcd-01
    namespace: tenant
    ownerReferences:
    - apiVersion: etcd-operator.cozystack.io/v1alpha2
      blockOwnerDeletion: true
      controller: true
      kind: EtcdMember
      name: etcd-01
      uid: etcd-01
    resourceVersion: "1"
    uid: pod-7
  spec:
    containers:
    - command:
      - etcd
      - --quota-backend-bytes=3221225472
      name: etcd
      resources:
        limits:
          memory: 512Mi
  status: {}
- apiVersion: v1
  kind: Pod
  metadata:
    annotations:
      version: 3.6.11
    creationTimestamp: "2026-03-01T12:00:01Z"
    labels:
      etcd-operator.cozystack.io/cluster: etcd
    name: etcd-03
    namespace: tenant
    ownerReferences:
    - apiVersion: etcd-operator.cozystack.io/v1alpha2
      blockOwnerDeletion: true
      controller: true
      kind: EtcdMember
      name: etcd-03
      uid: etcd-03
    resourceVersion: "1"
    uid: pod-4
  spec:
    containers:
    - command:
      - etcd
      name: etcd
      resources:
        limits:
          memory: 512Mi
  status: {}
- apiVersion: v1
  kind: Pod
  metadata:
    annotations:
      version: 3.6.11
    creationTimestamp: "2026-03-01T12:00:02Z"
    labels:
      etcd-operator.cozystack.io/cluster: etcd
    name: etcd-05
    namespace: tenant
    ownerReferences:
    - apiVersion: etcd-operator.cozystack.io/v1alpha2
      blockOwnerDeletion: true
      controller: true
      kind: EtcdMember
      name: etcd-05
      uid: etcd-05
    resourceVersion: "1"
    uid: pod-6
  spec:
    containers:
    - command:
      - etcd
      name: etcd
      resources:
        limits:
          memory: 512Mi
  status: {}
- apiVersion: v1
  kind: PersistentVolumeClaim
  metadata:
    labels:
      etcd-operator.cozystack.io/cluster: etcd
    name: data-etcd-01
    namespace: tenant
    ownerReferences:
    - apiVersion: etcd-operator.cozystack.io/v1alpha2
      blockOwnerDeletion: true
      controller: true
      kind: EtcdMember
      name: etcd-01
      uid: etcd-01
    resourceVersion: "2"
  spec:
    resources:
      requests:
        storage: 4Gi
    storageClassName: grows
  status:
    capacity:
      storage: 4Gi
- apiVersion: v1
  kind: PersistentVolumeClaim
  metadata:
    labels:
      etcd-operator.cozystack.io/cluster: etcd
    name: data-etcd-03
    namespace: tenant
    ownerReferences:
    - apiVersion: etcd-operator.cozystack.io/v1alpha2
      blockOwnerDeletion: true
      controller: true
      kind: EtcdMember
      name: etcd-03
      uid: etcd-03
    resourceVersion: "2"
  spec:
    resources:
      requests:
        storage: 4Gi
    storageClassName: grows
  status:
    capacity:
      storage: 4Gi
- apiVersion: v1
  kind: PersistentVolumeClaim
  metadata:
    labels:
      etcd-operator.cozystack.io/cluster: etcd
    name: data-etcd-05
    namespace: tenant
    ownerReferences:
    - apiVersion: etcd-operator.cozystack.io/v1alpha2
      blockOwnerDeletion: true
      controller: true
      kind: EtcdMember
      name: etcd-05
      uid: etcd-05
    resourceVersion: "2"
  spec:
    resources:
      requests:
        storage: 4Gi
    storageClassName: grows
  status:
    capacity:
      storage: 4Gi
