backups.cozystack.io/backups/restore-before-deletion/again:
  apiVersion: backups.cozystack.io/v1alpha1
  kind: Backup
  metadata:
    creationTimestamp: "2027-01-08T10:16:42Z"
    generation: 1
    labels:
      cozy-etcd.io/application: etcd
      cozy-etcd.io/driver: etcd-controller
      cozy-etcd.io/proof: Pending
      cozy-etcd.io/restorejob: again
    name: again
    namespace: restore-before-deletion
    uid: 2b046dbb-05de-4a5b-b9ec-a1c10296247e
  spec:
    applicationRef:
      apiGroup: apps.cozystack.io
      kind: Etcd
      name: etcd
    driverMetadata:
      cozy-etcd.io/cluster-id: 4cd425204fd0
      cozy-etcd.io/cluster-spec: '{"additionalMetadata":{"labels":{"cozystack.io/service":"etcd"}},"options":{"quotaBackendBytes":1073741824,"snapshotCount":10000},"progressDeadlineSeconds":600,"replicas":1,"storage":{"medium":"","size":"1Gi"},"version":"3.6.11"}'
      cozy-etcd.io/cluster-uid: 4cd42520-4fd0-49be-b1aa-b4a0b18a51b0
      cozy-etcd.io/control-planes: '[]'
      cozy-etcd.io/etcd-version: 3.6.11
      cozy-etcd.io/lineage: 4cd42520-4fd0-49be-b1aa-b4a0b18a51b0
      cozy-etcd.io/revision: "1000"
      cozy-etcd.io/safety-for: again
      etcd.aenix.io/backup-name: again-90fdef65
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
    takenAt: "2027-01-08T10:16:42Z"
  status:
    artifact:
      checksum: sha256:5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a
      sizeBytes: 20512
      uri: s3://b/p/again-90fdef65.db
    conditions:
    - lastTransitionTime: "2027-01-08T10:16:42Z"
      message: s3://b/p/again-90fdef65.db, 20512 bytes, sha256:5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a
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
    creationTimestamp: "2027-01-08T10:16:37Z"
    generation: 1
    name: good
    namespace: restore-before-deletion
    uid: e7b45f4e-6489-4ddd-90a8-651949a57b6b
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
backups.cozystack.io/restorejobs/restore-before-deletion/again:
  apiVersion: backups.cozystack.io/v1alpha1
  kind: RestoreJob
  metadata:
    annotations:
      cozy-etcd.io/run-as-uid: 90fdef65-1ee3-49dd-8ae9-e2b7b04a931d
    creationTimestamp: "2027-01-08T10:16:37Z"
    finalizers:
    - cozy-etcd.io/restore
    generation: 1
    labels:
      cozy-etcd.io/driver: etcd-controller
    name: again
    namespace: restore-before-deletion
    uid: 90fdef65-1ee3-49dd-8ae9-e2b7b04a931d
  spec:
    backupRef:
      name: good
    options:
      restoreTimeoutSeconds: 900
  status:
    conditions:
    - lastTransitionTime: "2027-01-08T10:16:38Z"
      message: waiting until the API server refuses an empty EtcdCluster
      observedGeneration: 1
      reason: Fencing
      status: "False"
      type: Ready
    - lastTransitionTime: "2027-01-08T10:16:38Z"
      message: waiting until the API server refuses an empty EtcdCluster
      observedGeneration: 1
      reason: Fencing
      status: "True"
      type: Reconciling
    - lastTransitionTime: "2027-01-08T10:16:38Z"
      message: sha256 a4b72e3705a82427bd7f9d03cada307750203c0b7998cd0930773b5238ee370e
        of the spec from LiveCluster, in checkpoint restore-90fdef65-1ee3-49dd-8ae9-e2b7b04a931d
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
    - lastTransitionTime: "2027-01-08T10:16:43Z"
      message: the API server does not refuse an empty EtcdCluster yet
      observedGeneration: 1
      reason: Fencing
      status: "False"
      type: Fenced
    message: waiting until the API server refuses an empty EtcdCluster
    phase: Running
    startedAt: "2027-01-08T10:16:38Z"
