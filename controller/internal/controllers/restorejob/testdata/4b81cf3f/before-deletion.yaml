backups.cozystack.io/backups/restore-before-deletion/again:
  apiVersion: backups.cozystack.io/v1alpha1
  kind: Backup
  metadata:
    creationTimestamp: "2027-01-09T17:40:37Z"
    generation: 1
    labels:
      cozy-etcd.io/application: etcd
      cozy-etcd.io/driver: etcd-controller
      cozy-etcd.io/proof: Pending
      cozy-etcd.io/restorejob: again
    name: again
    namespace: restore-before-deletion
    uid: 0ef0a053-f74b-4594-b2a4-b84ea6189650
  spec:
    applicationRef:
      apiGroup: apps.cozystack.io
      kind: Etcd
      name: etcd
    driverMetadata:
      cozy-etcd.io/cluster-id: 8bf88748d5e3
      cozy-etcd.io/cluster-spec: '{"additionalMetadata":{"labels":{"cozystack.io/service":"etcd"}},"options":{"quotaBackendBytes":1073741824,"snapshotCount":10000},"progressDeadlineSeconds":600,"replicas":1,"storage":{"medium":"","size":"1Gi"},"version":"3.6.11"}'
      cozy-etcd.io/cluster-uid: 8bf88748-d5e3-4b9b-8207-02cee71796f4
      cozy-etcd.io/control-planes: '[]'
      cozy-etcd.io/etcd-version: 3.6.11
      cozy-etcd.io/lineage: 8bf88748-d5e3-4b9b-8207-02cee71796f4
      cozy-etcd.io/revision: "1000"
      cozy-etcd.io/safety-for: again
      etcd.aenix.io/backup-name: again-1b8a2f4b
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
    takenAt: "2027-01-09T17:40:36Z"
  status:
    artifact:
      checksum: sha256:5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a
      sizeBytes: 20512
      uri: s3://b/p/again-1b8a2f4b.db
    conditions:
    - lastTransitionTime: "2027-01-09T17:40:37Z"
      message: s3://b/p/again-1b8a2f4b.db, 20512 bytes, sha256:5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a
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
    creationTimestamp: "2027-01-09T17:40:32Z"
    generation: 1
    name: good
    namespace: restore-before-deletion
    uid: 5bb42213-606f-4088-8e0c-56971daef953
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
    takenAt: "2027-01-09T17:40:32Z"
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
      cozy-etcd.io/run-as-uid: 1b8a2f4b-bf52-4d1d-8619-ec74d6d5fe13
    creationTimestamp: "2027-01-09T17:40:32Z"
    finalizers:
    - cozy-etcd.io/restore
    generation: 1
    labels:
      cozy-etcd.io/driver: etcd-controller
    name: again
    namespace: restore-before-deletion
    uid: 1b8a2f4b-bf52-4d1d-8619-ec74d6d5fe13
  spec:
    backupRef:
      name: good
    options:
      restoreTimeoutSeconds: 900
  status:
    conditions:
    - lastTransitionTime: "2027-01-09T17:40:32Z"
      message: waiting until the API server refuses an empty EtcdCluster
      observedGeneration: 1
      reason: Fencing
      status: "False"
      type: Ready
    - lastTransitionTime: "2027-01-09T17:40:32Z"
      message: waiting until the API server refuses an empty EtcdCluster
      observedGeneration: 1
      reason: Fencing
      status: "True"
      type: Reconciling
    - lastTransitionTime: "2027-01-09T17:40:33Z"
      message: sha256 418921d79144564ac72ab8fc78a3c9a2d38baf755be895468eafb3ca4e277688
        of the spec from LiveCluster, in checkpoint restore-1b8a2f4b-bf52-4d1d-8619-ec74d6d5fe13
      observedGeneration: 1
      reason: Captured
      status: "True"
      type: Captured
    - lastTransitionTime: "2027-01-09T17:40:35Z"
      message: 0 keys to delete and 0 to create; see ConfigMap again-report
      observedGeneration: 1
      reason: Reported
      status: "True"
      type: Reported
    - lastTransitionTime: "2027-01-09T17:40:37Z"
      message: Backup "again" holds the state before the restore
      observedGeneration: 1
      reason: SafetySnapshotStored
      status: "True"
      type: SafetyCopied
    - lastTransitionTime: "2027-01-09T17:40:37Z"
      message: HelmRelease "etcd" is suspended by this restore
      observedGeneration: 1
      reason: Suspended
      status: "True"
      type: Suspended
    - lastTransitionTime: "2027-01-09T17:40:38Z"
      message: the API server does not refuse an empty EtcdCluster yet
      observedGeneration: 1
      reason: Fencing
      status: "False"
      type: Fenced
    message: waiting until the API server refuses an empty EtcdCluster
    phase: Running
    startedAt: "2027-01-09T17:40:32Z"
