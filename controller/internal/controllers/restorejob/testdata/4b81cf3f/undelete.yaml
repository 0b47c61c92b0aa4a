backups.cozystack.io/backups/restore-undelete/good:
  apiVersion: backups.cozystack.io/v1alpha1
  kind: Backup
  metadata:
    creationTimestamp: "2027-01-09T17:40:17Z"
    generation: 1
    name: good
    namespace: restore-undelete
    uid: ded8afd8-3b55-4d07-b514-0aa19936f2a1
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
    takenAt: "2027-01-09T17:40:17Z"
  status:
    artifact:
      sizeBytes: 1
      uri: s3://b/p/x.db
    phase: Ready
backups.cozystack.io/restorejobs/restore-undelete/again:
  apiVersion: backups.cozystack.io/v1alpha1
  kind: RestoreJob
  metadata:
    annotations:
      cozy-etcd.io/run-as-uid: 6f15f0fc-17cc-489e-aac4-d8575e971564
    creationTimestamp: "2027-01-09T17:40:18Z"
    finalizers:
    - cozy-etcd.io/restore
    generation: 2
    labels:
      cozy-etcd.io/driver: etcd-controller
    name: again
    namespace: restore-undelete
    uid: 6f15f0fc-17cc-489e-aac4-d8575e971564
  spec:
    backupRef:
      name: good
    options:
      controlPlane: kube
      restoreTimeoutSeconds: 900
      undelete: ns/ns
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
    - lastTransitionTime: "2027-01-09T17:40:19Z"
      message: sha256 ffa8c1bf9b0a36698f8d5fcb665fab50bd625c9d0421c18cfe4867402969c093
        of the spec from LiveCluster, in checkpoint restore-6f15f0fc-17cc-489e-aac4-d8575e971564
      observedGeneration: 2
      reason: Captured
      status: "True"
      type: Captured
    - lastTransitionTime: "2027-01-09T17:40:19Z"
      message: spec.options.safetySnapshot is false
      observedGeneration: 2
      reason: SafetySnapshotOff
      status: "False"
      type: SafetyCopied
    - lastTransitionTime: "2027-01-09T17:40:23Z"
      message: 'below /a_kube/, 0 objects to delete, 1 to create and 0 to update;
        see ConfigMap again-report. Warning: no change log has the deletion, so changes
        between 2027-01-09T17:40:17Z and the deletion are not restored'
      observedGeneration: 2
      reason: ReportHasWarnings
      status: "True"
      type: Reported
    message: checking the snapshot against the current objects once more
    phase: Running
    startedAt: "2027-01-09T17:40:19Z"
