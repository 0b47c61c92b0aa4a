backups.cozystack.io/backups/restore-safety-staged/again:
  apiVersion: backups.cozystack.io/v1alpha1
  kind: Backup
  metadata:
    creationTimestamp: "2027-01-02T18:23:34Z"
    generation: 1
    labels:
      cozy-etcd.io/application: etcd
      cozy-etcd.io/driver: etcd-controller
      cozy-etcd.io/proof: Pending
      cozy-etcd.io/restorejob: again
    name: again
    namespace: restore-safety-staged
    uid: 89d89908-1aa9-4f17-a2e6-5d826d215ea1
  spec:
    applicationRef:
      apiGroup: apps.cozystack.io
      kind: Etcd
      name: etcd
    driverMetadata:
      cozy-etcd.io/cluster-id: 5621f04ab298
      cozy-etcd.io/cluster-spec: '{"additionalMetadata":{"labels":{"cozystack.io/service":"etcd"}},"options":{"quotaBackendBytes":1073741824,"snapshotCount":10000},"progressDeadlineSeconds":600,"replicas":1,"storage":{"medium":"","size":"1Gi"},"version":"3.6.11"}'
      cozy-etcd.io/cluster-uid: 5621f04a-b298-453a-b53c-6774b7186b0c
      cozy-etcd.io/control-planes: '[]'
      cozy-etcd.io/etcd-version: 3.6.11
      cozy-etcd.io/lineage: 5621f04a-b298-453a-b53c-6774b7186b0c
      cozy-etcd.io/revision: "1000"
      cozy-etcd.io/safety-for: again
      etcd.aenix.io/backup-name: again-ecf77d74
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
    takenAt: "2027-01-02T18:23:34Z"
  status:
    artifact:
      checksum: sha256:5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a
      sizeBytes: 20512
      uri: s3://b/p/again-ecf77d74.db
    conditions:
    - lastTransitionTime: "2027-01-02T18:23:34Z"
      message: s3://b/p/again-ecf77d74.db, 20512 bytes, sha256:5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a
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
backups.cozystack.io/backups/restore-safety-staged/good:
  apiVersion: backups.cozystack.io/v1alpha1
  kind: Backup
  metadata:
    creationTimestamp: "2027-01-02T18:23:31Z"
    generation: 1
    name: good
    namespace: restore-safety-staged
    uid: de9aa8c7-4bca-4e3e-b069-601d9d8fb33a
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
    takenAt: "2027-01-02T18:23:31Z"
  status:
    artifact:
      sizeBytes: 1
      uri: s3://b/p/x.db
    phase: Ready
backups.cozystack.io/restorejobs/restore-safety-staged/again:
  apiVersion: backups.cozystack.io/v1alpha1
  kind: RestoreJob
  metadata:
    annotations:
      cozy-etcd.io/run-as-uid: ecf77d74-b1a2-4bb6-99d7-5378e480b515
    creationTimestamp: "2027-01-02T18:23:31Z"
    finalizers:
    - cozy-etcd.io/restore
    generation: 1
    labels:
      cozy-etcd.io/driver: etcd-controller
    name: again
    namespace: restore-safety-staged
    uid: ecf77d74-b1a2-4bb6-99d7-5378e480b515
  spec:
    backupRef:
      name: good
    options:
      restoreTimeoutSeconds: 900
  status:
    conditions:
    - lastTransitionTime: "2027-01-02T18:23:31Z"
      message: staging the safety snapshot, Backup "again"
      observedGeneration: 1
      reason: Preparing
      status: "False"
      type: Ready
    - lastTransitionTime: "2027-01-02T18:23:31Z"
      message: staging the safety snapshot, Backup "again"
      observedGeneration: 1
      reason: Preparing
      status: "True"
      type: Reconciling
    - lastTransitionTime: "2027-01-02T18:23:31Z"
      message: sha256 afcedd16ba5541195ed6e55e08333dd1434d3af9c3f5cc7f1ccefe80c0798758
        of the spec from LiveCluster, in checkpoint restore-ecf77d74-b1a2-4bb6-99d7-5378e480b515
      observedGeneration: 1
      reason: Captured
      status: "True"
      type: Captured
    - lastTransitionTime: "2027-01-02T18:23:33Z"
      message: 0 keys to delete and 0 to create; see ConfigMap again-report
      observedGeneration: 1
      reason: Reported
      status: "True"
      type: Reported
    - lastTransitionTime: "2027-01-02T18:23:34Z"
      message: safety snapshot "again-ecf77d74" is in progress
      observedGeneration: 1
      reason: SnapshotRunning
      status: "False"
      type: SafetyCopied
    message: staging the safety snapshot, Backup "again"
    phase: Running
    startedAt: "2027-01-02T18:23:31Z"
