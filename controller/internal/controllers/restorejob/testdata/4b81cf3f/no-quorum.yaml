backups.cozystack.io/backups/restore-no-quorum/good:
  apiVersion: backups.cozystack.io/v1alpha1
  kind: Backup
  metadata:
    creationTimestamp: "2027-01-09T17:40:13Z"
    generation: 1
    name: good
    namespace: restore-no-quorum
    uid: 0f8bbf0a-78ec-4b64-9db2-e9676076cf75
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
    takenAt: "2027-01-09T17:40:13Z"
  status:
    artifact:
      sizeBytes: 1
      uri: s3://b/p/x.db
    phase: Ready
backups.cozystack.io/restorejobs/restore-no-quorum/again:
  apiVersion: backups.cozystack.io/v1alpha1
  kind: RestoreJob
  metadata:
    annotations:
      cozy-etcd.io/run-as-uid: 284d50e8-0e5e-4525-bdac-bef944fb2503
    creationTimestamp: "2027-01-09T17:40:13Z"
    finalizers:
    - cozy-etcd.io/restore
    generation: 1
    labels:
      cozy-etcd.io/driver: etcd-controller
    name: again
    namespace: restore-no-quorum
    uid: 284d50e8-0e5e-4525-bdac-bef944fb2503
  spec:
    backupRef:
      name: good
    options:
      restoreTimeoutSeconds: 900
  status:
    conditions:
    - lastTransitionTime: "2027-01-09T17:40:16Z"
      message: 'no safety snapshot can be taken: 0 of 1 voters are ready, 1 are needed;
        waiting until 2027-01-09T17:40:46Z'
      observedGeneration: 1
      reason: WaitingForQuorum
      status: "False"
      type: Ready
    - lastTransitionTime: "2027-01-09T17:40:16Z"
      message: 'no safety snapshot can be taken: 0 of 1 voters are ready, 1 are needed;
        waiting until 2027-01-09T17:40:46Z'
      observedGeneration: 1
      reason: WaitingForQuorum
      status: "True"
      type: Reconciling
    - lastTransitionTime: "2027-01-09T17:40:17Z"
      message: sha256 b4eb363e3b59d7593e9a4c1550491e171793c193015d9ea2fe0dc33f0b4066ad
        of the spec from LiveCluster, in checkpoint restore-284d50e8-0e5e-4525-bdac-bef944fb2503
      observedGeneration: 1
      reason: Captured
      status: "True"
      type: Captured
    - lastTransitionTime: "2027-01-09T17:40:21Z"
      message: 0 keys to delete and 0 to create; see ConfigMap again-report
      observedGeneration: 1
      reason: Reported
      status: "True"
      type: Reported
    message: 'no safety snapshot can be taken: 0 of 1 voters are ready, 1 are needed;
      waiting until 2027-01-09T17:40:46Z'
    phase: Running
    startedAt: "2027-01-09T17:40:16Z"
