backups.cozystack.io/backups/restore-before-deletion/again:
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
    namespace: restore-before-deletion
    uid: 1a797603-ce0e-4e58-a0f5-da0bb35320ec
  spec:
    applicationRef:
      apiGroup: apps.cozystack.io
      kind: Etcd
      name: etcd
    driverMetadata:
      cozy-etcd.io/cluster-id: 1432e1438111
      cozy-etcd.io/cluster-spec: '{"additionalMetadata":{"labels":{"cozystack.io/service":"etcd"}},"options":{"quotaBackendBytes":1073741824,"snapshotCount":10000},"progressDeadlineSeconds":600,"replicas":1,"storage":{"medium":"","size":"1Gi"},"version":"3.6.11"}'
      cozy-etcd.io/cluster-uid: 1432e143-8111-4f31-bfa3-f8aa76563524
      cozy-etcd.io/control-planes: '[]'
      cozy-etcd.io/etcd-version: 3.6.11
      cozy-etcd.io/lineage: 1432e143-8111-4f31-bfa3-f8aa76563524
      cozy-etcd.io/revision: "1000"
      cozy-etcd.io/safety-for: again
      etcd.aenix.io/backup-name: again-1574c93f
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
      uri: s3://b/p/again-1574c93f.db
    conditions:
    - lastTransitionTime: "2027-01-04T22:11:57Z"
      message: s3://b/p/again-1574c93f.db, 20512 bytes, sha256:5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a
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
backups.cozystack.io/backups/restore-before-deletion/good:
  apiVersion: backups.cozystack.io/v1alpha1
  kind: Backup
  metadata:
    creationTimestamp: "2027-01-04T22:11:56Z"
    generation: 1
    name: good
    namespace: restore-before-deletion
    uid: 9a727a60-4c95-4a48-979a-6e899909fbc5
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
backups.cozystack.io/restorejobs/restore-before-deletion/again:
  apiVersion: backups.cozystack.io/v1alpha1
  kind: RestoreJob
  metadata:
    annotations:
      cozy-etcd.io/run-as-uid: 1574c93f-4639-4c08-8808-e05cc7209da7
    creationTimestamp: "2027-01-04T22:11:56Z"
    finalizers:
    - cozy-etcd.io/restore
    generation: 1
    labels:
      cozy-etcd.io/driver: etcd-controller
    name: again
    namespace: restore-before-deletion
    uid: 1574c93f-4639-4c08-8808-e05cc7209da7
  spec:
    backupRef:
      name: good
    options:
      restoreTimeoutSeconds: 900
  status:
    conditions:
    - lastTransitionTime: "2027-01-04T22:11:56Z"
      message: waiting until the API server refuses an empty EtcdCluster
      observedGeneration: 1
      reason: Fencing
      status: "False"
      type: Ready
    - lastTransitionTime: "2027-01-04T22:11:56Z"
      message: waiting until the API server refuses an empty EtcdCluster
      observedGeneration: 1
      reason: Fencing
      status: "True"
      type: Reconciling
    - lastTransitionTime: "2027-01-04T22:11:56Z"
      message: sha256 9d36155ca1d9d3c3018ee79552d026465a37a50ba76bd3771aba0f635ffb22f6
        of the spec from LiveCluster, in checkpoint restore-1574c93f-4639-4c08-8808-e05cc7209da7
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
    - lastTransitionTime: "2027-01-04T22:11:58Z"
      message: Backup "again" holds the state before the restore
      observedGeneration: 1
      reason: SafetySnapshotStored
      status: "True"
      type: SafetyCopied
    - lastTransitionTime: "2027-01-04T22:11:58Z"
      message: HelmRelease "etcd" is suspended by this restore
      observedGeneration: 1
      reason: Suspended
      status: "True"
      type: Suspended
    - lastTransitionTime: "2027-01-04T22:11:58Z"
      message: the API server does not refuse an empty EtcdCluster yet
      observedGeneration: 1
      reason: Fencing
      status: "False"
      type: Fenced
    message: waiting until the API server refuses an empty EtcdCluster
    phase: Running
    startedAt: "2027-01-04T22:11:56Z"
