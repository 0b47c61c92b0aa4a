# Values of a tenant's etcd. hack/chartdocs generates values.schema.json, templates/_values.tpl and the tables in README.md from this
# file and its @ lines.
#
# @checked
# @accept _cluster Values that Cozystack passes to every application. The chart reads `cluster-domain`, `cpu-allocation-ratio` and `scheduling.globalAppTopologySpreadConstraints`, a YAML string that becomes the members' `topologySpreadConstraints`.
# @accept _namespace Values that Cozystack passes for the tenant. If they are set, the chart refuses a new `dataStore.name` of another tenant, new `tolerations`, and new `podLabels` and `podAnnotations` with the platform's prefixes.
# @accept global Helm's global values; ignored.
# @accept x-* Keys that start with x- can hold YAML anchors; ignored.
# @accept enabled The condition of a parent chart's dependency; ignored.
# @accept schedulingClass Read by Cozystack's scheduler from the application; ignored.
# @accept backup The backup settings of Cozystack's previous chart; ignored. Use BackupJobs and Plans.

# @section Common
# etcd version, X.Y.Z. It is the tag of the image; the operator chooses the repository.
# @required
# @pattern ^(0|[1-9][0-9]*)[.](0|[1-9][0-9]*)[.](0|[1-9][0-9]*)$ a version X.Y.Z
# @anyCase
version: "3.6.18"

# Size of each member's volume, at least 1Mi. It can grow, never shrink.
# @type quantity
# @required
size: 4Gi

# Refuse a `size` that the namespace's ResourceQuotas or LimitRanges would not admit. Helm must be allowed to list those and
# PersistentVolumeClaims. In GitOps mode, the controller always checks this.
checkStorageLimits: false

# StorageClass of the volumes. Empty means the default class; "-" means no class, for manually created volumes. Changing it requires a
# StorageMigration, which is proposed automatically with `gitops.enabled`.
# @schema {"maxLength": 253}
# @pattern ^(-|[a-z0-9]+((-+|[.])[a-z0-9]+)*)?$ a valid StorageClass name (lowercase letters and digits, separated by - or .)
# @example "fast"
storageClass: ""

# Number of members: 1, 3, 5 or 7. 0 scales a running cluster to zero and keeps the data of its last member.
# @required
replicas: 3

# Resource limits of each member. The memory request equals the limit. The CPU request is the limit divided by the platform's
# `cpu-allocation-ratio` (default 10).
resources:
  # CPU limit.
  # @type quantity
  cpu: 1000m
  # Memory limit and request.
  # @type quantity
  memory: 512Mi

# How changes of version, resources, quota and size reach running members. `Automatic`: by a rolling update. `Manual`: the controller
# proposes an EtcdOpsRequest for each change, and waits for approval. `Off`: running members are not changed. If empty, a new cluster
# is `Automatic`, and an existing one keeps its policy (`Manual` if it has none). Under Argo CD, which cannot read the cluster when it
# renders, empty always means `Automatic`.
# Only `Automatic` lets a defragmentation of more than 128 MiB restart each member first, to move its clients away.
# @pattern ^(Manual|Automatic|Off|false)?$ a valid policy (Manual, Automatic, Off)
# @anyCase
# @kinds string boolean
# @example Automatic
changes: ""

# With `replicas: 1`, allow the controller to restart and defragment the only member, which makes etcd unavailable meanwhile.
# Without it, changes of version, resources and quota are not rolled out, and scheduled defragmentation is refused.
allowDowntime: false

# Whether an uninstall keeps the etcd running, with its data, certificates, Services and DataStore. Unset: `true`, but `false` on
# Cozystack, whose tenants could not delete those objects, unless the release has adopted a kept etcd. In GitOps mode,
# `gitops.deletionPolicy` decides instead, and `Delete` cannot be combined with `true`.
# @type boolean
keepOnUninstall: null

# Create an admission policy that keeps the operator from deleting crashing members with their volumes. The policy is cluster-scoped, so the
# installer must be allowed to manage ValidatingAdmissionPolicies and their bindings, and to get all EtcdClusters.
# Unset: the same as `dataStore.enabled`.
# @type boolean
protectMembers: null

# Affinity of the member Pods. It replaces the default, a soft anti-affinity across nodes (`kubernetes.io/hostname`) and zones
# (`topology.kubernetes.io/zone`); `{podAntiAffinity: {}}` disables spreading. It applies to new Pods; use an EtcdOpsRequest of type
# `Restart` for running members.
# @type affinity
affinity: {}

