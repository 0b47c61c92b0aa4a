backups.cozystack.io/backups/restore-live-verified/good:
  apiVersion: backups.cozystack.io/v1alpha1
  kind: Backup
  metadata:
    creationTimestamp: "2026-12-25T21:14:17Z"
    generation: 1
    name: good
    namespace: restore-live-verified
    uid: 360e8da0-79c6-4995-b127-e37a5bfa5965
  spec:
    applicationRef:
      apiGroup: apps.cozystack.io
      kind: Etcd
      name: etcd
    driverMetadata:
      cozy-etcd.io/revision: "900"
    strategyRef:
      apiGroup: strategy.backups.cozystack.io
      kind: Etcd
      name: s3
    takenAt: "2026-12-25T21:14:17Z"
  status:
    artifact:
      sizeBytes: 1
      uri: s3://b/p/x.db
    phase: Ready
backups.cozystack.io/restorejobs/restore-live-verified/again:
  apiVersion: backups.cozystack.io/v1alpha1
  kind: RestoreJob
  metadata:
    annotations:
      cozy-etcd.io/run-as-uid: 25d22ea3-6433-4ac2-accc-19b4e5ebd3e4
    creationTimestamp: "2026-12-25T21:14:18Z"
    finalizers:
    - cozy-etcd.io/restore
    generation: 2
    labels:
      cozy-etcd.io/driver: etcd-controller
    name: again
    namespace: restore-live-verified
    uid: 25d22ea3-6433-4ac2-accc-19b4e5ebd3e4
  spec:
    backupRef:
      name: good
    options:
      controlPlane: kube
      restoreTimeoutSeconds: 900
  status:
    conditions:
    - lastTransitionTime: "2026-12-25T21:14:58Z"
      message: fetching and verifying the artifact; restores of all tenants do this
        one at a time
      observedGeneration: 2
      reason: Proving
      status: "False"
      type: Ready
    - lastTransitionTime: "2026-12-25T21:14:58Z"
      message: fetching and verifying the artifact; restores of all tenants do this
        one at a time
      observedGeneration: 2
      reason: Proving
      status: "True"
      type: Reconciling
    - lastTransitionTime: "2026-12-25T21:15:03Z"
      message: sha256 f2a0d147df8a09206f4af5233bae5034f5fd4589e0774897d7d69a89437462ec
        of the spec from LiveCluster, in record restore-25d22ea3-6433-4ac2-accc-19b4e5ebd3e4
      observedGeneration: 2
      reason: Captured
      status: "True"
      type: Captured
    message: fetching and verifying the artifact; restores of all tenants do this
      one at a time
    phase: Running
    startedAt: "2026-12-25T21:14:58Z"