configmaps/cozy-etcd/restore-6f15f0fc-17cc-489e-aac4-d8575e971564:
  apiVersion: v1
  binaryData:
    cluster.json.gz: H4sIAAAAAAAA/7SUT2/bMAzFvwvPsmulQbPptrb7d+hpXQ8ddmAsphEiS5pEF0sDf/dBdv52rQsM2NHOC8n3+KM3gMHcUUzGO1BAXOvCB4rIPpa1f1onxnpVGn/2KNGGJU5AwMo4DQo+cq2vbJuYIghoiFEjI6gNoHOekY13KT/mn8ol2aZMy7NIljBR4bChbUcQr0tSwDrrIiX2kYrWabLEBJ0Ai3OyfQcMoVy1c4qOmFIet0GHD6SL+RoUfCHbgIC+PntvV4bLhW1/1zpLTycZEY3Nsu33yZDVCdSPfwp20f/7dh1yl6HUndy/v5PZ6kIdJ71Qz7JeqFejBLXpxJhg62/T9bJDugs1nu9QdjTdNyWH3r0yBaq3rbU22R3amxPfx+Od5JkoPprjWj4cpfOr9YyXWK/I6cs1U9rNlhyGtPR85VvH+xAiBWtqPKjYR3zIxfODeTrE9bjb9dB2yCeC6qkrau84emv7Uxk4GC7uQwh2DQLY9BBOqsmsqGRRvb+VMzWtlDy/h078R5oSI7fZH5Q7k/Vw1F+v9y+8G5awzyES6vUNNXOK6W/LJ/M9M/w9aGQCAamdR0q+jXlXsB1jJIjpPXQ/BZxe61tnuePoZYoODL1M0NAlr/OIoRcIktXsfDaV7yZTAc84klVVVZ2AEP1DpJSuCbU1jr5R7V3+UlxUlYADZlLAEWMNadM2oCDn1dMG8rPJxva4wXl5UUoJXfdnAIrzTp7MBQAA
  data:
    record.json: |-
      {
        "formatVersion": 3,
        "job": {
          "namespace": "restore-undelete",
          "name": "again",
          "uid": "6f15f0fc-17cc-489e-aac4-d8575e971564"
        },
        "application": "etcd",
        "createdAt": "2027-01-09T17:40:19Z",
        "beganAt": "2027-01-09T17:40:19.475746Z",
        "timeoutSeconds": 900,
        "noSafety": true,
        "prefix": "/a_kube/",
        "controlPlane": "restore-undelete/kube",
        "awake": true,
        "addOnly": true,
        "undelete": {
          "type": "namespaces",
          "name": "ns"
        },
        "attempt": {
          "step": "WriteBack",
          "process": 1799516418356689059
        },
        "plannedWrites": {
          "objects": [
            {
              "key": "bmFtZXNwYWNlcy9ucw==",
              "uid": "1"
            }
          ]
        },
        "backupUID": "ded8afd8-3b55-4d07-b514-0aa19936f2a1",
        "foundBackup": "good",
        "lineage": "f9491414-9156-433c-8545-29d2ed6dfc93",
        "previousLineage": "f9491414-9156-433c-8545-29d2ed6dfc93",
        "source": {
          "endpoint": "http://s3:9000",
          "bucket": "b",
          "key": "p/x.db",
          "region": "r",
          "forcePathStyle": true,
          "credentialsSecretName": "creds"
        },
        "revision": 900,
        "targetWarnings": [
          {
            "code": "Warning",
            "text": "no change log has the deletion, so changes between 2027-01-09T17:40:17Z and the deletion are not restored"
          }
        ],
        "takenAt": "2027-01-09T17:40:17Z",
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
          "liveMember": "etcd-f9490.etcd.restore-undelete.svc",
          "liveRevision": 1000,
          "scope": {
            "vanish": 0,
            "appear": 1,
            "change": 0,
            "groups": [
              {
                "resource": "namespaces",
                "appear": 1
              }
            ],
            "bytes": 45
          },
          "tenants": [
            "a_kube"
          ],
          "controlPlaneUID": "5d358e17-71d3-4cb4-9fbf-916ffe8b27e5"
        },
        "strategy": "s3",
        "ran": {
          "version": "3.6.11"
        },
        "asleepAt": "2027-01-09T17:40:25.093850Z",
        "specFrom": "LiveCluster",
        "sha256": "ffa8c1bf9b0a36698f8d5fcb665fab50bd625c9d0421c18cfe4867402969c093",
        "oldUID": "f9491414-9156-433c-8545-29d2ed6dfc93",
        "oldClusterID": "f94914149156",
        "steps": {
          "Write": "2027-01-09T17:40:25Z"
        }
      }
  kind: ConfigMap
  metadata:
    annotations:
      cozy-etcd.io/application: restore-undelete/etcd
      cozy-etcd.io/restorejob: restore-undelete/again
    creationTimestamp: "2027-01-09T17:40:19Z"
    labels:
      cozy-etcd.io/namespace: restore-undelete
      cozy-etcd.io/record: restore
    name: restore-6f15f0fc-17cc-489e-aac4-d8575e971564
    namespace: cozy-etcd
    uid: 00215056-6704-44be-a628-a012361fc4a5
