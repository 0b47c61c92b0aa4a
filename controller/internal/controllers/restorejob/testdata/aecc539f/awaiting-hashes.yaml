backups.cozystack.io/backups/restore-awaiting-hashes/again:
  apiVersion: backups.cozystack.io/v1alpha1
  kind: Backup
  metadata:
    creationTimestamp: "2027-01-04T03:49:38Z"
    generation: 1
    labels:
      cozy-etcd.io/application: etcd
      cozy-etcd.io/driver: etcd-controller
      cozy-etcd.io/proof: Pending
      cozy-etcd.io/restorejob: again
    name: again
    namespace: restore-awaiting-hashes
    uid: fad5da5a-eba7-4959-88a7-6095768485ec
  spec:
    applicationRef:
      apiGroup: apps.cozystack.io
      kind: Etcd
      name: etcd
    driverMetadata:
      cozy-etcd.io/cluster-id: 25cf5c52f7a9
      cozy-etcd.io/cluster-spec: '{"additionalMetadata":{"labels":{"cozystack.io/service":"etcd"}},"options":{"quotaBackendBytes":1073741824,"snapshotCount":10000},"progressDeadlineSeconds":600,"replicas":3,"storage":{"medium":"","size":"1Gi"},"version":"3.6.11"}'
      cozy-etcd.io/cluster-uid: 25cf5c52-f7a9-4c49-ab28-b87a0d9fc07e
      cozy-etcd.io/control-planes: '[]'
      cozy-etcd.io/etcd-version: 3.6.11
      cozy-etcd.io/lineage: 25cf5c52-f7a9-4c49-ab28-b87a0d9fc07e
      cozy-etcd.io/revision: "1000"
      cozy-etcd.io/safety-for: again
      etcd.aenix.io/backup-name: again-95ef7cd2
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
    takenAt: "2027-01-04T03:49:38Z"
  status:
    artifact:
      checksum: sha256:5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a
      sizeBytes: 20512
      uri: s3://b/p/again-95ef7cd2.db
    conditions:
    - lastTransitionTime: "2027-01-04T03:49:38Z"
      message: s3://b/p/again-95ef7cd2.db, 20512 bytes, sha256:5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a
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
backups.cozystack.io/backups/restore-awaiting-hashes/good:
  apiVersion: backups.cozystack.io/v1alpha1
  kind: Backup
  metadata:
    creationTimestamp: "2027-01-04T03:49:37Z"
    generation: 1
    name: good
    namespace: restore-awaiting-hashes
    uid: 47755a5f-0038-4efe-a3eb-3a1ae703c2d9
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
    takenAt: "2027-01-04T03:49:37Z"
  status:
    artifact:
      sizeBytes: 1
      uri: s3://b/p/x.db
    phase: Ready