configmaps/cozy-etcd/restore-25d22ea3-6433-4ac2-accc-19b4e5ebd3e4:
  apiVersion: v1
  binaryData:
    cluster.json.gz: H4sIAAAAAAAA/7STTW/bPBCE/8ueKUVUPsHbm+TtxyGnpjmk6GEtrmPCFMmSlFHH0H8vKMmW7DpOUaBHSSPOzsPZDaBTT+SDsgYEUKxkZh15jNbnlX1dh4jVMlf2bMVRuwWWwGCpjAQB/8dK3ukmRPLAoKaIEiOC2AAaYyNGZU1Ij+lTviBd52Fx5kkTBsoM1jQ4Dn8flQSHVdJ5CtF6yrRaUbYir+aKJLQMNM5IdzboXL5sZuQNRQpp5hoNvpDMZmsQ8Il0DQw6k2itXqqYz3Xzs5JJuj/OCdG7Aw2mHxRpGUB8+yvE8+7vx7VLVv1RT3z3/omnvHMxZT4XB9T7z29w37TslGAIuWk72Yh4Lk5D7o89ifhdyejdKYOjarCWUqV0qB/2ck/H2+MZyK/U9CzrJnR+NDbiLVZLMvJ2HSlsZwsGXVjYeGcbE3cQPDmtKhxV0Xp8of6soF5HXKvtXfe2PR8PomtVVlkTvdW6W5q+B30x/nNOr4FBVF0Ty6K8yniZlZePJRf8QvCbZ2jZP2xTiBibDk6+DVn16/35fvfCmv4Sdhw8oVw/UD0jH36PvDffQeCvTmIkYBCamadgG98t1jDG2yDKy2dovzPYX9k/2s1tmY5XaSzS8Rr1VingpEhHasSL6/PrC35TXjA4KBMviqJoGThvXzyFcE8otTL0hRLZAOKqKBiMXeMMJkWrSaqmBgEJWlc54B9VCrbrHJznVznn0La/AgAA//8rJgPR2wUAAA==
  data:
    record.json: |-
      {
        "formatVersion": 1,
        "job": {
          "namespace": "restore-live-verified",
          "name": "again",
          "uid": "25d22ea3-6433-4ac2-accc-19b4e5ebd3e4"
        },
        "application": "etcd",
        "createdAt": "2026-12-25T21:15:00Z",
        "timeoutSeconds": 900,
        "prefix": "/a_kube/",
        "controlPlane": "restore-live-verified/kube",
        "backupUID": "360e8da0-79c6-4995-b127-e37a5bfa5965",
        "source": {
          "endpoint": "http://s3:9000",
          "bucket": "b",
          "key": "p/x.db",
          "region": "r",
          "forcePathStyle": true,
          "credentialsSecretName": "creds"
        },
        "revision": 900,
        "takenAt": "2026-12-25T21:14:17Z",
        "proof": {
          "sizeBytes": 0,
          "checksum": "",
          "databaseBytes": 0,
          "inUseBytes": 0,
          "revision": 0,
          "revisions": 0,
          "keys": 0
        },
        "findings": {
          "databaseBytes": 8700,
          "liveMember": "etcd-64580.etcd.restore-live-verified.svc",
          "liveRevision": 1000,
          "scope": {
            "vanish": 0,
            "appear": 0,
            "change": 300,
            "groups": [
              {
                "resource": "configmaps",
                "namespace": "ns",
                "change": 300
              }
            ],
            "bytes": 8700
          },
          "tenants": [
            "a_kube"
          ]
        },
        "strategy": "s3",
        "ran": {
          "version": "3.6.11"
        },
        "specFrom": "LiveCluster",
        "sha256": "f2a0d147df8a09206f4af5233bae5034f5fd4589e0774897d7d69a89437462ec",
        "oldUID": "64583a6e-93ff-4de5-8926-f16de10ffd15",
        "oldClusterID": "64583a6e93ff"
      }
  kind: ConfigMap
  metadata:
    annotations:
      cozy-etcd.io/application: restore-live-verified/etcd
      cozy-etcd.io/restorejob: restore-live-verified/again
    creationTimestamp: "2026-12-25T21:15:01Z"
    labels:
      cozy-etcd.io/namespace: restore-live-verified
      cozy-etcd.io/record: restore
    name: restore-25d22ea3-6433-4ac2-accc-19b4e5ebd3e4
    namespace: cozy-etcd
    uid: 4de2f631-a7ac-40d5-93a3-1ea35a0c5d4d
deployments/restore-live-verified/kube:
  apiVersion: apps/v1
  kind: Deployment
  metadata:
    creationTimestamp: "2026-12-25T21:14:51Z"
    generation: 1
    name: kube
    namespace: restore-live-verified
    ownerReferences:
    - apiVersion: kamaji.clastix.io/v1alpha1
      blockOwnerDeletion: true
      controller: true
      kind: TenantControlPlane
      name: kube
      uid: 3c7d7f09-471f-48bc-a875-7d7a4df8f03d
    uid: 11526c03-30b5-4d69-8ee5-754f6fb4b6b2
  spec:
    progressDeadlineSeconds: 600
    replicas: 1
    revisionHistoryLimit: 10
    selector:
      matchLabels:
        kamaji.clastix.io/name: kube
    strategy:
      rollingUpdate:
        maxSurge: 25%
        maxUnavailable: 25%
      type: RollingUpdate
    template:
      metadata:
        labels:
          kamaji.clastix.io/name: kube
      spec:
        containers:
        - image: x
          imagePullPolicy: Always
          name: kube-apiserver
          resources: {}
          terminationMessagePath: /dev/termination-log
          terminationMessagePolicy: File
        dnsPolicy: ClusterFirst
        restartPolicy: Always
        schedulerName: default-scheduler
        securityContext: {}
        terminationGracePeriodSeconds: 30
  status: {}
