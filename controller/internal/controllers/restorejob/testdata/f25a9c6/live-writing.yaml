backups.cozystack.io/backups/restore-live-writing/again:
  apiVersion: backups.cozystack.io/v1alpha1
  kind: Backup
  metadata:
    creationTimestamp: "2026-12-25T21:15:19Z"
    generation: 1
    labels:
      cozy-etcd.io/application: etcd
      cozy-etcd.io/driver: etcd-controller
      cozy-etcd.io/proof: Pending
      cozy-etcd.io/restorejob: again
    name: again
    namespace: restore-live-writing
    uid: eab351cb-8981-410d-8497-67b0d7bf8d17
  spec:
    applicationRef:
      apiGroup: apps.cozystack.io
      kind: Etcd
      name: etcd
    driverMetadata:
      cozy-etcd.io/cluster-id: 5d68b9b375a
      cozy-etcd.io/cluster-spec: '{"additionalMetadata":{"labels":{"cozystack.io/service":"etcd"}},"options":{"quotaBackendBytes":1073741824,"snapshotCount":10000},"progressDeadlineSeconds":600,"replicas":1,"storage":{"medium":"","size":"1Gi"},"version":"3.6.11"}'
      cozy-etcd.io/cluster-uid: 05d68b9b-375a-425c-aa07-0fd2b14967e3
      cozy-etcd.io/etcd-version: 3.6.11
      cozy-etcd.io/revision: "1000"
      etcd.aenix.io/backup-name: again-bd1a12b5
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
    takenAt: "2026-12-25T21:15:15Z"
  status:
    artifact:
      checksum: sha256:5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a
      sizeBytes: 20512
      uri: s3://b/p/again-bd1a12b5.db
    conditions:
    - lastTransitionTime: "2026-12-25T21:15:17Z"
      message: s3://b/p/again-bd1a12b5.db, 20512 bytes, sha256:5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a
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
backups.cozystack.io/backups/restore-live-writing/good:
  apiVersion: backups.cozystack.io/v1alpha1
  kind: Backup
  metadata:
    creationTimestamp: "2026-12-25T21:14:16Z"
    generation: 1
    name: good
    namespace: restore-live-writing
    uid: 7fc0a20c-1cca-4a79-bae1-10db7446e4eb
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
    takenAt: "2026-12-25T21:14:16Z"
  status:
    artifact:
      sizeBytes: 1
      uri: s3://b/p/x.db
    phase: Ready
backups.cozystack.io/restorejobs/restore-live-writing/again:
  apiVersion: backups.cozystack.io/v1alpha1
  kind: RestoreJob
  metadata:
    annotations:
      cozy-etcd.io/run-as-uid: bd1a12b5-9fe1-4a60-a6a1-5e253b4cc003
    creationTimestamp: "2026-12-25T21:14:16Z"
    finalizers:
    - cozy-etcd.io/restore
    generation: 2
    labels:
      cozy-etcd.io/driver: etcd-controller
    name: again
    namespace: restore-live-writing
    uid: bd1a12b5-9fe1-4a60-a6a1-5e253b4cc003
  spec:
    backupRef:
      name: good
    options:
      controlPlane: kube
      restoreTimeoutSeconds: 900
  status:
    conditions:
    - lastTransitionTime: "2026-12-25T21:14:58Z"
      message: putting restore-live-writing/kube to sleep
      observedGeneration: 2
      reason: Sleeping
      status: "False"
      type: Ready
    - lastTransitionTime: "2026-12-25T21:14:58Z"
      message: putting restore-live-writing/kube to sleep
      observedGeneration: 2
      reason: Sleeping
      status: "True"
      type: Reconciling
    - lastTransitionTime: "2026-12-25T21:15:03Z"
      message: sha256 38c73fb4527eb1385c87e89368757260a063ef19cc7d07e1f8597d9ad434897e
        of the spec from LiveCluster, in record restore-bd1a12b5-9fe1-4a60-a6a1-5e253b4cc003
      observedGeneration: 2
      reason: Captured
      status: "True"
      type: Captured
    - lastTransitionTime: "2026-12-25T21:15:10Z"
      message: below /a_kube/ 0 objects vanish, 0 appear and 300 change; see ConfigMap
        again-report
      observedGeneration: 2
      reason: Reported
      status: "True"
      type: Reported
    - lastTransitionTime: "2026-12-25T21:15:25Z"
      message: Backup "again" holds the state before the restore
      observedGeneration: 2
      reason: SafetySnapshotStored
      status: "True"
      type: SafetyCopied
    message: putting restore-live-writing/kube to sleep
    phase: Running
    startedAt: "2026-12-25T21:14:58Z"
