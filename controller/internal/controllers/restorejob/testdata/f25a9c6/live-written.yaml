backups.cozystack.io/backups/restore-live-written/again:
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
    namespace: restore-live-written
    uid: ecb47c4b-293d-4b3c-be3b-7e44d8a0a229
  spec:
    applicationRef:
      apiGroup: apps.cozystack.io
      kind: Etcd
      name: etcd
    driverMetadata:
      cozy-etcd.io/cluster-id: 8ecc24144350
      cozy-etcd.io/cluster-spec: '{"additionalMetadata":{"labels":{"cozystack.io/service":"etcd"}},"options":{"quotaBackendBytes":1073741824,"snapshotCount":10000},"progressDeadlineSeconds":600,"replicas":1,"storage":{"medium":"","size":"1Gi"},"version":"3.6.11"}'
      cozy-etcd.io/cluster-uid: 8ecc2414-4350-41c4-ae79-1c74cd0b0515
      cozy-etcd.io/etcd-version: 3.6.11
      cozy-etcd.io/revision: "1000"
      etcd.aenix.io/backup-name: again-376c06b6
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
      uri: s3://b/p/again-376c06b6.db
    conditions:
    - lastTransitionTime: "2026-12-25T21:15:18Z"
      message: s3://b/p/again-376c06b6.db, 20512 bytes, sha256:5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a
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
backups.cozystack.io/backups/restore-live-written/good:
  apiVersion: backups.cozystack.io/v1alpha1
  kind: Backup
  metadata:
    creationTimestamp: "2026-12-25T21:14:16Z"
    generation: 1
    name: good
    namespace: restore-live-written
    uid: 7339869f-6079-4b54-90fc-8867d2463432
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
backups.cozystack.io/restorejobs/restore-live-written/again:
  apiVersion: backups.cozystack.io/v1alpha1
  kind: RestoreJob
  metadata:
    annotations:
      cozy-etcd.io/run-as-uid: 376c06b6-16d7-4814-af88-d8953279a548
    creationTimestamp: "2026-12-25T21:14:17Z"
    finalizers:
    - cozy-etcd.io/restore
    generation: 2
    labels:
      cozy-etcd.io/driver: etcd-controller
    name: again
    namespace: restore-live-written
    uid: 376c06b6-16d7-4814-af88-d8953279a548
  spec:
    backupRef:
      name: good
    options:
      controlPlane: kube
      restoreTimeoutSeconds: 900
  status:
    conditions:
    - lastTransitionTime: "2026-12-25T21:14:59Z"
      message: putting restore-live-written/kube to sleep
      observedGeneration: 2
      reason: Sleeping
      status: "False"
      type: Ready
    - lastTransitionTime: "2026-12-25T21:14:59Z"
      message: putting restore-live-written/kube to sleep
      observedGeneration: 2
      reason: Sleeping
      status: "True"
      type: Reconciling
    - lastTransitionTime: "2026-12-25T21:15:04Z"
      message: sha256 4516d0a09a232b952f12c24ec9c36a4fb032cdff3bfe049ff2346fee72a21c30
        of the spec from LiveCluster, in record restore-376c06b6-16d7-4814-af88-d8953279a548
      observedGeneration: 2
      reason: Captured
      status: "True"
      type: Captured
    - lastTransitionTime: "2026-12-25T21:15:11Z"
      message: below /a_kube/ 0 objects vanish, 0 appear and 300 change; see ConfigMap
        again-report
      observedGeneration: 2
      reason: Reported
      status: "True"
      type: Reported
    - lastTransitionTime: "2026-12-25T21:15:26Z"
      message: Backup "again" holds the state before the restore
      observedGeneration: 2
      reason: SafetySnapshotStored
      status: "True"
      type: SafetyCopied
    message: putting restore-live-written/kube to sleep
    phase: Running
    startedAt: "2026-12-25T21:14:59Z"
