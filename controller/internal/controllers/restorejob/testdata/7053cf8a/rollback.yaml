backups.cozystack.io/backups/restore-rollback/again:
  apiVersion: backups.cozystack.io/v1alpha1
  kind: Backup
  metadata:
    creationTimestamp: "2027-01-04T22:11:57Z"
    generation: 1
    labels:
      cozy-etcd.io/application: etcd
      cozy-etcd.io/driver: etcd-controller
      cozy-etcd.io/proof: Pending
      cozy-etcd.io/restorejob: again
    name: again
    namespace: restore-rollback
    uid: 59e1ecc6-5af2-43b6-884f-37b3263955fc
  spec:
    applicationRef:
      apiGroup: apps.cozystack.io
      kind: Etcd
      name: etcd
    driverMetadata:
      cozy-etcd.io/cluster-id: 32e344c9808
      cozy-etcd.io/cluster-spec: '{"additionalMetadata":{"labels":{"cozystack.io/service":"etcd"}},"options":{"quotaBackendBytes":1073741824,"snapshotCount":10000},"progressDeadlineSeconds":600,"replicas":1,"storage":{"medium":"","size":"1Gi"},"version":"3.6.11"}'
      cozy-etcd.io/cluster-uid: 032e344c-9808-48c7-8cc7-6ed272803aeb
      cozy-etcd.io/control-planes: '[]'
      cozy-etcd.io/etcd-version: 3.6.11
      cozy-etcd.io/lineage: 032e344c-9808-48c7-8cc7-6ed272803aeb
      cozy-etcd.io/revision: "1000"
      cozy-etcd.io/safety-for: again
      etcd.aenix.io/backup-name: again-1cca0612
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
    takenAt: "2027-01-04T22:11:57Z"
  status:
    artifact:
      checksum: sha256:5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a
      sizeBytes: 20512
      uri: s3://b/p/again-1cca0612.db
    conditions:
    - lastTransitionTime: "2027-01-04T22:11:57Z"
      message: s3://b/p/again-1cca0612.db, 20512 bytes, sha256:5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a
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
    creationTimestamp: "2027-01-04T22:11:56Z"
    generation: 1
    name: good
    namespace: restore-rollback
    uid: 4827e26b-6a24-4f91-97a7-490f32704602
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
backups.cozystack.io/restorejobs/restore-rollback/again:
  apiVersion: backups.cozystack.io/v1alpha1
  kind: RestoreJob
  metadata:
    annotations:
      cozy-etcd.io/run-as-uid: 1cca0612-809c-451b-9043-776ddf532328
    creationTimestamp: "2027-01-04T22:11:56Z"
    finalizers:
    - cozy-etcd.io/restore
    generation: 1
    labels:
      cozy-etcd.io/driver: etcd-controller
    name: again
    namespace: restore-rollback
    uid: 1cca0612-809c-451b-9043-776ddf532328
  spec:
    backupRef:
      name: good
    options:
      restoreTimeoutSeconds: 900
  status:
    conditions:
    - lastTransitionTime: "2027-01-04T22:11:56Z"
      message: 'the operator permanently gave up on the first member: operator message:
        rolling back to Backup "again", the state before the restore'
      observedGeneration: 1
      reason: RollingBack
      status: "False"
      type: Ready
    - lastTransitionTime: "2027-01-04T22:11:56Z"
      message: 'the operator permanently gave up on the first member: operator message:
        rolling back to Backup "again", the state before the restore'
      observedGeneration: 1
      reason: RollingBack
      status: "True"
      type: Reconciling
    - lastTransitionTime: "2027-01-04T22:11:56Z"
      message: sha256 73100c4bf2ccdc73b057106ce93df967e3896c638ec7c1d9f39c6d1d0b870789
        of the spec from LiveCluster, in checkpoint restore-1cca0612-809c-451b-9043-776ddf532328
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
    - lastTransitionTime: "2027-01-04T22:11:57Z"
      message: Backup "again" holds the state before the restore
      observedGeneration: 1
      reason: SafetySnapshotStored
      status: "True"
      type: SafetyCopied
    - lastTransitionTime: "2027-01-04T22:11:57Z"
      message: HelmRelease "etcd" is suspended by this restore
      observedGeneration: 1
      reason: Suspended
      status: "True"
      type: Suspended
    - lastTransitionTime: "2027-01-04T22:11:58Z"
      message: only this restore can create the EtcdCluster, by Lease etcd-lock.cozy-etcd.io
      observedGeneration: 1
      reason: Fenced
      status: "True"
      type: Fenced
    - lastTransitionTime: "2027-01-04T22:11:58Z"
      message: nothing is left of the previous cluster 032e344c-9808-48c7-8cc7-6ed272803aeb
      observedGeneration: 1
      reason: FormerClusterGone
      status: "True"
      type: Deleted
    - lastTransitionTime: "2027-01-04T22:11:58Z"
      message: 'the operator permanently gave up on the first member: operator message'
      observedGeneration: 1
      reason: RollingBack
      status: "False"
      type: Whole
    - lastTransitionTime: "2027-01-04T22:11:59Z"
      message: 'the operator permanently gave up on the first member: operator message'
      observedGeneration: 1
      reason: RollingBack
      status: "False"
      type: RolledBack
    - lastTransitionTime: "2027-01-04T22:11:59Z"
      message: 'the operator permanently gave up on the first member: operator message'
      observedGeneration: 1
      reason: RollingBack
      status: "False"
      type: Serving
    message: 'the operator permanently gave up on the first member: operator message:
      rolling back to Backup "again", the state before the restore'
    phase: Running
    startedAt: "2027-01-04T22:11:56Z"
