backups.cozystack.io/backups/restore-replace-recreated/again:
  apiVersion: backups.cozystack.io/v1alpha1
  kind: Backup
  metadata:
    creationTimestamp: "2026-12-25T21:15:13Z"
    generation: 1
    labels:
      cozy-etcd.io/application: etcd
      cozy-etcd.io/driver: etcd-controller
      cozy-etcd.io/proof: Pending
      cozy-etcd.io/restorejob: again
    name: again
    namespace: restore-replace-recreated
    uid: dae75803-7f8f-44e7-8e3a-a03650e457aa
  spec:
    applicationRef:
      apiGroup: apps.cozystack.io
      kind: Etcd
      name: etcd
    driverMetadata:
      cozy-etcd.io/cluster-id: 5485d8b533c7
      cozy-etcd.io/cluster-spec: '{"additionalMetadata":{"labels":{"cozystack.io/service":"etcd"}},"options":{"quotaBackendBytes":1073741824,"snapshotCount":10000},"progressDeadlineSeconds":600,"replicas":1,"storage":{"medium":"","size":"1Gi"},"version":"3.6.11"}'
      cozy-etcd.io/cluster-uid: 5485d8b5-33c7-4c1a-818e-df3180f74719
      cozy-etcd.io/etcd-version: 3.6.11
      cozy-etcd.io/revision: "1000"
      etcd.aenix.io/backup-name: again-486ab539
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
    takenAt: "2026-12-25T21:15:06Z"
  status:
    artifact:
      checksum: sha256:5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a
      sizeBytes: 20512
      uri: s3://b/p/again-486ab539.db
    conditions:
    - lastTransitionTime: "2026-12-25T21:15:09Z"
      message: s3://b/p/again-486ab539.db, 20512 bytes, sha256:5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a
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
backups.cozystack.io/backups/restore-replace-recreated/good:
  apiVersion: backups.cozystack.io/v1alpha1
  kind: Backup
  metadata:
    creationTimestamp: "2026-12-25T21:14:18Z"
    generation: 1
    name: good
    namespace: restore-replace-recreated
    uid: ef1a8f2e-d42f-49bd-b12b-b58cb424a318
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
    takenAt: "2026-12-25T21:14:17Z"
  status:
    artifact:
      sizeBytes: 1
      uri: s3://b/p/x.db
    phase: Ready
backups.cozystack.io/restorejobs/restore-replace-recreated/again:
  apiVersion: backups.cozystack.io/v1alpha1
  kind: RestoreJob
  metadata:
    annotations:
      cozy-etcd.io/run-as-uid: 486ab539-9f65-45e7-a8ea-4f5e1f1e6481
    creationTimestamp: "2026-12-25T21:14:18Z"
    finalizers:
    - cozy-etcd.io/restore
    generation: 1
    labels:
      cozy-etcd.io/driver: etcd-controller
    name: again
    namespace: restore-replace-recreated
    uid: 486ab539-9f65-45e7-a8ea-4f5e1f1e6481
  spec:
    backupRef:
      name: good
    options:
      restoreTimeoutSeconds: 900
  status:
    conditions:
    - lastTransitionTime: "2026-12-25T21:14:35Z"
      message: nothing is left of the former cluster 5485d8b5-33c7-4c1a-818e-df3180f74719
      observedGeneration: 1
      reason: Recreating
      status: "False"
      type: Ready
    - lastTransitionTime: "2026-12-25T21:14:35Z"
      message: nothing is left of the former cluster 5485d8b5-33c7-4c1a-818e-df3180f74719
      observedGeneration: 1
      reason: Recreating
      status: "True"
      type: Reconciling
    - lastTransitionTime: "2026-12-25T21:14:43Z"
      message: sha256 e23b23c4573513bfaae92b50c72bfd40d21f4094365e5a7944bc1a658b977394
        of the spec from LiveCluster, in record restore-486ab539-9f65-45e7-a8ea-4f5e1f1e6481
      observedGeneration: 1
      reason: Captured
      status: "True"
      type: Captured
    - lastTransitionTime: "2026-12-25T21:14:53Z"
      message: 0 keys vanish and 0 appear; see ConfigMap again-report
      observedGeneration: 1
      reason: Reported
      status: "True"
      type: Reported
    - lastTransitionTime: "2026-12-25T21:15:22Z"
      message: Backup "again" holds the state before the restore
      observedGeneration: 1
      reason: SafetySnapshotStored
      status: "True"
      type: SafetyCopied
    - lastTransitionTime: "2026-12-25T21:15:22Z"
      message: HelmRelease "etcd" is suspended by this restore
      observedGeneration: 1
      reason: Suspended
      status: "True"
      type: Suspended
    - lastTransitionTime: "2026-12-25T21:15:31Z"
      message: only this restore can create the EtcdCluster, by Lease etcd-lock.cozy-etcd.io
      observedGeneration: 1
      reason: Fenced
      status: "True"
      type: Fenced
    - lastTransitionTime: "2026-12-25T21:15:31Z"
      message: nothing is left of the former cluster 5485d8b5-33c7-4c1a-818e-df3180f74719
      observedGeneration: 1
      reason: FormerClusterGone
      status: "True"
      type: Deleted
    message: nothing is left of the former cluster 5485d8b5-33c7-4c1a-818e-df3180f74719
    phase: Running
    startedAt: "2026-12-25T21:14:35Z"