configmaps/cozy-etcd/restore-1b8a2f4b-bf52-4d1d-8619-ec74d6d5fe13:
  apiVersion: v1
  binaryData:
    cluster.json.gz: H4sIAAAAAAAA/7SUzW7bOhCF32XWlCI6QXwvd03Sv0VWTbNI0cWYHMWEKZIlqaCOoXcvKNmWnDpuUKArQ/LRnJnDb7gB9PqeQtTOggBKUhXOU8DkQind8zomlKtSu7MnjsYvcQYMVtoqEPA+SXVt2pgoAIOGEipMCGIDaK1LmLSzMT/mv8olmaaMy7NAhjBSYbGhrSOw1yXRo8y6QDG5QMWC6vyjyFCuDx0DgwsyvRF6X67aBQVLiWLuukGLj6SKxRoEfCLTAIPeJjlnVjqVtWl/SpWlhw2dEL2hpa3tB01GRRDf/irmuv/6bu2z2VDqnu/f3/M8cS2mudfiRfK1eDVYEJuOnRJsx9x0vWwMuRanYx7Kngz5j5LRu1dGT3JrrZTO06G5PZh72t5BnpHCk57Wcn6Szo/WJbxCuSKrrtaJ4q63aNHHpUvXrrVpH0Igb7TEUZVcwMdcPD/o5zGup91ZD7ZDPgFED18hnU3BGdMvzsBBBkfAO+/NGhgk3bM4q2bzouJF9f8dn4uLSpzzB+jYP6QpJkxtng/K3ZByWPHPN/sXzg6HsM8hEKr1LTULCvH3kQ/6ezHwV68wETCI7SJQdG3IZwXbNk4EMXuA7juDw6V943bucDoO04jScZAGs3yqE5SOgMSr+fn8gv83u2DwAideVVXVMfDBPQaK8YZQGW3pC0ln84VxWVUMRto4gwlqDSndNiAgx9ZDB/yjzjfhnjo4Ly9LzqHrfg0A8NeQ3+EFAAA=
  data:
    record.json: |-
      {
        "formatVersion": 3,
        "job": {
          "namespace": "restore-before-deletion",
          "name": "again",
          "uid": "1b8a2f4b-bf52-4d1d-8619-ec74d6d5fe13"
        },
        "application": "etcd",
        "createdAt": "2027-01-09T17:40:32Z",
        "beganAt": "2027-01-09T17:40:32.839061Z",
        "timeoutSeconds": 900,
        "guards": {
          "neighbors": true,
          "isolation": true,
          "sharedKey": true
        },
        "backupUID": "5bb42213-606f-4088-8e0c-56971daef953",
        "lineage": "8bf88748-d5e3-4b9b-8207-02cee71796f4",
        "previousLineage": "8bf88748-d5e3-4b9b-8207-02cee71796f4",
        "source": {
          "endpoint": "http://s3:9000",
          "bucket": "b",
          "key": "p/x.db",
          "region": "r",
          "forcePathStyle": true,
          "credentialsSecretName": "creds"
        },
        "revision": 900,
        "takenAt": "2027-01-09T17:40:32Z",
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
          "key": "p/x.prepared-1b8a2f4b-bf52-4d1d-8619-ec74d6d5fe13.db",
          "bump": 1000100,
          "live": 1000,
          "revision": 1001000
        },
        "findings": {
          "databaseBytes": 0,
          "liveMember": "etcd-8bf80",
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
          "clusterUID": "8bf88748-d5e3-4b9b-8207-02cee71796f4",
          "snapshot": "again-1b8a2f4b",
          "backup": "again",
          "source": {
            "endpoint": "http://s3:9000",
            "bucket": "b",
            "key": "p/again-1b8a2f4b.db",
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
          "readyAt": "2027-01-09T17:40:37Z",
          "takenAt": "2027-01-09T17:40:36Z",
          "completedAt": "2027-01-09T17:40:37Z"
        },
        "ran": {
          "version": "3.6.11"
        },
        "specFrom": "LiveCluster",
        "sha256": "418921d79144564ac72ab8fc78a3c9a2d38baf755be895468eafb3ca4e277688",
        "oldUID": "8bf88748-d5e3-4b9b-8207-02cee71796f4",
        "oldClusterID": "8bf88748d5e3",
        "release": {
          "name": "etcd",
          "uid": "647f8f45-44c4-42b1-90c5-dd47ef5fe52d"
        },
        "steps": {
          "Delete": "2027-01-09T17:40:39Z",
          "Suspend": "2027-01-09T17:40:37Z"
        }
      }
  kind: ConfigMap
  metadata:
    annotations:
      cozy-etcd.io/application: restore-before-deletion/etcd
      cozy-etcd.io/restorejob: restore-before-deletion/again
    creationTimestamp: "2027-01-09T17:40:33Z"
    labels:
      cozy-etcd.io/namespace: restore-before-deletion
      cozy-etcd.io/record: restore
    name: restore-1b8a2f4b-bf52-4d1d-8619-ec74d6d5fe13
    namespace: cozy-etcd
    uid: d693e3f3-0ca0-4b49-81ac-b90c38423ca6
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
        "writtenAt": "2027-01-09T17:40:34Z",
        "snapshot": {
          "takenAt": "2027-01-09T17:40:32Z",
          "etcdVersion": "3.6",
          "revision": 900,
          "keys": 7,
          "bytes": 0,
          "objectBytes": 20512
        },
        "live": {
          "member": "etcd-8bf80",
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
      Restore of restore-before-deletion/etcd from Backup good (RestoreJob again), written 2027-01-09 17:40:34 UTC
      Snapshot:  taken 2027-01-09 17:40:32 UTC, etcd 3.6, revision 900, 7 keys, 0 B of data, 20.0 KiB in S3
      Live:      member etcd-8bf80 is at revision 1000 with 0 keys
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
    creationTimestamp: "2027-01-09T17:40:35Z"
    name: again-report
    namespace: restore-before-deletion
    ownerReferences:
    - apiVersion: backups.cozystack.io/v1alpha1
      blockOwnerDeletion: true
      controller: true
      kind: RestoreJob
      name: again
      uid: 1b8a2f4b-bf52-4d1d-8619-ec74d6d5fe13
    uid: e9e0ca17-41a3-478d-821b-255e6ec02b0e
etcd-operator.cozystack.io/etcdclusters/restore-before-deletion/etcd:
  apiVersion: etcd-operator.cozystack.io/v1alpha2
  kind: EtcdCluster
  metadata:
    annotations:
      meta.helm.sh/release-name: etcd
      meta.helm.sh/release-namespace: restore-before-deletion
    creationTimestamp: "2027-01-09T17:40:31Z"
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
      time: "2027-01-09T17:40:31Z"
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
      time: "2027-01-09T17:40:32Z"
    name: etcd
    namespace: restore-before-deletion
    uid: 8bf88748-d5e3-4b9b-8207-02cee71796f4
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
    clusterID: 8bf88748d5e3
    conditions:
    - lastTransitionTime: "2027-01-09T17:40:31Z"
      message: operator message
      observedGeneration: 1
      reason: Reconciled
      status: "False"
      type: Progressing
    readyMembers: 1
etcd-operator.cozystack.io/etcdmembers/restore-before-deletion/etcd-8bf80:
  apiVersion: etcd-operator.cozystack.io/v1alpha2
  kind: EtcdMember
  metadata:
    creationTimestamp: "2027-01-09T17:40:31Z"
    generation: 1
    labels:
      app.kubernetes.io/managed-by: etcd-operator
      etcd-operator.cozystack.io/cluster: etcd
    name: etcd-8bf80
    namespace: restore-before-deletion
    ownerReferences:
    - apiVersion: etcd-operator.cozystack.io/v1alpha2
      blockOwnerDeletion: true
      controller: true
      kind: EtcdCluster
      name: etcd
      uid: 8bf88748-d5e3-4b9b-8207-02cee71796f4
    uid: 12f7b523-a32c-45ce-8657-4816d6d9f29f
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
  status:
    conditions:
    - lastTransitionTime: "2027-01-09T17:40:31Z"
      message: ""
      reason: PodReady
      status: "True"
      type: Ready
    isVoter: true
    memberID: "1"
etcd-operator.cozystack.io/etcdsnapshots/restore-before-deletion/again-1b8a2f4b:
  apiVersion: etcd-operator.cozystack.io/v1alpha2
  kind: EtcdSnapshot
  metadata:
    annotations:
      cozy-etcd.io/cluster-id: 8bf88748d5e3
      cozy-etcd.io/cluster-spec: '{"additionalMetadata":{"labels":{"cozystack.io/service":"etcd"}},"options":{"quotaBackendBytes":1073741824,"snapshotCount":10000},"progressDeadlineSeconds":600,"replicas":1,"storage":{"medium":"","size":"1Gi"},"version":"3.6.11"}'
      cozy-etcd.io/cluster-uid: 8bf88748-d5e3-4b9b-8207-02cee71796f4
      cozy-etcd.io/control-planes: '[]'
      cozy-etcd.io/etcd-version: 3.6.11
      cozy-etcd.io/lineage: 8bf88748-d5e3-4b9b-8207-02cee71796f4
      cozy-etcd.io/parameters: "null"
      cozy-etcd.io/revision: "1000"
      cozy-etcd.io/safety-for: again
      cozy-etcd.io/strategy: s3
    creationTimestamp: "2027-01-09T17:40:36Z"
    generation: 1
    labels:
      cozy-etcd.io/driver: etcd-controller
      cozy-etcd.io/restorejob: again
    name: again-1b8a2f4b
    namespace: restore-before-deletion
    ownerReferences:
    - apiVersion: backups.cozystack.io/v1alpha1
      blockOwnerDeletion: true
      controller: true
      kind: RestoreJob
      name: again
      uid: 1b8a2f4b-bf52-4d1d-8619-ec74d6d5fe13
    uid: 6a66cb06-fff4-41e6-b6c5-1031121ca099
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
      uri: s3://b/p/again-1b8a2f4b.db
    conditions:
    - lastTransitionTime: "2027-01-09T17:40:37Z"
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
      cozy-etcd.io/suspended-by: 1b8a2f4b-bf52-4d1d-8619-ec74d6d5fe13
    creationTimestamp: "2027-01-09T17:40:31Z"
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
      time: "2027-01-09T17:40:31Z"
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
      time: "2027-01-09T17:40:37Z"
    - apiVersion: helm.toolkit.fluxcd.io/v2
      fieldsType: FieldsV1
      fieldsV1:
        f:status:
          f:observedGeneration: {}
      manager: restorejob.test
      operation: Update
      subresource: status
      time: "2027-01-09T17:40:37Z"
    name: etcd
    namespace: restore-before-deletion
    uid: 647f8f45-44c4-42b1-90c5-dd47ef5fe52d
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
      cozy-etcd.io/fence-helmrelease: etcd/647f8f45-44c4-42b1-90c5-dd47ef5fe52d
      cozy-etcd.io/fence-restorejob: again
      cozy-etcd.io/fence-source: http://s3:9000/b/p/x.prepared-1b8a2f4b-bf52-4d1d-8619-ec74d6d5fe13.db
    creationTimestamp: "2027-01-09T17:40:32Z"
    labels:
      app.kubernetes.io/managed-by: etcd-controller
      cozy-etcd.io/fence: "on"
      cozy-etcd.io/lock: application
    name: etcd-lock.cozy-etcd.io
    namespace: restore-before-deletion
    uid: 2b3d9cec-26a3-467e-8052-a0bf2f744a8f
  spec:
    acquireTime: "2027-01-09T17:40:32.640837Z"
    holderIdentity: RestoreJob/again/1b8a2f4b-bf52-4d1d-8619-ec74d6d5fe13
    leaseTransitions: 1
    renewTime: "2027-01-09T17:40:38.316759Z"
persistentvolumeclaims/restore-before-deletion/data-etcd-8bf80:
  apiVersion: v1
  kind: PersistentVolumeClaim
  metadata:
    creationTimestamp: "2027-01-09T17:40:31Z"
    finalizers:
    - kubernetes.io/pvc-protection
    labels:
      app.kubernetes.io/managed-by: etcd-operator
      etcd-operator.cozystack.io/cluster: etcd
    name: data-etcd-8bf80
    namespace: restore-before-deletion
    ownerReferences:
    - apiVersion: etcd-operator.cozystack.io/v1alpha2
      blockOwnerDeletion: true
      controller: true
      kind: EtcdMember
      name: etcd-8bf80
      uid: 12f7b523-a32c-45ce-8657-4816d6d9f29f
    uid: 1c26ef49-992e-4770-89e9-2605d1b0ca39
  spec:
    accessModes:
    - ReadWriteOnce
    resources:
      requests:
        storage: 1Gi
    volumeMode: Filesystem
  status:
    phase: Pending
pods/restore-before-deletion/etcd-8bf80:
  apiVersion: v1
  kind: Pod
  metadata:
    creationTimestamp: "2027-01-09T17:40:31Z"
    generation: 1
    labels:
      app.kubernetes.io/managed-by: etcd-operator
      etcd-operator.cozystack.io/cluster: etcd
    name: etcd-8bf80
    namespace: restore-before-deletion
    ownerReferences:
    - apiVersion: etcd-operator.cozystack.io/v1alpha2
      blockOwnerDeletion: true
      controller: true
      kind: EtcdMember
      name: etcd-8bf80
      uid: 12f7b523-a32c-45ce-8657-4816d6d9f29f
    uid: 575d94ca-5e2e-402b-9994-16b770c38c34
  spec:
    containers:
    - image: etcd
      name: etcd
  status:
    phase: Pending
    qosClass: BestEffort
secrets/cozy-etcd/restore-1b8a2f4b-bf52-4d1d-8619-ec74d6d5fe13:
  apiVersion: v1
  data:
    AWS_ACCESS_KEY_ID: YQ==
    AWS_SECRET_ACCESS_KEY: cA==
  kind: Secret
  metadata:
    annotations:
      cozy-etcd.io/restorejob: restore-before-deletion/again
    creationTimestamp: "2027-01-09T17:40:36Z"
    labels:
      cozy-etcd.io/namespace: restore-before-deletion
    name: restore-1b8a2f4b-bf52-4d1d-8619-ec74d6d5fe13
    namespace: cozy-etcd
    ownerReferences:
    - apiVersion: v1
      kind: ConfigMap
      name: restore-1b8a2f4b-bf52-4d1d-8619-ec74d6d5fe13
      uid: d693e3f3-0ca0-4b49-81ac-b90c38423ca6
    uid: ccbbfa0c-a296-471c-b845-a5d89d638b9f
  type: Opaque
secrets/restore-before-deletion/creds:
  apiVersion: v1
  data:
    AWS_ACCESS_KEY_ID: YQ==
    AWS_SECRET_ACCESS_KEY: cA==
  kind: Secret
  metadata:
    creationTimestamp: "2027-01-09T17:40:31Z"
    name: creds
    namespace: restore-before-deletion
    uid: 9f1f36d3-77f4-40c6-b741-d76701ba4e84
  type: Opaque