configmaps/cozy-etcd/restore-1cca0612-809c-451b-9043-776ddf532328:
  apiVersion: v1
  binaryData:
    cluster.json.gz: H4sIAAAAAAAA/7STT3PbIBDFv8uekSKcNOlwa5L+O+TUNId2eljDOmaMgALKVPHou3eQZEtOXWemMz1KPHb3PX67BfT6gULUzoIASlIVzlPA5EIp3XMbE8pNqd3ZE0fj17gABhttFQh4n6S6MU1MFIBBTQkVJgSxBbTWJUza2Zg/81G5JlOXcX0WyBBGKizWNHYcbx+VRI8y6wLF5AIVwRmzRLmBjoHBJZm+A3pfbpolBUuJYh63RouPpIplCwI+kamBQV8/OWc2OpUr0/ySKksPJzkhOjXL2O+DJqMiiO//FOyqv33f+txlKPXA9/8feLa6EvOkV+JF1sPxX9LeduyUYPS37XrZlO5KnM53KHsy3VclU+9eGT3JsbVSOrtDc3fgez7eQZ6RwpOe13J+ls7PxiW8Rrkhq67bRHE3W7To49qlG9fYtA8hkDda4qRKLuAjDbWifp7ietq99dB2yCeA6IEqpLMp49KvysDBAMY7700LDJLuIVxUi6ui4kV1cb9YCM7Fm8tv0LH/SFNMmJo+nHJnUg5L/fl2/8PZ4RH2OQRC1d5RvaQQ/7R8MN8Lw1+9wkTAIDbLQNE1od+pcYxXgvjB4HBbX1vLHUfHKZoYOk7Q0CV7mzF0hCBeXZ1fXfC3iwsGLzjiVVVVHQMf3GOgGG8JldGWvlAONYK4rCoGE2acwYyxmpRuahCQ8+ppA/5RZ2N73OC8vCw5h677HQAA//8IeEdDzAUAAA==
  data:
    record.json: |-
      {
        "formatVersion": 1,
        "job": {
          "namespace": "restore-rollback",
          "name": "again",
          "uid": "1cca0612-809c-451b-9043-776ddf532328"
        },
        "application": "etcd",
        "createdAt": "2027-01-04T22:11:56Z",
        "beganAt": "2027-01-04T22:11:56.798898Z",
        "timeoutSeconds": 900,
        "backupUID": "4827e26b-6a24-4f91-97a7-490f32704602",
        "lineage": "032e344c-9808-48c7-8cc7-6ed272803aeb",
        "previousLineage": "032e344c-9808-48c7-8cc7-6ed272803aeb",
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
          "key": "p/x.prepared-1cca0612-809c-451b-9043-776ddf532328.db",
          "bump": 1000100,
          "live": 1000,
          "revision": 1001000
        },
        "findings": {
          "databaseBytes": 0,
          "liveMember": "etcd-032e0",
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
          "clusterUID": "032e344c-9808-48c7-8cc7-6ed272803aeb",
          "snapshot": "again-1cca0612",
          "backup": "again",
          "source": {
            "endpoint": "http://s3:9000",
            "bucket": "b",
            "key": "p/again-1cca0612.db",
            "region": "r",
            "forcePathStyle": true,
            "credentialsSecretName": "creds",
            "sizeBytes": 20512,
            "checksum": "sha256:5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a"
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
            "key": "p/again-1cca0612.prepared-1cca0612-809c-451b-9043-776ddf532328.db",
            "bump": 1001000100,
            "revision": 1001001000
          },
          "readyAt": "2027-01-04T22:11:57Z"
        },
        "ran": {
          "version": "3.6.11"
        },
        "rollback": {
          "at": "2027-01-04T22:11:59Z",
          "failedUID": "231ef3de-7232-49d7-97a1-bdcdf462d7ad",
          "cause": "the operator permanently gave up on the first member: operator message"
        },
        "specFrom": "LiveCluster",
        "sha256": "73100c4bf2ccdc73b057106ce93df967e3896c638ec7c1d9f39c6d1d0b870789",
        "oldUID": "032e344c-9808-48c7-8cc7-6ed272803aeb",
        "oldClusterID": "32e344c9808",
        "release": {
          "name": "etcd",
          "uid": "388163a2-1229-41d5-8c06-1662d7ab56a7"
        },
        "steps": {
          "Delete": "2027-01-04T22:11:58Z",
          "Rollback": "2027-01-04T22:11:59Z",
          "Suspend": "2027-01-04T22:11:57Z"
        }
      }
  kind: ConfigMap
  metadata:
    annotations:
      cozy-etcd.io/application: restore-rollback/etcd
      cozy-etcd.io/restorejob: restore-rollback/again
    creationTimestamp: "2027-01-04T22:11:56Z"
    labels:
      cozy-etcd.io/namespace: restore-rollback
      cozy-etcd.io/record: restore
    name: restore-1cca0612-809c-451b-9043-776ddf532328
    namespace: cozy-etcd
    uid: 834ee464-84b4-4658-b253-7ab986c8cdda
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
          "member": "etcd-032e0",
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
      Restore of restore-rollback/etcd from Backup good (RestoreJob again), written 2027-01-04 22:11:57 UTC
      Snapshot:  taken 2027-01-04 22:11:56 UTC, etcd 3.6, revision 900, 7 keys, 0 B of data, 20.0 KiB in S3
      Live:      member etcd-032e0 is at revision 1000 with 0 keys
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
    namespace: restore-rollback
    ownerReferences:
    - apiVersion: backups.cozystack.io/v1alpha1
      blockOwnerDeletion: true
      controller: true
      kind: RestoreJob
      name: again
      uid: 1cca0612-809c-451b-9043-776ddf532328
    uid: 8569cd7a-1ed7-4708-a7a0-f8af7a5c886f
