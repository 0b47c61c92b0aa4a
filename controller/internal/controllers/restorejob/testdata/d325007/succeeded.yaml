backups.cozystack.io/backups/restore-succeeded/again:
  apiVersion: backups.cozystack.io/v1alpha1
  kind: Backup
  metadata:
    creationTimestamp: "2026-12-21T23:52:56Z"
    generation: 1
    labels:
      cozy-etcd.io/restorejob: again
    name: again
    namespace: restore-succeeded
    uid: 029b14e8-9682-464f-90c3-a86745453aaf
  spec:
    applicationRef:
      apiGroup: apps.cozystack.io
      kind: Etcd
      name: etcd
    driverMetadata:
      cozy-etcd.io/cluster-id: 77b756854775
      cozy-etcd.io/cluster-spec: '{"additionalMetadata":{"labels":{"cozystack.io/service":"etcd"}},"options":{"quotaBackendBytes":1073741824,"snapshotCount":10000},"progressDeadlineSeconds":600,"replicas":1,"storage":{"medium":"","size":"1Gi"},"version":"3.6.11"}'
      cozy-etcd.io/cluster-uid: 77b75685-4775-4dbf-8da8-7bee29856284
      etcd.aenix.io/backup-name: again-277832f0
      etcd.aenix.io/bucket: backups
      etcd.aenix.io/credentials-secret-name: creds
      etcd.aenix.io/endpoint: http://s3:9000
      etcd.aenix.io/force-path-style: "true"
      etcd.aenix.io/key: p/
      etcd.aenix.io/region: r
    strategyRef:
      apiGroup: strategy.backups.cozystack.io
      kind: Etcd
      name: s3
    takenAt: "2026-12-21T23:52:55Z"
  status:
    artifact:
      checksum: sha256:5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a
      sizeBytes: 20512
      uri: s3://backups/p/again-277832f0.db
    conditions:
    - lastTransitionTime: "2026-12-21T23:52:56Z"
      message: s3://backups/p/again-277832f0.db, 20512 bytes, sha256:5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a
      reason: SnapshotStored
      status: "True"
      type: Ready
    phase: Ready
    underlyingResources:
      apiVersion: backups.cozystack.io/v1alpha1
      destination:
        s3:
          bucket: backups
          credentialsSecretRef:
            name: creds
          endpoint: http://s3:9000
          forcePathStyle: true
          key: p/
          region: r
      kind: EtcdBackupSnapshot
backups.cozystack.io/backups/restore-succeeded/good:
  apiVersion: backups.cozystack.io/v1alpha1
  kind: Backup
  metadata:
    creationTimestamp: "2026-12-21T23:52:54Z"
    generation: 1
    name: good
    namespace: restore-succeeded
    uid: 6089289b-12e2-4fe3-8efc-d28f5469253c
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
    takenAt: "2026-12-21T23:52:54Z"
  status:
    artifact:
      sizeBytes: 1
      uri: s3://b/p/x.db
    phase: Ready
