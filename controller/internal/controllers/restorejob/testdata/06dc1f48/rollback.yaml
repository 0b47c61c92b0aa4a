backups.cozystack.io/backups/restore-rollback/again:
  apiVersion: backups.cozystack.io/v1alpha1
  kind: Backup
  metadata:
    creationTimestamp: "2027-01-08T10:16:41Z"
    generation: 1
    labels:
      cozy-etcd.io/application: etcd
      cozy-etcd.io/driver: etcd-controller
      cozy-etcd.io/proof: Pending
      cozy-etcd.io/restorejob: again
    name: again
    namespace: restore-rollback
    uid: 8c9e1764-88dc-4b21-aafa-f19d72f1e3de
  spec:
    applicationRef:
      apiGroup: apps.cozystack.io
      kind: Etcd
      name: etcd
    driverMetadata:
      cozy-etcd.io/cluster-id: df2ec12be770
      cozy-etcd.io/cluster-spec: '{"additionalMetadata":{"labels":{"cozystack.io/service":"etcd"}},"options":{"quotaBackendBytes":1073741824,"snapshotCount":10000},"progressDeadlineSeconds":600,"replicas":1,"storage":{"medium":"","size":"1Gi"},"version":"3.6.11"}'
      cozy-etcd.io/cluster-uid: df2ec12b-e770-4f11-9fcb-3f771a78d816
      cozy-etcd.io/control-planes: '[]'
      cozy-etcd.io/etcd-version: 3.6.11
      cozy-etcd.io/lineage: df2ec12b-e770-4f11-9fcb-3f771a78d816
      cozy-etcd.io/revision: "1000"
      cozy-etcd.io/safety-for: again
      etcd.aenix.io/backup-name: again-8d23a1b7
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
    takenAt: "2027-01-08T10:16:41Z"
  status:
    artifact:
      checksum: sha256:5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a
      sizeBytes: 20512
      uri: s3://b/p/again-8d23a1b7.db
    conditions:
    - lastTransitionTime: "2027-01-08T10:16:41Z"
      message: s3://b/p/again-8d23a1b7.db, 20512 bytes, sha256:5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a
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
    creationTimestamp: "2027-01-08T10:16:37Z"
    generation: 1
    name: good
    namespace: restore-rollback
    uid: c85721ad-e395-4c2c-a317-7b87eed9f3e4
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
    takenAt: "2027-01-08T10:16:37Z"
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
      cozy-etcd.io/run-as-uid: 8d23a1b7-464d-42fa-b749-c59348a53cb3
    creationTimestamp: "2027-01-08T10:16:38Z"
    finalizers:
    - cozy-etcd.io/restore
    generation: 1
    labels:
      cozy-etcd.io/driver: etcd-controller
    name: again
    namespace: restore-rollback
    uid: 8d23a1b7-464d-42fa-b749-c59348a53cb3
  spec:
    backupRef:
      name: good
    options:
      restoreTimeoutSeconds: 900
  status:
    conditions:
    - lastTransitionTime: "2027-01-08T10:16:38Z"
      message: 'the restored cluster has failed: staging Backup "again" for the rollback'
      observedGeneration: 1
      reason: RollingBack
      status: "False"
      type: Ready
    - lastTransitionTime: "2027-01-08T10:16:38Z"
      message: 'the restored cluster has failed: staging Backup "again" for the rollback'
      observedGeneration: 1
      reason: RollingBack
      status: "True"
      type: Reconciling
    - lastTransitionTime: "2027-01-08T10:16:38Z"
      message: sha256 f1817c9b878f7a55154c0fb037f55677c36e018cc2b810936a3f3a4be20227a1
        of the spec from LiveCluster, in checkpoint restore-8d23a1b7-464d-42fa-b749-c59348a53cb3
      observedGeneration: 1
      reason: Captured
      status: "True"
      type: Captured
    - lastTransitionTime: "2027-01-08T10:16:40Z"
      message: 0 keys to delete and 0 to create; see ConfigMap again-report
      observedGeneration: 1
      reason: Reported
      status: "True"
      type: Reported
    - lastTransitionTime: "2027-01-08T10:16:42Z"
      message: Backup "again" holds the state before the restore
      observedGeneration: 1
      reason: SafetySnapshotStored
      status: "True"
      type: SafetyCopied
    - lastTransitionTime: "2027-01-08T10:16:42Z"
      message: HelmRelease "etcd" is suspended by this restore
      observedGeneration: 1
      reason: Suspended
      status: "True"
      type: Suspended
    - lastTransitionTime: "2027-01-08T10:16:44Z"
      message: only this restore can create the EtcdCluster, by Lease etcd-lock.cozy-etcd.io
      observedGeneration: 1
      reason: Fenced
      status: "True"
      type: Fenced
    - lastTransitionTime: "2027-01-08T10:16:44Z"
      message: nothing is left of the previous cluster df2ec12b-e770-4f11-9fcb-3f771a78d816
      observedGeneration: 1
      reason: FormerClusterGone
      status: "True"
      type: Deleted
    - lastTransitionTime: "2027-01-08T10:16:44Z"
      message: 0 of 1 members are ready, 0 of them voters, and no cluster ID is known
      observedGeneration: 1
      reason: WaitingForMembers
      status: "False"
      type: Whole
    message: 'the restored cluster has failed: staging Backup "again" for the rollback'
    phase: Running
    startedAt: "2027-01-08T10:16:38Z"