etcd-operator.cozystack.io/etcdclusters/restore-rollback/etcd:
  apiVersion: etcd-operator.cozystack.io/v1alpha2
  kind: EtcdCluster
  metadata:
    annotations:
      cozy-etcd.io/restored-by: 1cca0612-809c-451b-9043-776ddf532328
      cozy-etcd.io/restored-lineage: '{"lineage":"032e344c-9808-48c7-8cc7-6ed272803aeb","snapshot":"p/x.prepared-1cca0612-809c-451b-9043-776ddf532328.db"}'
      meta.helm.sh/release-name: etcd
      meta.helm.sh/release-namespace: restore-rollback
    creationTimestamp: "2027-01-04T22:11:58Z"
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
      time: "2027-01-04T22:11:56Z"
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
      time: "2027-01-04T22:11:58Z"
    - apiVersion: etcd-operator.cozystack.io/v1alpha2
      fieldsType: FieldsV1
      fieldsV1:
        f:status:
          .: {}
          f:conditions: {}
      manager: etcd-operator
      operation: Update
      subresource: status
      time: "2027-01-04T22:11:59Z"
    name: etcd
    namespace: restore-rollback
    uid: 231ef3de-7232-49d7-97a1-bdcdf462d7ad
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
            key: p/x.prepared-1cca0612-809c-451b-9043-776ddf532328.db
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
    - lastTransitionTime: "2027-01-04T22:11:59Z"
      message: operator message
      observedGeneration: 1
      reason: BootstrapFailed
      status: "False"
      type: Available
