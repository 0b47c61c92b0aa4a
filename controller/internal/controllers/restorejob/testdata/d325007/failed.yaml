backups.cozystack.io/backups/restore-failed/good:
  apiVersion: backups.cozystack.io/v1alpha1
  kind: Backup
  metadata:
    creationTimestamp: "2026-12-21T23:35:09Z"
    generation: 1
    name: good
    namespace: restore-failed
    uid: 90bb869b-a115-44a3-ad18-04ae88340992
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
backups.cozystack.io/restorejobs/restore-failed/again:
  apiVersion: backups.cozystack.io/v1alpha1
  kind: RestoreJob
  metadata:
    annotations:
      cozy-etcd.io/run-as-uid: 142d6603-9487-4a83-ad7d-0462812eb2b2
    creationTimestamp: "2026-12-21T23:35:09Z"
    generation: 2
    name: again
    namespace: restore-failed
    uid: 142d6603-9487-4a83-ad7d-0462812eb2b2
  spec:
    backupRef:
      name: good
    options:
      restoreTimeoutSeconds: 900
      safetySnapshot: false
  status:
    completedAt: "2026-12-21T23:35:17Z"
    conditions:
    - lastTransitionTime: "2026-12-21T23:35:11Z"
      message: 'the operator gave up on the first member for good: says the operator.
        Delete the EtcdCluster and create a new RestoreJob; the captured spec is kept;
        HelmRelease "etcd" stays suspended, as it would bring up an empty cluster.
        Only a RestoreJob can create the EtcdCluster now; if an empty one is wanted:
        kubectl -n restore-failed delete lease etcd-lock.cozy-etcd.io'
      observedGeneration: 2
      reason: BootstrapFailed
      status: "False"
      type: Ready
    - lastTransitionTime: "2026-12-21T23:35:12Z"
      message: sha256 ae5bc82e63994f07f42db65f8724fd56fd22458642a2aace93f55a067a844fac
        of the spec from LiveCluster, in record restore-142d6603-9487-4a83-ad7d-0462812eb2b2
      observedGeneration: 2
      reason: Captured
      status: "True"
      type: Captured
    - lastTransitionTime: "2026-12-21T23:35:12Z"
      message: spec.options.safetySnapshot is false
      observedGeneration: 2
      reason: SafetySnapshotOff
      status: "False"
      type: SafetyCopied
    - lastTransitionTime: "2026-12-21T23:35:13Z"
      message: 2 keys vanish and 0 appear; see ConfigMap again-report
      observedGeneration: 2
      reason: Reported
      status: "True"
      type: Reported
    - lastTransitionTime: "2026-12-21T23:35:15Z"
      message: HelmRelease "etcd" is suspended by this restore
      observedGeneration: 2
      reason: Suspended
      status: "True"
      type: Suspended
    - lastTransitionTime: "2026-12-21T23:35:15Z"
      message: only this restore can create the EtcdCluster, by Lease etcd-lock.cozy-etcd.io
      observedGeneration: 2
      reason: Fenced
      status: "True"
      type: Fenced
    - lastTransitionTime: "2026-12-21T23:35:15Z"
      message: nothing is left of the former cluster a6c42a71-6082-4e95-a03e-b743a3610c7f
      observedGeneration: 2
      reason: FormerClusterGone
      status: "True"
      type: Deleted
    - lastTransitionTime: "2026-12-21T23:35:16Z"
      message: 'the operator gave up on the first member for good: says the operator.
        Delete the EtcdCluster and create a new RestoreJob; the captured spec is kept;
        HelmRelease "etcd" stays suspended, as it would bring up an empty cluster'
      observedGeneration: 2
      reason: BootstrapFailed
      status: "False"
      type: Whole
    - lastTransitionTime: "2026-12-21T23:35:17Z"
      message: 'the operator gave up on the first member for good: says the operator.
        Delete the EtcdCluster and create a new RestoreJob; the captured spec is kept;
        HelmRelease "etcd" stays suspended, as it would bring up an empty cluster.
        Only a RestoreJob can create the EtcdCluster now; if an empty one is wanted:
        kubectl -n restore-failed delete lease etcd-lock.cozy-etcd.io'
      observedGeneration: 2
      reason: BootstrapFailed
      status: "True"
      type: Stalled
    message: 'the operator gave up on the first member for good: says the operator.
      Delete the EtcdCluster and create a new RestoreJob; the captured spec is kept;
      HelmRelease "etcd" stays suspended, as it would bring up an empty cluster. Only
      a RestoreJob can create the EtcdCluster now; if an empty one is wanted: kubectl
      -n restore-failed delete lease etcd-lock.cozy-etcd.io'
    phase: Failed
    startedAt: "2026-12-21T23:35:11Z"
