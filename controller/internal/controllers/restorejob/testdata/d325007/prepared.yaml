backups.cozystack.io/backups/restore-prepared/good:
  apiVersion: backups.cozystack.io/v1alpha1
  kind: Backup
  metadata:
    creationTimestamp: "2026-12-21T23:35:09Z"
    generation: 1
    name: good
    namespace: restore-prepared
    uid: 87860304-09ba-47e5-89d9-738889406355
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
backups.cozystack.io/restorejobs/restore-prepared/again:
  apiVersion: backups.cozystack.io/v1alpha1
  kind: RestoreJob
  metadata:
    annotations:
      cozy-etcd.io/run-as-uid: 8397e210-55e6-4c97-b210-f11318c6d4f4
    creationTimestamp: "2026-12-21T23:35:09Z"
    finalizers:
    - cozy-etcd.io/restore
    generation: 1
    name: again
    namespace: restore-prepared
    uid: 8397e210-55e6-4c97-b210-f11318c6d4f4
  spec:
    backupRef:
      name: good
    options:
      restoreTimeoutSeconds: 900
  status:
    conditions:
    - lastTransitionTime: "2026-12-21T23:35:12Z"
      message: preparing a copy of the artifact; restores of all tenants do this one
        at a time
      observedGeneration: 1
      reason: Preparing
      status: "False"
      type: Ready
    - lastTransitionTime: "2026-12-21T23:35:12Z"
      message: preparing a copy of the artifact; restores of all tenants do this one
        at a time
      observedGeneration: 1
      reason: Preparing
      status: "True"
      type: Reconciling
    - lastTransitionTime: "2026-12-21T23:35:13Z"
      message: sha256 784e0e3125350ba1a63628a0fbd11de6f94356a1d8e21ffc91afcd3b749279d7
        of the spec from LiveCluster, in record restore-8397e210-55e6-4c97-b210-f11318c6d4f4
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
    message: preparing a copy of the artifact; restores of all tenants do this one
      at a time
    phase: Running
    startedAt: "2026-12-21T23:35:12Z"