configmaps/cozy-etcd/restore-486ab539-9f65-45e7-a8ea-4f5e1f1e6481:
  apiVersion: v1
  binaryData:
    cluster.json.gz: H4sIAAAAAAAA/7STTW/bPBCE/8ueKUVUPsHbm+TtxyGnpjmk6GFNrmPCFMmSVFDH0H8vKNmWnDpuUKAnw9KIs/Nwdg3o9QOFqJ0FAZSkKpyngMmFUrqXVUwol6V2J88cjV9gDQyW2ioQ8H+S6sa0MVEABg0lVJgQxBrQWpcwaWdj/ptflQsyTRkXJ4EMYaTCYkMbx83XByXRo8y6QDG5QEUgb1DmXxkIEynoGBickemt0Pty2c4oWEoU89wNWnwiVcxWIOATmQYY9EbJObPUqZyb9qdUWbo/0hHRu4baGH/QZFQE8e2vUM/7r+9XPtsNRz3w3fMHnjPPxZT9XLyiP7x+g/+6Y8cEm6DrrpeNmOfiOOjh2KOY/ygZvXtl9CQ31krpnA7N3V7u6Xh7PCOFZz09y/kJnR+tS3iNcklWXa8Sxe1s0aKPC5duXGvTDkK+ay1xVCUX8ImGs6J+GXE9b+96sB34BBB9swrpbArOmH55hh4MxfjPe7MCBkn3bayr+qLgdVGf39dc8DPBrx6hY/+wTTFhans45TakHNb88+3ugbPDJew4BEK1uqNmRiH+HnlvvleBv3qFiYBBbGeBomtDv1ybMd4GUZ8/Qvedwf7avns/t4U6XKexTIerNNjlkJMyHagSry5PL8/4VX3G4FWheFVVVcfAB/cUKMZbQmW0pS+U6UYQF1XFYOwbZzApW0NKtw0IyOD62gH/qHOwXe/gtLwoOYeu+xUAAP//RvOYiucFAAA=
  data:
    record.json: |-
      {
        "formatVersion": 1,
        "job": {
          "namespace": "restore-replace-recreated",
          "name": "again",
          "uid": "486ab539-9f65-45e7-a8ea-4f5e1f1e6481"
        },
        "application": "etcd",
        "createdAt": "2026-12-25T21:14:38Z",
        "timeoutSeconds": 900,
        "backupUID": "ef1a8f2e-d42f-49bd-b12b-b58cb424a318",
        "source": {
          "endpoint": "http://s3:9000",
          "bucket": "b",
          "key": "p/x.db",
          "region": "r",
          "forcePathStyle": true,
          "credentialsSecretName": "creds"
        },
        "revision": 900,
        "takenAt": "2026-12-25T21:14:17Z",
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
          "key": "p/x.prepared-486ab539-9f65-45e7-a8ea-4f5e1f1e6481.db",
          "bump": 1000100,
          "live": 1000,
          "revision": 1001000
        },
        "findings": {
          "databaseBytes": 0,
          "liveMember": "etcd-54850",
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
          "clusterUID": "5485d8b5-33c7-4c1a-818e-df3180f74719",
          "snapshot": "again-486ab539",
          "backup": "again",
          "source": {
            "endpoint": "http://s3:9000",
            "bucket": "b",
            "key": "p/again-486ab539.db",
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
            "key": "p/again-486ab539.prepared-486ab539-9f65-45e7-a8ea-4f5e1f1e6481.db",
            "bump": 1001000100,
            "revision": 1001001000
          },
          "readyAt": "2026-12-25T21:15:19Z"
        },
        "ran": {
          "version": "3.6.11"
        },
        "specFrom": "LiveCluster",
        "sha256": "e23b23c4573513bfaae92b50c72bfd40d21f4094365e5a7944bc1a658b977394",
        "oldUID": "5485d8b5-33c7-4c1a-818e-df3180f74719",
        "oldClusterID": "5485d8b533c7",
        "release": {
          "name": "etcd",
          "uid": "9a989b56-05c9-4b5d-9203-570af1e2c2ca"
        },
        "steps": {
          "Delete": "2026-12-25T21:15:27Z",
          "Suspend": "2026-12-25T21:15:20Z"
        }
      }
  kind: ConfigMap
  metadata:
    annotations:
      cozy-etcd.io/application: restore-replace-recreated/etcd
      cozy-etcd.io/restorejob: restore-replace-recreated/again
    creationTimestamp: "2026-12-25T21:14:40Z"
    labels:
      cozy-etcd.io/namespace: restore-replace-recreated
      cozy-etcd.io/record: restore
    name: restore-486ab539-9f65-45e7-a8ea-4f5e1f1e6481
    namespace: cozy-etcd
    uid: 69899646-9d5d-4319-b97a-19d41598eae6
