backups.cozystack.io/backups/restore-undelete/good:
  apiVersion: backups.cozystack.io/v1alpha1
  kind: Backup
  metadata:
    creationTimestamp: "2027-01-08T10:16:41Z"
    generation: 1
    name: good
    namespace: restore-undelete
    uid: f01f8039-a956-4afe-a38d-50d4c6256190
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
    takenAt: "2027-01-08T10:16:41Z"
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
      cozy-etcd.io/run-as-uid: a472d885-4b30-49dc-be3e-a31eca128376
    creationTimestamp: "2027-01-08T10:16:41Z"
    finalizers:
    - cozy-etcd.io/restore
    generation: 2
    labels:
      cozy-etcd.io/driver: etcd-controller
    name: again
    namespace: restore-undelete
    uid: a472d885-4b30-49dc-be3e-a31eca128376
  spec:
    backupRef:
      name: good
    options:
      controlPlane: kube
      restoreTimeoutSeconds: 900
      undelete: ns/ns
  status:
    conditions:
    - lastTransitionTime: "2027-01-08T10:16:41Z"
      message: comparing the snapshot with the running etcd
      observedGeneration: 2
      reason: Preparing
      status: "False"
      type: Ready
    - lastTransitionTime: "2027-01-08T10:16:41Z"
      message: comparing the snapshot with the running etcd
      observedGeneration: 2
      reason: Preparing
      status: "True"
      type: Reconciling
    - lastTransitionTime: "2027-01-08T10:16:41Z"
      message: sha256 85e11220211f6ad30c1fb66b97dc83ccde6ea28fde80abfb4e69bca7d9680c84
        of the spec from LiveCluster, in checkpoint restore-a472d885-4b30-49dc-be3e-a31eca128376
      observedGeneration: 2
      reason: Captured
      status: "True"
      type: Captured
    - lastTransitionTime: "2027-01-08T10:16:41Z"
      message: spec.options.safetySnapshot is false
      observedGeneration: 2
      reason: SafetySnapshotOff
      status: "False"
      type: SafetyCopied
    - lastTransitionTime: "2027-01-08T10:16:43Z"
      message: 'below /a_kube/, 0 objects to delete, 1 to create and 0 to update;
        see ConfigMap again-report. Warning: no change log has the deletion, so changes
        between 2027-01-08T10:16:41Z and the deletion are not restored'
      observedGeneration: 2
      reason: ReportHasWarnings
      status: "True"
      type: Reported
    message: comparing the snapshot with the running etcd
    phase: Running
    startedAt: "2027-01-08T10:16:41Z"