configmaps/cozy-etcd/restore-90fdef65-1ee3-49dd-8ae9-e2b7b04a931d:
  apiVersion: v1
  binaryData:
    cluster.json.gz: H4sIAAAAAAAA/7STzW7bMBCE32XPlCI6QRzw1iT9O+TUNIcWPazFVUyYIlmSCqoYeveCkmzJqesEBXoyLI04Ox9nt4BOPZAPyhoQQLGUmXXkMVqfl/a5DRHLTa7s2RNH7da4AAYbZSQIeB9LeaObEMkDg5oiSowIYgtojI0YlTUh/U2v8jXpOg/rM0+aMFBmsKbRcfz6qCQ4LJPOU4jWU7aiKv1I0pTOh46BxhXp3gidyzfNiryhSCFNXaPBR5LZqgUBn0jXwKC3idbqjYp5pZtfpUzSw4FOiN4w0mj7QZGWAcT3f8Jc9V/fty6ZDUc98P3zB54SV2LOvRIvyA+v/8J+27FTgjHmtutlE+RKnMY8HHsS8quSybtXBkflaC2lSulQ3x3kno93wDOQf1Lzs6yb0fnZ2IjXWG7IyOs2UtjNFgy6sLbxxjYm7iF4clqVOKmi9fhIw1lBPU+4nnZ3PdgOfDyIvldZaU30Vut+cYYeDMV455xugUFUfRcXxWKZFTwrru55IfilOF9+g479xzaFiLHp4eS7kOWw4p9v9w+sGS5hz8ETyvaO6hX58Gfkg/leBP7qJEYCBqFZeQq28f1qjWO8AuIHg8OlfeN27up0vExTlY4XaTBLEWdVOlIkXizPlxf8anHB4EWdeFEURcfAefvoKYRbQqmVoS+U2AYQl0XBYGobZzCrWk1SNTUISNj60gH/qFKwfevgPL/MOYeu+x0AAP//5ymr0OEFAAA=
  data:
    record.json: |-
      {
        "formatVersion": 3,
        "job": {
          "namespace": "restore-before-deletion",
          "name": "again",
          "uid": "90fdef65-1ee3-49dd-8ae9-e2b7b04a931d"
        },
        "application": "etcd",
        "createdAt": "2027-01-08T10:16:38Z",
        "beganAt": "2027-01-08T10:16:38.528419Z",
        "timeoutSeconds": 900,
        "backupUID": "e7b45f4e-6489-4ddd-90a8-651949a57b6b",
        "lineage": "4cd42520-4fd0-49be-b1aa-b4a0b18a51b0",
        "previousLineage": "4cd42520-4fd0-49be-b1aa-b4a0b18a51b0",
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
          "key": "p/x.prepared-90fdef65-1ee3-49dd-8ae9-e2b7b04a931d.db",
          "bump": 1000100,
          "live": 1000,
          "revision": 1001000
        },
        "findings": {
          "databaseBytes": 0,
          "liveMember": "etcd-4cd40",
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
          "clusterUID": "4cd42520-4fd0-49be-b1aa-b4a0b18a51b0",
          "snapshot": "again-90fdef65",
          "backup": "again",
          "source": {
            "endpoint": "http://s3:9000",
            "bucket": "b",
            "key": "p/again-90fdef65.db",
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
          "readyAt": "2027-01-08T10:16:42Z",
          "takenAt": "2027-01-08T10:16:42Z",
          "completedAt": "2027-01-08T10:16:42Z"
        },
        "ran": {
          "version": "3.6.11"
        },
        "specFrom": "LiveCluster",
        "sha256": "a4b72e3705a82427bd7f9d03cada307750203c0b7998cd0930773b5238ee370e",
        "oldUID": "4cd42520-4fd0-49be-b1aa-b4a0b18a51b0",
        "oldClusterID": "4cd425204fd0",
        "release": {
          "name": "etcd",
          "uid": "8a41eefd-f113-47d4-9846-70701194fcc1"
        },
        "steps": {
          "Delete": "2027-01-08T10:16:44Z",
          "Suspend": "2027-01-08T10:16:42Z"
        }
      }
  kind: ConfigMap
  metadata:
    annotations:
      cozy-etcd.io/application: restore-before-deletion/etcd
      cozy-etcd.io/restorejob: restore-before-deletion/again
    creationTimestamp: "2027-01-08T10:16:38Z"
    labels:
      cozy-etcd.io/namespace: restore-before-deletion
      cozy-etcd.io/record: restore
    name: restore-90fdef65-1ee3-49dd-8ae9-e2b7b04a931d
    namespace: cozy-etcd
    uid: 28d5b89a-ca77-4afa-ba77-143005530c07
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
          "member": "etcd-4cd40",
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
      Restore of restore-before-deletion/etcd from Backup good (RestoreJob again), written 2027-01-08 10:16:39 UTC
      Snapshot:  taken 2027-01-08 10:16:37 UTC, etcd 3.6, revision 900, 7 keys, 0 B of data, 20.0 KiB in S3
      Live:      member etcd-4cd40 is at revision 1000 with 0 keys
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
    namespace: restore-before-deletion
    ownerReferences:
    - apiVersion: backups.cozystack.io/v1alpha1
      blockOwnerDeletion: true
      controller: true
      kind: RestoreJob
      name: again
      uid: 90fdef65-1ee3-49dd-8ae9-e2b7b04a931d
    uid: e13feab7-ee5d-4ef0-bc64-c7e1608855fd
