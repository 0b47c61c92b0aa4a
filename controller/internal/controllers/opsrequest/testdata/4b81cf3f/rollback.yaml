now: "2026-03-01T12:01:06.5Z"
objects:
- apiVersion: ops.cozy-etcd.io/v1alpha1
  kind: EtcdOpsRequest
  metadata:
    creationTimestamp: "2026-03-01T12:00:04Z"
    finalizers:
    - cozy-etcd.io/ops-request
    name: r
    namespace: tenant
    resourceVersion: "6"
    uid: r
  spec:
    clusterRef:
      name: etcd
    timeout: 1m0s
    type: VerticalScaling
  status:
    conditions:
    - lastTransitionTime: "2027-01-09T17:38:15Z"
      message: 'member etcd-01 did not come back (it is not ready, and does not respond):
        rolling it back'
      reason: MemberNotBack
      status: "False"
      type: Ready
    - lastTransitionTime: "2027-01-09T17:38:15Z"
      message: 'member etcd-01 did not come back (it is not ready, and does not respond):
        rolling it back'
      reason: MemberNotBack
      status: "True"
      type: Reconciling
    done: 1/3
    members:
    - current: true
      message: it is not ready, and does not respond
      name: etcd-01
      since: "2026-03-01T12:00:07Z"
    - current: false
      name: etcd-02
      since: "2026-03-01T12:00:05Z"
    - current: false
      name: etcd-03
      since: "2026-03-01T12:00:05Z"
    message: 'member etcd-01 did not come back (it is not ready, and does not respond):
      rolling it back'
    phase: Progressing
    restarting: etcd-01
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
    replicas: 3
    resources:
      limits:
        memory: 1Gi
    storage:
      size: 4Gi
    version: 3.6.11
  status:
    clusterID: "1"
- apiVersion: etcd-operator.cozystack.io/v1alpha2
  kind: EtcdMember
  metadata:
    annotations:
      cozy-etcd.io/under-way: '{"request":"r","at":"2026-03-01T12:01:06Z","pod":"pod-7","back":true,"former":{"resources":{"limits":{"memory":"512Mi"}}},"wanted":{"resources":{"limits":{"memory":"1Gi"}}},"cause":"it
        is not ready, and does not respond"}'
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
    resourceVersion: "6"
    uid: etcd-01
  spec:
    clusterName: etcd
    clusterToken: token
    initialCluster: etcd-01=https://etcd-01:2380
    resources:
      limits:
        memory: 512Mi
    storage:
      size: 4Gi
    version: 3.6.11
  status:
    conditions:
    - lastTransitionTime: "2026-03-01T12:00:07Z"
      message: ""
      reason: PodNotReady
      status: "False"
      type: Ready
    isVoter: true
    memberID: "0000000000000001"
- apiVersion: etcd-operator.cozystack.io/v1alpha2
  kind: EtcdMember
  metadata:
    creationTimestamp: "2026-03-01T12:00:00Z"
    finalizers:
    - operator
    labels:
      etcd-operator.cozystack.io/cluster: etcd
    name: etcd-02
    namespace: tenant
    ownerReferences:
    - apiVersion: etcd-operator.cozystack.io/v1alpha2
      blockOwnerDeletion: true
      controller: true
      kind: EtcdCluster
      name: etcd
      uid: cluster
    resourceVersion: "3"
    uid: etcd-02
  spec:
    clusterName: etcd
    clusterToken: token
    initialCluster: etcd-02=https://etcd-02:2380
    resources:
      limits:
        memory: 512Mi
    storage:
      size: 4Gi
    version: 3.6.11
  status:
    conditions:
    - lastTransitionTime: "2026-03-01T12:00:02Z"
      message: ""
      reason: PodReady
      status: "True"
      type: Ready
    isVoter: true
    memberID: "0000000000000002"
- apiVersion: etcd-operator.cozystack.io/v1alpha2
  kind: EtcdMember
  metadata:
    creationTimestamp: "2026-03-01T12:00:00Z"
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
    clusterToken: token
    initialCluster: etcd-03=https://etcd-03:2380
    resources:
      limits:
        memory: 512Mi
    storage:
      size: 4Gi
    version: 3.6.11
  status:
    conditions:
    - lastTransitionTime: "2026-03-01T12:00:02Z"
      message: ""
      reason: PodReady
      status: "True"
      type: Ready
    isVoter: true
    memberID: "0000000000000003"
- apiVersion: v1
  kind: Pod
  metadata:
    annotations:
      version: 3.6.11
    creationTimestamp: "2026-03-01T12:00:00Z"
    labels:
      etcd-operator.cozystack.io/cluster: etcd
    name: etcd-02
    namespace: tenant
    ownerReferences:
    - apiVersion: etcd-operator.cozystack.io/v1alpha2
      blockOwnerDeletion: true
      controller: true
      kind: EtcdMember
      name: etcd-02
      uid: etcd-02
    resourceVersion: "1"
    uid: pod-5
  spec:
    containers:
    - command:
      - etcd
      name: etcd
      resources:
        limits:
          memory: 512Mi
    nodeName: node2
  status: {}
- apiVersion: v1
  kind: Pod
  metadata:
    annotations:
      version: 3.6.11
    creationTimestamp: "2026-03-01T12:00:00Z"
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
    uid: pod-6
  spec:
    containers:
    - command:
      - etcd
      name: etcd
      resources:
        limits:
          memory: 512Mi
    nodeName: node3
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
    name: data-etcd-02
    namespace: tenant
    ownerReferences:
    - apiVersion: etcd-operator.cozystack.io/v1alpha2
      blockOwnerDeletion: true
      controller: true
      kind: EtcdMember
      name: etcd-02
      uid: etcd-02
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
