backups.cozystack.io/backups/restore-deleted/again:
  apiVersion: backups.cozystack.io/v1alpha1
  kind: Backup
  metadata:
    creationTimestamp: "2026-12-21T23:35:16Z"
    generation: 1
    labels:
      cozy-etcd.io/restorejob: again
    name: again
    namespace: restore-deleted
    uid: 639db06e-2a60-4ec4-8977-74b8a7968a4d
  spec:
    applicationRef:
      apiGroup: apps.cozystack.io
      kind: Etcd
      name: etcd
    driverMetadata:
      cozy-etcd.io/cluster-id: 3326b6f8a15f
      cozy-etcd.io/cluster-spec: '{"additionalMetadata":{"labels":{"cozystack.io/service":"etcd"}},"options":{"quotaBackendBytes":1073741824,"snapshotCount":10000},"progressDeadlineSeconds":600,"replicas":1,"storage":{"medium":"","size":"1Gi"},"version":"3.6.11"}'
      cozy-etcd.io/cluster-uid: 3326b6f8-a15f-4a1f-95be-f02e3b9cac15
      etcd.aenix.io/backup-name: again-e17ff6df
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
    takenAt: "2026-12-21T23:35:15Z"
  status:
    artifact:
      checksum: sha256:5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a
      sizeBytes: 20512
      uri: s3://b/p/again-e17ff6df.db
    conditions:
    - lastTransitionTime: "2026-12-21T23:35:16Z"
      message: s3://b/p/again-e17ff6df.db, 20512 bytes, sha256:5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a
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
backups.cozystack.io/backups/restore-deleted/good:
  apiVersion: backups.cozystack.io/v1alpha1
  kind: Backup
  metadata:
    creationTimestamp: "2026-12-21T23:35:09Z"
    generation: 1
    name: good
    namespace: restore-deleted
    uid: 9208d3dd-ab9f-40a6-90b6-0e36df2e4fc0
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
    takenAt: "2026-12-21T23:35:09Z"
  status:
    artifact:
      sizeBytes: 1
      uri: s3://b/p/x.db
    phase: Ready
backups.cozystack.io/restorejobs/restore-deleted/again:
  apiVersion: backups.cozystack.io/v1alpha1
  kind: RestoreJob
  metadata:
    annotations:
      cozy-etcd.io/run-as-uid: e17ff6df-471a-42d7-bb7d-33edc34aa250
    creationTimestamp: "2026-12-21T23:35:09Z"
    finalizers:
    - cozy-etcd.io/restore
    generation: 2
    name: again
    namespace: restore-deleted
    uid: e17ff6df-471a-42d7-bb7d-33edc34aa250
  spec:
    backupRef:
      name: good
    options:
      keepOldVolumes: 72h
      restoreTimeoutSeconds: 900
  status:
    conditions:
    - lastTransitionTime: "2026-12-21T23:35:12Z"
      message: preparing the safety copy, Backup "again"
      observedGeneration: 2
      reason: Preparing
      status: "False"
      type: Ready
    - lastTransitionTime: "2026-12-21T23:35:12Z"
      message: preparing the safety copy, Backup "again"
      observedGeneration: 2
      reason: Preparing
      status: "True"
      type: Reconciling
    - lastTransitionTime: "2026-12-21T23:35:13Z"
      message: sha256 5f328b6e47e580832649211a258d2d82bcf13dce71c465c4bfaee0de20b59211
        of the spec from LiveCluster, in record restore-e17ff6df-471a-42d7-bb7d-33edc34aa250
      observedGeneration: 2
      reason: Captured
      status: "True"
      type: Captured
    - lastTransitionTime: "2026-12-21T23:35:13Z"
      message: 2 keys vanish and 0 appear; see ConfigMap again-report
      observedGeneration: 2
      reason: Reported
      status: "True"
      type: Reported
    - lastTransitionTime: "2026-12-21T23:35:15Z"
      message: safety snapshot "again-e17ff6df" is under way
      observedGeneration: 2
      reason: SnapshotRunning
      status: "False"
      type: SafetyCopied
    message: preparing the safety copy, Backup "again"
    phase: Running
    startedAt: "2026-12-21T23:35:12Z"