configmaps/cozy-etcd/restore-a472d885-4b30-49dc-be3e-a31eca128376:
  apiVersion: v1
  binaryData:
    cluster.json.gz: H4sIAAAAAAAA/7STy27bPBCF32XWlCI6QRxw9yf5e1lk1TSLFF2MxXFMmCJZchTUMfTuBSXf6ypAgS4lHs7M+XhmDRjME8VkvAMFxLUufKCI7GNZ+7dVYqyXpfEXrxJtWOAEBCyN06Dgf671nW0TUwQBDTFqZAS1BnTOM7LxLuXPfFQuyDZlWlxEsoSJCocNbTpubp+VpIB11kVK7CMVrdNkiQk6ARZnZPsOGEK5bGcUHTGlPG6DDl9IF7MVKPhEtgEBfX323i4Nl3Pb/qx1lh5PMiIam2XT74MhqxOob38Fdt7fflyF3GUo9SR3/59ktjpXh6Tn6oT1cPwH2utOjAk2/tZdL9vTnatxvkPZUbrvSva9e2UKVG9aa22yO7QPR74PxzvimSi+msNaPhzQ+dF6xlusl+T07YopbWdLDkNaeL7zreMdhEjBmhr3KvYRX2iolczbHtfr9q2HtgOfCKoPVFF7x9Fb26/KkIMhGP+FYFcggE0fwkk1mRaVLKqbR1kpea0up8/QiX+YpsTIbQ+n3Jqsh6X+fL/74d3wCDsOkVCvHqiZUUy/Wz6a78Tw16CRCQSkdhYp+Tb2O7UZYwTEzTN03wUcb+t7a7nN0fkU7TN0PkFDl+ztIENnEiSr6eX0St5MrgSc5EhWVVV1AkL0L5FSuifU1jj6QhlqAnVdVQL2MZMCDjLWkDZtAwoyrz5tID+abGwXN7gsr0spoet+BQAA//+AsEkxzAUAAA==
  data:
    record.json: |-
      {
        "formatVersion": 3,
        "job": {
          "namespace": "restore-undelete",
          "name": "again",
          "uid": "a472d885-4b30-49dc-be3e-a31eca128376"
        },
        "application": "etcd",
        "createdAt": "2027-01-08T10:16:41Z",
        "beganAt": "2027-01-08T10:16:41.625295Z",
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
          "process": 1799403401197727327
        },
        "plannedWrites": {
          "objects": [
            {
              "key": "bmFtZXNwYWNlcy9ucw==",
              "uid": "1"
            }
          ]
        },
        "backupUID": "f01f8039-a956-4afe-a38d-50d4c6256190",
        "foundBackup": "good",
        "lineage": "765372ee-17c2-4b7d-a9ab-c35dd2a8d2d9",
        "previousLineage": "765372ee-17c2-4b7d-a9ab-c35dd2a8d2d9",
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
          "no change log has the deletion, so changes between 2027-01-08T10:16:41Z and the deletion are not restored"
        ],
        "takenAt": "2027-01-08T10:16:41Z",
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
          "liveMember": "etcd-76530.etcd.restore-undelete.svc",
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
          "controlPlaneUID": "65101a00-5dcc-4ba9-9f7f-00c259ccc091"
        },
        "strategy": "s3",
        "ran": {
          "version": "3.6.11"
        },
        "asleepAt": "2027-01-08T10:16:43.895337Z",
        "specFrom": "LiveCluster",
        "sha256": "85e11220211f6ad30c1fb66b97dc83ccde6ea28fde80abfb4e69bca7d9680c84",
        "oldUID": "765372ee-17c2-4b7d-a9ab-c35dd2a8d2d9",
        "oldClusterID": "765372ee17c2",
        "steps": {
          "Write": "2027-01-08T10:16:43Z"
        }
      }
  kind: ConfigMap
  metadata:
    annotations:
      cozy-etcd.io/application: restore-undelete/etcd
      cozy-etcd.io/restorejob: restore-undelete/again
    creationTimestamp: "2027-01-08T10:16:41Z"
    labels:
      cozy-etcd.io/namespace: restore-undelete
      cozy-etcd.io/record: restore
    name: restore-a472d885-4b30-49dc-be3e-a31eca128376
    namespace: cozy-etcd
    uid: 22d3dce9-ed7d-48b5-af30-b2e641ea527b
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
        "writtenAt": "2027-01-08T10:16:43Z",
        "snapshot": {
          "takenAt": "2027-01-08T10:16:41Z",
          "revision": 0,
          "keys": 0,
          "bytes": 8745,
          "objectBytes": 0
        },
        "live": {
          "member": "etcd-76530.etcd.restore-undelete.svc",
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
          "no change log has the deletion, so changes between 2027-01-08T10:16:41Z and the deletion are not restored"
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
        },
        "notes": [
          {
            "code": "Warning",
            "text": "no change log has the deletion, so changes between 2027-01-08T10:16:41Z and the deletion are not restored"
          }
        ]
      }
    report.txt: |
      Restore of restore-undelete/etcd from Backup good (RestoreJob again), written 2027-01-08 10:16:43 UTC
      Warning:   no change log has the deletion, so changes between 2027-01-08T10:16:41Z and the deletion are not restored.
      Snapshot:  taken 2027-01-08 10:16:41 UTC, etcd of unknown version, revision 0, 0 keys, 8.5 KiB of data, 0 B in S3
      Live:      member etcd-76530.etcd.restore-undelete.svc is at revision 1000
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
        etcd authentication: off in the snapshot, off in the cluster's spec.auth
  kind: ConfigMap
  metadata:
    creationTimestamp: "2027-01-08T10:16:43Z"
    name: again-report
    namespace: restore-undelete
    ownerReferences:
    - apiVersion: backups.cozystack.io/v1alpha1
      blockOwnerDeletion: true
      controller: true
      kind: RestoreJob
      name: again
      uid: a472d885-4b30-49dc-be3e-a31eca128376
    uid: 11f85659-d4e1-4e94-a876-9e629ce3f4f7
deployments/restore-undelete/kube:
  apiVersion: apps/v1
  kind: Deployment
  metadata:
    creationTimestamp: "2027-01-08T10:16:38Z"
    generation: 1
    name: kube
    namespace: restore-undelete
    ownerReferences:
    - apiVersion: kamaji.clastix.io/v1alpha1
      blockOwnerDeletion: true
      controller: true
      kind: TenantControlPlane
      name: kube
      uid: 65101a00-5dcc-4ba9-9f7f-00c259ccc091
    uid: c7f05bdc-dc87-49c1-8c7b-67e8c8488012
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
    creationTimestamp: "2027-01-08T10:16:37Z"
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
    namespace: restore-undelete
    uid: 765372ee-17c2-4b7d-a9ab-c35dd2a8d2d9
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
    clusterID: 765372ee17c2
    conditions:
    - lastTransitionTime: "2027-01-08T10:16:38Z"
      message: operator message
      observedGeneration: 1
      reason: Reconciled
      status: "False"
      type: Progressing
    readyMembers: 1