configmaps/cozy-etcd/restore-8d23a1b7-464d-42fa-b749-c59348a53cb3:
  apiVersion: v1
  binaryData:
    cluster.json.gz: H4sIAAAAAAAA/7STP2/bMBDFv8vNlCI6QRxwa5L+GzI1zdCiw5k8x4QpkiWpoI6h715Qki05dW2gQEeJj3f3Hn+3BfT6iULUzoIASlIVzlPA5EIp3esmJpTrUruLF47Gr3AGDNbaKhDwPkl1Z5qYKACDmhIqTAhiC2itS5i0szF/5qNyRaYu4+oikCGMVFisaeg43D4qiR5l1gWKyQUqgjNmgXINLQODCzJdB/S+XDcLCpYSxTxujRafSRWLDQj4RKYGBl395JxZ61QuTfNLqiw9nOSE6NQsQ78PmoyKIL7/U7DL7vbjxucufaknvv//xLPVpZgmvRRvsu6P/5L2tmWnBIO/bdvJxnSX4nS+fdmT6Z6VjL07ZfQkh9ZK6ewOzcOB7+l4B3lGCi96Wsv5STo/G5fwFuWarLrdJIq72aJFH1cu3bnGpn0IgbzREkdVcgGfqa8V9esY18vurfu2fT4BRAdUIZ1NGZduVXoOejDeeW82wCDpDsJZNZsXFS+qm0deCX4tLuffoGX/kaaYMDVdOOXOpOyX+vP9/oez/SPscwiEavNA9YJC/NPywXxvDH/1ChMBg9gsAkXXhG6nhjHOBPGDweG2nlvLHUfHKRoZOk5Q3yV7mzB0hCBezS/nV/xmdsXgDUe8qqqqZeCDew4U4z2hMtrSF8qhRhDXVcVgxIwzmDBWk9JNDQJyXh1twD/qbGyPG1yW1yXn0La/AwAA//9Y3IwFzAUAAA==
  data:
    record.json: |-
      {
        "formatVersion": 3,
        "job": {
          "namespace": "restore-rollback",
          "name": "again",
          "uid": "8d23a1b7-464d-42fa-b749-c59348a53cb3"
        },
        "application": "etcd",
        "createdAt": "2027-01-08T10:16:38Z",
        "beganAt": "2027-01-08T10:16:38.517814Z",
        "timeoutSeconds": 900,
        "backupUID": "c85721ad-e395-4c2c-a317-7b87eed9f3e4",
        "lineage": "df2ec12b-e770-4f11-9fcb-3f771a78d816",
        "previousLineage": "df2ec12b-e770-4f11-9fcb-3f771a78d816",
        "source": {
          "endpoint": "http://s3:9000",
          "bucket": "b",
          "key": "p/x.db",
          "region": "r",
          "forcePathStyle": true,
          "credentialsSecretName": "creds"
        },
        "revision": 900,
        "takenAt": "2027-01-08T10:16:37Z",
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
          "key": "p/x.prepared-8d23a1b7-464d-42fa-b749-c59348a53cb3.db",
          "bump": 1000100,
          "live": 1000,
          "revision": 1001000
        },
        "findings": {
          "databaseBytes": 0,
          "liveMember": "etcd-df2e0",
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
          "clusterUID": "df2ec12b-e770-4f11-9fcb-3f771a78d816",
          "snapshot": "again-8d23a1b7",
          "backup": "again",
          "source": {
            "endpoint": "http://s3:9000",
            "bucket": "b",
            "key": "p/again-8d23a1b7.db",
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
            "key": "p/again-8d23a1b7.prepared-8d23a1b7-464d-42fa-b749-c59348a53cb3.db",
            "bump": 1001000100,
            "revision": 1001001000
          },
          "readyAt": "2027-01-08T10:16:42Z",
          "takenAt": "2027-01-08T10:16:41Z",
          "completedAt": "2027-01-08T10:16:41Z"
        },
        "ran": {
          "version": "3.6.11"
        },
        "rollback": {
          "at": "2027-01-08T10:16:45Z",
          "failedUID": "d48e2964-4972-4306-be3d-9ff687c79f20",
          "cause": "the operator permanently gave up on the first member: operator message"
        },
        "specFrom": "LiveCluster",
        "sha256": "f1817c9b878f7a55154c0fb037f55677c36e018cc2b810936a3f3a4be20227a1",
        "oldUID": "df2ec12b-e770-4f11-9fcb-3f771a78d816",
        "oldClusterID": "df2ec12be770",
        "release": {
          "name": "etcd",
          "uid": "48c2a4e6-7237-425b-ad03-6fcd1e720818"
        },
        "steps": {
          "Delete": "2027-01-08T10:16:44Z",
          "Rollback": "2027-01-08T10:16:45Z",
          "Suspend": "2027-01-08T10:16:42Z"
        }
      }
  kind: ConfigMap
  metadata:
    annotations:
      cozy-etcd.io/application: restore-rollback/etcd
      cozy-etcd.io/restorejob: restore-rollback/again
    creationTimestamp: "2027-01-08T10:16:38Z"
    labels:
      cozy-etcd.io/namespace: restore-rollback
      cozy-etcd.io/record: restore
    name: restore-8d23a1b7-464d-42fa-b749-c59348a53cb3
    namespace: cozy-etcd
    uid: a68c38c8-bebd-4052-a10a-45fa8cca9220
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
        "writtenAt": "2027-01-08T10:16:39Z",
        "snapshot": {
          "takenAt": "2027-01-08T10:16:37Z",
          "etcdVersion": "3.6",
          "revision": 900,
          "keys": 7,
          "bytes": 0,
          "objectBytes": 20512
        },
        "live": {
          "member": "etcd-df2e0",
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
      Restore of restore-rollback/etcd from Backup good (RestoreJob again), written 2027-01-08 10:16:39 UTC
      Snapshot:  taken 2027-01-08 10:16:37 UTC, etcd 3.6, revision 900, 7 keys, 0 B of data, 20.0 KiB in S3
      Live:      member etcd-df2e0 is at revision 1000 with 0 keys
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
    creationTimestamp: "2027-01-08T10:16:40Z"
    name: again-report
    namespace: restore-rollback
    ownerReferences:
    - apiVersion: backups.cozystack.io/v1alpha1
      blockOwnerDeletion: true
      controller: true
      kind: RestoreJob
      name: again
      uid: 8d23a1b7-464d-42fa-b749-c59348a53cb3
    uid: 42abffe8-a51f-4769-adb8-4474ade206e8
etcd-operator.cozystack.io/etcdclusters/restore-rollback/etcd:
  apiVersion: etcd-operator.cozystack.io/v1alpha2
  kind: EtcdCluster
  metadata:
    annotations:
      cozy-etcd.io/restored-by: 8d23a1b7-464d-42fa-b749-c59348a53cb3
      cozy-etcd.io/restored-lineage: '{"lineage":"df2ec12b-e770-4f11-9fcb-3f771a78d816","snapshot":"p/x.prepared-8d23a1b7-464d-42fa-b749-c59348a53cb3.db"}'
      meta.helm.sh/release-name: etcd
      meta.helm.sh/release-namespace: restore-rollback
    creationTimestamp: "2027-01-08T10:16:44Z"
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
      time: "2027-01-08T10:16:37Z"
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
      time: "2027-01-08T10:16:44Z"
    - apiVersion: etcd-operator.cozystack.io/v1alpha2
      fieldsType: FieldsV1
      fieldsV1:
        f:status:
          .: {}
          f:conditions: {}
      manager: etcd-operator
      operation: Update
      subresource: status
      time: "2027-01-08T10:16:45Z"
    name: etcd
    namespace: restore-rollback
    uid: d48e2964-4972-4306-be3d-9ff687c79f20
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
            key: p/x.prepared-8d23a1b7-464d-42fa-b749-c59348a53cb3.db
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
    - lastTransitionTime: "2027-01-08T10:16:45Z"
      message: operator message
      observedGeneration: 1
      reason: BootstrapFailed
      status: "False"
      type: Available
etcd-operator.cozystack.io/etcdmembers/restore-rollback/etcd-d48e0:
  apiVersion: etcd-operator.cozystack.io/v1alpha2
  kind: EtcdMember
  metadata:
    creationTimestamp: "2027-01-08T10:16:44Z"
    generation: 1
    labels:
      app.kubernetes.io/managed-by: etcd-operator
      etcd-operator.cozystack.io/cluster: etcd
    name: etcd-d48e0
    namespace: restore-rollback
    ownerReferences:
    - apiVersion: etcd-operator.cozystack.io/v1alpha2
      blockOwnerDeletion: true
      controller: true
      kind: EtcdCluster
      name: etcd
      uid: d48e2964-4972-4306-be3d-9ff687c79f20
    uid: 19147f9b-f07d-4751-a81e-2fdd08fb7a79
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
etcd-operator.cozystack.io/etcdsnapshots/restore-rollback/again-8d23a1b7:
  apiVersion: etcd-operator.cozystack.io/v1alpha2
  kind: EtcdSnapshot
  metadata:
    annotations:
      cozy-etcd.io/cluster-id: df2ec12be770
      cozy-etcd.io/cluster-spec: '{"additionalMetadata":{"labels":{"cozystack.io/service":"etcd"}},"options":{"quotaBackendBytes":1073741824,"snapshotCount":10000},"progressDeadlineSeconds":600,"replicas":1,"storage":{"medium":"","size":"1Gi"},"version":"3.6.11"}'
      cozy-etcd.io/cluster-uid: df2ec12b-e770-4f11-9fcb-3f771a78d816
      cozy-etcd.io/control-planes: '[]'
      cozy-etcd.io/etcd-version: 3.6.11
      cozy-etcd.io/lineage: df2ec12b-e770-4f11-9fcb-3f771a78d816
      cozy-etcd.io/parameters: "null"
      cozy-etcd.io/revision: "1000"
      cozy-etcd.io/safety-for: again
      cozy-etcd.io/strategy: s3
    creationTimestamp: "2027-01-08T10:16:41Z"
    generation: 1
    labels:
      cozy-etcd.io/driver: etcd-controller
      cozy-etcd.io/restorejob: again
    name: again-8d23a1b7
    namespace: restore-rollback
    ownerReferences:
    - apiVersion: backups.cozystack.io/v1alpha1
      blockOwnerDeletion: true
      controller: true
      kind: RestoreJob
      name: again
      uid: 8d23a1b7-464d-42fa-b749-c59348a53cb3
    uid: c0bbe0d8-1077-4f7e-8831-8e420eea6e11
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
      uri: s3://b/p/again-8d23a1b7.db
    conditions:
    - lastTransitionTime: "2027-01-08T10:16:41Z"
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
      cozy-etcd.io/suspended-by: 8d23a1b7-464d-42fa-b749-c59348a53cb3
    creationTimestamp: "2027-01-08T10:16:37Z"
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
      time: "2027-01-08T10:16:37Z"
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
      time: "2027-01-08T10:16:42Z"
    - apiVersion: helm.toolkit.fluxcd.io/v2
      fieldsType: FieldsV1
      fieldsV1:
        f:status:
          f:observedGeneration: {}
      manager: restorejob.test
      operation: Update
      subresource: status
      time: "2027-01-08T10:16:42Z"
    name: etcd
    namespace: restore-rollback
    uid: 48c2a4e6-7237-425b-ad03-6fcd1e720818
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
      cozy-etcd.io/fence-helmrelease: etcd/48c2a4e6-7237-425b-ad03-6fcd1e720818
      cozy-etcd.io/fence-restorejob: again
      cozy-etcd.io/fence-source: http://s3:9000/b/p/x.prepared-8d23a1b7-464d-42fa-b749-c59348a53cb3.db
    creationTimestamp: "2027-01-08T10:16:38Z"
    labels:
      app.kubernetes.io/managed-by: etcd-controller
      cozy-etcd.io/fence: "on"
      cozy-etcd.io/lock: application
    name: etcd-lock.cozy-etcd.io
    namespace: restore-rollback
    uid: 8b99b63a-0ae6-43b1-8245-7454c893c6b9
  spec:
    acquireTime: "2027-01-08T10:16:38.375941Z"
    holderIdentity: RestoreJob/again/8d23a1b7-464d-42fa-b749-c59348a53cb3
    leaseTransitions: 1
    renewTime: "2027-01-08T10:16:42.864051Z"
persistentvolumeclaims/restore-rollback/data-etcd-d48e0:
  apiVersion: v1
  kind: PersistentVolumeClaim
  metadata:
    creationTimestamp: "2027-01-08T10:16:44Z"
    finalizers:
    - kubernetes.io/pvc-protection
    labels:
      app.kubernetes.io/managed-by: etcd-operator
      etcd-operator.cozystack.io/cluster: etcd
    name: data-etcd-d48e0
    namespace: restore-rollback
    ownerReferences:
    - apiVersion: etcd-operator.cozystack.io/v1alpha2
      blockOwnerDeletion: true
      controller: true
      kind: EtcdMember
      name: etcd-d48e0
      uid: 19147f9b-f07d-4751-a81e-2fdd08fb7a79
    uid: 04e643cd-b955-4114-8413-5fc443659319
  spec:
    accessModes:
    - ReadWriteOnce
    resources:
      requests:
        storage: 1Gi
    volumeMode: Filesystem
  status:
    phase: Pending
pods/restore-rollback/etcd-d48e0:
  apiVersion: v1
  kind: Pod
  metadata:
    creationTimestamp: "2027-01-08T10:16:44Z"
    generation: 1
    labels:
      app.kubernetes.io/managed-by: etcd-operator
      etcd-operator.cozystack.io/cluster: etcd
    name: etcd-d48e0
    namespace: restore-rollback
    ownerReferences:
    - apiVersion: etcd-operator.cozystack.io/v1alpha2
      blockOwnerDeletion: true
      controller: true
      kind: EtcdMember
      name: etcd-d48e0
      uid: 19147f9b-f07d-4751-a81e-2fdd08fb7a79
    uid: 3d57c24f-7f50-49ef-a151-ce01bc7f1825
  spec:
    containers:
    - image: etcd
      name: etcd
  status:
    phase: Pending
    qosClass: Burstable
secrets/cozy-etcd/restore-8d23a1b7-464d-42fa-b749-c59348a53cb3:
  apiVersion: v1
  data:
    AWS_ACCESS_KEY_ID: YQ==
    AWS_SECRET_ACCESS_KEY: cA==
  kind: Secret
  metadata:
    annotations:
      cozy-etcd.io/restorejob: restore-rollback/again
    creationTimestamp: "2027-01-08T10:16:40Z"
    labels:
      cozy-etcd.io/namespace: restore-rollback
    name: restore-8d23a1b7-464d-42fa-b749-c59348a53cb3
    namespace: cozy-etcd
    ownerReferences:
    - apiVersion: v1
      kind: ConfigMap
      name: restore-8d23a1b7-464d-42fa-b749-c59348a53cb3
      uid: a68c38c8-bebd-4052-a10a-45fa8cca9220
    uid: 5f5bf3c1-6c46-4613-9bb4-7c294f028290
  type: Opaque
secrets/restore-rollback/creds:
  apiVersion: v1
  data:
    AWS_ACCESS_KEY_ID: YQ==
    AWS_SECRET_ACCESS_KEY: cA==
  kind: Secret
  metadata:
    creationTimestamp: "2027-01-08T10:16:37Z"
    name: creds
    namespace: restore-rollback
    uid: a6cadc90-6817-4ebd-8da1-671f3345e626
  type: Opaque
