backups.cozystack.io/backups/restore-captured/good:
  apiVersion: backups.cozystack.io/v1alpha1
  kind: Backup
  metadata:
    creationTimestamp: "2026-12-21T23:35:09Z"
    generation: 1
    name: good
    namespace: restore-captured
    uid: 8b552337-54c9-469e-a7f3-b9760014509b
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
backups.cozystack.io/restorejobs/restore-captured/again:
  apiVersion: backups.cozystack.io/v1alpha1
  kind: RestoreJob
  metadata:
    annotations:
      cozy-etcd.io/run-as-uid: ba5c9fbe-b7aa-47e6-8f4c-d54a89674e0d
    creationTimestamp: "2026-12-21T23:35:09Z"
    finalizers:
    - cozy-etcd.io/restore
    generation: 1
    name: again
    namespace: restore-captured
    uid: ba5c9fbe-b7aa-47e6-8f4c-d54a89674e0d
  spec:
    backupRef:
      name: good
    options:
      restoreTimeoutSeconds: 900
  status:
    conditions:
    - lastTransitionTime: "2026-12-21T23:35:11Z"
      message: 'the restore has started; the cluster''s spec comes from: LiveCluster'
      observedGeneration: 1
      reason: Progressing
      status: "False"
      type: Ready
    - lastTransitionTime: "2026-12-21T23:35:11Z"
      message: 'the restore has started; the cluster''s spec comes from: LiveCluster'
      observedGeneration: 1
      reason: Progressing
      status: "True"
      type: Reconciling
    message: 'the restore has started; the cluster''s spec comes from: LiveCluster'
    phase: Running
    startedAt: "2026-12-21T23:35:11Z"
configmaps/cozy-etcd/restore-ba5c9fbe-b7aa-47e6-8f4c-d54a89674e0d:
  apiVersion: v1
  binaryData:
    cluster.json.gz: H4sIAAAAAAAA/7STy27bPBCF32XWlCLK+ZO/3DVJb4usmmaRoouxOI4JUyRLjoI6ht69oORr6jhAgS4lHs7M+XhmBRjMPcVkvAMFxI0ufKCI7GPZ+OdlYmwWpfFnTxJtmGMNAhbGaVDwgRt9bbvEFEFAS4waGUGtAJ3zjGy8S/kzH5Vzsm2Z5meRLGGiwmFL647r20clKWCTdZES+0hFg4G7SBp6ARanZIcOGEK56KYUHTGlPG6LDh9JF9MlKPhMtgUBQ3323i4MlzPb/Wp0lh5OckJ0apZ1v4+GrE6gvv8V2Nlw+24Zcpex1L3c/r+X2epM7ZOeqResx+NXaK96cUqw9rfqB9mO7kyd5juWPUn3Tcmu96BMgZp1a61Ndof29sD3/ngHPBPFJ7Nfy4c9Oj87z3iFzYKcvloypc1syWFIc8/XvnO8hRApWNPgTsU+4iONtZJ53uF62rz12HbkE0ENgSoa7zh6a4dVGXMwBuN9CHYJAtgMIayr+qKQdVHLu3qiJv+p6t0D9OIfpikxcjfAKTcmm3Gpv9xsf3g3PsKWQyTUy1tqpxTTn5YP5nth+FvQyAQCUjeNlHwXh51aj/E6CFk9QP9DwOG2vrWWmxwdT9EuQ8cTNHbJ3vYydCRBsrqcXJ7L/+tzAS9yJKuqqnoBIfrHSCndEGprHH2lDDWBuqgqAbuYSQF7GWtJm64FBZnXkDaQn0w2to0bTMqLUkro+98BAAD//5FnHZ3MBQAA
  data:
    record.json: |-
      {
        "formatVersion": 1,
        "job": {
          "namespace": "restore-captured",
          "name": "again",
          "uid": "ba5c9fbe-b7aa-47e6-8f4c-d54a89674e0d"
        },
        "application": "etcd",
        "createdAt": "2026-12-21T23:35:11Z",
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
        "strategy": "s3",
        "ran": {
          "version": "3.6.11"
        },
        "timeoutSeconds": 900,
        "specFrom": "LiveCluster",
        "sha256": "c218eb96e93d30a78fcae31a868a3e3c42d778aa966c2a482d8747f1d3f2143f",
        "oldUID": "4d1b2b57-0816-487e-959e-4025bba6464f",
        "oldClusterID": "4d1b2b570816"
      }
  kind: ConfigMap
  metadata:
    annotations:
      cozy-etcd.io/application: restore-captured/etcd
      cozy-etcd.io/restorejob: restore-captured/again
    creationTimestamp: "2026-12-21T23:35:11Z"
    labels:
      cozy-etcd.io/namespace: restore-captured
      cozy-etcd.io/record: restore
    name: restore-ba5c9fbe-b7aa-47e6-8f4c-d54a89674e0d
    namespace: cozy-etcd
    uid: c60acaa4-5f4f-420f-bf70-0c6864e568cd