backups.cozystack.io/restorejobs/restore-succeeded/again:
  apiVersion: backups.cozystack.io/v1alpha1
  kind: RestoreJob
  metadata:
    annotations:
      cozy-etcd.io/run-as-uid: 277832f0-4d47-44cd-b78d-253fc21dcec3
    creationTimestamp: "2026-12-21T23:52:54Z"
    generation: 1
    name: again
    namespace: restore-succeeded
    uid: 277832f0-4d47-44cd-b78d-253fc21dcec3
  spec:
    backupRef:
      name: good
    options:
      restoreTimeoutSeconds: 900
  status:
    completedAt: "2026-12-21T23:52:58Z"
    conditions:
    - lastTransitionTime: "2026-12-21T23:52:58Z"
      message: all 1 members of cluster 135cc4f3e973 hold the same data at revision
        1001000
      observedGeneration: 1
      reason: Succeeded
      status: "True"
      type: Ready
    - lastTransitionTime: "2026-12-21T23:52:55Z"
      message: sha256 bf05702657f1ea8ae2e410cf55106683bab9cb64155b731e0924e1872f97d31b
        of the spec from LiveCluster, in record restore-277832f0-4d47-44cd-b78d-253fc21dcec3
      observedGeneration: 1
      reason: Captured
      status: "True"
      type: Captured
    - lastTransitionTime: "2026-12-21T23:52:55Z"
      message: 2 keys vanish and 0 appear; see ConfigMap again-report
      observedGeneration: 1
      reason: Reported
      status: "True"
      type: Reported
    - lastTransitionTime: "2026-12-21T23:52:57Z"
      message: Backup "again" holds the state before the restore
      observedGeneration: 1
      reason: SafetySnapshotStored
      status: "True"
      type: SafetyCopied
    - lastTransitionTime: "2026-12-21T23:52:58Z"
      message: HelmRelease "etcd" is not suspended
      observedGeneration: 1
      reason: Resumed
      status: "False"
      type: Suspended
    - lastTransitionTime: "2026-12-21T23:52:58Z"
      message: anybody can create the EtcdCluster
      observedGeneration: 1
      reason: FenceLifted
      status: "False"
      type: Fenced
    - lastTransitionTime: "2026-12-21T23:52:57Z"
      message: nothing is left of the former cluster 77b75685-4775-4dbf-8da8-7bee29856284
      observedGeneration: 1
      reason: FormerClusterGone
      status: "True"
      type: Deleted
    - lastTransitionTime: "2026-12-21T23:52:58Z"
      message: all 1 members of cluster 135cc4f3e973 hold the same data at revision
        1001000
      observedGeneration: 1
      reason: AllMembersAgree
      status: "True"
      type: Whole
    - lastTransitionTime: "2026-12-21T23:52:58Z"
      message: a member of cluster 135cc4f3e973 answers at revision 1001000 or above
      observedGeneration: 1
      reason: RestoredRevisionServed
      status: "True"
      type: Serving
    message: all 1 members of cluster 135cc4f3e973 hold the same data at revision
      1001000
    phase: Succeeded
    startedAt: "2026-12-21T23:52:55Z"