etcd-operator.cozystack.io/etcdclusters/restore-live-verified/etcd:
  apiVersion: etcd-operator.cozystack.io/v1alpha2
  kind: EtcdCluster
  metadata:
    annotations:
      meta.helm.sh/release-name: etcd
      meta.helm.sh/release-namespace: restore-live-verified
    creationTimestamp: "2026-12-25T21:14:18Z"
    generation: 1
    labels:
      app.kubernetes.io/managed-by: Helm
      helm.toolkit.fluxcd.io/name: etcd
      helm.toolkit.fluxcd.io/namespace: restore-live-verified
    managedFields:
    - apiVersion: etcd-operator.cozystack.io/v1alpha2
      fieldsType: FieldsV1
      fieldsV1:
        f:metadata:
          f:annotations:
            f:meta.helm.sh/release-name: {}
            f:meta.helm.sh/release-namespace: {}
          f:labels:
            f:app.kubernetes.io/managed-by: {}
            f:helm.toolkit.fluxcd.io/name: {}
            f:helm.toolkit.fluxcd.io/namespace: {}
        f:spec:
          f:additionalMetadata:
            f:labels:
              f:cozystack.io/service: {}
          f:options:
            f:quotaBackendBytes: {}
            f:snapshotCount: {}
          f:replicas: {}
          f:storage:
            f:size: {}
          f:version: {}
      manager: helm-controller
      operation: Apply
      time: "2026-12-25T21:14:18Z"
    - apiVersion: etcd-operator.cozystack.io/v1alpha2
      fieldsType: FieldsV1
      fieldsV1:
        f:status:
          .: {}
          f:clusterID: {}
          f:conditions: {}
          f:readyMembers: {}
      manager: etcd-operator
      operation: Update
      subresource: status
      time: "2026-12-25T21:14:25Z"
    name: etcd
    namespace: restore-live-verified
    uid: 64583a6e-93ff-4de5-8926-f16de10ffd15
  spec:
    additionalMetadata:
      labels:
        cozystack.io/service: etcd
    options:
      quotaBackendBytes: 1073741824
      snapshotCount: 10000
    progressDeadlineSeconds: 600
    replicas: 1
    storage:
      medium: ""
      size: 1Gi
    version: 3.6.11
  status:
    clusterID: 64583a6e93ff
    conditions:
    - lastTransitionTime: "2026-12-25T21:14:25Z"
      message: says the operator
      observedGeneration: 1
      reason: Reconciled
      status: "False"
      type: Progressing
    readyMembers: 1
etcd-operator.cozystack.io/etcdmembers/restore-live-verified/etcd-64580:
  apiVersion: etcd-operator.cozystack.io/v1alpha2
  kind: EtcdMember
  metadata:
    creationTimestamp: "2026-12-25T21:14:20Z"
    generation: 1
    labels:
      app.kubernetes.io/managed-by: etcd-operator
      etcd-operator.cozystack.io/cluster: etcd
    name: etcd-64580
    namespace: restore-live-verified
    ownerReferences:
    - apiVersion: etcd-operator.cozystack.io/v1alpha2
      blockOwnerDeletion: true
      controller: true
      kind: EtcdCluster
      name: etcd
      uid: 64583a6e-93ff-4de5-8926-f16de10ffd15
    uid: 58618b51-91a0-4df0-a734-b5744367a6f2
  spec:
    bootstrap: true
    clusterName: etcd
    clusterToken: t
    initialCluster: x
    replicas: 1
    storage:
      medium: ""
      size: 1Gi
    version: 3.6.11
  status:
    conditions:
    - lastTransitionTime: "2026-12-25T21:14:24Z"
      message: ""
      reason: PodReady
      status: "True"
      type: Ready
    isVoter: true
    memberID: "1"
helm.toolkit.fluxcd.io/helmreleases/restore-live-verified/etcd:
  apiVersion: helm.toolkit.fluxcd.io/v2
  kind: HelmRelease
  metadata:
    creationTimestamp: "2026-12-25T21:14:17Z"
    finalizers:
    - tests/helm
    generation: 1
    managedFields:
    - apiVersion: helm.toolkit.fluxcd.io/v2
      fieldsType: FieldsV1
      fieldsV1:
        f:metadata:
          f:finalizers:
            .: {}
            v:"tests/helm": {}
        f:spec:
          .: {}
          f:chartRef:
            .: {}
            f:kind: {}
            f:name: {}
          f:interval: {}
      manager: old.test
      operation: Update
      time: "2026-12-25T21:14:17Z"
    name: etcd
    namespace: restore-live-verified
    uid: 52ac31c4-1fa6-492d-a94a-13b9ec94ba21
  spec:
    chartRef:
      kind: OCIRepository
      name: etcd
    interval: 1m0s
  status:
    observedGeneration: -1
kamaji.clastix.io/tenantcontrolplanes/restore-live-verified/kube:
  apiVersion: kamaji.clastix.io/v1alpha1
  kind: TenantControlPlane
  metadata:
    creationTimestamp: "2026-12-25T21:14:50Z"
    generation: 1
    name: kube
    namespace: restore-live-verified
    uid: 3c7d7f09-471f-48bc-a875-7d7a4df8f03d
  spec:
    controlPlane:
      deployment:
        replicas: 2
      service:
        serviceType: ClusterIP
    dataStore: restore-live-verified
    kubernetes:
      kubelet: {}
      version: v1.34.0
    networkProfile:
      port: 6443
  status:
    storage:
      dataStoreName: restore-live-verified
      setup:
        schema: a_kube
