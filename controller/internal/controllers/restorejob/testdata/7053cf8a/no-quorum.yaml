backups.cozystack.io/backups/restore-no-quorum/good:
  apiVersion: backups.cozystack.io/v1alpha1
  kind: Backup
  metadata:
    creationTimestamp: "2027-01-04T22:11:56Z"
    generation: 1
    name: good
    namespace: restore-no-quorum
    uid: d8aa063f-cd93-4e9b-b20b-88864c152e28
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
    takenAt: "2027-01-04T22:11:56Z"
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
      cozy-etcd.io/run-as-uid: 87033c7d-bb12-425e-b2d1-b4b65fabf13a
    creationTimestamp: "2027-01-04T22:11:56Z"
    finalizers:
    - cozy-etcd.io/restore
    generation: 1
    labels:
      cozy-etcd.io/driver: etcd-controller
    name: again
    namespace: restore-no-quorum
    uid: 87033c7d-bb12-425e-b2d1-b4b65fabf13a
  spec:
    backupRef:
      name: good
    options:
      restoreTimeoutSeconds: 900
  status:
    conditions:
    - lastTransitionTime: "2027-01-04T22:11:56Z"
      message: 'no safety snapshot can be taken: 0 of 1 voters are ready, 1 are needed;
        waiting until 2027-01-04T22:12:26Z'
      observedGeneration: 1
      reason: WaitingForQuorum
      status: "False"
      type: Ready
    - lastTransitionTime: "2027-01-04T22:11:56Z"
      message: 'no safety snapshot can be taken: 0 of 1 voters are ready, 1 are needed;
        waiting until 2027-01-04T22:12:26Z'
      observedGeneration: 1
      reason: WaitingForQuorum
      status: "True"
      type: Reconciling
    - lastTransitionTime: "2027-01-04T22:11:56Z"
      message: sha256 aca6d452a75f3c7d45d427c5ad1bb11def8d90319ede60c280948df2815d419b
        of the spec from LiveCluster, in checkpoint restore-87033c7d-bb12-425e-b2d1-b4b65fabf13a
      observedGeneration: 1
      reason: Captured
      status: "True"
      type: Captured
    - lastTransitionTime: "2027-01-04T22:11:57Z"
      message: 0 keys to delete and 0 to create; see ConfigMap again-report
      observedGeneration: 1
      reason: Reported
      status: "True"
      type: Reported
    message: 'no safety snapshot can be taken: 0 of 1 voters are ready, 1 are needed;
      waiting until 2027-01-04T22:12:26Z'
    phase: Running
    startedAt: "2027-01-04T22:11:56Z"
