backups.cozystack.io/backups/restore-safety-verified/again:
  apiVersion: backups.cozystack.io/v1alpha1
  kind: Backup
  metadata:
    creationTimestamp: "2027-01-02T18:23:35Z"
    generation: 1
    labels:
      cozy-etcd.io/application: etcd
      cozy-etcd.io/driver: etcd-controller
      cozy-etcd.io/proof: Pending
      cozy-etcd.io/restorejob: again
    name: again
    namespace: restore-safety-verified
    uid: 4f6f3cef-6abe-4c80-9447-b2a172f546a2
  spec:
    applicationRef:
      apiGroup: apps.cozystack.io
      kind: Etcd
      name: etcd
    driverMetadata:
      cozy-etcd.io/cluster-id: 11a9c1f67071
      cozy-etcd.io/cluster-spec: '{"additionalMetadata":{"labels":{"cozystack.io/service":"etcd"}},"options":{"quotaBackendBytes":1073741824,"snapshotCount":10000},"progressDeadlineSeconds":600,"replicas":1,"storage":{"medium":"","size":"1Gi"},"version":"3.6.11"}'
      cozy-etcd.io/cluster-uid: 11a9c1f6-7071-4bfd-a68d-e3cddf6577ee
      cozy-etcd.io/control-planes: '[]'
      cozy-etcd.io/etcd-version: 3.6.11
      cozy-etcd.io/lineage: 11a9c1f6-7071-4bfd-a68d-e3cddf6577ee
      cozy-etcd.io/revision: "1000"
      cozy-etcd.io/safety-for: again
      etcd.aenix.io/backup-name: again-6089864d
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
      uri: s3://b/p/again-6089864d.db
    conditions:
    - lastTransitionTime: "2027-01-02T18:23:34Z"
      message: s3://b/p/again-6089864d.db, 20512 bytes, sha256:5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a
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
backups.cozystack.io/backups/restore-safety-verified/good:
  apiVersion: backups.cozystack.io/v1alpha1
  kind: Backup
  metadata:
    creationTimestamp: "2027-01-02T18:23:31Z"
    generation: 1
    name: good
    namespace: restore-safety-verified
    uid: 9182017f-79a8-4c01-8d42-349ef0c3e6c1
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
backups.cozystack.io/restorejobs/restore-safety-verified/again:
  apiVersion: backups.cozystack.io/v1alpha1
  kind: RestoreJob
  metadata:
    annotations:
      cozy-etcd.io/run-as-uid: 6089864d-4f31-4180-9886-ebe2ccbb5c94
    creationTimestamp: "2027-01-02T18:23:31Z"
    finalizers:
    - cozy-etcd.io/restore
    generation: 1
    labels:
      cozy-etcd.io/driver: etcd-controller
    name: again
    namespace: restore-safety-verified
    uid: 6089864d-4f31-4180-9886-ebe2ccbb5c94
  spec:
    backupRef:
      name: good
    options:
      restoreTimeoutSeconds: 900
  status:
    conditions:
    - lastTransitionTime: "2027-01-02T18:23:31Z"
      message: fetching and verifying the safety snapshot, Backup "again"
      observedGeneration: 1
      reason: Proving
      status: "False"
      type: Ready
    - lastTransitionTime: "2027-01-02T18:23:31Z"
      message: fetching and verifying the safety snapshot, Backup "again"
      observedGeneration: 1
      reason: Proving
      status: "True"
      type: Reconciling
    - lastTransitionTime: "2027-01-02T18:23:31Z"
      message: sha256 1bd66fbcd922e51fd21d67674bda3ed491e6ed086aa2aa514aa7404cc1928894
        of the spec from LiveCluster, in checkpoint restore-6089864d-4f31-4180-9886-ebe2ccbb5c94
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
      message: safety snapshot "again-6089864d" is in progress
      observedGeneration: 1
      reason: SnapshotRunning
      status: "False"
      type: SafetyCopied
    message: fetching and verifying the safety snapshot, Backup "again"
    phase: Running
    startedAt: "2027-01-02T18:23:31Z"