configmaps/cozy-etcd/restore-bd1a12b5-9fe1-4a60-a6a1-5e253b4cc003:
  apiVersion: v1
  binaryData:
    cluster.json.gz: H4sIAAAAAAAA/7STzW7bMBCE32XPlCIqblLw1iT9O+TUNIcUPazFtU2YIlly5dYx9O6FJP/XcYoCPUoacXY+zq4Ag3mkmIx3oIC40pkPFJF9zCv/vEyM1Tw3/mIh0YYZliBgbpwGBe+50re2SUwRBNTEqJER1ArQOc/IxrvUPXaf8hnZOk+zi0iWMFHmsKa14/rvk5IUsOp0kRL7SJk1C8p+RsPGTaEVYHFMtnfBEPJ5M6boiCl1I9focEo6Gy9BwSeyNQjoPdh7OzecT2zzq9Kd9HCaM6LX5ll7fjBkdQL17Z8AT/q/H5ahcxqOepTb94+yiztR+8Qn6oj58PkF6qtWnBOsM67aXrYjPFHnGQ/HniX8qmTn3StToGptrbXp0qG9P8i9P94Bz0RxYfbP8mGPzo/GM95gNSenb5ZMaTNbchjSzPOtbxxvIUQK1lS4U7GPOKXhrGSed7gWm7sebAc+EVRfqqzyjqO3tl+ZoQdDMd6FYJcggE1fxLIorzJZZuWbh1IqOVLy+gla8R/blBi56eHkm5DVsNyf77YvvBsuYcshEurlPdVjiunPyAfzHQX+GjQygYDUjCMl38R+r9ZjvAyiHD1B+13A4cb+zWpuunS6SbsenW7R4NTl2+vRiRbJ4vryeiTfliMBR12SRVEUrYAQ/TRSSneE2hpHX6gDm0BdFYWAXdWkgL2e1aRNU4OCjlnfOJAfTRdsWzm4zK9yKaFtfwcAAP//E1lNDdgFAAA=
  data:
    record.json: |-
      {
        "formatVersion": 1,
        "job": {
          "namespace": "restore-live-writing",
          "name": "again",
          "uid": "bd1a12b5-9fe1-4a60-a6a1-5e253b4cc003"
        },
        "application": "etcd",
        "createdAt": "2026-12-25T21:15:00Z",
        "timeoutSeconds": 900,
        "prefix": "/a_kube/",
        "controlPlane": "restore-live-writing/kube",
        "backupUID": "7fc0a20c-1cca-4a79-bae1-10db7446e4eb",
        "source": {
          "endpoint": "http://s3:9000",
          "bucket": "b",
          "key": "p/x.db",
          "region": "r",
          "forcePathStyle": true,
          "credentialsSecretName": "creds"
        },
        "revision": 900,
        "takenAt": "2026-12-25T21:14:16Z",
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
          "databaseBytes": 8700,
          "liveMember": "etcd-05d60.etcd.restore-live-writing.svc",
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
            "bytes": 8700
          },
          "tenants": [
            "a_kube"
          ]
        },
        "strategy": "s3",
        "safety": {
          "clusterUID": "05d68b9b-375a-425c-aa07-0fd2b14967e3",
          "snapshot": "again-bd1a12b5",
          "backup": "again",
          "source": {
            "endpoint": "http://s3:9000",
            "bucket": "b",
            "key": "p/again-bd1a12b5.db",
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
          }
        },
        "ran": {
          "version": "3.6.11"
        },
        "asleepAt": "2026-12-25T21:15:27.343334Z",
        "specFrom": "LiveCluster",
        "sha256": "38c73fb4527eb1385c87e89368757260a063ef19cc7d07e1f8597d9ad434897e",
        "oldUID": "05d68b9b-375a-425c-aa07-0fd2b14967e3",
        "oldClusterID": "5d68b9b375a",
        "steps": {
          "Sleep": "2026-12-25T21:15:24Z",
          "Write": "2026-12-25T21:15:27Z"
        }
      }
  kind: ConfigMap
  metadata:
    annotations:
      cozy-etcd.io/application: restore-live-writing/etcd
      cozy-etcd.io/restorejob: restore-live-writing/again
    creationTimestamp: "2026-12-25T21:15:01Z"
    labels:
      cozy-etcd.io/namespace: restore-live-writing
      cozy-etcd.io/record: restore
    name: restore-bd1a12b5-9fe1-4a60-a6a1-5e253b4cc003
    namespace: cozy-etcd
    uid: d40217fc-1e3d-4565-906f-e0f6ffd2c3fe