configmaps/restore-undelete/again-report:
  apiVersion: v1
  data:
    report.json: |
      {
        "formatVersion": 1,
        "namespace": "restore-undelete",
        "restoreJob": "again",
        "application": "etcd",
        "backup": "good",
        "dryRun": false,
        "writtenAt": "2027-01-09T17:40:22Z",
        "snapshot": {
          "takenAt": "2027-01-09T17:40:17Z",
          "revision": 0,
          "keys": 0,
          "bytes": 8781,
          "objectBytes": 0
        },
        "live": {
          "member": "etcd-f9490.etcd.restore-undelete.svc",
          "revision": 1000
        },
        "revisionDistance": 1000,
        "scope": {
          "controlPlane": "restore-undelete/kube",
          "prefix": "/a_kube/",
          "selection": {
            "addOnly": true,
            "undelete": {
              "type": "namespaces",
              "name": "ns"
            }
          },
          "vanish": 0,
          "appear": 1,
          "change": 0,
          "groups": [
            {
              "resource": "namespaces",
              "appear": 1
            }
          ],
          "bytes": 45,
          "writeSeconds": 1,
          "keepsRunning": true
        },
        "controlPlanes": {
          "dataStores": [
            "restore-undelete"
          ],
          "affected": {
            "count": 1,
            "names": [
              "restore-undelete/kube"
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
              "restore-undelete/kube"
            ]
          }
        },
        "warnings": [
          "no change log has the deletion, so changes between 2027-01-09T17:40:17Z and the deletion are not restored"
        ],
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
        },
        "notes": [
          {
            "code": "Warning",
            "text": "no change log has the deletion, so changes between 2027-01-09T17:40:17Z and the deletion are not restored"
          }
        ]
      }
    report.txt: |
      Restore of restore-undelete/etcd from Backup good (RestoreJob again), written 2027-01-09 17:40:22 UTC
      Warning:   no change log has the deletion, so changes between 2027-01-09T17:40:17Z and the deletion are not restored.
      Snapshot:  taken 2027-01-09 17:40:17 UTC, etcd of unknown version, revision 0, 0 keys, 8.6 KiB of data, 0 B in S3
      Live:      member etcd-f9490.etcd.restore-undelete.svc is at revision 1000
      Distance:  1000 revisions
      Selection: namespaces/ns, only where they are missing
      Scope:     restore-undelete/kube, below /a_kube/: 0 objects to delete, 1 to create, 0 to update
             0 delete      1 create      0 update  namespaces
      Downtime:  none, because no API server is stopped
      Control planes on DataStore restore-undelete:
        affected: restore-undelete/kube
        Kubernetes version not recorded in the Backup: restore-undelete/kube
      Checks:    passed
        size: the snapshot's database uses 0 B; the cluster has a quota of 1.0 GiB and a volume of 1.0 GiB
        etcd version: unknown in the snapshot, 3.6.11 in the cluster
        etcd authentication: off in the snapshot, unchanged in the running etcd
  kind: ConfigMap
  metadata:
    creationTimestamp: "2027-01-09T17:40:23Z"
    name: again-report
    namespace: restore-undelete
    ownerReferences:
    - apiVersion: backups.cozystack.io/v1alpha1
      blockOwnerDeletion: true
      controller: true
      kind: RestoreJob
      name: again
      uid: 6f15f0fc-17cc-489e-aac4-d8575e971564
    uid: 08dddebd-0bf1-48b8-a29f-90e3de23f803
deployments/restore-undelete/kube:
  apiVersion: apps/v1
  kind: Deployment
  metadata:
    creationTimestamp: "2027-01-09T17:40:14Z"
    generation: 1
    name: kube
    namespace: restore-undelete
    ownerReferences:
    - apiVersion: kamaji.clastix.io/v1alpha1
      blockOwnerDeletion: true
      controller: true
      kind: TenantControlPlane
      name: kube
      uid: 5d358e17-71d3-4cb4-9fbf-916ffe8b27e5
    uid: 11d5476a-4b79-4d3f-a6db-8f4a2e87ca18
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
etcd-operator.cozystack.io/etcdclusters/restore-undelete/etcd:
  apiVersion: etcd-operator.cozystack.io/v1alpha2
  kind: EtcdCluster
  metadata:
    annotations:
      meta.helm.sh/release-name: etcd
      meta.helm.sh/release-namespace: restore-undelete
    creationTimestamp: "2027-01-09T17:40:13Z"
    generation: 1
    labels:
      app.kubernetes.io/managed-by: Helm
      helm.toolkit.fluxcd.io/name: etcd
      helm.toolkit.fluxcd.io/namespace: restore-undelete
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
    namespace: restore-undelete
    uid: f9491414-9156-433c-8545-29d2ed6dfc93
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
    clusterID: f94914149156
    conditions:
    - lastTransitionTime: "2027-01-09T17:40:14Z"
      message: operator message
      observedGeneration: 1
      reason: Reconciled
      status: "False"
      type: Progressing
    readyMembers: 1
etcd-operator.cozystack.io/etcdmembers/restore-undelete/etcd-f9490:
  apiVersion: etcd-operator.cozystack.io/v1alpha2
  kind: EtcdMember
  metadata:
    creationTimestamp: "2027-01-09T17:40:13Z"
    generation: 1
    labels:
      app.kubernetes.io/managed-by: etcd-operator
      etcd-operator.cozystack.io/cluster: etcd
    name: etcd-f9490
    namespace: restore-undelete
    ownerReferences:
    - apiVersion: etcd-operator.cozystack.io/v1alpha2
      blockOwnerDeletion: true
      controller: true
      kind: EtcdCluster
      name: etcd
      uid: f9491414-9156-433c-8545-29d2ed6dfc93
    uid: cbec644d-05de-4f5f-ae61-eaed453aee85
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
    - lastTransitionTime: "2027-01-09T17:40:13Z"
      message: ""
      reason: PodReady
      status: "True"
      type: Ready
    isVoter: true
    memberID: "1"
