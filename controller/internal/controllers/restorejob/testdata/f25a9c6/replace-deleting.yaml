backups.cozystack.io/backups/restore-replace-deleting/again:
  apiVersion: backups.cozystack.io/v1alpha1
  kind: Backup
  metadata:
    creationTimestamp: "2026-12-25T21:15:12Z"
    generation: 1
    labels:
      cozy-etcd.io/application: etcd
      cozy-etcd.io/driver: etcd-controller
      cozy-etcd.io/proof: Pending
      cozy-etcd.io/restorejob: again
    name: again
    namespace: restore-replace-deleting
    uid: e2f3aa54-3db8-4cc8-8c67-1662d3b577cd
  spec:
    applicationRef:
      apiGroup: apps.cozystack.io
      kind: Etcd
      name: etcd
    driverMetadata:
      cozy-etcd.io/cluster-id: 3e2f929491dd
      cozy-etcd.io/cluster-spec: '{"additionalMetadata":{"labels":{"cozystack.io/service":"etcd"}},"options":{"quotaBackendBytes":1073741824,"snapshotCount":10000},"progressDeadlineSeconds":600,"replicas":1,"storage":{"medium":"","size":"1Gi"},"version":"3.6.11"}'
      cozy-etcd.io/cluster-uid: 3e2f9294-91dd-4d6e-bdbd-491134f4a9b9
      cozy-etcd.io/etcd-version: 3.6.11
      cozy-etcd.io/revision: "1000"
      etcd.aenix.io/backup-name: again-4c3bb3f7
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
      uri: s3://b/p/again-4c3bb3f7.db
    conditions:
    - lastTransitionTime: "2026-12-25T21:15:09Z"
      message: s3://b/p/again-4c3bb3f7.db, 20512 bytes, sha256:5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a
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
backups.cozystack.io/backups/restore-replace-deleting/good:
  apiVersion: backups.cozystack.io/v1alpha1
  kind: Backup
  metadata:
    creationTimestamp: "2026-12-25T21:14:17Z"
    generation: 1
    name: good
    namespace: restore-replace-deleting
    uid: 2b0adf02-4c24-44e1-b057-da7ce6a2b22a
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
    takenAt: "2026-12-25T21:14:16Z"
  status:
    artifact:
      sizeBytes: 1
      uri: s3://b/p/x.db
    phase: Ready
backups.cozystack.io/restorejobs/restore-replace-deleting/again:
  apiVersion: backups.cozystack.io/v1alpha1
  kind: RestoreJob
  metadata:
    annotations:
      cozy-etcd.io/run-as-uid: 4c3bb3f7-0082-4cbb-a7ae-e3b5a6386a54
    creationTimestamp: "2026-12-25T21:14:17Z"
    finalizers:
    - cozy-etcd.io/restore
    generation: 1
    labels:
      cozy-etcd.io/driver: etcd-controller
    name: again
    namespace: restore-replace-deleting
    uid: 4c3bb3f7-0082-4cbb-a7ae-e3b5a6386a54
  spec:
    backupRef:
      name: good
    options:
      restoreTimeoutSeconds: 900
  status:
    conditions:
    - lastTransitionTime: "2026-12-25T21:14:34Z"
      message: HelmRelease "etcd" is suspended, but helm-controller has not noticed
        yet, and may still be upgrading
      observedGeneration: 1
      reason: Suspending
      status: "False"
      type: Ready
    - lastTransitionTime: "2026-12-25T21:14:34Z"
      message: HelmRelease "etcd" is suspended, but helm-controller has not noticed
        yet, and may still be upgrading
      observedGeneration: 1
      reason: Suspending
      status: "True"
      type: Reconciling
    - lastTransitionTime: "2026-12-25T21:14:42Z"
      message: sha256 be365a7aa70444bc963c890d75a8f4a4d9693bb63b93fc63e16ee9694d533cf6
        of the spec from LiveCluster, in record restore-4c3bb3f7-0082-4cbb-a7ae-e3b5a6386a54
      observedGeneration: 1
      reason: Captured
      status: "True"
      type: Captured
    - lastTransitionTime: "2026-12-25T21:14:52Z"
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
    message: HelmRelease "etcd" is suspended, but helm-controller has not noticed
      yet, and may still be upgrading
    phase: Running
    startedAt: "2026-12-25T21:14:34Z"