configmaps/cozy-etcd/restore-ecf77d74-b1a2-4bb6-99d7-5378e480b515:
  apiVersion: v1
  binaryData:
    cluster.json.gz: H4sIAAAAAAAA/7STzW7bMBCE32XPlCLaQRLw1iT9O+TUNIcUPazFdUyYIllyFVQx9O4FJf+mrlMU6FHSiLPzcXYFGMwDxWS8AwXEtS58oIjsY1n7ly4x1svS+LNniTYscAIClsZpUPCea31j28QUQUBDjBoZQa0AnfOMbLxL+TF/KhdkmzItziJZwkSFw4bWjuu/j0pSwDrrIiX2kYqEc+KuSIxPpKEXYHFGdrDBEMplO6PoiCnlmRt0WVbMOlDwiWwDAgYT9t4uDZdz2/6sdZYejnNC9OZAa9MPhqxOoL79E+L58Pd9F7LVeNSD3L5/kDnvXO0zn6tX1MfPf+C+6sUpwTrkqh9kO8RzdRryeOxJxG9Kdt6DMgWq19Zam5wO7d1B7v3xDngmis9m/ywf9uj8aD3jNdZLcvq6Y0qb2ZLDkBaeb3zreAshUrCmxp2KfcQnGs9K5mWH63lz16PtyCeCGlpV1N5x9NYOSzP2YCzGuxBsBwLYDE2cVJPLopJFNbmXV2oyVdPqEXrxH9uUGLkd4JSbkPW43p9vty+8Gy9hyyES6u6OmhnF9Hvkg/leBf4aNDKBgNTOIiXfxmGx1mOcACEfof8u4HBl/2o3N2U6XqVdkY7XaLTKAfeKdKRGsrqcXp7Lq8m5gFdlklVVVb2AEP1TpJRuCbU1jr5QJptAXVSVgF3XpIC9ojWkTduAggxtqBzIjyYH23YOpuVFKSX0/a8AAAD//w5h3vrbBQAA
  data:
    record.json: |-
      {
        "formatVersion": 1,
        "job": {
          "namespace": "restore-safety-staged",
          "name": "again",
          "uid": "ecf77d74-b1a2-4bb6-99d7-5378e480b515"
        },
        "application": "etcd",
        "createdAt": "2027-01-02T18:23:31Z",
        "beganAt": "2027-01-02T18:23:31.581038Z",
        "timeoutSeconds": 900,
        "backupUID": "de9aa8c7-4bca-4e3e-b069-601d9d8fb33a",
        "lineage": "5621f04a-b298-453a-b53c-6774b7186b0c",
        "previousLineage": "5621f04a-b298-453a-b53c-6774b7186b0c",
        "source": {
          "endpoint": "http://s3:9000",
          "bucket": "b",
          "key": "p/x.db",
          "region": "r",
          "forcePathStyle": true,
          "credentialsSecretName": "creds"
        },
        "revision": 900,
        "takenAt": "2027-01-02T18:23:31Z",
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
          "key": "p/x.prepared-ecf77d74-b1a2-4bb6-99d7-5378e480b515.db",
          "bump": 1000100,
          "live": 1000,
          "revision": 1001000
        },
        "findings": {
          "databaseBytes": 0,
          "liveMember": "etcd-56210",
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
          "clusterUID": "5621f04a-b298-453a-b53c-6774b7186b0c",
          "snapshot": "again-ecf77d74",
          "backup": "again",
          "source": {
            "endpoint": "http://s3:9000",
            "bucket": "b",
            "key": "p/again-ecf77d74.db",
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
            "key": "p/again-ecf77d74.prepared-ecf77d74-b1a2-4bb6-99d7-5378e480b515.db",
            "bump": 1001000100,
            "revision": 1001001000
          },
          "readyAt": "2027-01-02T18:23:35Z"
        },
        "ran": {
          "version": "3.6.11"
        },
        "specFrom": "LiveCluster",
        "sha256": "afcedd16ba5541195ed6e55e08333dd1434d3af9c3f5cc7f1ccefe80c0798758",
        "oldUID": "5621f04a-b298-453a-b53c-6774b7186b0c",
        "oldClusterID": "5621f04ab298"
      }
  kind: ConfigMap
  metadata:
    annotations:
      cozy-etcd.io/application: restore-safety-staged/etcd
      cozy-etcd.io/restorejob: restore-safety-staged/again
    creationTimestamp: "2027-01-02T18:23:31Z"
    labels:
      cozy-etcd.io/namespace: restore-safety-staged
      cozy-etcd.io/record: restore
    name: restore-ecf77d74-b1a2-4bb6-99d7-5378e480b515
    namespace: cozy-etcd
    uid: d697216d-1a89-479e-9401-9559660182fc