configmaps/cozy-etcd/restore-284d50e8-0e5e-4525-bdac-bef944fb2503:
  apiVersion: v1
  binaryData:
    cluster.json.gz: H4sIAAAAAAAA/7RUzW7bPBB8lz1TiugE8ffx1iT9O+TUNIcUPazJdUyYIhmSCuoYeveCkm3JqaMABXokNdrZmZ3lFtDrewpROwsCKElVOE8BkwuldC+bmFCuS+3Onjkav8IZMFhrq0DAxyTVtWliogAMakqoMCGILaC1LmHSzsZ8zJ/KFZm6jKuzQIYwUmGxph0jsLch0aPMuEAxuUCFdcVT40JTQ8vA4IJMR4Hel+tmQcFSopj7rdHiI6lisQEBX8jUwKAjSM6ZtU7l0jS/pMrQ41YmQJPN7Ag/aTIqgvjxV9Yuu7/vNj7T9KXu+eH+nmetSzH2eileub0Ub5oJYtuyKcBO4LbtYIO9SzFtcF920t53IQN3h4ye5I5aKZ3Vobk90j1u78jPSOFZj2s5P3LnqXEJr1CuyaqrTaK47y1a9HHl0rVrbDqYEMgbLXFAJRfwMRfPB/0y2PW8n3VP2/sTQHSxK6SzKThjumXpc9Dv3AfvzQYYJN2lcFbN5kXFi+r/Oz4XF5Xgswdo2T9MU0yYmqwPyr1I2a/115vDhbP9EA4+BEK1uaV6QSH+Kfmov1eCv3uFiYBBbBaBomtCnhXs2pgw4vwB2p8Mjtf13b3cB+l0jIYQnY5QT5PnOQrRiQjxan4+v+D/zS4YvAoSr6qqahn44B4DxXhDqIy29I2ks/mpuKwqBkPOOINRyGpSuqlBQDasixvwzzq/foe8wXl5WXIObft7AEYiUgTPBQAA
  data:
    record.json: |-
      {
        "formatVersion": 3,
        "job": {
          "namespace": "restore-no-quorum",
          "name": "again",
          "uid": "284d50e8-0e5e-4525-bdac-bef944fb2503"
        },
        "application": "etcd",
        "createdAt": "2027-01-09T17:40:16Z",
        "beganAt": "2027-01-09T17:40:16.807687Z",
        "timeoutSeconds": 900,
        "guards": {
          "neighbors": true,
          "isolation": true,
          "sharedKey": true
        },
        "backupUID": "0f8bbf0a-78ec-4b64-9db2-e9676076cf75",
        "lineage": "1adbdd2e-056f-4ffc-ae56-54852bf44a92",
        "previousLineage": "1adbdd2e-056f-4ffc-ae56-54852bf44a92",
        "source": {
          "endpoint": "http://s3:9000",
          "bucket": "b",
          "key": "p/x.db",
          "region": "r",
          "forcePathStyle": true,
          "credentialsSecretName": "creds"
        },
        "revision": 900,
        "takenAt": "2027-01-09T17:40:13Z",
        "origin": {
          "sameLineage": true
        },
        "proof": {
          "sizeBytes": 20512,
          "checksum": "sha256:5a",
          "databaseBytes": 20480,
          "inUseBytes": 20480,
          "minor": "3.6",
          "revision": 900,
          "revisions": 800,
          "keys": 7
        },
        "prepared": {
          "key": "p/x.prepared-284d50e8-0e5e-4525-bdac-bef944fb2503.db",
          "bump": 1000100,
          "live": 1000,
          "revision": 1001000
        },
        "findings": {
          "databaseBytes": 0,
          "liveMember": "etcd-1adb0",
          "liveRevision": 1000,
          "vanish": {
            "keys": 0
          },
          "appear": {
            "keys": 0
          }
        },
        "strategy": "s3",
        "safety": {
          "clusterUID": "1adbdd2e-056f-4ffc-ae56-54852bf44a92",
          "skipped": "the live cluster has no quorum: 0 of 1 voters are ready, 1 are needed",
          "source": {
            "endpoint": "",
            "bucket": "",
            "key": "",
            "credentialsSecretName": ""
          }
        },
        "specFrom": "LiveCluster",
        "sha256": "b4eb363e3b59d7593e9a4c1550491e171793c193015d9ea2fe0dc33f0b4066ad",
        "oldUID": "1adbdd2e-056f-4ffc-ae56-54852bf44a92",
        "oldClusterID": "1adbdd2e056f"
      }
  kind: ConfigMap
  metadata:
    annotations:
      cozy-etcd.io/application: restore-no-quorum/etcd
      cozy-etcd.io/restorejob: restore-no-quorum/again
    creationTimestamp: "2027-01-09T17:40:17Z"
    labels:
      cozy-etcd.io/namespace: restore-no-quorum
      cozy-etcd.io/record: restore
    name: restore-284d50e8-0e5e-4525-bdac-bef944fb2503
    namespace: cozy-etcd
    uid: 29d400d2-30db-40a7-bb81-499088b172f1
