backups.cozystack.io/backups/restore-rolling-back/again:
  apiVersion: backups.cozystack.io/v1alpha1
  kind: Backup
  metadata:
    creationTimestamp: "2026-12-21T23:35:16Z"
    generation: 1
    labels:
      cozy-etcd.io/restorejob: again
    name: again
    namespace: restore-rolling-back
    uid: 10e6eaac-3db6-4d09-b2e8-656bcea19344
  spec:
    applicationRef:
      apiGroup: apps.cozystack.io
      kind: Etcd
      name: etcd
    driverMetadata:
      cozy-etcd.io/cluster-id: 8de3c8be1030
      cozy-etcd.io/cluster-spec: '{"additionalMetadata":{"labels":{"cozystack.io/service":"etcd"}},"options":{"quotaBackendBytes":1073741824,"snapshotCount":10000},"progressDeadlineSeconds":600,"replicas":1,"storage":{"medium":"","size":"1Gi"},"version":"3.6.11"}'
      cozy-etcd.io/cluster-uid: 8de3c8be-1030-4524-84f9-8476ae7e8564
      etcd.aenix.io/backup-name: again-dcd26bef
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
      uri: s3://b/p/again-dcd26bef.db
    conditions:
    - lastTransitionTime: "2026-12-21T23:35:15Z"
      message: s3://b/p/again-dcd26bef.db, 20512 bytes, sha256:5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a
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
backups.cozystack.io/backups/restore-rolling-back/good:
  apiVersion: backups.cozystack.io/v1alpha1
  kind: Backup
  metadata:
    creationTimestamp: "2026-12-21T23:35:09Z"
    generation: 1
    name: good
    namespace: restore-rolling-back
    uid: e666989e-d2cc-411e-9b5b-467cbdd63a79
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
backups.cozystack.io/restorejobs/restore-rolling-back/again:
  apiVersion: backups.cozystack.io/v1alpha1
  kind: RestoreJob
  metadata:
    annotations:
      cozy-etcd.io/run-as-uid: dcd26bef-9704-4e1f-989c-cae5e53627ab
    creationTimestamp: "2026-12-21T23:35:09Z"
    finalizers:
    - cozy-etcd.io/restore
    generation: 1
    name: again
    namespace: restore-rolling-back
    uid: dcd26bef-9704-4e1f-989c-cae5e53627ab
  spec:
    backupRef:
      name: good
    options:
      restoreTimeoutSeconds: 900
  status:
    conditions:
    - lastTransitionTime: "2026-12-21T23:35:12Z"
      message: 0 of 1 members are ready, 0 of them voters, and no cluster ID is known
      observedGeneration: 1
      reason: WaitingForMembers
      status: "False"
      type: Ready
    - lastTransitionTime: "2026-12-21T23:35:12Z"
      message: 0 of 1 members are ready, 0 of them voters, and no cluster ID is known
      observedGeneration: 1
      reason: WaitingForMembers
      status: "True"
      type: Reconciling
    - lastTransitionTime: "2026-12-21T23:35:12Z"
      message: sha256 fc324a30d22c1524864c91ee7267c46be9ad3d86506c8417ec109fa44b7552f6
        of the spec from LiveCluster, in record restore-dcd26bef-9704-4e1f-989c-cae5e53627ab
      observedGeneration: 1
      reason: Captured
      status: "True"
      type: Captured
    - lastTransitionTime: "2026-12-21T23:35:13Z"
      message: 2 keys vanish and 0 appear; see ConfigMap again-report
      observedGeneration: 1
      reason: Reported
      status: "True"
      type: Reported
    - lastTransitionTime: "2026-12-21T23:35:18Z"
      message: Backup "again" holds the state before the restore
      observedGeneration: 1
      reason: SafetySnapshotStored
      status: "True"
      type: SafetyCopied
    - lastTransitionTime: "2026-12-21T23:35:18Z"
      message: HelmRelease "etcd" is suspended by this restore
      observedGeneration: 1
      reason: Suspended
      status: "True"
      type: Suspended
    - lastTransitionTime: "2026-12-21T23:35:18Z"
      message: only this restore can create the EtcdCluster, by Lease etcd-lock.cozy-etcd.io
      observedGeneration: 1
      reason: Fenced
      status: "True"
      type: Fenced
    - lastTransitionTime: "2026-12-21T23:35:18Z"
      message: nothing is left of the former cluster 8de3c8be-1030-4524-84f9-8476ae7e8564
      observedGeneration: 1
      reason: FormerClusterGone
      status: "True"
      type: Deleted
    - lastTransitionTime: "2026-12-21T23:35:19Z"
      message: 0 of 1 members are ready, 0 of them voters, and no cluster ID is known
      observedGeneration: 1
      reason: WaitingForMembers
      status: "False"
      type: Whole
    message: 0 of 1 members are ready, 0 of them voters, and no cluster ID is known
    phase: Running
    startedAt: "2026-12-21T23:35:11Z"
