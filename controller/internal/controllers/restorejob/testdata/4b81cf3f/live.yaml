backups.cozystack.io/backups/restore-live/again:
  apiVersion: backups.cozystack.io/v1alpha1
  kind: Backup
  metadata:
    creationTimestamp: "2027-01-09T17:40:23Z"
    generation: 1
    labels:
      cozy-etcd.io/application: etcd
      cozy-etcd.io/driver: etcd-controller
      cozy-etcd.io/proof: Pending
      cozy-etcd.io/restorejob: again
    name: again
    namespace: restore-live
    uid: a20f13b9-deb1-441e-8b54-48af72265e07
  spec:
    applicationRef:
      apiGroup: apps.cozystack.io
      kind: Etcd
      name: etcd
    driverMetadata:
      cozy-etcd.io/cluster-id: 4e4ee2c88dbc
      cozy-etcd.io/cluster-uid: 4e4ee2c8-8dbc-46c3-91da-0bd987ba8d10
      cozy-etcd.io/control-planes: '[{"namespace":"restore-live","name":"kube","dataStore":"restore-live","dataStoreSchema":"a_kube","uid":"1f6d7a3c-7f3d-4e28-9bac-e464f1b1fee6","kubernetesVersion":"v1.34.0"}]'
      cozy-etcd.io/etcd-version: 3.6.11
      cozy-etcd.io/lineage: 4e4ee2c8-8dbc-46c3-91da-0bd987ba8d10
      cozy-etcd.io/only-prefix: /a_kube/
      cozy-etcd.io/revision: "8"
      cozy-etcd.io/safety-for: again
      etcd.aenix.io/backup-name: again-ddef1998
    strategyRef:
      apiGroup: strategy.backups.cozystack.io
      kind: Etcd
      name: s3
    takenAt: "2027-01-09T17:40:21Z"
  status:
    artifact:
      checksum: sha256:50443480df506ed7f9a0ef827f999b3e697f6e72bd1e6a8acb04931906f667e9
      sizeBytes: 45088
      uri: s3://b/p/again-ddef1998.control-plane
    conditions:
    - lastTransitionTime: "2027-01-09T17:40:21Z"
      message: s3://b/p/again-ddef1998.control-plane, 45088 bytes, sha256:50443480df506ed7f9a0ef827f999b3e697f6e72bd1e6a8acb04931906f667e9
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
      kind: EtcdControlPlaneSnapshot
backups.cozystack.io/backups/restore-live/good:
  apiVersion: backups.cozystack.io/v1alpha1
  kind: Backup
  metadata:
    creationTimestamp: "2027-01-09T17:40:18Z"
    generation: 1
    name: good
    namespace: restore-live
    uid: a3bca687-40d3-4ae5-8055-b4faf49adc64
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
    takenAt: "2027-01-09T17:40:18Z"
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
      cozy-etcd.io/run-as-uid: ddef1998-7f2a-4a91-9156-4d24adc4b943
    creationTimestamp: "2027-01-09T17:40:18Z"
    finalizers:
    - cozy-etcd.io/restore
    generation: 2
    labels:
      cozy-etcd.io/driver: etcd-controller
    name: again
    namespace: restore-live
    uid: ddef1998-7f2a-4a91-9156-4d24adc4b943
  spec:
    backupRef:
      name: good
    options:
      controlPlane: kube
      restoreTimeoutSeconds: 900
  status:
    conditions:
    - lastTransitionTime: "2027-01-09T17:40:19Z"
      message: checking the snapshot against the current objects once more
      observedGeneration: 2
      reason: Preparing
      status: "False"
      type: Ready
    - lastTransitionTime: "2027-01-09T17:40:19Z"
      message: checking the snapshot against the current objects once more
      observedGeneration: 2
      reason: Preparing
      status: "True"
      type: Reconciling
    - lastTransitionTime: "2027-01-09T17:40:20Z"
      message: sha256 f8a0c4d6b2c9b9e81152321178a64816ec95f12fa38cef8f019f4ebaacfe5a8a
        of the spec from LiveCluster, in checkpoint restore-ddef1998-7f2a-4a91-9156-4d24adc4b943
      observedGeneration: 2
      reason: Captured
      status: "True"
      type: Captured
    - lastTransitionTime: "2027-01-09T17:40:23Z"
      message: Backup "again" holds the safety snapshot
      observedGeneration: 2
      reason: SafetySnapshotStored
      status: "True"
      type: SafetyCopied
    - lastTransitionTime: "2027-01-09T17:40:23Z"
      message: below /a_kube/, 0 objects to delete, 0 to create and 300 to update;
        see ConfigMap again-report
      observedGeneration: 2
      reason: Reported
      status: "True"
      type: Reported
    message: checking the snapshot against the current objects once more
    phase: Running
    startedAt: "2027-01-09T17:40:19Z"