configmaps/cozy-etcd/restore-4c3bb3f7-0082-4cbb-a7ae-e3b5a6386a54:
  apiVersion: v1
  binaryData:
    cluster.json.gz: H4sIAAAAAAAA/7STzW7bMBCE32XPlCIqbhLw1iT9O+TUNIcUPazJtU2YIlmSCuoYeveCkn/k1HGDAj1KGnF2Ps6uAb1+oBC1syCAklSF8xQwuVBK97yKCeWy1O7siaPxC6yBwVJbBQI+JKluTBsTBWDQUEKFCUGsAa11CZN2NubH/KlckGnKuDgLZAgjFRYb2jhu/j4qiR5l1gWKyQUqAnmDkgpFhpK2c+gYGJyS6Z3Q+3LZTilYShTz2A1anJMqpisQ8JlMAwx6n+ScWepUzkz7S6osPZzohOgtM218P2oyKoL4/k+gZ/3f9yuf3YajHvju/QPPkWdiTH4mXrAfPr9Cf92xU4JNznXXy/aUZ+I05+HYk5T/Ktl798roSW6sldI5HZq7g9zj8Q54RgpPenyW8yM6P1uX8Brlkqy6XiWK29miRR8XLt241qYdhHzVWuJelVzAOQ1nRf28x/W0vevBduATQPTFKqSzKThj+tUZejAU4733ZgUMku7LWFf1RcHron53X3PBJ4JfPULH/mObYsLU9nDKbUg5LPmX290LZ4dL2HEIhGp1R82UQvwz8sF8LwJ/8woTAYPYTgNF14Z+tzZjvA6injxC94PB4da+dT23fTrepn2XjjdpcMsZR1060iReXZ5fTvhVPWHwok+8qqqqY+CDmweK8ZZQGW3pK2W4EcRFVTHY140zGHWtIaXbBgRkbn3rgH/SOdiudnBeXpScQ9f9DgAA//+Misyk5AUAAA==
  data:
    record.json: |-
      {
        "formatVersion": 1,
        "job": {
          "namespace": "restore-replace-deleting",
          "name": "again",
          "uid": "4c3bb3f7-0082-4cbb-a7ae-e3b5a6386a54"
        },
        "application": "etcd",
        "createdAt": "2026-12-25T21:14:37Z",
        "timeoutSeconds": 900,
        "backupUID": "2b0adf02-4c24-44e1-b057-da7ce6a2b22a",
        "source": {
          "endpoint": "http://s3:9000",
          "bucket": "b",
          "key": "p/x.db",
          "region": "r",
          "forcePathStyle": true,
          "credentialsSecretName": "creds"
        },
        "revision": 900,
        "takenAt": "2026-12-25T21:14:16Z",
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
          "key": "p/x.prepared-4c3bb3f7-0082-4cbb-a7ae-e3b5a6386a54.db",
          "bump": 1000100,
          "live": 1000,
          "revision": 1001000
        },
        "findings": {
          "databaseBytes": 0,
          "liveMember": "etcd-3e2f0",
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
          "clusterUID": "3e2f9294-91dd-4d6e-bdbd-491134f4a9b9",
          "snapshot": "again-4c3bb3f7",
          "backup": "again",
          "source": {
            "endpoint": "http://s3:9000",
            "bucket": "b",
            "key": "p/again-4c3bb3f7.db",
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
            "key": "p/again-4c3bb3f7.prepared-4c3bb3f7-0082-4cbb-a7ae-e3b5a6386a54.db",
            "bump": 1001000100,
            "revision": 1001001000
          },
          "readyAt": "2026-12-25T21:15:19Z"
        },
        "ran": {
          "version": "3.6.11"
        },
        "specFrom": "LiveCluster",
        "sha256": "be365a7aa70444bc963c890d75a8f4a4d9693bb63b93fc63e16ee9694d533cf6",
        "oldUID": "3e2f9294-91dd-4d6e-bdbd-491134f4a9b9",
        "oldClusterID": "3e2f929491dd",
        "release": {
          "name": "etcd",
          "uid": "5a8f7db6-717b-43c3-97c0-316f1f70ec56"
        },
        "steps": {
          "Delete": "2026-12-25T21:15:27Z",
          "Suspend": "2026-12-25T21:15:20Z"
        }
      }
  kind: ConfigMap
  metadata:
    annotations:
      cozy-etcd.io/application: restore-replace-deleting/etcd
      cozy-etcd.io/restorejob: restore-replace-deleting/again
    creationTimestamp: "2026-12-25T21:14:38Z"
    labels:
      cozy-etcd.io/namespace: restore-replace-deleting
      cozy-etcd.io/record: restore
    name: restore-4c3bb3f7-0082-4cbb-a7ae-e3b5a6386a54
    namespace: cozy-etcd
    uid: 5ca3b674-cf71-4286-8a3d-bbe7a1714ecc
