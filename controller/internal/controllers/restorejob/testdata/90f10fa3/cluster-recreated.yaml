backups.cozystack.io/backups/restore-cluster-recreated/again:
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
    namespace: restore-cluster-recreated
    uid: 3a528c11-ec4d-41af-9494-cb54f848402a
  spec:
    applicationRef:
      apiGroup: apps.cozystack.io
      kind: Etcd
      name: etcd
    driverMetadata:
      cozy-etcd.io/cluster-id: cdc7bd1aae92
      cozy-etcd.io/cluster-spec: '{"additionalMetadata":{"labels":{"cozystack.io/service":"etcd"}},"options":{"quotaBackendBytes":1073741824,"snapshotCount":10000},"progressDeadlineSeconds":600,"replicas":1,"storage":{"medium":"","size":"1Gi"},"version":"3.6.11"}'
      cozy-etcd.io/cluster-uid: cdc7bd1a-ae92-46f9-b087-531dc023ed6d
      cozy-etcd.io/control-planes: '[]'
      cozy-etcd.io/etcd-version: 3.6.11
      cozy-etcd.io/lineage: cdc7bd1a-ae92-46f9-b087-531dc023ed6d
      cozy-etcd.io/revision: "1000"
      cozy-etcd.io/safety-for: again
      etcd.aenix.io/backup-name: again-fb671474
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
      uri: s3://b/p/again-fb671474.db
    conditions:
    - lastTransitionTime: "2027-01-02T18:23:34Z"
      message: s3://b/p/again-fb671474.db, 20512 bytes, sha256:5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a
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
backups.cozystack.io/backups/restore-cluster-recreated/good:
  apiVersion: backups.cozystack.io/v1alpha1
  kind: Backup
  metadata:
    creationTimestamp: "2027-01-02T18:23:31Z"
    generation: 1
    name: good
    namespace: restore-cluster-recreated
    uid: 4b023ec3-eec0-4c6f-ad99-1bccef77bd8b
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
backups.cozystack.io/restorejobs/restore-cluster-recreated/again:
  apiVersion: backups.cozystack.io/v1alpha1
  kind: RestoreJob
  metadata:
    annotations:
      cozy-etcd.io/run-as-uid: fb671474-1492-4749-8364-32789fb1e2f3
    creationTimestamp: "2027-01-02T18:23:31Z"
    finalizers:
    - cozy-etcd.io/restore
    generation: 1
    labels:
      cozy-etcd.io/driver: etcd-controller
    name: again
    namespace: restore-cluster-recreated
    uid: fb671474-1492-4749-8364-32789fb1e2f3
  spec:
    backupRef:
      name: good
    options:
      restoreTimeoutSeconds: 900
  status:
    conditions:
    - lastTransitionTime: "2027-01-02T18:23:31Z"
      message: 'waiting until the previous cluster is gone: EtcdMember etcd-cdc70;
        Pod etcd-cdc70; PersistentVolumeClaim data-etcd-cdc70; Service etcd; Service
        etcd-client; PodDisruptionBudget etcd'
      observedGeneration: 1
      reason: WaitingForDeletion
      status: "False"
      type: Ready
    - lastTransitionTime: "2027-01-02T18:23:31Z"
      message: 'waiting until the previous cluster is gone: EtcdMember etcd-cdc70;
        Pod etcd-cdc70; PersistentVolumeClaim data-etcd-cdc70; Service etcd; Service
        etcd-client; PodDisruptionBudget etcd'
      observedGeneration: 1
      reason: WaitingForDeletion
      status: "True"
      type: Reconciling
    - lastTransitionTime: "2027-01-02T18:23:31Z"
      message: sha256 d959664d6ab902297c0543b912fb9f37b13aa10e41ff5f61cf78e9eb9f329031
        of the spec from LiveCluster, in checkpoint restore-fb671474-1492-4749-8364-32789fb1e2f3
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
    - lastTransitionTime: "2027-01-02T18:23:35Z"
      message: Backup "again" holds the state before the restore
      observedGeneration: 1
      reason: SafetySnapshotStored
      status: "True"
      type: SafetyCopied
    - lastTransitionTime: "2027-01-02T18:23:35Z"
      message: HelmRelease "etcd" is suspended by this restore
      observedGeneration: 1
      reason: Suspended
      status: "True"
      type: Suspended
    - lastTransitionTime: "2027-01-02T18:23:36Z"
      message: only this restore can create the EtcdCluster, by Lease etcd-lock.cozy-etcd.io
      observedGeneration: 1
      reason: Fenced
      status: "True"
      type: Fenced
    - lastTransitionTime: "2027-01-02T18:23:36Z"
      message: EtcdMember etcd-cdc70; Pod etcd-cdc70; PersistentVolumeClaim data-etcd-cdc70;
        Service etcd; Service etcd-client; PodDisruptionBudget etcd
      observedGeneration: 1
      reason: WaitingForDeletion
      status: "False"
      type: Deleted
    message: 'waiting until the previous cluster is gone: EtcdMember etcd-cdc70; Pod
      etcd-cdc70; PersistentVolumeClaim data-etcd-cdc70; Service etcd; Service etcd-client;
      PodDisruptionBudget etcd'
    phase: Running
    startedAt: "2027-01-02T18:23:31Z"
