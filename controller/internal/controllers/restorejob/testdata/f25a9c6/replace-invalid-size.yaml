backups.cozystack.io/backups/restore-replace-invalid-size/good:
  apiVersion: backups.cozystack.io/v1alpha1
  kind: Backup
  metadata:
    creationTimestamp: "2026-12-25T21:14:17Z"
    generation: 1
    name: good
    namespace: restore-replace-invalid-size
    uid: abac3806-3988-4b4c-8a0c-63d4ab1932aa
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
    takenAt: "2026-12-25T21:14:17Z"
  status:
    artifact:
      sizeBytes: 1
      uri: s3://b/p/x.db
    phase: Ready
backups.cozystack.io/restorejobs/restore-replace-invalid-size/again:
  apiVersion: backups.cozystack.io/v1alpha1
  kind: RestoreJob
  metadata:
    annotations:
      cozy-etcd.io/run-as-uid: 57578a2f-456a-42de-aa03-9e8931d984a1
    creationTimestamp: "2026-12-25T21:14:18Z"
    finalizers:
    - cozy-etcd.io/restore
    generation: 2
    labels:
      cozy-etcd.io/driver: etcd-controller
    name: again
    namespace: restore-replace-invalid-size
    uid: 57578a2f-456a-42de-aa03-9e8931d984a1
  spec:
    backupRef:
      name: good
    options:
      storageSize: 2GB
  status:
    conditions:
    - lastTransitionTime: "2026-12-25T21:14:34Z"
      message: fetching and verifying the artifact; restores of all tenants do this
        one at a time
      observedGeneration: 2
      reason: Proving
      status: "False"
      type: Ready
    - lastTransitionTime: "2026-12-25T21:14:34Z"
      message: fetching and verifying the artifact; restores of all tenants do this
        one at a time
      observedGeneration: 2
      reason: Proving
      status: "True"
      type: Reconciling
    - lastTransitionTime: "2026-12-25T21:14:43Z"
      message: sha256 73c6d4149fa8d5bf3e0cc5ac91d3af90db93df9315005a192c64128e725dc88f
        of the spec from LiveCluster, in record restore-57578a2f-456a-42de-aa03-9e8931d984a1
      observedGeneration: 2
      reason: Captured
      status: "True"
      type: Captured
    message: fetching and verifying the artifact; restores of all tenants do this
      one at a time
    phase: Running
    startedAt: "2026-12-25T21:14:34Z"