configmaps/restore-replace-deleting/again-report:
  apiVersion: v1
  data:
    report.json: |
      {
        "formatVersion": 1,
        "namespace": "restore-replace-deleting",
        "restoreJob": "again",
        "application": "etcd",
        "backup": "good",
        "dryRun": false,
        "writtenAt": "2026-12-25T21:14:50Z",
        "snapshot": {
          "takenAt": "2026-12-25T21:14:16Z",
          "etcdVersion": "3.6",
          "revision": 900,
          "keys": 7,
          "bytes": 0,
          "objectBytes": 20512
        },
        "live": {
          "member": "etcd-3e2f0",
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
      Restore of restore-replace-deleting/etcd from Backup good (RestoreJob again), written 2026-12-25 21:14:50 UTC
      Snapshot:  taken 2026-12-25 21:14:16 UTC, etcd 3.6, revision 900, 7 keys, 0 bytes in them, 20512 bytes in S3
      Live:      member etcd-3e2f0 is at revision 1000 with 0 keys
      Distance:  100 revisions
      Vanish:    0 keys
      Appear:    0 keys
      Control planes: none, as no DataStore points here
      Fit:       yes: 20480 bytes in use, a quota of 1073741824, a volume of 1073741824; etcd 3.6 onto 3.6.11; auth false and false
      Downtime:  unknown, as no restore of this application has been measured
  kind: ConfigMap
  metadata:
    creationTimestamp: "2026-12-25T21:14:52Z"
    name: again-report
    namespace: restore-replace-deleting
    ownerReferences:
    - apiVersion: backups.cozystack.io/v1alpha1
      blockOwnerDeletion: true
      controller: true
      kind: RestoreJob
      name: again
      uid: 4c3bb3f7-0082-4cbb-a7ae-e3b5a6386a54
    uid: bfcb19d1-b9c9-4b3d-a477-c054d269a03b
etcd-operator.cozystack.io/etcdclusters/restore-replace-deleting/etcd:
  apiVersion: etcd-operator.cozystack.io/v1alpha2
  kind: EtcdCluster
  metadata:
    annotations:
      meta.helm.sh/release-name: etcd
      meta.helm.sh/release-namespace: restore-replace-deleting
    creationTimestamp: "2026-12-25T21:14:18Z"
    generation: 1
    labels:
      app.kubernetes.io/managed-by: Helm
      helm.toolkit.fluxcd.io/name: etcd
      helm.toolkit.fluxcd.io/namespace: restore-replace-deleting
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
      time: "2026-12-25T21:14:18Z"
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
      time: "2026-12-25T21:14:24Z"
    name: etcd
    namespace: restore-replace-deleting
    uid: 3e2f9294-91dd-4d6e-bdbd-491134f4a9b9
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
    clusterID: 3e2f929491dd
    conditions:
    - lastTransitionTime: "2026-12-25T21:14:24Z"
      message: says the operator
      observedGeneration: 1
      reason: Reconciled
      status: "False"
      type: Progressing
    readyMembers: 1
etcd-operator.cozystack.io/etcdmembers/restore-replace-deleting/etcd-3e2f0:
  apiVersion: etcd-operator.cozystack.io/v1alpha2
  kind: EtcdMember
  metadata:
    creationTimestamp: "2026-12-25T21:14:20Z"
    generation: 1
    labels:
      app.kubernetes.io/managed-by: etcd-operator
      etcd-operator.cozystack.io/cluster: etcd
    name: etcd-3e2f0
    namespace: restore-replace-deleting
    ownerReferences:
    - apiVersion: etcd-operator.cozystack.io/v1alpha2
      blockOwnerDeletion: true
      controller: true
      kind: EtcdCluster
      name: etcd
      uid: 3e2f9294-91dd-4d6e-bdbd-491134f4a9b9
    uid: 01a8ce7c-03c1-439c-9920-650f1ad28f06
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
    - lastTransitionTime: "2026-12-25T21:14:24Z"
      message: ""
      reason: PodReady
      status: "True"
      type: Ready
    isVoter: true
    memberID: "1"
etcd-operator.cozystack.io/etcdsnapshots/restore-replace-deleting/again-4c3bb3f7:
  apiVersion: etcd-operator.cozystack.io/v1alpha2
  kind: EtcdSnapshot
  metadata:
    annotations:
      cozy-etcd.io/cluster-id: 3e2f929491dd
      cozy-etcd.io/cluster-spec: '{"additionalMetadata":{"labels":{"cozystack.io/service":"etcd"}},"options":{"quotaBackendBytes":1073741824,"snapshotCount":10000},"progressDeadlineSeconds":600,"replicas":1,"storage":{"medium":"","size":"1Gi"},"version":"3.6.11"}'
      cozy-etcd.io/cluster-uid: 3e2f9294-91dd-4d6e-bdbd-491134f4a9b9
      cozy-etcd.io/etcd-version: 3.6.11
      cozy-etcd.io/parameters: "null"
      cozy-etcd.io/revision: "1000"
      cozy-etcd.io/strategy: s3
    creationTimestamp: "2026-12-25T21:15:06Z"
    generation: 1
    labels:
      cozy-etcd.io/driver: etcd-controller
      cozy-etcd.io/restorejob: again
    name: again-4c3bb3f7
    namespace: restore-replace-deleting
    ownerReferences:
    - apiVersion: backups.cozystack.io/v1alpha1
      blockOwnerDeletion: true
      controller: true
      kind: RestoreJob
      name: again
      uid: 4c3bb3f7-0082-4cbb-a7ae-e3b5a6386a54
    uid: 6cca2a69-a140-44aa-ab2f-7131f6197a10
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
      uri: s3://b/p/again-4c3bb3f7.db
    conditions:
    - lastTransitionTime: "2026-12-25T21:15:09Z"
      message: says the operator
      reason: SnapshotStored
      status: "True"
      type: Ready
    phase: Complete
helm.toolkit.fluxcd.io/helmreleases/restore-replace-deleting/etcd:
  apiVersion: helm.toolkit.fluxcd.io/v2
  kind: HelmRelease
  metadata:
    annotations:
      cozy-etcd.io/suspended-by: 4c3bb3f7-0082-4cbb-a7ae-e3b5a6386a54
    creationTimestamp: "2026-12-25T21:14:16Z"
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
      time: "2026-12-25T21:14:16Z"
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
    namespace: restore-replace-deleting
    uid: 5a8f7db6-717b-43c3-97c0-316f1f70ec56
  spec:
    chartRef:
      kind: OCIRepository
      name: etcd
    interval: 1m0s
    suspend: true
  status:
    observedGeneration: 2
leases/restore-replace-deleting/etcd-lock.cozy-etcd.io:
  apiVersion: coordination.k8s.io/v1
  kind: Lease
  metadata:
    annotations:
      cozy-etcd.io/application: etcd
      cozy-etcd.io/fence-helmrelease: etcd/5a8f7db6-717b-43c3-97c0-316f1f70ec56
      cozy-etcd.io/fence-restorejob: again
      cozy-etcd.io/fence-source: http://s3:9000/b/p/x.prepared-4c3bb3f7-0082-4cbb-a7ae-e3b5a6386a54.db
    creationTimestamp: "2026-12-25T21:14:31Z"
    labels:
      app.kubernetes.io/managed-by: etcd-controller
      cozy-etcd.io/fence: "on"
      cozy-etcd.io/lock: application
    name: etcd-lock.cozy-etcd.io
    namespace: restore-replace-deleting
    uid: 6021cbce-7795-4141-b142-1305598db617
  spec:
    acquireTime: "2026-12-25T21:14:30.923165Z"
    holderIdentity: RestoreJob/again/4c3bb3f7-0082-4cbb-a7ae-e3b5a6386a54
    leaseTransitions: 1
    renewTime: "2026-12-25T21:15:25.631739Z"
persistentvolumeclaims/restore-replace-deleting/data-etcd-3e2f0:
  apiVersion: v1
  kind: PersistentVolumeClaim
  metadata:
    creationTimestamp: "2026-12-25T21:14:21Z"
    finalizers:
    - kubernetes.io/pvc-protection
    labels:
      app.kubernetes.io/managed-by: etcd-operator
      etcd-operator.cozystack.io/cluster: etcd
    name: data-etcd-3e2f0
    namespace: restore-replace-deleting
    ownerReferences:
    - apiVersion: etcd-operator.cozystack.io/v1alpha2
      blockOwnerDeletion: true
      controller: true
      kind: EtcdMember
      name: etcd-3e2f0
      uid: 01a8ce7c-03c1-439c-9920-650f1ad28f06
    uid: 4e698c8f-ccf1-4d77-9d5c-c35b4a2f205e
  spec:
    accessModes:
    - ReadWriteOnce
    resources:
      requests:
        storage: 1Gi
    volumeMode: Filesystem
  status:
    phase: Pending
pods/restore-replace-deleting/etcd-3e2f0:
  apiVersion: v1
  kind: Pod
  metadata:
    creationTimestamp: "2026-12-25T21:14:21Z"
    generation: 1
    labels:
      app.kubernetes.io/managed-by: etcd-operator
      etcd-operator.cozystack.io/cluster: etcd
    name: etcd-3e2f0
    namespace: restore-replace-deleting
    ownerReferences:
    - apiVersion: etcd-operator.cozystack.io/v1alpha2
      blockOwnerDeletion: true
      controller: true
      kind: EtcdMember
      name: etcd-3e2f0
      uid: 01a8ce7c-03c1-439c-9920-650f1ad28f06
    uid: 562e4071-ada9-44cc-b9da-bf5b1a637317
  spec:
    containers:
    - image: etcd
      name: etcd
  status:
    phase: Pending
    qosClass: BestEffort
secrets/cozy-etcd/restore-4c3bb3f7-0082-4cbb-a7ae-e3b5a6386a54:
  apiVersion: v1
  data:
    AWS_ACCESS_KEY_ID: YQ==
    AWS_SECRET_ACCESS_KEY: cA==
  kind: Secret
  metadata:
    annotations:
      cozy-etcd.io/restorejob: restore-replace-deleting/again
    creationTimestamp: "2026-12-25T21:14:58Z"
    labels:
      cozy-etcd.io/namespace: restore-replace-deleting
    name: restore-4c3bb3f7-0082-4cbb-a7ae-e3b5a6386a54
    namespace: cozy-etcd
    ownerReferences:
    - apiVersion: v1
      kind: ConfigMap
      name: restore-4c3bb3f7-0082-4cbb-a7ae-e3b5a6386a54
      uid: 5ca3b674-cf71-4286-8a3d-bbe7a1714ecc
    uid: ee5301c1-0448-4e12-90ff-c7a29320e3b2
  type: Opaque
secrets/restore-replace-deleting/creds:
  apiVersion: v1
  data:
    AWS_ACCESS_KEY_ID: YQ==
    AWS_SECRET_ACCESS_KEY: cA==
  kind: Secret
  metadata:
    creationTimestamp: "2026-12-25T21:14:17Z"
    name: creds
    namespace: restore-replace-deleting
    uid: f08ed9d7-ceb9-48d2-84f1-cfd9dbd85f97
  type: Opaque