configmaps/cozy-etcd/restore-142d6603-9487-4a83-ad7d-0462812eb2b2:
  apiVersion: v1
  binaryData:
    cluster.json.gz: H4sIAAAAAAAA/7STT3PTMBDFv8ueZddySgu60ZZ/h54oPZThsLE2jSayJCS5g5vxd2dkO7FT0jDDDEdbT7v7fnq7BXTqnnxQ1oAAipXMrCOP0fq8ss9tiFhtcmXPnjhqt8YSGGyUkSDgQ6zktW5CJA8MaoooMSKILaAxNmJU1oT0mY7yNek6D+szT5owUGawprHjePuoJDisks5TiNZTtkKlSULHQOOSdF8fncs3zZK8oUghDVujwUeS2bIFAZ9J18Cgrx6t1RsV85VuflUySQ/nOCF6fZKx20dFWgYQ3/8J6qq/fde61GModc/3/+95MroSc8or8YLzcPwK6W3HTglGd9uul01sV+I03aHsSbZ/lUy9e2VwVI2tpVTJHerbA9/z8Q54BvJPal7Luhmdn42NeIXVhoy8aiOF3WzBoAtrG69tY+IegienVYWTKlqPjzTUCup5wvW0e+uh7cDHg+jjlFXWRG+17tdkyMEQjPfO6RYYRNVHsCzKi4yXWcnvyoVYvBHFuwfo2H9MU4gYmx5OvjNZDQv95Wb/w5rhEfYcPKFsb6lekg9/Wj6Y74Xhb05iJGAQmqWnYBvfb9Q4xusgePEA3Q8Gh7t6eil3KTqeoSlBx/Mz9EjOZgk6kh9eXC4uz/nb8pzBixTxoiiKjoHz9tFTCDeEUitDXykhDSAuioLBFDLOYJawmqRqahCQaPVZA/5JJWP7sMEiv8g5h677HQAA///DmX1lxgUAAA==
  data:
    record.json: |-
      {
        "formatVersion": 1,
        "job": {
          "namespace": "restore-failed",
          "name": "again",
          "uid": "142d6603-9487-4a83-ad7d-0462812eb2b2"
        },
        "application": "etcd",
        "createdAt": "2026-12-21T23:35:12Z",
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
          "key": "p/x.prepared-142d6603-9487-4a83-ad7d-0462812eb2b2.db",
          "bump": 1000100,
          "live": 1000,
          "revision": 1001000
        },
        "findings": {
          "databaseBytes": 0,
          "liveMember": "etcd-a6c40",
          "liveRevision": 1000,
          "liveKeys": 2,
          "vanish": {
            "keys": 2,
            "prefixes": [
              {
                "prefix": "/registry/pods",
                "keys": 2
              }
            ]
          },
          "appear": {
            "keys": 0
          }
        },
        "strategy": "s3",
        "noSafety": true,
        "ran": {
          "version": "3.6.11"
        },
        "timeoutSeconds": 900,
        "specFrom": "LiveCluster",
        "sha256": "ae5bc82e63994f07f42db65f8724fd56fd22458642a2aace93f55a067a844fac",
        "oldUID": "a6c42a71-6082-4e95-a03e-b743a3610c7f",
        "oldClusterID": "a6c42a716082",
        "release": {
          "name": "etcd",
          "uid": "c602221c-3543-4f6f-8fe0-630cff943ed1"
        },
        "steps": {
          "Delete": "2026-12-21T23:35:15Z",
          "Suspend": "2026-12-21T23:35:14Z"
        },
        "outcome": {
          "succeeded": false,
          "reason": "BootstrapFailed",
          "message": "the operator gave up on the first member for good: says the operator. Delete the EtcdCluster and create a new RestoreJob; the captured spec is kept; HelmRelease \"etcd\" stays suspended, as it would bring up an empty cluster",
          "resume": false,
          "keep": true,
          "at": "2026-12-21T23:35:16Z"
        }
      }
  kind: ConfigMap
  metadata:
    annotations:
      cozy-etcd.io/application: restore-failed/etcd
      cozy-etcd.io/restorejob: restore-failed/again
    creationTimestamp: "2026-12-21T23:35:12Z"
    labels:
      cozy-etcd.io/namespace: restore-failed
      cozy-etcd.io/record: restore
    name: restore-142d6603-9487-4a83-ad7d-0462812eb2b2
    namespace: cozy-etcd
    uid: d2609507-dffc-4dfe-bd37-8c01340bdc34