configmaps/cozy-etcd/restore-fb671474-1492-4749-8364-32789fb1e2f3:
  apiVersion: v1
  binaryData:
    cluster.json.gz: H4sIAAAAAAAA/7STzW7bMBCE32XPlCLaQRLw1iT9O+TUNIcUPazFdUyYIllyFdQx9O4FJfkvdd2gQI+SRpyd4bdrwGAeKCbjHSggrnXhA0VkH8vav6wSY70sjT97lmjDAicgYGmcBgXvudY3tk1MEQQ0xKiREdQa0DnPyMa7lB/zp3JBtinT4iySJUxUOGxodBz/PipJAeusi5TYRyrqwbCIVEdCJg2dAIszsr0VhlAu2xlFR0wpz92gwyfSxWwFCj6RbUBAb8Te26Xhcm7bn7XO0sORTojeNNRo/MGQ1QnUt3+qet7/fb8K2W446kFu3z/InHmu9rufq1ftD5//0P+6E6cEY9B118t2Nc/V6aKHY0/W/FfJzrtXpkD1aK21yenQ3h3k3h/voM9E8dnsn+XDXjs/Ws94jfWSnL5eMaXNbMlhSAvPN751vC0hUrCmxp2KfcQnGs5K5mVX1/PmrgfboZ8IqierqL3j6K3tl2fgYADjXQh2BQLY9DROqsllUcmimtzLKzWZqmn1CJ34jzQlRm77cspNyBHwz7fbF94Nl7DtIRLq1R01M4rp98gH870K/DVoZAIBqZ1FSr6N/XKNY5woQj5C913A4dq+eT83QB3HaQfTcZQGuxxyD6YjKMnqcnp5Lq8m5wJeASWrqqo6ASH6p0gp3RJqaxx9odxuAnVRVQJ2vEkBe7A1pE3bgIJcXI8dyI8mB9tyB9PyopQSuu5XAAAA//+sTTe25wUAAA==
  data:
    record.json: |-
      {
        "formatVersion": 1,
        "job": {
          "namespace": "restore-cluster-recreated",
          "name": "again",
          "uid": "fb671474-1492-4749-8364-32789fb1e2f3"
        },
        "application": "etcd",
        "createdAt": "2027-01-02T18:23:31Z",
        "beganAt": "2027-01-02T18:23:31.590860Z",
        "timeoutSeconds": 900,
        "backupUID": "4b023ec3-eec0-4c6f-ad99-1bccef77bd8b",
        "lineage": "cdc7bd1a-ae92-46f9-b087-531dc023ed6d",
        "previousLineage": "cdc7bd1a-ae92-46f9-b087-531dc023ed6d",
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
          "key": "p/x.prepared-fb671474-1492-4749-8364-32789fb1e2f3.db",
          "bump": 1000100,
          "live": 1000,
          "revision": 1001000
        },
        "findings": {
          "databaseBytes": 0,
          "liveMember": "etcd-cdc70",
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
          "clusterUID": "cdc7bd1a-ae92-46f9-b087-531dc023ed6d",
          "snapshot": "again-fb671474",
          "backup": "again",
          "source": {
            "endpoint": "http://s3:9000",
            "bucket": "b",
            "key": "p/again-fb671474.db",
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
            "key": "p/again-fb671474.prepared-fb671474-1492-4749-8364-32789fb1e2f3.db",
            "bump": 1001000100,
            "revision": 1001001000
          },
          "readyAt": "2027-01-02T18:23:35Z"
        },
        "ran": {
          "version": "3.6.11"
        },
        "specFrom": "LiveCluster",
        "sha256": "d959664d6ab902297c0543b912fb9f37b13aa10e41ff5f61cf78e9eb9f329031",
        "oldUID": "cdc7bd1a-ae92-46f9-b087-531dc023ed6d",
        "oldClusterID": "cdc7bd1aae92",
        "release": {
          "name": "etcd",
          "uid": "4d5b5118-56ef-4982-80fa-5ded2c84f55d"
        },
        "steps": {
          "Delete": "2027-01-02T18:23:36Z",
          "Suspend": "2027-01-02T18:23:35Z"
        }
      }
  kind: ConfigMap
  metadata:
    annotations:
      cozy-etcd.io/application: restore-cluster-recreated/etcd
      cozy-etcd.io/restorejob: restore-cluster-recreated/again
    creationTimestamp: "2027-01-02T18:23:31Z"
    labels:
      cozy-etcd.io/namespace: restore-cluster-recreated
      cozy-etcd.io/record: restore
    name: restore-fb671474-1492-4749-8364-32789fb1e2f3
    namespace: cozy-etcd
    uid: 7cfd9428-455f-42c3-a201-f8149865070f
