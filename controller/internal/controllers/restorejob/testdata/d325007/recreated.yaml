backups.cozystack.io/backups/restore-recreated/again:
  apiVersion: backups.cozystack.io/v1alpha1
  kind: Backup
  metadata:
    creationTimestamp: "2026-12-21T23:35:16Z"
    generation: 1
    labels:
      cozy-etcd.io/restorejob: again
    name: again
    namespace: restore-recreated
    uid: d3fded00-3a8a-4173-865c-adf96e28fa65
  spec:
    applicationRef:
      apiGroup: apps.cozystack.io
      kind: Etcd
      name: etcd
    driverMetadata:
      cozy-etcd.io/cluster-id: 51474e89a4e1
      cozy-etcd.io/cluster-spec: '{"additionalMetadata":{"labels":{"cozystack.io/service":"etcd"}},"options":{"quotaBackendBytes":1073741824,"snapshotCount":10000},"progressDeadlineSeconds":600,"replicas":1,"storage":{"medium":"","size":"1Gi"},"version":"3.6.11"}'
      cozy-etcd.io/cluster-uid: 51474e89-a4e1-43aa-96ad-07dad36b9359
      etcd.aenix.io/backup-name: again-5d11be9d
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
      uri: s3://b/p/again-5d11be9d.db
    conditions:
    - lastTransitionTime: "2026-12-21T23:35:16Z"
      message: s3://b/p/again-5d11be9d.db, 20512 bytes, sha256:5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a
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
backups.cozystack.io/backups/restore-recreated/good:
  apiVersion: backups.cozystack.io/v1alpha1
  kind: Backup
  metadata:
    creationTimestamp: "2026-12-21T23:35:09Z"
    generation: 1
    name: good
    namespace: restore-recreated
    uid: bfef8d2f-4204-460b-aaf9-6940291bc039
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
backups.cozystack.io/restorejobs/restore-recreated/again:
  apiVersion: backups.cozystack.io/v1alpha1
  kind: RestoreJob
  metadata:
    annotations:
      cozy-etcd.io/run-as-uid: 5d11be9d-109f-490d-b0cb-82f3e5511cc0
    creationTimestamp: "2026-12-21T23:35:09Z"
    finalizers:
    - cozy-etcd.io/restore
    generation: 1
    name: again
    namespace: restore-recreated
    uid: 5d11be9d-109f-490d-b0cb-82f3e5511cc0
  spec:
    backupRef:
      name: good
    options:
      restoreTimeoutSeconds: 900
  status:
    conditions:
    - lastTransitionTime: "2026-12-21T23:35:12Z"
      message: nothing is left of the former cluster 51474e89-a4e1-43aa-96ad-07dad36b9359
      observedGeneration: 1
      reason: Recreating
      status: "False"
      type: Ready
    - lastTransitionTime: "2026-12-21T23:35:12Z"
      message: nothing is left of the former cluster 51474e89-a4e1-43aa-96ad-07dad36b9359
      observedGeneration: 1
      reason: Recreating
      status: "True"
      type: Reconciling
    - lastTransitionTime: "2026-12-21T23:35:12Z"
      message: sha256 7c034c861a4b3eae40fde3c2ca8c98f7543afe15277fb526ef8f4ee0e7366bf6
        of the spec from LiveCluster, in record restore-5d11be9d-109f-490d-b0cb-82f3e5511cc0
      observedGeneration: 1
      reason: Captured
      status: "True"
      type: Captured
    - lastTransitionTime: "2026-12-21T23:35:14Z"
      message: 2 keys vanish and 0 appear; see ConfigMap again-report
      observedGeneration: 1
      reason: Reported
      status: "True"
      type: Reported
    - lastTransitionTime: "2026-12-21T23:35:19Z"
      message: Backup "again" holds the state before the restore
      observedGeneration: 1
      reason: SafetySnapshotStored
      status: "True"
      type: SafetyCopied
    - lastTransitionTime: "2026-12-21T23:35:19Z"
      message: HelmRelease "etcd" is suspended by this restore
      observedGeneration: 1
      reason: Suspended
      status: "True"
      type: Suspended
    - lastTransitionTime: "2026-12-21T23:35:19Z"
      message: only this restore can create the EtcdCluster, by Lease etcd-lock.cozy-etcd.io
      observedGeneration: 1
      reason: Fenced
      status: "True"
      type: Fenced
    - lastTransitionTime: "2026-12-21T23:35:19Z"
      message: nothing is left of the former cluster 51474e89-a4e1-43aa-96ad-07dad36b9359
      observedGeneration: 1
      reason: FormerClusterGone
      status: "True"
      type: Deleted
    message: nothing is left of the former cluster 51474e89-a4e1-43aa-96ad-07dad36b9359
    phase: Running
    startedAt: "2026-12-21T23:35:11Z"