etcd-operator.cozystack.io/etcdmembers/restore-undelete/etcd-76530:
  apiVersion: etcd-operator.cozystack.io/v1alpha2
  kind: EtcdMember
  metadata:
    creationTimestamp: "2027-01-08T10:16:38Z"
    generation: 1
    labels:
      app.kubernetes.io/managed-by: etcd-operator
      etcd-operator.cozystack.io/cluster: etcd
    name: etcd-76530
    namespace: restore-undelete
    ownerReferences:
    - apiVersion: etcd-operator.cozystack.io/v1alpha2
      blockOwnerDeletion: true
      controller: true
      kind: EtcdCluster
      name: etcd
      uid: 765372ee-17c2-4b7d-a9ab-c35dd2a8d2d9
    uid: 7b446d57-933f-4f07-9c1f-1097888af4f4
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
helm.toolkit.fluxcd.io/helmreleases/restore-undelete/etcd:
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
    namespace: restore-undelete
    uid: c383ba0b-817a-4bbd-ab21-a2baa41cc5f5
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
    creationTimestamp: "2027-01-08T10:16:38Z"
    generation: 1
    name: kube
    namespace: restore-undelete
    uid: 65101a00-5dcc-4ba9-9f7f-00c259ccc091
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
    creationTimestamp: "2027-01-08T10:16:41Z"
    labels:
      app.kubernetes.io/managed-by: etcd-controller
      cozy-etcd.io/lock: application
    name: etcd-lock.cozy-etcd.io
    namespace: restore-undelete
    uid: 5df6daaf-9312-439b-a5b2-79d0fe3955db
  spec:
    acquireTime: "2027-01-08T10:16:41.568068Z"
    holderIdentity: RestoreJob/again/a472d885-4b30-49dc-be3e-a31eca128376
    leaseTransitions: 1
persistentvolumeclaims/restore-undelete/data-etcd-76530:
  apiVersion: v1
  kind: PersistentVolumeClaim
  metadata:
    creationTimestamp: "2027-01-08T10:16:38Z"
    finalizers:
    - kubernetes.io/pvc-protection
    labels:
      app.kubernetes.io/managed-by: etcd-operator
      etcd-operator.cozystack.io/cluster: etcd
    name: data-etcd-76530
    namespace: restore-undelete
    ownerReferences:
    - apiVersion: etcd-operator.cozystack.io/v1alpha2
      blockOwnerDeletion: true
      controller: true
      kind: EtcdMember
      name: etcd-76530
      uid: 7b446d57-933f-4f07-9c1f-1097888af4f4
    uid: c13923da-728d-4f24-9422-fa6496f3b208
  spec:
    accessModes:
    - ReadWriteOnce
    resources:
      requests:
        storage: 1Gi
    volumeMode: Filesystem
  status:
    phase: Pending
pods/restore-undelete/etcd-76530:
  apiVersion: v1
  kind: Pod
  metadata:
    creationTimestamp: "2027-01-08T10:16:38Z"
    generation: 1
    labels:
      app.kubernetes.io/managed-by: etcd-operator
      etcd-operator.cozystack.io/cluster: etcd
    name: etcd-76530
    namespace: restore-undelete
    ownerReferences:
    - apiVersion: etcd-operator.cozystack.io/v1alpha2
      blockOwnerDeletion: true
      controller: true
      kind: EtcdMember
      name: etcd-76530
      uid: 7b446d57-933f-4f07-9c1f-1097888af4f4
    uid: 6c6fabe4-de89-41c9-9047-3d9bdb0a779e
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
    creationTimestamp: "2027-01-08T10:16:38Z"
    generation: 1
    name: kube-1
    namespace: restore-undelete
    ownerReferences:
    - apiVersion: apps/v1
      blockOwnerDeletion: true
      controller: true
      kind: Deployment
      name: kube
      uid: c7f05bdc-dc87-49c1-8c7b-67e8c8488012
    uid: 706b1d9e-a6e2-4786-a7f0-5c1ad66c9623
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
    creationTimestamp: "2027-01-08T10:16:37Z"
    name: creds
    namespace: restore-undelete
    uid: 410dd557-92e7-4466-819f-83093a6fab01
  type: Opaque
