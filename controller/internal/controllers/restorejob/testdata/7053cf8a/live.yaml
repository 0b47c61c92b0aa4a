backups.cozystack.io/backups/restore-live/again:
  apiVersion: backups.cozystack.io/v1alpha1
  kind: Backup
  metadata:
    creationTimestamp: "2027-01-04T22:12:00Z"
    generation: 1
    labels:
      cozy-etcd.io/application: etcd
      cozy-etcd.io/driver: etcd-controller
      cozy-etcd.io/proof: Pending
      cozy-etcd.io/restorejob: again
    name: again
    namespace: restore-live
    uid: 09eb5ec1-1703-40f0-9c13-f0766310aa20
  spec:
    applicationRef:
      apiGroup: apps.cozystack.io
      kind: Etcd
      name: etcd
    driverMetadata:
      cozy-etcd.io/cluster-id: d3884cf1170e
      cozy-etcd.io/cluster-spec: '{"additionalMetadata":{"labels":{"cozystack.io/service":"etcd"}},"options":{"quotaBackendBytes":1073741824,"snapshotCount":10000},"progressDeadlineSeconds":600,"replicas":1,"storage":{"medium":"","size":"1Gi"},"version":"3.6.11"}'
      cozy-etcd.io/cluster-uid: d3884cf1-170e-4169-8034-7dcd89fcd421
      cozy-etcd.io/control-planes: '[{"namespace":"restore-live","name":"kube","dataStore":"restore-live","dataStoreSchema":"a_kube","uid":"f47a5aca-4dd7-4265-a94f-7eb2543fe2d8","kubernetesVersion":"v1.34.0"}]'
      cozy-etcd.io/etcd-version: 3.6.11
      cozy-etcd.io/lineage: d3884cf1-170e-4169-8034-7dcd89fcd421
      cozy-etcd.io/revision: "1000"
      cozy-etcd.io/safety-for: again
      etcd.aenix.io/backup-name: again-fef49e69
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
    takenAt: "2027-01-04T22:12:00Z"
  status:
    artifact:
      checksum: sha256:5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a
      sizeBytes: 20512
      uri: s3://b/p/again-fef49e69.db
    conditions:
    - lastTransitionTime: "2027-01-04T22:12:00Z"
      message: s3://b/p/again-fef49e69.db, 20512 bytes, sha256:5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a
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
backups.cozystack.io/backups/restore-live/again-37cffad8:
  apiVersion: backups.cozystack.io/v1alpha1
  kind: Backup
  metadata:
    creationTimestamp: "2027-01-04T22:11:59Z"
    generation: 1
    labels:
      cozy-etcd.io/application: etcd
      cozy-etcd.io/driver: etcd-controller
      cozy-etcd.io/proof: Pending
      cozy-etcd.io/restorejob: again
    name: again-37cffad8
    namespace: restore-live
    uid: 5ea4e5de-fdc3-43f0-86bb-c670bee07f84
  spec:
    applicationRef:
      apiGroup: apps.cozystack.io
      kind: Etcd
      name: etcd
    driverMetadata:
      cozy-etcd.io/cluster-id: d3884cf1170e
      cozy-etcd.io/cluster-spec: '{"additionalMetadata":{"labels":{"cozystack.io/service":"etcd"}},"options":{"quotaBackendBytes":1073741824,"snapshotCount":10000},"progressDeadlineSeconds":600,"replicas":1,"storage":{"medium":"","size":"1Gi"},"version":"3.6.11"}'
      cozy-etcd.io/cluster-uid: d3884cf1-170e-4169-8034-7dcd89fcd421
      cozy-etcd.io/control-planes: '[{"namespace":"restore-live","name":"kube","dataStore":"restore-live","dataStoreSchema":"a_kube","uid":"f47a5aca-4dd7-4265-a94f-7eb2543fe2d8","kubernetesVersion":"v1.34.0"}]'
      cozy-etcd.io/etcd-version: 3.6.11
      cozy-etcd.io/lineage: d3884cf1-170e-4169-8034-7dcd89fcd421
      cozy-etcd.io/revision: "1000"
      cozy-etcd.io/safety-for: again
      etcd.aenix.io/backup-name: again-37cffad8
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
    takenAt: "2027-01-04T22:11:59Z"
  status:
    artifact:
      checksum: sha256:5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a
      sizeBytes: 20512
      uri: s3://b/p/again-37cffad8.db
    conditions:
    - lastTransitionTime: "2027-01-04T22:11:59Z"
      message: s3://b/p/again-37cffad8.db, 20512 bytes, sha256:5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a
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
    creationTimestamp: "2027-01-04T22:11:58Z"
    generation: 1
    name: good
    namespace: restore-live
    uid: c52ddb17-6da6-4afb-9c00-dbad03c5f5b1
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
    takenAt: "2027-01-04T22:11:58Z"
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
      cozy-etcd.io/run-as-uid: 37cffad8-aafb-4a90-aeb0-fff78b5ddfdc
    creationTimestamp: "2027-01-04T22:11:58Z"
    finalizers:
    - cozy-etcd.io/restore
    generation: 2
    labels:
      cozy-etcd.io/driver: etcd-controller
    name: again
    namespace: restore-live
    uid: 37cffad8-aafb-4a90-aeb0-fff78b5ddfdc
  spec:
    backupRef:
      name: good
    options:
      controlPlane: kube
      restoreTimeoutSeconds: 900
  status:
    conditions:
    - lastTransitionTime: "2027-01-04T22:11:59Z"
      message: checking the snapshot against the current objects once more
      observedGeneration: 2
      reason: Preparing
      status: "False"
      type: Ready
    - lastTransitionTime: "2027-01-04T22:11:59Z"
      message: checking the snapshot against the current objects once more
      observedGeneration: 2
      reason: Preparing
      status: "True"
      type: Reconciling
    - lastTransitionTime: "2027-01-04T22:11:59Z"
      message: sha256 a44bfe50c34047d403b7d13d25f3ef3632ba39f4c120f25cdc68f98302f1808b
        of the spec from LiveCluster, in checkpoint restore-37cffad8-aafb-4a90-aeb0-fff78b5ddfdc
      observedGeneration: 2
      reason: Captured
      status: "True"
      type: Captured
    - lastTransitionTime: "2027-01-04T22:11:59Z"
      message: below /a_kube/, 0 objects to delete, 0 to create and 300 to update;
        see ConfigMap again-report
      observedGeneration: 2
      reason: Reported
      status: "True"
      type: Reported
    - lastTransitionTime: "2027-01-04T22:12:00Z"
      message: Backup "again" holds the state before the restore
      observedGeneration: 2
      reason: SafetySnapshotStored
      status: "True"
      type: SafetyCopied
    message: checking the snapshot against the current objects once more
    phase: Running
    startedAt: "2027-01-04T22:11:59Z"
