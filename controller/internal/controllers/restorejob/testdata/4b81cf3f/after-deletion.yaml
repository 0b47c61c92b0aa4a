backups.cozystack.io/backups/restore-after-deletion/again:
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
    namespace: restore-after-deletion
    uid: 0dc0f32e-90a1-4473-9f01-cc2fede543ae
  spec:
    applicationRef:
      apiGroup: apps.cozystack.io
      kind: Etcd
      name: etcd
    driverMetadata:
      cozy-etcd.io/cluster-id: 950e300c65b7
      cozy-etcd.io/cluster-spec: "{\"additionalMetadata\":{\"labels\":{\"cozystack.io/service\":\"etcd\"}},\"futureField\":{\"numbers\":[0.1,1e-7,1.5e+21,123456789.125,9007199254740993],\"text\":\"\\u003ca\\u003e
        \\u0026 \\\"b\\\" \\\\ / é \\u2028 \\u2029 \\b \\f \\u0001 � \U0001F600\",\"é\":{},\"～\":[],\"\U0001F600\":true},\"options\":{\"quotaBackendBytes\":1073741824,\"snapshotCount\":10000},\"progressDeadlineSeconds\":600,\"replicas\":1,\"storage\":{\"medium\":\"\",\"size\":\"1Gi\"},\"version\":\"3.6.11\"}"
      cozy-etcd.io/cluster-uid: 950e300c-65b7-40ae-aa54-e6202fe9407e
      cozy-etcd.io/control-planes: '[]'
      cozy-etcd.io/etcd-version: 3.6.11
      cozy-etcd.io/lineage: 950e300c-65b7-40ae-aa54-e6202fe9407e
      cozy-etcd.io/revision: "1000"
      cozy-etcd.io/safety-for: again
      etcd.aenix.io/backup-name: again-46a857b5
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
    takenAt: "2027-01-09T17:40:35Z"
  status:
    artifact:
      checksum: sha256:5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a
      sizeBytes: 20512
      uri: s3://b/p/again-46a857b5.db
    conditions:
    - lastTransitionTime: "2027-01-09T17:40:35Z"
      message: s3://b/p/again-46a857b5.db, 20512 bytes, sha256:5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a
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
backups.cozystack.io/backups/restore-after-deletion/good:
  apiVersion: backups.cozystack.io/v1alpha1
  kind: Backup
  metadata:
    creationTimestamp: "2027-01-09T17:40:29Z"
    generation: 1
    name: good
    namespace: restore-after-deletion
    uid: d0fee47b-8671-42fa-af34-ae543cd043c2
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
    takenAt: "2027-01-09T17:40:29Z"
  status:
    artifact:
      sizeBytes: 1
      uri: s3://b/p/x.db
    phase: Ready