configmaps/cozy-etcd/restore-376c06b6-16d7-4814-af88-d8953279a548:
  apiVersion: v1
  binaryData:
    cluster.json.gz: H4sIAAAAAAAA/7STzW7bMBCE32XPlCIqblLw1iT9O+TUNIcUPazFdUyYIlly5dYx9O6FJP/IqeMUBXqUNOLsfJxdAwZzTzEZ70ABcaUzHygi+5hX/mmVGKtFbvzZUqINcyxBwMI4DQrec6WvbZOYIgioiVEjI6g1oHOekY13qXvsPuVzsnWe5meRLGGizGFNG8fN30clKWDV6SIl9pEya5aU/YyGmRy0AixOyfYuGEK+aKYUHTGlbuQaHT6SzqYrUPCJbA0Ceg/23i4M5zPb/Kp0Jz2c5oTotXk2nh8MWZ1AffsnwLP+77tV6JyGo+7l7v297OLO1Jj4TD1jPnx+gfq6FacEm4zrtpftCc/UacbDsScJvyrZe/fKFKjaWGttunRobw9yj8c74JkoLs34LB9GdH40nvEKqwU5fbViStvZksOQ5p6vfeN4ByFSsKbCvYp9xEcazkrmaY9rub3rwXbgE0H1pcoq7zh6a/uVGXowFONdCHYFAtj0RSyL8iKTZVa+uSulkhMlLx+gFf+xTYmRmx5Ovg1ZDcv9+Wb3wrvhEnYcIqFe3VI9pZj+jHww37PAX4NGJhCQmmmk5JvY79VmjJdBlJMHaL8LONzYv1nNbZeON2nfo+MtGpy6fKMeHWmRLC7PLyfybTkR8KxLsiiKohUQon+MlNINobbG0RfqwCZQF0UhYF81KWDUs5q0aWpQ0DHrGwfyo+mC7SoH5/lFLiW07e8AAAD//9UIHejYBQAA
  data:
    record.json: |-
      {
        "formatVersion": 1,
        "job": {
          "namespace": "restore-live-written",
          "name": "again",
          "uid": "376c06b6-16d7-4814-af88-d8953279a548"
        },
        "application": "etcd",
        "createdAt": "2026-12-25T21:15:02Z",
        "timeoutSeconds": 900,
        "prefix": "/a_kube/",
        "controlPlane": "restore-live-written/kube",
        "backupUID": "7339869f-6079-4b54-90fc-8867d2463432",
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
          "liveMember": "etcd-8ecc0.etcd.restore-live-written.svc",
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
          "clusterUID": "8ecc2414-4350-41c4-ae79-1c74cd0b0515",
          "snapshot": "again-376c06b6",
          "backup": "again",
          "source": {
            "endpoint": "http://s3:9000",
            "bucket": "b",
            "key": "p/again-376c06b6.db",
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
        "written": {
          "keys": 300,
          "at": "2026-12-25T21:15:30Z",
          "milliseconds": 896
        },
        "asleepAt": "2026-12-25T21:15:28.079903Z",
        "specFrom": "LiveCluster",
        "sha256": "4516d0a09a232b952f12c24ec9c36a4fb032cdff3bfe049ff2346fee72a21c30",
        "oldUID": "8ecc2414-4350-41c4-ae79-1c74cd0b0515",
        "oldClusterID": "8ecc24144350",
        "steps": {
          "Sleep": "2026-12-25T21:15:25Z",
          "Write": "2026-12-25T21:15:28Z"
        }
      }
  kind: ConfigMap
  metadata:
    annotations:
      cozy-etcd.io/application: restore-live-written/etcd
      cozy-etcd.io/restorejob: restore-live-written/again
    creationTimestamp: "2026-12-25T21:15:03Z"
    labels:
      cozy-etcd.io/namespace: restore-live-written
      cozy-etcd.io/record: restore
    name: restore-376c06b6-16d7-4814-af88-d8953279a548
    namespace: cozy-etcd
    uid: 5be66fa6-374a-4cec-8d93-9f945147e7cf
configmaps/restore-live-written/again-report:
  apiVersion: v1
  data:
    report.json: |
      {
        "formatVersion": 1,
        "namespace": "restore-live-written",
        "restoreJob": "again",
        "application": "etcd",
        "backup": "good",
        "dryRun": false,
        "writtenAt": "2026-12-25T21:15:10Z",
        "snapshot": {
          "takenAt": "2026-12-25T21:14:16Z",
          "revision": 0,
          "keys": 0,
          "bytes": 8700,
          "objectBytes": 0
        },
        "live": {
          "member": "etcd-8ecc0.etcd.restore-live-written.svc",
          "revision": 1000
        },
        "revisionDistance": 1000,
        "scope": {
          "controlPlane": "restore-live-written/kube",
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
              "restore-live-written/kube"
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
      Restore of restore-live-written/etcd from Backup good (RestoreJob again), written 2026-12-25 21:15:10 UTC
      Snapshot:  taken 2026-12-25 21:14:16 UTC, etcd of unknown version, revision 0, 0 keys, 8700 bytes in them, 0 bytes in S3
      Live:      member etcd-8ecc0.etcd.restore-live-written.svc is at revision 1000
      Distance:  1000 revisions
      Scope:     restore-live-written/kube, below /a_kube/: 0 objects vanish, 0 appear, 300 change
             0 vanish      0 appear    300 change  configmaps in ns
      Away:      about 1 s, and for as long as its API servers take to stop and start
      Fit:       yes: 0 bytes in use, a quota of 1073741824, a volume of 1073741824; etcd unknown onto 3.6.11; auth false and false
  kind: ConfigMap
  metadata:
    creationTimestamp: "2026-12-25T21:15:11Z"
    name: again-report
    namespace: restore-live-written
    ownerReferences:
    - apiVersion: backups.cozystack.io/v1alpha1
      blockOwnerDeletion: true
      controller: true
      kind: RestoreJob
      name: again
      uid: 376c06b6-16d7-4814-af88-d8953279a548
    uid: f0ca42f1-3b58-4f3f-a217-6766403b7ccf
deployments/restore-live-written/kube:
  apiVersion: apps/v1
  kind: Deployment
  metadata:
    creationTimestamp: "2026-12-25T21:14:51Z"
    generation: 1
    name: kube
    namespace: restore-live-written
    ownerReferences:
    - apiVersion: kamaji.clastix.io/v1alpha1
      blockOwnerDeletion: true
      controller: true
      kind: TenantControlPlane
      name: kube
      uid: 88c80c22-53dc-45a1-9024-d30946ea40f6
    uid: 5cf0daf6-8ba0-45f1-a678-f3b0207127cc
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
etcd-operator.cozystack.io/etcdclusters/restore-live-written/etcd:
  apiVersion: etcd-operator.cozystack.io/v1alpha2
  kind: EtcdCluster
  metadata:
    annotations:
      meta.helm.sh/release-name: etcd
      meta.helm.sh/release-namespace: restore-live-written
    creationTimestamp: "2026-12-25T21:14:17Z"
    generation: 1
    labels:
      app.kubernetes.io/managed-by: Helm
      helm.toolkit.fluxcd.io/name: etcd
      helm.toolkit.fluxcd.io/namespace: restore-live-written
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
    namespace: restore-live-written
    uid: 8ecc2414-4350-41c4-ae79-1c74cd0b0515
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
    clusterID: 8ecc24144350
    conditions:
    - lastTransitionTime: "2026-12-25T21:14:24Z"
      message: says the operator
      observedGeneration: 1
      reason: Reconciled
      status: "False"
      type: Progressing
    readyMembers: 1
etcd-operator.cozystack.io/etcdmembers/restore-live-written/etcd-8ecc0:
  apiVersion: etcd-operator.cozystack.io/v1alpha2
  kind: EtcdMember
  metadata:
    creationTimestamp: "2026-12-25T21:14:20Z"
    generation: 1
    labels:
      app.kubernetes.io/managed-by: etcd-operator
      etcd-operator.cozystack.io/cluster: etcd
    name: etcd-8ecc0
    namespace: restore-live-written
    ownerReferences:
    - apiVersion: etcd-operator.cozystack.io/v1alpha2
      blockOwnerDeletion: true
      controller: true
      kind: EtcdCluster
      name: etcd
      uid: 8ecc2414-4350-41c4-ae79-1c74cd0b0515
    uid: 5fe21dc5-dbbf-49cd-b08f-bc877b2ce4c9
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
etcd-operator.cozystack.io/etcdsnapshots/restore-live-written/again-376c06b6:
  apiVersion: etcd-operator.cozystack.io/v1alpha2
  kind: EtcdSnapshot
  metadata:
    annotations:
      cozy-etcd.io/cluster-id: 8ecc24144350
      cozy-etcd.io/cluster-spec: '{"additionalMetadata":{"labels":{"cozystack.io/service":"etcd"}},"options":{"quotaBackendBytes":1073741824,"snapshotCount":10000},"progressDeadlineSeconds":600,"replicas":1,"storage":{"medium":"","size":"1Gi"},"version":"3.6.11"}'
      cozy-etcd.io/cluster-uid: 8ecc2414-4350-41c4-ae79-1c74cd0b0515
      cozy-etcd.io/etcd-version: 3.6.11
      cozy-etcd.io/parameters: "null"
      cozy-etcd.io/revision: "1000"
      cozy-etcd.io/strategy: s3
    creationTimestamp: "2026-12-25T21:15:15Z"
    generation: 1
    labels:
      cozy-etcd.io/driver: etcd-controller
      cozy-etcd.io/restorejob: again
    name: again-376c06b6
    namespace: restore-live-written
    ownerReferences:
    - apiVersion: backups.cozystack.io/v1alpha1
      blockOwnerDeletion: true
      controller: true
      kind: RestoreJob
      name: again
      uid: 376c06b6-16d7-4814-af88-d8953279a548
    uid: 350230f3-859a-4f25-8e84-bbb0e0b4eaf7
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
      uri: s3://b/p/again-376c06b6.db
    conditions:
    - lastTransitionTime: "2026-12-25T21:15:18Z"
      message: says the operator
      reason: SnapshotStored
      status: "True"
      type: Ready
    phase: Complete
helm.toolkit.fluxcd.io/helmreleases/restore-live-written/etcd:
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
    namespace: restore-live-written
    uid: 0cd262ac-13fb-48e7-baa6-bdb348617d9b
  spec:
    chartRef:
      kind: OCIRepository
      name: etcd
    interval: 1m0s
  status:
    observedGeneration: -1
kamaji.clastix.io/tenantcontrolplanes/restore-live-written/kube:
  apiVersion: kamaji.clastix.io/v1alpha1
  kind: TenantControlPlane
  metadata:
    annotations:
      cozy-etcd.io/asleep-for: 376c06b6-16d7-4814-af88-d8953279a548
      cozy-etcd.io/replicas-before: "2"
    creationTimestamp: "2026-12-25T21:14:50Z"
    generation: 2
    name: kube
    namespace: restore-live-written
    uid: 88c80c22-53dc-45a1-9024-d30946ea40f6
  spec:
    controlPlane:
      deployment:
        replicas: 0
      service:
        serviceType: ClusterIP
    dataStore: restore-live-written
    kubernetes:
      kubelet: {}
      version: v1.34.0
    networkProfile:
      port: 6443
  status:
    storage:
      dataStoreName: restore-live-written
      setup:
        schema: a_kube
leases/restore-live-written/etcd-lock.cozy-etcd.io:
  apiVersion: coordination.k8s.io/v1
  kind: Lease
  metadata:
    annotations:
      cozy-etcd.io/application: etcd
    creationTimestamp: "2026-12-25T21:14:57Z"
    labels:
      app.kubernetes.io/managed-by: etcd-controller
      cozy-etcd.io/lock: application
    name: etcd-lock.cozy-etcd.io
    namespace: restore-live-written
    uid: 23006cc0-e5cd-4e85-b557-92eae8485d04
  spec:
    acquireTime: "2026-12-25T21:14:57.784755Z"
    holderIdentity: RestoreJob/again/376c06b6-16d7-4814-af88-d8953279a548
    leaseTransitions: 1
persistentvolumeclaims/restore-live-written/data-etcd-8ecc0:
  apiVersion: v1
  kind: PersistentVolumeClaim
  metadata:
    creationTimestamp: "2026-12-25T21:14:20Z"
    finalizers:
    - kubernetes.io/pvc-protection
    labels:
      app.kubernetes.io/managed-by: etcd-operator
      etcd-operator.cozystack.io/cluster: etcd
    name: data-etcd-8ecc0
    namespace: restore-live-written
    ownerReferences:
    - apiVersion: etcd-operator.cozystack.io/v1alpha2
      blockOwnerDeletion: true
      controller: true
      kind: EtcdMember
      name: etcd-8ecc0
      uid: 5fe21dc5-dbbf-49cd-b08f-bc877b2ce4c9
    uid: d4be6836-8cd1-4a27-910c-88a4909b3da6
  spec:
    accessModes:
    - ReadWriteOnce
    resources:
      requests:
        storage: 1Gi
    volumeMode: Filesystem
  status:
    phase: Pending
pods/restore-live-written/etcd-8ecc0:
  apiVersion: v1
  kind: Pod
  metadata:
    creationTimestamp: "2026-12-25T21:14:21Z"
    generation: 1
    labels:
      app.kubernetes.io/managed-by: etcd-operator
      etcd-operator.cozystack.io/cluster: etcd
    name: etcd-8ecc0
    namespace: restore-live-written
    ownerReferences:
    - apiVersion: etcd-operator.cozystack.io/v1alpha2
      blockOwnerDeletion: true
      controller: true
      kind: EtcdMember
      name: etcd-8ecc0
      uid: 5fe21dc5-dbbf-49cd-b08f-bc877b2ce4c9
    uid: 39397de9-37fb-4f29-818d-ddd7edc0a84e
  spec:
    containers:
    - image: etcd
      name: etcd
  status:
    phase: Pending
    qosClass: BestEffort
replicasets/restore-live-written/kube-1:
  apiVersion: apps/v1
  kind: ReplicaSet
  metadata:
    creationTimestamp: "2026-12-25T21:14:51Z"
    generation: 1
    name: kube-1
    namespace: restore-live-written
    ownerReferences:
    - apiVersion: apps/v1
      blockOwnerDeletion: true
      controller: true
      kind: Deployment
      name: kube
      uid: 5cf0daf6-8ba0-45f1-a678-f3b0207127cc
    uid: 4f4d6b69-c423-4452-94c3-1a452c6a08eb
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
secrets/restore-live-written/creds:
  apiVersion: v1
  data:
    AWS_ACCESS_KEY_ID: YQ==
    AWS_SECRET_ACCESS_KEY: cA==
  kind: Secret
  metadata:
    creationTimestamp: "2026-12-25T21:14:17Z"
    name: creds
    namespace: restore-live-written
    uid: 94a2db4e-6dce-4b7e-b3cb-77e2f576765d
  type: Opaque
