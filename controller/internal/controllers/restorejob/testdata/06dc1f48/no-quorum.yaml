backups.cozystack.io/backups/restore-no-quorum/good:
  apiVersion: backups.cozystack.io/v1alpha1
  kind: Backup
  metadata:
    creationTimestamp: "2027-01-08T10:16:37Z"
    generation: 1
    name: good
    namespace: restore-no-quorum
    uid: e209dc8d-3bff-4758-9a15-46505aae7b16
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
    takenAt: "2027-01-08T10:16:37Z"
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
      cozy-etcd.io/run-as-uid: 2d6b3a25-6d72-4906-a2bc-daa15ee3a569
    creationTimestamp: "2027-01-08T10:16:37Z"
    finalizers:
    - cozy-etcd.io/restore
    generation: 1
    labels:
      cozy-etcd.io/driver: etcd-controller
    name: again
    namespace: restore-no-quorum
    uid: 2d6b3a25-6d72-4906-a2bc-daa15ee3a569
  spec:
    backupRef:
      name: good
    options:
      restoreTimeoutSeconds: 900
  status:
    conditions:
    - lastTransitionTime: "2027-01-08T10:16:38Z"
      message: staging a copy of the snapshot
      observedGeneration: 1
      reason: Preparing
      status: "False"
      type: Ready
    - lastTransitionTime: "2027-01-08T10:16:38Z"
      message: staging a copy of the snapshot
      observedGeneration: 1
      reason: Preparing
      status: "True"
      type: Reconciling
    - lastTransitionTime: "2027-01-08T10:16:39Z"
      message: sha256 777284cac594d6a86f600face043f355a5801d8f0050dc4fb4c1d4d81133a3f9
        of the spec from LiveCluster, in checkpoint restore-2d6b3a25-6d72-4906-a2bc-daa15ee3a569
      observedGeneration: 1
      reason: Captured
      status: "True"
      type: Captured
    - lastTransitionTime: "2027-01-08T10:16:40Z"
      message: 0 keys to delete and 0 to create; see ConfigMap again-report
      observedGeneration: 1
      reason: Reported
      status: "True"
      type: Reported
    message: staging a copy of the snapshot
    phase: Running
    startedAt: "2027-01-08T10:16:38Z"