configmaps/cozy-etcd/restore-87033c7d-bb12-425e-b2d1-b4b65fabf13a:
  apiVersion: v1
  binaryData:
    cluster.json.gz: H4sIAAAAAAAA/7STz27bPBDE32XPlCIq+ZIPvDVJ/x1yappDix7W4jomTJEMSQVVDL17QUm2ZNe1gQI9Shpxdn6c3QA69UQ+KGtAAMVKZtaRx2h9Xtm3NkSs1rmyF68ctVthCQzWykgQ8D5W8k43IZIHBjVFlBgRxAbQGBsxKmtCekyf8hXpOg+rC0+aMFBmsKbRcfz7qCQ4rJLOU4jWU2Zs9tJY39TQMdC4IN1boHP5ulmQNxQppHlrNPhMMlu0IOAT6RoY9AbRWr1WMV/q5mclk3R/lBOik8OMhh8UaRlAfP8rtMv+78fWJZvhqCe+e//EU9almLNeigPaw+c/8N507JRgDLjpetmEdylOAx6OPYn3rGTy7pXBUTVaS6lSOtQPe7nn4+3xDORf1fws62Z0Xhob8RarNRl520YK29mCQRdWNt7ZxsQdBE9OqwonVbQen2k4K6i3Cdfr9q4H24GPB9E3Kqusid5q3S/L0IOhGO+c0y0wiKpvYVmUN1nBs+LqsSwF5+K/62/QsX/YphAxNj2cfBuyGtb68/3uhTXDJew4eELZPlC9IB9+j7w330Hgr05iJGAQmoWnYBvfL9U4xhkQPxjsr+vZvdwW6XiNphIdr9Bgk8LNSnSkQry4uby54v+XVwwOisSLoig6Bs7bZ08h3BNKrQx9oUQ1gLguCgZTzziDWclqkqqpQUAC1tcN+EeVgu36Bpf5dc45dN2vAAAA//8LlFVQzwUAAA==
  data:
    record.json: |-
      {
        "formatVersion": 1,
        "job": {
          "namespace": "restore-no-quorum",
          "name": "again",
          "uid": "87033c7d-bb12-425e-b2d1-b4b65fabf13a"
        },
        "application": "etcd",
        "createdAt": "2027-01-04T22:11:56Z",
        "beganAt": "2027-01-04T22:11:56.739767Z",
        "timeoutSeconds": 900,
        "backupUID": "d8aa063f-cd93-4e9b-b20b-88864c152e28",
        "lineage": "af909687-dc8e-4244-bf17-7c385cf02641",
        "previousLineage": "af909687-dc8e-4244-bf17-7c385cf02641",
        "source": {
          "endpoint": "http://s3:9000",
          "bucket": "b",
          "key": "p/x.db",
          "region": "r",
          "forcePathStyle": true,
          "credentialsSecretName": "creds"
        },
        "revision": 900,
        "takenAt": "2027-01-04T22:11:56Z",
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
          "key": "p/x.prepared-87033c7d-bb12-425e-b2d1-b4b65fabf13a.db",
          "bump": 1000100,
          "live": 1000,
          "revision": 1001000
        },
        "findings": {
          "databaseBytes": 0,
          "liveMember": "etcd-af900",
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
          "clusterUID": "af909687-dc8e-4244-bf17-7c385cf02641",
          "skipped": "the live cluster has no quorum: 0 of 1 voters are ready, 1 are needed",
          "source": {
            "endpoint": "",
            "bucket": "",
            "key": "",
            "credentialsSecretName": ""
          }
        },
        "specFrom": "LiveCluster",
        "sha256": "aca6d452a75f3c7d45d427c5ad1bb11def8d90319ede60c280948df2815d419b",
        "oldUID": "af909687-dc8e-4244-bf17-7c385cf02641",
        "oldClusterID": "af909687dc8e"
      }
  kind: ConfigMap
  metadata:
    annotations:
      cozy-etcd.io/application: restore-no-quorum/etcd
      cozy-etcd.io/restorejob: restore-no-quorum/again
    creationTimestamp: "2027-01-04T22:11:56Z"
    labels:
      cozy-etcd.io/namespace: restore-no-quorum
      cozy-etcd.io/record: restore
    name: restore-87033c7d-bb12-425e-b2d1-b4b65fabf13a
    namespace: cozy-etcd
    uid: ee106f93-9b52-4877-a516-edf264de7c7d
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
        "writtenAt": "2027-01-04T22:11:57Z",
        "snapshot": {
          "takenAt": "2027-01-04T22:11:56Z",
          "etcdVersion": "3.6",
          "revision": 900,
          "keys": 7,
          "bytes": 0,
          "objectBytes": 20512
        },
        "live": {
          "member": "etcd-af900",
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
          "snapshotAuth": false,
          "clusterAuth": false
        },
        "downtime": {
          "restores": 0
        },
        "canKeepVolumes": true
      }
    report.txt: |
      Restore of restore-no-quorum/etcd from Backup good (RestoreJob again), written 2027-01-04 22:11:57 UTC
      Snapshot:  taken 2027-01-04 22:11:56 UTC, etcd 3.6, revision 900, 7 keys, 0 B of data, 20.0 KiB in S3
      Live:      member etcd-af900 is at revision 1000 with 0 keys
      Distance:  100 revisions
      Deletes:   0 keys
      Creates:   0 keys
      Updates:   not counted; every other key gets its restored value
      Control planes: none, because no DataStore points at this etcd
      Checks:    passed
        size: the snapshot's database uses 20.0 KiB; the cluster has a quota of 1.0 GiB and a volume of 1.0 GiB
        etcd version: 3.6 in the snapshot, 3.6.11 in the cluster
        etcd authentication: off in the snapshot, off in the cluster
      Downtime:  unknown, because no restore of this application has been measured
  kind: ConfigMap
  metadata:
    creationTimestamp: "2027-01-04T22:11:57Z"
    name: again-report
    namespace: restore-no-quorum
    ownerReferences:
    - apiVersion: backups.cozystack.io/v1alpha1
      blockOwnerDeletion: true
      controller: true
      kind: RestoreJob
      name: again
      uid: 87033c7d-bb12-425e-b2d1-b4b65fabf13a
    uid: ae940878-09b8-468e-bbc0-f50677f08f05