etcd-operator.cozystack.io/etcdclusters/restore-before-deletion/etcd:
  apiVersion: etcd-operator.cozystack.io/v1alpha2
  kind: EtcdCluster
  metadata:
    annotations:
      meta.helm.sh/release-name: etcd
      meta.helm.sh/release-namespace: restore-before-deletion
    creationTimestamp: "2027-01-08T10:16:37Z"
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
      time: "2027-01-08T10:16:37Z"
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
      time: "2027-01-08T10:16:37Z"
    name: etcd
    namespace: restore-before-deletion
    uid: 4cd42520-4fd0-49be-b1aa-b4a0b18a51b0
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
    clusterID: 4cd425204fd0
    conditions:
    - lastTransitionTime: "2027-01-08T10:16:37Z"
      message: operator message
      observedGeneration: 1
      reason: Reconciled
      status: "False"
      type: Progressing
    readyMembers: 1
etcd-operator.cozystack.io/etcdmembers/restore-before-deletion/etcd-4cd40:
  apiVersion: etcd-operator.cozystack.io/v1alpha2
  kind: EtcdMember
  metadata:
    creationTimestamp: "2027-01-08T10:16:37Z"
    generation: 1
    labels:
      app.kubernetes.io/managed-by: etcd-operator
      etcd-operator.cozystack.io/cluster: etcd
    name: etcd-4cd40
    namespace: restore-before-deletion
    ownerReferences:
    - apiVersion: etcd-operator.cozystack.io/v1alpha2
      blockOwnerDeletion: true
      controller: true
      kind: EtcdCluster
      name: etcd
      uid: 4cd42520-4fd0-49be-b1aa-b4a0b18a51b0
    uid: 28d873e3-63e8-4ecd-82ba-d0fcdbec7916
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
    - lastTransitionTime: "2027-01-08T10:16:37Z"
      message: ""
      reason: PodReady
      status: "True"
      type: Ready
    isVoter: true
    memberID: "1"
etcd-operator.cozystack.io/etcdsnapshots/restore-before-deletion/again-90fdef65:
  apiVersion: etcd-operator.cozystack.io/v1alpha2
  kind: EtcdSnapshot
  metadata:
    annotations:
      cozy-etcd.io/cluster-id: 4cd425204fd0
      cozy-etcd.io/cluster-spec: '{"additionalMetadata":{"labels":{"cozystack.io/service":"etcd"}},"options":{"quotaBackendBytes":1073741824,"snapshotCount":10000},"progressDeadlineSeconds":600,"replicas":1,"storage":{"medium":"","size":"1Gi"},"version":"3.6.11"}'
      cozy-etcd.io/cluster-uid: 4cd42520-4fd0-49be-b1aa-b4a0b18a51b0
      cozy-etcd.io/control-planes: '[]'
      cozy-etcd.io/etcd-version: 3.6.11
      cozy-etcd.io/lineage: 4cd42520-4fd0-49be-b1aa-b4a0b18a51b0
      cozy-etcd.io/parameters: "null"
      cozy-etcd.io/revision: "1000"
      cozy-etcd.io/safety-for: again
      cozy-etcd.io/strategy: s3
    creationTimestamp: "2027-01-08T10:16:42Z"
    generation: 1
    labels:
      cozy-etcd.io/driver: etcd-controller
      cozy-etcd.io/restorejob: again
    name: again-90fdef65
    namespace: restore-before-deletion
    ownerReferences:
    - apiVersion: backups.cozystack.io/v1alpha1
      blockOwnerDeletion: true
      controller: true
      kind: RestoreJob
      name: again
      uid: 90fdef65-1ee3-49dd-8ae9-e2b7b04a931d
    uid: 95650646-0b26-4cf5-ae7c-814621a213fb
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
      uri: s3://b/p/again-90fdef65.db
    conditions:
    - lastTransitionTime: "2027-01-08T10:16:42Z"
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
      cozy-etcd.io/suspended-by: 90fdef65-1ee3-49dd-8ae9-e2b7b04a931d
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
    namespace: restore-before-deletion
    uid: 8a41eefd-f113-47d4-9846-70701194fcc1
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
      cozy-etcd.io/fence-helmrelease: etcd/8a41eefd-f113-47d4-9846-70701194fcc1
      cozy-etcd.io/fence-restorejob: again
      cozy-etcd.io/fence-source: http://s3:9000/b/p/x.prepared-90fdef65-1ee3-49dd-8ae9-e2b7b04a931d.db
    creationTimestamp: "2027-01-08T10:16:38Z"
    labels:
      app.kubernetes.io/managed-by: etcd-controller
      cozy-etcd.io/fence: "on"
      cozy-etcd.io/lock: application
    name: etcd-lock.cozy-etcd.io
    namespace: restore-before-deletion
    uid: f1f55255-865d-4b9f-b373-b1cf60888e29
  spec:
    acquireTime: "2027-01-08T10:16:38.379962Z"
    holderIdentity: RestoreJob/again/90fdef65-1ee3-49dd-8ae9-e2b7b04a931d
    leaseTransitions: 1
    renewTime: "2027-01-08T10:16:43.331273Z"