configmaps/cozy-etcd/restore-2d6b3a25-6d72-4906-a2bc-daa15ee3a569:
  apiVersion: v1
  binaryData:
    cluster.json.gz: H4sIAAAAAAAA/7STzW7bMBCE32XPlCI6gR3w1iT9O+TUNIcUPazFdUyYIhmSCuoYeveCkmzJrqsABXqUNOLsfJzdATr1SD4oa0AAxVJm1pHHaH1e2rdtiFhucmUvXjlqt8YZMNgoI0HAx1jKW12HSB4YVBRRYkQQO0BjbMSorAnpMX3K16SrPKwvPGnCQJnBinrH/u+zkuCwTDpPIVpPmbHZS219XUHDQOOSdGuBzuWbekneUKSQ5q3Q4DPJbLkFAV9IV8CgNYjW6o2K+UrXv0qZpMejTIgmh+kNPynSMoD48U9oV+3fD1uXbLqjHvnh/SNPWVdizHolTmh3n//Ce9ewKUEfcNe0sgHvSkwD7o6dxPuuZPBulcFR2VtLqVI61PdHucfjHfEM5F/V+CzrRnReahvxBssNGXmzjRT2swWDLqxtvLW1iQcInpxWJQ6qaD0+U3dWUG8Drtf9XXe2HR8Pom1UVloTvdW6XZauB10xPjint8AgqraFs2K2yAqeFdcPvBB8Li7nT9Cw/9imEDHWLZx8H7Ls1vrr3eGFNd0lHDh4Qrm9p2pJPvwZ+Wi+k8DfncRIwCDUS0/B1r5dqn6MCRCLJ2h+Mjhe13f3cl+k8zUaSnS+Qp1NCjcq0ZkK8WJxubji17MrBidF4kVRFA0D5+2zpxDuCKVWhr5RohpAzIuCwdAzzmBUsoqkqisQkIC1dQP+WaVgh77BZT7POYem+R0AAP//+/PUts8FAAA=
  data:
    record.json: |-
      {
        "formatVersion": 3,
        "job": {
          "namespace": "restore-no-quorum",
          "name": "again",
          "uid": "2d6b3a25-6d72-4906-a2bc-daa15ee3a569"
        },
        "application": "etcd",
        "createdAt": "2027-01-08T10:17:38Z",
        "beganAt": "2027-01-08T10:17:38.675999Z",
        "timeoutSeconds": 900,
        "backupUID": "e209dc8d-3bff-4758-9a15-46505aae7b16",
        "lineage": "6ca9a45b-2163-4996-9a23-adc2ad19b1d3",
        "previousLineage": "6ca9a45b-2163-4996-9a23-adc2ad19b1d3",
        "source": {
          "endpoint": "http://s3:9000",
          "bucket": "b",
          "key": "p/x.db",
          "region": "r",
          "forcePathStyle": true,
          "credentialsSecretName": "creds"
        },
        "revision": 900,
        "takenAt": "2027-01-08T10:16:37Z",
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
          "key": "p/x.prepared-2d6b3a25-6d72-4906-a2bc-daa15ee3a569.db",
          "bump": 1000100,
          "live": 1000,
          "revision": 1001000
        },
        "findings": {
          "databaseBytes": 0,
          "liveMember": "etcd-6ca90",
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
          "clusterUID": "6ca9a45b-2163-4996-9a23-adc2ad19b1d3",
          "skipped": "the live cluster has no quorum: 0 of 1 voters are ready, 1 are needed",
          "source": {
            "endpoint": "",
            "bucket": "",
            "key": "",
            "credentialsSecretName": ""
          }
        },
        "specFrom": "LiveCluster",
        "sha256": "777284cac594d6a86f600face043f355a5801d8f0050dc4fb4c1d4d81133a3f9",
        "oldUID": "6ca9a45b-2163-4996-9a23-adc2ad19b1d3",
        "oldClusterID": "6ca9a45b2163"
      }
  kind: ConfigMap
  metadata:
    annotations:
      cozy-etcd.io/application: restore-no-quorum/etcd
      cozy-etcd.io/restorejob: restore-no-quorum/again
    creationTimestamp: "2027-01-08T10:16:38Z"
    labels:
      cozy-etcd.io/namespace: restore-no-quorum
      cozy-etcd.io/record: restore
    name: restore-2d6b3a25-6d72-4906-a2bc-daa15ee3a569
    namespace: cozy-etcd
    uid: d7699e33-4af7-4502-8b65-318474ab81bb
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
        "writtenAt": "2027-01-08T10:17:39Z",
        "snapshot": {
          "takenAt": "2027-01-08T10:16:37Z",
          "etcdVersion": "3.6",
          "revision": 900,
          "keys": 7,
          "bytes": 0,
          "objectBytes": 20512
        },
        "live": {
          "member": "etcd-6ca90",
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
        "canKeepVolumes": true,
        "noSafetySnapshot": {
          "cause": "the live cluster has no quorum: 0 of 1 voters are ready, 1 are needed",
          "keptVolumes": 1,
          "keptSeconds": 259200
        }
      }
    report.txt: |
      Restore of restore-no-quorum/etcd from Backup good (RestoreJob again), written 2027-01-08 10:17:39 UTC
      Warning:   No safety snapshot is taken: the live cluster has no quorum: 0 of 1 voters are ready, 1 are needed. There is no rollback, but the restore keeps 1 old volume for 72h.
      Snapshot:  taken 2027-01-08 10:16:37 UTC, etcd 3.6, revision 900, 7 keys, 0 B of data, 20.0 KiB in S3
      Live:      member etcd-6ca90 is at revision 1000 with 0 keys
      Distance:  100 revisions
      Deletes:   0 keys
      Creates:   0 keys
      Updates:   not counted; every other key gets its restored value
      Control planes: none, because no DataStore points at this etcd
      Checks:    passed
        size: the snapshot's database uses 20.0 KiB; the cluster has a quota of 1.0 GiB and a volume of 1.0 GiB
        etcd version: 3.6 in the snapshot, 3.6.11 in the cluster
        etcd authentication: off in the snapshot, off in the cluster's spec.auth
      Downtime:  unknown, because no restore of this application has been measured
  kind: ConfigMap
  metadata:
    creationTimestamp: "2027-01-08T10:16:40Z"
    name: again-report
    namespace: restore-no-quorum
    ownerReferences:
    - apiVersion: backups.cozystack.io/v1alpha1
      blockOwnerDeletion: true
      controller: true
      kind: RestoreJob
      name: again
      uid: 2d6b3a25-6d72-4906-a2bc-daa15ee3a569
    uid: bdf33e5c-137c-43b4-8287-72a1739df67d