configmaps/cozy-etcd/restore-ddef1998-7f2a-4a91-9156-4d24adc4b943:
  apiVersion: v1
  binaryData:
    cluster.json.gz: H4sIAAAAAAAA/7SUzW7bOhCF32XWlCI6Rnwvd03Sv0VWTbNI0cWYHMeEKZIlKaOOoXcvKNmWnCYqUKBLycczc858oz2g1w8UonYWBFCSqnCeAiYXSumedzGh3JTaXWw5Gr/GGTDYaKtAwPsk1Y1pYqIADGpKqDAhiD2gtS5h0s7G/Jh/Ktdk6jKuLwIZwkiFxZoOHYG9LYkeZdYFiskFKozeErQMDC7JdNXR+3LTLClYShTzqDVafCJVLHcg4BOZGhh0tZNzZqNTuTLNT6my9HyKCdFbcxx6fdBkVATx7a8CXXX/vt/53KEv9cBP7x94trkS44RX4kXGK/FmhCD2LZsSHLzt2042JLsS09n2ZSeT/aNk6N0poyd5aK2Uzu7Q3J35Ho93lmeksNXjWs6P0vnRuITXKDdk1fUuUTzOFi36uHbpxjU2nUII5I2WOKiSC/iUi+cH/TzEtT3uum/b5xNAdMQV0tkUnDHdifQc9Jf2znuzAwZJdwDOqtmiqHhR/X/PF2JeCX75CC37hzTFhKnJ/qA8mpT9MX++Pb1wtl/CKYdAqHZ3VC8pxN8tn833wvBXrzARMIjNMlB0Tci7gsMYE0HMH6H9zuD8UqdO8sjQ6wQN/LxOT98hr3LEzyv08GpxuZjz/2ZzBi8Y4lVVVS0DH9xToBhvCZXRlr6QdDZ/Ja6qisGAGGcw4qsmpZsaBOSsOtKAf9TZ2Ak1uCyvSs6hbX8NAAk6QB3ABQAA
  data:
    record.json: |-
      {
        "formatVersion": 3,
        "job": {
          "namespace": "restore-live",
          "name": "again",
          "uid": "ddef1998-7f2a-4a91-9156-4d24adc4b943"
        },
        "application": "etcd",
        "createdAt": "2027-01-09T17:40:19Z",
        "beganAt": "2027-01-09T17:40:19.477772Z",
        "timeoutSeconds": 900,
        "prefix": "/a_kube/",
        "controlPlane": "restore-live/kube",
        "attempt": {
          "step": "WriteBack",
          "process": 1799516418402792097
        },
        "backupUID": "a3bca687-40d3-4ae5-8055-b4faf49adc64",
        "lineage": "4e4ee2c8-8dbc-46c3-91da-0bd987ba8d10",
        "previousLineage": "4e4ee2c8-8dbc-46c3-91da-0bd987ba8d10",
        "source": {
          "endpoint": "http://s3:9000",
          "bucket": "b",
          "key": "p/x.db",
          "region": "r",
          "forcePathStyle": true,
          "credentialsSecretName": "creds"
        },
        "revision": 900,
        "takenAt": "2027-01-09T17:40:18Z",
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
          "databaseBytes": 8781,
          "liveMember": "etcd-4e4e0.etcd.restore-live.svc",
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
          "controlPlaneUID": "1f6d7a3c-7f3d-4e28-9bac-e464f1b1fee6"
        },
        "strategy": "s3",
        "safety": {
          "clusterUID": "4e4ee2c8-8dbc-46c3-91da-0bd987ba8d10",
          "snapshot": "again-ddef1998",
          "backup": "again",
          "source": {
            "endpoint": "http://s3:9000",
            "bucket": "b",
            "key": "p/again-ddef1998.control-plane",
            "region": "r",
            "forcePathStyle": true,
            "credentialsSecretName": "creds",
            "sizeBytes": 45088,
            "checksum": "sha256:50443480df506ed7f9a0ef827f999b3e697f6e72bd1e6a8acb04931906f667e9",
            "onlyPrefix": "/a_kube/"
          },
          "strategy": "s3",
          "starts": 1,
          "taken": {
            "verified": {
              "sizeBytes": 45088,
              "checksum": "sha256:50443480df506ed7f9a0ef827f999b3e697f6e72bd1e6a8acb04931906f667e9",
              "databaseBytes": 0,
              "inUseBytes": 0,
              "revision": 8,
              "revisions": 0,
              "keys": 0
            },
            "metadata": {
              "cozy-etcd.io/cluster-id": "4e4ee2c88dbc",
              "cozy-etcd.io/cluster-uid": "4e4ee2c8-8dbc-46c3-91da-0bd987ba8d10",
              "cozy-etcd.io/control-planes": "[{\"namespace\":\"restore-live\",\"name\":\"kube\",\"dataStore\":\"restore-live\",\"dataStoreSchema\":\"a_kube\",\"uid\":\"1f6d7a3c-7f3d-4e28-9bac-e464f1b1fee6\",\"kubernetesVersion\":\"v1.34.0\"}]",
              "cozy-etcd.io/etcd-version": "3.6.11",
              "cozy-etcd.io/lineage": "4e4ee2c8-8dbc-46c3-91da-0bd987ba8d10",
              "cozy-etcd.io/only-prefix": "/a_kube/",
              "cozy-etcd.io/revision": "8",
              "cozy-etcd.io/safety-for": "again"
            }
          },
          "proof": {
            "sizeBytes": 45088,
            "checksum": "sha256:50443480df506ed7f9a0ef827f999b3e697f6e72bd1e6a8acb04931906f667e9",
            "databaseBytes": 0,
            "inUseBytes": 0,
            "revision": 8,
            "revisions": 0,
            "keys": 0
          },
          "readyAt": "2027-01-09T17:40:23Z",
          "takenAt": "2027-01-09T17:40:21Z",
          "completedAt": "2027-01-09T17:40:21Z"
        },
        "ran": {
          "version": "3.6.11"
        },
        "asleepAt": "2027-01-09T17:40:26.542750Z",
        "specFrom": "LiveCluster",
        "sha256": "f8a0c4d6b2c9b9e81152321178a64816ec95f12fa38cef8f019f4ebaacfe5a8a",
        "oldUID": "4e4ee2c8-8dbc-46c3-91da-0bd987ba8d10",
        "oldClusterID": "4e4ee2c88dbc",
        "steps": {
          "Sleep": "2027-01-09T17:40:24Z",
          "Write": "2027-01-09T17:40:26Z"
        }
      }
  kind: ConfigMap
  metadata:
    annotations:
      cozy-etcd.io/application: restore-live/etcd
      cozy-etcd.io/restorejob: restore-live/again
    creationTimestamp: "2027-01-09T17:40:19Z"
    labels:
      cozy-etcd.io/namespace: restore-live
      cozy-etcd.io/record: restore
    name: restore-ddef1998-7f2a-4a91-9156-4d24adc4b943
    namespace: cozy-etcd
    uid: ab9140f6-26a3-4e0d-aba6-0ad9bc38ce37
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
        "writtenAt": "2027-01-09T17:40:22Z",
        "snapshot": {
          "takenAt": "2027-01-09T17:40:18Z",
          "revision": 0,
          "keys": 0,
          "bytes": 8781,
          "objectBytes": 0
        },
        "live": {
          "member": "etcd-4e4e0.etcd.restore-live.svc",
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
          "snapshotAuth": false
        },
        "downtime": {
          "restores": 0
        }
      }
    report.txt: |
      Restore of restore-live/etcd from Backup good (RestoreJob again), written 2027-01-09 17:40:22 UTC
      Snapshot:  taken 2027-01-09 17:40:18 UTC, etcd of unknown version, revision 0, 0 keys, 8.6 KiB of data, 0 B in S3
      Live:      member etcd-4e4e0.etcd.restore-live.svc is at revision 1000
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
        etcd authentication: off in the snapshot, unchanged in the running etcd
  kind: ConfigMap
  metadata:
    creationTimestamp: "2027-01-09T17:40:23Z"
    name: again-report
    namespace: restore-live
    ownerReferences:
    - apiVersion: backups.cozystack.io/v1alpha1
      blockOwnerDeletion: true
      controller: true
      kind: RestoreJob
      name: again
      uid: ddef1998-7f2a-4a91-9156-4d24adc4b943
    uid: 144f1705-9422-4416-854a-3b6dac30cdf2