backups.cozystack.io/restorejobs/restore-awaiting-hashes/again:
  apiVersion: backups.cozystack.io/v1alpha1
  kind: RestoreJob
  metadata:
    annotations:
      cozy-etcd.io/run-as-uid: 95ef7cd2-467c-4f9d-98c0-cc299bb61276
    creationTimestamp: "2027-01-04T03:49:37Z"
    finalizers:
    - cozy-etcd.io/restore
    generation: 1
    labels:
      cozy-etcd.io/driver: etcd-controller
    name: again
    namespace: restore-awaiting-hashes
    uid: 95ef7cd2-467c-4f9d-98c0-cc299bb61276
  spec:
    backupRef:
      name: good
    options:
      restoreTimeoutSeconds: 900
  status:
    conditions:
    - lastTransitionTime: "2027-01-04T03:49:37Z"
      message: 'member etcd-30b20: context deadline exceeded'
      observedGeneration: 1
      reason: Verifying
      status: "False"
      type: Ready
    - lastTransitionTime: "2027-01-04T03:49:37Z"
      message: 'member etcd-30b20: context deadline exceeded'
      observedGeneration: 1
      reason: Verifying
      status: "True"
      type: Reconciling
    - lastTransitionTime: "2027-01-04T03:49:37Z"
      message: sha256 751a081763e2d3638b37dc01481d7d045297937b8e904a0d881147ab9a55d2ce
        of the spec from LiveCluster, in checkpoint restore-95ef7cd2-467c-4f9d-98c0-cc299bb61276
      observedGeneration: 1
      reason: Captured
      status: "True"
      type: Captured
    - lastTransitionTime: "2027-01-04T03:49:38Z"
      message: 0 keys to delete and 0 to create; see ConfigMap again-report
      observedGeneration: 1
      reason: Reported
      status: "True"
      type: Reported
    - lastTransitionTime: "2027-01-04T03:49:38Z"
      message: Backup "again" holds the state before the restore
      observedGeneration: 1
      reason: SafetySnapshotStored
      status: "True"
      type: SafetyCopied
    - lastTransitionTime: "2027-01-04T03:49:38Z"
      message: HelmRelease "etcd" is suspended by this restore
      observedGeneration: 1
      reason: Suspended
      status: "True"
      type: Suspended
    - lastTransitionTime: "2027-01-04T03:49:39Z"
      message: only this restore can create the EtcdCluster, by Lease etcd-lock.cozy-etcd.io
      observedGeneration: 1
      reason: Fenced
      status: "True"
      type: Fenced
    - lastTransitionTime: "2027-01-04T03:49:39Z"
      message: nothing is left of the previous cluster 25cf5c52-f7a9-4c49-ab28-b87a0d9fc07e
      observedGeneration: 1
      reason: FormerClusterGone
      status: "True"
      type: Deleted
    - lastTransitionTime: "2027-01-04T03:49:39Z"
      message: 3 of 3 members are ready, 3 of them voters
      observedGeneration: 1
      reason: WaitingForMembers
      status: "False"
      type: Whole
    message: 'member etcd-30b20: context deadline exceeded'
    phase: Running
    startedAt: "2027-01-04T03:49:37Z"