configmaps/cozy-etcd/restore-e17ff6df-471a-42d7-bb7d-33edc34aa250:
  apiVersion: v1
  binaryData:
    cluster.json.gz: H4sIAAAAAAAA/7STy27bPBCF32XWlCLK+ZO/3DVJb4usmmaRoouxOI4JUyRLjoI6ht69oORr6jhAgS4lHs7M+XhmBRjMPcVkvAMFxI0ufKCI7GPZ+OdlYmwWpfFnTxJtmGMNAhbGaVDwgRt9bbvEFEFAS4waGUGtAJ3zjGy8S/kzH5Vzsm2Z5meRLGGiwmFL647r20clKWCTdZES+0iFJktMGnoBFqdkhwYYQrnophQdMaU8bYsOH0kX0yUo+Ey2BQFDefbeLgyXM9v9anSWHg5yQnRilHW7j4asTqC+/xXW2XD7bhlyk7HUvdz+v5fZ6Uztc56pF6TH41dYr3pxSrC2t+oH2Q7uTJ3GO5Y9CfdNya73oEyBmnVrrU12h/b2wPf+eAc8E8Uns1/Lhz06PzvPeIXNgpy+WjKlzWzJYUhzz9e+c7yFEClY0+BOxT7iI421knne4XravPXYduQTQQ15KhrvOHprh0UZczAG430IdgkC2AwZrKv6opB1Ucu7eqIm/6nq3QP04h+mKTFyN8ApNyabcaW/3Gx/eDc+wpZDJNTLW2qnFNOflg/me2H4W9DIBAJSN42UfBeHlVqP8ToIKR+g/yHgcFnf2MpNjI6HaBeh4wEam2RrexE6EiBZXU4uz+X/9bmAFzGSVVVVvYAQ/WOklG4ItTWOvlJmmkBdVJWAXcqkgL2ItaRN14KCjGsIG8hPJhvbpg0m5UUpJfT97wAAAP//oTO5tskFAAA=
  data:
    record.json: |-
      {
        "formatVersion": 1,
        "job": {
          "namespace": "restore-deleted",
          "name": "again",
          "uid": "e17ff6df-471a-42d7-bb7d-33edc34aa250"
        },
        "application": "etcd",
        "createdAt": "2026-12-21T23:35:12Z",
        "source": {
          "endpoint": "http://s3:9000",
          "bucket": "b",
          "key": "p/x.db",
          "region": "r",
          "forcePathStyle": true,
          "credentialsSecretName": "creds"
        },
        "revision": 900,
        "takenAt": "2026-12-21T23:35:09Z",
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
          "key": "p/x.prepared-e17ff6df-471a-42d7-bb7d-33edc34aa250.db",
          "bump": 1000100,
          "live": 1000,
          "revision": 1001000
        },
        "findings": {
          "databaseBytes": 0,
          "liveMember": "etcd-33260",
          "liveRevision": 1000,
          "liveKeys": 2,
          "vanish": {
            "keys": 2,
            "prefixes": [
              {
                "prefix": "/registry/pods",
                "keys": 2
              }
            ]
          },
          "appear": {
            "keys": 0
          }
        },
        "strategy": "s3",
        "safety": {
          "clusterUID": "3326b6f8-a15f-4a1f-95be-f02e3b9cac15",
          "snapshot": "again-e17ff6df",
          "backup": "again",
          "source": {
            "endpoint": "http://s3:9000",
            "bucket": "b",
            "key": "p/again-e17ff6df.db",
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
            "key": "p/again-e17ff6df.prepared-e17ff6df-471a-42d7-bb7d-33edc34aa250.db",
            "bump": 1001000100,
            "revision": 1001001000
          }
        },
        "ran": {
          "version": "3.6.11"
        },
        "keepVolumesSeconds": 259200,
        "volumes": [
          {
            "name": "restore-deleted-data-etcd-33260",
            "claimUID": "bd857b09-0523-427b-8c72-c08fc72d0d95",
            "policy": "Delete"
          }
        ],
        "keptUntil": "2026-12-24T23:35:18Z",
        "timeoutSeconds": 900,
        "specFrom": "LiveCluster",
        "sha256": "5f328b6e47e580832649211a258d2d82bcf13dce71c465c4bfaee0de20b59211",
        "oldUID": "3326b6f8-a15f-4a1f-95be-f02e3b9cac15",
        "oldClusterID": "3326b6f8a15f",
        "release": {
          "name": "etcd",
          "uid": "106d1038-47dc-4f7c-a25e-f25e9cf755ea"
        },
        "steps": {
          "Delete": "2026-12-21T23:35:19Z",
          "KeepVolumes": "2026-12-21T23:35:18Z",
          "Suspend": "2026-12-21T23:35:18Z"
        }
      }
  kind: ConfigMap
  metadata:
    annotations:
      cozy-etcd.io/application: restore-deleted/etcd
      cozy-etcd.io/restorejob: restore-deleted/again
    creationTimestamp: "2026-12-21T23:35:12Z"
    labels:
      cozy-etcd.io/namespace: restore-deleted
      cozy-etcd.io/record: restore
    name: restore-e17ff6df-471a-42d7-bb7d-33edc34aa250
    namespace: cozy-etcd
    uid: 878d9df2-7521-4d00-9e07-e7a91b42bc9c
