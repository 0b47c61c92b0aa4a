backups.cozystack.io/backups/restore-suspended/again:
  apiVersion: backups.cozystack.io/v1alpha1
  kind: Backup
  metadata:
    creationTimestamp: "2026-12-21T23:35:16Z"
    generation: 1
    labels:
      cozy-etcd.io/restorejob: again
    name: again
    namespace: restore-suspended
    uid: 56c8deb1-11e0-4ae1-987a-e10da1e07c92
  spec:
    applicationRef:
      apiGroup: apps.cozystack.io
      kind: Etcd
      name: etcd
    driverMetadata:
      cozy-etcd.io/cluster-id: 36ea4414f3e6
      cozy-etcd.io/cluster-spec: '{"additionalMetadata":{"labels":{"cozystack.io/service":"etcd"}},"options":{"quotaBackendBytes":1073741824,"snapshotCount":10000},"progressDeadlineSeconds":600,"replicas":1,"storage":{"medium":"","size":"1Gi"},"version":"3.6.11"}'
      cozy-etcd.io/cluster-uid: 36ea4414-f3e6-4b4f-a3d9-bebdb293595e
      etcd.aenix.io/backup-name: again-9e11cd27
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
      uri: s3://b/p/again-9e11cd27.db
    conditions:
    - lastTransitionTime: "2026-12-21T23:35:16Z"
      message: s3://b/p/again-9e11cd27.db, 20512 bytes, sha256:5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a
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
backups.cozystack.io/backups/restore-suspended/good:
  apiVersion: backups.cozystack.io/v1alpha1
  kind: Backup
  metadata:
    creationTimestamp: "2026-12-21T23:35:09Z"
    generation: 1
    name: good
    namespace: restore-suspended
    uid: 481c3543-037f-4f46-8da0-9b2b99bc1692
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
backups.cozystack.io/restorejobs/restore-suspended/again:
  apiVersion: backups.cozystack.io/v1alpha1
  kind: RestoreJob
  metadata:
    annotations:
      cozy-etcd.io/run-as-uid: 9e11cd27-a7b0-41e4-a5dc-b177e33849d1
    creationTimestamp: "2026-12-21T23:35:09Z"
    finalizers:
    - cozy-etcd.io/restore
    generation: 1
    name: again
    namespace: restore-suspended
    uid: 9e11cd27-a7b0-41e4-a5dc-b177e33849d1
  spec:
    backupRef:
      name: good
    options:
      restoreTimeoutSeconds: 900
  status:
    conditions:
    - lastTransitionTime: "2026-12-21T23:35:12Z"
      message: preparing the safety copy, Backup "again"
      observedGeneration: 1
      reason: Preparing
      status: "False"
      type: Ready
    - lastTransitionTime: "2026-12-21T23:35:12Z"
      message: preparing the safety copy, Backup "again"
      observedGeneration: 1
      reason: Preparing
      status: "True"
      type: Reconciling
    - lastTransitionTime: "2026-12-21T23:35:13Z"
      message: sha256 6cc9190981a59c3e491ece9ddeaf6421cfc2f103546d82cd52249663fc32b363
        of the spec from LiveCluster, in record restore-9e11cd27-a7b0-41e4-a5dc-b177e33849d1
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
    - lastTransitionTime: "2026-12-21T23:35:15Z"
      message: safety snapshot "again-9e11cd27" is under way
      observedGeneration: 1
      reason: SnapshotRunning
      status: "False"
      type: SafetyCopied
    message: preparing the safety copy, Backup "again"
    phase: Running
    startedAt: "2026-12-21T23:35:12Z"
