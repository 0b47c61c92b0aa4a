backups.cozystack.io/backups/restore-deleting/again:
  apiVersion: backups.cozystack.io/v1alpha1
  kind: Backup
  metadata:
    creationTimestamp: "2026-12-21T23:35:16Z"
    generation: 1
    labels:
      cozy-etcd.io/restorejob: again
    name: again
    namespace: restore-deleting
    uid: 56104b49-db65-4428-885d-38a7c9265207
  spec:
    applicationRef:
      apiGroup: apps.cozystack.io
      kind: Etcd
      name: etcd
    driverMetadata:
      cozy-etcd.io/cluster-id: dc441da949a4
      cozy-etcd.io/cluster-spec: '{"additionalMetadata":{"labels":{"cozystack.io/service":"etcd"}},"options":{"quotaBackendBytes":1073741824,"snapshotCount":10000},"progressDeadlineSeconds":600,"replicas":1,"storage":{"medium":"","size":"1Gi"},"version":"3.6.11"}'
      cozy-etcd.io/cluster-uid: dc441da9-49a4-4de1-a897-197349425e90
      etcd.aenix.io/backup-name: again-d6e90ba8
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
      uri: s3://b/p/again-d6e90ba8.db
    conditions:
    - lastTransitionTime: "2026-12-21T23:35:16Z"
      message: s3://b/p/again-d6e90ba8.db, 20512 bytes, sha256:5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a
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
backups.cozystack.io/backups/restore-deleting/good:
  apiVersion: backups.cozystack.io/v1alpha1
  kind: Backup
  metadata:
    creationTimestamp: "2026-12-21T23:35:09Z"
    generation: 1
    name: good
    namespace: restore-deleting
    uid: 90d3852a-64da-4734-aa0b-fbc6807ad269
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
backups.cozystack.io/restorejobs/restore-deleting/again:
  apiVersion: backups.cozystack.io/v1alpha1
  kind: RestoreJob
  metadata:
    annotations:
      cozy-etcd.io/run-as-uid: d6e90ba8-2316-44ad-b616-d48b9528d921
    creationTimestamp: "2026-12-21T23:35:09Z"
    finalizers:
    - cozy-etcd.io/restore
    generation: 2
    name: again
    namespace: restore-deleting
    uid: d6e90ba8-2316-44ad-b616-d48b9528d921
  spec:
    backupRef:
      name: good
    options:
      keepOldVolumes: 72h
      restoreTimeoutSeconds: 900
  status:
    conditions:
    - lastTransitionTime: "2026-12-21T23:35:12Z"
      message: preparing the safety copy, Backup "again"
      observedGeneration: 2
      reason: Preparing
      status: "False"
      type: Ready
    - lastTransitionTime: "2026-12-21T23:35:12Z"
      message: preparing the safety copy, Backup "again"
      observedGeneration: 2
      reason: Preparing
      status: "True"
      type: Reconciling
    - lastTransitionTime: "2026-12-21T23:35:13Z"
      message: sha256 533acd5879b009d4e6f676e875e851bca9e9773c861298e05da3b59a7742a427
        of the spec from LiveCluster, in record restore-d6e90ba8-2316-44ad-b616-d48b9528d921
      observedGeneration: 2
      reason: Captured
      status: "True"
      type: Captured
    - lastTransitionTime: "2026-12-21T23:35:13Z"
      message: 2 keys vanish and 0 appear; see ConfigMap again-report
      observedGeneration: 2
      reason: Reported
      status: "True"
      type: Reported
    - lastTransitionTime: "2026-12-21T23:35:15Z"
      message: safety snapshot "again-d6e90ba8" is under way
      observedGeneration: 2
      reason: SnapshotRunning
      status: "False"
      type: SafetyCopied
    message: preparing the safety copy, Backup "again"
    phase: Running
    startedAt: "2026-12-21T23:35:12Z"