configmaps/restore-no-quorum/again-report:
  apiVersion: v1
  data:
    report.json: |
      {
        "formatVersion": 1,
        "namespace": "restore-no-quorum",
        "restoreJob": "again",
        "application": "etcd",
        "backup": "good",
        "dryRun": false,
        "writtenAt": "2027-01-09T17:40:18Z",
        "snapshot": {
          "takenAt": "2027-01-09T17:40:13Z",
          "etcdVersion": "3.6",
          "revision": 900,
          "keys": 7,
          "bytes": 0,
          "objectBytes": 20512
        },
        "live": {
          "member": "etcd-1adb0",
          "revision": 1000
        },
        "revisionDistance": 100,
        "vanish": {
          "keys": 0
        },
        "appear": {
          "keys": 0
        },
        "controlPlanes": {
          "affected": {
            "count": 0
          },
          "lost": {
            "count": 0
          },
          "replaced": {
            "count": 0
          },
          "unknown": {
            "count": 0
          },
          "deleted": {
            "count": 0
          }
        },
        "fit": {
          "fits": true,
          "inUseBytes": 20480,
          "quotaBytes": 1073741824,
          "volumeBytes": 1073741824,
          "snapshotVersion": "3.6",
          "clusterVersion": "3.6.11",
          "snapshotAuth": false
        },
        "downtime": {
          "restores": 0
        },
        "canKeepVolumes": true,
        "noSafetySnapshot": {
          "cause": "the live cluster has no quorum: 0 of 1 voters are ready, 1 are needed",
          "keptVolumes": 1,
          "keptSeconds": 259200
        }
      }
    report.txt: |
      Restore of restore-no-quorum/etcd from Backup good (RestoreJob again), written 2027-01-09 17:40:18 UTC
      Warning:   No safety snapshot is taken: the live cluster has no quorum: 0 of 1 voters are ready, 1 are needed. There is no rollback, but the restore keeps 1 old volume for 72h.
      Snapshot:  taken 2027-01-09 17:40:13 UTC, etcd 3.6, revision 900, 7 keys, 0 B of data, 20.0 KiB in S3
      Live:      member etcd-1adb0 is at revision 1000 with 0 keys
      Distance:  100 revisions
      Deletes:   0 keys
      Creates:   0 keys
      Updates:   not counted; every other key gets its restored value
      Control planes: none, because no DataStore points at this etcd
      Checks:    passed
        size: the snapshot's database uses 20.0 KiB; the cluster has a quota of 1.0 GiB and a volume of 1.0 GiB
        etcd version: 3.6 in the snapshot, 3.6.11 in the cluster
        etcd authentication: off in the snapshot, unknown in the running etcd
      Downtime:  unknown, because no restore of this application has been measured
  kind: ConfigMap
  metadata:
    creationTimestamp: "2027-01-09T17:40:21Z"
    name: again-report
    namespace: restore-no-quorum
    ownerReferences:
    - apiVersion: backups.cozystack.io/v1alpha1
      blockOwnerDeletion: true
      controller: true
      kind: RestoreJob
      name: again
      uid: 284d50e8-0e5e-4525-bdac-bef944fb2503
    uid: 2fd14b42-eabe-4840-85a4-5109896f8992