configmaps/cozy-etcd/restore-1574c93f-4639-4c08-8808-e05cc7209da7:
  apiVersion: v1
  binaryData:
    cluster.json.gz: H4sIAAAAAAAA/7STzW7bMBCE32XPlCI6aVLw1iT9O+TUNIcWPazFVUyYIlmSCqoYeveCkmzJrusEBXoyLI04Ox9nN4BOPZAPyhoQQLGUmXXkMVqfl/a5DRHLda7s2RNH7Va4AAZrZSQIeB9LeaObEMkDg5oiSowIYgNojI0YlTUh/U2v8hXpOg+rM0+aMFBmsKbRcfz6qCQ4LJPOU4jWU7akKv1I0pTOh46BxiXp3gidy9fNkryhSCFNXaPBR5LZsgUBn0jXwKC3idbqtYp5pZtfpUzS/YFOiF4x0mj7QZGWAcT3f8Jc9V/fty6ZDUc98N3zB54SV2LOvRIH5IfXf2G/6dgpwRhz0/WyCXIlTmMejj0J+UXJ5N0rg6NytJZSpXSo7/Zyz8fb4xnIP6n5WdbN6PxsbMRrLNdk5HUbKWxnCwZdWNl4YxsTdxA8Oa1KnFTRenyk4aygnidcT9u7HmwHPh5E36ustCZ6q3W/OEMPhmK8c063wCCqvouLYnGVFTwrLu4XC8G5eHP5DTr2H9sUIsamh5NvQ5bDin++3T2wZriEHQdPKNs7qpfkw5+R9+Y7CPzVSYwEDEKz9BRs4/vVGsd4AcQPBvtL+8rt3NbpeJmmKh0v0mCWIs6qdKRIvLg6v7rgbxcXDA7qxIuiKDoGzttHTyHcEkqtDH2hxDaAuCwKBlPbOINZ1WqSqqlBQMLWlw74R5WC7VoH5/llzjl03e8AAAD//4NNSVHhBQAA
  data:
    record.json: |-
      {
        "formatVersion": 1,
        "job": {
          "namespace": "restore-before-deletion",
          "name": "again",
          "uid": "1574c93f-4639-4c08-8808-e05cc7209da7"
        },
        "application": "etcd",
        "createdAt": "2027-01-04T22:11:56Z",
        "beganAt": "2027-01-04T22:11:56.741772Z",
        "timeoutSeconds": 900,
        "backupUID": "9a727a60-4c95-4a48-979a-6e899909fbc5",
        "lineage": "1432e143-8111-4f31-bfa3-f8aa76563524",
        "previousLineage": "1432e143-8111-4f31-bfa3-f8aa76563524",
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
          "key": "p/x.prepared-1574c93f-4639-4c08-8808-e05cc7209da7.db",
          "bump": 1000100,
          "live": 1000,
          "revision": 1001000
        },
        "findings": {
          "databaseBytes": 0,
          "liveMember": "etcd-14320",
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
          "clusterUID": "1432e143-8111-4f31-bfa3-f8aa76563524",
          "snapshot": "again-1574c93f",
          "backup": "again",
          "source": {
            "endpoint": "http://s3:9000",
            "bucket": "b",
            "key": "p/again-1574c93f.db",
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
          "readyAt": "2027-01-04T22:11:58Z"
        },
        "ran": {
          "version": "3.6.11"
        },
        "specFrom": "LiveCluster",
        "sha256": "9d36155ca1d9d3c3018ee79552d026465a37a50ba76bd3771aba0f635ffb22f6",
        "oldUID": "1432e143-8111-4f31-bfa3-f8aa76563524",
        "oldClusterID": "1432e1438111",
        "release": {
          "name": "etcd",
          "uid": "7d543096-7f89-477c-9bd2-80c0fa33d637"
        },
        "steps": {
          "Delete": "2027-01-04T22:11:59Z",
          "Suspend": "2027-01-04T22:11:58Z"
        }
      }
  kind: ConfigMap
  metadata:
    annotations:
      cozy-etcd.io/application: restore-before-deletion/etcd
      cozy-etcd.io/restorejob: restore-before-deletion/again
    creationTimestamp: "2027-01-04T22:11:56Z"
    labels:
      cozy-etcd.io/namespace: restore-before-deletion
      cozy-etcd.io/record: restore
    name: restore-1574c93f-4639-4c08-8808-e05cc7209da7
    namespace: cozy-etcd
    uid: 540f87af-67f0-40df-96ce-1ba2446d700e