deployments/restore-live/kube:
  apiVersion: apps/v1
  kind: Deployment
  metadata:
    creationTimestamp: "2027-01-09T17:40:14Z"
    generation: 2
    name: kube
    namespace: restore-live
    ownerReferences:
    - apiVersion: kamaji.clastix.io/v1alpha1
      blockOwnerDeletion: true
      controller: true
      kind: TenantControlPlane
      name: kube
      uid: 1f6d7a3c-7f3d-4e28-9bac-e464f1b1fee6
    uid: 2581a554-f34a-47a9-8a7b-5dc876d1cfb7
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
    creationTimestamp: "2027-01-09T17:40:13Z"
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
      time: "2027-01-09T17:40:13Z"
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
      time: "2027-01-09T17:40:14Z"
    name: etcd
    namespace: restore-live
    uid: 4e4ee2c8-8dbc-46c3-91da-0bd987ba8d10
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
    clusterID: 4e4ee2c88dbc
    conditions:
    - lastTransitionTime: "2027-01-09T17:40:14Z"
      message: operator message
      observedGeneration: 1
      reason: Reconciled
      status: "False"
      type: Progressing
    readyMembers: 1
etcd-operator.cozystack.io/etcdmembers/restore-live/etcd-4e4e0:
  apiVersion: etcd-operator.cozystack.io/v1alpha2
  kind: EtcdMember
  metadata:
    creationTimestamp: "2027-01-09T17:40:13Z"
    generation: 1
    labels:
      app.kubernetes.io/managed-by: etcd-operator
      etcd-operator.cozystack.io/cluster: etcd
    name: etcd-4e4e0
    namespace: restore-live
    ownerReferences:
    - apiVersion: etcd-operator.cozystack.io/v1alpha2
      blockOwnerDeletion: true
      controller: true
      kind: EtcdCluster
      name: etcd
      uid: 4e4ee2c8-8dbc-46c3-91da-0bd987ba8d10
    uid: a82ed9a1-a44d-4b9b-9594-38b599a623a1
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
    - lastTransitionTime: "2027-01-09T17:40:14Z"
      message: ""
      reason: PodReady
      status: "True"
      type: Ready
    isVoter: true
    memberID: "1"
