backups.cozystack.io/backups/restore-rollback/again:
  apiVersion: backups.cozystack.io/v1alpha1
  kind: Backup
  metadata:
    creationTimestamp: "2027-01-09T17:40:35Z"
    generation: 1
    labels:
      cozy-etcd.io/application: etcd
      cozy-etcd.io/driver: etcd-controller
      cozy-etcd.io/proof: Pending
      cozy-etcd.io/restorejob: again
    name: again
    namespace: restore-rollback
    uid: 0818c574-e415-4c5a-b4d9-ac21e6c63ab6
  spec:
    applicationRef:
      apiGroup: apps.cozystack.io
      kind: Etcd
      name: etcd
    driverMetadata:
      cozy-etcd.io/cluster-id: b795911c59ca
      cozy-etcd.io/cluster-spec: '{"additionalMetadata":{"labels":{"cozystack.io/service":"etcd"}},"options":{"quotaBackendBytes":1073741824,"snapshotCount":10000},"progressDeadlineSeconds":600,"replicas":1,"storage":{"medium":"","size":"1Gi"},"version":"3.6.11"}'
      cozy-etcd.io/cluster-uid: b795911c-59ca-416b-834f-15801af0cdf1
      cozy-etcd.io/control-planes: '[]'
      cozy-etcd.io/etcd-version: 3.6.11
      cozy-etcd.io/lineage: b795911c-59ca-416b-834f-15801af0cdf1
      cozy-etcd.io/revision: "1000"
      cozy-etcd.io/safety-for: again
      etcd.aenix.io/backup-name: again-e1c75f4d
      etcd.aenix.io/bucket: b
      etcd.aenix.io/credentials-secret-name: creds
      etcd.aenix.io/endpoint: http://s3:9000
      etcd.aenix.io/force-path-style: "true"
      etcd.aenix.io/key: p/
      etcd.aenix.io/region: r
    strategyRef:
      apiGroup: strategy.backups.cozystack.io
      kind: Etcd
      name: s3
    takenAt: "2027-01-09T17:40:34Z"
  status:
    artifact:
      checksum: sha256:5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a
      sizeBytes: 20512
      uri: s3://b/p/again-e1c75f4d.db
    conditions:
    - lastTransitionTime: "2027-01-09T17:40:34Z"
      message: s3://b/p/again-e1c75f4d.db, 20512 bytes, sha256:5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a
      reason: SnapshotStored
      status: "True"
      type: Ready
    phase: Ready
    underlyingResources:
      apiVersion: backups.cozystack.io/v1alpha1
      destination:
        s3:
          bucket: b
          credentialsSecretRef:
            name: creds
          endpoint: http://s3:9000
          forcePathStyle: true
          key: p/
          region: r
      kind: EtcdBackupSnapshot
backups.cozystack.io/backups/restore-rollback/good:
  apiVersion: backups.cozystack.io/v1alpha1
  kind: Backup
  metadata:
    creationTimestamp: "2027-01-09T17:40:28Z"
    generation: 1
    name: good
    namespace: restore-rollback
    uid: 5243a59a-deb2-4573-99f0-c23a56d8f891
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
    takenAt: "2027-01-09T17:40:28Z"
  status:
    artifact:
      sizeBytes: 1
      uri: s3://b/p/x.db
    phase: Ready