# Tolerations of the member Pods. They require etcd-operator v0.6.0, and apply to running members as `affinity` does.
# @schema {"items": {"type": "object", "properties": {"key": {"type": "string"}, "operator": {"enum": ["Equal", "Exists"]}, "value": {"type": "string"}, "effect": {"enum": ["", "NoSchedule", "PreferNoSchedule", "NoExecute"]}, "tolerationSeconds": {"type": "integer"}}, "additionalProperties": false, "if": {"required": ["operator"], "properties": {"operator": {"const": "Exists"}}}, "then": {"properties": {"value": {"const": ""}}}, "else": {"required": ["key"], "properties": {"key": {"minLength": 1}}}, "dependencies": {"tolerationSeconds": {"required": ["effect"], "properties": {"effect": {"const": "NoExecute"}}}}}}
# @example [{key: dedicated, value: etcd, effect: NoSchedule}]
tolerations: []

# Seconds that the operator waits for the first member, and for each later change (60 to 86400). It abandons a cluster whose first
# member misses the deadline, so allow time to provision a node and a volume. null means the operator's default of 600.
# @range 60 86400
progressDeadlineSeconds: 1800

# Image pull Secrets for the etcd image, as `[{name: …}]`.
# @schema {"items": {"type": "object", "required": ["name"], "properties": {"name": {"type": "string", "minLength": 1}}, "additionalProperties": false}}
# @example [{name: registry}]
imagePullSecrets: []

# Additional labels of the members' Pods and the operator's other objects. An existing member gets them with its next rolling restart.
# @type map
# @example {team: platform}
podLabels: {}

# Annotations of the same objects.
# @type map
# @example {example.com/owner: platform}
podAnnotations: {}

# @section Storage quota and names
# Database size at which etcd refuses writes, between 1Mi and `size`. Empty means what fits `size`; a running cluster with a larger
# quota keeps it. Never set it below the current database size: the next new member would stop all writes.
# @type quantity
# @optional
# @example 2Gi, or leave it empty for what fits size
quotaBackendBytes: ""

# How much history etcd keeps, at least 1m. A change log has a gap if its writer is down for longer. More history makes the database
# larger, and a change restarts the members.
# @type duration
# @pattern ^([1-9][0-9]{0,3}h([0-9]{1,4}m)?([0-9]{1,4}s)?|[1-9][0-9]{0,4}m([0-9]{1,4}s)?|([6-9][0-9]|[1-9][0-9]{2,5})s)?$ a duration of at least one minute
# @example 30m
autoCompactionRetention: 5m

# DNS domain of the Kubernetes cluster, for the names in the certificates. Empty means `_cluster.cluster-domain`, else cluster.local.
# @schema {"maxLength": 200}
# @type domain
# @example cozy.local
clusterDomain: ""

# Scheduled defragmentation, one member at a time and the leader last. It returns free pages to the volume, and clears a NOSPACE alarm.
defragment:
  # When to check whether defragmentation is needed: a cron expression in UTC, such as `0 * * * *`. The prefix `CRON_TZ=Europe/Berlin`
  # sets a time zone. Each etcd is delayed by up to 30 minutes. Empty means never.
  # @example "0 * * * *"
  schedule: ""
  # Defragment if at least this much of a member's database file is unused.
  # @type quantity
  free: 200Mi
  # Once the file has reached this percentage of the quota (1 to 100), unused space of 5% of the quota is enough.
  # @type percentage
  # @range 1 100
  full: 80

# @section Certificates
# Lifetimes and keys of the certificates that cert-manager issues.
# @required
certificates:
  # The client CA and the peer CA. A renewal keeps their keys.
  # @required
  ca:
    # Lifetime. A change reissues both CAs with their current keys.
    # @type duration
    # @required
    duration: 87600h
    # How long before expiry to renew. Empty means a third of the lifetime. It must be at least `leaf.duration`, so that no certificate
    # outlives its CA.
    # @type duration
    # @optional
    # @example 8760h
    renewBefore: ""
  # The server, peer and client certificates. Each renewal generates a new key.
  # @required
  leaf:
    # Lifetime.
    # @type duration
    # @required
    duration: 2160h
    # How long before expiry to renew. Empty means a third of the lifetime.
    # @type duration
    # @optional
    renewBefore: 720h
  # Key type of all five certificates. It cannot be changed on a running cluster, because that would replace the CA keys.
  # @required
  privateKey:
    # RSA or ECDSA.
    # @required
    # @pattern ^(RSA|ECDSA)$ a supported key algorithm (RSA, ECDSA)
    # @anyCase
    algorithm: RSA
    # Bits: 2048, 3072 or 4096 with RSA; 256, 384 or 521 with ECDSA.
    # @required
    size: 4096

