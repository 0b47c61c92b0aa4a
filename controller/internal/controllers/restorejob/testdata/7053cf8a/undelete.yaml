backups.cozystack.io/backups/restore-undelete/good:
  apiVersion: backups.cozystack.io/v1alpha1
  kind: Backup
  metadata:
    creationTimestamp: "2027-01-04T22:11:58Z"
    generation: 1
    name: good
    namespace: restore-undelete
    uid: 58436473-1c12-426a-8092-6f58064dd22a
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
backups.cozystack.io/restorejobs/restore-undelete/again:
  apiVersion: backups.cozystack.io/v1alpha1
  kind: RestoreJob
  metadata:
    annotations:
      cozy-etcd.io/run-as-uid: 4af8c866-1f3f-4cb8-b423-6701303af182
    creationTimestamp: "2027-01-04T22:11:58Z"
    finalizers:
    - cozy-etcd.io/restore
    generation: 2
    labels:
      cozy-etcd.io/driver: etcd-controller
    name: again
    namespace: restore-undelete
    uid: 4af8c866-1f3f-4cb8-b423-6701303af182
  spec:
    backupRef:
      name: good
    options:
      controlPlane: kube
      restoreTimeoutSeconds: 900
      undelete: ns/ns
  status:
    conditions:
    - lastTransitionTime: "2027-01-04T22:11:59Z"
      message: comparing the snapshot with the running etcd
      observedGeneration: 2
      reason: Preparing
      status: "False"
      type: Ready
    - lastTransitionTime: "2027-01-04T22:11:59Z"
      message: comparing the snapshot with the running etcd
      observedGeneration: 2
      reason: Preparing
      status: "True"
      type: Reconciling
    - lastTransitionTime: "2027-01-04T22:11:59Z"
      message: sha256 2e6ab9e50f1104b8263ca36d0ca70d58c1410d132ded113fa35ef98b0abc5c0f
        of the spec from LiveCluster, in checkpoint restore-4af8c866-1f3f-4cb8-b423-6701303af182
      observedGeneration: 2
      reason: Captured
      status: "True"
      type: Captured
    - lastTransitionTime: "2027-01-04T22:11:59Z"
      message: spec.options.safetySnapshot is false
      observedGeneration: 2
      reason: SafetySnapshotOff
      status: "False"
      type: SafetyCopied
    - lastTransitionTime: "2027-01-04T22:11:59Z"
      message: 'below /a_kube/, 0 objects to delete, 1 to create and 0 to update;
        see ConfigMap again-report. Warning: no change log has the deletion, so changes
        between 2027-01-04T22:11:58Z and the deletion are not restored'
      observedGeneration: 2
      reason: ReportHasWarnings
      status: "True"
      type: Reported
    message: comparing the snapshot with the running etcd
    phase: Running
    startedAt: "2027-01-04T22:11:59Z"