persistentvolumeclaims/restore-before-deletion/data-etcd-4cd40:
  apiVersion: v1
  kind: PersistentVolumeClaim
  metadata:
    creationTimestamp: "2027-01-08T10:16:37Z"
    finalizers:
    - kubernetes.io/pvc-protection
    labels:
      app.kubernetes.io/managed-by: etcd-operator
      etcd-operator.cozystack.io/cluster: etcd
    name: data-etcd-4cd40
    namespace: restore-before-deletion
    ownerReferences:
    - apiVersion: etcd-operator.cozystack.io/v1alpha2
      blockOwnerDeletion: true
      controller: true
      kind: EtcdMember
      name: etcd-4cd40
      uid: 28d873e3-63e8-4ecd-82ba-d0fcdbec7916
    uid: b40f1977-150b-4309-a35b-1590cacb1fbe
  spec:
    accessModes:
    - ReadWriteOnce
    resources:
      requests:
        storage: 1Gi
    volumeMode: Filesystem
  status:
    phase: Pending
pods/restore-before-deletion/etcd-4cd40:
  apiVersion: v1
  kind: Pod
  metadata:
    creationTimestamp: "2027-01-08T10:16:37Z"
    generation: 1
    labels:
      app.kubernetes.io/managed-by: etcd-operator
      etcd-operator.cozystack.io/cluster: etcd
    name: etcd-4cd40
    namespace: restore-before-deletion
    ownerReferences:
    - apiVersion: etcd-operator.cozystack.io/v1alpha2
      blockOwnerDeletion: true
      controller: true
      kind: EtcdMember
      name: etcd-4cd40
      uid: 28d873e3-63e8-4ecd-82ba-d0fcdbec7916
    uid: 01c088cf-7d13-41be-9c6f-0845ea01da3c
  spec:
    containers:
    - image: etcd
      name: etcd
  status:
    phase: Pending
    qosClass: BestEffort
secrets/cozy-etcd/restore-90fdef65-1ee3-49dd-8ae9-e2b7b04a931d:
  apiVersion: v1
  data:
    AWS_ACCESS_KEY_ID: YQ==
    AWS_SECRET_ACCESS_KEY: cA==
  kind: Secret
  metadata:
    annotations:
      cozy-etcd.io/restorejob: restore-before-deletion/again
    creationTimestamp: "2027-01-08T10:16:41Z"
    labels:
      cozy-etcd.io/namespace: restore-before-deletion
    name: restore-90fdef65-1ee3-49dd-8ae9-e2b7b04a931d
    namespace: cozy-etcd
    ownerReferences:
    - apiVersion: v1
      kind: ConfigMap
      name: restore-90fdef65-1ee3-49dd-8ae9-e2b7b04a931d
      uid: 28d5b89a-ca77-4afa-ba77-143005530c07
    uid: be930488-9719-4757-a190-11a45d8bcb1f
  type: Opaque
secrets/restore-before-deletion/creds:
  apiVersion: v1
  data:
    AWS_ACCESS_KEY_ID: YQ==
    AWS_SECRET_ACCESS_KEY: cA==
  kind: Secret
  metadata:
    creationTimestamp: "2027-01-08T10:16:37Z"
    name: creds
    namespace: restore-before-deletion
    uid: f0ebee82-9ad3-4c3c-8f93-34fea5f07e4d
  type: Opaque