configmaps/restore-live-writing/again-report:
  apiVersion: v1
  data:
    report.json: |
      {
        "formatVersion": 1,
        "namespace": "restore-live-writing",
        "restoreJob": "again",
        "application": "etcd",
        "backup": "good",
        "dryRun": false,
        "writtenAt": "2026-12-25T21:15:08Z",
        "snapshot": {
          "takenAt": "2026-12-25T21:14:16Z",
          "revision": 0,
          "keys": 0,
          "bytes": 8700,
          "objectBytes": 0
        },
        "live": {
          "member": "etcd-05d60.etcd.restore-live-writing.svc",
          "revision": 1000
        },
        "revisionDistance": 1000,
        "scope": {
          "controlPlane": "restore-live-writing/kube",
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
          "writeSeconds": 1
        },
        "controlPlanes": {
          "affected": {
            "count": 1,
            "names": [
              "restore-live-writing/kube"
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
      Restore of restore-live-writing/etcd from Backup good (RestoreJob again), written 2026-12-25 21:15:08 UTC
      Snapshot:  taken 2026-12-25 21:14:16 UTC, etcd of unknown version, revision 0, 0 keys, 8700 bytes in them, 0 bytes in S3
      Live:      member etcd-05d60.etcd.restore-live-writing.svc is at revision 1000
      Distance:  1000 revisions
      Scope:     restore-live-writing/kube, below /a_kube/: 0 objects vanish, 0 appear, 300 change
             0 vanish      0 appear    300 change  configmaps in ns
      Away:      about 1 s, and for as long as its API servers take to stop and start
      Fit:       yes: 0 bytes in use, a quota of 1073741824, a volume of 1073741824; etcd unknown onto 3.6.11; auth false and false
  kind: ConfigMap
  metadata:
    creationTimestamp: "2026-12-25T21:15:10Z"
    name: again-report
    namespace: restore-live-writing
    ownerReferences:
    - apiVersion: backups.cozystack.io/v1alpha1
      blockOwnerDeletion: true
      controller: true
      kind: RestoreJob
      name: again
      uid: bd1a12b5-9fe1-4a60-a6a1-5e253b4cc003
    uid: 2beccbaa-e916-461c-89a7-7885b3bf4144
deployments/restore-live-writing/kube:
  apiVersion: apps/v1
  kind: Deployment
  metadata:
    creationTimestamp: "2026-12-25T21:14:50Z"
    generation: 1
    name: kube
    namespace: restore-live-writing
    ownerReferences:
    - apiVersion: kamaji.clastix.io/v1alpha1
      blockOwnerDeletion: true
      controller: true
      kind: TenantControlPlane
      name: kube
      uid: 61cf4979-de0f-4322-91bd-d4668538b021
    uid: 5b561cf7-17f7-42a3-9c50-522719ece2c1
  spec:
    progressDeadlineSeconds: 600
    replicas: 1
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
etcd-operator.cozystack.io/etcdclusters/restore-live-writing/etcd:
  apiVersion: etcd-operator.cozystack.io/v1alpha2
  kind: EtcdCluster
  metadata:
    annotations:
      meta.helm.sh/release-name: etcd
      meta.helm.sh/release-namespace: restore-live-writing
    creationTimestamp: "2026-12-25T21:14:17Z"
    generation: 1
    labels:
      app.kubernetes.io/managed-by: Helm
      helm.toolkit.fluxcd.io/name: etcd
      helm.toolkit.fluxcd.io/namespace: restore-live-writing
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
      time: "2026-12-25T21:14:17Z"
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
    namespace: restore-live-writing
    uid: 05d68b9b-375a-425c-aa07-0fd2b14967e3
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
    clusterID: 5d68b9b375a
    conditions:
    - lastTransitionTime: "2026-12-25T21:14:24Z"
      message: says the operator
      observedGeneration: 1
      reason: Reconciled
      status: "False"
      type: Progressing
    readyMembers: 1
etcd-operator.cozystack.io/etcdmembers/restore-live-writing/etcd-05d60:
  apiVersion: etcd-operator.cozystack.io/v1alpha2
  kind: EtcdMember
  metadata:
    creationTimestamp: "2026-12-25T21:14:19Z"
    generation: 1
    labels:
      app.kubernetes.io/managed-by: etcd-operator
      etcd-operator.cozystack.io/cluster: etcd
    name: etcd-05d60
    namespace: restore-live-writing
    ownerReferences:
    - apiVersion: etcd-operator.cozystack.io/v1alpha2
      blockOwnerDeletion: true
      controller: true
      kind: EtcdCluster
      name: etcd
      uid: 05d68b9b-375a-425c-aa07-0fd2b14967e3
    uid: 27c699aa-fbec-4842-8850-54d2c00a7271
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
    - lastTransitionTime: "2026-12-25T21:14:23Z"
      message: ""
      reason: PodReady
      status: "True"
      type: Ready
    isVoter: true
    memberID: "1"
etcd-operator.cozystack.io/etcdsnapshots/restore-live-writing/again-bd1a12b5:
  apiVersion: etcd-operator.cozystack.io/v1alpha2
  kind: EtcdSnapshot
  metadata:
    annotations:
      cozy-etcd.io/cluster-id: 5d68b9b375a
      cozy-etcd.io/cluster-spec: '{"additionalMetadata":{"labels":{"cozystack.io/service":"etcd"}},"options":{"quotaBackendBytes":1073741824,"snapshotCount":10000},"progressDeadlineSeconds":600,"replicas":1,"storage":{"medium":"","size":"1Gi"},"version":"3.6.11"}'
      cozy-etcd.io/cluster-uid: 05d68b9b-375a-425c-aa07-0fd2b14967e3
      cozy-etcd.io/etcd-version: 3.6.11
      cozy-etcd.io/parameters: "null"
      cozy-etcd.io/revision: "1000"
      cozy-etcd.io/strategy: s3
    creationTimestamp: "2026-12-25T21:15:15Z"
    generation: 1
    labels:
      cozy-etcd.io/driver: etcd-controller
      cozy-etcd.io/restorejob: again
    name: again-bd1a12b5
    namespace: restore-live-writing
    ownerReferences:
    - apiVersion: backups.cozystack.io/v1alpha1
      blockOwnerDeletion: true
      controller: true
      kind: RestoreJob
      name: again
      uid: bd1a12b5-9fe1-4a60-a6a1-5e253b4cc003
    uid: ba590b53-f3ec-47cb-acf8-67ff8a6d7e3c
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
      uri: s3://b/p/again-bd1a12b5.db
    conditions:
    - lastTransitionTime: "2026-12-25T21:15:17Z"
      message: says the operator
      reason: SnapshotStored
      status: "True"
      type: Ready
    phase: Complete
helm.toolkit.fluxcd.io/helmreleases/restore-live-writing/etcd:
  apiVersion: helm.toolkit.fluxcd.io/v2
  kind: HelmRelease
  metadata:
    creationTimestamp: "2026-12-25T21:14:16Z"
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
      time: "2026-12-25T21:14:16Z"
    name: etcd
    namespace: restore-live-writing
    uid: fe4c8a85-f014-426e-98bc-62f594237158
  spec:
    chartRef:
      kind: OCIRepository
      name: etcd
    interval: 1m0s
  status:
    observedGeneration: -1
kamaji.clastix.io/tenantcontrolplanes/restore-live-writing/kube:
  apiVersion: kamaji.clastix.io/v1alpha1
  kind: TenantControlPlane
  metadata:
    annotations:
      cozy-etcd.io/asleep-for: bd1a12b5-9fe1-4a60-a6a1-5e253b4cc003
      cozy-etcd.io/replicas-before: "2"
    creationTimestamp: "2026-12-25T21:14:49Z"
    generation: 2
    name: kube
    namespace: restore-live-writing
    uid: 61cf4979-de0f-4322-91bd-d4668538b021
  spec:
    controlPlane:
      deployment:
        replicas: 0
      service:
        serviceType: ClusterIP
    dataStore: restore-live-writing
    kubernetes:
      kubelet: {}
      version: v1.34.0
    networkProfile:
      port: 6443
  status:
    storage:
      dataStoreName: restore-live-writing
      setup:
        schema: a_kube
leases/restore-live-writing/etcd-lock.cozy-etcd.io:
  apiVersion: coordination.k8s.io/v1
  kind: Lease
  metadata:
    annotations:
      cozy-etcd.io/application: etcd
    creationTimestamp: "2026-12-25T21:14:56Z"
    labels:
      app.kubernetes.io/managed-by: etcd-controller
      cozy-etcd.io/lock: application
    name: etcd-lock.cozy-etcd.io
    namespace: restore-live-writing
    uid: a0384bc2-3bec-482a-88f2-658f7b8d793b
  spec:
    acquireTime: "2026-12-25T21:14:56.767307Z"
    holderIdentity: RestoreJob/again/bd1a12b5-9fe1-4a60-a6a1-5e253b4cc003
    leaseTransitions: 1
persistentvolumeclaims/restore-live-writing/data-etcd-05d60:
  apiVersion: v1
  kind: PersistentVolumeClaim
  metadata:
    creationTimestamp: "2026-12-25T21:14:20Z"
    finalizers:
    - kubernetes.io/pvc-protection
    labels:
      app.kubernetes.io/managed-by: etcd-operator
      etcd-operator.cozystack.io/cluster: etcd
    name: data-etcd-05d60
    namespace: restore-live-writing
    ownerReferences:
    - apiVersion: etcd-operator.cozystack.io/v1alpha2
      blockOwnerDeletion: true
      controller: true
      kind: EtcdMember
      name: etcd-05d60
      uid: 27c699aa-fbec-4842-8850-54d2c00a7271
    uid: 45a5c61b-bc81-47cf-af53-2c3d2f615849
  spec:
    accessModes:
    - ReadWriteOnce
    resources:
      requests:
        storage: 1Gi
    volumeMode: Filesystem
  status:
    phase: Pending
pods/restore-live-writing/etcd-05d60:
  apiVersion: v1
  kind: Pod
  metadata:
    creationTimestamp: "2026-12-25T21:14:20Z"
    generation: 1
    labels:
      app.kubernetes.io/managed-by: etcd-operator
      etcd-operator.cozystack.io/cluster: etcd
    name: etcd-05d60
    namespace: restore-live-writing
    ownerReferences:
    - apiVersion: etcd-operator.cozystack.io/v1alpha2
      blockOwnerDeletion: true
      controller: true
      kind: EtcdMember
      name: etcd-05d60
      uid: 27c699aa-fbec-4842-8850-54d2c00a7271
    uid: 2fc117df-9800-468b-8d48-cdc4d42d5443
  spec:
    containers:
    - image: etcd
      name: etcd
  status:
    phase: Pending
    qosClass: BestEffort
replicasets/restore-live-writing/kube-1:
  apiVersion: apps/v1
  kind: ReplicaSet
  metadata:
    creationTimestamp: "2026-12-25T21:14:50Z"
    generation: 1
    name: kube-1
    namespace: restore-live-writing
    ownerReferences:
    - apiVersion: apps/v1
      blockOwnerDeletion: true
      controller: true
      kind: Deployment
      name: kube
      uid: 5b561cf7-17f7-42a3-9c50-522719ece2c1
    uid: 7114c7d4-f834-4c74-a887-0161f07d7d83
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
secrets/restore-live-writing/creds:
  apiVersion: v1
  data:
    AWS_ACCESS_KEY_ID: YQ==
    AWS_SECRET_ACCESS_KEY: cA==
  kind: Secret
  metadata:
    creationTimestamp: "2026-12-25T21:14:17Z"
    name: creds
    namespace: restore-live-writing
    uid: 30cd5c61-ee15-451e-921f-dfa0403bdfc2
  type: Opaque
