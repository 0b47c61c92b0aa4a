backups.cozystack.io/backups/restore-replace-verified/good:
  apiVersion: backups.cozystack.io/v1alpha1
  kind: Backup
  metadata:
    creationTimestamp: "2026-12-25T21:14:17Z"
    generation: 1
    name: good
    namespace: restore-replace-verified
    uid: 5cae04ea-3211-4069-820f-e7ecbbfaec8f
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
backups.cozystack.io/restorejobs/restore-replace-verified/again:
  apiVersion: backups.cozystack.io/v1alpha1
  kind: RestoreJob
  metadata:
    annotations:
      cozy-etcd.io/run-as-uid: eaa9fa3b-9b2c-4e98-a0dc-aa20e5c9facb
    creationTimestamp: "2026-12-25T21:14:17Z"
    finalizers:
    - cozy-etcd.io/restore
    generation: 1
    labels:
      cozy-etcd.io/driver: etcd-controller
    name: again
    namespace: restore-replace-verified
    uid: eaa9fa3b-9b2c-4e98-a0dc-aa20e5c9facb
  spec:
    backupRef:
      name: good
    options:
      restoreTimeoutSeconds: 900
  status:
    conditions:
    - lastTransitionTime: "2026-12-25T21:14:33Z"
      message: fetching and verifying the artifact; restores of all tenants do this
        one at a time
      observedGeneration: 1
      reason: Proving
      status: "False"
      type: Ready
    - lastTransitionTime: "2026-12-25T21:14:33Z"
      message: fetching and verifying the artifact; restores of all tenants do this
        one at a time
      observedGeneration: 1
      reason: Proving
      status: "True"
      type: Reconciling
    - lastTransitionTime: "2026-12-25T21:14:42Z"
      message: sha256 599b5fce5caf069fdbae55819c67474c661a425841df353d9823c2c238935bd5
        of the spec from LiveCluster, in record restore-eaa9fa3b-9b2c-4e98-a0dc-aa20e5c9facb
      observedGeneration: 1
      reason: Captured
      status: "True"
      type: Captured
    message: fetching and verifying the artifact; restores of all tenants do this
      one at a time
    phase: Running
    startedAt: "2026-12-25T21:14:33Z"
configmaps/cozy-etcd/restore-eaa9fa3b-9b2c-4e98-a0dc-aa20e5c9facb:
  apiVersion: v1
  binaryData:
    cluster.json.gz: H4sIAAAAAAAA/7STy27bPBCF32XWlCIqV3D3J/l7WWTVNIsUXYzJcUyYIlmSMuoYeveCki+y67hBgS4lHfHM+XhmBej1E4WonQUBlKQqnKeAyYVSutdlTCjnpXZnC47Gz7AGBnNtFQj4P0l1Z9qYKACDhhIqTAhiBWitS5i0szE/5k/ljExTxtlZIEMYqbDY0Npx/fdRSfQosy5QTC5QEcgblFQsKOipJgUdA4MTMr0Tel/O2wkFS4liHrtBiy+kiskSBHwi0wCD3ic5Z+Y6lVPT/pQqS/cnOiF6z0xr3w+ajIogvv0V6Gn/9+PSZ7fhqCe+ff/Ec+SpGJOfigP2w+c36K86dkqwzrnqetmO8lSc5jwce5LyHyU7714ZPcm1tVI6p0PzsJd7PN4ez0hhocdnOT+i86N1CW9Rzsmq22WiuJktWvRx5tKda23aQshXrSXuVMkFfKHhrKhfd7gWm7sebAc+AURfrEI6m4Izpl+doQdDMf7z3iyBQdJ9Geuqvip4XdSXjzUX/ELwm2fo2D9sU0yY2h5OuQkphyX/fL994exwCVsOgVAtH6iZUIi/R96b7yDwV68wETCI7SRQdG3od2s9xtsg6stn6L4z2N/a967npk/H27Tr0vEmDW4546hLR5rEq+vz6wt+U18wOOgTr6qq6hj44F4CxXhPqIy29IUy3AjiqqoY7OrGGYy61pDSbQMCMre+dcA/6hxsWzs4L69KzqHrfgUAAP//esPPEOQFAAA=
  data:
    record.json: |-
      {
        "formatVersion": 1,
        "job": {
          "namespace": "restore-replace-verified",
          "name": "again",
          "uid": "eaa9fa3b-9b2c-4e98-a0dc-aa20e5c9facb"
        },
        "application": "etcd",
        "createdAt": "2026-12-25T21:14:37Z",
        "timeoutSeconds": 900,
        "backupUID": "5cae04ea-3211-4069-820f-e7ecbbfaec8f",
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
          "liveMember": "etcd-b4ed0",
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
        "sha256": "599b5fce5caf069fdbae55819c67474c661a425841df353d9823c2c238935bd5",
        "oldUID": "b4ed196c-a228-4e4d-a9d8-a89f7c127160",
        "oldClusterID": "b4ed196ca228"
      }
  kind: ConfigMap
  metadata:
    annotations:
      cozy-etcd.io/application: restore-replace-verified/etcd
      cozy-etcd.io/restorejob: restore-replace-verified/again
    creationTimestamp: "2026-12-25T21:14:38Z"
    labels:
      cozy-etcd.io/namespace: restore-replace-verified
      cozy-etcd.io/record: restore
    name: restore-eaa9fa3b-9b2c-4e98-a0dc-aa20e5c9facb
    namespace: cozy-etcd
    uid: 8294cf48-2ec3-4487-b3b5-e3754919cc35