configmaps/cozy-etcd/restore-6089864d-4f31-4180-9886-ebe2ccbb5c94:
  apiVersion: v1
  binaryData:
    cluster.json.gz: H4sIAAAAAAAA/7STzW7bMBCE32XPlCLaQRLw1iT9O+TUNIcUPazFVUyYIllyZVQx9O6FJP/XdYMCPUoacXY+zq4Ag3mimIx3oIC41JkPFJF9zEv/2ibGcpEbf7GUaMMcJyBgYZwGBe+51He2SUwRBNTEqJER1ArQOc/IxrvUP/af8jnZOk/zi0iWMFHmsKa14/rvk5IUsOx1kRL7SFnCirjNlhRNZUhDJ8DijOxghCHki2ZG0RFT6qeu0eEL6WzWgoJPZGsQMNiw93ZhOK9s87PUvfRwoDOiN4y0tv1gyOoE6ts/Ya6Gvx/b0JuNRz3J7fsn2Seu1D73Sh2RHz//gf2qE+cE65irbpDtIFfqPObx2LOQ/yrZeQ/KFKhcW2tt+nRoHw5y7493wDNRXJr9s3zYo/Oj8Yy3WC7I6duWKW1mSw5Dmnu+843jLYRIwZoSdyr2EV9oPCuZ1x2u5eauR9uRTwQ19CorvePorR0WZ+zBWIx3IdgWBLAZujgpJtdZIbNi8ihv1GSqpsUzdOI/tikxcjPAyTchy3HFP99vX3g3XsKWQyTU7QPVM4rp98gH8x0F/ho0MoGA1MwiJd/EYbXWY5wBIZ+h+y7gcGnfuJ2bOp0u065Kp4s0mvUR96p0okiyuJ5eX8qbyaWAozrJoiiKTkCI/iVSSveE2hpHX6hnm0BdFYWAXdukgL2q1aRNU4OCHttQOpAfTR9s2zqY5le5lNB1vwIAAP///M/0y+EFAAA=
  data:
    record.json: |-
      {
        "formatVersion": 1,
        "job": {
          "namespace": "restore-safety-verified",
          "name": "again",
          "uid": "6089864d-4f31-4180-9886-ebe2ccbb5c94"
        },
        "application": "etcd",
        "createdAt": "2027-01-02T18:23:31Z",
        "beganAt": "2027-01-02T18:23:31.728869Z",
        "timeoutSeconds": 900,
        "backupUID": "9182017f-79a8-4c01-8d42-349ef0c3e6c1",
        "lineage": "11a9c1f6-7071-4bfd-a68d-e3cddf6577ee",
        "previousLineage": "11a9c1f6-7071-4bfd-a68d-e3cddf6577ee",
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
          "key": "p/x.prepared-6089864d-4f31-4180-9886-ebe2ccbb5c94.db",
          "bump": 1000100,
          "live": 1000,
          "revision": 1001000
        },
        "findings": {
          "databaseBytes": 0,
          "liveMember": "etcd-11a90",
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
          "clusterUID": "11a9c1f6-7071-4bfd-a68d-e3cddf6577ee",
          "snapshot": "again-6089864d",
          "backup": "again",
          "source": {
            "endpoint": "http://s3:9000",
            "bucket": "b",
            "key": "p/again-6089864d.db",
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
            "key": "p/again-6089864d.prepared-6089864d-4f31-4180-9886-ebe2ccbb5c94.db",
            "bump": 1001000100
          }
        },
        "ran": {
          "version": "3.6.11"
        },
        "specFrom": "LiveCluster",
        "sha256": "1bd66fbcd922e51fd21d67674bda3ed491e6ed086aa2aa514aa7404cc1928894",
        "oldUID": "11a9c1f6-7071-4bfd-a68d-e3cddf6577ee",
        "oldClusterID": "11a9c1f67071"
      }
  kind: ConfigMap
  metadata:
    annotations:
      cozy-etcd.io/application: restore-safety-verified/etcd
      cozy-etcd.io/restorejob: restore-safety-verified/again
    creationTimestamp: "2027-01-02T18:23:31Z"
    labels:
      cozy-etcd.io/namespace: restore-safety-verified
      cozy-etcd.io/record: restore
    name: restore-6089864d-4f31-4180-9886-ebe2ccbb5c94
    namespace: cozy-etcd
    uid: 54d20860-b068-4654-b79e-7a950ea70161