etcd-operator.cozystack.io/etcdclusters/restore-no-quorum/etcd:
  apiVersion: etcd-operator.cozystack.io/v1alpha2
  kind: EtcdCluster
  metadata:
    annotations:
      meta.helm.sh/release-name: etcd
      meta.helm.sh/release-namespace: restore-no-quorum
    creationTimestamp: "2027-01-09T17:40:12Z"
    generation: 1
    labels:
      app.kubernetes.io/managed-by: Helm
      helm.toolkit.fluxcd.io/name: etcd
      helm.toolkit.fluxcd.io/namespace: restore-no-quorum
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
      time: "2027-01-09T17:40:12Z"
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
      time: "2027-01-09T17:40:13Z"
    name: etcd
    namespace: restore-no-quorum
    uid: 1adbdd2e-056f-4ffc-ae56-54852bf44a92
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
    clusterID: 1adbdd2e056f
    conditions:
    - lastTransitionTime: "2027-01-09T17:40:13Z"
      message: operator message
      observedGeneration: 1
      reason: Reconciled
      status: "False"
      type: Progressing
    readyMembers: 1
etcd-operator.cozystack.io/etcdmembers/restore-no-quorum/etcd-1adb0:
  apiVersion: etcd-operator.cozystack.io/v1alpha2
  kind: EtcdMember
  metadata:
    creationTimestamp: "2027-01-09T17:40:12Z"
    generation: 1
    labels:
      app.kubernetes.io/managed-by: etcd-operator
      etcd-operator.cozystack.io/cluster: etcd
    name: etcd-1adb0
    namespace: restore-no-quorum
    ownerReferences:
    - apiVersion: etcd-operator.cozystack.io/v1alpha2
      blockOwnerDeletion: true
      controller: true
      kind: EtcdCluster
      name: etcd
      uid: 1adbdd2e-056f-4ffc-ae56-54852bf44a92
    uid: 781d5b41-3ce8-4529-ac23-9f035a072656
  spec:
    bootstrap: true
    clusterName: etcd
    clusterToken: t
    initialCluster: x
    options:
      quotaBackendBytes: 1073741824
      snapshotCount: 10000
    replicas: 1
    storage:
      medium: ""
      size: 1Gi
    version: 3.6.11
  status:
    conditions:
    - lastTransitionTime: "2027-01-09T17:40:13Z"
      message: ""
      reason: PodReady
      status: "False"
      type: Ready
    isVoter: true
    memberID: "1"
helm.toolkit.fluxcd.io/helmreleases/restore-no-quorum/etcd:
  apiVersion: helm.toolkit.fluxcd.io/v2
  kind: HelmRelease
  metadata:
    creationTimestamp: "2027-01-09T17:40:12Z"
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
      manager: restorejob.test
      operation: Update
      time: "2027-01-09T17:40:12Z"
    name: etcd
    namespace: restore-no-quorum
    uid: 5530c6d9-67a8-4c0d-8588-74e9cfe9f070
  spec:
    chartRef:
      kind: OCIRepository
      name: etcd
    interval: 1m0s
  status:
    observedGeneration: -1
leases/restore-no-quorum/etcd-lock.cozy-etcd.io:
  apiVersion: coordination.k8s.io/v1
  kind: Lease
  metadata:
    annotations:
      cozy-etcd.io/application: etcd
    creationTimestamp: "2027-01-09T17:40:16Z"
    labels:
      app.kubernetes.io/managed-by: etcd-controller
      cozy-etcd.io/lock: application
    name: etcd-lock.cozy-etcd.io
    namespace: restore-no-quorum
    uid: 4d2e04f6-2b6a-49f6-bd97-1dcfef74f948
  spec:
    acquireTime: "2027-01-09T17:40:16.188260Z"
    holderIdentity: RestoreJob/again/284d50e8-0e5e-4525-bdac-bef944fb2503
    leaseTransitions: 1
