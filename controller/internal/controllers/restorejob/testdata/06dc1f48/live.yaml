backups.cozystack.io/backups/restore-live/again:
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
    namespace: restore-live
    uid: eab48071-55dd-4aab-9067-bc297210ab82
  spec:
    applicationRef:
      apiGroup: apps.cozystack.io
      kind: Etcd
      name: etcd
    driverMetadata:
      cozy-etcd.io/cluster-id: c0f387e840b4
      cozy-etcd.io/cluster-spec: '{"additionalMetadata":{"labels":{"cozystack.io/service":"etcd"}},"options":{"quotaBackendBytes":1073741824,"snapshotCount":10000},"progressDeadlineSeconds":600,"replicas":1,"storage":{"medium":"","size":"1Gi"},"version":"3.6.11"}'
      cozy-etcd.io/cluster-uid: c0f387e8-40b4-42cf-b356-4c0e7ec6c248
      cozy-etcd.io/control-planes: '[{"namespace":"restore-live","name":"kube","dataStore":"restore-live","dataStoreSchema":"a_kube","uid":"225aac37-7ad2-4949-9d0b-7f28e8067738","kubernetesVersion":"v1.34.0"}]'
      cozy-etcd.io/etcd-version: 3.6.11
      cozy-etcd.io/lineage: c0f387e8-40b4-42cf-b356-4c0e7ec6c248
      cozy-etcd.io/revision: "1000"
      cozy-etcd.io/safety-for: again
      etcd.aenix.io/backup-name: again-264fe663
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
    takenAt: "2027-01-08T10:16:41Z"
  status:
    artifact:
      checksum: sha256:5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a
      sizeBytes: 20512
      uri: s3://b/p/again-264fe663.db
    conditions:
    - lastTransitionTime: "2027-01-08T10:16:42Z"
      message: s3://b/p/again-264fe663.db, 20512 bytes, sha256:5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a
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
backups.cozystack.io/backups/restore-live/good:
  apiVersion: backups.cozystack.io/v1alpha1
  kind: Backup
  metadata:
    creationTimestamp: "2027-01-08T10:16:40Z"
    generation: 1
    name: good
    namespace: restore-live
    uid: e49b2bb9-23ca-49de-a3dd-e02fb0c357d9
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
    takenAt: "2027-01-08T10:16:40Z"
  status:
    artifact:
      sizeBytes: 1
      uri: s3://b/p/x.db
    phase: Ready
backups.cozystack.io/restorejobs/restore-live/again:
  apiVersion: backups.cozystack.io/v1alpha1
  kind: RestoreJob
  metadata:
    annotations:
      cozy-etcd.io/run-as-uid: 264fe663-9c0a-4bf2-a87b-e7bd8bf11cf0
    creationTimestamp: "2027-01-08T10:16:40Z"
    finalizers:
    - cozy-etcd.io/restore
    generation: 2
    labels:
      cozy-etcd.io/driver: etcd-controller
    name: again
    namespace: restore-live
    uid: 264fe663-9c0a-4bf2-a87b-e7bd8bf11cf0
  spec:
    backupRef:
      name: good
    options:
      controlPlane: kube
      restoreTimeoutSeconds: 900
  status:
    conditions:
    - lastTransitionTime: "2027-01-08T10:16:41Z"
      message: checking the snapshot against the current objects once more
      observedGeneration: 2
      reason: Preparing
      status: "False"
      type: Ready
    - lastTransitionTime: "2027-01-08T10:16:41Z"
      message: checking the snapshot against the current objects once more
      observedGeneration: 2
      reason: Preparing
      status: "True"
      type: Reconciling
    - lastTransitionTime: "2027-01-08T10:16:41Z"
      message: sha256 e8afc519179bbc0f7eb74ad7285b456e71a8ca198bb4b514edf48b237772df86
        of the spec from LiveCluster, in checkpoint restore-264fe663-9c0a-4bf2-a87b-e7bd8bf11cf0
      observedGeneration: 2
      reason: Captured
      status: "True"
      type: Captured
    - lastTransitionTime: "2027-01-08T10:16:43Z"
      message: Backup "again" holds the state before the restore
      observedGeneration: 2
      reason: SafetySnapshotStored
      status: "True"
      type: SafetyCopied
    - lastTransitionTime: "2027-01-08T10:16:42Z"
      message: below /a_kube/, 0 objects to delete, 0 to create and 300 to update;
        see ConfigMap again-report
      observedGeneration: 2
      reason: Reported
      status: "True"
      type: Reported
    message: checking the snapshot against the current objects once more
    phase: Running
    startedAt: "2027-01-08T10:16:41Z"