helm.toolkit.fluxcd.io/helmreleases/restore-live/etcd:
  apiVersion: helm.toolkit.fluxcd.io/v2
  kind: HelmRelease
  metadata:
    creationTimestamp: "2027-01-09T17:40:12Z"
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
      time: "2027-01-09T17:40:12Z"
    name: etcd
    namespace: restore-live
    uid: 366dc922-6218-4263-9d7b-db4483347e4a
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
      cozy-etcd.io/asleep-for: ddef1998-7f2a-4a91-9156-4d24adc4b943
      cozy-etcd.io/replicas-before: "2"
      kamaji.clastix.io/paused: cozy-etcd.io
    creationTimestamp: "2027-01-09T17:40:14Z"
    generation: 2
    name: kube
    namespace: restore-live
    uid: 1f6d7a3c-7f3d-4e28-9bac-e464f1b1fee6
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
    creationTimestamp: "2027-01-09T17:40:19Z"
    labels:
      app.kubernetes.io/managed-by: etcd-controller
      cozy-etcd.io/lock: application
    name: etcd-lock.cozy-etcd.io
    namespace: restore-live
    uid: eadd0bb9-c7dd-4951-a5ae-b9f853f16420
  spec:
    acquireTime: "2027-01-09T17:40:19.232084Z"
    holderIdentity: RestoreJob/again/ddef1998-7f2a-4a91-9156-4d24adc4b943
    leaseTransitions: 1