configmaps/cozy-etcd/restore-d6e90ba8-2316-44ad-b616-d48b9528d921:
  apiVersion: v1
  binaryData:
    cluster.json.gz: H4sIAAAAAAAA/7STy27bPBCF32XWlCLK+ZO/3DVJb4usmmaRoouxOLYJUyRLjoI6ht69kOSL7DoOUKBLiYczcz6eWQMG80gxGe9AAXGlMx8oIvuYV/5llRirZW78xbNEGxZYgoClcRoUfOBK39omMUUQUBOjRkZQa0DnPCMb71L32R3lC7J1nhYXkSxhosxhTZuOm9snJSlg1ekiJfaRMk2W2Lg5tAIsTsn2HTCEfNlMKTpiSt24NTqck86mK1DwmWwNAvr67L1dGs5ntvlV6U56OMkZ0blZNv0+GrI6gfr+V2Bn/e2HVei6DKUe5e7/o+ysztSY9EwdsR6OX6G9bsU5wcbfuu1le7ozdZ7vUPYs3Tcl+969MgWqNq21Np07tPcHvsfjHfBMFJ/NuJYPIzo/G894g9WSnL5ZMaXtbMlhSAvPt75xvIMQKVhT4V7FPuKchlrJvOxxPW/femg78Img+kBllXccvbX9qgw5GILxPgS7AgFs+hCWRXmVyTIr5UM5UZP/VPHuCVrxD9OUGLnp4eRbk9Ww1F/udj+8Gx5hxyES6tU91VOK6U/LB/MdGf4WNDKBgNRMIyXfxH6nNmO8DkLKJ2h/CDjc1rfWcpuj0ynaZ+h0goYunbdRhk4kSBbXk+tL+X95KeAoR7IoiqIVEKKfR0rpjlBb4+grdVATqKuiELCPmRQwylhN2jQ1KOh49WkD+cl0xnZxg0l+lUsJbfs7AAD//4pC+7TMBQAA
  data:
    record.json: |-
      {
        "formatVersion": 1,
        "job": {
          "namespace": "restore-deleting",
          "name": "again",
          "uid": "d6e90ba8-2316-44ad-b616-d48b9528d921"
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
          "key": "p/x.prepared-d6e90ba8-2316-44ad-b616-d48b9528d921.db",
          "bump": 1000100,
          "live": 1000,
          "revision": 1001000
        },
        "findings": {
          "databaseBytes": 0,
          "liveMember": "etcd-dc440",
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
          "clusterUID": "dc441da9-49a4-4de1-a897-197349425e90",
          "snapshot": "again-d6e90ba8",
          "backup": "again",
          "source": {
            "endpoint": "http://s3:9000",
            "bucket": "b",
            "key": "p/again-d6e90ba8.db",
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
            "key": "p/again-d6e90ba8.prepared-d6e90ba8-2316-44ad-b616-d48b9528d921.db",
            "bump": 1001000100,
            "revision": 1001001000
          }
        },
        "ran": {
          "version": "3.6.11"
        },
        "keepVolumesSeconds": 259200,
        "volumes": [
          {
            "name": "restore-deleting-data-etcd-dc440",
            "claimUID": "30bc3ff6-6234-4a23-baab-54af719ec9e5",
            "policy": "Delete"
          }
        ],
        "keptUntil": "2026-12-24T23:35:18Z",
        "timeoutSeconds": 900,
        "specFrom": "LiveCluster",
        "sha256": "533acd5879b009d4e6f676e875e851bca9e9773c861298e05da3b59a7742a427",
        "oldUID": "dc441da9-49a4-4de1-a897-197349425e90",
        "oldClusterID": "dc441da949a4",
        "release": {
          "name": "etcd",
          "uid": "d66941cc-9d1d-449b-8ade-a4a65198c0ec"
        },
        "steps": {
          "Delete": "2026-12-21T23:35:19Z",
          "KeepVolumes": "2026-12-21T23:35:18Z",
          "Suspend": "2026-12-21T23:35:18Z"
        }
      }
  kind: ConfigMap
  metadata:
    annotations:
      cozy-etcd.io/application: restore-deleting/etcd
      cozy-etcd.io/restorejob: restore-deleting/again
    creationTimestamp: "2026-12-21T23:35:12Z"
    labels:
      cozy-etcd.io/namespace: restore-deleting
      cozy-etcd.io/record: restore
    name: restore-d6e90ba8-2316-44ad-b616-d48b9528d921
    namespace: cozy-etcd
    uid: f81c8d02-ba6e-400f-bebd-1c66490dc0f1
