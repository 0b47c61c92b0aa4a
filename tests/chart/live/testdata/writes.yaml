# The writes of the controller and the writer, in the order in which they happen, and those that must be refused.
# writes_test.go describes the format. The controller runs in the namespace "system".

- name: HelmRelease
  object:
    apiVersion: helm.toolkit.fluxcd.io/v2
    kind: HelmRelease
    metadata: {namespace: tenant, name: etcd, finalizers: [finalizers.fluxcd.io], labels: {team: a}}
    spec:
      interval: 5m
      serviceAccountName: tenant
      chartRef: {kind: HelmChart, name: etcd}
      values: {replicas: 3, ratio: 0.5, unset: null, mixed: [1, a, null, {b: []}]}
  writes:
    - patch:
        metadata:
          finalizers: [finalizers.fluxcd.io, cozy-etcd.io/restore]
          annotations: {cozy-etcd.io/suspended-by: job}
        spec: {suspend: true}
    - {patch: {spec: {chartRef: {name: other}}}, refused: spec.chartRef}
    - {patch: {spec: {values: {mixed: [1, a, null, {b: [c]}]}}}, refused: spec.values}
    - {patch: {spec: {serviceAccountName: null}}, refused: spec.serviceAccountName}
    - {patch: {spec: {suspend: false, targetNamespace: kube-system}}, refused: spec.targetNamespace}
    - {patch: {metadata: {labels: null}}, refused: metadata.labels.team}
    - {patch: {metadata: {annotations: {reconcile.fluxcd.io/forceAt: now}}}, refused: forceAt}
    - {patch: {metadata: {finalizers: [cozy-etcd.io/restore]}}, refused: metadata.finalizers}
    - patch: {metadata: {ownerReferences: [{apiVersion: v1, kind: Pod, name: gone, uid: gone}]}}
      refused: metadata.ownerReferences
    - {by: administrator, patch: {spec: {values: {replicas: 5}}}}
    - patch: {metadata: {finalizers: [finalizers.fluxcd.io, cozy-etcd.io/uninstall]}}
    - {by: administrator, delete: true}
    - patch:
        metadata: {annotations: {cozy-etcd.io/suspended-by: null, cozy-etcd.io/uninstall-since: now}}
        spec: {suspend: null}
    - {by: administrator, patch: {metadata: {finalizers: [cozy-etcd.io/uninstall]}}}
    - patch: {metadata: {finalizers: []}}

- name: metadata that a mutating policy adds
  object:
    apiVersion: helm.toolkit.fluxcd.io/v2
    kind: HelmRelease
    metadata: {namespace: tenant, name: labeled}
    spec: {interval: 5m, chartRef: {kind: HelmChart, name: etcd}}
  writes:
    - patch: &added
        metadata:
          labels: {team: a, cost.center: a, example.com/team: a}
          annotations: {contact: a, example.org/contact: a}
    - {patch: {metadata: {labels: {team: b}}}, refused: "exempt system:serviceaccount:system:etcd-controller from it"}
    - {patch: {metadata: {labels: {example.com/team: null}}}, refused: metadata.labels.example.com/team}
    - {patch: {metadata: {annotations: {contact: null}}}, refused: metadata.annotations.contact}
    - patch: &stamped
        metadata:
          annotations: {contact: b, example.org/contact: b}
    - {by: administrator, patch: {metadata: {annotations: {example.net/stamp: a}}}}
    - {patch: {metadata: {annotations: {example.net/stamp: b}}}, refused: add example.net to writePolicy}
    - {patch: {metadata: {labels: {eu.example.com/a: a}}}, refused: add eu.example.com to writePolicy.metadataPrefixes}
    - {patch: {metadata: {annotations: {example.com.au/a: a}}}, refused: add example.com.au to writePolicy}
    - {patch: {metadata: {labels: {tier: a}}, spec: {targetNamespace: a}}, refused: spec.targetNamespace}

- name: Namespace
  object:
    apiVersion: v1
    kind: Namespace
    metadata: {name: fenced, labels: {pod-security.kubernetes.io/enforce: restricted}}
  writes:
    - patch: {metadata: {annotations: {fence.cozy-etcd.io/etcd: job source}}}
    - patch: {metadata: {annotations: {restoring.cozy-etcd.io/1f0c: RestoreJob a/b kubernetes-prod}}}
    - {patch: {metadata: {labels: {pod-security.kubernetes.io/enforce: privileged}}}, refused: pod-security.kubernetes.io/enforce}
    - {patch: {metadata: {annotations: {cozy-etcd.io/release-lineages: all}}}, refused: cozy-etcd.io/release-lineages}
    - patch: {metadata: {annotations: null}}
    - patch: {metadata: {annotations: {contact: a}}}
    - {patch: {metadata: {annotations: {contact: b}}}, refused: metadata.annotations.contact}