configmaps/cozy-etcd/restore-9e11cd27-a7b0-41e4-a5dc-b177e33849d1:
  apiVersion: v1
  binaryData:
    cluster.json.gz: H4sIAAAAAAAA/7STTW/bPBCE/8ueKUWU8yZveWuSfh1yappDih7W4jomTJEslwrqGPrvBSV/po4DFOhR0oiz83B2BRjMPUU23oECSo0ufKCIycey8c9LTtgsSuPPniTaMMcaBCyM06DgQ2r0te04UQQBLSXUmBDUCtA5nzAZ7zg/5k/lnGxb8vwskiVkKhy2tHZc/31UwgGbrIvEyUcquONATpOGXoDFKdnBAkMoF92UoqNEnOdt0eEj6WK6BAWfybYgYDBI3tuFSeXMdr8anaWHo5wQnRxmbfjRkNUM6vtfoZ0Nf98tQ7YZj7qX2/f3MmedqX3WM/WC9vj5Fd6rXpwSrAOu+kG2wztTpwGPx57E+6Zk5z0oOVCzttba5HRobw9y7493wJMpPpn9s3zYo/Oz8wmvsFmQ01fLRLyZjR0Gnvt07TuXthAiBWsa3KmSj/hI41lsnne4njZ3PdqOfCKooVFF412K3tphWcYejMV4H4JdgoBkhhbWVX1RyLqo5V09UZP/VPXuAXrxD9vECVM3wCk3IZtxrb/cbF94N17ClkMk1MtbaqcU+c/IB/O9CPwtaEwEAribRmLfxWGp1mO8DkLKB+h/CDhc1zf3clOk4zXaleh4hUabHG6vREcqJKvLyeW5/L8+F/CiSLKqqqoXEKJ/jMR8Q6itcfSVMlUGdVFVAnY9kwL2StaSNl0LCjKwoW4gP5kcbNs3mJQXpZTQ978DAAD//1ZqrBvPBQAA
  data:
    record.json: |-
      {
        "formatVersion": 1,
        "job": {
          "namespace": "restore-suspended",
          "name": "again",
          "uid": "9e11cd27-a7b0-41e4-a5dc-b177e33849d1"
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
          "key": "p/x.prepared-9e11cd27-a7b0-41e4-a5dc-b177e33849d1.db",
          "bump": 1000100,
          "live": 1000,
          "revision": 1001000
        },
        "findings": {
          "databaseBytes": 0,
          "liveMember": "etcd-36ea0",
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
          "clusterUID": "36ea4414-f3e6-4b4f-a3d9-bebdb293595e",
          "snapshot": "again-9e11cd27",
          "backup": "again",
          "source": {
            "endpoint": "http://s3:9000",
            "bucket": "b",
            "key": "p/again-9e11cd27.db",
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
            "key": "p/again-9e11cd27.prepared-9e11cd27-a7b0-41e4-a5dc-b177e33849d1.db",
            "bump": 1001000100,
            "revision": 1001001000
          }
        },
        "ran": {
          "version": "3.6.11"
        },
        "timeoutSeconds": 900,
        "specFrom": "LiveCluster",
        "sha256": "6cc9190981a59c3e491ece9ddeaf6421cfc2f103546d82cd52249663fc32b363",
        "oldUID": "36ea4414-f3e6-4b4f-a3d9-bebdb293595e",
        "oldClusterID": "36ea4414f3e6",
        "release": {
          "name": "etcd",
          "uid": "9620c938-5159-4dec-9e26-f33c20b805a4"
        },
        "steps": {
          "Suspend": "2026-12-21T23:35:18Z"
        }
      }
  kind: ConfigMap
  metadata:
    annotations:
      cozy-etcd.io/application: restore-suspended/etcd
      cozy-etcd.io/restorejob: restore-suspended/again
    creationTimestamp: "2026-12-21T23:35:12Z"
    labels:
      cozy-etcd.io/namespace: restore-suspended
      cozy-etcd.io/record: restore
    name: restore-9e11cd27-a7b0-41e4-a5dc-b177e33849d1
    namespace: cozy-etcd
    uid: 6263c080-2234-4382-8457-21dd29f81897