configmaps/restore-deleted/again-report:
  apiVersion: v1
  data:
    report.json: |
      {
        "formatVersion": 1,
        "namespace": "restore-deleted",
        "restoreJob": "again",
        "application": "etcd",
        "backup": "good",
        "dryRun": false,
        "writtenAt": "2026-12-21T23:35:13Z",
        "snapshot": {
          "takenAt": "2026-12-21T23:35:09Z",
          "etcdVersion": "3.6",
          "revision": 900,
          "keys": 7,
          "bytes": 0,
          "objectBytes": 20512
        },
        "live": {
          "member": "etcd-33260",
          "revision": 1000,
          "keys": 2
        },
        "revisionDistance": 100,
        "vanish": {
          "keys": 2,
          "prefixes": [
            {
              "prefix": "/registry/pods",
              "keys": 2
            }
          ]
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
        }
      }
    report.txt: |
      Restore of restore-deleted/etcd from Backup good (RestoreJob again), written 2026-12-21 23:35:13 UTC
      Snapshot:  taken 2026-12-21 23:35:09 UTC, etcd 3.6, revision 900, 7 keys, 0 bytes in them, 20512 bytes in S3
      Live:      member etcd-33260 is at revision 1000 with 2 keys
      Distance:  100 revisions
      Vanish:    2 keys
                 2 /registry/pods
      Appear:    0 keys
      Control planes: none, as no DataStore points here
      Fit:       yes: 20480 bytes in use, a quota of 1073741824, a volume of 1073741824; etcd 3.6 onto 3.6.11; auth false and false
      Downtime:  unknown, as no restore of this application has been measured
  kind: ConfigMap
  metadata:
    creationTimestamp: "2026-12-21T23:35:13Z"
    name: again-report
    namespace: restore-deleted
    ownerReferences:
    - apiVersion: backups.cozystack.io/v1alpha1
      blockOwnerDeletion: true
      controller: true
      kind: RestoreJob
      name: again
      uid: e17ff6df-471a-42d7-bb7d-33edc34aa250
    uid: f91d8b52-6682-4088-98f4-96f7e2b43d55
etcd-operator.cozystack.io/etcdsnapshots/restore-deleted/again-e17ff6df:
  apiVersion: etcd-operator.cozystack.io/v1alpha2
  kind: EtcdSnapshot
  metadata:
    annotations:
      cozy-etcd.io/cluster-id: 3326b6f8a15f
      cozy-etcd.io/cluster-spec: '{"additionalMetadata":{"labels":{"cozystack.io/service":"etcd"}},"options":{"quotaBackendBytes":1073741824,"snapshotCount":10000},"progressDeadlineSeconds":600,"replicas":1,"storage":{"medium":"","size":"1Gi"},"version":"3.6.11"}'
      cozy-etcd.io/cluster-uid: 3326b6f8-a15f-4a1f-95be-f02e3b9cac15
      cozy-etcd.io/parameters: "null"
      cozy-etcd.io/strategy: s3
    creationTimestamp: "2026-12-21T23:35:15Z"
    generation: 1
    labels:
      cozy-etcd.io/restorejob: again
    name: again-e17ff6df
    namespace: restore-deleted
    ownerReferences:
    - apiVersion: backups.cozystack.io/v1alpha1
      blockOwnerDeletion: true
      controller: true
      kind: RestoreJob
      name: again
      uid: e17ff6df-471a-42d7-bb7d-33edc34aa250
    uid: 950cc16f-b308-4341-bbe6-025c6df3bc52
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
      uri: s3://b/p/again-e17ff6df.db
    conditions:
    - lastTransitionTime: "2026-12-21T23:35:16Z"
      message: says the operator
      reason: SnapshotStored
      status: "True"
      type: Ready
    phase: Complete