- name: TenantControlPlane
  object:
    apiVersion: kamaji.clastix.io/v1alpha1
    kind: TenantControlPlane
    metadata: {namespace: tenant, name: shop}
    spec:
      controlPlane: {service: {serviceType: ClusterIP}}
      kubernetes: {version: v1.33.0, kubelet: {}}
      networkProfile: {port: 6443}
  writes:
    - {patch: {spec: {controlPlane: {deployment: {serviceAccountName: a}}}}, refused: spec.controlPlane.deployment.}
    - patch: {spec: {controlPlane: {deployment: {registrySettings: {registry: example.com}}}}}
      refused: spec.controlPlane.deployment.
    - patch:
        metadata: {annotations: {cozy-etcd.io/asleep-for: job, cozy-etcd.io/replicas-before: absent}}
        spec: {controlPlane: {deployment: {replicas: 0}}}
    - patch: {metadata: {annotations: {kamaji.clastix.io/paused: cozy-etcd.io}}}
    - patch: {metadata: {annotations: {cozy-etcd.io/half-restored: job}}}
    - patch: {metadata: {annotations: null}, spec: {controlPlane: {deployment: {replicas: null}}}}
    - patch: {spec: {controlPlane: {deployment: {replicas: 3}}}}
    - patch: *added
    - patch: *stamped
    - {patch: {metadata: {labels: {team: b}}}, refused: metadata.labels.team}
    - {patch: {spec: {kubernetes: {version: v1.34.0}}}, refused: spec.kubernetes}
    - {patch: {spec: {controlPlane: {service: {serviceType: NodePort}}}}, refused: spec.controlPlane.service}
    - {patch: {spec: {controlPlane: {deployment: {serviceAccountName: a}}}}, refused: deployment.serviceAccountName}

- name: the Deployment of a control plane
  object:
    apiVersion: apps/v1
    kind: Deployment
    metadata: {namespace: tenant, name: shop}
    spec: &apiServers
      selector: {matchLabels: {kamaji.clastix.io/name: shop}}
      template:
        metadata: {labels: {kamaji.clastix.io/name: shop}}
        spec: {containers: [{name: kube-apiserver, image: kube-apiserver}]}
  writes:
    - scale: {replicas: 0}
    - scale: {replicas: 2}

- name: another Deployment
  object:
    apiVersion: apps/v1
    kind: Deployment
    metadata: {namespace: tenant, name: shop-autoscaler}
    spec: *apiServers
  writes:
    - {scale: {replicas: 0}, refused: not one that cozy-etcd writes}

- name: the Service of a control plane
  object:
    apiVersion: v1
    kind: Service
    metadata:
      namespace: tenant
      name: shop
      ownerReferences: [{apiVersion: kamaji.clastix.io/v1alpha1, kind: TenantControlPlane, name: shop, uid: uid}]
      finalizers: [example.com/outlives-its-owner]
    spec: &apiServerService {selector: {kamaji.clastix.io/name: shop}, ports: [{name: kube-apiserver, port: 6443}]}
  writes:
    - patch: {spec: {publishNotReadyAddresses: true}}
    - patch: {spec: {publishNotReadyAddresses: null}}
    - {patch: {spec: {selector: {kamaji.clastix.io/name: other}}}, refused: spec.selector}
    - {patch: {spec: {externalIPs: [192.0.2.1]}}, refused: spec.external}

- name: another Service
  object:
    apiVersion: v1
    kind: Service
    metadata: {namespace: tenant, name: shop-metrics}
    spec: *apiServerService
  writes:
    - {patch: {spec: {publishNotReadyAddresses: true}}, refused: not one that cozy-etcd writes}

- name: KamajiControlPlane
  object:
    apiVersion: controlplane.cluster.x-k8s.io/v1alpha1
    kind: KamajiControlPlane
    metadata: {namespace: tenant, name: shop}
  writes:
    - patch: {metadata: {annotations: {cluster.x-k8s.io/paused: "true", cozy-etcd.io/asleep-for: job}}}
    - patch: {metadata: {annotations: null}}
    - {patch: {spec: {replicas: 0}}, refused: spec.replicas}
    - patch: *added
    - patch: *stamped
    - patch: {metadata: {annotations: {cluster.x-k8s.io/paused: "true"}}, spec: {replicas: 2}}
    - {patch: {spec: {replicas: 3}}, refused: spec.replicas}

