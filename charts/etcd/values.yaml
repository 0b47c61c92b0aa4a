# Values of a tenant's etcd. values.schema.json and the table in README.md are generated from this file; see hack/chartdocs for what the @ lines mean.
#
# @checked
# @accept _cluster What the platform tells every application: `cluster-domain`, `cpu-allocation-ratio` and `scheduling.globalAppTopologySpreadConstraints` are read, the rest is ignored. The last is YAML in a string, and reaches the members' `topologySpreadConstraints` with a selector for members only.
# @accept _namespace What the platform tells about the tenant; ignored.
# @accept global Helm's own; ignored.
# @accept x-* Whatever begins with x-: a place for YAML anchors that other values refer to; ignored.
# @accept enabled The condition by which a parent chart takes this one or leaves it; Helm reads it there, here it is ignored.
# @accept schedulingClass The nodes that Cozystack's scheduler gives an application; its webhook reads that from the application itself, here it is ignored.
# @accept backup The backup block of the former chart, so that releases which still carry it keep working; ignored. Backups are BackupJob and Plan objects.

# @section Common
# etcd version to run, X.Y.Z. The operator takes the image from its own repository under this tag.
# @required
version: "3.6.11"

# Size of each member's volume, at least 1Mi. It can grow, never shrink.
# @type quantity
# @required
size: 4Gi

# StorageClass of the volumes. Empty means the cluster's default class; "-" means explicitly no class, for volumes that are made by hand. Another class takes a StorageMigration, which `gitops.enabled` proposes by itself.
# @schema {"maxLength": 253}
storageClass: ""

# Number of members: 1, 3, 5 or 7. An even number survives no more failures than the odd one below it. 0 parks a running cluster: members stop, the data of the last one stays.
# @required
replicas: 3

# Resources of each member, as limits. Memory is requested in full, CPU divided by the platform's `cpu-allocation-ratio` (10 where the platform names none).
resources:
  # CPU limit.
  # @type quantity
  cpu: 1000m
  # Memory limit and request.
  # @type quantity
  memory: 512Mi

# What becomes of an upgrade that changes version, resources, quota or size. Manual: the controller of this project proposes an EtcdOpsRequest for each, and brings it to the running members once somebody approves it. Automatic: it does so by itself, one member after the other. Off: running members keep what they have. Empty means Automatic for a new etcd; a running one keeps what it has, which is Manual where nothing ever said it. Argo CD cannot look at a running one: there, empty is always Automatic.
changes: ""

# With `replicas: 1`, allow the controller to restart and defragment the only member, which makes etcd unavailable meanwhile.
# Without it, changes of version, resources and quota are not rolled out, and scheduled defragmentation is refused.
allowDowntime: false

# Affinity of the member Pods, set verbatim in place of the default, which prefers to spread members over nodes (`kubernetes.io/hostname`) and zones (`topology.kubernetes.io/zone`) and never leaves one Pending; `{podAntiAffinity: {}}` asks for no spreading. The operator applies it when it makes a Pod; running members stay where they are until an EtcdOpsRequest `Restart`.
# @type affinity
affinity: {}

# How long the operator waits for the first member, and later for each change, in seconds (60 to 86400). A first member that is not up by then is given up for good, so this leaves time for a cloud to add a node and a volume. Empty (null) means the operator's own 600.
progressDeadlineSeconds: 1800

# Secrets in the release's namespace with the credentials of the registry that the operator takes etcd's image from, as `[{name: …}]`.
# @schema {"items": {"type": "object", "required": ["name"], "properties": {"name": {"type": "string", "minLength": 1}}, "additionalProperties": false}}
imagePullSecrets: []

# @section Storage quota and names
# Size at which etcd refuses writes, in bytes or as a quantity. Empty means `size` less 512 MiB for etcd's log, at least half of `size`, at most 8 GiB; a running cluster whose quota is larger keeps it. More than `size` is refused, and so is less than 1Mi. Never set it below what the database takes: the next member that is made would stop the writes to all.
# @type quantity
# @optional
quotaBackendBytes: ""