configmaps/cozy-etcd/restore-dcd26bef-9704-4e1f-989c-cae5e53627ab:
  apiVersion: v1
  binaryData:
    cluster.json.gz: H4sIAAAAAAAA/7STzW7bMBCE32XPlCLKadLy1iT9O+TUNIcUPazJtU2YIlmSCuoYeveCkn/k1HGKAj1KGnF2ht+uAb2+pxC1syCAklSF8xQwuVBK97SKCeWy1O7skaPxC6yBwVJbBQI+JKmuTRsTBWDQUEKFCUGsAa11CZN2NubH/KlckGnKuDgLZAgjFRYb2jhu/j4qiR5l1gWKyQUqgjNG23kxRbmEjoHBKZneBb0vl+2UgqVEMY/coMU5qWK6AgGfyTTAoPdIzpmlTuXMtL+kytLDaU6IXptn4/lRk1ERxPd/KnjW/3238tlpOOqe797f8xx3JsaNz8SzzofPL7S+7tgpwSbjuutl+4Zn4nTHw7EnG35VsvfuldGT3FgrpXM6NLcHucfjHfQZKTzq8VnOj9r52bqEVyiXZNXVKlHczhYt+rhw6dq1Nu1KCOSNlrhXJRdwTsNZUT/t63rc3vVgO/QTQPRQFdLZlJHpV2bgYADjvfdmBQyS7kGsq/qi4HVR87t6IiZvRPXuATr2H2mKCVPbl1NuQ8phub/c7F44O1zCrodAqFa31EwpxD8jH8z3LPA3rzARMIjtNFB0bej3ajPGy0Vw/gDdDwaHG/s3q7ll6ThJe46OUzQ45Xwjjo5QxKvLyeU5f1ufM3jGEq+qquoY+ODmgWK8IVRGW/pKudgI4qKqGOxR4wxGnDWkdNuAgNxZTxzwTzoH2yEHk/Ki5By67ncAAAD//y/nNbDYBQAA
  data:
    record.json: |-
      {
        "formatVersion": 1,
        "job": {
          "namespace": "restore-rolling-back",
          "name": "again",
          "uid": "dcd26bef-9704-4e1f-989c-cae5e53627ab"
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
          "key": "p/x.prepared-dcd26bef-9704-4e1f-989c-cae5e53627ab.db",
          "bump": 1000100,
          "live": 1000,
          "revision": 1001000
        },
        "findings": {
          "databaseBytes": 0,
          "liveMember": "etcd-8de30",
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
          "clusterUID": "8de3c8be-1030-4524-84f9-8476ae7e8564",
          "snapshot": "again-dcd26bef",
          "backup": "again",
          "source": {
            "endpoint": "http://s3:9000",
            "bucket": "b",
            "key": "p/again-dcd26bef.db",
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
            "key": "p/again-dcd26bef.prepared-dcd26bef-9704-4e1f-989c-cae5e53627ab.db",
            "bump": 1001000100,
            "revision": 1001001000
          }
        },
        "ran": {
          "version": "3.6.11"
        },
        "rollback": {
          "at": "2026-12-21T23:35:20Z",
          "failedUID": "8fadc5b4-e4e7-40e1-bf4f-4f77e7ed0d4f",
          "cause": "the operator gave up on the first member for good: says the operator"
        },
        "timeoutSeconds": 900,
        "specFrom": "LiveCluster",
        "sha256": "fc324a30d22c1524864c91ee7267c46be9ad3d86506c8417ec109fa44b7552f6",
        "oldUID": "8de3c8be-1030-4524-84f9-8476ae7e8564",
        "oldClusterID": "8de3c8be1030",
        "release": {
          "name": "etcd",
          "uid": "4fefeccb-2f93-4d77-9965-b2221747af12"
        },
        "steps": {
          "Delete": "2026-12-21T23:35:18Z",
          "Rollback": "2026-12-21T23:35:20Z",
          "Suspend": "2026-12-21T23:35:17Z"
        }
      }
  kind: ConfigMap
  metadata:
    annotations:
      cozy-etcd.io/application: restore-rolling-back/etcd
      cozy-etcd.io/restorejob: restore-rolling-back/again
    creationTimestamp: "2026-12-21T23:35:12Z"
    labels:
      cozy-etcd.io/namespace: restore-rolling-back
      cozy-etcd.io/record: restore
    name: restore-dcd26bef-9704-4e1f-989c-cae5e53627ab
    namespace: cozy-etcd
    uid: 1314d0a2-ec0c-43fc-acc9-31db374b0a4a