leases/restore-live-verified/etcd-lock.cozy-etcd.io:
  apiVersion: coordination.k8s.io/v1
  kind: Lease
  metadata:
    annotations:
      cozy-etcd.io/application: etcd
    creationTimestamp: "2026-12-25T21:14:57Z"
    labels:
      app.kubernetes.io/managed-by: etcd-controller
      cozy-etcd.io/lock: application
    name: etcd-lock.cozy-etcd.io
    namespace: restore-live-verified
    uid: 5080afbe-8f2c-4b60-b899-26c18b721e34
  spec:
    acquireTime: "2026-12-25T21:14:57.275544Z"
    holderIdentity: RestoreJob/again/25d22ea3-6433-4ac2-accc-19b4e5ebd3e4
    leaseTransitions: 1
persistentvolumeclaims/restore-live-verified/data-etcd-64580:
  apiVersion: v1
  kind: PersistentVolumeClaim
  metadata:
    creationTimestamp: "2026-12-25T21:14:21Z"
    finalizers:
    - kubernetes.io/pvc-protection
    labels:
      app.kubernetes.io/managed-by: etcd-operator
      etcd-operator.cozystack.io/cluster: etcd
    name: data-etcd-64580
    namespace: restore-live-verified
    ownerReferences:
    - apiVersion: etcd-operator.cozystack.io/v1alpha2
      blockOwnerDeletion: true
      controller: true
      kind: EtcdMember
      name: etcd-64580
      uid: 58618b51-91a0-4df0-a734-b5744367a6f2
    uid: abcc0549-3ddd-4120-8694-5b40f82c8e94
  spec:
    accessModes:
    - ReadWriteOnce
    resources:
      requests:
        storage: 1Gi
    volumeMode: Filesystem
  status:
    phase: Pending
pods/restore-live-verified/etcd-64580:
  apiVersion: v1
  kind: Pod
  metadata:
    creationTimestamp: "2026-12-25T21:14:21Z"
    generation: 1
    labels:
      app.kubernetes.io/managed-by: etcd-operator
      etcd-operator.cozystack.io/cluster: etcd
    name: etcd-64580
    namespace: restore-live-verified
    ownerReferences:
    - apiVersion: etcd-operator.cozystack.io/v1alpha2
      blockOwnerDeletion: true
      controller: true
      kind: EtcdMember
      name: etcd-64580
      uid: 58618b51-91a0-4df0-a734-b5744367a6f2
    uid: 0f057e10-47eb-42c1-bcb0-8c6d690edea8
  spec:
    containers:
    - image: etcd
      name: etcd
  status:
    phase: Pending
    qosClass: BestEffort
replicasets/restore-live-verified/kube-1:
  apiVersion: apps/v1
  kind: ReplicaSet
  metadata:
    creationTimestamp: "2026-12-25T21:14:51Z"
    generation: 1
    name: kube-1
    namespace: restore-live-verified
    ownerReferences:
    - apiVersion: apps/v1
      blockOwnerDeletion: true
      controller: true
      kind: Deployment
      name: kube
      uid: 11526c03-30b5-4d69-8ee5-754f6fb4b6b2
    uid: 6793400e-b6b7-4c5a-928b-68beaa82cdb8
  spec:
    replicas: 1
    selector:
      matchLabels:
        kamaji.clastix.io/name: kube
    template:
      metadata:
        labels:
          kamaji.clastix.io/name: kube
      spec:
        containers:
        - image: x
          imagePullPolicy: Always
          name: kube-apiserver
          resources: {}
          terminationMessagePath: /dev/termination-log
          terminationMessagePolicy: File
        dnsPolicy: ClusterFirst
        restartPolicy: Always
        schedulerName: default-scheduler
        securityContext: {}
        terminationGracePeriodSeconds: 30
  status:
    replicas: 0
secrets/restore-live-verified/creds:
  apiVersion: v1
  data:
    AWS_ACCESS_KEY_ID: YQ==
    AWS_SECRET_ACCESS_KEY: cA==
  kind: Secret
  metadata:
    creationTimestamp: "2026-12-25T21:14:18Z"
    name: creds
    namespace: restore-live-verified
    uid: 43df43fb-ab52-4d86-b9a3-97ee96abdaa8
  type: Opaque