configmaps/cozy-etcd/restore-95ef7cd2-467c-4f9d-98c0-cc299bb61276:
  apiVersion: v1
  binaryData:
    cluster.json.gz: H4sIAAAAAAAA/7STTW/bPBCE/8ueKUWyjfh9eWuSfh1yappDix7W4tomTJEsl0rrGPrvBSV/yK7rBAV6lDTi7Dyc3QB6/UiBtbMggWKlMucpYHQhr9zzmiNWq1y7q6cSjV/iCASstFUg4W2s1K1pOFIAATVFVBgR5AbQWhcxamc5PaZP+ZJMnfPyKpAhZMos1rR13P59VsIeq6QLxNEFyvAH6qjtIlsiL4mhFWBwRqYzQu/zVTOjYCkSp6lrtLgglc3WIOEDmRoEdDbRObPSMZ+b5melkvR4oAuiV4y0tX2nySgG+fWvMM+7vx/WPpn1Rz2W+/ePZUo8l0Puc3lCvv/8B/abVlwSbGNu2k52gDyXlzH3x16E/KLk4N0p2VO1tVZKp3Ro7o9yD8c74skUnvTwLOcHdL43LuINViuy6mYdiXezsUXPSxdvXWPjHkIgb3SFB1V0ARfUn8X6+YDraXfXvW3PJ4DsepVVzsbgjOkWp+9BX4w33ps1CIi66+KoGE2zosyKyUMxlpP/5Xj6BVrxD9vEEWPTwcl3Iat+xT/e7V8421/CnkMgVOt7qmcU+PfIR/OdBP7sFUYCAdzMArFrQrda2zFeAPFNwPHSvnI7d3U6X6ZDlc4XqTdLEQdVOlOkspiOp5Pyv9FEwEmdyqIoilaAD24RiPmOUBlt6RMltgzyuigEHNo2FjCoWk1KNzVISNi60kH5Xqdg+9bBOL/OyxLa9lcAAAD//5XYQevhBQAA
  data:
    record.json: |-
      {
        "formatVersion": 1,
        "job": {
          "namespace": "restore-awaiting-hashes",
          "name": "again",
          "uid": "95ef7cd2-467c-4f9d-98c0-cc299bb61276"
        },
        "application": "etcd",
        "createdAt": "2027-01-04T03:49:37Z",
        "beganAt": "2027-01-04T03:49:37.754505Z",
        "timeoutSeconds": 900,
        "backupUID": "47755a5f-0038-4efe-a3eb-3a1ae703c2d9",
        "lineage": "25cf5c52-f7a9-4c49-ab28-b87a0d9fc07e",
        "previousLineage": "25cf5c52-f7a9-4c49-ab28-b87a0d9fc07e",
        "source": {
          "endpoint": "http://s3:9000",
          "bucket": "b",
          "key": "p/x.db",
          "region": "r",
          "forcePathStyle": true,
          "credentialsSecretName": "creds"
        },
        "revision": 900,
        "takenAt": "2027-01-04T03:49:37Z",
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
          "key": "p/x.prepared-95ef7cd2-467c-4f9d-98c0-cc299bb61276.db",
          "bump": 1000100,
          "live": 1000,
          "revision": 1001000
        },
        "findings": {
          "databaseBytes": 0,
          "liveMember": "etcd-25cf0",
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
          "clusterUID": "25cf5c52-f7a9-4c49-ab28-b87a0d9fc07e",
          "snapshot": "again-95ef7cd2",
          "backup": "again",
          "source": {
            "endpoint": "http://s3:9000",
            "bucket": "b",
            "key": "p/again-95ef7cd2.db",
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
          "readyAt": "2027-01-04T03:49:38Z"
        },
        "ran": {
          "version": "3.6.11"
        },
        "specFrom": "LiveCluster",
        "sha256": "751a081763e2d3638b37dc01481d7d045297937b8e904a0d881147ab9a55d2ce",
        "oldUID": "25cf5c52-f7a9-4c49-ab28-b87a0d9fc07e",
        "oldClusterID": "25cf5c52f7a9",
        "release": {
          "name": "etcd",
          "uid": "64cb8b78-920f-4677-ac91-1f7efb31c9e6"
        },
        "steps": {
          "Delete": "2027-01-04T03:49:39Z",
          "Suspend": "2027-01-04T03:49:38Z"
        }
      }
  kind: ConfigMap
  metadata:
    annotations:
      cozy-etcd.io/application: restore-awaiting-hashes/etcd
      cozy-etcd.io/restorejob: restore-awaiting-hashes/again
    creationTimestamp: "2027-01-04T03:49:37Z"
    labels:
      cozy-etcd.io/namespace: restore-awaiting-hashes
      cozy-etcd.io/record: restore
    name: restore-95ef7cd2-467c-4f9d-98c0-cc299bb61276
    namespace: cozy-etcd
    uid: 46a64f07-fa81-410f-b757-00ac1709f057