configmaps/cozy-etcd/restore-37cffad8-aafb-4a90-aeb0-fff78b5ddfdc:
  apiVersion: v1
  binaryData:
    cluster.json.gz: H4sIAAAAAAAA/7STzW7bOhCF32XWlCIquckFd03Sv0VWTbNo0cVYHMeEKZIlKaOKoXcvKMmW7DoOUKBLiYczcz6e2QI69UQ+KGtAAMVKZtaRx2h9XtmXNkSs1rmyFxuO2q2wBAZrZSQIeB8reaebEMkDg5oiSowIYgtojI0YlTUhfaajfEW6zsPqwpMmDJQZrGnsON4+KQkOq6TzFKL1lGm1IegYaFyQ7qujc/m6WZA3FCmkUWs0+EwyW7Qg4BPpGhj0taO1eq1ivtTNr0om6eEUZ0SvzTH2+qBIywDi+18BXfa3H1uXOgylnvj+/xNPNpdiTngpjhgPx69Q3nbsnGD0tu162UR2Kc6zHcqeJfumZOrdK4OjamwtpUruUD8c+J6Pd8AzkN+oeS3rZnR+NjbiLVZrMvK2jRR2swWDLqxsvLONiXsInpxWFU6qaD0+01ArqJcJ12b31kPbgY8H0Ycpq6yJ3mrdr8iQgyEY75zTLTCIqg9gWZQ3WcGz4uqxLAXn4r/rb9Cxf5imEDE2PZx8Z7Ialvnz/f6HNcMj7Dl4Qtk+UL0gH/60fDDfkeGvTmIkYBCahadgG9/v0zjGGyB+MDjc1HMrucvQ6QRN+TmdnqFD8jXLz4n08OLm8uaK/19eMTjKEC+KougYOG+fPYVwTyi1MvSFEtAA4rooGEwR4wxm+apJqqYGAYlVnzTgH1Uyto8aXObXOefQdb8DAAD//yUk6pDABQAA
  data:
    record.json: |-
      {
        "formatVersion": 1,
        "job": {
          "namespace": "restore-live",
          "name": "again",
          "uid": "37cffad8-aafb-4a90-aeb0-fff78b5ddfdc"
        },
        "application": "etcd",
        "createdAt": "2027-01-04T22:11:59Z",
        "beganAt": "2027-01-04T22:11:59.023596Z",
        "timeoutSeconds": 900,
        "prefix": "/a_kube/",
        "controlPlane": "restore-live/kube",
        "attempt": {
          "step": "WriteBack",
          "process": 1799100718891739391
        },
        "backupUID": "c52ddb17-6da6-4afb-9c00-dbad03c5f5b1",
        "lineage": "d3884cf1-170e-4169-8034-7dcd89fcd421",
        "previousLineage": "d3884cf1-170e-4169-8034-7dcd89fcd421",
        "source": {
          "endpoint": "http://s3:9000",
          "bucket": "b",
          "key": "p/x.db",
          "region": "r",
          "forcePathStyle": true,
          "credentialsSecretName": "creds"
        },
        "revision": 900,
        "takenAt": "2027-01-04T22:11:58Z",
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
          "liveMember": "etcd-d3880.etcd.restore-live.svc",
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
          ],
          "controlPlaneUID": "f47a5aca-4dd7-4265-a94f-7eb2543fe2d8"
        },
        "strategy": "s3",
        "safety": {
          "clusterUID": "d3884cf1-170e-4169-8034-7dcd89fcd421",
          "snapshot": "again-fef49e69",
          "backup": "again",
          "source": {
            "endpoint": "http://s3:9000",
            "bucket": "b",
            "key": "p/again-fef49e69.db",
            "region": "r",
            "forcePathStyle": true,
            "credentialsSecretName": "creds"
          },
          "renewed": 1,
          "final": true
        },
        "ran": {
          "version": "3.6.11"
        },
        "asleepAt": "2027-01-04T22:12:00.270267Z",
        "specFrom": "LiveCluster",
        "sha256": "a44bfe50c34047d403b7d13d25f3ef3632ba39f4c120f25cdc68f98302f1808b",
        "oldUID": "d3884cf1-170e-4169-8034-7dcd89fcd421",
        "oldClusterID": "d3884cf1170e",
        "steps": {
          "Sleep": "2027-01-04T22:12:00Z",
          "Write": "2027-01-04T22:12:00Z"
        }
      }
  kind: ConfigMap
  metadata:
    annotations:
      cozy-etcd.io/application: restore-live/etcd
      cozy-etcd.io/restorejob: restore-live/again
    creationTimestamp: "2027-01-04T22:11:59Z"
    labels:
      cozy-etcd.io/namespace: restore-live
      cozy-etcd.io/record: restore
    name: restore-37cffad8-aafb-4a90-aeb0-fff78b5ddfdc
    namespace: cozy-etcd
    uid: 1556f179-846f-4bbc-bb1b-6ea0c0e92a9b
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
        "writtenAt": "2027-01-04T22:11:59Z",
        "snapshot": {
          "takenAt": "2027-01-04T22:11:58Z",
          "revision": 0,
          "keys": 0,
          "bytes": 8745,
          "objectBytes": 0
        },
        "live": {
          "member": "etcd-d3880.etcd.restore-live.svc",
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
      Restore of restore-live/etcd from Backup good (RestoreJob again), written 2027-01-04 22:11:59 UTC
      Snapshot:  taken 2027-01-04 22:11:58 UTC, etcd of unknown version, revision 0, 0 keys, 8.5 KiB of data, 0 B in S3
      Live:      member etcd-d3880.etcd.restore-live.svc is at revision 1000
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
        etcd authentication: off in the snapshot, off in the cluster
  kind: ConfigMap
  metadata:
    creationTimestamp: "2027-01-04T22:11:59Z"
    name: again-report
    namespace: restore-live
    ownerReferences:
    - apiVersion: backups.cozystack.io/v1alpha1
      blockOwnerDeletion: true
      controller: true
      kind: RestoreJob
      name: again
      uid: 37cffad8-aafb-4a90-aeb0-fff78b5ddfdc
    uid: d55ff4c3-7158-4dfa-861b-cbde1903cd02
deployments/restore-live/kube:
  apiVersion: apps/v1
  kind: Deployment
  metadata:
    creationTimestamp: "2027-01-04T22:11:56Z"
    generation: 2
    name: kube
    namespace: restore-live
    ownerReferences:
    - apiVersion: kamaji.clastix.io/v1alpha1
      blockOwnerDeletion: true
      controller: true
      kind: TenantControlPlane
      name: kube
      uid: f47a5aca-4dd7-4265-a94f-7eb2543fe2d8
    uid: 3a130400-1d55-4d5d-b497-abf09fb782aa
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
    creationTimestamp: "2027-01-04T22:11:56Z"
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
      time: "2027-01-04T22:11:56Z"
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
      time: "2027-01-04T22:11:56Z"
    name: etcd
    namespace: restore-live
    uid: d3884cf1-170e-4169-8034-7dcd89fcd421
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
    clusterID: d3884cf1170e
    conditions:
    - lastTransitionTime: "2027-01-04T22:11:56Z"
      message: operator message
      observedGeneration: 1
      reason: Reconciled
      status: "False"
      type: Progressing
    readyMembers: 1
etcd-operator.cozystack.io/etcdmembers/restore-live/etcd-d3880:
  apiVersion: etcd-operator.cozystack.io/v1alpha2
  kind: EtcdMember
  metadata:
    creationTimestamp: "2027-01-04T22:11:56Z"
    generation: 1
    labels:
      app.kubernetes.io/managed-by: etcd-operator
      etcd-operator.cozystack.io/cluster: etcd
    name: etcd-d3880
    namespace: restore-live
    ownerReferences:
    - apiVersion: etcd-operator.cozystack.io/v1alpha2
      blockOwnerDeletion: true
      controller: true
      kind: EtcdCluster
      name: etcd
      uid: d3884cf1-170e-4169-8034-7dcd89fcd421
    uid: ad25a624-d787-4767-93de-fe3841a4da9d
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
    - lastTransitionTime: "2027-01-04T22:11:56Z"
      message: ""
      reason: PodReady
      status: "True"
      type: Ready
    isVoter: true
    memberID: "1"
etcd-operator.cozystack.io/etcdsnapshots/restore-live/again-37cffad8:
  apiVersion: etcd-operator.cozystack.io/v1alpha2
  kind: EtcdSnapshot
  metadata:
    annotations:
      cozy-etcd.io/cluster-id: d3884cf1170e
      cozy-etcd.io/cluster-spec: '{"additionalMetadata":{"labels":{"cozystack.io/service":"etcd"}},"options":{"quotaBackendBytes":1073741824,"snapshotCount":10000},"progressDeadlineSeconds":600,"replicas":1,"storage":{"medium":"","size":"1Gi"},"version":"3.6.11"}'
      cozy-etcd.io/cluster-uid: d3884cf1-170e-4169-8034-7dcd89fcd421
      cozy-etcd.io/control-planes: '[{"namespace":"restore-live","name":"kube","dataStore":"restore-live","dataStoreSchema":"a_kube","uid":"f47a5aca-4dd7-4265-a94f-7eb2543fe2d8","kubernetesVersion":"v1.34.0"}]'
      cozy-etcd.io/etcd-version: 3.6.11
      cozy-etcd.io/lineage: d3884cf1-170e-4169-8034-7dcd89fcd421
      cozy-etcd.io/parameters: "null"
      cozy-etcd.io/revision: "1000"
      cozy-etcd.io/safety-for: again
      cozy-etcd.io/strategy: s3
    creationTimestamp: "2027-01-04T22:11:59Z"
    generation: 1
    labels:
      cozy-etcd.io/driver: etcd-controller
      cozy-etcd.io/restorejob: again
    name: again-37cffad8
    namespace: restore-live
    ownerReferences:
    - apiVersion: backups.cozystack.io/v1alpha1
      blockOwnerDeletion: true
      controller: true
      kind: RestoreJob
      name: again
      uid: 37cffad8-aafb-4a90-aeb0-fff78b5ddfdc
    uid: 29e37db4-dce6-40e7-bbd8-2711017fd5db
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
      uri: s3://b/p/again-37cffad8.db
    conditions:
    - lastTransitionTime: "2027-01-04T22:11:59Z"
      message: operator message
      reason: SnapshotStored
      status: "True"
      type: Ready
    phase: Complete
etcd-operator.cozystack.io/etcdsnapshots/restore-live/again-fef49e69:
  apiVersion: etcd-operator.cozystack.io/v1alpha2
  kind: EtcdSnapshot
  metadata:
    annotations:
      cozy-etcd.io/cluster-id: d3884cf1170e
      cozy-etcd.io/cluster-spec: '{"additionalMetadata":{"labels":{"cozystack.io/service":"etcd"}},"options":{"quotaBackendBytes":1073741824,"snapshotCount":10000},"progressDeadlineSeconds":600,"replicas":1,"storage":{"medium":"","size":"1Gi"},"version":"3.6.11"}'
      cozy-etcd.io/cluster-uid: d3884cf1-170e-4169-8034-7dcd89fcd421
      cozy-etcd.io/control-planes: '[{"namespace":"restore-live","name":"kube","dataStore":"restore-live","dataStoreSchema":"a_kube","uid":"f47a5aca-4dd7-4265-a94f-7eb2543fe2d8","kubernetesVersion":"v1.34.0"}]'
      cozy-etcd.io/etcd-version: 3.6.11
      cozy-etcd.io/lineage: d3884cf1-170e-4169-8034-7dcd89fcd421
      cozy-etcd.io/parameters: "null"
      cozy-etcd.io/revision: "1000"
      cozy-etcd.io/safety-for: again
      cozy-etcd.io/strategy: s3
    creationTimestamp: "2027-01-04T22:12:00Z"
    generation: 1
    labels:
      cozy-etcd.io/driver: etcd-controller
      cozy-etcd.io/restorejob: again
    name: again-fef49e69
    namespace: restore-live
    ownerReferences:
    - apiVersion: backups.cozystack.io/v1alpha1
      blockOwnerDeletion: true
      controller: true
      kind: RestoreJob
      name: again
      uid: 37cffad8-aafb-4a90-aeb0-fff78b5ddfdc
    uid: f0707ef7-c4c9-48d1-8e2e-5c09a59f8d95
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
      uri: s3://b/p/again-fef49e69.db
    conditions:
    - lastTransitionTime: "2027-01-04T22:12:00Z"
      message: operator message
      reason: SnapshotStored
      status: "True"
      type: Ready
    phase: Complete
helm.toolkit.fluxcd.io/helmreleases/restore-live/etcd:
  apiVersion: helm.toolkit.fluxcd.io/v2
  kind: HelmRelease
  metadata:
    creationTimestamp: "2027-01-04T22:11:56Z"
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
      time: "2027-01-04T22:11:56Z"
    name: etcd
    namespace: restore-live
    uid: cdcff4d2-5687-4c61-9d17-ebddcfd6ce85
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
      cozy-etcd.io/asleep-for: 37cffad8-aafb-4a90-aeb0-fff78b5ddfdc
      cozy-etcd.io/replicas-before: "2"
      kamaji.clastix.io/paused: cozy-etcd.io
    creationTimestamp: "2027-01-04T22:11:56Z"
    generation: 2
    name: kube
    namespace: restore-live
    uid: f47a5aca-4dd7-4265-a94f-7eb2543fe2d8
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
    creationTimestamp: "2027-01-04T22:11:59Z"
    labels:
      app.kubernetes.io/managed-by: etcd-controller
      cozy-etcd.io/lock: application
    name: etcd-lock.cozy-etcd.io
    namespace: restore-live
    uid: c1422d3f-e84f-49ab-aaff-3b56d6716429
  spec:
    acquireTime: "2027-01-04T22:11:59.000877Z"
    holderIdentity: RestoreJob/again/37cffad8-aafb-4a90-aeb0-fff78b5ddfdc
    leaseTransitions: 1
persistentvolumeclaims/restore-live/data-etcd-d3880:
  apiVersion: v1
  kind: PersistentVolumeClaim
  metadata:
    creationTimestamp: "2027-01-04T22:11:56Z"
    finalizers:
    - kubernetes.io/pvc-protection
    labels:
      app.kubernetes.io/managed-by: etcd-operator
      etcd-operator.cozystack.io/cluster: etcd
    name: data-etcd-d3880
    namespace: restore-live
    ownerReferences:
    - apiVersion: etcd-operator.cozystack.io/v1alpha2
      blockOwnerDeletion: true
      controller: true
      kind: EtcdMember
      name: etcd-d3880
      uid: ad25a624-d787-4767-93de-fe3841a4da9d
    uid: a1e8a397-9138-4af6-8aad-d4222b523a15
  spec:
    accessModes:
    - ReadWriteOnce
    resources:
      requests:
        storage: 1Gi
    volumeMode: Filesystem
  status:
    phase: Pending
pods/restore-live/etcd-d3880:
  apiVersion: v1
  kind: Pod
  metadata:
    creationTimestamp: "2027-01-04T22:11:56Z"
    generation: 1
    labels:
      app.kubernetes.io/managed-by: etcd-operator
      etcd-operator.cozystack.io/cluster: etcd
    name: etcd-d3880
    namespace: restore-live
    ownerReferences:
    - apiVersion: etcd-operator.cozystack.io/v1alpha2
      blockOwnerDeletion: true
      controller: true
      kind: EtcdMember
      name: etcd-d3880
      uid: ad25a624-d787-4767-93de-fe3841a4da9d
    uid: 0d8c4ad6-95ab-46f8-93b8-c30f29bf6a54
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
    creationTimestamp: "2027-01-04T22:11:56Z"
    generation: 1
    name: kube-1
    namespace: restore-live
    ownerReferences:
    - apiVersion: apps/v1
      blockOwnerDeletion: true
      controller: true
      kind: Deployment
      name: kube
      uid: 3a130400-1d55-4d5d-b497-abf09fb782aa
    uid: 7babfbdb-26b7-4f18-8336-7b2e7df01a45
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
    creationTimestamp: "2027-01-04T22:11:56Z"
    name: creds
    namespace: restore-live
    uid: 645ee46b-a5de-4348-92f6-976f35b4f373
  type: Opaque