- name: the HelmRelease of a pool
  object:
    apiVersion: helm.toolkit.fluxcd.io/v2
    kind: HelmRelease
    metadata: {namespace: tenant, name: kubernetes-nodes-shop-md0, labels: {apps.cozystack.io/application.kind: KubernetesNodes}}
    spec: {interval: 5m, chartRef: {kind: HelmChart, name: nodes}}
  writes:
    - patch: {metadata: {annotations: {reconcile.fluxcd.io/forceAt: uid, reconcile.fluxcd.io/requestedAt: uid}}}
    - {patch: {metadata: {annotations: {reconcile.fluxcd.io/resetAt: uid}}}, refused: resetAt}
    - {patch: {spec: {values: {cluster: other}}}, refused: spec.values}

- name: the Job that writes a pool's TalosConfigTemplate
  object:
    apiVersion: batch/v1
    kind: Job
    metadata: {namespace: tenant, name: kubernetes-nodes-shop-md0-talos-reconcile-md0-07b3ea}
    spec:
      template:
        metadata: {labels: {cozystack.io/talos-reconcile: kubernetes-nodes-shop-md0}}
        spec: &jobPod {restartPolicy: Never, containers: [{name: kubectl, image: kubectl}]}
  writes:
    - delete: true

- name: another Job of a pool
  object:
    apiVersion: batch/v1
    kind: Job
    metadata: {namespace: tenant, name: kubernetes-nodes-shop-md0-unpin, labels: {cozy-etcd.io/worker: a}}
    spec: {template: {spec: *jobPod}}
  writes:
    - {delete: true, refused: not one that cozy-etcd writes}

- name: a worker's Job
  object:
    apiVersion: batch/v1
    kind: Job
    metadata: {namespace: system, name: worker, labels: {cozy-etcd.io/worker: a}}
    spec: {template: {spec: *jobPod}}
  writes:
    - delete: true

- name: a recreated Kubernetes application
  absent: true
  object: {apiVersion: apps.cozystack.io/v1alpha1, kind: Kubernetes, metadata: {namespace: tenant, name: shop}}
  writes:
    - create: {metadata: {annotations: {cozy-etcd.io/rebuilding: "true"}}, spec: {controlPlane: {replicas: 0}}}
    - update: {metadata: {annotations: {cozy-etcd.io/rebuilding: null}}, spec: {controlPlane: {replicas: 2}}}
    - {update: {spec: {controlPlane: {replicas: 0}}}, refused: not one that cozy-etcd writes}
    - {update: {metadata: {annotations: {cozy-etcd.io/rebuilding: "true"}}}, refused: not one that cozy-etcd writes}

- name: Certificate
  object:
    apiVersion: cert-manager.io/v1
    kind: Certificate
    metadata: {namespace: tenant, name: etcd-server}
    spec: {secretName: etcd-server-tls, issuerRef: {name: etcd}, dnsNames: [etcd]}
  writes:
    - patch: {spec: {dnsNames: [etcd, etcd-client.tenant.svc]}}
    - patch: *added
    - {patch: {spec: {dnsNames: [etcd, etcd-client.tenant.svc, example.com]}}, refused: may only add the name}
    - {patch: {spec: {dnsNames: [etcd]}}, refused: may only add the name}
    - {patch: {spec: {issuerRef: {name: other}}}, refused: spec.issuerRef}

- name: a member's volume
  object:
    apiVersion: v1
    kind: PersistentVolume
    metadata: {name: member}
    spec: &volume
      accessModes: [ReadWriteOnce]
      capacity: {storage: 1Gi}
      csi: {driver: example.com, volumeHandle: a}
      claimRef: {namespace: tenant, name: data-etcd-a}
      persistentVolumeReclaimPolicy: Delete
  writes:
    - patch: &retain
        metadata:
          labels: {cozy-etcd.io/kept-by: job}
          annotations:
            cozy-etcd.io/kept-until: tomorrow
            cozy-etcd.io/kept-claim-uid: claim
            cozy-etcd.io/prior-reclaim-policy: Delete
        spec: {persistentVolumeReclaimPolicy: Retain}
    - patch: {metadata: {labels: {cozy-etcd.io/kept-by: next-job}}}
    - {patch: {spec: {claimRef: {namespace: other}}}, refused: spec.claimRef}
    - patch: {metadata: {labels: null, annotations: null}, spec: {persistentVolumeReclaimPolicy: Delete}}
    - patch: *retain
    - {by: administrator, patch: {spec: {claimRef: null}}}
    - patch: {metadata: {labels: null, annotations: null}}
    - {patch: {metadata: {labels: {cozy-etcd.io/kept-by: job}}}, refused: &foreign not one that cozy-etcd writes}