configmaps/cozy-etcd/restore-4af8c866-1f3f-4cb8-b423-6701303af182:
  apiVersion: v1
  binaryData:
    cluster.json.gz: H4sIAAAAAAAA/7STT2/bMAzFvwvPsmulXTvotrb7d+hpXQ8bdmAsphEiS5pEF0sDf/dBdhI7XZYCA3a09UTy/fS4AQzmgWIy3oEC4loXPlBE9rGs/fM6Mdar0vizJ4k2LHEGAlbGaVDwnmt9Y9vEFEFAQ4waGUFtAJ3zjGy8S/kzH5VLsk2ZlmeRLGGiwmFD247b20clKWCddZES+0hF6zRZYoJOgMU52b4DhlCu2jlFR0wpj9ugw0fSxXwNCj6RbUBAX5+9tyvD5cK2v2qdpYeTnBCdmmXb74MhqxOo7/8EdtHfvl+H3GUo9SD3/x9ktrpQU9IL9YL1cPwX2ptOnBJs/W26XjbSXajTfIeyJ+m+Khl798oUqN621tpkd2jvDnxPxzvgmSg+mWktHyZ0frae8RrrFTl9vWZKu9mSw5CWnm9863gPIVKwpsZRxT7iIw21knkecT3t3npoO/CJoPpAFbV3HL21/aoMORiC8S4EuwYBbPoQzqrZVVHJorq4n82UlOrN5TfoxH9MU2LktodT7kzWw1J/vt3/8G54hD2HSKjXd9TMKaY/LR/M98Lw16CRCQSkdh4p+Tb2O7Ud4xUQPwQcbutra7nL0fEUjRk6nqChS/Y2ydCRBMnq6vzqQr6dXQh4kSNZVVXVCQjRP0ZK6ZZQW+PoC2WoCdRlVQkYYyYFTDLWkDZtAwoyrz5tID+abGwfNzgvL0spoet+BwAA//+IxvOlzAUAAA==
  data:
    record.json: |-
      {
        "formatVersion": 3,
        "job": {
          "namespace": "restore-undelete",
          "name": "again",
          "uid": "4af8c866-1f3f-4cb8-b423-6701303af182"
        },
        "application": "etcd",
        "createdAt": "2027-01-04T22:11:59Z",
        "beganAt": "2027-01-04T22:11:59.091987Z",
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
          "process": 1799100719007339267
        },
        "plannedWrites": {
          "objects": [
            {
              "key": "bmFtZXNwYWNlcy9ucw==",
              "uid": "1"
            }
          ]
        },
        "backupUID": "58436473-1c12-426a-8092-6f58064dd22a",
        "foundBackup": "good",
        "lineage": "1b32034a-a5a4-46ae-8569-e755f6e85391",
        "previousLineage": "1b32034a-a5a4-46ae-8569-e755f6e85391",
        "source": {
          "endpoint": "http://s3:9000",
          "bucket": "b",
          "key": "p/x.db",
          "region": "r",
          "forcePathStyle": true,
          "credentialsSecretName": "creds"
        },
        "revision": 900,
        "recoveryWarnings": [
          "no change log has the deletion, so changes between 2027-01-04T22:11:58Z and the deletion are not restored"
        ],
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
          "liveMember": "etcd-1b320.etcd.restore-undelete.svc",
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
          "controlPlaneUID": "0ade6e64-99de-42eb-8c41-3632041d203e"
        },
        "strategy": "s3",
        "ran": {
          "version": "3.6.11"
        },
        "asleepAt": "2027-01-04T22:11:59.576879Z",
        "specFrom": "LiveCluster",
        "sha256": "2e6ab9e50f1104b8263ca36d0ca70d58c1410d132ded113fa35ef98b0abc5c0f",
        "oldUID": "1b32034a-a5a4-46ae-8569-e755f6e85391",
        "oldClusterID": "1b32034aa5a4",
        "steps": {
          "Write": "2027-01-04T22:11:59Z"
        }
      }
  kind: ConfigMap
  metadata:
    annotations:
      cozy-etcd.io/application: restore-undelete/etcd
      cozy-etcd.io/restorejob: restore-undelete/again
    creationTimestamp: "2027-01-04T22:11:59Z"
    labels:
      cozy-etcd.io/namespace: restore-undelete
      cozy-etcd.io/record: restore
    name: restore-4af8c866-1f3f-4cb8-b423-6701303af182
    namespace: cozy-etcd
    uid: 85130c43-c025-4240-87e0-58e48e78f40d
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
        "writtenAt": "2027-01-04T22:11:59Z",
        "snapshot": {
          "takenAt": "2027-01-04T22:11:58Z",
          "revision": 0,
          "keys": 0,
          "bytes": 8745,
          "objectBytes": 0
        },
        "live": {
          "member": "etcd-1b320.etcd.restore-undelete.svc",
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
          "no change log has the deletion, so changes between 2027-01-04T22:11:58Z and the deletion are not restored"
        ],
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
      Restore of restore-undelete/etcd from Backup good (RestoreJob again), written 2027-01-04 22:11:59 UTC
      Warning:   no change log has the deletion, so changes between 2027-01-04T22:11:58Z and the deletion are not restored.
      Snapshot:  taken 2027-01-04 22:11:58 UTC, etcd of unknown version, revision 0, 0 keys, 8.5 KiB of data, 0 B in S3
      Live:      member etcd-1b320.etcd.restore-undelete.svc is at revision 1000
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
        etcd authentication: off in the snapshot, off in the cluster
  kind: ConfigMap
  metadata:
    creationTimestamp: "2027-01-04T22:11:59Z"
    name: again-report
    namespace: restore-undelete
    ownerReferences:
    - apiVersion: backups.cozystack.io/v1alpha1
      blockOwnerDeletion: true
      controller: true
      kind: RestoreJob
      name: again
      uid: 4af8c866-1f3f-4cb8-b423-6701303af182
    uid: 9d6b5ab4-5e6a-4114-808c-364c47311b4e