etcd-operator.cozystack.io/etcdmembers/restore-rollback/etcd-231e0:
  apiVersion: etcd-operator.cozystack.io/v1alpha2
  kind: EtcdMember
  metadata:
    creationTimestamp: "2027-01-04T22:11:58Z"
    generation: 1
    labels:
      app.kubernetes.io/managed-by: etcd-operator
      etcd-operator.cozystack.io/cluster: etcd
    name: etcd-231e0
    namespace: restore-rollback
    ownerReferences:
    - apiVersion: etcd-operator.cozystack.io/v1alpha2
      blockOwnerDeletion: true
      controller: true
      kind: EtcdCluster
      name: etcd
      uid: 231ef3de-7232-49d7-97a1-bdcdf462d7ad
    uid: f7c336ba-999a-43a9-9dd7-b5483660cb1d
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
etcd-operator.cozystack.io/etcdsnapshots/restore-rollback/again-1cca0612:
  apiVersion: etcd-operator.cozystack.io/v1alpha2
  kind: EtcdSnapshot
  metadata:
    annotations:
      cozy-etcd.io/cluster-id: 32e344c9808
      cozy-etcd.io/cluster-spec: '{"additionalMetadata":{"labels":{"cozystack.io/service":"etcd"}},"options":{"quotaBackendBytes":1073741824,"snapshotCount":10000},"progressDeadlineSeconds":600,"replicas":1,"storage":{"medium":"","size":"1Gi"},"version":"3.6.11"}'
      cozy-etcd.io/cluster-uid: 032e344c-9808-48c7-8cc7-6ed272803aeb
      cozy-etcd.io/control-planes: '[]'
      cozy-etcd.io/etcd-version: 3.6.11
      cozy-etcd.io/lineage: 032e344c-9808-48c7-8cc7-6ed272803aeb
      cozy-etcd.io/parameters: "null"
      cozy-etcd.io/revision: "1000"
      cozy-etcd.io/safety-for: again
      cozy-etcd.io/strategy: s3
    creationTimestamp: "2027-01-04T22:11:57Z"
    generation: 1
    labels:
      cozy-etcd.io/driver: etcd-controller
      cozy-etcd.io/restorejob: again
    name: again-1cca0612
    namespace: restore-rollback
    ownerReferences:
    - apiVersion: backups.cozystack.io/v1alpha1
      blockOwnerDeletion: true
      controller: true
      kind: RestoreJob
      name: again
      uid: 1cca0612-809c-451b-9043-776ddf532328
    uid: f51f5d5a-c595-48cc-938f-41e6ed3396f8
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
      uri: s3://b/p/again-1cca0612.db
    conditions:
    - lastTransitionTime: "2027-01-04T22:11:57Z"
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
      cozy-etcd.io/suspended-by: 1cca0612-809c-451b-9043-776ddf532328
    creationTimestamp: "2027-01-04T22:11:56Z"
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
      time: "2027-01-04T22:11:56Z"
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
      time: "2027-01-04T22:11:57Z"
    - apiVersion: helm.toolkit.fluxcd.io/v2
      fieldsType: FieldsV1
      fieldsV1:
        f:status:
          f:observedGeneration: {}
      manager: restorejob.test
      operation: Update
      subresource: status
      time: "2027-01-04T22:11:57Z"
    name: etcd
    namespace: restore-rollback
    uid: 388163a2-1229-41d5-8c06-1662d7ab56a7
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
      cozy-etcd.io/fence-helmrelease: etcd/388163a2-1229-41d5-8c06-1662d7ab56a7
      cozy-etcd.io/fence-restorejob: again
      cozy-etcd.io/fence-source: http://s3:9000/b/p/again-1cca0612.prepared-1cca0612-809c-451b-9043-776ddf532328.db
    creationTimestamp: "2027-01-04T22:11:56Z"
    labels:
      app.kubernetes.io/managed-by: etcd-controller
      cozy-etcd.io/fence: "on"
      cozy-etcd.io/lock: application
    name: etcd-lock.cozy-etcd.io
    namespace: restore-rollback
    uid: ea439f01-a9ff-4594-b31e-f76ed2caab5d
  spec:
    acquireTime: "2027-01-04T22:11:56.791397Z"
    holderIdentity: RestoreJob/again/1cca0612-809c-451b-9043-776ddf532328
    leaseTransitions: 1
    renewTime: "2027-01-04T22:11:59.305646Z"