backups.cozystack.io/restorejobs/restore-rollback/again:
  apiVersion: backups.cozystack.io/v1alpha1
  kind: RestoreJob
  metadata:
    annotations:
      cozy-etcd.io/run-as-uid: e1c75f4d-1143-4579-97b5-dd62efa5c902
    creationTimestamp: "2027-01-09T17:40:28Z"
    finalizers:
    - cozy-etcd.io/restore
    generation: 1
    labels:
      cozy-etcd.io/driver: etcd-controller
    name: again
    namespace: restore-rollback
    uid: e1c75f4d-1143-4579-97b5-dd62efa5c902
  spec:
    backupRef:
      name: good
    options:
      restoreTimeoutSeconds: 900
  status:
    conditions:
    - lastTransitionTime: "2027-01-09T17:40:29Z"
      message: 'the restored cluster has failed: staging Backup "again" for the rollback'
      observedGeneration: 1
      reason: RollingBack
      status: "False"
      type: Ready
    - lastTransitionTime: "2027-01-09T17:40:29Z"
      message: 'the restored cluster has failed: staging Backup "again" for the rollback'
      observedGeneration: 1
      reason: RollingBack
      status: "True"
      type: Reconciling
    - lastTransitionTime: "2027-01-09T17:40:29Z"
      message: sha256 25b974f6d03ef91522280c74bb954f32c9058046e1bba5118a70e649df0ccada
        of the spec from LiveCluster, in checkpoint restore-e1c75f4d-1143-4579-97b5-dd62efa5c902
      observedGeneration: 1
      reason: Captured
      status: "True"
      type: Captured
    - lastTransitionTime: "2027-01-09T17:40:31Z"
      message: 0 keys to delete and 0 to create; see ConfigMap again-report
      observedGeneration: 1
      reason: Reported
      status: "True"
      type: Reported
    - lastTransitionTime: "2027-01-09T17:40:35Z"
      message: Backup "again" holds the state before the restore
      observedGeneration: 1
      reason: SafetySnapshotStored
      status: "True"
      type: SafetyCopied
    - lastTransitionTime: "2027-01-09T17:40:35Z"
      message: HelmRelease "etcd" is suspended by this restore
      observedGeneration: 1
      reason: Suspended
      status: "True"
      type: Suspended
    - lastTransitionTime: "2027-01-09T17:40:37Z"
      message: only this restore can create the EtcdCluster, by Lease etcd-lock.cozy-etcd.io
      observedGeneration: 1
      reason: Fenced
      status: "True"
      type: Fenced
    - lastTransitionTime: "2027-01-09T17:40:38Z"
      message: nothing is left of the previous cluster b795911c-59ca-416b-834f-15801af0cdf1
      observedGeneration: 1
      reason: FormerClusterGone
      status: "True"
      type: Deleted
    - lastTransitionTime: "2027-01-09T17:40:38Z"
      message: 0 of 1 members are ready, 0 of them voters, and no cluster ID is known
      observedGeneration: 1
      reason: WaitingForMembers
      status: "False"
      type: Whole
    message: 'the restored cluster has failed: staging Backup "again" for the rollback'
    phase: Running
    startedAt: "2027-01-09T17:40:29Z"