deployments/restore-undelete/kube:
  apiVersion: apps/v1
  kind: Deployment
  metadata:
    creationTimestamp: "2027-01-04T22:11:56Z"
    generation: 1
    name: kube
    namespace: restore-undelete
    ownerReferences:
    - apiVersion: kamaji.clastix.io/v1alpha1
      blockOwnerDeletion: true
      controller: true
      kind: TenantControlPlane
      name: kube
      uid: 0ade6e64-99de-42eb-8c41-3632041d203e
    uid: 1965fded-6b8a-4290-b996-e9936d9f439e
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
    creationTimestamp: "2027-01-04T22:11:56Z"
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
    namespace: restore-undelete
    uid: 1b32034a-a5a4-46ae-8569-e755f6e85391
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
    clusterID: 1b32034aa5a4
    conditions:
    - lastTransitionTime: "2027-01-04T22:11:56Z"
      message: operator message
      observedGeneration: 1
      reason: Reconciled
      status: "False"
      type: Progressing
    readyMembers: 1
etcd-operator.cozystack.io/etcdmembers/restore-undelete/etcd-1b320:
  apiVersion: etcd-operator.cozystack.io/v1alpha2
  kind: EtcdMember
  metadata:
    creationTimestamp: "2027-01-04T22:11:56Z"
    generation: 1
    labels:
      app.kubernetes.io/managed-by: etcd-operator
      etcd-operator.cozystack.io/cluster: etcd
    name: etcd-1b320
    namespace: restore-undelete
    ownerReferences:
    - apiVersion: etcd-operator.cozystack.io/v1alpha2
      blockOwnerDeletion: true
      controller: true
      kind: EtcdCluster
      name: etcd
      uid: 1b32034a-a5a4-46ae-8569-e755f6e85391
    uid: e57e2dbf-2676-4e9b-be44-72f7329414bc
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
helm.toolkit.fluxcd.io/helmreleases/restore-undelete/etcd:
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
    namespace: restore-undelete
    uid: 03880587-69b6-4800-a72d-cd015e4daf36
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
    creationTimestamp: "2027-01-04T22:11:56Z"
    generation: 1
    name: kube
    namespace: restore-undelete
    uid: 0ade6e64-99de-42eb-8c41-3632041d203e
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
    creationTimestamp: "2027-01-04T22:11:59Z"
    labels:
      app.kubernetes.io/managed-by: etcd-controller
      cozy-etcd.io/lock: application
    name: etcd-lock.cozy-etcd.io
    namespace: restore-undelete
    uid: 0477f883-6edc-4132-8000-22ff3d249070
  spec:
    acquireTime: "2027-01-04T22:11:59.081758Z"
    holderIdentity: RestoreJob/again/4af8c866-1f3f-4cb8-b423-6701303af182
    leaseTransitions: 1
persistentvolumeclaims/restore-undelete/data-etcd-1b320:
  apiVersion: v1
  kind: PersistentVolumeClaim
  metadata:
    creationTimestamp: "2027-01-04T22:11:56Z"
    finalizers:
    - kubernetes.io/pvc-protection
    labels:
      app.kubernetes.io/managed-by: etcd-operator
      etcd-operator.cozystack.io/cluster: etcd
    name: data-etcd-1b320
    namespace: restore-undelete
    ownerReferences:
    - apiVersion: etcd-operator.cozystack.io/v1alpha2
      blockOwnerDeletion: true
      controller: true
      kind: EtcdMember
      name: etcd-1b320
      uid: e57e2dbf-2676-4e9b-be44-72f7329414bc
    uid: 560a0f19-d02f-4105-9a51-8a4d514547c0
  spec:
    accessModes:
    - ReadWriteOnce
    resources:
      requests:
        storage: 1Gi
    volumeMode: Filesystem
  status:
    phase: Pending
pods/restore-undelete/etcd-1b320:
  apiVersion: v1
  kind: Pod
  metadata:
    creationTimestamp: "2027-01-04T22:11:56Z"
    generation: 1
    labels:
      app.kubernetes.io/managed-by: etcd-operator
      etcd-operator.cozystack.io/cluster: etcd
    name: etcd-1b320
    namespace: restore-undelete
    ownerReferences:
    - apiVersion: etcd-operator.cozystack.io/v1alpha2
      blockOwnerDeletion: true
      controller: true
      kind: EtcdMember
      name: etcd-1b320
      uid: e57e2dbf-2676-4e9b-be44-72f7329414bc
    uid: 828c1869-2e5c-4311-b207-465f29fa70a1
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
    creationTimestamp: "2027-01-04T22:11:56Z"
    generation: 1
    name: kube-1
    namespace: restore-undelete
    ownerReferences:
    - apiVersion: apps/v1
      blockOwnerDeletion: true
      controller: true
      kind: Deployment
      name: kube
      uid: 1965fded-6b8a-4290-b996-e9936d9f439e
    uid: dea97a54-4ede-4c77-afa6-be729ed2169d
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
    creationTimestamp: "2027-01-04T22:11:56Z"
    name: creds
    namespace: restore-undelete
    uid: 3acb88e8-4cc9-4809-861e-77f25caf2c86
  type: Opaque