backups.cozystack.io/restorejobs/restore-after-deletion/again:
  apiVersion: backups.cozystack.io/v1alpha1
  kind: RestoreJob
  metadata:
    annotations:
      cozy-etcd.io/run-as-uid: 46a857b5-ba9f-4525-9ccb-38dabf8d9d8c
    creationTimestamp: "2027-01-09T17:40:29Z"
    finalizers:
    - cozy-etcd.io/restore
    generation: 1
    labels:
      cozy-etcd.io/driver: etcd-controller
    name: again
    namespace: restore-after-deletion
    uid: 46a857b5-ba9f-4525-9ccb-38dabf8d9d8c
  spec:
    backupRef:
      name: good
    options:
      restoreTimeoutSeconds: 900
  status:
    conditions:
    - lastTransitionTime: "2027-01-09T17:40:30Z"
      message: 'waiting until the previous cluster is gone: EtcdMember etcd-950e0;
        PersistentVolumeClaim data-etcd-950e0; Service etcd; Service etcd-client;
        PodDisruptionBudget etcd'
      observedGeneration: 1
      reason: WaitingForDeletion
      status: "False"
      type: Ready
    - lastTransitionTime: "2027-01-09T17:40:30Z"
      message: 'waiting until the previous cluster is gone: EtcdMember etcd-950e0;
        PersistentVolumeClaim data-etcd-950e0; Service etcd; Service etcd-client;
        PodDisruptionBudget etcd'
      observedGeneration: 1
      reason: WaitingForDeletion
      status: "True"
      type: Reconciling
    - lastTransitionTime: "2027-01-09T17:40:30Z"
      message: sha256 f0805bea27c4e78a87398fe7314b64dcb8ac860ef697375e67207e9a9469f48c
        of the spec from LiveCluster, in checkpoint restore-46a857b5-ba9f-4525-9ccb-38dabf8d9d8c
      observedGeneration: 1
      reason: Captured
      status: "True"
      type: Captured
    - lastTransitionTime: "2027-01-09T17:40:33Z"
      message: 0 keys to delete and 0 to create; see ConfigMap again-report
      observedGeneration: 1
      reason: Reported
      status: "True"
      type: Reported
    - lastTransitionTime: "2027-01-09T17:40:36Z"
      message: Backup "again" holds the state before the restore
      observedGeneration: 1
      reason: SafetySnapshotStored
      status: "True"
      type: SafetyCopied
    - lastTransitionTime: "2027-01-09T17:40:36Z"
      message: HelmRelease "etcd" is suspended by this restore
      observedGeneration: 1
      reason: Suspended
      status: "True"
      type: Suspended
    - lastTransitionTime: "2027-01-09T17:40:38Z"
      message: only this restore can create the EtcdCluster, by Lease etcd-lock.cozy-etcd.io
      observedGeneration: 1
      reason: Fenced
      status: "True"
      type: Fenced
    - lastTransitionTime: "2027-01-09T17:40:38Z"
      message: EtcdMember etcd-950e0; PersistentVolumeClaim data-etcd-950e0; Service
        etcd; Service etcd-client; PodDisruptionBudget etcd
      observedGeneration: 1
      reason: WaitingForDeletion
      status: "False"
      type: Deleted
    message: 'waiting until the previous cluster is gone: EtcdMember etcd-950e0; PersistentVolumeClaim
      data-etcd-950e0; Service etcd; Service etcd-client; PodDisruptionBudget etcd'
    phase: Running
    startedAt: "2027-01-09T17:40:30Z"