etcd-operator.cozystack.io/etcdclusters/restore-no-quorum/etcd:
  apiVersion: etcd-operator.cozystack.io/v1alpha2
  kind: EtcdCluster
  metadata:
    annotations:
      meta.helm.sh/release-name: etcd
      meta.helm.sh/release-namespace: restore-no-quorum
    creationTimestamp: "2027-01-04T22:11:56Z"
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
      time: "2027-01-04T22:11:56Z"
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
      time: "2027-01-04T22:11:56Z"
    name: etcd
    namespace: restore-no-quorum
    uid: af909687-dc8e-4244-bf17-7c385cf02641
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
    clusterID: af909687dc8e
    conditions:
    - lastTransitionTime: "2027-01-04T22:11:56Z"
      message: operator message
      observedGeneration: 1
      reason: Reconciled
      status: "False"
      type: Progressing
    readyMembers: 1
etcd-operator.cozystack.io/etcdmembers/restore-no-quorum/etcd-af900:
  apiVersion: etcd-operator.cozystack.io/v1alpha2
  kind: EtcdMember
  metadata:
    creationTimestamp: "2027-01-04T22:11:56Z"
    generation: 1
    labels:
      app.kubernetes.io/managed-by: etcd-operator
      etcd-operator.cozystack.io/cluster: etcd
    name: etcd-af900
    namespace: restore-no-quorum
    ownerReferences:
    - apiVersion: etcd-operator.cozystack.io/v1alpha2
      blockOwnerDeletion: true
      controller: true
      kind: EtcdCluster
      name: etcd
      uid: af909687-dc8e-4244-bf17-7c385cf02641
    uid: a1b7fdc7-1195-4909-a5c2-33ed251876f9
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
    - lastTransitionTime: "2027-01-04T22:11:56Z"
      message: ""
      reason: PodNotReady
      status: "False"
      type: Ready
    isVoter: true
    memberID: "1"
helm.toolkit.fluxcd.io/helmreleases/restore-no-quorum/etcd:
  apiVersion: helm.toolkit.fluxcd.io/v2
  kind: HelmRelease
  metadata:
    creationTimestamp: "2027-01-04T22:11:56Z"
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
      time: "2027-01-04T22:11:56Z"
    name: etcd
    namespace: restore-no-quorum
    uid: f110612b-4fb6-4587-9a7e-d1ea1997ad4a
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
    creationTimestamp: "2027-01-04T22:11:56Z"
    labels:
      app.kubernetes.io/managed-by: etcd-controller
      cozy-etcd.io/lock: application
    name: etcd-lock.cozy-etcd.io
    namespace: restore-no-quorum
    uid: af8fe6fb-0961-4c92-a4a6-262a8a0783f4
  spec:
    acquireTime: "2027-01-04T22:11:56.724158Z"
    holderIdentity: RestoreJob/again/87033c7d-bb12-425e-b2d1-b4b65fabf13a
    leaseTransitions: 1