- name: a volume that its owner retains
  object: {apiVersion: v1, kind: PersistentVolume, metadata: {name: retained}, spec: *volume}
  writes:
    - {by: administrator, patch: {spec: {persistentVolumeReclaimPolicy: Retain}}}
    - {patch: {spec: {persistentVolumeReclaimPolicy: Delete}}, refused: may only retain}
    - {patch: *retain, refused: may only retain}
    - patch: {metadata: {annotations: {cozy-etcd.io/prior-reclaim-policy: Retain}}}
    - patch: *added

- name: the class of the next claim
  object:
    apiVersion: storage.k8s.io/v1
    kind: StorageClass
    metadata: {name: growing}
    provisioner: example.com
    allowVolumeExpansion: true

- name: a claim
  object:
    apiVersion: v1
    kind: PersistentVolumeClaim
    metadata: {namespace: tenant, name: data-etcd-b, labels: {etcd-operator.cozystack.io/cluster: etcd}}
    spec: {accessModes: [ReadWriteOnce], storageClassName: growing, resources: {requests: {storage: 1Gi}}}
  writes:
    - {by: administrator, status: {phase: Bound}}
    - patch:
        metadata:
          labels: &lineage
            internal.cozystack.io/managed-by-cozystack: "true"
            internal.cozystack.io/tenantresource: "false"
            apps.cozystack.io/application.group: apps.cozystack.io
            apps.cozystack.io/application.kind: Etcd
            apps.cozystack.io/application.name: etcd
        spec: {resources: {requests: {storage: 2Gi}}}
    - {patch: {spec: {volumeName: retained}}, refused: spec.volumeName}
    - patch: *added
    - {by: administrator, patch: {metadata: {labels: null}}}
    - {patch: {spec: {resources: {requests: {storage: 3Gi}}}}, refused: *foreign}
    - {patch: {metadata: {labels: {etcd-operator.cozystack.io/cluster: etcd}}}, refused: *foreign}
    - {delete: true, refused: &notTemporary no claim but a restore's temporary one}

- name: a temporary claim
  absent: true
  object:
    apiVersion: v1
    kind: PersistentVolumeClaim
    metadata: {namespace: tenant, name: cozy-etcd-restore-job, labels: {cozy-etcd.io/staging-claim: job}}
    spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 1Gi}}}
  writes:
    - {create: {metadata: {name: other}}, refused: *notTemporary}
    - {create: {metadata: {labels: null}}, refused: *notTemporary}
    - {create: {spec: {volumeName: retained}}, refused: *notTemporary}
    - {create: {spec: {selector: {matchLabels: {a: b}}}}, refused: *notTemporary}
    - {create: {spec: {dataSource: {kind: PersistentVolumeClaim, name: data-etcd-b}}}, refused: *notTemporary}
    - create: {}
    - {patch: {spec: {volumeName: retained}}, refused: spec.volumeName}
    # The garbage collector leaves the object alone, because this version is not served.
    - patch: {metadata: {labels: *lineage, ownerReferences: [{apiVersion: v0, kind: Pod, name: etcd-a, uid: pod}]}}
    - delete: true

- name: the volume of a temporary claim
  object:
    apiVersion: v1
    kind: PersistentVolume
    metadata: {name: temporary}
    spec:
      accessModes: [ReadWriteOnce]
      capacity: {storage: 1Gi}
      csi: {driver: example.com, volumeHandle: b}
      claimRef: {namespace: tenant, name: cozy-etcd-restore-job}
      persistentVolumeReclaimPolicy: Retain
  writes:
    - {patch: {spec: {claimRef: {namespace: other}}}, refused: spec.claimRef}
    - patch: {spec: {persistentVolumeReclaimPolicy: Delete}}