configmaps/restore-suspended/again-report:
  apiVersion: v1
  data:
    report.json: |
      {
        "formatVersion": 1,
        "namespace": "restore-suspended",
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
          "member": "etcd-36ea0",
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
      Restore of restore-suspended/etcd from Backup good (RestoreJob again), written 2026-12-21 23:35:13 UTC
      Snapshot:  taken 2026-12-21 23:35:09 UTC, etcd 3.6, revision 900, 7 keys, 0 bytes in them, 20512 bytes in S3
      Live:      member etcd-36ea0 is at revision 1000 with 2 keys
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
    namespace: restore-suspended
    ownerReferences:
    - apiVersion: backups.cozystack.io/v1alpha1
      blockOwnerDeletion: true
      controller: true
      kind: RestoreJob
      name: again
      uid: 9e11cd27-a7b0-41e4-a5dc-b177e33849d1
    uid: 6fff5638-6f6b-4ac3-afb6-a50107203ea1
etcd-operator.cozystack.io/etcdclusters/restore-suspended/etcd:
  apiVersion: etcd-operator.cozystack.io/v1alpha2
  kind: EtcdCluster
  metadata:
    annotations:
      meta.helm.sh/release-name: etcd
      meta.helm.sh/release-namespace: restore-suspended
    creationTimestamp: "2026-12-21T23:35:09Z"
    generation: 1
    labels:
      app.kubernetes.io/managed-by: Helm
      helm.toolkit.fluxcd.io/name: etcd
      helm.toolkit.fluxcd.io/namespace: restore-suspended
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
        f:status:
          .: {}
          f:clusterID: {}
          f:conditions: {}
          f:readyMembers: {}
      manager: etcd-operator
      operation: Update
      subresource: status
      time: "2026-12-21T23:35:11Z"
    name: etcd
    namespace: restore-suspended
    uid: 36ea4414-f3e6-4b4f-a3d9-bebdb293595e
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
    clusterID: 36ea4414f3e6
    conditions:
    - lastTransitionTime: "2026-12-21T23:35:11Z"
      message: says the operator
      observedGeneration: 1
      reason: Reconciled
      status: "False"
      type: Progressing
    readyMembers: 1
etcd-operator.cozystack.io/etcdmembers/restore-suspended/etcd-36ea0:
  apiVersion: etcd-operator.cozystack.io/v1alpha2
  kind: EtcdMember
  metadata:
    creationTimestamp: "2026-12-21T23:35:10Z"
    generation: 1
    labels:
      app.kubernetes.io/managed-by: etcd-operator
      etcd-operator.cozystack.io/cluster: etcd
    name: etcd-36ea0
    namespace: restore-suspended
    ownerReferences:
    - apiVersion: etcd-operator.cozystack.io/v1alpha2
      blockOwnerDeletion: true
      controller: true
      kind: EtcdCluster
      name: etcd
      uid: 36ea4414-f3e6-4b4f-a3d9-bebdb293595e
    uid: 3091fcaa-a7fb-4934-b35e-c5ce09c028c8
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
    - lastTransitionTime: "2026-12-21T23:35:11Z"
      message: ""
      reason: PodReady
      status: "True"
      type: Ready
    isVoter: true
    memberID: "1"
etcd-operator.cozystack.io/etcdsnapshots/restore-suspended/again-9e11cd27:
  apiVersion: etcd-operator.cozystack.io/v1alpha2
  kind: EtcdSnapshot
  metadata:
    annotations:
      cozy-etcd.io/cluster-id: 36ea4414f3e6
      cozy-etcd.io/cluster-spec: '{"additionalMetadata":{"labels":{"cozystack.io/service":"etcd"}},"options":{"quotaBackendBytes":1073741824,"snapshotCount":10000},"progressDeadlineSeconds":600,"replicas":1,"storage":{"medium":"","size":"1Gi"},"version":"3.6.11"}'
      cozy-etcd.io/cluster-uid: 36ea4414-f3e6-4b4f-a3d9-bebdb293595e
      cozy-etcd.io/parameters: "null"
      cozy-etcd.io/strategy: s3
    creationTimestamp: "2026-12-21T23:35:15Z"
    generation: 1
    labels:
      cozy-etcd.io/restorejob: again
    name: again-9e11cd27
    namespace: restore-suspended
    ownerReferences:
    - apiVersion: backups.cozystack.io/v1alpha1
      blockOwnerDeletion: true
      controller: true
      kind: RestoreJob
      name: again
      uid: 9e11cd27-a7b0-41e4-a5dc-b177e33849d1
    uid: 2f5240ba-54a3-4ee0-820d-c62755d6786c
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
      uri: s3://b/p/again-9e11cd27.db
    conditions:
    - lastTransitionTime: "2026-12-21T23:35:16Z"
      message: says the operator
      reason: SnapshotStored
      status: "True"
      type: Ready
    phase: Complete
helm.toolkit.fluxcd.io/helmreleases/restore-suspended/etcd:
  apiVersion: helm.toolkit.fluxcd.io/v2
  kind: HelmRelease
  metadata:
    annotations:
      cozy-etcd.io/suspended-by: 9e11cd27-a7b0-41e4-a5dc-b177e33849d1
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
    namespace: restore-suspended
    uid: 9620c938-5159-4dec-9e26-f33c20b805a4
  spec:
    chartRef:
      kind: OCIRepository
      name: etcd
    interval: 1m0s
    suspend: true
  status:
    observedGeneration: -1
leases/restore-suspended/etcd-lock.cozy-etcd.io:
  apiVersion: coordination.k8s.io/v1
  kind: Lease
  metadata:
    annotations:
      cozy-etcd.io/application: etcd
    creationTimestamp: "2026-12-21T23:35:12Z"
    labels:
      app.kubernetes.io/managed-by: etcd-controller
      cozy-etcd.io/lock: application
    name: etcd-lock.cozy-etcd.io
    namespace: restore-suspended
    uid: 240756e0-c8f5-4c77-9b54-429385430acb
  spec:
    acquireTime: "2026-12-21T23:35:12.057252Z"
    holderIdentity: RestoreJob/again/9e11cd27-a7b0-41e4-a5dc-b177e33849d1
    leaseTransitions: 1
persistentvolumeclaims/restore-suspended/data-etcd-36ea0:
  apiVersion: v1
  kind: PersistentVolumeClaim
  metadata:
    creationTimestamp: "2026-12-21T23:35:10Z"
    finalizers:
    - kubernetes.io/pvc-protection
    labels:
      app.kubernetes.io/managed-by: etcd-operator
      etcd-operator.cozystack.io/cluster: etcd
    name: data-etcd-36ea0
    namespace: restore-suspended
    ownerReferences:
    - apiVersion: etcd-operator.cozystack.io/v1alpha2
      blockOwnerDeletion: true
      controller: true
      kind: EtcdMember
      name: etcd-36ea0
      uid: 3091fcaa-a7fb-4934-b35e-c5ce09c028c8
    uid: 4511244c-7ae6-41a1-8a75-e45de0ec35e8
  spec:
    accessModes:
    - ReadWriteOnce
    resources:
      requests:
        storage: 1Gi
    volumeMode: Filesystem
  status:
    phase: Pending
pods/restore-suspended/etcd-36ea0:
  apiVersion: v1
  kind: Pod
  metadata:
    creationTimestamp: "2026-12-21T23:35:10Z"
    generation: 1
    labels:
      app.kubernetes.io/managed-by: etcd-operator
      etcd-operator.cozystack.io/cluster: etcd
    name: etcd-36ea0
    namespace: restore-suspended
    ownerReferences:
    - apiVersion: etcd-operator.cozystack.io/v1alpha2
      blockOwnerDeletion: true
      controller: true
      kind: EtcdMember
      name: etcd-36ea0
      uid: 3091fcaa-a7fb-4934-b35e-c5ce09c028c8
    uid: 2c758cd6-613a-4264-9d2f-deb6d4fc04c3
  spec:
    containers:
    - image: etcd
      name: etcd
      resources: {}
secrets/restore-suspended/creds:
  apiVersion: v1
  data:
    AWS_ACCESS_KEY_ID: YQ==
    AWS_SECRET_ACCESS_KEY: cA==
  kind: Secret
  metadata:
    creationTimestamp: "2026-12-21T23:35:09Z"
    name: creds
    namespace: restore-suspended
    uid: f089a833-d2b0-43aa-9ffa-3e41fa268986
  type: Opaque