configmaps/cozy-etcd/restore-264fe663-9c0a-4bf2-a87b-e7bd8bf11cf0:
  apiVersion: v1
  binaryData:
    cluster.json.gz: H4sIAAAAAAAA/7STzW7bOhCF32XWlCI6QRxwd5Pc/iyyappFii7G4jgmTJEsSRlVDL17QUm25NRRgQJdSjycmfPxzB7QqSfyQVkDAiiWMrOOPEbr89K+NiFiuc2Vvdhx1G6DC2CwVUaCgP9jKe90HSJ5YFBRRIkRQewBjbERo7ImpM90lG9IV3nYXHjShIEygxUNHYfbZyXBYZl0nkK0njKtdgQtA40r0l11dC7f1ivyhiKFNGqFBl9IZqsGBHwiXQGDrna0Vm9VzNe6/lnKJD2dYkb03hxDrw+KtAwgvv0V0HV3+7FxqUNf6okf/z/xZHMtpoTX4g3j/vgdyvuWzQkGb/u2k41k12KebV92luwfJWPvThkclUNrKVVyh/rhxPd0vBOegfxOTWtZN6Hzo7YRb7HckpG3TaRwmC0YdGFj452tTTxC8OS0KnFURevxhfpaQb2OuHaHt+7b9nw8iC5MWWlN9FbrbkX6HPTB+M853QCDqLoALorFMit4Vtw88kLwa3G5fIaW/cM0hYix7uDkB5Nlv8yf748/rOkf4cjBE8rmgaoV+fC75ZP53hj+6iRGAgahXnkKtvbdPg1jzIC4eYb2O4PTTZ1byUOGzidozM/59PQdkq9Jfs6khxfLy+UVv1lcMXiTIV4URdEycN6+eArhnlBqZegLJaABxHVRMBgjxhlM8lWRVHUFAhKrLmnAP6pk7Bg1uMyvc86hbX8FAAD//wqoYSvABQAA
  data:
    record.json: |-
      {
        "formatVersion": 3,
        "job": {
          "namespace": "restore-live",
          "name": "again",
          "uid": "264fe663-9c0a-4bf2-a87b-e7bd8bf11cf0"
        },
        "application": "etcd",
        "createdAt": "2027-01-08T10:16:41Z",
        "beganAt": "2027-01-08T10:16:41.458031Z",
        "timeoutSeconds": 900,
        "prefix": "/a_kube/",
        "controlPlane": "restore-live/kube",
        "attempt": {
          "step": "WriteBack",
          "process": 1799403401061218064
        },
        "backupUID": "e49b2bb9-23ca-49de-a3dd-e02fb0c357d9",
        "lineage": "c0f387e8-40b4-42cf-b356-4c0e7ec6c248",
        "previousLineage": "c0f387e8-40b4-42cf-b356-4c0e7ec6c248",
        "source": {
          "endpoint": "http://s3:9000",
          "bucket": "b",
          "key": "p/x.db",
          "region": "r",
          "forcePathStyle": true,
          "credentialsSecretName": "creds"
        },
        "revision": 900,
        "takenAt": "2027-01-08T10:16:40Z",
        "origin": {
          "sameLineage": true
        },
        "proof": {
          "sizeBytes": 0,
          "checksum": "",
          "databaseBytes": 0,
          "inUseBytes": 0,
          "revision": 0,
          "revisions": 0,
          "keys": 0
        },
        "findings": {
          "databaseBytes": 8745,
          "liveMember": "etcd-c0f30.etcd.restore-live.svc",
          "liveRevision": 1000,
          "scope": {
            "vanish": 0,
            "appear": 0,
            "change": 300,
            "groups": [
              {
                "resource": "configmaps",
                "namespace": "ns",
                "change": 300
              }
            ],
            "bytes": 8700,
            "pauseOptional": true
          },
          "tenants": [
            "a_kube"
          ],
          "controlPlaneUID": "225aac37-7ad2-4949-9d0b-7f28e8067738"
        },
        "strategy": "s3",
        "safety": {
          "clusterUID": "c0f387e8-40b4-42cf-b356-4c0e7ec6c248",
          "snapshot": "again-264fe663",
          "backup": "again",
          "source": {
            "endpoint": "http://s3:9000",
            "bucket": "b",
            "key": "p/again-264fe663.db",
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
          "readyAt": "2027-01-08T10:16:43Z",
          "takenAt": "2027-01-08T10:16:41Z",
          "completedAt": "2027-01-08T10:16:42Z"
        },
        "ran": {
          "version": "3.6.11"
        },
        "asleepAt": "2027-01-08T10:16:44.713149Z",
        "specFrom": "LiveCluster",
        "sha256": "e8afc519179bbc0f7eb74ad7285b456e71a8ca198bb4b514edf48b237772df86",
        "oldUID": "c0f387e8-40b4-42cf-b356-4c0e7ec6c248",
        "oldClusterID": "c0f387e840b4",
        "steps": {
          "Sleep": "2027-01-08T10:16:43Z",
          "Write": "2027-01-08T10:16:44Z"
        }
      }
  kind: ConfigMap
  metadata:
    annotations:
      cozy-etcd.io/application: restore-live/etcd
      cozy-etcd.io/restorejob: restore-live/again
    creationTimestamp: "2027-01-08T10:16:41Z"
    labels:
      cozy-etcd.io/namespace: restore-live
      cozy-etcd.io/record: restore
    name: restore-264fe663-9c0a-4bf2-a87b-e7bd8bf11cf0
    namespace: cozy-etcd
    uid: 7f1a180b-228a-4bee-96a7-fd421dc3a28a
configmaps/restore-live/again-report:
  apiVersion: v1
  data:
    report.json: |
      {
        "formatVersion": 1,
        "namespace": "restore-live",
        "restoreJob": "again",
        "application": "etcd",
        "backup": "good",
        "dryRun": false,
        "writtenAt": "2027-01-08T10:16:42Z",
        "snapshot": {
          "takenAt": "2027-01-08T10:16:40Z",
          "revision": 0,
          "keys": 0,
          "bytes": 8745,
          "objectBytes": 0
        },
        "live": {
          "member": "etcd-c0f30.etcd.restore-live.svc",
          "revision": 1000
        },
        "revisionDistance": 1000,
        "scope": {
          "controlPlane": "restore-live/kube",
          "prefix": "/a_kube/",
          "vanish": 0,
          "appear": 0,
          "change": 300,
          "groups": [
            {
              "resource": "configmaps",
              "namespace": "ns",
              "change": 300
            }
          ],
          "bytes": 8700,
          "pauseOptional": true,
          "writeSeconds": 1
        },
        "controlPlanes": {
          "dataStores": [
            "restore-live"
          ],
          "affected": {
            "count": 1,
            "names": [
              "restore-live/kube"
            ]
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
          },
          "versionUnknown": {
            "count": 1,
            "names": [
              "restore-live/kube"
            ]
          }
        },
        "fit": {
          "fits": true,
          "inUseBytes": 0,
          "quotaBytes": 1073741824,
          "volumeBytes": 1073741824,
          "clusterVersion": "3.6.11",
          "snapshotAuth": false,
          "clusterAuth": false
        },
        "downtime": {
          "restores": 0
        }
      }
    report.txt: |
      Restore of restore-live/etcd from Backup good (RestoreJob again), written 2027-01-08 10:16:42 UTC
      Snapshot:  taken 2027-01-08 10:16:40 UTC, etcd of unknown version, revision 0, 0 keys, 8.5 KiB of data, 0 B in S3
      Live:      member etcd-c0f30.etcd.restore-live.svc is at revision 1000
      Distance:  1000 revisions
      Scope:     restore-live/kube, below /a_kube/: 0 objects to delete, 0 to create, 300 to update
             0 delete      0 create    300 update  configmaps in ns
      Downtime:  unknown, because no restart of the API servers has been measured; the write takes about 1s
      Control planes on DataStore restore-live:
        affected: restore-live/kube
        Kubernetes version not recorded in the Backup: restore-live/kube
      Checks:    passed
        size: the snapshot's database uses 0 B; the cluster has a quota of 1.0 GiB and a volume of 1.0 GiB
        etcd version: unknown in the snapshot, 3.6.11 in the cluster
        etcd authentication: off in the snapshot, off in the cluster's spec.auth
  kind: ConfigMap
  metadata:
    creationTimestamp: "2027-01-08T10:16:42Z"
    name: again-report
    namespace: restore-live
    ownerReferences:
    - apiVersion: backups.cozystack.io/v1alpha1
      blockOwnerDeletion: true
      controller: true
      kind: RestoreJob
      name: again
      uid: 264fe663-9c0a-4bf2-a87b-e7bd8bf11cf0
    uid: 73b25096-798c-43aa-929a-16ee2e61e834
deployments/restore-live/kube:
  apiVersion: apps/v1
  kind: Deployment
  metadata:
    creationTimestamp: "2027-01-08T10:16:38Z"
    generation: 2
    name: kube
    namespace: restore-live
    ownerReferences:
    - apiVersion: kamaji.clastix.io/v1alpha1
      blockOwnerDeletion: true
      controller: true
      kind: TenantControlPlane
      name: kube
      uid: 225aac37-7ad2-4949-9d0b-7f28e8067738
    uid: f716d1cb-2f35-42ea-bda6-e204deec472f
  spec:
    progressDeadlineSeconds: 600
    replicas: 0
    revisionHistoryLimit: 10
    selector:
      matchLabels:
        kamaji.clastix.io/name: kube
    strategy:
      rollingUpdate:
        maxSurge: 25%
        maxUnavailable: 25%
      type: RollingUpdate
    template:
      metadata:
        labels:
          kamaji.clastix.io/name: kube
      spec:
        containers:
        - image: x
          imagePullPolicy: Always
          name: kube-apiserver
          resources: {}
          terminationMessagePath: /dev/termination-log
          terminationMessagePolicy: File
        dnsPolicy: ClusterFirst
        restartPolicy: Always
        schedulerName: default-scheduler
        securityContext: {}
        terminationGracePeriodSeconds: 30
  status: {}
etcd-operator.cozystack.io/etcdclusters/restore-live/etcd:
  apiVersion: etcd-operator.cozystack.io/v1alpha2
  kind: EtcdCluster
  metadata:
    annotations:
      meta.helm.sh/release-name: etcd
      meta.helm.sh/release-namespace: restore-live
    creationTimestamp: "2027-01-08T10:16:37Z"
    generation: 1
    labels:
      app.kubernetes.io/managed-by: Helm
      helm.toolkit.fluxcd.io/name: etcd
      helm.toolkit.fluxcd.io/namespace: restore-live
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
      time: "2027-01-08T10:16:38Z"
    name: etcd
    namespace: restore-live
    uid: c0f387e8-40b4-42cf-b356-4c0e7ec6c248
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
    clusterID: c0f387e840b4
    conditions:
    - lastTransitionTime: "2027-01-08T10:16:38Z"
      message: operator message
      observedGeneration: 1
      reason: Reconciled
      status: "False"
      type: Progressing
    readyMembers: 1
etcd-operator.cozystack.io/etcdmembers/restore-live/etcd-c0f30:
  apiVersion: etcd-operator.cozystack.io/v1alpha2
  kind: EtcdMember
  metadata:
    creationTimestamp: "2027-01-08T10:16:38Z"
    generation: 1
    labels:
      app.kubernetes.io/managed-by: etcd-operator
      etcd-operator.cozystack.io/cluster: etcd
    name: etcd-c0f30
    namespace: restore-live
    ownerReferences:
    - apiVersion: etcd-operator.cozystack.io/v1alpha2
      blockOwnerDeletion: true
      controller: true
      kind: EtcdCluster
      name: etcd
      uid: c0f387e8-40b4-42cf-b356-4c0e7ec6c248
    uid: ba884d3c-67d1-45c6-9573-350cc2fb5b0c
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
    - lastTransitionTime: "2027-01-08T10:16:38Z"
      message: ""
      reason: PodReady
      status: "True"
      type: Ready
    isVoter: true
    memberID: "1"
etcd-operator.cozystack.io/etcdsnapshots/restore-live/again-264fe663:
  apiVersion: etcd-operator.cozystack.io/v1alpha2
  kind: EtcdSnapshot
  metadata:
    annotations:
      cozy-etcd.io/cluster-id: c0f387e840b4
      cozy-etcd.io/cluster-spec: '{"additionalMetadata":{"labels":{"cozystack.io/service":"etcd"}},"options":{"quotaBackendBytes":1073741824,"snapshotCount":10000},"progressDeadlineSeconds":600,"replicas":1,"storage":{"medium":"","size":"1Gi"},"version":"3.6.11"}'
      cozy-etcd.io/cluster-uid: c0f387e8-40b4-42cf-b356-4c0e7ec6c248
      cozy-etcd.io/control-planes: '[{"namespace":"restore-live","name":"kube","dataStore":"restore-live","dataStoreSchema":"a_kube","uid":"225aac37-7ad2-4949-9d0b-7f28e8067738","kubernetesVersion":"v1.34.0"}]'
      cozy-etcd.io/etcd-version: 3.6.11
      cozy-etcd.io/lineage: c0f387e8-40b4-42cf-b356-4c0e7ec6c248
      cozy-etcd.io/parameters: "null"
      cozy-etcd.io/revision: "1000"
      cozy-etcd.io/safety-for: again
      cozy-etcd.io/strategy: s3
    creationTimestamp: "2027-01-08T10:16:41Z"
    generation: 1
    labels:
      cozy-etcd.io/driver: etcd-controller
      cozy-etcd.io/restorejob: again
    name: again-264fe663
    namespace: restore-live
    ownerReferences:
    - apiVersion: backups.cozystack.io/v1alpha1
      blockOwnerDeletion: true
      controller: true
      kind: RestoreJob
      name: again
      uid: 264fe663-9c0a-4bf2-a87b-e7bd8bf11cf0
    uid: a158792e-45d5-45c2-b136-6c33b1372d0b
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
      uri: s3://b/p/again-264fe663.db
    conditions:
    - lastTransitionTime: "2027-01-08T10:16:42Z"
      message: operator message
      reason: SnapshotStored
      status: "True"
      type: Ready
    phase: Complete
helm.toolkit.fluxcd.io/helmreleases/restore-live/etcd:
  apiVersion: helm.toolkit.fluxcd.io/v2
  kind: HelmRelease
  metadata:
    creationTimestamp: "2027-01-08T10:16:37Z"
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
      time: "2027-01-08T10:16:37Z"
    name: etcd
    namespace: restore-live
    uid: 4c908034-984a-4291-8189-77711731b136
  spec:
    chartRef:
      kind: OCIRepository
      name: etcd
    interval: 1m0s
  status:
    observedGeneration: -1
kamaji.clastix.io/tenantcontrolplanes/restore-live/kube:
  apiVersion: kamaji.clastix.io/v1alpha1
  kind: TenantControlPlane
  metadata:
    annotations:
      cozy-etcd.io/asleep-for: 264fe663-9c0a-4bf2-a87b-e7bd8bf11cf0
      cozy-etcd.io/replicas-before: "2"
      kamaji.clastix.io/paused: cozy-etcd.io
    creationTimestamp: "2027-01-08T10:16:38Z"
    generation: 2
    name: kube
    namespace: restore-live
    uid: 225aac37-7ad2-4949-9d0b-7f28e8067738
  spec:
    controlPlane:
      deployment:
        replicas: 0
      service:
        serviceType: ClusterIP
    dataStore: restore-live
    kubernetes:
      kubelet: {}
      version: v1.34.0
    networkProfile:
      port: 6443
  status:
    storage:
      dataStoreName: restore-live
      setup:
        schema: a_kube
leases/restore-live/etcd-lock.cozy-etcd.io:
  apiVersion: coordination.k8s.io/v1
  kind: Lease
  metadata:
    annotations:
      cozy-etcd.io/application: etcd
    creationTimestamp: "2027-01-08T10:16:41Z"
    labels:
      app.kubernetes.io/managed-by: etcd-controller
      cozy-etcd.io/lock: application
    name: etcd-lock.cozy-etcd.io
    namespace: restore-live
    uid: 2827cccd-fc2c-4a6c-a52a-194c6aaa8694
  spec:
    acquireTime: "2027-01-08T10:16:41.387799Z"
    holderIdentity: RestoreJob/again/264fe663-9c0a-4bf2-a87b-e7bd8bf11cf0
    leaseTransitions: 1
persistentvolumeclaims/restore-live/data-etcd-c0f30:
  apiVersion: v1
  kind: PersistentVolumeClaim
  metadata:
    creationTimestamp: "2027-01-08T10:16:38Z"
    finalizers:
    - kubernetes.io/pvc-protection
    labels:
      app.kubernetes.io/managed-by: etcd-operator
      etcd-operator.cozystack.io/cluster: etcd
    name: data-etcd-c0f30
    namespace: restore-live
    ownerReferences:
    - apiVersion: etcd-operator.cozystack.io/v1alpha2
      blockOwnerDeletion: true
      controller: true
      kind: EtcdMember
      name: etcd-c0f30
      uid: ba884d3c-67d1-45c6-9573-350cc2fb5b0c
    uid: ef006c41-8a33-4a35-b0c2-3cb8d0ed8eb0
  spec:
    accessModes:
    - ReadWriteOnce
    resources:
      requests:
        storage: 1Gi
    volumeMode: Filesystem
  status:
    phase: Pending
pods/restore-live/etcd-c0f30:
  apiVersion: v1
  kind: Pod
  metadata:
    creationTimestamp: "2027-01-08T10:16:38Z"
    generation: 1
    labels:
      app.kubernetes.io/managed-by: etcd-operator
      etcd-operator.cozystack.io/cluster: etcd
    name: etcd-c0f30
    namespace: restore-live
    ownerReferences:
    - apiVersion: etcd-operator.cozystack.io/v1alpha2
      blockOwnerDeletion: true
      controller: true
      kind: EtcdMember
      name: etcd-c0f30
      uid: ba884d3c-67d1-45c6-9573-350cc2fb5b0c
    uid: 3f95d37b-4524-43e5-8796-43f838f30b08
  spec:
    containers:
    - image: etcd
      name: etcd
  status:
    phase: Pending
    qosClass: BestEffort
replicasets/restore-live/kube-1:
  apiVersion: apps/v1
  kind: ReplicaSet
  metadata:
    creationTimestamp: "2027-01-08T10:16:38Z"
    generation: 1
    name: kube-1
    namespace: restore-live
    ownerReferences:
    - apiVersion: apps/v1
      blockOwnerDeletion: true
      controller: true
      kind: Deployment
      name: kube
      uid: f716d1cb-2f35-42ea-bda6-e204deec472f
    uid: 5aaf0586-7850-4810-bffe-65e7ffd3d2ea
  spec:
    replicas: 1
    selector:
      matchLabels:
        kamaji.clastix.io/name: kube
    template:
      metadata:
        labels:
          kamaji.clastix.io/name: kube
      spec:
        containers:
        - image: x
          imagePullPolicy: Always
          name: kube-apiserver
          resources: {}
          terminationMessagePath: /dev/termination-log
          terminationMessagePolicy: File
        dnsPolicy: ClusterFirst
        restartPolicy: Always
        schedulerName: default-scheduler
        securityContext: {}
        terminationGracePeriodSeconds: 30
  status:
    replicas: 0
secrets/restore-live/creds:
  apiVersion: v1
  data:
    AWS_ACCESS_KEY_ID: YQ==
    AWS_SECRET_ACCESS_KEY: cA==
  kind: Secret
  metadata:
    creationTimestamp: "2027-01-08T10:16:37Z"
    name: creds
    namespace: restore-live
    uid: 8a138625-e8a6-48ec-becf-97943c1bc07f
  type: Opaque