- name: the writer of a temporary claim
  absent: true
  object:
    apiVersion: v1
    kind: Pod
    metadata: {namespace: tenant, name: cozy-etcd-restore-job, labels: {cozy-etcd.io/staging-claim: job}}
    spec:
      restartPolicy: Never
      activeDeadlineSeconds: 3600
      automountServiceAccountToken: false
      securityContext: {runAsNonRoot: true, fsGroup: 65532, seccompProfile: {type: RuntimeDefault}}
      volumes: [{name: a, persistentVolumeClaim: {claimName: cozy-etcd-restore-job}}]
      initContainers:
        - name: create-key
          image: controller:test
          args: [receive-snapshot, --key-file=/run/reader/key, --public-key-file=/dev/termination-log]
          securityContext: &unprivileged {allowPrivilegeEscalation: false, capabilities: {drop: [ALL]}}
      containers:
        - name: writer
          image: controller:test
          args: [receive-snapshot, --key-file=/run/reader/key, "--listen=:2379", --dir=/staging/0,
            --client-key=0000000000000000000000000000000000000000000000000000000000000000]
          securityContext: *unprivileged
  writes:
    - {create: {spec: {volumes: [{name: a, persistentVolumeClaim: {claimName: data-etcd-b}}]}}, refused: may mount only}
    - {create: {spec: {volumes: [{name: a, secret: {secretName: other}}]}}, refused: may mount only}
    - {create: {spec: {initContainers: null}}, refused: only the command receive-snapshot}
    - {create: {metadata: {labels: {etcd-operator.cozystack.io/cluster: etcd}}}, refused: labels of the etcd-operator}
    - {create: {spec: {hostNetwork: true}}, refused: must be unprivileged}
    - create: {}
    - delete: true

- name: a report
  absent: true
  object:
    apiVersion: v1
    kind: ConfigMap
    metadata:
      namespace: tenant
      name: job-report
      # The garbage collector leaves the object alone, because this version is not served.
      ownerReferences: &job [{apiVersion: backups.cozystack.io/v0, kind: RestoreJob, name: job, uid: job}]
    data: {report.json: "{}", report.txt: ""}
  writes:
    - {create: {metadata: {name: settings}}, refused: *foreign}
    - {create: {data: {components: a}}, refused: data.components}
    - {create: {binaryData: {components: YQ==}}, refused: binaryData.components}
    - create: {}
    - {by: administrator, patch: {data: {note: a}}}
    - patch: {metadata: {annotations: {cozy-etcd.io/consumers: 1/2}}, data: {report.txt: a, note: null}}
    - {by: administrator, patch: {metadata: {ownerReferences: null}}}
    - {patch: {metadata: {ownerReferences: *job}}, refused: *foreign}

- name: the store's CA bundle
  absent: true
  object: {apiVersion: v1, kind: ConfigMap, metadata: {namespace: tenant, name: cozy-etcd-store-ca}}
  writes:
    - apply: {data: {ca-bundle.crt: a}}
    - {by: administrator, patch: {data: {note: a}}}
    - apply: {data: {ca-bundle.crt: b}}
    - {patch: {data: {note: b}}, refused: data.note}

- name: another program's ConfigMap
  object: {apiVersion: v1, kind: ConfigMap, metadata: {namespace: kube-system, name: restore-settings}}
  writes:
    - {patch: *added, refused: *foreign}
    - {patch: {data: {a: b}}, refused: *foreign}

- name: another ConfigMap beside the controller
  object: {apiVersion: v1, kind: ConfigMap, metadata: {namespace: system, name: values}}
  writes:
    - {patch: {data: {a: b}}, refused: *foreign}
    - {delete: true, refused: *foreign}

- name: a checkpoint
  absent: true
  object: {apiVersion: v1, kind: ConfigMap, metadata: {namespace: system, name: restore-uid}}
  writes: &state
    - create: {data: {a: b}}
    - update: {data: {a: c}}
    - {by: writer, patch: {data: {logs: a}}, refused: *foreign}
    - delete: true

- name: cancelled snapshots
  absent: true
  object: {apiVersion: v1, kind: ConfigMap, metadata: {namespace: system, name: cancelled-snapshots-tenant}}
  writes: *state

- name: the public keys
  absent: true
  object: {apiVersion: v1, kind: ConfigMap, metadata: {namespace: system, name: cozy-etcd-change-log-keys}}
  writes: *state

- name: the binding of an owner's key
  absent: true
  object: {apiVersion: v1, kind: ConfigMap, metadata: {namespace: system, name: key-binding-tenant}}
  writes:
    - create: {data: {namespaceUID: a}}
    - {update: {data: {namespaceUID: b}}, refused: *foreign}
    - {delete: true, refused: *foreign}

- name: a change log
  absent: true
  object: {apiVersion: v1, kind: ConfigMap, metadata: {namespace: system, name: change-log-tenant-0a}}
  writes:
    - create: {data: {assignment: a}}
    - {by: writer, patch: {data: {logs: a}}}
    - {by: writer, patch: {data: {assignment: b}}, refused: data.assignment}
    - {by: writer, patch: {immutable: true}, refused: immutable}
    - patch: {data: {ledger: a, flushRequest: a}}
    - delete: true