# DNS domain of the Kubernetes cluster, for the names in the certificates. Empty means `_cluster.cluster-domain`, else cluster.local.
# @schema {"maxLength": 200}
clusterDomain: ""

# Defragmentation by the controller of this project, one member after the other, the leader last: free pages of the database go back to the volume, and etcd takes writes again that stopped at its quota.
defragment:
  # When the controller looks whether it is worth it, as five fields of cron in UTC, such as `0 * * * *`; `CRON_TZ=Europe/Berlin` before them names a zone. Each etcd has its turn up to half an hour later. Empty means never.
  schedule: ""
  # How much must be free in a member's file.
  # @type quantity
  free: 200Mi
  # Where the file has grown to this percentage (1 to 100) of the quota, a twentieth of it will do.
  full: 80

# @section Certificates
# Lifetimes and keys of the certificates that cert-manager makes.
# @required
certificates:
  # The two authorities, one for clients and one for peers. Their keys are never replaced by a renewal.
  # @required
  ca:
    # Lifetime. A change re-issues both authorities with their present keys.
    # @type duration
    # @required
    duration: 87600h
    # How long before the end to renew. Empty means a third of the lifetime. No leaf may live longer than this, so that none outlives its authority.
    # @type duration
    # @optional
    renewBefore: ""
  # The server, peer and client certificates. Each renewal makes a new key.
  # @required
  leaf:
    # Lifetime.
    # @type duration
    # @required
    duration: 2160h
    # How long before the end to renew. Empty means a third of the lifetime.
    # @type duration
    # @optional
    renewBefore: 720h
  # Keys of all five certificates. A change would re-key the authorities, so it is refused on a running cluster.
  # @required
  privateKey:
    # RSA or ECDSA.
    # @required
    algorithm: RSA
    # Bits: 2048, 3072 or 4096 with RSA; 256, 384 or 521 with ECDSA.
    # @required
    size: 4096

# @section Kamaji
# The DataStore, a cluster-scoped object by which Kamaji finds this etcd.
# @required
dataStore:
  # Whether to make it.
  # @required
  enabled: true
  # Its name, unique in the Kubernetes cluster, at most 63 characters, because Kamaji labels its Pods with it. Empty means the release's namespace.
  # @schema {"maxLength": 63}
  name: ""
  # Create the DataStore's two Secrets, empty, if they are missing. Kamaji before 26.6.1 needs them before the DataStore.
  # Unset: only if the installer can look them up (Helm, Flux); Argo CD uses sync waves instead. `false`: never.
  # `true`: also in the output of `helm template`, which must then not be applied over existing Secrets.
  # @type boolean
  precreateSecrets: null

# @section GitOps
# The EtcdCluster by way of an Etcd of `gitops.cozy-etcd.io`, whose changes reach running members one by one: docs/gitops.md.
gitops:
  # Make the Etcd in place of the EtcdCluster, which the controller of this project then makes and changes. A running one goes on as it is, and stays when the release goes.
  enabled: false
  # What becomes of the EtcdCluster and its data when the release goes: Keep or Delete.
  deletionPolicy: Keep
  # For Argo CD, which cannot look whether a running EtcdCluster is safe: true for the first sync with `enabled` leaves it in the release and marks it, false from the second on.
  handOver: false
  # The BackupClass that keeps the data while another `storageClass` makes the etcd anew. Empty means the only one for etcds.
  backupClassName: ""

# @section Platform
# What Cozystack shows and watches of an application. Each object is made only where the cluster serves its kind.
platform:
  # The WorkloadMonitor, by which the dashboard knows how many members are up.
  workloadMonitor: true
  # The Role by which the people of a tenant, and of those above it, see the WorkloadMonitor and the Service in the dashboard. Only in namespaces that begin with `tenant-`.
  dashboard: true
  # The VMPodScrape, which collects the members' metrics.
  scrape: true
  # The PrometheusRule, with alerts for what the scrape collects; docs/alerts.md says what to do about each.
  alerts: true
  # A VerticalPodAutoscaler that sets the requests of members as they are made, in place of `resources`.
  verticalPodAutoscaler: false
