backups.cozystack.io/backups/restore-after-deletion/again:
  apiVersion: backups.cozystack.io/v1alpha1
  kind: Backup
  metadata:
    creationTimestamp: "2027-01-08T10:31:53Z"
    generation: 1
    labels:
      cozy-etcd.io/application: etcd
      cozy-etcd.io/driver: etcd-controller
      cozy-etcd.io/proof: Pending
      cozy-etcd.io/restorejob: again
    name: again
    namespace: restore-after-deletion
    uid: 486d6bd2-4e94-481a-b3f6-c786925161ed
  spec:
    applicationRef:
      apiGroup: apps.cozystack.io
      kind: Etcd
      name: etcd
    driverMetadata:
      cozy-etcd.io/cluster-id: 37fab1250690
      cozy-etcd.io/cluster-spec: "{\"additionalMetadata\":{\"labels\":{\"cozystack.io/service\":\"etcd\"}},\"futureField\":{\"numbers\":[0.1,1e-7,1.5e+21,123456789.125,9007199254740993],\"text\":\"\\u003ca\\u003e
        \\u0026 \\\"b\\\" \\\\ / é \\u2028 \\u2029 \\b \\f \\u0001 � \U0001F600\",\"é\":{},\"～\":[],\"\U0001F600\":true},\"options\":{\"quotaBackendBytes\":1073741824,\"snapshotCount\":10000},\"progressDeadlineSeconds\":600,\"replicas\":1,\"storage\":{\"medium\":\"\",\"size\":\"1Gi\"},\"version\":\"3.6.11\"}"
      cozy-etcd.io/cluster-uid: 37fab125-0690-4a6e-85ff-691d9381ea04
      cozy-etcd.io/control-planes: '[]'
      cozy-etcd.io/etcd-version: 3.6.11
      cozy-etcd.io/lineage: 37fab125-0690-4a6e-85ff-691d9381ea04
      cozy-etcd.io/revision: "1000"
      cozy-etcd.io/safety-for: again
      etcd.aenix.io/backup-name: again-25f9c82c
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
    takenAt: "2027-01-08T10:31:53Z"
  status:
    artifact:
      checksum: sha256:5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a
      sizeBytes: 20512
      uri: s3://b/p/again-25f9c82c.db
    conditions:
    - lastTransitionTime: "2027-01-08T10:31:53Z"
      message: s3://b/p/again-25f9c82c.db, 20512 bytes, sha256:5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a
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
configmaps/cozy-etcd/restore-25f9c82c-a3e6-4b00-aa23-e99e4342c9b5:
  apiVersion: v1
  binaryData:
    cluster.json.gz: H4sIAAAAAAAA/8SUy3KkNhSGX4U62wgs0Xd2sZ3bwqs4XsR4IeDgJi0QkYTL7S6q8hhZJWs/hGsWfiDPI0whGrrxtNtTUzU1Kwn4OZfvXDbAy+wKlc5kAQGgiRNXlqi4kcqL5cNaGx6vvEye3DEuyiX3gcAqKxII4CcTJ2ei0gYVEMjR8IQbDsEGeFFIw00mC908Np+8JYrc08sThQK5RrfgOW49bv8+KNEljxudQm2kQpenBpWboMDGPNQEBI9QWD+8LL1VFaEq0KBugs55wW8xcaM1BPArihwIWC9GSrHKjJeK6j5OGukwniOi9yPaev05Q5FoCK6/CnJq/75cl42v1tQV699fsSbhNNinngavuLef3yC/qckxwTbLTW1lO8ZpcJxya/Yo43clO99WqUuMt66TJGuy4+JikPd+eAOeGtVdtm9Llnt0/q6k4ac8XmGRnK4N6i42XfBSL6U5k1VheggKS5HFfKcyUvFbbG3p7GGH666rdeu25aMgsG3lxrIwSgphx6btg7YxfixLsQYCJrOt6FN/5lLm0vklo8GIBRP/T6jJN+wmbbipLByvSzJuB/y38/6FLNoi9BwU8mR9gXmESn+e8iC+Vwn/USbcIBDQVaRQy0rZydqG8T1B9C2XVqZSaIUDLkXV59s8Grw33f35sbu9PP3XXT/+/+8/LZwBne0S+UtGnkFt3uJzFMQNgeHy+rIt1eV4eKh2I3V4oFpftt2HhHow19RjhKE7I8yb4A8+I8wfjSfT2XzhMX9CFpTO2GLhT8azMV0sRjcEWooQVpSOYm4PdJrDnzohRCE4YeicOM+PTlj51J+3x8IJIydMrZAy5+XDk2NpE+gqYetwfUOgrYJRFdYN6X4XHNgEjM5GszGb+2MCr/YBo5TSmkCp5K1Crc+RJyIr8HdshkNDMKWUwG5dMAJ7uyLHJKtyCKDpe7s1gP2SNRXp1waMvKnHGNT1pwAAAP//OEf/XKAHAAA=
  data:
    record.json: |-
      {
        "formatVersion": 3,
        "job": {
          "namespace": "restore-after-deletion",
          "name": "again",
          "uid": "25f9c82c-a3e6-4b00-aa23-e99e4342c9b5"
        },
        "application": "etcd",
        "createdAt": "2027-01-08T10:31:52Z",
        "beganAt": "2027-01-08T10:31:52.632175Z",
        "timeoutSeconds": 900,
        "backupUID": "8624d166-3054-459d-808f-f10fd0714001",
        "lineage": "37fab125-0690-4a6e-85ff-691d9381ea04",
        "previousLineage": "37fab125-0690-4a6e-85ff-691d9381ea04",
        "source": {
          "endpoint": "http://s3:9000",
          "bucket": "b",
          "key": "p/x.db",
          "region": "r",
          "forcePathStyle": true,
          "credentialsSecretName": "creds"
        },
        "revision": 900,
        "takenAt": "2027-01-08T10:31:52Z",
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
          "key": "p/x.prepared-25f9c82c-a3e6-4b00-aa23-e99e4342c9b5.db",
          "bump": 1000100,
          "live": 1000,
          "revision": 1001000
        },
        "findings": {
          "databaseBytes": 0,
          "liveMember": "etcd-37fa0",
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
          "clusterUID": "37fab125-0690-4a6e-85ff-691d9381ea04",
          "snapshot": "again-25f9c82c",
          "backup": "again",
          "source": {
            "endpoint": "http://s3:9000",
            "bucket": "b",
            "key": "p/again-25f9c82c.db",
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
          "readyAt": "2027-01-08T10:31:53Z",
          "takenAt": "2027-01-08T10:31:53Z",
          "completedAt": "2027-01-08T10:31:53Z"
        },
        "ran": {
          "version": "3.6.11"
        },
        "specFrom": "LiveCluster",
        "sha256": "e474cb09aace29a0f0a604bf6a67fe2cd713ab07f133db581c13da140807577e",
        "oldUID": "37fab125-0690-4a6e-85ff-691d9381ea04",
        "oldClusterID": "37fab1250690",
        "release": {
          "name": "etcd",
          "uid": "084f3ea3-8643-493f-8cdb-c214ce24c0c9"
        },
        "steps": {
          "Delete": "2027-01-08T10:31:54Z",
          "Suspend": "2027-01-08T10:31:53Z"
        }
      }
  kind: ConfigMap
  metadata:
    annotations:
      cozy-etcd.io/application: restore-after-deletion/etcd
      cozy-etcd.io/restorejob: restore-after-deletion/again
    creationTimestamp: "2027-01-08T10:31:52Z"
    labels:
      cozy-etcd.io/namespace: restore-after-deletion
      cozy-etcd.io/record: restore
    name: restore-25f9c82c-a3e6-4b00-aa23-e99e4342c9b5
    namespace: cozy-etcd
    uid: 7007f970-0620-4e18-a2fd-fbc90ee1b0d0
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
        "writtenAt": "2027-01-08T10:31:52Z",
        "snapshot": {
          "takenAt": "2027-01-08T10:31:52Z",
          "etcdVersion": "3.6",
          "revision": 900,
          "keys": 7,
          "bytes": 0,
          "objectBytes": 20512
        },
        "live": {
          "member": "etcd-37fa0",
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
      Restore of restore-after-deletion/etcd from Backup good (RestoreJob again), written 2027-01-08 10:31:52 UTC
      Snapshot:  taken 2027-01-08 10:31:52 UTC, etcd 3.6, revision 900, 7 keys, 0 B of data, 20.0 KiB in S3
      Live:      member etcd-37fa0 is at revision 1000 with 0 keys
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
    creationTimestamp: "2027-01-08T10:31:52Z"
    name: again-report
    namespace: restore-after-deletion
    ownerReferences:
    - apiVersion: backups.cozystack.io/v1alpha1
      blockOwnerDeletion: true
      controller: true
      kind: RestoreJob
      name: again
      uid: 25f9c82c-a3e6-4b00-aa23-e99e4342c9b5
    uid: 6d11c939-5d55-467a-8d5c-bbd859197336