- name: shared credentials
  absent: true
  object: {apiVersion: v1, kind: Secret, metadata: {namespace: tenant, name: cozy-backups-creds}}
  writes:
    - apply: &token
        metadata: {annotations: {kubernetes.io/service-account.name: default}}
        type: kubernetes.io/service-account-token
      refused: must have the type Opaque
    - {apply: {data: {release: YQ==}}, refused: data.release}
    - apply:
        metadata: {labels: {apps.cozystack.io/managed-by: cozystack-backups}}
        data:
          AWS_ACCESS_KEY_ID: YQ==
          AWS_SECRET_ACCESS_KEY: YQ==
          accessKey: YQ==
          secretKey: YQ==
          endpoint: YQ==
          forcePathStyle: YQ==
          bucketName: YQ==
          region: YQ==
          cloud: YQ==
          blob_credentials.json: YQ==
    - patch: {metadata: {labels: *lineage}, data: {accessKey: Yg==, region: null}}

- name: the credentials of a dedicated bucket
  absent: true
  object: {apiVersion: v1, kind: Secret, metadata: {namespace: tenant, name: cozy-etcd-bucket-creds}}
  writes:
    - {apply: *token, refused: must have the type Opaque}
    - {apply: {data: {release: YQ==}}, refused: data.release}
    - apply:
        metadata: {labels: {app.kubernetes.io/managed-by: etcd-controller}}
        data: {AWS_ACCESS_KEY_ID: YQ==, AWS_SECRET_ACCESS_KEY: YQ==}
    - patch: {metadata: {labels: *lineage}, data: {AWS_SECRET_ACCESS_KEY: Yg==}}
    - {patch: {data: {accessKey: YQ==}}, refused: data.accessKey}
    - {delete: true, refused: *foreign}

- name: the identity of a control plane
  absent: true
  object: {apiVersion: v1, kind: Secret, metadata: {namespace: tenant, name: cozy-etcd-identity-uid}, type: cozy-etcd.io/identity}
  writes:
    - {create: *token, refused: *foreign}
    - {create: {type: Opaque}, refused: *foreign}
    - {create: {metadata: {name: other}}, refused: *foreign}
    - {create: {data: {release: YQ==}}, refused: data.release}
    - create: {metadata: {labels: {cozy-etcd.io/kubernetes: prod}}, data: {identity.json: YQ==}}
    - update: {metadata: {labels: *lineage}, data: {identity.json: Yg==}}
    - delete: true

- name: a tenant's Secret with the name of an identity
  object: {apiVersion: v1, kind: Secret, metadata: {namespace: tenant, name: cozy-etcd-identity-mine}}
  writes:
    - {update: {data: {identity.json: YQ==}}, refused: *foreign}
    - {delete: true, refused: *foreign}

- name: a tenant's Secret
  object: {apiVersion: v1, kind: Secret, metadata: {namespace: tenant, name: database}, data: {password: YQ==}}
  writes:
    - {update: {data: {password: Yg==}}, refused: *foreign}
    - {delete: true, refused: *foreign}
    - {create: {metadata: {name: other}}, refused: *foreign}

- name: the keys of a recreated Kubernetes application
  absent: true
  object: {apiVersion: v1, kind: Secret, metadata: {namespace: tenant, name: kubernetes-shop-ca}}
  writes:
    - {create: *token, refused: must have the type Opaque or kubernetes.io/tls}
    - {create: {data: {release: YQ==}}, refused: data.release}
    - {create: {metadata: {name: policy-probe}}, refused: *foreign}
    - {create: {metadata: {name: kubernetes-shop-admin-kubeconfig}}, refused: *foreign}
    - create:
        metadata: {labels: {kamaji.clastix.io/name: kubernetes-shop}}
        data: {ca.crt: YQ==, ca.key: YQ==, tls.crt: YQ==, tls.key: YQ==}
    - create: {metadata: {name: kubernetes-shop-sa-certificate}, data: {sa.key: YQ==, sa.pub: YQ==}}
    - create: {metadata: {name: kubernetes-shop-talos-ca}, type: kubernetes.io/tls, data: {ca.crt: YQ==, tls.crt: YQ==, tls.key: YQ==}}
    - create:
        metadata: {name: kubernetes-shop-talos-secrets, annotations: {meta.helm.sh/release-name: kubernetes-shop}}
        data: {token: YQ==, clusterId: YQ==, clusterSecret: YQ==, bootstrapToken: YQ==, bootstrapTokenId: YQ==, bootstrapTokenSecret: YQ==}
    - {update: {data: {ca.crt: Yg==}}, refused: *foreign}
    - {delete: true, refused: *foreign}