configmaps/cozy-etcd/restore-46a857b5-ba9f-4525-9ccb-38dabf8d9d8c:
  apiVersion: v1
  binaryData:
    cluster.json.gz: H4sIAAAAAAAA/7RUy47bNhT9FeFuS2lI+SGLuybpa5FV01lkNAtauhoLpkiVpAZxDAH9jK7adT4i6CIflH5CQcmSH5jxFAW6Ik0f8d5z7jncg2iqWzS20go4oMuLUDdohNMmyvXHnXUi30aVvnlkQjYbEQOBbaUK4PCdy4vXsrUODRCo0YlCOAF8D0Ip7YSrtLL+p/8r2qCsI7u5MShRWAyVqPFQEcjzENuI3OMMWqcNhqJ0aMICJfrroSMgxRplX0c0TbRt12gUOrS+6Voo8YBFuN4Bhx9R1kCgr+K0ltvKRaVsP+SFh573cwX0ckeHqt9XKAsL/O4/iVz2X7/bNb7WcNUtm85vmSdc8lPVS36he8mflRX4viPXAAeW+66HHTUu+XWVh2uvavwi5Fi7R9oG80Ppoqg8OyHfnvE+be9MT4vmsTq9q2xda7CXc4Crtl6jsWNXDj+4cf/l07j7+vmPcfv3n7//NsmimxOtf221E69EvkVVvNo5nO60SjR2o91r3So3fWuwkVUujiinjXjwrfof1cej+I+jcwYSg9oGeO/kMNfKGS1lH8LBVT4YHL5tGrkDAq7qjR3TOAkpC2n6jiV8Tnm8eg8d+R+9aZ1wrecH0UgyH56Ln95MB1oNI510MCiK3VucpnJO+ay/C8K/NIVwCARsuzZodWv85OHQxhUh0vfQ3RM4fwH+XdRHbz7tzKMvn3blUMszvPDl5Mo7GjHCMEwIixb4TcwIi2fzxTJZpRGLFySlNGFpGi/myZym6eyewGBhyFpKZ7noFwz8Ei+DDNYZBFkW3ARfPgVZG9N4NSxpkK2DrOyBlAVf//oc9FYnMMagD8HdPYH+nDvTYkfgJAJPBIDRZJbM2SqeE7iIAaOU0o5AY/SDQWvfoChkpfBnzLXyz+aSUgLHlDACJxGpsajaGjj4cfdhAfZD5ScypQVm0TJiDLrunwEAcun+CeUGAAA=
  data:
    record.json: |-
      {
        "formatVersion": 3,
        "job": {
          "namespace": "restore-after-deletion",
          "name": "again",
          "uid": "46a857b5-ba9f-4525-9ccb-38dabf8d9d8c"
        },
        "application": "etcd",
        "createdAt": "2027-01-09T17:40:30Z",
        "beganAt": "2027-01-09T17:40:30.440612Z",
        "timeoutSeconds": 900,
        "guards": {
          "neighbors": true,
          "isolation": true,
          "sharedKey": true
        },
        "backupUID": "d0fee47b-8671-42fa-af34-ae543cd043c2",
        "lineage": "950e300c-65b7-40ae-aa54-e6202fe9407e",
        "previousLineage": "950e300c-65b7-40ae-aa54-e6202fe9407e",
        "source": {
          "endpoint": "http://s3:9000",
          "bucket": "b",
          "key": "p/x.db",
          "region": "r",
          "forcePathStyle": true,
          "credentialsSecretName": "creds"
        },
        "revision": 900,
        "takenAt": "2027-01-09T17:40:29Z",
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
          "key": "p/x.prepared-46a857b5-ba9f-4525-9ccb-38dabf8d9d8c.db",
          "bump": 1000100,
          "live": 1000,
          "revision": 1001000
        },
        "findings": {
          "databaseBytes": 0,
          "liveMember": "etcd-950e0",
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
          "clusterUID": "950e300c-65b7-40ae-aa54-e6202fe9407e",
          "snapshot": "again-46a857b5",
          "backup": "again",
          "source": {
            "endpoint": "http://s3:9000",
            "bucket": "b",
            "key": "p/again-46a857b5.db",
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
          "readyAt": "2027-01-09T17:40:36Z",
          "takenAt": "2027-01-09T17:40:35Z",
          "completedAt": "2027-01-09T17:40:35Z"
        },
        "ran": {
          "version": "3.6.11"
        },
        "specFrom": "LiveCluster",
        "sha256": "f0805bea27c4e78a87398fe7314b64dcb8ac860ef697375e67207e9a9469f48c",
        "oldUID": "950e300c-65b7-40ae-aa54-e6202fe9407e",
        "oldClusterID": "950e300c65b7",
        "release": {
          "name": "etcd",
          "uid": "166be37c-81e1-4555-9d03-2b4dc4685705"
        },
        "steps": {
          "Delete": "2027-01-09T17:40:38Z",
          "Suspend": "2027-01-09T17:40:36Z"
        }
      }
  kind: ConfigMap
  metadata:
    annotations:
      cozy-etcd.io/application: restore-after-deletion/etcd
      cozy-etcd.io/restorejob: restore-after-deletion/again
    creationTimestamp: "2027-01-09T17:40:30Z"
    labels:
      cozy-etcd.io/namespace: restore-after-deletion
      cozy-etcd.io/record: restore
    name: restore-46a857b5-ba9f-4525-9ccb-38dabf8d9d8c
    namespace: cozy-etcd
    uid: 6096c6c2-0793-4940-bd86-473e82e17435