configmaps/cozy-etcd/restore-5d11be9d-109f-490d-b0cb-82f3e5511cc0:
  apiVersion: v1
  binaryData:
    cluster.json.gz: H4sIAAAAAAAA/7STTW/bPBCE/8ueKUWU8yZveWuSfh1yappDih7W4jomTJEsuQrqGPrvBSV/po4DFOhR0oiz83B2BRjMPcVkvAMFxI0ufKCI7GPZ+OdlYmwWpfFnTxJtmGMNAhbGaVDwgRt9bbvEFEFAS4waGUGtAJ3zjGy8S/kxfyrnZNsyzc8iWcJEhcOW1o7rv49KUsAm6yIl9pGKSE0kZNLQC7A4JTtYYAjloptSdMSU8rwtOnwkXUyXoOAz2RYEDAbsvV0YLme2+9XoLD0c5YTo5DBrw4+GrE6gvv8V2tnw990yZJvxqHu5fX8vc9aZ2mc9Uy9oj59f4b3qxSnBOuCqH2Q7vDN1GvB47Em8b0p23oMyBWrW1lqbnA7t7UHu/fEOeCaKT2b/LB/26PzsPOMVNgty+mrJlDazJYchzT1f+87xFkKkYE2DOxX7iI80npXM8w7X0+auR9uRTwQ1NKpovOPorR2WZezBWIz3IdglCGAztLCu6otC1kUt7+qJmvynqncP0It/2KbEyN0Ap9yEbMa1/nKzfeHdeAlbDpFQL2+pnVJMf0Y+mO9F4G9BIxMISN00UvJdHJZqPcbrIKR8gP6HgMN1fXMvN0U6XqNdiY5XaLTJ4fZKdKRCsrqcXJ7L/+tzAS+KJKuqqnoBIfrHSCndEGprHH2lTDWBuqgqAbueSQF7JWtJm64FBRnYUDeQn0wOtu0bTMqLUkro+98BAAD//8O0XkPPBQAA
  data:
    record.json: |-
      {
        "formatVersion": 1,
        "job": {
          "namespace": "restore-recreated",
          "name": "again",
          "uid": "5d11be9d-109f-490d-b0cb-82f3e5511cc0"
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
          "key": "p/x.prepared-5d11be9d-109f-490d-b0cb-82f3e5511cc0.db",
          "bump": 1000100,
          "live": 1000,
          "revision": 1001000
        },
        "findings": {
          "databaseBytes": 0,
          "liveMember": "etcd-51470",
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
          "clusterUID": "51474e89-a4e1-43aa-96ad-07dad36b9359",
          "snapshot": "again-5d11be9d",
          "backup": "again",
          "source": {
            "endpoint": "http://s3:9000",
            "bucket": "b",
            "key": "p/again-5d11be9d.db",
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
            "key": "p/again-5d11be9d.prepared-5d11be9d-109f-490d-b0cb-82f3e5511cc0.db",
            "bump": 1001000100,
            "revision": 1001001000
          }
        },
        "ran": {
          "version": "3.6.11"
        },
        "timeoutSeconds": 900,
        "specFrom": "LiveCluster",
        "sha256": "7c034c861a4b3eae40fde3c2ca8c98f7543afe15277fb526ef8f4ee0e7366bf6",
        "oldUID": "51474e89-a4e1-43aa-96ad-07dad36b9359",
        "oldClusterID": "51474e89a4e1",
        "release": {
          "name": "etcd",
          "uid": "4dfe9eef-924f-44f5-b989-1516b58fd72b"
        },
        "steps": {
          "Delete": "2026-12-21T23:35:18Z",
          "Suspend": "2026-12-21T23:35:18Z"
        }
      }
  kind: ConfigMap
  metadata:
    annotations:
      cozy-etcd.io/application: restore-recreated/etcd
      cozy-etcd.io/restorejob: restore-recreated/again
    creationTimestamp: "2026-12-21T23:35:12Z"
    labels:
      cozy-etcd.io/namespace: restore-recreated
      cozy-etcd.io/record: restore
    name: restore-5d11be9d-109f-490d-b0cb-82f3e5511cc0
    namespace: cozy-etcd
    uid: 045ddaa5-5122-4f77-9fc6-096ed503fad6