# @section Kamaji
# The cluster-scoped DataStore through which Kamaji uses this etcd.
# @required
dataStore:
  # Create the DataStore.
  # @required
  enabled: true
  # Its name, unique in the Kubernetes cluster, at most 63 characters, because Kamaji labels its Pods with it. Empty means the release's namespace.
  # @schema {"maxLength": 63}
  # @pattern ^([a-z0-9]+((-+|[.])[a-z0-9]+)*)?$ a valid object name (lowercase letters and digits, separated by - or .)
  # @example "tenant-a"
  name: ""
  # Once two control planes share this etcd, the controller enables etcd's authentication, so that each can read only its own keys.
  # Other clients then need an etcd user. `false` does not disable authentication that is already enabled.
  isolate: true
  # Create the DataStore's two Secrets, empty, if they are missing. Kamaji before 26.6.1 needs them before the DataStore.
  # Unset: only if the installer can look them up (Helm, Flux); Argo CD uses sync waves instead. `false`: never.
  # `true`: also in the output of `helm template`, which must then not be applied over existing Secrets.
  # @type boolean
  precreateSecrets: null

# @section GitOps
# GitOps mode: the release contains an Etcd (`gitops.cozy-etcd.io`), and the controller manages the EtcdCluster. See
# docs/guides/gitops.md.
gitops:
  # Render an Etcd instead of the EtcdCluster. A running cluster is adopted without a restart.
  enabled: false
  # Whether the etcd and its data are deleted with the release: `Keep` or `Delete`. It replaces `keepOnUninstall`.
  # @pattern ^(Keep|Delete)?$ a valid policy (Keep, Delete)
  # @anyCase
  deletionPolicy: Keep
  # To enable GitOps mode for a running cluster under Argo CD: set `true` for the first sync, which protects the EtcdCluster from
  # pruning, and `false` afterwards.
  handOver: false
  # The BackupClass that stores the data while a `storageClass` change recreates the cluster. May be empty if only one class covers
  # etcd.
  # @pattern ^([a-z0-9]+((-+|[.])[a-z0-9]+)*)?$ a valid BackupClass name (lowercase letters and digits, separated by - or .)
  # @example etcd-s3
  backupClassName: ""

# @section Autoscaling
# An EtcdAutoscaler, which raises `size`, `quotaBackendBytes` and `resources.memory` as needed, and never lowers them. Changes to those
# values are then ignored. See docs/guides/gitops.md#autoscaling.
autoscaling:
  # Create the EtcdAutoscaler. It requires `gitops.enabled`.
  enabled: false
  # Defragmentation, volume expansion and the quota.
  storage:
    # Let the autoscaler own `size` and `quotaBackendBytes`.
    enabled: true
    # Largest size of a member's volume. The quota is raised to at most half of its usable space after 384Mi for etcd's log.
    # @type quantity
    maxSize: 20Gi
    # Largest quota.
    # @type quantity
    maxQuota: 8Gi
    # Act when the database has reached this percentage of the quota (10 to 95), or would be full within ten minutes.
    # @type percentage
    # @range 10 95
    threshold: 80
    # Percentage by which the quota is raised (10 to 300). A fast-growing database gets more.
    # @type percentage
    # @range 10 300
    step: 50
  # The members' memory.
  compute:
    # Let the autoscaler own `resources.memory`. It cannot be combined with `platform.verticalPodAutoscaler`.
    enabled: true
    # Largest memory limit of a member.
    # @type quantity
    maxMemory: 4Gi
    # Raise the memory when a member uses this percentage of its limit (10 to 95), or was OOM-killed.
    # @type percentage
    # @range 10 95
    threshold: 80
    # Percentage by which the memory is raised (10 to 300).
    # @type percentage
    # @range 10 300
    step: 50
    # Time after a change of the memory during which usage and OOM kills cause no other.
    # @type duration
    cooldown: 10m

# @section Platform
# Objects for Cozystack's dashboard and monitoring. Each is created only if the cluster serves its kind.
platform:
  # The WorkloadMonitor, which shows the ready members in the dashboard.
  workloadMonitor: true
  # The Role that lets users of this tenant and its parents see the WorkloadMonitor and the Service. Only in namespaces that start with
  # `tenant-`.
  dashboard: true
  # The VMPodScrape, which collects the members' metrics.
  scrape: true
  # The PrometheusRule with alerts on those metrics. The runbooks are in docs/reference/alerts.md.
  alerts: true
  # A VerticalPodAutoscaler that sets the requests of new member Pods, overriding `resources`.
  verticalPodAutoscaler: false