- name: the controller's own Secrets
  absent: true
  object: {apiVersion: v1, kind: Secret, metadata: {namespace: system, name: restore-uid}}
  writes:
    - {create: *token, refused: must have the type Opaque}
    - {create: {metadata: {name: other}}, refused: *foreign}
    - create: {metadata: {name: cozy-etcd-change-log-key}, data: {key.pem: YQ==}}
    - create: {data: {AWS_ACCESS_KEY_ID: YQ==, AWS_SECRET_ACCESS_KEY: YQ==}}
    - update: {data: {AWS_ACCESS_KEY_ID: Yg==}}
    - delete: true

- name: the controller's Helm release
  object: {apiVersion: v1, kind: Secret, metadata: {namespace: system, name: sh.helm.release.v1.etcd-controller.v1}}
  writes:
    - {by: administrator, patch: {metadata: {labels: {owner: helm, status: deployed}}}}
    - {update: {metadata: {labels: {owner: other}}}, refused: metadata.labels.owner}
    - {update: {metadata: {labels: {status: superseded}}}, refused: metadata.labels.status}
    - {update: {data: {release: YQ==}}, refused: data.release}
    - {delete: true, refused: *foreign}

- name: root's password beside the controller
  object:
    apiVersion: v1
    kind: Secret
    metadata: {namespace: system, name: etcd-root}
    type: kubernetes.io/basic-auth
    data: {username: YQ==, password: YQ==, empty: ""}
  writes:
    - update: {metadata: {labels: *lineage}, data: {next-password: Yg==}}
    - update: *added
    - update:
        metadata: {annotations: {cozy-etcd.io/rotated-by: request}}
        data: {next-password: null, password: Yg==, password-until-20260101: YQ==}

- name: a lock
  absent: true
  object: {apiVersion: coordination.k8s.io/v1, kind: Lease, metadata: {namespace: tenant, name: etcd-lock.cozy-etcd.io}}
  writes:
    - create: {}
    - update: &hold {spec: {holderIdentity: a}}
    - delete: true

- name: the controller's Leases
  absent: true
  object:
    apiVersion: coordination.k8s.io/v1
    kind: Lease
    metadata: {namespace: system, name: etcd-controller.cozy-etcd.io}
  writes:
    - create: {}
    - update: *hold
    - apply: {metadata: {name: cozy-etcd-protection}}

- name: another program's Lease
  object: {apiVersion: coordination.k8s.io/v1, kind: Lease, metadata: {namespace: kube-system, name: kube-scheduler}}
  writes:
    - {update: *hold, refused: *foreign}
    - {delete: true, refused: *foreign}
    - {create: {metadata: {name: other}}, refused: *foreign}

- name: the takeover's RoleBinding
  absent: true
  object:
    apiVersion: rbac.authorization.k8s.io/v1
    kind: RoleBinding
    metadata: {namespace: system, name: cozy-etcd-takeover}
    roleRef: {apiGroup: rbac.authorization.k8s.io, kind: Role, name: cozy-etcd-takeover}
    subjects: [{kind: Group, name: "system:serviceaccounts:system"}]
  writes:
    - {apply: {roleRef: {name: etcd-controller-workers}}, refused: *foreign}
    - apply: {}

- name: Backups
  absent: true
  object:
    apiVersion: backups.cozystack.io/v1alpha1
    kind: Backup
    metadata: {namespace: tenant, name: nightly}
    spec:
      applicationRef: {kind: Kubernetes, name: shop}
      strategyRef: {apiGroup: strategy.backups.cozystack.io, kind: Etcd, name: s3}
      takenAt: "2026-01-01T00:00:00Z"
  writes:
    - create: {}
    - patch: {status: {phase: Ready}}
    - delete: true
    - {create: &velero {spec: {strategyRef: {kind: Velero}}}, refused: *foreign}
    - {by: administrator, create: *velero}
    - {patch: {spec: {strategyRef: {kind: Etcd}}}, refused: *foreign}
    - {delete: true, refused: *foreign}