configmaps/cozy-etcd/restore-57578a2f-456a-42de-aa03-9e8931d984a1:
  apiVersion: v1
  binaryData:
    cluster.json.gz: H4sIAAAAAAAA/7STS2/bMBCE/8ueKUVU3CTgrUn6OuTUNIcUPazFdUyYIlmSMuoY+u8FKT/k1HEfQI+SRpyd2Y9rQKceyAdlDQig2MjCOvIYrS8b+7wKEZtFqezZkqN2c6yBwUIZCQLexUbe6C5E8sCgpYgSI4JYAxpjI0ZlTUiP6VM5J92WYX7mSRMGKgy2tHHc/H1UEhw2SecpROup8OQ0NlQos0StZBHUM0HPQOOUdHZD58pFNyVvKFJIo7do8IlkMV2BgI+kW2CQvaK1eqFiOdPdj0Ym6eFUJ0R/OtfG+70iLQOIr/9U+Cz/fb9yyXE46oHv3j/wFHsmxhuYiRc7GD6/soV1z04JNlnXfZbtm56J010Px55s+reSvXdWBkfNxlpKldKhvjvIPR7voM9AfqnGZ1k3aud7ZyNeY7MgI69XkcJ2tmDQhbmNN7YzcVdCWrdqcK+K1uMTDWfl3W+Vy+2uB9uhHw8iw1U01kRvtc5XaOBgAOOtc3oFDKLKQNZVfVHwuqjf3Ndc8IngV4/Qs/9IU4gYu1xOuQ3ZDJf90+3uhTXDEnY9eEK5uqN2Sj78GvlgvheBvziJkYBB6Kaegu18vl+bMV4vop48Qv+NweHN/ZsrumXqOFF7no7TNDimnCOejtDEq8vzywm/qicMXjDFq6qqegbO2ydPIdwSSq0MfaZUcABxUVUM9shxBiPeWpKqa0FA6i6TB/yDSsF26MF5eVFyDn3/MwAA//+Rt4eE8AUAAA==
  data:
    record.json: |-
      {
        "formatVersion": 1,
        "job": {
          "namespace": "restore-replace-invalid-size",
          "name": "again",
          "uid": "57578a2f-456a-42de-aa03-9e8931d984a1"
        },
        "application": "etcd",
        "createdAt": "2026-12-25T21:14:38Z",
        "timeoutSeconds": 1800,
        "storageSize": "2GB",
        "backupUID": "abac3806-3988-4b4c-8a0c-63d4ab1932aa",
        "source": {
          "endpoint": "http://s3:9000",
          "bucket": "b",
          "key": "p/x.db",
          "region": "r",
          "forcePathStyle": true,
          "credentialsSecretName": "creds"
        },
        "revision": 900,
        "takenAt": "2026-12-25T21:14:17Z",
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
        "findings": {
          "databaseBytes": 0,
          "liveMember": "etcd-1f170",
          "liveRevision": 1000,
          "vanish": {
            "keys": 0
          },
          "appear": {
            "keys": 0
          }
        },
        "strategy": "s3",
        "ran": {
          "version": "3.6.11"
        },
        "specFrom": "LiveCluster",
        "sha256": "73c6d4149fa8d5bf3e0cc5ac91d3af90db93df9315005a192c64128e725dc88f",
        "oldUID": "1f172fb9-665f-4400-af7d-a89f90d3a848",
        "oldClusterID": "1f172fb9665f"
      }
  kind: ConfigMap
  metadata:
    annotations:
      cozy-etcd.io/application: restore-replace-invalid-size/etcd
      cozy-etcd.io/restorejob: restore-replace-invalid-size/again
    creationTimestamp: "2026-12-25T21:14:39Z"
    labels:
      cozy-etcd.io/namespace: restore-replace-invalid-size
      cozy-etcd.io/record: restore
    name: restore-57578a2f-456a-42de-aa03-9e8931d984a1
    namespace: cozy-etcd
    uid: 6c2ccf0a-9f14-4b09-aa93-9550fab1cc9e
etcd-operator.cozystack.io/etcdclusters/restore-replace-invalid-size/etcd:
  apiVersion: etcd-operator.cozystack.io/v1alpha2
  kind: EtcdCluster
  metadata:
    annotations:
      meta.helm.sh/release-name: etcd
      meta.helm.sh/release-namespace: restore-replace-invalid-size
    creationTimestamp: "2026-12-25T21:14:18Z"
    generation: 1
    labels:
      app.kubernetes.io/managed-by: Helm
      helm.toolkit.fluxcd.io/name: etcd
      helm.toolkit.fluxcd.io/namespace: restore-replace-invalid-size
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
    namespace: restore-replace-invalid-size
    uid: 1f172fb9-665f-4400-af7d-a89f90d3a848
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
    clusterID: 1f172fb9665f
    conditions:
    - lastTransitionTime: "2026-12-25T21:14:24Z"
      message: says the operator
      observedGeneration: 1
      reason: Reconciled
      status: "False"
      type: Progressing
    readyMembers: 1