configmaps/restore-succeeded/again-report:
  apiVersion: v1
  data:
    report.json: |
      {
        "formatVersion": 1,
        "namespace": "restore-succeeded",
        "restoreJob": "again",
        "application": "etcd",
        "backup": "good",
        "dryRun": false,
        "writtenAt": "2026-12-21T23:52:55Z",
        "snapshot": {
          "takenAt": "2026-12-21T23:52:54Z",
          "etcdVersion": "3.6",
          "revision": 900,
          "keys": 7,
          "bytes": 0,
          "objectBytes": 20512
        },
        "live": {
          "member": "etcd-77b70",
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
      Restore of restore-succeeded/etcd from Backup good (RestoreJob again), written 2026-12-21 23:52:55 UTC
      Snapshot:  taken 2026-12-21 23:52:54 UTC, etcd 3.6, revision 900, 7 keys, 0 bytes in them, 20512 bytes in S3
      Live:      member etcd-77b70 is at revision 1000 with 2 keys
      Distance:  100 revisions
      Vanish:    2 keys
                 2 /registry/pods
      Appear:    0 keys
      Control planes: none, as no DataStore points here
      Fit:       yes: 20480 bytes in use, a quota of 1073741824, a volume of 1073741824; etcd 3.6 onto 3.6.11; auth false and false
      Downtime:  unknown, as no restore of this application has been measured
  kind: ConfigMap
  metadata:
    creationTimestamp: "2026-12-21T23:52:55Z"
    name: again-report
    namespace: restore-succeeded
    ownerReferences:
    - apiVersion: backups.cozystack.io/v1alpha1
      blockOwnerDeletion: true
      controller: true
      kind: RestoreJob
      name: again
      uid: 277832f0-4d47-44cd-b78d-253fc21dcec3
    uid: 3f394e23-09c2-4bab-9d98-831ca1b4468e
etcd-operator.cozystack.io/etcdclusters/restore-succeeded/etcd:
  apiVersion: etcd-operator.cozystack.io/v1alpha2
  kind: EtcdCluster
  metadata:
    annotations:
      cozy-etcd.io/restored-by: 277832f0-4d47-44cd-b78d-253fc21dcec3
      meta.helm.sh/release-name: etcd
      meta.helm.sh/release-namespace: restore-succeeded
    creationTimestamp: "2026-12-21T23:52:57Z"
    generation: 2
    labels:
      app.kubernetes.io/managed-by: Helm
      helm.toolkit.fluxcd.io/name: etcd
      helm.toolkit.fluxcd.io/namespace: restore-succeeded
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
      time: "2026-12-21T23:52:54Z"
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
      manager: cozy-etcd-restore
      operation: Update
      time: "2026-12-21T23:52:58Z"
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
      time: "2026-12-21T23:52:58Z"
    name: etcd
    namespace: restore-succeeded
    uid: 135cc4f3-e973-444f-9d0f-dc640772efdb
  spec:
    additionalMetadata:
      labels:
        cozystack.io/service: etcd
    bootstrap:
      restore:
        source:
          s3:
            bucket: backups
            credentialsSecretRef:
              name: creds
            endpoint: http://s3:9000
            forcePathStyle: true
            key: p/x.prepared-277832f0-4d47-44cd-b78d-253fc21dcec3.db
            region: r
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
    clusterID: 135cc4f3e973
    conditions:
    - lastTransitionTime: "2026-12-21T23:52:58Z"
      message: says the operator
      observedGeneration: 1
      reason: Reconciled
      status: "False"
      type: Progressing
    readyMembers: 1
etcd-operator.cozystack.io/etcdmembers/restore-succeeded/etcd-135c0:
  apiVersion: etcd-operator.cozystack.io/v1alpha2
  kind: EtcdMember
  metadata:
    creationTimestamp: "2026-12-21T23:52:58Z"
    generation: 1
    labels:
      app.kubernetes.io/managed-by: etcd-operator
      etcd-operator.cozystack.io/cluster: etcd
    name: etcd-135c0
    namespace: restore-succeeded
    ownerReferences:
    - apiVersion: etcd-operator.cozystack.io/v1alpha2
      blockOwnerDeletion: true
      controller: true
      kind: EtcdCluster
      name: etcd
      uid: 135cc4f3-e973-444f-9d0f-dc640772efdb
    uid: 6fd17f4b-445b-49a5-8686-1ba769a2b8b6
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
    - lastTransitionTime: "2026-12-21T23:52:58Z"
      message: ""
      reason: PodReady
      status: "True"
      type: Ready
    isVoter: true
    memberID: "1"
etcd-operator.cozystack.io/etcdsnapshots/restore-succeeded/again-277832f0:
  apiVersion: etcd-operator.cozystack.io/v1alpha2
  kind: EtcdSnapshot
  metadata:
    annotations:
      cozy-etcd.io/cluster-id: 77b756854775
      cozy-etcd.io/cluster-spec: '{"additionalMetadata":{"labels":{"cozystack.io/service":"etcd"}},"options":{"quotaBackendBytes":1073741824,"snapshotCount":10000},"progressDeadlineSeconds":600,"replicas":1,"storage":{"medium":"","size":"1Gi"},"version":"3.6.11"}'
      cozy-etcd.io/cluster-uid: 77b75685-4775-4dbf-8da8-7bee29856284
      cozy-etcd.io/parameters: "null"
      cozy-etcd.io/strategy: s3
    creationTimestamp: "2026-12-21T23:52:55Z"
    generation: 1
    labels:
      cozy-etcd.io/restorejob: again
    name: again-277832f0
    namespace: restore-succeeded
    ownerReferences:
    - apiVersion: backups.cozystack.io/v1alpha1
      blockOwnerDeletion: true
      controller: true
      kind: RestoreJob
      name: again
      uid: 277832f0-4d47-44cd-b78d-253fc21dcec3
    uid: 1c5ca6b9-04f7-449c-9f15-17b87e4fce15
  spec:
    clusterRef:
      name: etcd
    destination:
      s3:
        bucket: backups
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
      uri: s3://backups/p/again-277832f0.db
    conditions:
    - lastTransitionTime: "2026-12-21T23:52:56Z"
      message: says the operator
      reason: SnapshotStored
      status: "True"
      type: Ready
    phase: Complete
helm.toolkit.fluxcd.io/helmreleases/restore-succeeded/etcd:
  apiVersion: helm.toolkit.fluxcd.io/v2
  kind: HelmRelease
  metadata:
    creationTimestamp: "2026-12-21T23:52:54Z"
    finalizers:
    - tests/helm
    generation: 3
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
      time: "2026-12-21T23:52:54Z"
    name: etcd
    namespace: restore-succeeded
    uid: 4131e5f1-c312-4d61-acb4-d954a21c5df3
  spec:
    chartRef:
      kind: OCIRepository
      name: etcd
    interval: 1m0s
  status:
    observedGeneration: -1
leases/restore-succeeded/etcd-lock.cozy-etcd.io:
  apiVersion: coordination.k8s.io/v1
  kind: Lease
  metadata:
    annotations:
      cozy-etcd.io/application: etcd
      cozy-etcd.io/high-water-revision: "1001000"
    creationTimestamp: "2026-12-21T23:52:55Z"
    labels:
      app.kubernetes.io/managed-by: etcd-controller
      cozy-etcd.io/lock: application
    name: etcd-lock.cozy-etcd.io
    namespace: restore-succeeded
    uid: f37bbe6d-9f1c-4ceb-b2fe-d93434dcb15d
  spec:
    leaseTransitions: 1
    renewTime: "2026-12-21T23:52:57.039289Z"
persistentvolumeclaims/restore-succeeded/data-etcd-135c0:
  apiVersion: v1
  kind: PersistentVolumeClaim
  metadata:
    creationTimestamp: "2026-12-21T23:52:58Z"
    finalizers:
    - kubernetes.io/pvc-protection
    labels:
      app.kubernetes.io/managed-by: etcd-operator
      etcd-operator.cozystack.io/cluster: etcd
    name: data-etcd-135c0
    namespace: restore-succeeded
    ownerReferences:
    - apiVersion: etcd-operator.cozystack.io/v1alpha2
      blockOwnerDeletion: true
      controller: true
      kind: EtcdMember
      name: etcd-135c0
      uid: 6fd17f4b-445b-49a5-8686-1ba769a2b8b6
    uid: 5590dd57-0d00-4cb4-8cce-fc8e845b536f
  spec:
    accessModes:
    - ReadWriteOnce
    resources:
      requests:
        storage: 1Gi
    volumeMode: Filesystem
  status:
    phase: Pending
pods/restore-succeeded/etcd-135c0:
  apiVersion: v1
  kind: Pod
  metadata:
    creationTimestamp: "2026-12-21T23:52:58Z"
    generation: 1
    labels:
      app.kubernetes.io/managed-by: etcd-operator
      etcd-operator.cozystack.io/cluster: etcd
    name: etcd-135c0
    namespace: restore-succeeded
    ownerReferences:
    - apiVersion: etcd-operator.cozystack.io/v1alpha2
      blockOwnerDeletion: true
      controller: true
      kind: EtcdMember
      name: etcd-135c0
      uid: 6fd17f4b-445b-49a5-8686-1ba769a2b8b6
    uid: 64049db3-48df-449e-80d9-163727db155f
  spec:
    containers:
    - image: etcd
      name: etcd
      resources: {}
secrets/restore-succeeded/creds:
  apiVersion: v1
  data:
    AWS_ACCESS_KEY_ID: YQ==
    AWS_SECRET_ACCESS_KEY: cA==
  kind: Secret
  metadata:
    creationTimestamp: "2026-12-21T23:52:54Z"
    name: creds
    namespace: restore-succeeded
    uid: 2c67f174-896a-4c22-b020-443b083c9d7f
  type: Opaque