etcd-operator.cozystack.io/etcdclusters/restore-no-quorum/etcd:
  apiVersion: etcd-operator.cozystack.io/v1alpha2
  kind: EtcdCluster
  metadata:
    annotations:
      meta.helm.sh/release-name: etcd
      meta.helm.sh/release-namespace: restore-no-quorum
    creationTimestamp: "2027-01-08T10:16:36Z"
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
      time: "2027-01-08T10:16:36Z"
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
      time: "2027-01-08T10:16:37Z"
    name: etcd
    namespace: restore-no-quorum
    uid: 6ca9a45b-2163-4996-9a23-adc2ad19b1d3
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
    clusterID: 6ca9a45b2163
    conditions:
    - lastTransitionTime: "2027-01-08T10:16:37Z"
      message: operator message
      observedGeneration: 1
      reason: Reconciled
      status: "False"
      type: Progressing
    readyMembers: 1
etcd-operator.cozystack.io/etcdmembers/restore-no-quorum/etcd-6ca90:
  apiVersion: etcd-operator.cozystack.io/v1alpha2
  kind: EtcdMember
  metadata:
    creationTimestamp: "2027-01-08T10:16:37Z"
    generation: 1
    labels:
      app.kubernetes.io/managed-by: etcd-operator
      etcd-operator.cozystack.io/cluster: etcd
    name: etcd-6ca90
    namespace: restore-no-quorum
    ownerReferences:
    - apiVersion: etcd-operator.cozystack.io/v1alpha2
      blockOwnerDeletion: true
      controller: true
      kind: EtcdCluster
      name: etcd
      uid: 6ca9a45b-2163-4996-9a23-adc2ad19b1d3
    uid: 13af833e-d5ba-47c4-84c1-8e62d003e1cf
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
    - lastTransitionTime: "2027-01-08T10:16:37Z"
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
    creationTimestamp: "2027-01-08T10:16:36Z"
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
      time: "2027-01-08T10:16:36Z"
    name: etcd
    namespace: restore-no-quorum
    uid: 4daf93c5-a755-4bba-867c-a598357611aa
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
    creationTimestamp: "2027-01-08T10:16:38Z"
    labels:
      app.kubernetes.io/managed-by: etcd-controller
      cozy-etcd.io/lock: application
    name: etcd-lock.cozy-etcd.io
    namespace: restore-no-quorum
    uid: 8f2976bd-83ff-4f10-ae0e-74c417f7549a
  spec:
    acquireTime: "2027-01-08T10:16:38.290535Z"
    holderIdentity: RestoreJob/again/2d6b3a25-6d72-4906-a2bc-daa15ee3a569
    leaseTransitions: 1