configmaps/cozy-etcd/restore-e1c75f4d-1143-4579-97b5-dd62efa5c902:
  apiVersion: v1
  binaryData:
    cluster.json.gz: H4sIAAAAAAAA/7SUzW7bOhCF32XWlCI6QZzL3U3Sv0VWTbNI0cWYHMeEKZIlqaCOoXcvKNmWnDoKUKBLycczc858oy2g1w8UonYWBFCSqnCeAiYXSuleNjGhXJfanT1zNH6FM2Cw1laBgA9JqhvTxEQBGNSUUGFCEFtAa13CpJ2N+TH/VK7I1GVcnQUyhJEKizXtOgJ7WxI9yqwLFJMLVARnzALlGloGBhdkug7ofbluFhQsJYp53BotPpEqFhsQ8JlMDQy6+sk5s9apXJrml1RZejzJhGhqll2/j5qMiiC+/1Wwy+7f9xufu/SlHvjh/QPPVpdinPRSvMp6Kd6MEsS2ZVOCnb9t28mGdJdiOt++7GS670qG3p0yepK71krp7A7N3ZHv8XhHeUYKz3pcy/lROj8bl/Aa5Zqsut4kivvZokUfVy7duMamQwiBvNESB1VyAZ9y8fygX4a4nve77tv2+QQQHXWFdDZlXLpT6TnoL+5/780GGCTdQTirZvOi4kX13z2fi4tKzOaP0LJ/SFNMmJrsD8q9Sdkf9Zfbwwtn+yUccgiEanNH9YJC/NPy0XyvDH/zChMBg9gsAkXXhLwr2I0xEcTVI7Q/GBxf63tnuefoNEUDQ6cJ6rvkdY4YOkEQr+bn8wt+Nbtg8IojXlVV1TLwwT0FivGWUBlt6StJZ/OX4rKqGAyYcQYjxmpSuqlBQM6row34J52NHXCD8/Ky5Bza9vcA2iXH5swFAAA=
  data:
    record.json: |-
      {
        "formatVersion": 3,
        "job": {
          "namespace": "restore-rollback",
          "name": "again",
          "uid": "e1c75f4d-1143-4579-97b5-dd62efa5c902"
        },
        "application": "etcd",
        "createdAt": "2027-01-09T17:40:29Z",
        "beganAt": "2027-01-09T17:40:29.267592Z",
        "timeoutSeconds": 900,
        "guards": {
          "neighbors": true,
          "isolation": true,
          "sharedKey": true
        },
        "backupUID": "5243a59a-deb2-4573-99f0-c23a56d8f891",
        "lineage": "b795911c-59ca-416b-834f-15801af0cdf1",
        "previousLineage": "b795911c-59ca-416b-834f-15801af0cdf1",
        "source": {
          "endpoint": "http://s3:9000",
          "bucket": "b",
          "key": "p/x.db",
          "region": "r",
          "forcePathStyle": true,
          "credentialsSecretName": "creds"
        },
        "revision": 900,
        "takenAt": "2027-01-09T17:40:28Z",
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
          "key": "p/x.prepared-e1c75f4d-1143-4579-97b5-dd62efa5c902.db",
          "bump": 1000100,
          "live": 1000,
          "revision": 1001000
        },
        "findings": {
          "databaseBytes": 0,
          "liveMember": "etcd-b7950",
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
          "clusterUID": "b795911c-59ca-416b-834f-15801af0cdf1",
          "snapshot": "again-e1c75f4d",
          "backup": "again",
          "source": {
            "endpoint": "http://s3:9000",
            "bucket": "b",
            "key": "p/again-e1c75f4d.db",
            "region": "r",
            "forcePathStyle": true,
            "credentialsSecretName": "creds",
            "sizeBytes": 20512,
            "checksum": "sha256:5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a"
          },
          "strategy": "s3",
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
            "key": "p/again-e1c75f4d.prepared-e1c75f4d-1143-4579-97b5-dd62efa5c902.db",
            "bump": 1001000100,
            "revision": 1001001000
          },
          "readyAt": "2027-01-09T17:40:35Z",
          "takenAt": "2027-01-09T17:40:34Z",
          "completedAt": "2027-01-09T17:40:34Z"
        },
        "ran": {
          "version": "3.6.11"
        },
        "rollback": {
          "at": "2027-01-09T17:40:38Z",
          "failedUID": "5dcf9453-27ea-4e0c-984b-a4fe3926ed48",
          "cause": "the operator permanently gave up on the first member: operator message"
        },
        "specFrom": "LiveCluster",
        "sha256": "25b974f6d03ef91522280c74bb954f32c9058046e1bba5118a70e649df0ccada",
        "oldUID": "b795911c-59ca-416b-834f-15801af0cdf1",
        "oldClusterID": "b795911c59ca",
        "release": {
          "name": "etcd",
          "uid": "b254f650-2cda-416b-9a2c-7ad8a006da39"
        },
        "steps": {
          "Delete": "2027-01-09T17:40:37Z",
          "Rollback": "2027-01-09T17:40:38Z",
          "Suspend": "2027-01-09T17:40:35Z"
        }
      }
  kind: ConfigMap
  metadata:
    annotations:
      cozy-etcd.io/application: restore-rollback/etcd
      cozy-etcd.io/restorejob: restore-rollback/again
    creationTimestamp: "2027-01-09T17:40:29Z"
    labels:
      cozy-etcd.io/namespace: restore-rollback
      cozy-etcd.io/record: restore
    name: restore-e1c75f4d-1143-4579-97b5-dd62efa5c902
    namespace: cozy-etcd
    uid: 3cba5777-4af9-410a-95e4-579ef2c9e952