configmaps/restore-awaiting-hashes/again-report:
  apiVersion: v1
  data:
    report.json: |
      {
        "formatVersion": 1,
        "namespace": "restore-awaiting-hashes",
        "restoreJob": "again",
        "application": "etcd",
        "backup": "good",
        "dryRun": false,
        "writtenAt": "2027-01-04T03:49:38Z",
        "snapshot": {
          "takenAt": "2027-01-04T03:49:37Z",
          "etcdVersion": "3.6",
          "revision": 900,
          "keys": 7,
          "bytes": 0,
          "objectBytes": 20512
        },
        "live": {
          "member": "etcd-25cf0",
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
      Restore of restore-awaiting-hashes/etcd from Backup good (RestoreJob again), written 2027-01-04 03:49:38 UTC
      Snapshot:  taken 2027-01-04 03:49:37 UTC, etcd 3.6, revision 900, 7 keys, 0 B of data, 20.0 KiB in S3
      Live:      member etcd-25cf0 is at revision 1000 with 0 keys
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
    creationTimestamp: "2027-01-04T03:49:38Z"
    name: again-report
    namespace: restore-awaiting-hashes
    ownerReferences:
    - apiVersion: backups.cozystack.io/v1alpha1
      blockOwnerDeletion: true
      controller: true
      kind: RestoreJob
      name: again
      uid: 95ef7cd2-467c-4f9d-98c0-cc299bb61276
    uid: c032b779-9644-4006-8553-aa232faf6097
etcd-operator.cozystack.io/etcdclusters/restore-awaiting-hashes/etcd:
  apiVersion: etcd-operator.cozystack.io/v1alpha2
  kind: EtcdCluster
  metadata:
    annotations:
      cozy-etcd.io/restored-by: 95ef7cd2-467c-4f9d-98c0-cc299bb61276
      cozy-etcd.io/restored-lineage: '{"lineage":"25cf5c52-f7a9-4c49-ab28-b87a0d9fc07e","snapshot":"p/x.prepared-95ef7cd2-467c-4f9d-98c0-cc299bb61276.db"}'
      meta.helm.sh/release-name: etcd
      meta.helm.sh/release-namespace: restore-awaiting-hashes
    creationTimestamp: "2027-01-04T03:49:39Z"
    generation: 1
    labels:
      app.kubernetes.io/managed-by: Helm
      helm.toolkit.fluxcd.io/name: etcd
      helm.toolkit.fluxcd.io/namespace: restore-awaiting-hashes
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
      time: "2027-01-04T03:49:37Z"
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
      time: "2027-01-04T03:49:39Z"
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
      time: "2027-01-04T03:49:40Z"
    name: etcd
    namespace: restore-awaiting-hashes
    uid: 30b2f120-84f5-4152-9857-8e7bc1de28a3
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
            key: p/x.prepared-95ef7cd2-467c-4f9d-98c0-cc299bb61276.db
            region: r
    options:
      quotaBackendBytes: 1073741824
      snapshotCount: 10000
    progressDeadlineSeconds: 900
    replicas: 3
    storage:
      medium: ""
      size: 1Gi
    version: 3.6.11
  status:
    clusterID: 30b2f12084f5
    conditions:
    - lastTransitionTime: "2027-01-04T03:49:40Z"
      message: operator message
      observedGeneration: 1
      reason: Reconciled
      status: "False"
      type: Progressing
    readyMembers: 3
etcd-operator.cozystack.io/etcdmembers/restore-awaiting-hashes/etcd-30b20:
  apiVersion: etcd-operator.cozystack.io/v1alpha2
  kind: EtcdMember
  metadata:
    creationTimestamp: "2027-01-04T03:49:39Z"
    generation: 1
    labels:
      app.kubernetes.io/managed-by: etcd-operator
      etcd-operator.cozystack.io/cluster: etcd
    name: etcd-30b20
    namespace: restore-awaiting-hashes
    ownerReferences:
    - apiVersion: etcd-operator.cozystack.io/v1alpha2
      blockOwnerDeletion: true
      controller: true
      kind: EtcdCluster
      name: etcd
      uid: 30b2f120-84f5-4152-9857-8e7bc1de28a3
    uid: 60fa2c24-dc59-4db9-a4a9-ee457ec4f167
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
    - lastTransitionTime: "2027-01-04T03:49:40Z"
      message: ""
      reason: PodReady
      status: "True"
      type: Ready
    isVoter: true
    memberID: "1"
etcd-operator.cozystack.io/etcdmembers/restore-awaiting-hashes/etcd-30b21:
  apiVersion: etcd-operator.cozystack.io/v1alpha2
  kind: EtcdMember
  metadata:
    creationTimestamp: "2027-01-04T03:49:40Z"
    generation: 1
    labels:
      app.kubernetes.io/managed-by: etcd-operator
      etcd-operator.cozystack.io/cluster: etcd
    name: etcd-30b21
    namespace: restore-awaiting-hashes
    ownerReferences:
    - apiVersion: etcd-operator.cozystack.io/v1alpha2
      blockOwnerDeletion: true
      controller: true
      kind: EtcdCluster
      name: etcd
      uid: 30b2f120-84f5-4152-9857-8e7bc1de28a3
    uid: 2e86c405-6392-473e-baa2-e6c8999b1e84
  spec:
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
    - lastTransitionTime: "2027-01-04T03:49:40Z"
      message: ""
      reason: PodReady
      status: "True"
      type: Ready
    isVoter: true
    memberID: "1"
etcd-operator.cozystack.io/etcdmembers/restore-awaiting-hashes/etcd-30b22:
  apiVersion: etcd-operator.cozystack.io/v1alpha2
  kind: EtcdMember
  metadata:
    creationTimestamp: "2027-01-04T03:49:40Z"
    generation: 1
    labels:
      app.kubernetes.io/managed-by: etcd-operator
      etcd-operator.cozystack.io/cluster: etcd
    name: etcd-30b22
    namespace: restore-awaiting-hashes
    ownerReferences:
    - apiVersion: etcd-operator.cozystack.io/v1alpha2
      blockOwnerDeletion: true
      controller: true
      kind: EtcdCluster
      name: etcd
      uid: 30b2f120-84f5-4152-9857-8e7bc1de28a3
    uid: b90f2c4a-356f-45a7-b0a6-1e3c324c5ccd
  spec:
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
    - lastTransitionTime: "2027-01-04T03:49:40Z"
      message: ""
      reason: PodReady
      status: "True"
      type: Ready
    isVoter: true
    memberID: "1"
etcd-operator.cozystack.io/etcdsnapshots/restore-awaiting-hashes/again-95ef7cd2:
  apiVersion: etcd-operator.cozystack.io/v1alpha2
  kind: EtcdSnapshot
  metadata:
    annotations:
      cozy-etcd.io/cluster-id: 25cf5c52f7a9
      cozy-etcd.io/cluster-spec: '{"additionalMetadata":{"labels":{"cozystack.io/service":"etcd"}},"options":{"quotaBackendBytes":1073741824,"snapshotCount":10000},"progressDeadlineSeconds":600,"replicas":3,"storage":{"medium":"","size":"1Gi"},"version":"3.6.11"}'
      cozy-etcd.io/cluster-uid: 25cf5c52-f7a9-4c49-ab28-b87a0d9fc07e
      cozy-etcd.io/control-planes: '[]'
      cozy-etcd.io/etcd-version: 3.6.11
      cozy-etcd.io/lineage: 25cf5c52-f7a9-4c49-ab28-b87a0d9fc07e
      cozy-etcd.io/parameters: "null"
      cozy-etcd.io/revision: "1000"
      cozy-etcd.io/safety-for: again
      cozy-etcd.io/strategy: s3
    creationTimestamp: "2027-01-04T03:49:38Z"
    generation: 1
    labels:
      cozy-etcd.io/driver: etcd-controller
      cozy-etcd.io/restorejob: again
    name: again-95ef7cd2
    namespace: restore-awaiting-hashes
    ownerReferences:
    - apiVersion: backups.cozystack.io/v1alpha1
      blockOwnerDeletion: true
      controller: true
      kind: RestoreJob
      name: again
      uid: 95ef7cd2-467c-4f9d-98c0-cc299bb61276
    uid: c2f8b78d-cb15-4d46-b5c7-f30eb682568e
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
      uri: s3://b/p/again-95ef7cd2.db
    conditions:
    - lastTransitionTime: "2027-01-04T03:49:38Z"
      message: operator message
      reason: SnapshotStored
      status: "True"
      type: Ready
    phase: Complete
helm.toolkit.fluxcd.io/helmreleases/restore-awaiting-hashes/etcd:
  apiVersion: helm.toolkit.fluxcd.io/v2
  kind: HelmRelease
  metadata:
    annotations:
      cozy-etcd.io/suspended-by: 95ef7cd2-467c-4f9d-98c0-cc299bb61276
    creationTimestamp: "2027-01-04T03:49:37Z"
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
      time: "2027-01-04T03:49:37Z"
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
      time: "2027-01-04T03:49:38Z"
    - apiVersion: helm.toolkit.fluxcd.io/v2
      fieldsType: FieldsV1
      fieldsV1:
        f:status:
          f:observedGeneration: {}
      manager: restorejob.test
      operation: Update
      subresource: status
      time: "2027-01-04T03:49:38Z"
    name: etcd
    namespace: restore-awaiting-hashes
    uid: 64cb8b78-920f-4677-ac91-1f7efb31c9e6
  spec:
    chartRef:
      kind: OCIRepository
      name: etcd
    interval: 1m0s
    suspend: true
  status:
    observedGeneration: 2
leases/restore-awaiting-hashes/etcd-lock.cozy-etcd.io:
  apiVersion: coordination.k8s.io/v1
  kind: Lease
  metadata:
    annotations:
      cozy-etcd.io/application: etcd
      cozy-etcd.io/fence-helmrelease: etcd/64cb8b78-920f-4677-ac91-1f7efb31c9e6
      cozy-etcd.io/fence-restorejob: again
      cozy-etcd.io/fence-source: http://s3:9000/b/p/x.prepared-95ef7cd2-467c-4f9d-98c0-cc299bb61276.db
    creationTimestamp: "2027-01-04T03:49:37Z"
    labels:
      app.kubernetes.io/managed-by: etcd-controller
      cozy-etcd.io/fence: "on"
      cozy-etcd.io/lock: application
    name: etcd-lock.cozy-etcd.io
    namespace: restore-awaiting-hashes
    uid: 47afd2b4-b8fc-422c-951e-248d5b334793
  spec:
    acquireTime: "2027-01-04T03:49:37.738984Z"
    holderIdentity: RestoreJob/again/95ef7cd2-467c-4f9d-98c0-cc299bb61276
    leaseTransitions: 1
    renewTime: "2027-01-04T03:49:38.983606Z"
persistentvolumeclaims/restore-awaiting-hashes/data-etcd-30b20:
  apiVersion: v1
  kind: PersistentVolumeClaim
  metadata:
    creationTimestamp: "2027-01-04T03:49:39Z"
    finalizers:
    - kubernetes.io/pvc-protection
    labels:
      app.kubernetes.io/managed-by: etcd-operator
      etcd-operator.cozystack.io/cluster: etcd
    name: data-etcd-30b20
    namespace: restore-awaiting-hashes
    ownerReferences:
    - apiVersion: etcd-operator.cozystack.io/v1alpha2
      blockOwnerDeletion: true
      controller: true
      kind: EtcdMember
      name: etcd-30b20
      uid: 60fa2c24-dc59-4db9-a4a9-ee457ec4f167
    uid: 5063c367-3abf-4a71-b1f5-cb26a3dca8f7
  spec:
    accessModes:
    - ReadWriteOnce
    resources:
      requests:
        storage: 1Gi
    volumeMode: Filesystem
  status:
    phase: Pending
persistentvolumeclaims/restore-awaiting-hashes/data-etcd-30b21:
  apiVersion: v1
  kind: PersistentVolumeClaim
  metadata:
    creationTimestamp: "2027-01-04T03:49:40Z"
    finalizers:
    - kubernetes.io/pvc-protection
    labels:
      app.kubernetes.io/managed-by: etcd-operator
      etcd-operator.cozystack.io/cluster: etcd
    name: data-etcd-30b21
    namespace: restore-awaiting-hashes
    ownerReferences:
    - apiVersion: etcd-operator.cozystack.io/v1alpha2
      blockOwnerDeletion: true
      controller: true
      kind: EtcdMember
      name: etcd-30b21
      uid: 2e86c405-6392-473e-baa2-e6c8999b1e84
    uid: 8644cb42-3ea4-47ae-8165-34ed75dfe0da
  spec:
    accessModes:
    - ReadWriteOnce
    resources:
      requests:
        storage: 1Gi
    volumeMode: Filesystem
  status:
    phase: Pending
persistentvolumeclaims/restore-awaiting-hashes/data-etcd-30b22:
  apiVersion: v1
  kind: PersistentVolumeClaim
  metadata:
    creationTimestamp: "2027-01-04T03:49:40Z"
    finalizers:
    - kubernetes.io/pvc-protection
    labels:
      app.kubernetes.io/managed-by: etcd-operator
      etcd-operator.cozystack.io/cluster: etcd
    name: data-etcd-30b22
    namespace: restore-awaiting-hashes
    ownerReferences:
    - apiVersion: etcd-operator.cozystack.io/v1alpha2
      blockOwnerDeletion: true
      controller: true
      kind: EtcdMember
      name: etcd-30b22
      uid: b90f2c4a-356f-45a7-b0a6-1e3c324c5ccd
    uid: 6bdc7fd2-1319-4dd0-b6ac-25c94ac583e2
  spec:
    accessModes:
    - ReadWriteOnce
    resources:
      requests:
        storage: 1Gi
    volumeMode: Filesystem
  status:
    phase: Pending
pods/restore-awaiting-hashes/etcd-30b20:
  apiVersion: v1
  kind: Pod
  metadata:
    creationTimestamp: "2027-01-04T03:49:39Z"
    generation: 1
    labels:
      app.kubernetes.io/managed-by: etcd-operator
      etcd-operator.cozystack.io/cluster: etcd
    name: etcd-30b20
    namespace: restore-awaiting-hashes
    ownerReferences:
    - apiVersion: etcd-operator.cozystack.io/v1alpha2
      blockOwnerDeletion: true
      controller: true
      kind: EtcdMember
      name: etcd-30b20
      uid: 60fa2c24-dc59-4db9-a4a9-ee457ec4f167
    uid: 87dbe04a-c5c3-43bc-99a6-2506929d3744
  spec:
    containers:
    - image: etcd
      imagePullPolicy: Always
      name: etcd
      resources: {}
      terminationMessagePath: /dev/termination-log
      terminationMessagePolicy: File
      volumeMounts:
      - mountPath: /var/run/secrets/kubernetes.io/serviceaccount
        name: kube-api-access-f74hr
        readOnly: true
    dnsPolicy: ClusterFirst
    enableServiceLinks: true
    initContainers:
    - image: etcd
      imagePullPolicy: Always
      name: restore
      resources:
        requests:
          cpu: 50m
          memory: 64Mi
      terminationMessagePath: /dev/termination-log
      terminationMessagePolicy: File
      volumeMounts:
      - mountPath: /var/run/secrets/kubernetes.io/serviceaccount
        name: kube-api-access-f74hr
        readOnly: true
    preemptionPolicy: PreemptLowerPriority
    priority: 0
    restartPolicy: Always
    schedulerName: default-scheduler
    securityContext: {}
    serviceAccount: default
    serviceAccountName: default
    terminationGracePeriodSeconds: 30
    tolerations:
    - effect: NoExecute
      key: node.kubernetes.io/not-ready
      operator: Exists
      tolerationSeconds: 300
    - effect: NoExecute
      key: node.kubernetes.io/unreachable
      operator: Exists
      tolerationSeconds: 300
    volumes:
    - name: kube-api-access-f74hr
      projected:
        defaultMode: 420
        sources:
        - serviceAccountToken:
            expirationSeconds: 3607
            path: token
        - configMap:
            items:
            - key: ca.crt
              path: ca.crt
            name: kube-root-ca.crt
        - downwardAPI:
            items:
            - fieldRef:
                apiVersion: v1
                fieldPath: metadata.namespace
              path: namespace
  status:
    phase: Pending
    qosClass: Burstable
pods/restore-awaiting-hashes/etcd-30b21:
  apiVersion: v1
  kind: Pod
  metadata:
    creationTimestamp: "2027-01-04T03:49:40Z"
    generation: 1
    labels:
      app.kubernetes.io/managed-by: etcd-operator
      etcd-operator.cozystack.io/cluster: etcd
    name: etcd-30b21
    namespace: restore-awaiting-hashes
    ownerReferences:
    - apiVersion: etcd-operator.cozystack.io/v1alpha2
      blockOwnerDeletion: true
      controller: true
      kind: EtcdMember
      name: etcd-30b21
      uid: 2e86c405-6392-473e-baa2-e6c8999b1e84
    uid: be003dcb-f269-41f9-b0ed-4702e4622bb4
  spec:
    containers:
    - image: etcd
      imagePullPolicy: Always
      name: etcd
      resources: {}
      terminationMessagePath: /dev/termination-log
      terminationMessagePolicy: File
      volumeMounts:
      - mountPath: /var/run/secrets/kubernetes.io/serviceaccount
        name: kube-api-access-g72st
        readOnly: true
    dnsPolicy: ClusterFirst
    enableServiceLinks: true
    preemptionPolicy: PreemptLowerPriority
    priority: 0
    restartPolicy: Always
    schedulerName: default-scheduler
    securityContext: {}
    serviceAccount: default
    serviceAccountName: default
    terminationGracePeriodSeconds: 30
    tolerations:
    - effect: NoExecute
      key: node.kubernetes.io/not-ready
      operator: Exists
      tolerationSeconds: 300
    - effect: NoExecute
      key: node.kubernetes.io/unreachable
      operator: Exists
      tolerationSeconds: 300
    volumes:
    - name: kube-api-access-g72st
      projected:
        defaultMode: 420
        sources:
        - serviceAccountToken:
            expirationSeconds: 3607
            path: token
        - configMap:
            items:
            - key: ca.crt
              path: ca.crt
            name: kube-root-ca.crt
        - downwardAPI:
            items:
            - fieldRef:
                apiVersion: v1
                fieldPath: metadata.namespace
              path: namespace
  status:
    phase: Pending
    qosClass: BestEffort
pods/restore-awaiting-hashes/etcd-30b22:
  apiVersion: v1
  kind: Pod
  metadata:
    creationTimestamp: "2027-01-04T03:49:40Z"
    generation: 1
    labels:
      app.kubernetes.io/managed-by: etcd-operator
      etcd-operator.cozystack.io/cluster: etcd
    name: etcd-30b22
    namespace: restore-awaiting-hashes
    ownerReferences:
    - apiVersion: etcd-operator.cozystack.io/v1alpha2
      blockOwnerDeletion: true
      controller: true
      kind: EtcdMember
      name: etcd-30b22
      uid: b90f2c4a-356f-45a7-b0a6-1e3c324c5ccd
    uid: b8bb6215-44bd-4560-bf83-ac7d9d30dd05
  spec:
    containers:
    - image: etcd
      imagePullPolicy: Always
      name: etcd
      resources: {}
      terminationMessagePath: /dev/termination-log
      terminationMessagePolicy: File
      volumeMounts:
      - mountPath: /var/run/secrets/kubernetes.io/serviceaccount
        name: kube-api-access-fhmpj
        readOnly: true
    dnsPolicy: ClusterFirst
    enableServiceLinks: true
    preemptionPolicy: PreemptLowerPriority
    priority: 0
    restartPolicy: Always
    schedulerName: default-scheduler
    securityContext: {}
    serviceAccount: default
    serviceAccountName: default
    terminationGracePeriodSeconds: 30
    tolerations:
    - effect: NoExecute
      key: node.kubernetes.io/not-ready
      operator: Exists
      tolerationSeconds: 300
    - effect: NoExecute
      key: node.kubernetes.io/unreachable
      operator: Exists
      tolerationSeconds: 300
    volumes:
    - name: kube-api-access-fhmpj
      projected:
        defaultMode: 420
        sources:
        - serviceAccountToken:
            expirationSeconds: 3607
            path: token
        - configMap:
            items:
            - key: ca.crt
              path: ca.crt
            name: kube-root-ca.crt
        - downwardAPI:
            items:
            - fieldRef:
                apiVersion: v1
                fieldPath: metadata.namespace
              path: namespace
  status:
    phase: Pending
    qosClass: BestEffort
secrets/cozy-etcd/restore-95ef7cd2-467c-4f9d-98c0-cc299bb61276:
  apiVersion: v1
  data:
    AWS_ACCESS_KEY_ID: YQ==
    AWS_SECRET_ACCESS_KEY: cA==
  kind: Secret
  metadata:
    annotations:
      cozy-etcd.io/restorejob: restore-awaiting-hashes/again
    creationTimestamp: "2027-01-04T03:49:38Z"
    labels:
      cozy-etcd.io/namespace: restore-awaiting-hashes
    name: restore-95ef7cd2-467c-4f9d-98c0-cc299bb61276
    namespace: cozy-etcd
    ownerReferences:
    - apiVersion: v1
      kind: ConfigMap
      name: restore-95ef7cd2-467c-4f9d-98c0-cc299bb61276
      uid: 46a64f07-fa81-410f-b757-00ac1709f057
    uid: 2be0b422-e085-46b2-acf1-b078ed33a836
  type: Opaque
secrets/restore-awaiting-hashes/creds:
  apiVersion: v1
  data:
    AWS_ACCESS_KEY_ID: YQ==
    AWS_SECRET_ACCESS_KEY: cA==
  kind: Secret
  metadata:
    creationTimestamp: "2027-01-04T03:49:37Z"
    name: creds
    namespace: restore-awaiting-hashes
    uid: 7ee9ef91-71d5-43e1-970a-c2c00bec8264
  type: Opaque