configmaps/restore-deleting/again-report:
  apiVersion: v1
  data:
    report.json: |
      {
        "formatVersion": 1,
        "namespace": "restore-deleting",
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
          "member": "etcd-dc440",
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
      Restore of restore-deleting/etcd from Backup good (RestoreJob again), written 2026-12-21 23:35:13 UTC
      Snapshot:  taken 2026-12-21 23:35:09 UTC, etcd 3.6, revision 900, 7 keys, 0 bytes in them, 20512 bytes in S3
      Live:      member etcd-dc440 is at revision 1000 with 2 keys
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
    namespace: restore-deleting
    ownerReferences:
    - apiVersion: backups.cozystack.io/v1alpha1
      blockOwnerDeletion: true
      controller: true
      kind: RestoreJob
      name: again
      uid: d6e90ba8-2316-44ad-b616-d48b9528d921
    uid: 08db13af-20f2-4a90-918b-08abb96c8a82
etcd-operator.cozystack.io/etcdclusters/restore-deleting/etcd:
  apiVersion: etcd-operator.cozystack.io/v1alpha2
  kind: EtcdCluster
  metadata:
    annotations:
      meta.helm.sh/release-name: etcd
      meta.helm.sh/release-namespace: restore-deleting
    creationTimestamp: "2026-12-21T23:35:09Z"
    generation: 1
    labels:
      app.kubernetes.io/managed-by: Helm
      helm.toolkit.fluxcd.io/name: etcd
      helm.toolkit.fluxcd.io/namespace: restore-deleting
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
    namespace: restore-deleting
    uid: dc441da9-49a4-4de1-a897-197349425e90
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
    clusterID: dc441da949a4
    conditions:
    - lastTransitionTime: "2026-12-21T23:35:11Z"
      message: says the operator
      observedGeneration: 1
      reason: Reconciled
      status: "False"
      type: Progressing
    readyMembers: 1
etcd-operator.cozystack.io/etcdmembers/restore-deleting/etcd-dc440:
  apiVersion: etcd-operator.cozystack.io/v1alpha2
  kind: EtcdMember
  metadata:
    creationTimestamp: "2026-12-21T23:35:10Z"
    generation: 1
    labels:
      app.kubernetes.io/managed-by: etcd-operator
      etcd-operator.cozystack.io/cluster: etcd
    name: etcd-dc440
    namespace: restore-deleting
    ownerReferences:
    - apiVersion: etcd-operator.cozystack.io/v1alpha2
      blockOwnerDeletion: true
      controller: true
      kind: EtcdCluster
      name: etcd
      uid: dc441da9-49a4-4de1-a897-197349425e90
    uid: 6e37c181-9c7d-49c9-b4f3-5c58d802fe7c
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
etcd-operator.cozystack.io/etcdsnapshots/restore-deleting/again-d6e90ba8:
  apiVersion: etcd-operator.cozystack.io/v1alpha2
  kind: EtcdSnapshot
  metadata:
    annotations:
      cozy-etcd.io/cluster-id: dc441da949a4
      cozy-etcd.io/cluster-spec: '{"additionalMetadata":{"labels":{"cozystack.io/service":"etcd"}},"options":{"quotaBackendBytes":1073741824,"snapshotCount":10000},"progressDeadlineSeconds":600,"replicas":1,"storage":{"medium":"","size":"1Gi"},"version":"3.6.11"}'
      cozy-etcd.io/cluster-uid: dc441da9-49a4-4de1-a897-197349425e90
      cozy-etcd.io/parameters: "null"
      cozy-etcd.io/strategy: s3
    creationTimestamp: "2026-12-21T23:35:15Z"
    generation: 1
    labels:
      cozy-etcd.io/restorejob: again
    name: again-d6e90ba8
    namespace: restore-deleting
    ownerReferences:
    - apiVersion: backups.cozystack.io/v1alpha1
      blockOwnerDeletion: true
      controller: true
      kind: RestoreJob
      name: again
      uid: d6e90ba8-2316-44ad-b616-d48b9528d921
    uid: 682c6b6c-c4cb-4a20-83e1-49e04c570f96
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
      uri: s3://b/p/again-d6e90ba8.db
    conditions:
    - lastTransitionTime: "2026-12-21T23:35:16Z"
      message: says the operator
      reason: SnapshotStored
      status: "True"
      type: Ready
    phase: Complete
helm.toolkit.fluxcd.io/helmreleases/restore-deleting/etcd:
  apiVersion: helm.toolkit.fluxcd.io/v2
  kind: HelmRelease
  metadata:
    annotations:
      cozy-etcd.io/suspended-by: d6e90ba8-2316-44ad-b616-d48b9528d921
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
    namespace: restore-deleting
    uid: d66941cc-9d1d-449b-8ade-a4a65198c0ec
  spec:
    chartRef:
      kind: OCIRepository
      name: etcd
    interval: 1m0s
    suspend: true
  status:
    observedGeneration: -1
leases/restore-deleting/etcd-lock.cozy-etcd.io:
  apiVersion: coordination.k8s.io/v1
  kind: Lease
  metadata:
    annotations:
      cozy-etcd.io/application: etcd
      cozy-etcd.io/fence-helmrelease: etcd/d66941cc-9d1d-449b-8ade-a4a65198c0ec
      cozy-etcd.io/fence-restorejob: again
      cozy-etcd.io/fence-source: http://s3:9000/b/p/x.prepared-d6e90ba8-2316-44ad-b616-d48b9528d921.db
    creationTimestamp: "2026-12-21T23:35:12Z"
    labels:
      app.kubernetes.io/managed-by: etcd-controller
      cozy-etcd.io/fence: "on"
      cozy-etcd.io/lock: application
    name: etcd-lock.cozy-etcd.io
    namespace: restore-deleting
    uid: 53055ffb-df24-4870-b0b1-8d60986aa603
  spec:
    acquireTime: "2026-12-21T23:35:12.057379Z"
    holderIdentity: RestoreJob/again/d6e90ba8-2316-44ad-b616-d48b9528d921
    leaseTransitions: 1
    renewTime: "2026-12-21T23:35:19.084334Z"
persistentvolumeclaims/restore-deleting/data-etcd-dc440:
  apiVersion: v1
  kind: PersistentVolumeClaim
  metadata:
    creationTimestamp: "2026-12-21T23:35:10Z"
    finalizers:
    - kubernetes.io/pvc-protection
    labels:
      app.kubernetes.io/managed-by: etcd-operator
      etcd-operator.cozystack.io/cluster: etcd
    name: data-etcd-dc440
    namespace: restore-deleting
    ownerReferences:
    - apiVersion: etcd-operator.cozystack.io/v1alpha2
      blockOwnerDeletion: true
      controller: true
      kind: EtcdMember
      name: etcd-dc440
      uid: 6e37c181-9c7d-49c9-b4f3-5c58d802fe7c
    uid: 30bc3ff6-6234-4a23-baab-54af719ec9e5
  spec:
    accessModes:
    - ReadWriteOnce
    resources:
      requests:
        storage: 1Gi
    volumeMode: Filesystem
    volumeName: restore-deleting-data-etcd-dc440
  status:
    phase: Pending
persistentvolumes/restore-deleting-data-etcd-dc440:
  apiVersion: v1
  kind: PersistentVolume
  metadata:
    annotations:
      cozy-etcd.io/kept-claim-uid: 30bc3ff6-6234-4a23-baab-54af719ec9e5
      cozy-etcd.io/kept-until: "2026-12-24T23:35:18Z"
      cozy-etcd.io/prior-reclaim-policy: Delete
    creationTimestamp: "2026-12-21T23:35:11Z"
    finalizers:
    - kubernetes.io/pv-protection
    labels:
      cozy-etcd.io/kept-by: d6e90ba8-2316-44ad-b616-d48b9528d921
    name: restore-deleting-data-etcd-dc440
    uid: 15cdb479-a627-4dbb-a043-998a3f6f8211
  spec:
    accessModes:
    - ReadWriteOnce
    capacity:
      storage: 1Gi
    claimRef:
      kind: PersistentVolumeClaim
      name: data-etcd-dc440
      namespace: restore-deleting
      uid: 30bc3ff6-6234-4a23-baab-54af719ec9e5
    hostPath:
      path: /nowhere
      type: ""
    persistentVolumeReclaimPolicy: Retain
    volumeMode: Filesystem
  status:
    lastPhaseTransitionTime: "2026-12-21T23:35:11Z"
    phase: Pending
pods/restore-deleting/etcd-dc440:
  apiVersion: v1
  kind: Pod
  metadata:
    creationTimestamp: "2026-12-21T23:35:10Z"
    generation: 1
    labels:
      app.kubernetes.io/managed-by: etcd-operator
      etcd-operator.cozystack.io/cluster: etcd
    name: etcd-dc440
    namespace: restore-deleting
    ownerReferences:
    - apiVersion: etcd-operator.cozystack.io/v1alpha2
      blockOwnerDeletion: true
      controller: true
      kind: EtcdMember
      name: etcd-dc440
      uid: 6e37c181-9c7d-49c9-b4f3-5c58d802fe7c
    uid: cf11e8a4-77ce-45eb-86a6-fb5108abe3a9
  spec:
    containers:
    - image: etcd
      name: etcd
      resources: {}
secrets/restore-deleting/creds:
  apiVersion: v1
  data:
    AWS_ACCESS_KEY_ID: YQ==
    AWS_SECRET_ACCESS_KEY: cA==
  kind: Secret
  metadata:
    creationTimestamp: "2026-12-21T23:35:09Z"
    name: creds
    namespace: restore-deleting
    uid: 079bfa93-234d-46a3-b7f1-9a5341367862
  type: Opaque