configmaps/restore-rollback/again-report:
  apiVersion: v1
  data:
    report.json: |
      {
        "formatVersion": 1,
        "namespace": "restore-rollback",
        "restoreJob": "again",
        "application": "etcd",
        "backup": "good",
        "dryRun": false,
        "writtenAt": "2027-01-09T17:40:30Z",
        "snapshot": {
          "takenAt": "2027-01-09T17:40:28Z",
          "etcdVersion": "3.6",
          "revision": 900,
          "keys": 7,
          "bytes": 0,
          "objectBytes": 20512
        },
        "live": {
          "member": "etcd-b7950",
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
        "canKeepVolumes": true
      }
    report.txt: |
      Restore of restore-rollback/etcd from Backup good (RestoreJob again), written 2027-01-09 17:40:30 UTC
      Snapshot:  taken 2027-01-09 17:40:28 UTC, etcd 3.6, revision 900, 7 keys, 0 B of data, 20.0 KiB in S3
      Live:      member etcd-b7950 is at revision 1000 with 0 keys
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
    creationTimestamp: "2027-01-09T17:40:31Z"
    name: again-report
    namespace: restore-rollback
    ownerReferences:
    - apiVersion: backups.cozystack.io/v1alpha1
      blockOwnerDeletion: true
      controller: true
      kind: RestoreJob
      name: again
      uid: e1c75f4d-1143-4579-97b5-dd62efa5c902
    uid: 673cead1-f846-4439-b36f-e582317a257f
etcd-operator.cozystack.io/etcdclusters/restore-rollback/etcd:
  apiVersion: etcd-operator.cozystack.io/v1alpha2
  kind: EtcdCluster
  metadata:
    annotations:
      cozy-etcd.io/restored-by: e1c75f4d-1143-4579-97b5-dd62efa5c902
      cozy-etcd.io/restored-lineage: '{"lineage":"b795911c-59ca-416b-834f-15801af0cdf1","snapshot":"p/x.prepared-e1c75f4d-1143-4579-97b5-dd62efa5c902.db","revision":1001000}'
      meta.helm.sh/release-name: etcd
      meta.helm.sh/release-namespace: restore-rollback
    creationTimestamp: "2027-01-09T17:40:37Z"
    generation: 1
    labels:
      app.kubernetes.io/managed-by: Helm
      helm.toolkit.fluxcd.io/name: etcd
      helm.toolkit.fluxcd.io/namespace: restore-rollback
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
      time: "2027-01-09T17:40:27Z"
    - apiVersion: etcd-operator.cozystack.io/v1alpha2
      fieldsType: FieldsV1
      fieldsV1:
        f:metadata:
          f:annotations:
            f:cozy-etcd.io/restored-by: {}
            f:cozy-etcd.io/restored-lineage: {}
        f:spec:
          f:bootstrap:
            .: {}
            f:restore:
              .: {}
              f:source:
                .: {}
                f:s3:
                  .: {}
                  f:bucket: {}
                  f:credentialsSecretRef: {}
                  f:endpoint: {}
                  f:forcePathStyle: {}
                  f:key: {}
                  f:region: {}
          f:progressDeadlineSeconds: {}
      manager: cozy-etcd-restore
      operation: Update
      time: "2027-01-09T17:40:37Z"
    - apiVersion: etcd-operator.cozystack.io/v1alpha2
      fieldsType: FieldsV1
      fieldsV1:
        f:status:
          .: {}
          f:conditions: {}
      manager: etcd-operator
      operation: Update
      subresource: status
      time: "2027-01-09T17:40:38Z"
    name: etcd
    namespace: restore-rollback
    uid: 5dcf9453-27ea-4e0c-984b-a4fe3926ed48
  spec:
    additionalMetadata:
      labels:
        cozystack.io/service: etcd
    bootstrap:
      restore:
        source:
          s3:
            bucket: b
            credentialsSecretRef:
              name: creds
            endpoint: http://s3:9000
            forcePathStyle: true
            key: p/x.prepared-e1c75f4d-1143-4579-97b5-dd62efa5c902.db
            region: r
    options:
      quotaBackendBytes: 1073741824
      snapshotCount: 10000
    progressDeadlineSeconds: 900
    replicas: 1
    storage:
      medium: ""
      size: 1Gi
    version: 3.6.11
  status:
    conditions:
    - lastTransitionTime: "2027-01-09T17:40:38Z"
      message: operator message
      observedGeneration: 1
      reason: BootstrapFailed
      status: "False"
      type: Available
etcd-operator.cozystack.io/etcdmembers/restore-rollback/etcd-5dcf0:
  apiVersion: etcd-operator.cozystack.io/v1alpha2
  kind: EtcdMember
  metadata:
    creationTimestamp: "2027-01-09T17:40:38Z"
    generation: 1
    labels:
      app.kubernetes.io/managed-by: etcd-operator
      etcd-operator.cozystack.io/cluster: etcd
    name: etcd-5dcf0
    namespace: restore-rollback
    ownerReferences:
    - apiVersion: etcd-operator.cozystack.io/v1alpha2
      blockOwnerDeletion: true
      controller: true
      kind: EtcdCluster
      name: etcd
      uid: 5dcf9453-27ea-4e0c-984b-a4fe3926ed48
    uid: c96262f2-af24-4751-ac9d-d93329e4ad83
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
etcd-operator.cozystack.io/etcdsnapshots/restore-rollback/again-e1c75f4d:
  apiVersion: etcd-operator.cozystack.io/v1alpha2
  kind: EtcdSnapshot
  metadata:
    annotations:
      cozy-etcd.io/cluster-id: b795911c59ca
      cozy-etcd.io/cluster-spec: '{"additionalMetadata":{"labels":{"cozystack.io/service":"etcd"}},"options":{"quotaBackendBytes":1073741824,"snapshotCount":10000},"progressDeadlineSeconds":600,"replicas":1,"storage":{"medium":"","size":"1Gi"},"version":"3.6.11"}'
      cozy-etcd.io/cluster-uid: b795911c-59ca-416b-834f-15801af0cdf1
      cozy-etcd.io/control-planes: '[]'
      cozy-etcd.io/etcd-version: 3.6.11
      cozy-etcd.io/lineage: b795911c-59ca-416b-834f-15801af0cdf1
      cozy-etcd.io/parameters: "null"
      cozy-etcd.io/revision: "1000"
      cozy-etcd.io/safety-for: again
      cozy-etcd.io/strategy: s3
    creationTimestamp: "2027-01-09T17:40:34Z"
    generation: 1
    labels:
      cozy-etcd.io/driver: etcd-controller
      cozy-etcd.io/restorejob: again
    name: again-e1c75f4d
    namespace: restore-rollback
    ownerReferences:
    - apiVersion: backups.cozystack.io/v1alpha1
      blockOwnerDeletion: true
      controller: true
      kind: RestoreJob
      name: again
      uid: e1c75f4d-1143-4579-97b5-dd62efa5c902
    uid: 5669dcc5-6f31-4538-9b19-518de4e39c1e
  spec:
    clusterRef:
      name: etcd
    destination:
      s3:
        bucket: b
        credentialsSecretRef:
          name: creds
        endpoint: http://s3:9000
        forcePathStyle: true
        key: p/
        region: r
  status:
    artifact:
      checksum: sha256:5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a
      sizeBytes: 20512
      uri: s3://b/p/again-e1c75f4d.db
    conditions:
    - lastTransitionTime: "2027-01-09T17:40:34Z"
      message: operator message
      reason: SnapshotStored
      status: "True"
      type: Ready
    phase: Complete
helm.toolkit.fluxcd.io/helmreleases/restore-rollback/etcd:
  apiVersion: helm.toolkit.fluxcd.io/v2
  kind: HelmRelease
  metadata:
    annotations:
      cozy-etcd.io/suspended-by: e1c75f4d-1143-4579-97b5-dd62efa5c902
    creationTimestamp: "2027-01-09T17:40:27Z"
    finalizers:
    - tests/helm
    - cozy-etcd.io/restore
    generation: 2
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
      time: "2027-01-09T17:40:27Z"
    - apiVersion: helm.toolkit.fluxcd.io/v2
      fieldsType: FieldsV1
      fieldsV1:
        f:metadata:
          f:annotations:
            .: {}
            f:cozy-etcd.io/suspended-by: {}
          f:finalizers:
            v:"cozy-etcd.io/restore": {}
        f:spec:
          f:suspend: {}
      manager: cozy-etcd-restore
      operation: Update
      time: "2027-01-09T17:40:35Z"
    - apiVersion: helm.toolkit.fluxcd.io/v2
      fieldsType: FieldsV1
      fieldsV1:
        f:status:
          f:observedGeneration: {}
      manager: restorejob.test
      operation: Update
      subresource: status
      time: "2027-01-09T17:40:35Z"
    name: etcd
    namespace: restore-rollback
    uid: b254f650-2cda-416b-9a2c-7ad8a006da39
  spec:
    chartRef:
      kind: OCIRepository
      name: etcd
    interval: 1m0s
    suspend: true
  status:
    observedGeneration: 2
leases/restore-rollback/etcd-lock.cozy-etcd.io:
  apiVersion: coordination.k8s.io/v1
  kind: Lease
  metadata:
    annotations:
      cozy-etcd.io/application: etcd
      cozy-etcd.io/fence-helmrelease: etcd/b254f650-2cda-416b-9a2c-7ad8a006da39
      cozy-etcd.io/fence-restorejob: again
      cozy-etcd.io/fence-source: http://s3:9000/b/p/x.prepared-e1c75f4d-1143-4579-97b5-dd62efa5c902.db
    creationTimestamp: "2027-01-09T17:40:29Z"
    labels:
      app.kubernetes.io/managed-by: etcd-controller
      cozy-etcd.io/fence: "on"
      cozy-etcd.io/lock: application
    name: etcd-lock.cozy-etcd.io
    namespace: restore-rollback
    uid: 2190880c-af34-489e-9481-6eff849beabe
  spec:
    acquireTime: "2027-01-09T17:40:29.045189Z"
    holderIdentity: RestoreJob/again/e1c75f4d-1143-4579-97b5-dd62efa5c902
    leaseTransitions: 1
    renewTime: "2027-01-09T17:40:36.187181Z"
persistentvolumeclaims/restore-rollback/data-etcd-5dcf0:
  apiVersion: v1
  kind: PersistentVolumeClaim
  metadata:
    creationTimestamp: "2027-01-09T17:40:38Z"
    finalizers:
    - kubernetes.io/pvc-protection
    labels:
      app.kubernetes.io/managed-by: etcd-operator
      etcd-operator.cozystack.io/cluster: etcd
    name: data-etcd-5dcf0
    namespace: restore-rollback
    ownerReferences:
    - apiVersion: etcd-operator.cozystack.io/v1alpha2
      blockOwnerDeletion: true
      controller: true
      kind: EtcdMember
      name: etcd-5dcf0
      uid: c96262f2-af24-4751-ac9d-d93329e4ad83
    uid: 9556be48-067e-485f-889c-a026ade9d759
  spec:
    accessModes:
    - ReadWriteOnce
    resources:
      requests:
        storage: 1Gi
    volumeMode: Filesystem
  status:
    phase: Pending
pods/restore-rollback/etcd-5dcf0:
  apiVersion: v1
  kind: Pod
  metadata:
    creationTimestamp: "2027-01-09T17:40:38Z"
    generation: 1
    labels:
      app.kubernetes.io/managed-by: etcd-operator
      etcd-operator.cozystack.io/cluster: etcd
    name: etcd-5dcf0
    namespace: restore-rollback
    ownerReferences:
    - apiVersion: etcd-operator.cozystack.io/v1alpha2
      blockOwnerDeletion: true
      controller: true
      kind: EtcdMember
      name: etcd-5dcf0
      uid: c96262f2-af24-4751-ac9d-d93329e4ad83
    uid: 199dd731-aeb3-4f24-aa49-169c1ad55a0a
  spec:
    containers:
    - image: etcd
      name: etcd
  status:
    phase: Pending
    qosClass: Burstable
secrets/cozy-etcd/restore-e1c75f4d-1143-4579-97b5-dd62efa5c902:
  apiVersion: v1
  data:
    AWS_ACCESS_KEY_ID: YQ==
    AWS_SECRET_ACCESS_KEY: cA==
  kind: Secret
  metadata:
    annotations:
      cozy-etcd.io/restorejob: restore-rollback/again
    creationTimestamp: "2027-01-09T17:40:33Z"
    labels:
      cozy-etcd.io/namespace: restore-rollback
    name: restore-e1c75f4d-1143-4579-97b5-dd62efa5c902
    namespace: cozy-etcd
    ownerReferences:
    - apiVersion: v1
      kind: ConfigMap
      name: restore-e1c75f4d-1143-4579-97b5-dd62efa5c902
      uid: 3cba5777-4af9-410a-95e4-579ef2c9e952
    uid: af6b5063-1c81-4916-a140-a6c266d645ff
  type: Opaque
secrets/restore-rollback/creds:
  apiVersion: v1
  data:
    AWS_ACCESS_KEY_ID: YQ==
    AWS_SECRET_ACCESS_KEY: cA==
  kind: Secret
  metadata:
    creationTimestamp: "2027-01-09T17:40:27Z"
    name: creds
    namespace: restore-rollback
    uid: cbe709d4-b57a-4341-b23a-6033bfb10e76
  type: Opaque