configmaps/restore-rolling-back/again-report:
  apiVersion: v1
  data:
    report.json: |
      {
        "formatVersion": 1,
        "namespace": "restore-rolling-back",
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
          "member": "etcd-8de30",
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
      Restore of restore-rolling-back/etcd from Backup good (RestoreJob again), written 2026-12-21 23:35:13 UTC
      Snapshot:  taken 2026-12-21 23:35:09 UTC, etcd 3.6, revision 900, 7 keys, 0 bytes in them, 20512 bytes in S3
      Live:      member etcd-8de30 is at revision 1000 with 2 keys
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
    namespace: restore-rolling-back
    ownerReferences:
    - apiVersion: backups.cozystack.io/v1alpha1
      blockOwnerDeletion: true
      controller: true
      kind: RestoreJob
      name: again
      uid: dcd26bef-9704-4e1f-989c-cae5e53627ab
    uid: 1dc0969b-1dfa-4979-9afb-3be6127cf26a
etcd-operator.cozystack.io/etcdclusters/restore-rolling-back/etcd:
  apiVersion: etcd-operator.cozystack.io/v1alpha2
  kind: EtcdCluster
  metadata:
    annotations:
      cozy-etcd.io/restored-by: dcd26bef-9704-4e1f-989c-cae5e53627ab
      meta.helm.sh/release-name: etcd
      meta.helm.sh/release-namespace: restore-rolling-back
    creationTimestamp: "2026-12-21T23:35:19Z"
    generation: 1
    labels:
      app.kubernetes.io/managed-by: Helm
      helm.toolkit.fluxcd.io/name: etcd
      helm.toolkit.fluxcd.io/namespace: restore-rolling-back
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
      time: "2026-12-21T23:35:09Z"
    - apiVersion: etcd-operator.cozystack.io/v1alpha2
      fieldsType: FieldsV1
      fieldsV1:
        f:metadata:
          f:annotations:
            f:cozy-etcd.io/restored-by: {}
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
      time: "2026-12-21T23:35:19Z"
    name: etcd
    namespace: restore-rolling-back
    uid: 8fadc5b4-e4e7-40e1-bf4f-4f77e7ed0d4f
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
            key: p/x.prepared-dcd26bef-9704-4e1f-989c-cae5e53627ab.db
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
    - lastTransitionTime: "2026-12-21T23:35:19Z"
      message: says the operator
      observedGeneration: 1
      reason: BootstrapFailed
      status: "False"
      type: Available
etcd-operator.cozystack.io/etcdmembers/restore-rolling-back/etcd-8fad0:
  apiVersion: etcd-operator.cozystack.io/v1alpha2
  kind: EtcdMember
  metadata:
    creationTimestamp: "2026-12-21T23:35:19Z"
    generation: 1
    labels:
      app.kubernetes.io/managed-by: etcd-operator
      etcd-operator.cozystack.io/cluster: etcd
    name: etcd-8fad0
    namespace: restore-rolling-back
    ownerReferences:
    - apiVersion: etcd-operator.cozystack.io/v1alpha2
      blockOwnerDeletion: true
      controller: true
      kind: EtcdCluster
      name: etcd
      uid: 8fadc5b4-e4e7-40e1-bf4f-4f77e7ed0d4f
    uid: ea7040f5-7e6d-4b65-9e8d-b5a56a6a701c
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
etcd-operator.cozystack.io/etcdsnapshots/restore-rolling-back/again-dcd26bef:
  apiVersion: etcd-operator.cozystack.io/v1alpha2
  kind: EtcdSnapshot
  metadata:
    annotations:
      cozy-etcd.io/cluster-id: 8de3c8be1030
      cozy-etcd.io/cluster-spec: '{"additionalMetadata":{"labels":{"cozystack.io/service":"etcd"}},"options":{"quotaBackendBytes":1073741824,"snapshotCount":10000},"progressDeadlineSeconds":600,"replicas":1,"storage":{"medium":"","size":"1Gi"},"version":"3.6.11"}'
      cozy-etcd.io/cluster-uid: 8de3c8be-1030-4524-84f9-8476ae7e8564
      cozy-etcd.io/parameters: "null"
      cozy-etcd.io/strategy: s3
    creationTimestamp: "2026-12-21T23:35:15Z"
    generation: 1
    labels:
      cozy-etcd.io/restorejob: again
    name: again-dcd26bef
    namespace: restore-rolling-back
    ownerReferences:
    - apiVersion: backups.cozystack.io/v1alpha1
      blockOwnerDeletion: true
      controller: true
      kind: RestoreJob
      name: again
      uid: dcd26bef-9704-4e1f-989c-cae5e53627ab
    uid: fb6b7757-3fb2-42b9-b8f4-2593d6d41e1b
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
      uri: s3://b/p/again-dcd26bef.db
    conditions:
    - lastTransitionTime: "2026-12-21T23:35:15Z"
      message: says the operator
      reason: SnapshotStored
      status: "True"
      type: Ready
    phase: Complete
helm.toolkit.fluxcd.io/helmreleases/restore-rolling-back/etcd:
  apiVersion: helm.toolkit.fluxcd.io/v2
  kind: HelmRelease
  metadata:
    annotations:
      cozy-etcd.io/suspended-by: dcd26bef-9704-4e1f-989c-cae5e53627ab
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
      time: "2026-12-21T23:35:17Z"
    name: etcd
    namespace: restore-rolling-back
    uid: 4fefeccb-2f93-4d77-9965-b2221747af12
  spec:
    chartRef:
      kind: OCIRepository
      name: etcd
    interval: 1m0s
    suspend: true
  status:
    observedGeneration: -1
leases/restore-rolling-back/etcd-lock.cozy-etcd.io:
  apiVersion: coordination.k8s.io/v1
  kind: Lease
  metadata:
    annotations:
      cozy-etcd.io/application: etcd
      cozy-etcd.io/fence-helmrelease: etcd/4fefeccb-2f93-4d77-9965-b2221747af12
      cozy-etcd.io/fence-restorejob: again
      cozy-etcd.io/fence-source: http://s3:9000/b/p/x.prepared-dcd26bef-9704-4e1f-989c-cae5e53627ab.db
    creationTimestamp: "2026-12-21T23:35:11Z"
    labels:
      app.kubernetes.io/managed-by: etcd-controller
      cozy-etcd.io/fence: "on"
      cozy-etcd.io/lock: application
    name: etcd-lock.cozy-etcd.io
    namespace: restore-rolling-back
    uid: a582f21a-0fb0-424d-bfe5-3d0aeee4646f
  spec:
    acquireTime: "2026-12-21T23:35:11.837335Z"
    holderIdentity: RestoreJob/again/dcd26bef-9704-4e1f-989c-cae5e53627ab
    leaseTransitions: 1
    renewTime: "2026-12-21T23:35:18.030685Z"
persistentvolumeclaims/restore-rolling-back/data-etcd-8fad0:
  apiVersion: v1
  kind: PersistentVolumeClaim
  metadata:
    creationTimestamp: "2026-12-21T23:35:19Z"
    finalizers:
    - kubernetes.io/pvc-protection
    labels:
      app.kubernetes.io/managed-by: etcd-operator
      etcd-operator.cozystack.io/cluster: etcd
    name: data-etcd-8fad0
    namespace: restore-rolling-back
    ownerReferences:
    - apiVersion: etcd-operator.cozystack.io/v1alpha2
      blockOwnerDeletion: true
      controller: true
      kind: EtcdMember
      name: etcd-8fad0
      uid: ea7040f5-7e6d-4b65-9e8d-b5a56a6a701c
    uid: c510b432-e6ea-4aee-84d4-43100a2b460b
  spec:
    accessModes:
    - ReadWriteOnce
    resources:
      requests:
        storage: 1Gi
    volumeMode: Filesystem
  status:
    phase: Pending
pods/restore-rolling-back/etcd-8fad0:
  apiVersion: v1
  kind: Pod
  metadata:
    creationTimestamp: "2026-12-21T23:35:19Z"
    generation: 1
    labels:
      app.kubernetes.io/managed-by: etcd-operator
      etcd-operator.cozystack.io/cluster: etcd
    name: etcd-8fad0
    namespace: restore-rolling-back
    ownerReferences:
    - apiVersion: etcd-operator.cozystack.io/v1alpha2
      blockOwnerDeletion: true
      controller: true
      kind: EtcdMember
      name: etcd-8fad0
      uid: ea7040f5-7e6d-4b65-9e8d-b5a56a6a701c
    uid: 54964e1c-1e92-484f-b37d-9d3710c29f31
  spec:
    containers:
    - image: etcd
      name: etcd
      resources: {}
secrets/restore-rolling-back/creds:
  apiVersion: v1
  data:
    AWS_ACCESS_KEY_ID: YQ==
    AWS_SECRET_ACCESS_KEY: cA==
  kind: Secret
  metadata:
    creationTimestamp: "2026-12-21T23:35:09Z"
    name: creds
    namespace: restore-rolling-back
    uid: caff1612-aae2-47c4-abdd-fd3db912dd1f
  type: Opaque