persistentvolumeclaims/restore-no-quorum/data-etcd-1adb0:
  apiVersion: v1
  kind: PersistentVolumeClaim
  metadata:
    creationTimestamp: "2027-01-09T17:40:13Z"
    finalizers:
    - kubernetes.io/pvc-protection
    labels:
      app.kubernetes.io/managed-by: etcd-operator
      etcd-operator.cozystack.io/cluster: etcd
    name: data-etcd-1adb0
    namespace: restore-no-quorum
    ownerReferences:
    - apiVersion: etcd-operator.cozystack.io/v1alpha2
      blockOwnerDeletion: true
      controller: true
      kind: EtcdMember
      name: etcd-1adb0
      uid: 781d5b41-3ce8-4529-ac23-9f035a072656
    uid: 1a592571-f905-42cd-9f24-dfe6bff225e3
  spec:
    accessModes:
    - ReadWriteOnce
    resources:
      requests:
        storage: 1Gi
    volumeMode: Filesystem
    volumeName: restore-no-quorum-data-etcd-1adb0
  status:
    phase: Pending
persistentvolumes/restore-no-quorum-data-etcd-1adb0:
  apiVersion: v1
  kind: PersistentVolume
  metadata:
    creationTimestamp: "2027-01-09T17:40:13Z"
    finalizers:
    - kubernetes.io/pv-protection
    name: restore-no-quorum-data-etcd-1adb0
    uid: ed99788d-e5fc-4571-874c-876df50057ba
  spec:
    accessModes:
    - ReadWriteOnce
    capacity:
      storage: 1Gi
    claimRef:
      kind: PersistentVolumeClaim
      name: data-etcd-1adb0
      namespace: restore-no-quorum
      uid: 1a592571-f905-42cd-9f24-dfe6bff225e3
    hostPath:
      path: /nowhere
      type: ""
    persistentVolumeReclaimPolicy: Delete
    volumeMode: Filesystem
  status:
    lastPhaseTransitionTime: "2027-01-09T17:40:13Z"
    phase: Pending
pods/restore-no-quorum/etcd-1adb0:
  apiVersion: v1
  kind: Pod
  metadata:
    creationTimestamp: "2027-01-09T17:40:13Z"
    generation: 1
    labels:
      app.kubernetes.io/managed-by: etcd-operator
      etcd-operator.cozystack.io/cluster: etcd
    name: etcd-1adb0
    namespace: restore-no-quorum
    ownerReferences:
    - apiVersion: etcd-operator.cozystack.io/v1alpha2
      blockOwnerDeletion: true
      controller: true
      kind: EtcdMember
      name: etcd-1adb0
      uid: 781d5b41-3ce8-4529-ac23-9f035a072656
    uid: 0b5f1841-c392-4cd4-a2f8-59c59cb33708
  spec:
    containers:
    - image: etcd
      name: etcd
  status:
    phase: Pending
    qosClass: BestEffort
secrets/cozy-etcd/restore-284d50e8-0e5e-4525-bdac-bef944fb2503:
  apiVersion: v1
  data:
    AWS_ACCESS_KEY_ID: YQ==
    AWS_SECRET_ACCESS_KEY: cA==
  kind: Secret
  metadata:
    annotations:
      cozy-etcd.io/restorejob: restore-no-quorum/again
    creationTimestamp: "2027-01-09T17:40:23Z"
    labels:
      cozy-etcd.io/namespace: restore-no-quorum
    name: restore-284d50e8-0e5e-4525-bdac-bef944fb2503
    namespace: cozy-etcd
    ownerReferences:
    - apiVersion: v1
      kind: ConfigMap
      name: restore-284d50e8-0e5e-4525-bdac-bef944fb2503
      uid: 29d400d2-30db-40a7-bb81-499088b172f1
    uid: 95005061-dc8c-4a29-91ce-afeb53540db7
  type: Opaque
secrets/restore-no-quorum/creds:
  apiVersion: v1
  data:
    AWS_ACCESS_KEY_ID: YQ==
    AWS_SECRET_ACCESS_KEY: cA==
  kind: Secret
  metadata:
    creationTimestamp: "2027-01-09T17:40:12Z"
    name: creds
    namespace: restore-no-quorum
    uid: 9a1b5e36-0ee0-40cc-bb70-02376ef915c8
  type: Opaque