configmaps/restore-safety-staged/again-report:
  apiVersion: v1
  data:
    report.json: |
      {
        "formatVersion": 1,
        "namespace": "restore-safety-staged",
        "restoreJob": "again",
        "application": "etcd",
        "backup": "good",
        "dryRun": false,
        "writtenAt": "2027-01-02T18:23:32Z",
        "snapshot": {
          "takenAt": "2027-01-02T18:23:31Z",
          "etcdVersion": "3.6",
          "revision": 900,
          "keys": 7,
          "bytes": 0,
          "objectBytes": 20512
        },
        "live": {
          "member": "etcd-56210",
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
      Restore of restore-safety-staged/etcd from Backup good (RestoreJob again), written 2027-01-02 18:23:32 UTC
      Snapshot:  taken 2027-01-02 18:23:31 UTC, etcd 3.6, revision 900, 7 keys, 0 B of data, 20.0 KiB in S3
      Live:      member etcd-56210 is at revision 1000 with 0 keys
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
    creationTimestamp: "2027-01-02T18:23:33Z"
    name: again-report
    namespace: restore-safety-staged
    ownerReferences:
    - apiVersion: backups.cozystack.io/v1alpha1
      blockOwnerDeletion: true
      controller: true
      kind: RestoreJob
      name: again
      uid: ecf77d74-b1a2-4bb6-99d7-5378e480b515
    uid: 952a8437-8e17-41c4-8810-5926cacbec9a
etcd-operator.cozystack.io/etcdclusters/restore-safety-staged/etcd:
  apiVersion: etcd-operator.cozystack.io/v1alpha2
  kind: EtcdCluster
  metadata:
    annotations:
      meta.helm.sh/release-name: etcd
      meta.helm.sh/release-namespace: restore-safety-staged
    creationTimestamp: "2027-01-02T18:23:30Z"
    generation: 1
    labels:
      app.kubernetes.io/managed-by: Helm
      helm.toolkit.fluxcd.io/name: etcd
      helm.toolkit.fluxcd.io/namespace: restore-safety-staged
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
      time: "2027-01-02T18:23:30Z"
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
      time: "2027-01-02T18:23:31Z"
    name: etcd
    namespace: restore-safety-staged
    uid: 5621f04a-b298-453a-b53c-6774b7186b0c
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
    clusterID: 5621f04ab298
    conditions:
    - lastTransitionTime: "2027-01-02T18:23:31Z"
      message: operator message
      observedGeneration: 1
      reason: Reconciled
      status: "False"
      type: Progressing
    readyMembers: 1
etcd-operator.cozystack.io/etcdmembers/restore-safety-staged/etcd-56210:
  apiVersion: etcd-operator.cozystack.io/v1alpha2
  kind: EtcdMember
  metadata:
    creationTimestamp: "2027-01-02T18:23:30Z"
    generation: 1
    labels:
      app.kubernetes.io/managed-by: etcd-operator
      etcd-operator.cozystack.io/cluster: etcd
    name: etcd-56210
    namespace: restore-safety-staged
    ownerReferences:
    - apiVersion: etcd-operator.cozystack.io/v1alpha2
      blockOwnerDeletion: true
      controller: true
      kind: EtcdCluster
      name: etcd
      uid: 5621f04a-b298-453a-b53c-6774b7186b0c
    uid: 3addc518-2e33-42a0-afe6-756379a0abe7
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
    - lastTransitionTime: "2027-01-02T18:23:31Z"
      message: ""
      reason: PodReady
      status: "True"
      type: Ready
    isVoter: true
    memberID: "1"
etcd-operator.cozystack.io/etcdsnapshots/restore-safety-staged/again-ecf77d74:
  apiVersion: etcd-operator.cozystack.io/v1alpha2
  kind: EtcdSnapshot
  metadata:
    annotations:
      cozy-etcd.io/cluster-id: 5621f04ab298
      cozy-etcd.io/cluster-spec: '{"additionalMetadata":{"labels":{"cozystack.io/service":"etcd"}},"options":{"quotaBackendBytes":1073741824,"snapshotCount":10000},"progressDeadlineSeconds":600,"replicas":1,"storage":{"medium":"","size":"1Gi"},"version":"3.6.11"}'
      cozy-etcd.io/cluster-uid: 5621f04a-b298-453a-b53c-6774b7186b0c
      cozy-etcd.io/control-planes: '[]'
      cozy-etcd.io/etcd-version: 3.6.11
      cozy-etcd.io/lineage: 5621f04a-b298-453a-b53c-6774b7186b0c
      cozy-etcd.io/parameters: "null"
      cozy-etcd.io/revision: "1000"
      cozy-etcd.io/safety-for: again
      cozy-etcd.io/strategy: s3
    creationTimestamp: "2027-01-02T18:23:34Z"
    generation: 1
    labels:
      cozy-etcd.io/driver: etcd-controller
      cozy-etcd.io/restorejob: again
    name: again-ecf77d74
    namespace: restore-safety-staged
    ownerReferences:
    - apiVersion: backups.cozystack.io/v1alpha1
      blockOwnerDeletion: true
      controller: true
      kind: RestoreJob
      name: again
      uid: ecf77d74-b1a2-4bb6-99d7-5378e480b515
    uid: d3aa8206-59bb-4cbf-b66f-2afae2bb1a6a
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
      uri: s3://b/p/again-ecf77d74.db
    conditions:
    - lastTransitionTime: "2027-01-02T18:23:34Z"
      message: operator message
      reason: SnapshotStored
      status: "True"
      type: Ready
    phase: Complete
helm.toolkit.fluxcd.io/helmreleases/restore-safety-staged/etcd:
  apiVersion: helm.toolkit.fluxcd.io/v2
  kind: HelmRelease
  metadata:
    creationTimestamp: "2027-01-02T18:23:30Z"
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
      time: "2027-01-02T18:23:30Z"
    name: etcd
    namespace: restore-safety-staged
    uid: c54550e6-ef8e-443c-9fab-6cdec4281ae9
  spec:
    chartRef:
      kind: OCIRepository
      name: etcd
    interval: 1m0s
  status:
    observedGeneration: -1
leases/restore-safety-staged/etcd-lock.cozy-etcd.io:
  apiVersion: coordination.k8s.io/v1
  kind: Lease
  metadata:
    annotations:
      cozy-etcd.io/application: etcd
    creationTimestamp: "2027-01-02T18:23:31Z"
    labels:
      app.kubernetes.io/managed-by: etcd-controller
      cozy-etcd.io/lock: application
    name: etcd-lock.cozy-etcd.io
    namespace: restore-safety-staged
    uid: bd05c5f5-894a-402c-8e59-13b3e42fcc0d
  spec:
    acquireTime: "2027-01-02T18:23:31.471537Z"
    holderIdentity: RestoreJob/again/ecf77d74-b1a2-4bb6-99d7-5378e480b515
    leaseTransitions: 1
persistentvolumeclaims/restore-safety-staged/data-etcd-56210:
  apiVersion: v1
  kind: PersistentVolumeClaim
  metadata:
    creationTimestamp: "2027-01-02T18:23:31Z"
    finalizers:
    - kubernetes.io/pvc-protection
    labels:
      app.kubernetes.io/managed-by: etcd-operator
      etcd-operator.cozystack.io/cluster: etcd
    name: data-etcd-56210
    namespace: restore-safety-staged
    ownerReferences:
    - apiVersion: etcd-operator.cozystack.io/v1alpha2
      blockOwnerDeletion: true
      controller: true
      kind: EtcdMember
      name: etcd-56210
      uid: 3addc518-2e33-42a0-afe6-756379a0abe7
    uid: 501dce07-fc5e-4c49-8809-572fee4baaa3
  spec:
    accessModes:
    - ReadWriteOnce
    resources:
      requests:
        storage: 1Gi
    volumeMode: Filesystem
  status:
    phase: Pending
pods/restore-safety-staged/etcd-56210:
  apiVersion: v1
  kind: Pod
  metadata:
    creationTimestamp: "2027-01-02T18:23:31Z"
    generation: 1
    labels:
      app.kubernetes.io/managed-by: etcd-operator
      etcd-operator.cozystack.io/cluster: etcd
    name: etcd-56210
    namespace: restore-safety-staged
    ownerReferences:
    - apiVersion: etcd-operator.cozystack.io/v1alpha2
      blockOwnerDeletion: true
      controller: true
      kind: EtcdMember
      name: etcd-56210
      uid: 3addc518-2e33-42a0-afe6-756379a0abe7
    uid: 757001a5-4893-4de6-8671-810d35e6d725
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
        name: kube-api-access-jmbqj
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
    - name: kube-api-access-jmbqj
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
secrets/cozy-etcd/restore-ecf77d74-b1a2-4bb6-99d7-5378e480b515:
  apiVersion: v1
  data:
    AWS_ACCESS_KEY_ID: YQ==
    AWS_SECRET_ACCESS_KEY: cA==
  kind: Secret
  metadata:
    annotations:
      cozy-etcd.io/restorejob: restore-safety-staged/again
    creationTimestamp: "2027-01-02T18:23:33Z"
    labels:
      cozy-etcd.io/namespace: restore-safety-staged
    name: restore-ecf77d74-b1a2-4bb6-99d7-5378e480b515
    namespace: cozy-etcd
    ownerReferences:
    - apiVersion: v1
      kind: ConfigMap
      name: restore-ecf77d74-b1a2-4bb6-99d7-5378e480b515
      uid: d697216d-1a89-479e-9401-9559660182fc
    uid: a8dfa98e-d7b3-4d0d-9f71-e051d4e45b0f
  type: Opaque
secrets/restore-safety-staged/creds:
  apiVersion: v1
  data:
    AWS_ACCESS_KEY_ID: YQ==
    AWS_SECRET_ACCESS_KEY: cA==
  kind: Secret
  metadata:
    creationTimestamp: "2027-01-02T18:23:30Z"
    name: creds
    namespace: restore-safety-staged
    uid: e5b448f1-eb49-4175-8978-2d4be104b8d7
  type: Opaque