configmaps/restore-recreated/again-report:
  apiVersion: v1
  data:
    report.json: |
      {
        "formatVersion": 1,
        "namespace": "restore-recreated",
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
          "member": "etcd-51470",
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
      Restore of restore-recreated/etcd from Backup good (RestoreJob again), written 2026-12-21 23:35:13 UTC
      Snapshot:  taken 2026-12-21 23:35:09 UTC, etcd 3.6, revision 900, 7 keys, 0 bytes in them, 20512 bytes in S3
      Live:      member etcd-51470 is at revision 1000 with 2 keys
      Distance:  100 revisions
      Vanish:    2 keys
                 2 /registry/pods
      Appear:    0 keys
      Control planes: none, as no DataStore points here
      Fit:       yes: 20480 bytes in use, a quota of 1073741824, a volume of 1073741824; etcd 3.6 onto 3.6.11; auth false and false
      Downtime:  unknown, as no restore of this application has been measured
  kind: ConfigMap
  metadata:
    creationTimestamp: "2026-12-21T23:35:14Z"
    name: again-report
    namespace: restore-recreated
    ownerReferences:
    - apiVersion: backups.cozystack.io/v1alpha1
      blockOwnerDeletion: true
      controller: true
      kind: RestoreJob
      name: again
      uid: 5d11be9d-109f-490d-b0cb-82f3e5511cc0
    uid: da648faa-bfc0-431d-a649-b94e1afca75c
etcd-operator.cozystack.io/etcdclusters/restore-recreated/etcd:
  apiVersion: etcd-operator.cozystack.io/v1alpha2
  kind: EtcdCluster
  metadata:
    annotations:
      cozy-etcd.io/restored-by: 5d11be9d-109f-490d-b0cb-82f3e5511cc0
      meta.helm.sh/release-name: etcd
      meta.helm.sh/release-namespace: restore-recreated
    creationTimestamp: "2026-12-21T23:35:19Z"
    generation: 1
    labels:
      app.kubernetes.io/managed-by: Helm
      helm.toolkit.fluxcd.io/name: etcd
      helm.toolkit.fluxcd.io/namespace: restore-recreated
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
      time: "2026-12-21T23:35:19Z"
    - apiVersion: etcd-operator.cozystack.io/v1alpha2
      fieldsType: FieldsV1
      fieldsV1:
        f:status:
          .: {}
          f:conditions: {}
      manager: etcd-operator
      operation: Update
      subresource: status
      time: "2026-12-21T23:35:20Z"
    name: etcd
    namespace: restore-recreated
    uid: 483dae45-0e32-474a-bf05-a3ce631be8bd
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
            key: p/x.prepared-5d11be9d-109f-490d-b0cb-82f3e5511cc0.db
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
    - lastTransitionTime: "2026-12-21T23:35:20Z"
      message: says the operator
      observedGeneration: 1
      reason: WaitingForSeed
      status: "True"
      type: Progressing
etcd-operator.cozystack.io/etcdmembers/restore-recreated/etcd-483d0:
  apiVersion: etcd-operator.cozystack.io/v1alpha2
  kind: EtcdMember
  metadata:
    creationTimestamp: "2026-12-21T23:35:20Z"
    generation: 1
    labels:
      app.kubernetes.io/managed-by: etcd-operator
      etcd-operator.cozystack.io/cluster: etcd
    name: etcd-483d0
    namespace: restore-recreated
    ownerReferences:
    - apiVersion: etcd-operator.cozystack.io/v1alpha2
      blockOwnerDeletion: true
      controller: true
      kind: EtcdCluster
      name: etcd
      uid: 483dae45-0e32-474a-bf05-a3ce631be8bd
    uid: 9ee9d4e2-6dbf-4a35-b668-27d3fdedbc85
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
etcd-operator.cozystack.io/etcdsnapshots/restore-recreated/again-5d11be9d:
  apiVersion: etcd-operator.cozystack.io/v1alpha2
  kind: EtcdSnapshot
  metadata:
    annotations:
      cozy-etcd.io/cluster-id: 51474e89a4e1
      cozy-etcd.io/cluster-spec: '{"additionalMetadata":{"labels":{"cozystack.io/service":"etcd"}},"options":{"quotaBackendBytes":1073741824,"snapshotCount":10000},"progressDeadlineSeconds":600,"replicas":1,"storage":{"medium":"","size":"1Gi"},"version":"3.6.11"}'
      cozy-etcd.io/cluster-uid: 51474e89-a4e1-43aa-96ad-07dad36b9359
      cozy-etcd.io/parameters: "null"
      cozy-etcd.io/strategy: s3
    creationTimestamp: "2026-12-21T23:35:15Z"
    generation: 1
    labels:
      cozy-etcd.io/restorejob: again
    name: again-5d11be9d
    namespace: restore-recreated
    ownerReferences:
    - apiVersion: backups.cozystack.io/v1alpha1
      blockOwnerDeletion: true
      controller: true
      kind: RestoreJob
      name: again
      uid: 5d11be9d-109f-490d-b0cb-82f3e5511cc0
    uid: 4387f3c6-a991-4bd3-beed-991b9270d34e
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
      uri: s3://b/p/again-5d11be9d.db
    conditions:
    - lastTransitionTime: "2026-12-21T23:35:16Z"
      message: says the operator
      reason: SnapshotStored
      status: "True"
      type: Ready
    phase: Complete
helm.toolkit.fluxcd.io/helmreleases/restore-recreated/etcd:
  apiVersion: helm.toolkit.fluxcd.io/v2
  kind: HelmRelease
  metadata:
    annotations:
      cozy-etcd.io/suspended-by: 5d11be9d-109f-490d-b0cb-82f3e5511cc0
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
    namespace: restore-recreated
    uid: 4dfe9eef-924f-44f5-b989-1516b58fd72b
  spec:
    chartRef:
      kind: OCIRepository
      name: etcd
    interval: 1m0s
    suspend: true
  status:
    observedGeneration: -1
leases/restore-recreated/etcd-lock.cozy-etcd.io:
  apiVersion: coordination.k8s.io/v1
  kind: Lease
  metadata:
    annotations:
      cozy-etcd.io/application: etcd
      cozy-etcd.io/fence-helmrelease: etcd/4dfe9eef-924f-44f5-b989-1516b58fd72b
      cozy-etcd.io/fence-restorejob: again
      cozy-etcd.io/fence-source: http://s3:9000/b/p/x.prepared-5d11be9d-109f-490d-b0cb-82f3e5511cc0.db
    creationTimestamp: "2026-12-21T23:35:11Z"
    labels:
      app.kubernetes.io/managed-by: etcd-controller
      cozy-etcd.io/fence: "on"
      cozy-etcd.io/lock: application
    name: etcd-lock.cozy-etcd.io
    namespace: restore-recreated
    uid: 8ab68af5-cfce-40fb-8609-a45ecbd9a979
  spec:
    acquireTime: "2026-12-21T23:35:11.837213Z"
    holderIdentity: RestoreJob/again/5d11be9d-109f-490d-b0cb-82f3e5511cc0
    leaseTransitions: 1
    renewTime: "2026-12-21T23:35:18.544314Z"
persistentvolumeclaims/restore-recreated/data-etcd-483d0:
  apiVersion: v1
  kind: PersistentVolumeClaim
  metadata:
    creationTimestamp: "2026-12-21T23:35:20Z"
    finalizers:
    - kubernetes.io/pvc-protection
    labels:
      app.kubernetes.io/managed-by: etcd-operator
      etcd-operator.cozystack.io/cluster: etcd
    name: data-etcd-483d0
    namespace: restore-recreated
    ownerReferences:
    - apiVersion: etcd-operator.cozystack.io/v1alpha2
      blockOwnerDeletion: true
      controller: true
      kind: EtcdMember
      name: etcd-483d0
      uid: 9ee9d4e2-6dbf-4a35-b668-27d3fdedbc85
    uid: dba5c7a7-81ed-41ca-a81e-fe7b35f67545
  spec:
    accessModes:
    - ReadWriteOnce
    resources:
      requests:
        storage: 1Gi
    volumeMode: Filesystem
  status:
    phase: Pending
pods/restore-recreated/etcd-483d0:
  apiVersion: v1
  kind: Pod
  metadata:
    creationTimestamp: "2026-12-21T23:35:20Z"
    generation: 1
    labels:
      app.kubernetes.io/managed-by: etcd-operator
      etcd-operator.cozystack.io/cluster: etcd
    name: etcd-483d0
    namespace: restore-recreated
    ownerReferences:
    - apiVersion: etcd-operator.cozystack.io/v1alpha2
      blockOwnerDeletion: true
      controller: true
      kind: EtcdMember
      name: etcd-483d0
      uid: 9ee9d4e2-6dbf-4a35-b668-27d3fdedbc85
    uid: 1d134a7e-f382-4965-b3df-47724adac819
  spec:
    containers:
    - image: etcd
      name: etcd
      resources: {}
secrets/restore-recreated/creds:
  apiVersion: v1
  data:
    AWS_ACCESS_KEY_ID: YQ==
    AWS_SECRET_ACCESS_KEY: cA==
  kind: Secret
  metadata:
    creationTimestamp: "2026-12-21T23:35:09Z"
    name: creds
    namespace: restore-recreated
    uid: f07a9e5f-06b9-4eca-89cd-4d8859960fd7
  type: Opaque