configmaps/restore-replace-recreated/again-report:
  apiVersion: v1
  data:
    report.json: |
      {
        "formatVersion": 1,
        "namespace": "restore-replace-recreated",
        "restoreJob": "again",
        "application": "etcd",
        "backup": "good",
        "dryRun": false,
        "writtenAt": "2026-12-25T21:14:50Z",
        "snapshot": {
          "takenAt": "2026-12-25T21:14:17Z",
          "etcdVersion": "3.6",
          "revision": 900,
          "keys": 7,
          "bytes": 0,
          "objectBytes": 20512
        },
        "live": {
          "member": "etcd-54850",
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
        }
      }
    report.txt: |
      Restore of restore-replace-recreated/etcd from Backup good (RestoreJob again), written 2026-12-25 21:14:50 UTC
      Snapshot:  taken 2026-12-25 21:14:17 UTC, etcd 3.6, revision 900, 7 keys, 0 bytes in them, 20512 bytes in S3
      Live:      member etcd-54850 is at revision 1000 with 0 keys
      Distance:  100 revisions
      Vanish:    0 keys
      Appear:    0 keys
      Control planes: none, as no DataStore points here
      Fit:       yes: 20480 bytes in use, a quota of 1073741824, a volume of 1073741824; etcd 3.6 onto 3.6.11; auth false and false
      Downtime:  unknown, as no restore of this application has been measured
  kind: ConfigMap
  metadata:
    creationTimestamp: "2026-12-25T21:14:53Z"
    name: again-report
    namespace: restore-replace-recreated
    ownerReferences:
    - apiVersion: backups.cozystack.io/v1alpha1
      blockOwnerDeletion: true
      controller: true
      kind: RestoreJob
      name: again
      uid: 486ab539-9f65-45e7-a8ea-4f5e1f1e6481
    uid: 4243cffd-5141-4c64-93c3-7c178cde3cad