persistentvolumeclaims/restore-no-quorum/data-etcd-af900:
  apiVersion: v1
  kind: PersistentVolumeClaim
  metadata:
    creationTimestamp: "2027-01-04T22:11:56Z"
    finalizers:
    - kubernetes.io/pvc-protection
    labels:
      app.kubernetes.io/managed-by: etcd-operator
      etcd-operator.cozystack.io/cluster: etcd
    name: data-etcd-af900
    namespace: restore-no-quorum
    ownerReferences:
    - apiVersion: etcd-operator.cozystack.io/v1alpha2
      blockOwnerDeletion: true
      controller: true
      kind: EtcdMember
      name: etcd-af900
      uid: a1b7fdc7-1195-4909-a5c2-33ed251876f9
    uid: fb9d90b1-23e5-491d-a9e4-3daf5fcc5a74
  spec:
    accessModes:
    - ReadWriteOnce
    resources:
      requests:
        storage: 1Gi
    volumeMode: Filesystem
    volumeName: restore-no-quorum-data-etcd-af900
  status:
    phase: Pending
persistentvolumes/restore-no-quorum-data-etcd-af900:
  apiVersion: v1
  kind: PersistentVolume
  metadata:
    creationTimestamp: "2027-01-04T22:11:56Z"
    finalizers:
    - kubernetes.io/pv-protection
    name: restore-no-quorum-data-etcd-af900
    uid: 90d46894-69f2-4a24-8e55-77b7b7054008
  spec:
    accessModes:
    - ReadWriteOnce
    capacity:
      storage: 1Gi
    claimRef:
      kind: PersistentVolumeClaim
      name: data-etcd-af900
      namespace: restore-no-quorum
      uid: fb9d90b1-23e5-491d-a9e4-3daf5fcc5a74
    hostPath:
      path: /nowhere
      type: ""
    persistentVolumeReclaimPolicy: Delete
    volumeMode: Filesystem
  status:
    lastPhaseTransitionTime: "2027-01-04T22:11:56Z"
    phase: Pending
pods/restore-no-quorum/etcd-af900:
  apiVersion: v1
  kind: Pod
  metadata:
    creationTimestamp: "2027-01-04T22:11:56Z"
    generation: 1
    labels:
      app.kubernetes.io/managed-by: etcd-operator
      etcd-operator.cozystack.io/cluster: etcd
    name: etcd-af900
    namespace: restore-no-quorum
    ownerReferences:
    - apiVersion: etcd-operator.cozystack.io/v1alpha2
      blockOwnerDeletion: true
      controller: true
      kind: EtcdMember
      name: etcd-af900
      uid: a1b7fdc7-1195-4909-a5c2-33ed251876f9
    uid: d8f95c33-6485-4fd3-8a57-061c1772f57b
  spec:
    containers:
    - image: etcd
      name: etcd
  status:
    phase: Pending
    qosClass: BestEffort
secrets/cozy-etcd/restore-87033c7d-bb12-425e-b2d1-b4b65fabf13a:
  apiVersion: v1
  data:
    AWS_ACCESS_KEY_ID: YQ==
    AWS_SECRET_ACCESS_KEY: cA==
  kind: Secret
  metadata:
    annotations:
      cozy-etcd.io/restorejob: restore-no-quorum/again
    creationTimestamp: "2027-01-04T22:11:57Z"
    labels:
      cozy-etcd.io/namespace: restore-no-quorum
    name: restore-87033c7d-bb12-425e-b2d1-b4b65fabf13a
    namespace: cozy-etcd
    ownerReferences:
    - apiVersion: v1
      kind: ConfigMap
      name: restore-87033c7d-bb12-425e-b2d1-b4b65fabf13a
      uid: ee106f93-9b52-4877-a516-edf264de7c7d
    uid: d16c259e-5298-4ac9-9cc0-13c2cf0cf545
  type: Opaque
secrets/restore-no-quorum/creds:
  apiVersion: v1
  data:
    AWS_ACCESS_KEY_ID: YQ==
    AWS_SECRET_ACCESS_KEY: cA==
  kind: Secret
  metadata:
    creationTimestamp: "2027-01-04T22:11:56Z"
    name: creds
    namespace: restore-no-quorum
    uid: 72addc01-b758-45b2-a2c8-497fb88f9d02
  type: Opaque