configmaps/restore-safety-verified/again-report:
  apiVersion: v1
  data:
    report.json: |
      {
        "formatVersion": 1,
        "namespace": "restore-safety-verified",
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
          "member": "etcd-11a90",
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
      Restore of restore-safety-verified/etcd from Backup good (RestoreJob again), written 2027-01-02 18:23:32 UTC
      Snapshot:  taken 2027-01-02 18:23:31 UTC, etcd 3.6, revision 900, 7 keys, 0 B of data, 20.0 KiB in S3
      Live:      member etcd-11a90 is at revision 1000 with 0 keys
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
    namespace: restore-safety-verified
    ownerReferences:
    - apiVersion: backups.cozystack.io/v1alpha1
      blockOwnerDeletion: true
      controller: true
      kind: RestoreJob
      name: again
      uid: 6089864d-4f31-4180-9886-ebe2ccbb5c94
    uid: 0b13f8ba-6a78-44ec-a052-9c72a60c2fd6
etcd-operator.cozystack.io/etcdclusters/restore-safety-verified/etcd:
  apiVersion: etcd-operator.cozystack.io/v1alpha2
  kind: EtcdCluster
  metadata:
    annotations:
      meta.helm.sh/release-name: etcd
      meta.helm.sh/release-namespace: restore-safety-verified
    creationTimestamp: "2027-01-02T18:23:30Z"
    generation: 1
    labels:
      app.kubernetes.io/managed-by: Helm
      helm.toolkit.fluxcd.io/name: etcd
      helm.toolkit.fluxcd.io/namespace: restore-safety-verified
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
    namespace: restore-safety-verified
    uid: 11a9c1f6-7071-4bfd-a68d-e3cddf6577ee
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
    clusterID: 11a9c1f67071
    conditions:
    - lastTransitionTime: "2027-01-02T18:23:31Z"
      message: operator message
      observedGeneration: 1
      reason: Reconciled
      status: "False"
      type: Progressing
    readyMembers: 1
etcd-operator.cozystack.io/etcdmembers/restore-safety-verified/etcd-11a90:
  apiVersion: etcd-operator.cozystack.io/v1alpha2
  kind: EtcdMember
  metadata:
    creationTimestamp: "2027-01-02T18:23:31Z"
    generation: 1
    labels:
      app.kubernetes.io/managed-by: etcd-operator
      etcd-operator.cozystack.io/cluster: etcd
    name: etcd-11a90
    namespace: restore-safety-verified
    ownerReferences:
    - apiVersion: etcd-operator.cozystack.io/v1alpha2
      blockOwnerDeletion: true
      controller: true
      kind: EtcdCluster
      name: etcd
      uid: 11a9c1f6-7071-4bfd-a68d-e3cddf6577ee
    uid: 9e38257f-568a-4f41-a121-19d5ad6d93ab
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
etcd-operator.cozystack.io/etcdsnapshots/restore-safety-verified/again-6089864d:
  apiVersion: etcd-operator.cozystack.io/v1alpha2
  kind: EtcdSnapshot
  metadata:
    annotations:
      cozy-etcd.io/cluster-id: 11a9c1f67071
      cozy-etcd.io/cluster-spec: '{"additionalMetadata":{"labels":{"cozystack.io/service":"etcd"}},"options":{"quotaBackendBytes":1073741824,"snapshotCount":10000},"progressDeadlineSeconds":600,"replicas":1,"storage":{"medium":"","size":"1Gi"},"version":"3.6.11"}'
      cozy-etcd.io/cluster-uid: 11a9c1f6-7071-4bfd-a68d-e3cddf6577ee
      cozy-etcd.io/control-planes: '[]'
      cozy-etcd.io/etcd-version: 3.6.11
      cozy-etcd.io/lineage: 11a9c1f6-7071-4bfd-a68d-e3cddf6577ee
      cozy-etcd.io/parameters: "null"
      cozy-etcd.io/revision: "1000"
      cozy-etcd.io/safety-for: again
      cozy-etcd.io/strategy: s3
    creationTimestamp: "2027-01-02T18:23:34Z"
    generation: 1
    labels:
      cozy-etcd.io/driver: etcd-controller
      cozy-etcd.io/restorejob: again
    name: again-6089864d
    namespace: restore-safety-verified
    ownerReferences:
    - apiVersion: backups.cozystack.io/v1alpha1
      blockOwnerDeletion: true
      controller: true
      kind: RestoreJob
      name: again
      uid: 6089864d-4f31-4180-9886-ebe2ccbb5c94
    uid: 3418d230-7750-4229-a4be-2cee233b17d0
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
      uri: s3://b/p/again-6089864d.db
    conditions:
    - lastTransitionTime: "2027-01-02T18:23:34Z"
      message: operator message
      reason: SnapshotStored
      status: "True"
      type: Ready
    phase: Complete
helm.toolkit.fluxcd.io/helmreleases/restore-safety-verified/etcd:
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
    namespace: restore-safety-verified
    uid: 5d6fef6f-083c-4d75-bd14-461855f87f90
  spec:
    chartRef:
      kind: OCIRepository
      name: etcd
    interval: 1m0s
  status:
    observedGeneration: -1
leases/restore-safety-verified/etcd-lock.cozy-etcd.io:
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
    namespace: restore-safety-verified
    uid: c37a413c-1db4-40f2-9a5d-f73a91cd7af1
  spec:
    acquireTime: "2027-01-02T18:23:31.637861Z"
    holderIdentity: RestoreJob/again/6089864d-4f31-4180-9886-ebe2ccbb5c94
    leaseTransitions: 1
persistentvolumeclaims/restore-safety-verified/data-etcd-11a90:
  apiVersion: v1
  kind: PersistentVolumeClaim
  metadata:
    creationTimestamp: "2027-01-02T18:23:31Z"
    finalizers:
    - kubernetes.io/pvc-protection
    labels:
      app.kubernetes.io/managed-by: etcd-operator
      etcd-operator.cozystack.io/cluster: etcd
    name: data-etcd-11a90
    namespace: restore-safety-verified
    ownerReferences:
    - apiVersion: etcd-operator.cozystack.io/v1alpha2
      blockOwnerDeletion: true
      controller: true
      kind: EtcdMember
      name: etcd-11a90
      uid: 9e38257f-568a-4f41-a121-19d5ad6d93ab
    uid: ff990b49-5dfe-4dc1-afe4-28751bbec0cd
  spec:
    accessModes:
    - ReadWriteOnce
    resources:
      requests:
        storage: 1Gi
    volumeMode: Filesystem
  status:
    phase: Pending
pods/restore-safety-verified/etcd-11a90:
  apiVersion: v1
  kind: Pod
  metadata:
    creationTimestamp: "2027-01-02T18:23:31Z"
    generation: 1
    labels:
      app.kubernetes.io/managed-by: etcd-operator
      etcd-operator.cozystack.io/cluster: etcd
    name: etcd-11a90
    namespace: restore-safety-verified
    ownerReferences:
    - apiVersion: etcd-operator.cozystack.io/v1alpha2
      blockOwnerDeletion: true
      controller: true
      kind: EtcdMember
      name: etcd-11a90
      uid: 9e38257f-568a-4f41-a121-19d5ad6d93ab
    uid: 5186d517-4314-43d4-92c2-f525a5770ed8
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
        name: kube-api-access-r8kb8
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
    - name: kube-api-access-r8kb8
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
secrets/cozy-etcd/restore-6089864d-4f31-4180-9886-ebe2ccbb5c94:
  apiVersion: v1
  data:
    AWS_ACCESS_KEY_ID: YQ==
    AWS_SECRET_ACCESS_KEY: cA==
  kind: Secret
  metadata:
    annotations:
      cozy-etcd.io/restorejob: restore-safety-verified/again
    creationTimestamp: "2027-01-02T18:23:33Z"
    labels:
      cozy-etcd.io/namespace: restore-safety-verified
    name: restore-6089864d-4f31-4180-9886-ebe2ccbb5c94
    namespace: cozy-etcd
    ownerReferences:
    - apiVersion: v1
      kind: ConfigMap
      name: restore-6089864d-4f31-4180-9886-ebe2ccbb5c94
      uid: 54d20860-b068-4654-b79e-7a950ea70161
    uid: 49a5da0c-8f97-437f-84f3-1240b9f34a77
  type: Opaque
secrets/restore-safety-verified/creds:
  apiVersion: v1
  data:
    AWS_ACCESS_KEY_ID: YQ==
    AWS_SECRET_ACCESS_KEY: cA==
  kind: Secret
  metadata:
    creationTimestamp: "2027-01-02T18:23:30Z"
    name: creds
    namespace: restore-safety-verified
    uid: f74b328b-d514-4842-bc6e-6ba1ac5ccde8
  type: Opaque