- name: an etcd's Backup with another driver's strategy
  absent: true
  object:
    apiVersion: backups.cozystack.io/v1alpha1
    kind: Backup
    metadata: {namespace: tenant, name: weekly}
    spec:
      applicationRef: {kind: Etcd, name: etcd}
      strategyRef: {apiGroup: strategy.backups.cozystack.io, kind: Etcd, name: s3}
      takenAt: "2026-01-01T00:00:00Z"
  writes:
    - {create: {metadata: {name: other}, spec: {strategyRef: {kind: Velero}}}, refused: &strategy an Etcd strategy}
    - create: {}
    - {patch: *velero, refused: *strategy}
    - {by: administrator, patch: *velero}
    - {patch: {spec: {driverMetadata: {velero.io/backup-name: other}}}, refused: *strategy}
    - patch: {metadata: {annotations: {cozy-etcd.io/lineage: a}}}
    - delete: true

- name: a download check that a mutating policy labels
  absent: true
  object:
    apiVersion: v1
    kind: Pod
    metadata:
      namespace: tenant
      name: check
      labels: {cozy-etcd.io/download-check: job, etcd-operator.cozystack.io/cluster: etcd}
    spec:
      activeDeadlineSeconds: 60
      automountServiceAccountToken: false
      readinessGates: [{conditionType: cozy-etcd.io/download-check}]
      restartPolicy: Never
      securityContext: {runAsNonRoot: true, seccompProfile: {type: RuntimeDefault}}
      containers:
        - name: check
          image: controller:test
          args: [check-download, --result-file=/dev/termination-log]
          securityContext: {allowPrivilegeEscalation: false, capabilities: {drop: [ALL]}}
  writes:
    - {create: {metadata: {labels: {app.kubernetes.io/name: etcd}}}, refused: of a member}
    - {create: {metadata: {labels: {app.kubernetes.io/instance: etcd}}}, refused: of a member}
    - {create: {metadata: {labels: {app.kubernetes.io/managed-by: etcd-operator}}}, refused: of a member}
    - create: {metadata: {labels: {team: a, app.kubernetes.io/managed-by: platform}}}

- name: the handover of an API server
  object:
    apiVersion: v1
    kind: Pod
    metadata:
      namespace: tenant
      name: kube-abc-1
      labels: {kamaji.clastix.io/name: kube, pod-template-hash: abc}
      ownerReferences: [&set {apiVersion: apps/v1, kind: ReplicaSet, name: kube-abc, uid: set, controller: true}]
      # The owners do not exist, so the garbage collector deletes the Pod.
      finalizers: [example.com/hold]
    spec: {containers: [{name: kube-apiserver, image: a}]}
  writes:
    - patch: &handOver
        metadata: &handedOver
          ownerReferences: [{apiVersion: apps/v1, kind: Deployment, name: kube, uid: kube, controller: true}]
    - patch: {metadata: {ownerReferences: [*set], labels: {internal.cozystack.io/managed-by-cozystack: "true"}}}
    - {patch: {metadata: *handedOver, spec: {activeDeadlineSeconds: 1}}, refused: spec.activeDeadlineSeconds}
    - {patch: {metadata: {labels: {pod-template-hash: other}}}, refused: metadata.labels.pod-template-hash}
    - {patch: {metadata: {labels: {team: a}}}, refused: may only hand}
    - {patch: {metadata: {ownerReferences: null}}, refused: may only hand}
    - patch: {metadata: {ownerReferences: [{apiVersion: apps/v1, kind: Deployment, name: kube, uid: kube}]}}
      refused: may only hand
    - patch: {metadata: {ownerReferences: [{apiVersion: apps/v1, kind: Deployment, name: other, uid: a, controller: true}]}}
      refused: may only hand
    - {by: administrator, patch: {metadata: {labels: null}}}
    - {patch: *handOver, refused: *foreign}

- name: Plans
  absent: true
  object:
    apiVersion: backups.cozystack.io/v1alpha1
    kind: Plan
    metadata: {namespace: tenant, name: nightly}
    spec: {applicationRef: {kind: Etcd, name: etcd}, backupClassName: s3, schedule: {cron: "0 2 * * *"}}
  writes:
    - create: {}
    - patch: {spec: {backupClassName: other}}
    - delete: true
    - {by: administrator, create: {spec: {applicationRef: {kind: Kubernetes}}}}
    - status: {conditions: []}
    - {patch: {spec: {backupClassName: other}}, refused: *foreign}
    - {delete: true, refused: *foreign}

- name: a default Plan that a tenant has edited
  absent: true
  object:
    apiVersion: backups.cozystack.io/v1alpha1
    kind: Plan
    metadata: {namespace: tenant, name: cozy-etcd-default-etcd}
    spec: {applicationRef: {kind: Postgres, name: etcd}, backupClassName: s3, schedule: {cron: "0 2 * * *"}}
  writes:
    - {by: administrator, create: {}}
    - patch: {spec: {applicationRef: {kind: Etcd}}}