configmaps/cozy-etcd/restore-8397e210-55e6-4c97-b210-f11318c6d4f4:
  apiVersion: v1
  binaryData:
    cluster.json.gz: H4sIAAAAAAAA/7STzW7bOhCF32XWlCLKucktd03Sv0VWTbNI0cVYHMeEKZIlqaCKoXcvKMmWnDoOUKBLiYczcz6e2QI6dU8+KGtAAMVKZtaRx2h9XtnnNkSsNrmyZ08ctVtjCQw2ykgQ8CFW8lo3IZIHBjVFlBgRxBbQGBsxKmtC+kxH+Zp0nYf1mSdNGCgzWNPYcbx9VBIcVknnKUTrKXOeHHqS0DHQuCTdd0Dn8k2zJG8oUkjj1mjwkWS2bEHAZ9I1MOjrR2v1RsV8pZtflUzSw0lOiE7NMvb7qEjLAOL7X4Fd9bfvWpe6DKXu+f7/PU9WV2JOeiVesB6OX6G97dgpwehv2/Wyie5KnOY7lD1J903J1LtXBkfV2FpKldyhvj3wPR/vgGcg/6Tmtayb0fnZ2IhXWG3IyKs2UtjNFgy6sLbx2jYm7iF4clpVOKmi9fhIQ62gnidcT7u3HtoOfDyIPlBZZU30Vut+VYYcDMF475xugUFUfQjLorzIeJmV/K5ciMV/onj3AB37h2kKEWPTw8l3Jqthqb/c7H9YMzzCnoMnlO0t1Uvy4U/LB/O9MPzNSYwEDEKz9BRs4/udGsd4HQTnD9D9YHC4rW+t5S5Hx1M0Zeh4goYuydssQ0cSxIvLxeU5/788Z/AiR7woiqJj4Lx99BTCDaHUytBXSlADiIuiYDDFjDOYZawmqZoaBCRefdqAf1LJ2D5usMgvcs6h634HAAD//269I53MBQAA
  data:
    record.json: |-
      {
        "formatVersion": 1,
        "job": {
          "namespace": "restore-prepared",
          "name": "again",
          "uid": "8397e210-55e6-4c97-b210-f11318c6d4f4"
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
          "key": "p/x.prepared-8397e210-55e6-4c97-b210-f11318c6d4f4.db",
          "bump": 1000100,
          "live": 1000,
          "revision": 1001000
        },
        "findings": {
          "databaseBytes": 0,
          "liveMember": "etcd-33f60",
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
        "ran": {
          "version": "3.6.11"
        },
        "timeoutSeconds": 900,
        "specFrom": "LiveCluster",
        "sha256": "784e0e3125350ba1a63628a0fbd11de6f94356a1d8e21ffc91afcd3b749279d7",
        "oldUID": "33f63d12-2667-4d27-9dd9-fb3fddf89cac",
        "oldClusterID": "33f63d122667"
      }
  kind: ConfigMap
  metadata:
    annotations:
      cozy-etcd.io/application: restore-prepared/etcd
      cozy-etcd.io/restorejob: restore-prepared/again
    creationTimestamp: "2026-12-21T23:35:12Z"
    labels:
      cozy-etcd.io/namespace: restore-prepared
      cozy-etcd.io/record: restore
    name: restore-8397e210-55e6-4c97-b210-f11318c6d4f4
    namespace: cozy-etcd
    uid: 96c8e0ae-2a9e-48c7-9a89-dae08527169a
configmaps/restore-prepared/again-report:
  apiVersion: v1
  data:
    report.json: |
      {
        "formatVersion": 1,
        "namespace": "restore-prepared",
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
          "member": "etcd-33f60",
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
      Restore of restore-prepared/etcd from Backup good (RestoreJob again), written 2026-12-21 23:35:13 UTC
      Snapshot:  taken 2026-12-21 23:35:09 UTC, etcd 3.6, revision 900, 7 keys, 0 bytes in them, 20512 bytes in S3
      Live:      member etcd-33f60 is at revision 1000 with 2 keys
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
    namespace: restore-prepared
    ownerReferences:
    - apiVersion: backups.cozystack.io/v1alpha1
      blockOwnerDeletion: true
      controller: true
      kind: RestoreJob
      name: again
      uid: 8397e210-55e6-4c97-b210-f11318c6d4f4
    uid: 261d0cd6-ed76-4ce4-abf1-05faa80581b1
etcd-operator.cozystack.io/etcdclusters/restore-prepared/etcd:
  apiVersion: etcd-operator.cozystack.io/v1alpha2
  kind: EtcdCluster
  metadata:
    annotations:
      meta.helm.sh/release-name: etcd
      meta.helm.sh/release-namespace: restore-prepared
    creationTimestamp: "2026-12-21T23:35:09Z"
    generation: 1
    labels:
      app.kubernetes.io/managed-by: Helm
      helm.toolkit.fluxcd.io/name: etcd
      helm.toolkit.fluxcd.io/namespace: restore-prepared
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
    namespace: restore-prepared
    uid: 33f63d12-2667-4d27-9dd9-fb3fddf89cac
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
    clusterID: 33f63d122667
    conditions:
    - lastTransitionTime: "2026-12-21T23:35:11Z"
      message: says the operator
      observedGeneration: 1
      reason: Reconciled
      status: "False"
      type: Progressing
    readyMembers: 1
etcd-operator.cozystack.io/etcdmembers/restore-prepared/etcd-33f60:
  apiVersion: etcd-operator.cozystack.io/v1alpha2
  kind: EtcdMember
  metadata:
    creationTimestamp: "2026-12-21T23:35:10Z"
    generation: 1
    labels:
      app.kubernetes.io/managed-by: etcd-operator
      etcd-operator.cozystack.io/cluster: etcd
    name: etcd-33f60
    namespace: restore-prepared
    ownerReferences:
    - apiVersion: etcd-operator.cozystack.io/v1alpha2
      blockOwnerDeletion: true
      controller: true
      kind: EtcdCluster
      name: etcd
      uid: 33f63d12-2667-4d27-9dd9-fb3fddf89cac
    uid: 2b70a44e-b368-44f8-83b2-9a9b0b708698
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
helm.toolkit.fluxcd.io/helmreleases/restore-prepared/etcd:
  apiVersion: helm.toolkit.fluxcd.io/v2
  kind: HelmRelease
  metadata:
    creationTimestamp: "2026-12-21T23:35:09Z"
    finalizers:
    - tests/helm
    generation: 1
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
    name: etcd
    namespace: restore-prepared
    uid: f0f257de-0a7c-4c20-8423-14772699c36e
  spec:
    chartRef:
      kind: OCIRepository
      name: etcd
    interval: 1m0s
  status:
    observedGeneration: -1
leases/restore-prepared/etcd-lock.cozy-etcd.io:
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
    namespace: restore-prepared
    uid: 5b79f104-9181-4312-8117-bea3f61fa4bb
  spec:
    acquireTime: "2026-12-21T23:35:12.325057Z"
    holderIdentity: RestoreJob/again/8397e210-55e6-4c97-b210-f11318c6d4f4
    leaseTransitions: 1
persistentvolumeclaims/restore-prepared/data-etcd-33f60:
  apiVersion: v1
  kind: PersistentVolumeClaim
  metadata:
    creationTimestamp: "2026-12-21T23:35:10Z"
    finalizers:
    - kubernetes.io/pvc-protection
    labels:
      app.kubernetes.io/managed-by: etcd-operator
      etcd-operator.cozystack.io/cluster: etcd
    name: data-etcd-33f60
    namespace: restore-prepared
    ownerReferences:
    - apiVersion: etcd-operator.cozystack.io/v1alpha2
      blockOwnerDeletion: true
      controller: true
      kind: EtcdMember
      name: etcd-33f60
      uid: 2b70a44e-b368-44f8-83b2-9a9b0b708698
    uid: 7c2093ab-9393-4683-a8ba-bf8d684c9e3e
  spec:
    accessModes:
    - ReadWriteOnce
    resources:
      requests:
        storage: 1Gi
    volumeMode: Filesystem
  status:
    phase: Pending
pods/restore-prepared/etcd-33f60:
  apiVersion: v1
  kind: Pod
  metadata:
    creationTimestamp: "2026-12-21T23:35:10Z"
    generation: 1
    labels:
      app.kubernetes.io/managed-by: etcd-operator
      etcd-operator.cozystack.io/cluster: etcd
    name: etcd-33f60
    namespace: restore-prepared
    ownerReferences:
    - apiVersion: etcd-operator.cozystack.io/v1alpha2
      blockOwnerDeletion: true
      controller: true
      kind: EtcdMember
      name: etcd-33f60
      uid: 2b70a44e-b368-44f8-83b2-9a9b0b708698
    uid: 5cee4706-17b1-4c6b-85a5-156bf9daf1fa
  spec:
    containers:
    - image: etcd
      name: etcd
      resources: {}
secrets/restore-prepared/creds:
  apiVersion: v1
  data:
    AWS_ACCESS_KEY_ID: YQ==
    AWS_SECRET_ACCESS_KEY: cA==
  kind: Secret
  metadata:
    creationTimestamp: "2026-12-21T23:35:09Z"
    name: creds
    namespace: restore-prepared
    uid: 829a3b25-62a1-43a3-b4b2-ba353592218d
  type: Opaque