helm.toolkit.fluxcd.io/helmreleases/restore-undelete/etcd:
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
    namespace: restore-undelete
    uid: a347d541-9bd6-46e2-b769-07d3346717e0
  spec:
    chartRef:
      kind: OCIRepository
      name: etcd
    interval: 1m0s
  status:
    observedGeneration: -1
kamaji.clastix.io/tenantcontrolplanes/restore-undelete/kube:
  apiVersion: kamaji.clastix.io/v1alpha1
  kind: TenantControlPlane
  metadata:
    creationTimestamp: "2027-01-09T17:40:14Z"
    generation: 1
    name: kube
    namespace: restore-undelete
    uid: 5d358e17-71d3-4cb4-9fbf-916ffe8b27e5
  spec:
    controlPlane:
      deployment:
        replicas: 2
      service:
        serviceType: ClusterIP
    dataStore: restore-undelete
    kubernetes:
      kubelet: {}
      version: v1.34.0
    networkProfile:
      port: 6443
  status:
    storage:
      dataStoreName: restore-undelete
      setup:
        schema: a_kube
leases/restore-undelete/etcd-lock.cozy-etcd.io:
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
    namespace: restore-undelete
    uid: eced5fb8-d9b7-480a-98eb-8e54b0870895
  spec:
    acquireTime: "2027-01-09T17:40:19.245180Z"
    holderIdentity: RestoreJob/again/6f15f0fc-17cc-489e-aac4-d8575e971564
    leaseTransitions: 1
persistentvolumeclaims/restore-undelete/data-etcd-f9490:
  apiVersion: v1
  kind: PersistentVolumeClaim
  metadata:
    creationTimestamp: "2027-01-09T17:40:13Z"
    finalizers:
    - kubernetes.io/pvc-protection
    labels:
      app.kubernetes.io/managed-by: etcd-operator
      etcd-operator.cozystack.io/cluster: etcd
    name: data-etcd-f9490
    namespace: restore-undelete
    ownerReferences:
    - apiVersion: etcd-operator.cozystack.io/v1alpha2
      blockOwnerDeletion: true
      controller: true
      kind: EtcdMember
      name: etcd-f9490
      uid: cbec644d-05de-4f5f-ae61-eaed453aee85
    uid: 9614387d-8790-40b6-aed2-cce409ec1fd3
  spec:
    accessModes:
    - ReadWriteOnce
    resources:
      requests:
        storage: 1Gi
    volumeMode: Filesystem
  status:
    phase: Pending
pods/restore-undelete/etcd-f9490:
  apiVersion: v1
  kind: Pod
  metadata:
    creationTimestamp: "2027-01-09T17:40:13Z"
    generation: 1
    labels:
      app.kubernetes.io/managed-by: etcd-operator
      etcd-operator.cozystack.io/cluster: etcd
    name: etcd-f9490
    namespace: restore-undelete
    ownerReferences:
    - apiVersion: etcd-operator.cozystack.io/v1alpha2
      blockOwnerDeletion: true
      controller: true
      kind: EtcdMember
      name: etcd-f9490
      uid: cbec644d-05de-4f5f-ae61-eaed453aee85
    uid: 0a73f866-e5d3-44b2-802b-0945fff5bdf7
  spec:
    containers:
    - image: etcd
      name: etcd
  status:
    phase: Pending
    qosClass: BestEffort
replicasets/restore-undelete/kube-1:
  apiVersion: apps/v1
  kind: ReplicaSet
  metadata:
    creationTimestamp: "2027-01-09T17:40:14Z"
    generation: 1
    name: kube-1
    namespace: restore-undelete
    ownerReferences:
    - apiVersion: apps/v1
      blockOwnerDeletion: true
      controller: true
      kind: Deployment
      name: kube
      uid: 11d5476a-4b79-4d3f-a6db-8f4a2e87ca18
    uid: aad85149-9f18-4158-a501-5a81817c34c4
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
secrets/restore-undelete/creds:
  apiVersion: v1
  data:
    AWS_ACCESS_KEY_ID: YQ==
    AWS_SECRET_ACCESS_KEY: cA==
  kind: Secret
  metadata:
    creationTimestamp: "2027-01-09T17:40:12Z"
    name: creds
    namespace: restore-undelete
    uid: b7f0017a-fbc1-4fa3-b9b7-00dedea48ded
  type: Opaque