configmaps/restore-cluster-recreated/again-report:
  apiVersion: v1
  data:
    report.json: |
      {
        "formatVersion": 1,
        "namespace": "restore-cluster-recreated",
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
          "member": "etcd-cdc70",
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
      Restore of restore-cluster-recreated/etcd from Backup good (RestoreJob again), written 2027-01-02 18:23:32 UTC
      Snapshot:  taken 2027-01-02 18:23:31 UTC, etcd 3.6, revision 900, 7 keys, 0 B of data, 20.0 KiB in S3
      Live:      member etcd-cdc70 is at revision 1000 with 0 keys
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
    namespace: restore-cluster-recreated
    ownerReferences:
    - apiVersion: backups.cozystack.io/v1alpha1
      blockOwnerDeletion: true
      controller: true
      kind: RestoreJob
      name: again
      uid: fb671474-1492-4749-8364-32789fb1e2f3
    uid: 71a6be75-717e-4443-abfe-e100bcbec594
etcd-operator.cozystack.io/etcdclusters/restore-cluster-recreated/etcd:
  apiVersion: etcd-operator.cozystack.io/v1alpha2
  kind: EtcdCluster
  metadata:
    annotations:
      cozy-etcd.io/restored-by: fb671474-1492-4749-8364-32789fb1e2f3
      cozy-etcd.io/restored-lineage: '{"lineage":"cdc7bd1a-ae92-46f9-b087-531dc023ed6d","snapshot":"p/x.prepared-fb671474-1492-4749-8364-32789fb1e2f3.db"}'
      meta.helm.sh/release-name: etcd
      meta.helm.sh/release-namespace: restore-cluster-recreated
    creationTimestamp: "2027-01-02T18:23:36Z"
    generation: 1
    labels:
      app.kubernetes.io/managed-by: Helm
      helm.toolkit.fluxcd.io/name: etcd
      helm.toolkit.fluxcd.io/namespace: restore-cluster-recreated
    managedFields:
    - apiVersion: etcd-operator.cozystack.io/v1alpha2
      fieldsType: FieldsV1
      fieldsV1:
        f:metadata:
          f:annotations:
            .: {}
            f:cozy-etcd.io/restored-by: {}
            f:cozy-etcd.io/restored-lineage: {}
            f:meta.helm.sh/release-name: {}
            f:meta.helm.sh/release-namespace: {}
          f:labels:
            .: {}
            f:app.kubernetes.io/managed-by: {}
            f:helm.toolkit.fluxcd.io/name: {}
            f:helm.toolkit.fluxcd.io/namespace: {}
        f:spec:
          .: {}
          f:additionalMetadata:
            .: {}
            f:labels:
              .: {}
              f:cozystack.io/service: {}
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
          f:options:
            .: {}
            f:quotaBackendBytes: {}
            f:snapshotCount: {}
          f:progressDeadlineSeconds: {}
          f:replicas: {}
          f:storage:
            .: {}
            f:medium: {}
            f:size: {}
          f:version: {}
      manager: cozy-etcd-restore
      operation: Update
      time: "2027-01-02T18:23:36Z"
    name: etcd
    namespace: restore-cluster-recreated
    uid: e400acb5-d536-4902-862e-ae50bae5301c
  spec:
    additionalMetadata:
      labels:
        cozystack.io/service: etcd
    bootstrap:
      restore:
        source:
          s3:
            bucket: b
            credentialsSecretRef:
              name: creds
            endpoint: http://s3:9000
            forcePathStyle: true
            key: p/x.prepared-fb671474-1492-4749-8364-32789fb1e2f3.db
            region: r
    options:
      quotaBackendBytes: 1073741824
      snapshotCount: 10000
    progressDeadlineSeconds: 900
    replicas: 1
    storage:
      medium: ""
      size: 1Gi
    version: 3.6.11
etcd-operator.cozystack.io/etcdsnapshots/restore-cluster-recreated/again-fb671474:
  apiVersion: etcd-operator.cozystack.io/v1alpha2
  kind: EtcdSnapshot
  metadata:
    annotations:
      cozy-etcd.io/cluster-id: cdc7bd1aae92
      cozy-etcd.io/cluster-spec: '{"additionalMetadata":{"labels":{"cozystack.io/service":"etcd"}},"options":{"quotaBackendBytes":1073741824,"snapshotCount":10000},"progressDeadlineSeconds":600,"replicas":1,"storage":{"medium":"","size":"1Gi"},"version":"3.6.11"}'
      cozy-etcd.io/cluster-uid: cdc7bd1a-ae92-46f9-b087-531dc023ed6d
      cozy-etcd.io/control-planes: '[]'
      cozy-etcd.io/etcd-version: 3.6.11
      cozy-etcd.io/lineage: cdc7bd1a-ae92-46f9-b087-531dc023ed6d
      cozy-etcd.io/parameters: "null"
      cozy-etcd.io/revision: "1000"
      cozy-etcd.io/safety-for: again
      cozy-etcd.io/strategy: s3
    creationTimestamp: "2027-01-02T18:23:34Z"
    generation: 1
    labels:
      cozy-etcd.io/driver: etcd-controller
      cozy-etcd.io/restorejob: again
    name: again-fb671474
    namespace: restore-cluster-recreated
    ownerReferences:
    - apiVersion: backups.cozystack.io/v1alpha1
      blockOwnerDeletion: true
      controller: true
      kind: RestoreJob
      name: again
      uid: fb671474-1492-4749-8364-32789fb1e2f3
    uid: 68f13824-2bdd-4228-97b8-21c836367d9f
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
      uri: s3://b/p/again-fb671474.db
    conditions:
    - lastTransitionTime: "2027-01-02T18:23:34Z"
      message: operator message
      reason: SnapshotStored
      status: "True"
      type: Ready
    phase: Complete
helm.toolkit.fluxcd.io/helmreleases/restore-cluster-recreated/etcd:
  apiVersion: helm.toolkit.fluxcd.io/v2
  kind: HelmRelease
  metadata:
    annotations:
      cozy-etcd.io/suspended-by: fb671474-1492-4749-8364-32789fb1e2f3
    creationTimestamp: "2027-01-02T18:23:30Z"
    finalizers:
    - tests/helm
    - cozy-etcd.io/restore
    generation: 2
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
    - apiVersion: helm.toolkit.fluxcd.io/v2
      fieldsType: FieldsV1
      fieldsV1:
        f:metadata:
          f:annotations:
            .: {}
            f:cozy-etcd.io/suspended-by: {}
          f:finalizers:
            v:"cozy-etcd.io/restore": {}
        f:spec:
          f:suspend: {}
      manager: cozy-etcd-restore
      operation: Update
      time: "2027-01-02T18:23:35Z"
    - apiVersion: helm.toolkit.fluxcd.io/v2
      fieldsType: FieldsV1
      fieldsV1:
        f:status:
          f:observedGeneration: {}
      manager: restorejob.test
      operation: Update
      subresource: status
      time: "2027-01-02T18:23:35Z"
    name: etcd
    namespace: restore-cluster-recreated
    uid: 4d5b5118-56ef-4982-80fa-5ded2c84f55d
  spec:
    chartRef:
      kind: OCIRepository
      name: etcd
    interval: 1m0s
    suspend: true
  status:
    observedGeneration: 2
leases/restore-cluster-recreated/etcd-lock.cozy-etcd.io:
  apiVersion: coordination.k8s.io/v1
  kind: Lease
  metadata:
    annotations:
      cozy-etcd.io/application: etcd
      cozy-etcd.io/fence-helmrelease: etcd/4d5b5118-56ef-4982-80fa-5ded2c84f55d
      cozy-etcd.io/fence-restorejob: again
      cozy-etcd.io/fence-source: http://s3:9000/b/p/x.prepared-fb671474-1492-4749-8364-32789fb1e2f3.db
    creationTimestamp: "2027-01-02T18:23:31Z"
    labels:
      app.kubernetes.io/managed-by: etcd-controller
      cozy-etcd.io/fence: "on"
      cozy-etcd.io/lock: application
    name: etcd-lock.cozy-etcd.io
    namespace: restore-cluster-recreated
    uid: cf8ac00a-9747-427c-ba94-5633c7c986d3
  spec:
    acquireTime: "2027-01-02T18:23:31.472816Z"
    holderIdentity: RestoreJob/again/fb671474-1492-4749-8364-32789fb1e2f3
    leaseTransitions: 1
    renewTime: "2027-01-02T18:23:36.001676Z"
secrets/cozy-etcd/restore-fb671474-1492-4749-8364-32789fb1e2f3:
  apiVersion: v1
  data:
    AWS_ACCESS_KEY_ID: YQ==
    AWS_SECRET_ACCESS_KEY: cA==
  kind: Secret
  metadata:
    annotations:
      cozy-etcd.io/restorejob: restore-cluster-recreated/again
    creationTimestamp: "2027-01-02T18:23:33Z"
    labels:
      cozy-etcd.io/namespace: restore-cluster-recreated
    name: restore-fb671474-1492-4749-8364-32789fb1e2f3
    namespace: cozy-etcd
    ownerReferences:
    - apiVersion: v1
      kind: ConfigMap
      name: restore-fb671474-1492-4749-8364-32789fb1e2f3
      uid: 7cfd9428-455f-42c3-a201-f8149865070f
    uid: e2254e3e-18c6-49fd-802b-837c0404d040
  type: Opaque
secrets/restore-cluster-recreated/creds:
  apiVersion: v1
  data:
    AWS_ACCESS_KEY_ID: YQ==
    AWS_SECRET_ACCESS_KEY: cA==
  kind: Secret
  metadata:
    creationTimestamp: "2027-01-02T18:23:30Z"
    name: creds
    namespace: restore-cluster-recreated
    uid: 44ec7df8-9f97-48a9-b21e-dfcaeaa4c722
  type: Opaque