helm.toolkit.fluxcd.io/helmreleases/restore-deleted/etcd:
  apiVersion: helm.toolkit.fluxcd.io/v2
  kind: HelmRelease
  metadata:
    annotations:
      cozy-etcd.io/suspended-by: e17ff6df-471a-42d7-bb7d-33edc34aa250
    creationTimestamp: "2026-12-21T23:35:09Z"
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
      time: "2026-12-21T23:35:09Z"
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
      time: "2026-12-21T23:35:18Z"
    name: etcd
    namespace: restore-deleted
    uid: 106d1038-47dc-4f7c-a25e-f25e9cf755ea
  spec:
    chartRef:
      kind: OCIRepository
      name: etcd
    interval: 1m0s
    suspend: true
  status:
    observedGeneration: -1
leases/restore-deleted/etcd-lock.cozy-etcd.io:
  apiVersion: coordination.k8s.io/v1
  kind: Lease
  metadata:
    annotations:
      cozy-etcd.io/application: etcd
      cozy-etcd.io/fence-helmrelease: etcd/106d1038-47dc-4f7c-a25e-f25e9cf755ea
      cozy-etcd.io/fence-restorejob: again
      cozy-etcd.io/fence-source: http://s3:9000/b/p/x.prepared-e17ff6df-471a-42d7-bb7d-33edc34aa250.db
    creationTimestamp: "2026-12-21T23:35:12Z"
    labels:
      app.kubernetes.io/managed-by: etcd-controller
      cozy-etcd.io/fence: "on"
      cozy-etcd.io/lock: application
    name: etcd-lock.cozy-etcd.io
    namespace: restore-deleted
    uid: ff39c5fd-20cf-4764-9269-79abd83ff361
  spec:
    acquireTime: "2026-12-21T23:35:12.226034Z"
    holderIdentity: RestoreJob/again/e17ff6df-471a-42d7-bb7d-33edc34aa250
    leaseTransitions: 1
    renewTime: "2026-12-21T23:35:19.212954Z"
persistentvolumes/restore-deleted-data-etcd-33260:
  apiVersion: v1
  kind: PersistentVolume
  metadata:
    annotations:
      cozy-etcd.io/kept-claim-uid: bd857b09-0523-427b-8c72-c08fc72d0d95
      cozy-etcd.io/kept-until: "2026-12-24T23:35:18Z"
      cozy-etcd.io/prior-reclaim-policy: Delete
    creationTimestamp: "2026-12-21T23:35:11Z"
    finalizers:
    - kubernetes.io/pv-protection
    labels:
      cozy-etcd.io/kept-by: e17ff6df-471a-42d7-bb7d-33edc34aa250
    name: restore-deleted-data-etcd-33260
    uid: eec9dd16-7006-41c8-8274-fb7a6f9995fb
  spec:
    accessModes:
    - ReadWriteOnce
    capacity:
      storage: 1Gi
    claimRef:
      kind: PersistentVolumeClaim
      name: data-etcd-33260
      namespace: restore-deleted
      uid: bd857b09-0523-427b-8c72-c08fc72d0d95
    hostPath:
      path: /nowhere
      type: ""
    persistentVolumeReclaimPolicy: Retain
    volumeMode: Filesystem
  status:
    lastPhaseTransitionTime: "2026-12-21T23:35:11Z"
    phase: Pending
secrets/restore-deleted/creds:
  apiVersion: v1
  data:
    AWS_ACCESS_KEY_ID: YQ==
    AWS_SECRET_ACCESS_KEY: cA==
  kind: Secret
  metadata:
    creationTimestamp: "2026-12-21T23:35:09Z"
    name: creds
    namespace: restore-deleted
    uid: 2478dbba-1814-44c5-b289-e1c6909acbbb
  type: Opaque