persistentvolumeclaims/restore-no-quorum/data-etcd-6ca90:
  apiVersion: v1
  kind: PersistentVolumeClaim
  metadata:
    creationTimestamp: "2027-01-08T10:16:37Z"
    finalizers:
    - kubernetes.io/pvc-protection
    labels:
      app.kubernetes.io/managed-by: etcd-operator
      etcd-operator.cozystack.io/cluster: etcd
    name: data-etcd-6ca90
    namespace: restore-no-quorum
    ownerReferences:
    - apiVersion: etcd-operator.cozystack.io/v1alpha2
      blockOwnerDeletion: true
      controller: true
      kind: EtcdMember
      name: etcd-6ca90
      uid: 13af833e-d5ba-47c4-84c1-8e62d003e1cf
    uid: 5b01f991-3f85-4561-8bda-82245e5bc343
  spec:
    accessModes:
    - ReadWriteOnce
    resources:
      requests:
        storage: 1Gi
    volumeMode: Filesystem
    volumeName: restore-no-quorum-data-etcd-6ca90
  status:
    phase: Pending
persistentvolumes/restore-no-quorum-data-etcd-6ca90:
  apiVersion: v1
  kind: PersistentVolume
  metadata:
    creationTimestamp: "2027-01-08T10:16:37Z"
    finalizers:
    - kubernetes.io/pv-protection
    name: restore-no-quorum-data-etcd-6ca90
    uid: eaf56391-f63e-4d75-83e6-13ae6e84d91c
  spec:
    accessModes:
    - ReadWriteOnce
    capacity:
      storage: 1Gi
    claimRef:
      kind: PersistentVolumeClaim
      name: data-etcd-6ca90
      namespace: restore-no-quorum
      uid: 5b01f991-3f85-4561-8bda-82245e5bc343
    hostPath:
      path: /nowhere
      type: ""
    persistentVolumeReclaimPolicy: Delete
    volumeMode: Filesystem
  status:
    lastPhaseTransitionTime: "2027-01-08T10:16:37Z"
    phase: Pending
pods/restore-no-quorum/etcd-6ca90:
  apiVersion: v1
  kind: Pod
  metadata:
    creationTimestamp: "2027-01-08T10:16:37Z"
    generation: 1
    labels:
      app.kubernetes.io/managed-by: etcd-operator
      etcd-operator.cozystack.io/cluster: etcd
    name: etcd-6ca90
    namespace: restore-no-quorum
    ownerReferences:
    - apiVersion: etcd-operator.cozystack.io/v1alpha2
      blockOwnerDeletion: true
      controller: true
      kind: EtcdMember
      name: etcd-6ca90
      uid: 13af833e-d5ba-47c4-84c1-8e62d003e1cf
    uid: 837ab4ec-619f-4b50-b722-e594ba5e6e0f
  spec:
    containers:
    - image: etcd
      name: etcd
  status:
    phase: Pending
    qosClass: BestEffort
secrets/cozy-etcd/restore-2d6b3a25-6d72-4906-a2bc-daa15ee3a569:
  apiVersion: v1
  data:
    AWS_ACCESS_KEY_ID: YQ==
    AWS_SECRET_ACCESS_KEY: cA==
  kind: Secret
  metadata:
    annotations:
      cozy-etcd.io/restorejob: restore-no-quorum/again
    creationTimestamp: "2027-01-08T10:16:41Z"
    labels:
      cozy-etcd.io/namespace: restore-no-quorum
    name: restore-2d6b3a25-6d72-4906-a2bc-daa15ee3a569
    namespace: cozy-etcd
    ownerReferences:
    - apiVersion: v1
      kind: ConfigMap
      name: restore-2d6b3a25-6d72-4906-a2bc-daa15ee3a569
      uid: d7699e33-4af7-4502-8b65-318474ab81bb
    uid: 22d760e9-c38b-4004-9960-259da2462f09
  type: Opaque
secrets/restore-no-quorum/creds:
  apiVersion: v1
  data:
    AWS_ACCESS_KEY_ID: YQ==
    AWS_SECRET_ACCESS_KEY: cA==
  kind: Secret
  metadata:
    creationTimestamp: "2027-01-08T10:16:36Z"
    name: creds
    namespace: restore-no-quorum
    uid: c04d2391-9609-4144-a8a2-bd27c1d7c38a
  type: Opaque