etcd-operator.cozystack.io/etcdclusters/restore-captured/etcd:
  apiVersion: etcd-operator.cozystack.io/v1alpha2
  kind: EtcdCluster
  metadata:
    annotations:
      meta.helm.sh/release-name: etcd
      meta.helm.sh/release-namespace: restore-captured
    creationTimestamp: "2026-12-21T23:35:09Z"
    generation: 1
    labels:
      app.kubernetes.io/managed-by: Helm
      helm.toolkit.fluxcd.io/name: etcd
      helm.toolkit.fluxcd.io/namespace: restore-captured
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
      time: "2026-12-21T23:35:10Z"
    name: etcd
    namespace: restore-captured
    uid: 4d1b2b57-0816-487e-959e-4025bba6464f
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
    clusterID: 4d1b2b570816
    conditions:
    - lastTransitionTime: "2026-12-21T23:35:10Z"
      message: says the operator
      observedGeneration: 1
      reason: Reconciled
      status: "False"
      type: Progressing
    readyMembers: 1
etcd-operator.cozystack.io/etcdmembers/restore-captured/etcd-4d1b0:
  apiVersion: etcd-operator.cozystack.io/v1alpha2
  kind: EtcdMember
  metadata:
    creationTimestamp: "2026-12-21T23:35:09Z"
    generation: 1
    labels:
      app.kubernetes.io/managed-by: etcd-operator
      etcd-operator.cozystack.io/cluster: etcd
    name: etcd-4d1b0
    namespace: restore-captured
    ownerReferences:
    - apiVersion: etcd-operator.cozystack.io/v1alpha2
      blockOwnerDeletion: true
      controller: true
      kind: EtcdCluster
      name: etcd
      uid: 4d1b2b57-0816-487e-959e-4025bba6464f
    uid: 5e9c40e3-f728-408a-aa1c-fe8b94232948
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
    - lastTransitionTime: "2026-12-21T23:35:10Z"
      message: ""
      reason: PodReady
      status: "True"
      type: Ready
    isVoter: true
    memberID: "1"
helm.toolkit.fluxcd.io/helmreleases/restore-captured/etcd:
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
    namespace: restore-captured
    uid: a9c3837f-d541-44e4-8ddd-3c8f970cce6b
  spec:
    chartRef:
      kind: OCIRepository
      name: etcd
    interval: 1m0s
  status:
    observedGeneration: -1
leases/restore-captured/etcd-lock.cozy-etcd.io:
  apiVersion: coordination.k8s.io/v1
  kind: Lease
  metadata:
    annotations:
      cozy-etcd.io/application: etcd
    creationTimestamp: "2026-12-21T23:35:10Z"
    labels:
      app.kubernetes.io/managed-by: etcd-controller
      cozy-etcd.io/lock: application
    name: etcd-lock.cozy-etcd.io
    namespace: restore-captured
    uid: bf48a0a7-d71c-49d1-a476-569044626d85
  spec:
    acquireTime: "2026-12-21T23:35:10.978284Z"
    holderIdentity: RestoreJob/again/ba5c9fbe-b7aa-47e6-8f4c-d54a89674e0d
    leaseTransitions: 1
persistentvolumeclaims/restore-captured/data-etcd-4d1b0:
  apiVersion: v1
  kind: PersistentVolumeClaim
  metadata:
    creationTimestamp: "2026-12-21T23:35:09Z"
    finalizers:
    - kubernetes.io/pvc-protection
    labels:
      app.kubernetes.io/managed-by: etcd-operator
      etcd-operator.cozystack.io/cluster: etcd
    name: data-etcd-4d1b0
    namespace: restore-captured
    ownerReferences:
    - apiVersion: etcd-operator.cozystack.io/v1alpha2
      blockOwnerDeletion: true
      controller: true
      kind: EtcdMember
      name: etcd-4d1b0
      uid: 5e9c40e3-f728-408a-aa1c-fe8b94232948
    uid: e6f99fcc-a298-4943-937b-c59164ae7749
  spec:
    accessModes:
    - ReadWriteOnce
    resources:
      requests:
        storage: 1Gi
    volumeMode: Filesystem
  status:
    phase: Pending
pods/restore-captured/etcd-4d1b0:
  apiVersion: v1
  kind: Pod
  metadata:
    creationTimestamp: "2026-12-21T23:35:09Z"
    generation: 1
    labels:
      app.kubernetes.io/managed-by: etcd-operator
      etcd-operator.cozystack.io/cluster: etcd
    name: etcd-4d1b0
    namespace: restore-captured
    ownerReferences:
    - apiVersion: etcd-operator.cozystack.io/v1alpha2
      blockOwnerDeletion: true
      controller: true
      kind: EtcdMember
      name: etcd-4d1b0
      uid: 5e9c40e3-f728-408a-aa1c-fe8b94232948
    uid: a784fc98-9674-452f-a522-f5a968765467
  spec:
    containers:
    - image: etcd
      name: etcd
      resources: {}
secrets/restore-captured/creds:
  apiVersion: v1
  data:
    AWS_ACCESS_KEY_ID: YQ==
    AWS_SECRET_ACCESS_KEY: cA==
  kind: Secret
  metadata:
    creationTimestamp: "2026-12-21T23:35:09Z"
    name: creds
    namespace: restore-captured
    uid: 98216357-3d06-408d-a4fe-0062b4b7eac4
  type: Opaque