etcd-operator.cozystack.io/etcdclusters/restore-replace-verified/etcd:
  apiVersion: etcd-operator.cozystack.io/v1alpha2
  kind: EtcdCluster
  metadata:
    annotations:
      meta.helm.sh/release-name: etcd
      meta.helm.sh/release-namespace: restore-replace-verified
    creationTimestamp: "2026-12-25T21:14:18Z"
    generation: 1
    labels:
      app.kubernetes.io/managed-by: Helm
      helm.toolkit.fluxcd.io/name: etcd
      helm.toolkit.fluxcd.io/namespace: restore-replace-verified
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
      time: "2026-12-25T21:14:25Z"
    name: etcd
    namespace: restore-replace-verified
    uid: b4ed196c-a228-4e4d-a9d8-a89f7c127160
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
    clusterID: b4ed196ca228
    conditions:
    - lastTransitionTime: "2026-12-25T21:14:24Z"
      message: says the operator
      observedGeneration: 1
      reason: Reconciled
      status: "False"
      type: Progressing
    readyMembers: 1
etcd-operator.cozystack.io/etcdmembers/restore-replace-verified/etcd-b4ed0:
  apiVersion: etcd-operator.cozystack.io/v1alpha2
  kind: EtcdMember
  metadata:
    creationTimestamp: "2026-12-25T21:14:21Z"
    generation: 1
    labels:
      app.kubernetes.io/managed-by: etcd-operator
      etcd-operator.cozystack.io/cluster: etcd
    name: etcd-b4ed0
    namespace: restore-replace-verified
    ownerReferences:
    - apiVersion: etcd-operator.cozystack.io/v1alpha2
      blockOwnerDeletion: true
      controller: true
      kind: EtcdCluster
      name: etcd
      uid: b4ed196c-a228-4e4d-a9d8-a89f7c127160
    uid: 4731068e-3428-44c0-9db3-54eba2f24026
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
helm.toolkit.fluxcd.io/helmreleases/restore-replace-verified/etcd:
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
    namespace: restore-replace-verified
    uid: 7379345d-b28c-45dd-a7b4-f7ac0b5d1440
  spec:
    chartRef:
      kind: OCIRepository
      name: etcd
    interval: 1m0s
  status:
    observedGeneration: -1
leases/restore-replace-verified/etcd-lock.cozy-etcd.io:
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
    namespace: restore-replace-verified
    uid: bc666118-b0c2-4953-93de-67df1fe97aae
  spec:
    acquireTime: "2026-12-25T21:14:31.336502Z"
    holderIdentity: RestoreJob/again/eaa9fa3b-9b2c-4e98-a0dc-aa20e5c9facb
    leaseTransitions: 1
persistentvolumeclaims/restore-replace-verified/data-etcd-b4ed0:
  apiVersion: v1
  kind: PersistentVolumeClaim
  metadata:
    creationTimestamp: "2026-12-25T21:14:21Z"
    finalizers:
    - kubernetes.io/pvc-protection
    labels:
      app.kubernetes.io/managed-by: etcd-operator
      etcd-operator.cozystack.io/cluster: etcd
    name: data-etcd-b4ed0
    namespace: restore-replace-verified
    ownerReferences:
    - apiVersion: etcd-operator.cozystack.io/v1alpha2
      blockOwnerDeletion: true
      controller: true
      kind: EtcdMember
      name: etcd-b4ed0
      uid: 4731068e-3428-44c0-9db3-54eba2f24026
    uid: aef60287-fb67-4389-927b-3485cd6de536
  spec:
    accessModes:
    - ReadWriteOnce
    resources:
      requests:
        storage: 1Gi
    volumeMode: Filesystem
  status:
    phase: Pending
pods/restore-replace-verified/etcd-b4ed0:
  apiVersion: v1
  kind: Pod
  metadata:
    creationTimestamp: "2026-12-25T21:14:21Z"
    generation: 1
    labels:
      app.kubernetes.io/managed-by: etcd-operator
      etcd-operator.cozystack.io/cluster: etcd
    name: etcd-b4ed0
    namespace: restore-replace-verified
    ownerReferences:
    - apiVersion: etcd-operator.cozystack.io/v1alpha2
      blockOwnerDeletion: true
      controller: true
      kind: EtcdMember
      name: etcd-b4ed0
      uid: 4731068e-3428-44c0-9db3-54eba2f24026
    uid: 415c4832-a8c8-4fcb-9ff4-b20d6c8de582
  spec:
    containers:
    - image: etcd
      name: etcd
  status:
    phase: Pending
    qosClass: BestEffort
secrets/restore-replace-verified/creds:
  apiVersion: v1
  data:
    AWS_ACCESS_KEY_ID: YQ==
    AWS_SECRET_ACCESS_KEY: cA==
  kind: Secret
  metadata:
    creationTimestamp: "2026-12-25T21:14:18Z"
    name: creds
    namespace: restore-replace-verified
    uid: 80522f8b-66db-462a-a9c7-add4ee63e3ba
  type: Opaque
