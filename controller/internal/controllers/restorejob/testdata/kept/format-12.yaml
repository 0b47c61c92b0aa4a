backups.cozystack.io/backups/restore-after-deletion/again:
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
    namespace: restore-after-deletion
    uid: ed93f75d-a3de-4c49-9282-97ef1590086d
  spec:
    applicationRef:
      apiGroup: apps.cozystack.io
      kind: Etcd
      name: etcd
    driverMetadata:
      cozy-etcd.io/cluster-id: db4016e2ce1e
      cozy-etcd.io/cluster-spec: '{"additionalMetadata":{"labels":{"cozystack.io/service":"etcd"}},"options":{"quotaBackendBytes":1073741824,"snapshotCount":10000},"progressDeadlineSeconds":600,"replicas":1,"storage":{"medium":"","size":"1Gi"},"version":"3.6.11"}'
      cozy-etcd.io/cluster-uid: db4016e2-ce1e-4f8a-9137-aa10e0b99259
      cozy-etcd.io/control-planes: '[]'
      cozy-etcd.io/etcd-version: 3.6.11
      cozy-etcd.io/lineage: db4016e2-ce1e-4f8a-9137-aa10e0b99259
      cozy-etcd.io/revision: "1000"
      cozy-etcd.io/safety-for: again
      etcd.aenix.io/backup-name: again-c8e97cda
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
      uri: s3://b/p/again-c8e97cda.db
    conditions:
    - lastTransitionTime: "2027-01-04T22:11:57Z"
      message: s3://b/p/again-c8e97cda.db, 20512 bytes, sha256:5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a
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
configmaps/cozy-etcd/restore-c8e97cda-1266-48b8-a1fc-13ac2cfffc4f:
  apiVersion: v1
  binaryData:
    cluster.json.gz: H4sIAAAAAAAA/7STz27bPBDE32XPlCI6+ZIPvDVJ/x1yappDix7W4jomTJEsuQrqGHr3gpJtyanrFAV6tDXa2flpdgMYzAPFZLwDBcS1LnygiOxjWfvndWKsV6XxZ08SbVjiDASsjNOg4C3X+sa2iSmCgIYYNTKC2gA65xnZeJfyz/yoXJJtyrQ8i2QJExUOG9o6bt8+KkkB66yLlNhHKnDBFAtNlvJ46ARYnJPtfTCEctXOKTpiSnnpBh0+ki7ma1DwgWwDAnoX9t6uDJcL2/6odZYe7nNC9PpGW9d3hqxOoL7+FeRF//b9OmSvYdSD3P//IHPghZpSX6gX3IfHvyG/6cQpwTblputlI+OFOk15GHuS8auS0btXpkD11lprk9OhvTvIPV3vgGei+GSms3yY0PneesZrrFfk9PWaKe12Sw5DWnq+8a3jPYRIwZoaRxX7iI80zErmecT1tPvWg+3AJ4Lqa1XU3nH01vZnM/RgKMabEOwaBLDpqzirZldFJYvq4n42U1Kq/y6/QCf+YZsSI7c9nHIXsh4O/OPt/g/vho+w5xAJ9fqOmjnF9Gvkg/1eBP4cNDKBgNTOIyXfxv6ytmu8AuKbgMOb/bPj3LXpeJfGJh3v0eCVE06adKRHsro6v7qQ/88uBLxok6yqquoEhOgfI6V0S6itcfSJMtoE6rKqBIxlkwImTWtIm7YBBZla3zmQ700Oti8dnJeXpZTQdT8DAAD//wSicU/eBQAA
  data:
    record.json: |-
      {
        "formatVersion": 1,
        "job": {
          "namespace": "restore-after-deletion",
          "name": "again",
          "uid": "c8e97cda-1266-48b8-a1fc-13ac2cfffc4f"
        },
        "application": "etcd",
        "createdAt": "2027-01-04T22:11:56Z",
        "beganAt": "2027-01-04T22:11:56.723926Z",
        "timeoutSeconds": 900,
        "backupUID": "b5a204a1-d2fa-4d82-bcc9-1d19699d6eed",
        "lineage": "db4016e2-ce1e-4f8a-9137-aa10e0b99259",
        "previousLineage": "db4016e2-ce1e-4f8a-9137-aa10e0b99259",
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
          "key": "p/x.prepared-c8e97cda-1266-48b8-a1fc-13ac2cfffc4f.db",
          "bump": 1000100,
          "live": 1000,
          "revision": 1001000
        },
        "findings": {
          "databaseBytes": 0,
          "liveMember": "etcd-db400",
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
          "clusterUID": "db4016e2-ce1e-4f8a-9137-aa10e0b99259",
          "snapshot": "again-c8e97cda",
          "backup": "again",
          "source": {
            "endpoint": "http://s3:9000",
            "bucket": "b",
            "key": "p/again-c8e97cda.db",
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
          "readyAt": "2027-01-04T22:11:57Z"
        },
        "ran": {
          "version": "3.6.11"
        },
        "specFrom": "LiveCluster",
        "sha256": "d3dcf0754f4caacd5909ac1ae7b66b27213a766be07758756acb48dc9abea291",
        "oldUID": "db4016e2-ce1e-4f8a-9137-aa10e0b99259",
        "oldClusterID": "db4016e2ce1e",
        "release": {
          "name": "etcd",
          "uid": "2785a02e-2fed-40ba-ba81-846b3b4a2811"
        },
        "steps": {
          "Delete": "2027-01-04T22:11:58Z",
          "Suspend": "2027-01-04T22:11:57Z"
        }
      }
  kind: ConfigMap
  metadata:
    annotations:
      cozy-etcd.io/application: restore-after-deletion/etcd
      cozy-etcd.io/restorejob: restore-after-deletion/again
    creationTimestamp: "2027-01-04T22:11:56Z"
    labels:
      cozy-etcd.io/namespace: restore-after-deletion
      cozy-etcd.io/record: restore
    name: restore-c8e97cda-1266-48b8-a1fc-13ac2cfffc4f
    namespace: cozy-etcd
    uid: 978811be-d455-4a78-bf2b-a7d7340a8009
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
          "member": "etcd-db400",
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
      Restore of restore-after-deletion/etcd from Backup good (RestoreJob again), written 2027-01-04 22:11:57 UTC
      Snapshot:  taken 2027-01-04 22:11:56 UTC, etcd 3.6, revision 900, 7 keys, 0 B of data, 20.0 KiB in S3
      Live:      member etcd-db400 is at revision 1000 with 0 keys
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
    namespace: restore-after-deletion
    ownerReferences:
    - apiVersion: backups.cozystack.io/v1alpha1
      blockOwnerDeletion: true
      controller: true
      kind: RestoreJob
      name: again
      uid: c8e97cda-1266-48b8-a1fc-13ac2cfffc4f
    uid: 068215b7-00ac-43ad-9775-f8fcf6c80c68