configmaps/restore-after-deletion/again-report:
  apiVersion: v1
  data:
    report.json: |
      {
        "formatVersion": 1,
        "namespace": "restore-after-deletion",
        "restoreJob": "again",
        "application": "etcd",
        "backup": "good",
        "dryRun": false,
        "writtenAt": "2027-01-09T17:40:31Z",
        "snapshot": {
          "takenAt": "2027-01-09T17:40:29Z",
          "etcdVersion": "3.6",
          "revision": 900,
          "keys": 7,
          "bytes": 0,
          "objectBytes": 20512
        },
        "live": {
          "member": "etcd-950e0",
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
      Restore of restore-after-deletion/etcd from Backup good (RestoreJob again), written 2027-01-09 17:40:31 UTC
      Snapshot:  taken 2027-01-09 17:40:29 UTC, etcd 3.6, revision 900, 7 keys, 0 B of data, 20.0 KiB in S3
      Live:      member etcd-950e0 is at revision 1000 with 0 keys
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
    creationTimestamp: "2027-01-09T17:40:33Z"
    name: again-report
    namespace: restore-after-deletion
    ownerReferences:
    - apiVersion: backups.cozystack.io/v1alpha1
      blockOwnerDeletion: true
      controller: true
      kind: RestoreJob
      name: again
      uid: 46a857b5-ba9f-4525-9ccb-38dabf8d9d8c
    uid: 750ca4bb-6452-4b5d-9fb6-6618e6b46ad8
etcd-operator.cozystack.io/etcdsnapshots/restore-after-deletion/again-46a857b5:
  apiVersion: etcd-operator.cozystack.io/v1alpha2
  kind: EtcdSnapshot
  metadata:
    annotations:
      cozy-etcd.io/cluster-id: 950e300c65b7
      cozy-etcd.io/cluster-spec: "{\"additionalMetadata\":{\"labels\":{\"cozystack.io/service\":\"etcd\"}},\"futureField\":{\"numbers\":[0.1,1e-7,1.5e+21,123456789.125,9007199254740993],\"text\":\"\\u003ca\\u003e
        \\u0026 \\\"b\\\" \\\\ / é \\u2028 \\u2029 \\b \\f \\u0001 � \U0001F600\",\"é\":{},\"～\":[],\"\U0001F600\":true},\"options\":{\"quotaBackendBytes\":1073741824,\"snapshotCount\":10000},\"progressDeadlineSeconds\":600,\"replicas\":1,\"storage\":{\"medium\":\"\",\"size\":\"1Gi\"},\"version\":\"3.6.11\"}"
      cozy-etcd.io/cluster-uid: 950e300c-65b7-40ae-aa54-e6202fe9407e
      cozy-etcd.io/control-planes: '[]'
      cozy-etcd.io/etcd-version: 3.6.11
      cozy-etcd.io/lineage: 950e300c-65b7-40ae-aa54-e6202fe9407e
      cozy-etcd.io/parameters: "null"
      cozy-etcd.io/revision: "1000"
      cozy-etcd.io/safety-for: again
      cozy-etcd.io/strategy: s3
    creationTimestamp: "2027-01-09T17:40:35Z"
    generation: 1
    labels:
      cozy-etcd.io/driver: etcd-controller
      cozy-etcd.io/restorejob: again
    name: again-46a857b5
    namespace: restore-after-deletion
    ownerReferences:
    - apiVersion: backups.cozystack.io/v1alpha1
      blockOwnerDeletion: true
      controller: true
      kind: RestoreJob
      name: again
      uid: 46a857b5-ba9f-4525-9ccb-38dabf8d9d8c
    uid: abf89c94-b0f4-4950-88c0-9de359186f83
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
      uri: s3://b/p/again-46a857b5.db
    conditions:
    - lastTransitionTime: "2027-01-09T17:40:35Z"
      message: operator message
      reason: SnapshotStored
      status: "True"
      type: Ready
    phase: Complete
helm.toolkit.fluxcd.io/helmreleases/restore-after-deletion/etcd:
  apiVersion: helm.toolkit.fluxcd.io/v2
  kind: HelmRelease
  metadata:
    annotations:
      cozy-etcd.io/suspended-by: 46a857b5-ba9f-4525-9ccb-38dabf8d9d8c
    creationTimestamp: "2027-01-09T17:40:28Z"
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
      time: "2027-01-09T17:40:28Z"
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
      time: "2027-01-09T17:40:36Z"
    - apiVersion: helm.toolkit.fluxcd.io/v2
      fieldsType: FieldsV1
      fieldsV1:
        f:status:
          f:observedGeneration: {}
      manager: restorejob.test
      operation: Update
      subresource: status
      time: "2027-01-09T17:40:36Z"
    name: etcd
    namespace: restore-after-deletion
    uid: 166be37c-81e1-4555-9d03-2b4dc4685705
  spec:
    chartRef:
      kind: OCIRepository
      name: etcd
    interval: 1m0s
    suspend: true
  status:
    observedGeneration: 2
leases/restore-after-deletion/etcd-lock.cozy-etcd.io:
  apiVersion: coordination.k8s.io/v1
  kind: Lease
  metadata:
    annotations:
      cozy-etcd.io/application: etcd
      cozy-etcd.io/fence-helmrelease: etcd/166be37c-81e1-4555-9d03-2b4dc4685705
      cozy-etcd.io/fence-restorejob: again
      cozy-etcd.io/fence-source: http://s3:9000/b/p/x.prepared-46a857b5-ba9f-4525-9ccb-38dabf8d9d8c.db
    creationTimestamp: "2027-01-09T17:40:30Z"
    labels:
      app.kubernetes.io/managed-by: etcd-controller
      cozy-etcd.io/fence: "on"
      cozy-etcd.io/lock: application
    name: etcd-lock.cozy-etcd.io
    namespace: restore-after-deletion
    uid: 669e1c7c-31e7-432e-b58f-0cf618f952eb
  spec:
    acquireTime: "2027-01-09T17:40:30.293808Z"
    holderIdentity: RestoreJob/again/46a857b5-ba9f-4525-9ccb-38dabf8d9d8c
    leaseTransitions: 1
    renewTime: "2027-01-09T17:40:36.959442Z"
secrets/cozy-etcd/restore-46a857b5-ba9f-4525-9ccb-38dabf8d9d8c:
  apiVersion: v1
  data:
    AWS_ACCESS_KEY_ID: YQ==
    AWS_SECRET_ACCESS_KEY: cA==
  kind: Secret
  metadata:
    annotations:
      cozy-etcd.io/restorejob: restore-after-deletion/again
    creationTimestamp: "2027-01-09T17:40:34Z"
    labels:
      cozy-etcd.io/namespace: restore-after-deletion
    name: restore-46a857b5-ba9f-4525-9ccb-38dabf8d9d8c
    namespace: cozy-etcd
    ownerReferences:
    - apiVersion: v1
      kind: ConfigMap
      name: restore-46a857b5-ba9f-4525-9ccb-38dabf8d9d8c
      uid: 6096c6c2-0793-4940-bd86-473e82e17435
    uid: 93eac5dc-1c20-4914-9193-4e8da79192f8
  type: Opaque
secrets/restore-after-deletion/creds:
  apiVersion: v1
  data:
    AWS_ACCESS_KEY_ID: YQ==
    AWS_SECRET_ACCESS_KEY: cA==
  kind: Secret
  metadata:
    creationTimestamp: "2027-01-09T17:40:28Z"
    name: creds
    namespace: restore-after-deletion
    uid: bee28e93-b03b-41f7-a366-e2c7899d0f45
  type: Opaque