etcd-operator.cozystack.io/etcdmembers/restore-replace-invalid-size/etcd-1f170:
  apiVersion: etcd-operator.cozystack.io/v1alpha2
  kind: EtcdMember
  metadata:
    creationTimestamp: "2026-12-25T21:14:20Z"
    generation: 1
    labels:
      app.kubernetes.io/managed-by: etcd-operator
      etcd-operator.cozystack.io/cluster: etcd
    name: etcd-1f170
    namespace: restore-replace-invalid-size
    ownerReferences:
    - apiVersion: etcd-operator.cozystack.io/v1alpha2
      blockOwnerDeletion: true
      controller: true
      kind: EtcdCluster
      name: etcd
      uid: 1f172fb9-665f-4400-af7d-a89f90d3a848
    uid: ed379373-e0e2-492f-a7b0-270d73412b75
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
helm.toolkit.fluxcd.io/helmreleases/restore-replace-invalid-size/etcd:
  apiVersion: helm.toolkit.fluxcd.io/v2
  kind: HelmRelease
  metadata:
    creationTimestamp: "2026-12-25T21:14:17Z"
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
      manager: old.test
      operation: Update
      time: "2026-12-25T21:14:17Z"
    name: etcd
    namespace: restore-replace-invalid-size
    uid: 56ea2872-0fb9-436f-94ad-9e20a6a82644
  spec:
    chartRef:
      kind: OCIRepository
      name: etcd
    interval: 1m0s
  status:
    observedGeneration: -1
leases/restore-replace-invalid-size/etcd-lock.cozy-etcd.io:
  apiVersion: coordination.k8s.io/v1
  kind: Lease
  metadata:
    annotations:
      cozy-etcd.io/application: etcd
    creationTimestamp: "2026-12-25T21:14:31Z"
    labels:
      app.kubernetes.io/managed-by: etcd-controller
      cozy-etcd.io/lock: application
    name: etcd-lock.cozy-etcd.io
    namespace: restore-replace-invalid-size
    uid: d68c0ce6-3758-4e67-8f2f-dd263de15a83
  spec:
    acquireTime: "2026-12-25T21:14:31.638124Z"
    holderIdentity: RestoreJob/again/57578a2f-456a-42de-aa03-9e8931d984a1
    leaseTransitions: 1
persistentvolumeclaims/restore-replace-invalid-size/data-etcd-1f170:
  apiVersion: v1
  kind: PersistentVolumeClaim
  metadata:
    creationTimestamp: "2026-12-25T21:14:20Z"
    finalizers:
    - kubernetes.io/pvc-protection
    labels:
      app.kubernetes.io/managed-by: etcd-operator
      etcd-operator.cozystack.io/cluster: etcd
    name: data-etcd-1f170
    namespace: restore-replace-invalid-size
    ownerReferences:
    - apiVersion: etcd-operator.cozystack.io/v1alpha2
      blockOwnerDeletion: true
      controller: true
      kind: EtcdMember
      name: etcd-1f170
      uid: ed379373-e0e2-492f-a7b0-270d73412b75
    uid: 4c08b949-a240-4ac3-b0a6-9217f0b1a625
  spec:
    accessModes:
    - ReadWriteOnce
    resources:
      requests:
        storage: 1Gi
    volumeMode: Filesystem
  status:
    phase: Pending
pods/restore-replace-invalid-size/etcd-1f170:
  apiVersion: v1
  kind: Pod
  metadata:
    creationTimestamp: "2026-12-25T21:14:21Z"
    generation: 1
    labels:
      app.kubernetes.io/managed-by: etcd-operator
      etcd-operator.cozystack.io/cluster: etcd
    name: etcd-1f170
    namespace: restore-replace-invalid-size
    ownerReferences:
    - apiVersion: etcd-operator.cozystack.io/v1alpha2
      blockOwnerDeletion: true
      controller: true
      kind: EtcdMember
      name: etcd-1f170
      uid: ed379373-e0e2-492f-a7b0-270d73412b75
    uid: 2eeeedb4-997c-46e7-be1f-0c35979ec61b
  spec:
    containers:
    - image: etcd
      name: etcd
  status:
    phase: Pending
    qosClass: BestEffort
secrets/restore-replace-invalid-size/creds:
  apiVersion: v1
  data:
    AWS_ACCESS_KEY_ID: YQ==
    AWS_SECRET_ACCESS_KEY: cA==
  kind: Secret
  metadata:
    creationTimestamp: "2026-12-25T21:14:18Z"
    name: creds
    namespace: restore-replace-invalid-size
    uid: dbbf9083-13fc-42a7-a5cb-14459d5eaa04
  type: Opaque