configmaps/restore-failed/again-report:
  apiVersion: v1
  data:
    report.json: |
      {
        "formatVersion": 1,
        "namespace": "restore-failed",
        "restoreJob": "again",
        "application": "etcd",
        "backup": "good",
        "dryRun": false,
        "writtenAt": "2026-12-21T23:35:13Z",
        "snapshot": {
          "takenAt": "2026-12-21T23:35:09Z",
          "etcdVersion": "3.6",
          "revision": 900,
          "keys": 7,
          "bytes": 0,
          "objectBytes": 20512
        },
        "live": {
          "member": "etcd-a6c40",
          "revision": 1000,
          "keys": 2
        },
        "revisionDistance": 100,
        "vanish": {
          "keys": 2,
          "prefixes": [
            {
              "prefix": "/registry/pods",
              "keys": 2
            }
          ]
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
      Restore of restore-failed/etcd from Backup good (RestoreJob again), written 2026-12-21 23:35:13 UTC
      Snapshot:  taken 2026-12-21 23:35:09 UTC, etcd 3.6, revision 900, 7 keys, 0 bytes in them, 20512 bytes in S3
      Live:      member etcd-a6c40 is at revision 1000 with 2 keys
      Distance:  100 revisions
      Vanish:    2 keys
                 2 /registry/pods
      Appear:    0 keys
      Control planes: none, as no DataStore points here
      Fit:       yes: 20480 bytes in use, a quota of 1073741824, a volume of 1073741824; etcd 3.6 onto 3.6.11; auth false and false
      Downtime:  unknown, as no restore of this application has been measured
  kind: ConfigMap
  metadata:
    creationTimestamp: "2026-12-21T23:35:13Z"
    name: again-report
    namespace: restore-failed
    ownerReferences:
    - apiVersion: backups.cozystack.io/v1alpha1
      blockOwnerDeletion: true
      controller: true
      kind: RestoreJob
      name: again
      uid: 142d6603-9487-4a83-ad7d-0462812eb2b2
    uid: ba7e03a1-817e-45bb-8f48-1f50b894efe9
etcd-operator.cozystack.io/etcdclusters/restore-failed/etcd:
  apiVersion: etcd-operator.cozystack.io/v1alpha2
  kind: EtcdCluster
  metadata:
    annotations:
      cozy-etcd.io/restored-by: 142d6603-9487-4a83-ad7d-0462812eb2b2
      meta.helm.sh/release-name: etcd
      meta.helm.sh/release-namespace: restore-failed
    creationTimestamp: "2026-12-21T23:35:16Z"
    generation: 2
    labels:
      app.kubernetes.io/managed-by: Helm
      helm.toolkit.fluxcd.io/name: etcd
      helm.toolkit.fluxcd.io/namespace: restore-failed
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
          f:conditions: {}
      manager: etcd-operator
      operation: Update
      subresource: status
      time: "2026-12-21T23:35:16Z"
    - apiVersion: etcd-operator.cozystack.io/v1alpha2
      fieldsType: FieldsV1
      fieldsV1:
        f:metadata:
          f:annotations:
            f:cozy-etcd.io/restored-by: {}
        f:spec:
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
      manager: cozy-etcd-restore
      operation: Update
      time: "2026-12-21T23:35:17Z"
    name: etcd
    namespace: restore-failed
    uid: 930ed0b2-9d39-4937-a2be-2a69ddce0986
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
            key: p/x.prepared-142d6603-9487-4a83-ad7d-0462812eb2b2.db
            region: r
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
    conditions:
    - lastTransitionTime: "2026-12-21T23:35:16Z"
      message: says the operator
      observedGeneration: 1
      reason: BootstrapFailed
      status: "False"
      type: Available
etcd-operator.cozystack.io/etcdmembers/restore-failed/etcd-930e0:
  apiVersion: etcd-operator.cozystack.io/v1alpha2
  kind: EtcdMember
  metadata:
    creationTimestamp: "2026-12-21T23:35:16Z"
    generation: 1
    labels:
      app.kubernetes.io/managed-by: etcd-operator
      etcd-operator.cozystack.io/cluster: etcd
    name: etcd-930e0
    namespace: restore-failed
    ownerReferences:
    - apiVersion: etcd-operator.cozystack.io/v1alpha2
      blockOwnerDeletion: true
      controller: true
      kind: EtcdCluster
      name: etcd
      uid: 930ed0b2-9d39-4937-a2be-2a69ddce0986
    uid: cf235185-14cd-4918-ab63-116bbc93f609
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
helm.toolkit.fluxcd.io/helmreleases/restore-failed/etcd:
  apiVersion: helm.toolkit.fluxcd.io/v2
  kind: HelmRelease
  metadata:
    annotations:
      cozy-etcd.io/suspended-by: 142d6603-9487-4a83-ad7d-0462812eb2b2
    creationTimestamp: "2026-12-21T23:35:09Z"
    finalizers:
    - tests/helm
    - cozy-etcd.io/uninstall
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
      time: "2026-12-21T23:35:09Z"
    - apiVersion: helm.toolkit.fluxcd.io/v2
      fieldsType: FieldsV1
      fieldsV1:
        f:metadata:
          f:annotations:
            .: {}
            f:cozy-etcd.io/suspended-by: {}
          f:finalizers:
            v:"cozy-etcd.io/uninstall": {}
        f:spec:
          f:suspend: {}
      manager: cozy-etcd-restore
      operation: Update
      time: "2026-12-21T23:35:17Z"
    name: etcd
    namespace: restore-failed
    uid: c602221c-3543-4f6f-8fe0-630cff943ed1
  spec:
    chartRef:
      kind: OCIRepository
      name: etcd
    interval: 1m0s
    suspend: true
  status:
    observedGeneration: -1
leases/restore-failed/etcd-lock.cozy-etcd.io:
  apiVersion: coordination.k8s.io/v1
  kind: Lease
  metadata:
    annotations:
      cozy-etcd.io/application: etcd
      cozy-etcd.io/fence-helmrelease: etcd/c602221c-3543-4f6f-8fe0-630cff943ed1
      cozy-etcd.io/fence-restorejob: again
      cozy-etcd.io/fence-source: http://s3:9000/b/p/x.prepared-142d6603-9487-4a83-ad7d-0462812eb2b2.db
      cozy-etcd.io/high-water-revision: "1001000"
    creationTimestamp: "2026-12-21T23:35:11Z"
    labels:
      app.kubernetes.io/managed-by: etcd-controller
      cozy-etcd.io/fence: "on"
      cozy-etcd.io/lock: application
    name: etcd-lock.cozy-etcd.io
    namespace: restore-failed
    uid: 0b2e48d6-ba05-4c8b-bd46-150e1d60c02d
  spec:
    leaseTransitions: 1
    renewTime: "2026-12-21T23:35:15.002362Z"
persistentvolumeclaims/restore-failed/data-etcd-930e0:
  apiVersion: v1
  kind: PersistentVolumeClaim
  metadata:
    creationTimestamp: "2026-12-21T23:35:16Z"
    finalizers:
    - kubernetes.io/pvc-protection
    labels:
      app.kubernetes.io/managed-by: etcd-operator
      etcd-operator.cozystack.io/cluster: etcd
    name: data-etcd-930e0
    namespace: restore-failed
    ownerReferences:
    - apiVersion: etcd-operator.cozystack.io/v1alpha2
      blockOwnerDeletion: true
      controller: true
      kind: EtcdMember
      name: etcd-930e0
      uid: cf235185-14cd-4918-ab63-116bbc93f609
    uid: c5cd4e57-9547-4176-bcca-b7daddaa452e
  spec:
    accessModes:
    - ReadWriteOnce
    resources:
      requests:
        storage: 1Gi
    volumeMode: Filesystem
  status:
    phase: Pending
pods/restore-failed/etcd-930e0:
  apiVersion: v1
  kind: Pod
  metadata:
    creationTimestamp: "2026-12-21T23:35:16Z"
    generation: 1
    labels:
      app.kubernetes.io/managed-by: etcd-operator
      etcd-operator.cozystack.io/cluster: etcd
    name: etcd-930e0
    namespace: restore-failed
    ownerReferences:
    - apiVersion: etcd-operator.cozystack.io/v1alpha2
      blockOwnerDeletion: true
      controller: true
      kind: EtcdMember
      name: etcd-930e0
      uid: cf235185-14cd-4918-ab63-116bbc93f609
    uid: 208594b4-a020-406c-b463-2828ea0c0c04
  spec:
    containers:
    - image: etcd
      name: etcd
      resources: {}
secrets/restore-failed/creds:
  apiVersion: v1
  data:
    AWS_ACCESS_KEY_ID: YQ==
    AWS_SECRET_ACCESS_KEY: cA==
  kind: Secret
  metadata:
    creationTimestamp: "2026-12-21T23:35:09Z"
    name: creds
    namespace: restore-failed
    uid: ad64d780-a1a0-4f12-a40c-7027a6e098a6
  type: Opaque