persistentvolumeclaims/restore-live/data-etcd-4e4e0:
  apiVersion: v1
  kind: PersistentVolumeClaim
  metadata:
    creationTimestamp: "2027-01-09T17:40:13Z"
    finalizers:
    - kubernetes.io/pvc-protection
    labels:
      app.kubernetes.io/managed-by: etcd-operator
      etcd-operator.cozystack.io/cluster: etcd
    name: data-etcd-4e4e0
    namespace: restore-live
    ownerReferences:
    - apiVersion: etcd-operator.cozystack.io/v1alpha2
      blockOwnerDeletion: true
      controller: true
      kind: EtcdMember
      name: etcd-4e4e0
      uid: a82ed9a1-a44d-4b9b-9594-38b599a623a1
    uid: 43ca5cb3-16a8-4af8-b9e6-58c8e771d05f
  spec:
    accessModes:
    - ReadWriteOnce
    resources:
      requests:
        storage: 1Gi
    volumeMode: Filesystem
  status:
    phase: Pending
pods/restore-live/etcd-4e4e0:
  apiVersion: v1
  kind: Pod
  metadata:
    creationTimestamp: "2027-01-09T17:40:13Z"
    generation: 1
    labels:
      app.kubernetes.io/managed-by: etcd-operator
      etcd-operator.cozystack.io/cluster: etcd
    name: etcd-4e4e0
    namespace: restore-live
    ownerReferences:
    - apiVersion: etcd-operator.cozystack.io/v1alpha2
      blockOwnerDeletion: true
      controller: true
      kind: EtcdMember
      name: etcd-4e4e0
      uid: a82ed9a1-a44d-4b9b-9594-38b599a623a1
    uid: af6cf3d5-4797-4cab-8d8c-ada4373a9d44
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
    creationTimestamp: "2027-01-09T17:40:14Z"
    generation: 1
    name: kube-1
    namespace: restore-live
    ownerReferences:
    - apiVersion: apps/v1
      blockOwnerDeletion: true
      controller: true
      kind: Deployment
      name: kube
      uid: 2581a554-f34a-47a9-8a7b-5dc876d1cfb7
    uid: 69dec90f-3fe6-4528-8933-e9c484313790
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
    creationTimestamp: "2027-01-09T17:40:12Z"
    name: creds
    namespace: restore-live
    uid: 81a07f01-0ca0-4ce5-968a-ac3123a69065
  type: Opaque