configmaps/restore-before-deletion/again-report:
  apiVersion: v1
  data:
    report.json: |
      {
        "formatVersion": 1,
        "namespace": "restore-before-deletion",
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
          "member": "etcd-14320",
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
      Restore of restore-before-deletion/etcd from Backup good (RestoreJob again), written 2027-01-04 22:11:57 UTC
      Snapshot:  taken 2027-01-04 22:11:56 UTC, etcd 3.6, revision 900, 7 keys, 0 B of data, 20.0 KiB in S3
      Live:      member etcd-14320 is at revision 1000 with 0 keys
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
    namespace: restore-before-deletion
    ownerReferences:
    - apiVersion: backups.cozystack.io/v1alpha1
      blockOwnerDeletion: true
      controller: true
      kind: RestoreJob
      name: again
      uid: 1574c93f-4639-4c08-8808-e05cc7209da7
    uid: 00ed38a0-5dd3-4387-af54-46b775a606e6
etcd-operator.cozystack.io/etcdclusters/restore-before-deletion/etcd:
  apiVersion: etcd-operator.cozystack.io/v1alpha2
  kind: EtcdCluster
  metadata:
    annotations:
      meta.helm.sh/release-name: etcd
      meta.helm.sh/release-namespace: restore-before-deletion
    creationTimestamp: "2027-01-04T22:11:56Z"
    generation: 1
    labels:
      app.kubernetes.io/managed-by: Helm
      helm.toolkit.fluxcd.io/name: etcd
      helm.toolkit.fluxcd.io/namespace: restore-before-deletion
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
    namespace: restore-before-deletion
    uid: 1432e143-8111-4f31-bfa3-f8aa76563524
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
    clusterID: 1432e1438111
    conditions:
    - lastTransitionTime: "2027-01-04T22:11:56Z"
      message: operator message
      observedGeneration: 1
      reason: Reconciled
      status: "False"
      type: Progressing
    readyMembers: 1
etcd-operator.cozystack.io/etcdmembers/restore-before-deletion/etcd-14320:
  apiVersion: etcd-operator.cozystack.io/v1alpha2
  kind: EtcdMember
  metadata:
    creationTimestamp: "2027-01-04T22:11:56Z"
    generation: 1
    labels:
      app.kubernetes.io/managed-by: etcd-operator
      etcd-operator.cozystack.io/cluster: etcd
    name: etcd-14320
    namespace: restore-before-deletion
    ownerReferences:
    - apiVersion: etcd-operator.cozystack.io/v1alpha2
      blockOwnerDeletion: true
      controller: true
      kind: EtcdCluster
      name: etcd
      uid: 1432e143-8111-4f31-bfa3-f8aa76563524
    uid: 1e1a5773-a694-40a8-9442-4c9649e7617a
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
      reason: PodReady
      status: "True"
      type: Ready
    isVoter: true
    memberID: "1"
etcd-operator.cozystack.io/etcdsnapshots/restore-before-deletion/again-1574c93f:
  apiVersion: etcd-operator.cozystack.io/v1alpha2
  kind: EtcdSnapshot
  metadata:
    annotations:
      cozy-etcd.io/cluster-id: 1432e1438111
      cozy-etcd.io/cluster-spec: '{"additionalMetadata":{"labels":{"cozystack.io/service":"etcd"}},"options":{"quotaBackendBytes":1073741824,"snapshotCount":10000},"progressDeadlineSeconds":600,"replicas":1,"storage":{"medium":"","size":"1Gi"},"version":"3.6.11"}'
      cozy-etcd.io/cluster-uid: 1432e143-8111-4f31-bfa3-f8aa76563524
      cozy-etcd.io/control-planes: '[]'
      cozy-etcd.io/etcd-version: 3.6.11
      cozy-etcd.io/lineage: 1432e143-8111-4f31-bfa3-f8aa76563524
      cozy-etcd.io/parameters: "null"
      cozy-etcd.io/revision: "1000"
      cozy-etcd.io/safety-for: again
      cozy-etcd.io/strategy: s3
    creationTimestamp: "2027-01-04T22:11:57Z"
    generation: 1
    labels:
      cozy-etcd.io/driver: etcd-controller
      cozy-etcd.io/restorejob: again
    name: again-1574c93f
    namespace: restore-before-deletion
    ownerReferences:
    - apiVersion: backups.cozystack.io/v1alpha1
      blockOwnerDeletion: true
      controller: true
      kind: RestoreJob
      name: again
      uid: 1574c93f-4639-4c08-8808-e05cc7209da7
    uid: d861fff0-a22b-4666-bae7-5efb178eb287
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
      uri: s3://b/p/again-1574c93f.db
    conditions:
    - lastTransitionTime: "2027-01-04T22:11:57Z"
      message: operator message
      reason: SnapshotStored
      status: "True"
      type: Ready
    phase: Complete
helm.toolkit.fluxcd.io/helmreleases/restore-before-deletion/etcd:
  apiVersion: helm.toolkit.fluxcd.io/v2
  kind: HelmRelease
  metadata:
    annotations:
      cozy-etcd.io/suspended-by: 1574c93f-4639-4c08-8808-e05cc7209da7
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
      time: "2027-01-04T22:11:58Z"
    - apiVersion: helm.toolkit.fluxcd.io/v2
      fieldsType: FieldsV1
      fieldsV1:
        f:status:
          f:observedGeneration: {}
      manager: restorejob.test
      operation: Update
      subresource: status
      time: "2027-01-04T22:11:58Z"
    name: etcd
    namespace: restore-before-deletion
    uid: 7d543096-7f89-477c-9bd2-80c0fa33d637
  spec:
    chartRef:
      kind: OCIRepository
      name: etcd
    interval: 1m0s
    suspend: true
  status:
    observedGeneration: 2
leases/restore-before-deletion/etcd-lock.cozy-etcd.io:
  apiVersion: coordination.k8s.io/v1
  kind: Lease
  metadata:
    annotations:
      cozy-etcd.io/application: etcd
      cozy-etcd.io/fence-helmrelease: etcd/7d543096-7f89-477c-9bd2-80c0fa33d637
      cozy-etcd.io/fence-restorejob: again
      cozy-etcd.io/fence-source: http://s3:9000/b/p/x.prepared-1574c93f-4639-4c08-8808-e05cc7209da7.db
    creationTimestamp: "2027-01-04T22:11:56Z"
    labels:
      app.kubernetes.io/managed-by: etcd-controller
      cozy-etcd.io/fence: "on"
      cozy-etcd.io/lock: application
    name: etcd-lock.cozy-etcd.io
    namespace: restore-before-deletion
    uid: 338fd4c1-371d-4172-8431-72fc3b48709f
  spec:
    acquireTime: "2027-01-04T22:11:56.724330Z"
    holderIdentity: RestoreJob/again/1574c93f-4639-4c08-8808-e05cc7209da7
    leaseTransitions: 1
    renewTime: "2027-01-04T22:11:58.410911Z"
persistentvolumeclaims/restore-before-deletion/data-etcd-14320:
  apiVersion: v1
  kind: PersistentVolumeClaim
  metadata:
    creationTimestamp: "2027-01-04T22:11:56Z"
    finalizers:
    - kubernetes.io/pvc-protection
    labels:
      app.kubernetes.io/managed-by: etcd-operator
      etcd-operator.cozystack.io/cluster: etcd
    name: data-etcd-14320
    namespace: restore-before-deletion
    ownerReferences:
    - apiVersion: etcd-operator.cozystack.io/v1alpha2
      blockOwnerDeletion: true
      controller: true
      kind: EtcdMember
      name: etcd-14320
      uid: 1e1a5773-a694-40a8-9442-4c9649e7617a
    uid: 70990989-3831-42f5-b0ab-dad03f00c981
  spec:
    accessModes:
    - ReadWriteOnce
    resources:
      requests:
        storage: 1Gi
    volumeMode: Filesystem
  status:
    phase: Pending
pods/restore-before-deletion/etcd-14320:
  apiVersion: v1
  kind: Pod
  metadata:
    creationTimestamp: "2027-01-04T22:11:56Z"
    generation: 1
    labels:
      app.kubernetes.io/managed-by: etcd-operator
      etcd-operator.cozystack.io/cluster: etcd
    name: etcd-14320
    namespace: restore-before-deletion
    ownerReferences:
    - apiVersion: etcd-operator.cozystack.io/v1alpha2
      blockOwnerDeletion: true
      controller: true
      kind: EtcdMember
      name: etcd-14320
      uid: 1e1a5773-a694-40a8-9442-4c9649e7617a
    uid: 28a3423d-9dbd-4df3-83d5-123700dc98e0
  spec:
    containers:
    - image: etcd
      name: etcd
  status:
    phase: Pending
    qosClass: BestEffort
secrets/cozy-etcd/restore-1574c93f-4639-4c08-8808-e05cc7209da7:
  apiVersion: v1
  data:
    AWS_ACCESS_KEY_ID: YQ==
    AWS_SECRET_ACCESS_KEY: cA==
  kind: Secret
  metadata:
    annotations:
      cozy-etcd.io/restorejob: restore-before-deletion/again
    creationTimestamp: "2027-01-04T22:11:57Z"
    labels:
      cozy-etcd.io/namespace: restore-before-deletion
    name: restore-1574c93f-4639-4c08-8808-e05cc7209da7
    namespace: cozy-etcd
    ownerReferences:
    - apiVersion: v1
      kind: ConfigMap
      name: restore-1574c93f-4639-4c08-8808-e05cc7209da7
      uid: 540f87af-67f0-40df-96ce-1ba2446d700e
    uid: 719ac73b-834d-4833-83e3-9a20106b5912
  type: Opaque
secrets/restore-before-deletion/creds:
  apiVersion: v1
  data:
    AWS_ACCESS_KEY_ID: YQ==
    AWS_SECRET_ACCESS_KEY: cA==
  kind: Secret
  metadata:
    creationTimestamp: "2027-01-04T22:11:56Z"
    name: creds
    namespace: restore-before-deletion
    uid: 587642fe-7ada-4e6b-ae63-823666f9e9d8
  type: Opaque