etcd-operator.cozystack.io/etcdclusters/restore-replace-recreated/etcd:
  apiVersion: etcd-operator.cozystack.io/v1alpha2
  kind: EtcdCluster
  metadata:
    annotations:
      cozy-etcd.io/restored-by: 486ab539-9f65-45e7-a8ea-4f5e1f1e6481
      meta.helm.sh/release-name: etcd
      meta.helm.sh/release-namespace: restore-replace-recreated
    creationTimestamp: "2026-12-25T21:15:31Z"
    generation: 1
    labels:
      app.kubernetes.io/managed-by: Helm
      helm.toolkit.fluxcd.io/name: etcd
      helm.toolkit.fluxcd.io/namespace: restore-replace-recreated
    managedFields:
    - apiVersion: etcd-operator.cozystack.io/v1alpha2
      fieldsType: FieldsV1
      fieldsV1:
        f:metadata:
          f:annotations:
            .: {}
            f:cozy-etcd.io/restored-by: {}
            f:meta.helm.sh/release-name: {}
            f:meta.helm.sh/release-namespace: {}
          f:labels:
            .: {}
            f:app.kubernetes.io/managed-by: {}
            f:helm.toolkit.fluxcd.io/name: {}
            f:helm.toolkit.fluxcd.io/namespace: {}
        f:spec:
          .: {}
          f:additionalMetadata:
            .: {}
            f:labels:
              .: {}
              f:cozystack.io/service: {}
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
          f:options:
            .: {}
            f:quotaBackendBytes: {}
            f:snapshotCount: {}
          f:progressDeadlineSeconds: {}
          f:replicas: {}
          f:storage:
            .: {}
            f:medium: {}
            f:size: {}
          f:version: {}
      manager: cozy-etcd-restore
      operation: Update
      time: "2026-12-25T21:15:31Z"
    name: etcd
    namespace: restore-replace-recreated
    uid: 48eba0c2-2fc8-46a7-a9df-bc9680bb8316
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
            key: p/x.prepared-486ab539-9f65-45e7-a8ea-4f5e1f1e6481.db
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
etcd-operator.cozystack.io/etcdsnapshots/restore-replace-recreated/again-486ab539:
  apiVersion: etcd-operator.cozystack.io/v1alpha2
  kind: EtcdSnapshot
  metadata:
    annotations:
      cozy-etcd.io/cluster-id: 5485d8b533c7
      cozy-etcd.io/cluster-spec: '{"additionalMetadata":{"labels":{"cozystack.io/service":"etcd"}},"options":{"quotaBackendBytes":1073741824,"snapshotCount":10000},"progressDeadlineSeconds":600,"replicas":1,"storage":{"medium":"","size":"1Gi"},"version":"3.6.11"}'
      cozy-etcd.io/cluster-uid: 5485d8b5-33c7-4c1a-818e-df3180f74719
      cozy-etcd.io/etcd-version: 3.6.11
      cozy-etcd.io/parameters: "null"
      cozy-etcd.io/revision: "1000"
      cozy-etcd.io/strategy: s3
    creationTimestamp: "2026-12-25T21:15:06Z"
    generation: 1
    labels:
      cozy-etcd.io/driver: etcd-controller
      cozy-etcd.io/restorejob: again
    name: again-486ab539
    namespace: restore-replace-recreated
    ownerReferences:
    - apiVersion: backups.cozystack.io/v1alpha1
      blockOwnerDeletion: true
      controller: true
      kind: RestoreJob
      name: again
      uid: 486ab539-9f65-45e7-a8ea-4f5e1f1e6481
    uid: be144e8d-998c-4453-888d-e57503201413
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
      uri: s3://b/p/again-486ab539.db
    conditions:
    - lastTransitionTime: "2026-12-25T21:15:09Z"
      message: says the operator
      reason: SnapshotStored
      status: "True"
      type: Ready
    phase: Complete