persistentvolumeclaims/restore-rollback/data-etcd-231e0:
  apiVersion: v1
  kind: PersistentVolumeClaim
  metadata:
    creationTimestamp: "2027-01-04T22:11:58Z"
    finalizers:
    - kubernetes.io/pvc-protection
    labels:
      app.kubernetes.io/managed-by: etcd-operator
      etcd-operator.cozystack.io/cluster: etcd
    name: data-etcd-231e0
    namespace: restore-rollback
    ownerReferences:
    - apiVersion: etcd-operator.cozystack.io/v1alpha2
      blockOwnerDeletion: true
      controller: true
      kind: EtcdMember
      name: etcd-231e0
      uid: f7c336ba-999a-43a9-9dd7-b5483660cb1d
    uid: 5066192d-a5cd-4467-b7fd-0812b76fbe5f
  spec:
    accessModes:
    - ReadWriteOnce
    resources:
      requests:
        storage: 1Gi
    volumeMode: Filesystem
  status:
    phase: Pending
pods/restore-rollback/etcd-231e0:
  apiVersion: v1
  kind: Pod
  metadata:
    creationTimestamp: "2027-01-04T22:11:58Z"
    generation: 1
    labels:
      app.kubernetes.io/managed-by: etcd-operator
      etcd-operator.cozystack.io/cluster: etcd
    name: etcd-231e0
    namespace: restore-rollback
    ownerReferences:
    - apiVersion: etcd-operator.cozystack.io/v1alpha2
      blockOwnerDeletion: true
      controller: true
      kind: EtcdMember
      name: etcd-231e0
      uid: f7c336ba-999a-43a9-9dd7-b5483660cb1d
    uid: cecb2409-62cb-499b-9907-1e562110d399
  spec:
    containers:
    - image: etcd
      name: etcd
  status:
    phase: Pending
    qosClass: Burstable
secrets/cozy-etcd/restore-1cca0612-809c-451b-9043-776ddf532328:
  apiVersion: v1
  data:
    AWS_ACCESS_KEY_ID: YQ==
    AWS_SECRET_ACCESS_KEY: cA==
  kind: Secret
  metadata:
    annotations:
      cozy-etcd.io/restorejob: restore-rollback/again
    creationTimestamp: "2027-01-04T22:11:57Z"
    labels:
      cozy-etcd.io/namespace: restore-rollback
    name: restore-1cca0612-809c-451b-9043-776ddf532328
    namespace: cozy-etcd
    ownerReferences:
    - apiVersion: v1
      kind: ConfigMap
      name: restore-1cca0612-809c-451b-9043-776ddf532328
      uid: 834ee464-84b4-4658-b253-7ab986c8cdda
    uid: bda86d6c-731d-4271-b6f9-d4d832e59a05
  type: Opaque
secrets/restore-rollback/creds:
  apiVersion: v1
  data:
    AWS_ACCESS_KEY_ID: YQ==
    AWS_SECRET_ACCESS_KEY: cA==
  kind: Secret
  metadata:
    creationTimestamp: "2027-01-04T22:11:56Z"
    name: creds
    namespace: restore-rollback
    uid: f35bae8e-9cf9-47c1-8ec5-2ce42e12dcdd
  type: Opaque