helm.toolkit.fluxcd.io/helmreleases/restore-replace-recreated/etcd:
  apiVersion: helm.toolkit.fluxcd.io/v2
  kind: HelmRelease
  metadata:
    annotations:
      cozy-etcd.io/suspended-by: 486ab539-9f65-45e7-a8ea-4f5e1f1e6481
    creationTimestamp: "2026-12-25T21:14:17Z"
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
      manager: old.test
      operation: Update
      time: "2026-12-25T21:14:17Z"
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
      time: "2026-12-25T21:15:21Z"
    - apiVersion: helm.toolkit.fluxcd.io/v2
      fieldsType: FieldsV1
      fieldsV1:
        f:status:
          f:observedGeneration: {}
      manager: old.test
      operation: Update
      subresource: status
      time: "2026-12-25T21:15:23Z"
    name: etcd
    namespace: restore-replace-recreated
    uid: 9a989b56-05c9-4b5d-9203-570af1e2c2ca
  spec:
    chartRef:
      kind: OCIRepository
      name: etcd
    interval: 1m0s
    suspend: true
  status:
    observedGeneration: 2
leases/restore-replace-recreated/etcd-lock.cozy-etcd.io:
  apiVersion: coordination.k8s.io/v1
  kind: Lease
  metadata:
    annotations:
      cozy-etcd.io/application: etcd
      cozy-etcd.io/fence-helmrelease: etcd/9a989b56-05c9-4b5d-9203-570af1e2c2ca
      cozy-etcd.io/fence-restorejob: again
      cozy-etcd.io/fence-source: http://s3:9000/b/p/x.prepared-486ab539-9f65-45e7-a8ea-4f5e1f1e6481.db
    creationTimestamp: "2026-12-25T21:14:32Z"
    labels:
      app.kubernetes.io/managed-by: etcd-controller
      cozy-etcd.io/fence: "on"
      cozy-etcd.io/lock: application
    name: etcd-lock.cozy-etcd.io
    namespace: restore-replace-recreated
    uid: 764b987a-d6af-47d0-b344-515032364e09
  spec:
    acquireTime: "2026-12-25T21:14:32.665027Z"
    holderIdentity: RestoreJob/again/486ab539-9f65-45e7-a8ea-4f5e1f1e6481
    leaseTransitions: 1
    renewTime: "2026-12-25T21:15:25.585996Z"
secrets/cozy-etcd/restore-486ab539-9f65-45e7-a8ea-4f5e1f1e6481:
  apiVersion: v1
  data:
    AWS_ACCESS_KEY_ID: YQ==
    AWS_SECRET_ACCESS_KEY: cA==
  kind: Secret
  metadata:
    annotations:
      cozy-etcd.io/restorejob: restore-replace-recreated/again
    creationTimestamp: "2026-12-25T21:14:58Z"
    labels:
      cozy-etcd.io/namespace: restore-replace-recreated
    name: restore-486ab539-9f65-45e7-a8ea-4f5e1f1e6481
    namespace: cozy-etcd
    ownerReferences:
    - apiVersion: v1
      kind: ConfigMap
      name: restore-486ab539-9f65-45e7-a8ea-4f5e1f1e6481
      uid: 69899646-9d5d-4319-b97a-19d41598eae6
    uid: ef902065-a24c-4fb8-a197-2a46edf9c205
  type: Opaque
secrets/restore-replace-recreated/creds:
  apiVersion: v1
  data:
    AWS_ACCESS_KEY_ID: YQ==
    AWS_SECRET_ACCESS_KEY: cA==
  kind: Secret
  metadata:
    creationTimestamp: "2026-12-25T21:14:18Z"
    name: creds
    namespace: restore-replace-recreated
    uid: 60ad9664-c1d3-40f9-9e7b-39502c319393
  type: Opaque
