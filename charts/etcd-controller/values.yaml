# Values of the controller, one release per Kubernetes cluster.
# hack/chartdocs generates values.schema.json, templates/_values.tpl and the tables in README.md from this file and its @ lines.
#
# @normalized
# @accept global Helm's global values; ignored.
# @accept x-* Keys that start with x- can hold YAML anchors; ignored.
# @accept enabled The condition of a parent chart's dependency; ignored.

# @section Image
# The controller's image. It contains etcd and etcdutl of each minor version that it restores.
# @required
image:
  # Registry and name, without tag and digest.
  # @required
  # @schema {"minLength": 1}
  repository: ghcr.io/cozy-etcd/etcd-controller
  # Image tag. Empty means the chart's appVersion.
  # @schema {"pattern": "^([A-Za-z0-9_][A-Za-z0-9_.-]{0,127})?$"}
  tag: ""
  # Image digest, sha256:…. It takes precedence over the tag.
  # @schema {"pattern": "^(sha256:[a-f0-9]{64})?$"}
  digest: ""
  # Set when the chart is packaged; do not change it. It reveals values that were reused from another version of the chart.
  # @schema {"pattern": "^(sha256:[a-f0-9]{64})?$"}
  packagedDigest: ""
  # Other repositories from which volume readers, download checks and workers may run this image. List the one to which admission rewrites it.
  # @schema {"items": {"type": "string", "minLength": 1}}
  mirrors: []
  # Image pull policy.
  # @schema {"enum": ["Always", "IfNotPresent", "Never", "always", "ifNotPresent", "ifnotpresent", "never", "ALWAYS", "IFNOTPRESENT", "NEVER"]}
  # @required
  pullPolicy: IfNotPresent
# Secrets with the registry's credentials, as `[{name: …}]`.
# @schema {"items": {"type": "object", "required": ["name"], "properties": {"name": {"type": "string"}}, "additionalProperties": false}}
imagePullSecrets: []

# @section Pod
# Number of replicas. One is the leader, and the others are on standby.
# @required
# @schema {"type": ["integer", "string"], "minimum": 0, "maximum": 5, "pattern": "^[0-5]$"}
replicas: 2

# Requests and limits of the container.
# @type map
# @schema {"properties": {"requests": {"type": ["object", "null"], "additionalProperties": {"type": ["string", "number"], "minimum": 0, "pattern": "^[+]?([0-9]+[.]?[0-9]*|[.][0-9]+)([KMGTPE]i| ?[KkMmGgTt][Ii][Bb]?|[numkMGTPE]|[eE][+-]?[0-9]+)?$"}}, "limits": {"type": ["object", "null"], "additionalProperties": {"type": ["string", "number"], "minimum": 0, "pattern": "^[+]?([0-9]+[.]?[0-9]*|[.][0-9]+)([KMGTPE]i| ?[KkMmGgTt][Ii][Bb]?|[numkMGTPE]|[eE][+-]?[0-9]+)?$"}}, "claims": {"type": ["array", "null"]}}, "additionalProperties": false}
resources:
  requests:
    cpu: 50m
    memory: 128Mi
  limits:
    memory: 512Mi

# The controller's own scratch space. It holds small snapshots, those of migrations and quorum recoveries, the keys of live restores and, without `workers.enabled`, all snapshots.
# @required
scratch:
  # Size limit. Without `workers.enabled`, allow twice the largest snapshot, plus 160Mi. What does not fit is refused before anything is changed.
  # @type quantity
  # @schema {"pattern": "^[+]?([0-9]+[.]?[0-9]*|[.][0-9]+)([KMGTPE]i| ?[KkMmGgTt][Ii][Bb]?|[numkMGTPE]|[eE][+-]?[0-9]+)?$"}
  # @required
  sizeLimit: 8Gi
  # A volume source to use instead of an emptyDir, such as `ephemeral`, with a capacity of at least `scratch.sizeLimit`. Each Pod needs
  # its own volume: with a shared `persistentVolumeClaim`, the second replica and every upgrade wait for the first Pod to be deleted.
  # Workers use an `ephemeral` volume too, enlarged if their snapshot needs it, and otherwise an emptyDir.
  # @type map
  volume: {}

# Node selector of the Pod. Values need no quotes.
# @type map
# @schema {"additionalProperties": {"type": ["string", "number", "boolean", "null"], "pattern": "^(([A-Za-z0-9][-A-Za-z0-9_.]*)?[A-Za-z0-9])?$", "maxLength": 63}}
nodeSelector: {}
# Tolerations of the Pod.
# @schema {"items": {"type": "object", "properties": {"key": {"type": "string"}, "operator": {"type": "string"}, "value": {"type": "string"}, "effect": {"type": "string"}, "tolerationSeconds": {"type": "integer"}}, "additionalProperties": false}}
tolerations: []
# Affinity of the Pod.
# @type affinity
affinity: {}
# A PodDisruptionBudget with `maxUnavailable: 1`.
podDisruptionBudget:
  # Create it.
  enabled: false
# Security context of the chart's Pods, added to `runAsNonRoot` and the default seccomp profile. Empty means user and groups 65532. Where
# the platform assigns user IDs, set `{runAsNonRoot: true}`.
# @type map
podSecurityContext: {}
# PriorityClass of the Pod, and of the workers of restores.
# @schema {"pattern": "^([a-z0-9]([-a-z0-9]*[a-z0-9])?([.][a-z0-9]([-a-z0-9]*[a-z0-9])?)*)?$", "maxLength": 253}
priorityClassName: ""
# Additional labels of the Pod, for example those that your network policies select.
# @type map
# @schema {"additionalProperties": {"type": ["string", "number", "boolean", "null"], "pattern": "^(([A-Za-z0-9][-A-Za-z0-9_.]*)?[A-Za-z0-9])?$", "maxLength": 63}}
podLabels: {}
# Annotations of the Pod. Values need no quotes.
# @type map
# @schema {"additionalProperties": {"type": ["string", "number", "boolean", "null"]}}
podAnnotations: {}
# Environment variables of the controller's container, such as [`HTTPS_PROXY`](../../docs/guides/install.md#s3-behind-an-http-proxy).
# @schema {"items": {"type": "object", "required": ["name"], "properties": {"name": {"type": "string", "minLength": 1}, "value": {"type": ["string", "number", "boolean"]}, "valueFrom": {"type": "object"}}, "additionalProperties": false}}
extraEnv: []
# Additional volumes of the Pod.
# @schema {"items": {"type": "object", "required": ["name"], "properties": {"name": {"type": "string"}}}}
extraVolumes: []
# Mounts of `extraVolumes` in the controller's container.
# @schema {"items": {"type": "object", "required": ["name", "mountPath"], "properties": {"name": {"type": "string"}, "mountPath": {"type": "string"}}}}
extraVolumeMounts: []

# @section Workers
# The [Jobs](../../docs/concepts/architecture.md#workers) that verify, test-restore, stage and copy large snapshots. They share the controller's image, CPU resources and Pod settings, except for its scheduling.
workers:
  # Run them. If disabled, the controller handles large snapshots itself, one at a time.
  enabled: true
  # How many run at the same time. One tenant gets at most half.
  # @schema {"type": ["integer", "string", "null"], "minimum": 1, "maximum": 999, "pattern": "^[1-9][0-9]{0,2}$"}
  maxJobs: 8
  # Snapshots up to this size are handled in the controller, and wait for no Pod. With 0, every snapshot gets a Job.
  # @type quantity
  # @schema {"exclusiveMinimum": -1, "type": ["string", "number", "null"], "minimum": 0, "pattern": "^([+]?([0-9]+[.]?[0-9]*|[.][0-9]+)([KMGTPE]i| ?[KkMmGgTt][Ii][Bb]?|[numkMGTPE]|[eE][+-]?[0-9]+)?)?$"}
  smallSnapshotSize: 32Mi
  # Highest memory limit of a worker, at least 512Mi. A worker gets 512Mi, plus four times the snapshot's size for a test restore.
  # @type quantity
  # @schema {"type": ["string", "number", "null"], "minimum": 0, "pattern": "^([+]?([0-9]+[.]?[0-9]*|[.][0-9]+)([KMGTPE]i| ?[KkMmGgTt][Ii][Bb]?|[numkMGTPE]|[eE][+-]?[0-9]+)?)?$"}
  maxMemory: 4Gi
  # Most scratch space of a worker. Allow three times the largest snapshot. Empty means 32Gi, or `scratch.sizeLimit` if that is larger.
  # @type quantity
  # @schema {"type": ["string", "number", "null"], "minimum": 0, "pattern": "^([+]?([0-9]+[.]?[0-9]*|[.][0-9]+)([KMGTPE]i| ?[KkMmGgTt][Ii][Bb]?|[numkMGTPE]|[eE][+-]?[0-9]+)?)?$"}
  maxScratchSize: ""
  # Node selector of the workers. Values need no quotes.
  # @type map
  # @schema {"additionalProperties": {"type": ["string", "number", "boolean", "null"], "pattern": "^(([A-Za-z0-9][-A-Za-z0-9_.]*)?[A-Za-z0-9])?$", "maxLength": 63}}
  nodeSelector: {}
  # Tolerations of the workers.
  # @schema {"items": {"type": "object", "properties": {"key": {"type": "string"}, "operator": {"type": "string"}, "value": {"type": "string"}, "effect": {"type": "string"}, "tolerationSeconds": {"type": "integer"}}, "additionalProperties": false}}
  tolerations: []
  # Affinity of the workers.
  # @type affinity
  affinity: {}

# @section Change log writer
# The Deployments that record etcd's changes for [point-in-time restores](../../docs/guides/change-log.md#the-writer). They share the controller's image, store and Pod settings, except for its resources and Pod affinities.
changeLogWriter:
  # Create them. A writer is idle until a Plan enables its change log.
  enabled: true
  # Number of Deployments that divide the etcds among them. Allow one for each 500 etcds. Changing it causes no gap.
  # @schema {"type": ["integer", "string", "null"], "minimum": 1, "maximum": 32, "pattern": "^([1-9]|[12][0-9]|3[0-2])$"}
  shards: 1
  # Requests and limits of each writer. A quarter of the memory limit is for buffers, and an eighth is the largest revision that a log can hold.
  # @type map
  # @schema {"properties": {"requests": {"type": ["object", "null"], "additionalProperties": {"type": ["string", "number"], "minimum": 0, "pattern": "^[+]?([0-9]+[.]?[0-9]*|[.][0-9]+)([KMGTPE]i| ?[KkMmGgTt][Ii][Bb]?|[numkMGTPE]|[eE][+-]?[0-9]+)?$"}}, "limits": {"type": ["object", "null"], "additionalProperties": {"type": ["string", "number"], "minimum": 0, "pattern": "^[+]?([0-9]+[.]?[0-9]*|[.][0-9]+)([KMGTPE]i| ?[KkMmGgTt][Ii][Bb]?|[numkMGTPE]|[eE][+-]?[0-9]+)?$"}}, "claims": {"type": ["array", "null"]}}, "additionalProperties": false}
  resources:
    requests:
      cpu: 10m
      memory: 64Mi
    limits:
      memory: 256Mi

# @section Store
# The S3 stores that strategies name. A BackupMirror has its own CA bundle.
store:
  # PEM certificates of [private CAs](../../docs/guides/install.md#s3-with-a-private-ca), trusted in addition to the public roots. The cluster must serve MutatingAdmissionPolicy.
  caBundle: ""

# @section Metrics
# A ServiceMonitor for the metrics Service. The cluster must serve monitoring.coreos.com/v1.
serviceMonitor:
  # Create it.
  enabled: false
  # Labels that your Prometheus selects ServiceMonitors by, such as `release: prometheus`.
  # @type map
  # @schema {"additionalProperties": {"type": ["string", "number", "boolean", "null"], "pattern": "^(([A-Za-z0-9][-A-Za-z0-9_.]*)?[A-Za-z0-9])?$", "maxLength": 63}}
  labels: {}

# A PrometheusRule with the [alerts](../../docs/reference/alerts.md) of backups, restores and changes. The cluster must serve monitoring.coreos.com/v1.
prometheusRule:
  # Create it.
  enabled: false
  # Labels that your Prometheus selects rules by, such as `release: prometheus`.
  # @type map
  # @schema {"additionalProperties": {"type": ["string", "number", "boolean", "null"], "pattern": "^(([A-Za-z0-9][-A-Za-z0-9_.]*)?[A-Za-z0-9])?$", "maxLength": 63}}
  labels: {}

# Two [Grafana dashboards](../../docs/reference/metrics.md#dashboards): one for the fleet, and one for a tenant.
dashboards:
  # Create them as ConfigMaps for Grafana's sidecar, as kube-prometheus-stack runs it.
  configMaps: false
  # Create them as GrafanaDashboards, as Cozystack uses them. The cluster must serve grafana.integreatly.org/v1beta1.
  grafanaOperator: false
  # Namespace of the Grafana that gets them, such as `tenant-root` on Cozystack. If empty, they are created in the release's namespace, and the Grafanas of all namespaces import the GrafanaDashboards.
  # @schema {"pattern": "^([a-z0-9]([-a-z0-9]{0,61}[a-z0-9])?)?$"}
  namespace: ""
  # Grafana folder. The ConfigMaps have it in the annotation `grafana_folder`.
  folder: cozy-etcd
  # Labels that the sidecar selects ConfigMaps by. Empty means `grafana_dashboard: "1"`.
  # @type map
  # @schema {"additionalProperties": {"type": ["string", "number", "boolean", "null"], "pattern": "^(([A-Za-z0-9][-A-Za-z0-9_.]*)?[A-Za-z0-9])?$", "maxLength": 63}}
  labels: {}
  # Labels of the Grafanas that import the GrafanaDashboards. Empty means Cozystack's `dashboards: grafana`. To change them, disable `grafanaOperator` for one upgrade: the field is immutable.
  # @type map
  # @schema {"additionalProperties": {"type": ["string", "number", "boolean", "null"], "pattern": "^(([A-Za-z0-9][-A-Za-z0-9_.]*)?[A-Za-z0-9])?$", "maxLength": 63}}
  instanceSelector: {}

# @section Custom resources
# The CRDs of backups.cozystack.io and strategy.backups.cozystack.io.
# @required
crds:
  # Install them. Disable this on Cozystack, which installs its own.
  # @required
  install: true
  # Install the CRDs of the groups that end in cozy-etcd.io. EtcdOpsRequests, GitOps mode, BackupMirrors and EtcdProtections need them.
  ops: true

# @section Write policy
# The admission policy that [confines the controller's writes](../../docs/reference/rbac.md#mutating-policies).
writePolicy:
  # Prefixes of the labels and annotations that your mutating policies add, such as `example.com` for `example.com/team`. Each subdomain needs its own entry. Keys without a prefix need none.
  # @schema {"items": {"type": "string", "pattern": "^[a-z0-9]([-a-z0-9.]*[a-z0-9])?/?$"}}
  metadataPrefixes: []

# @section Tenants
# The ClusterRoles cozy-etcd-tenant-view and cozy-etcd-tenant-admin, which Cozystack aggregates into the roles of its tenants.
tenantRoles:
  # Create them. Without Cozystack, they have no effect until you bind them.
  enabled: true

# A BackupClass that routes the kinds Etcd and Kubernetes to one Etcd strategy. It remains when it is disabled or uninstalled.
backupClass:
  # Create it. Its CRD must exist before the release is installed, as on Cozystack.
  enabled: false
  # Its name, which tenants pick in Cozystack's dashboard. A second class, NAME-shared, adds `descendants.enabled`.
  # @schema {"pattern": "^[a-z0-9]([-a-z0-9]*[a-z0-9])?([.][a-z0-9]([-a-z0-9]*[a-z0-9])?)*$", "maxLength": 253}
  name: cozy-etcd
  # Name of the Etcd strategy, which `enabled` requires. Cozystack's `cozy-default-etcd` stores snapshots unencrypted, under a key that all tenants share.
  # @schema {"pattern": "^([a-z0-9]([-a-z0-9]*[a-z0-9])?([.][a-z0-9]([-a-z0-9]*[a-z0-9])?)*)?$", "maxLength": 253}
  strategy: ""
  # [Parameters](../../docs/reference/settings.md#backupclass-parameters) for both kinds, such as `retention.maxAge: 14d`. Values need no quotes.
  # @type map
  # @schema {"additionalProperties": {"type": ["string", "number", "boolean", "null"]}}
  parameters: {}

# @section Etcds in use
# The admission policy `etcd-in-use`, which blocks deleting an etcd that control planes use.
inUsePolicy:
  # Create it. Turn it off only in a cluster without Kamaji, where it makes kube-apiserver log an error every second.
  enabled: true

# @section Arguments of control planes
# The admission policy `etcd-args`, which denies a TenantControlPlane a new or changed `--etcd-prefix`, `--etcd-servers` or
# `--etcd-servers-overrides`. The label `cozy-etcd.io/allow-etcd-args=true` exempts a namespace.
etcdArgsPolicy:
  # Create it. Without it, a user who sets an API server's arguments can read the other control planes of an etcd that is not isolated.
  enabled: true

# @section Cozystack's built-in driver
# Admission policies that assign etcd jobs to this controller, and all other jobs to Cozystack's backupstrategy-controller. Each
# finishes the jobs that it started.
takeover:
  # Create them. They take effect when the controller first becomes ready, and are harmless without another driver.
  enabled: true

# @section Controller
# The controller's flags.
# @required
controller:
  # Create BackupJobs for Plans. Disable this if Cozystack's backup-controller does it.
  # @required
  plans: true
  # Name of a BackupClass. If it is set, each etcd that a control plane uses gets a nightly Plan of that class with a change log, unless it has one.
  # @schema {"pattern": "^([a-z0-9]([-a-z0-9]*[a-z0-9])?([.][a-z0-9]([-a-z0-9]*[a-z0-9])?)*)?$", "maxLength": 253}
  defaultPlanClass: ""
  # Time from the start of a BackupJob until it fails. At least one minute, such as 45m, 1h30m or 1d.
  # @type duration
  # @required
  backupDeadline: 45m
  # NAMESPACE/NAME of the etcd-operator's Deployment; if empty, its Pods are found by their default labels. No restore deletes a cluster,
  # and no member is restarted, while it has no available replica. Its image tag also shows whether the operator is too old.
  # @schema {"pattern": "^([a-z0-9][-a-z0-9]*/[a-z0-9][-a-z0-9.]*)?$"}
  operatorDeployment: ""
  # NAMESPACE/NAME of a Secret with the platform's S3 credentials, keys `accessKey` and `secretKey`. Jobs whose strategy reads them from `cozy-backups-creds`, as that of Cozystack's class `cozy-default` does, get a copy of that name in their namespace. **Anyone who can read Secrets or create Pods in such a namespace gets these credentials, and with them the backups of all tenants** ([details](../../docs/concepts/security.md#shared-s3-credentials)). Leave it empty where Cozystack's backupstrategy-controller runs, which makes the same copies.
  # @schema {"pattern": "^([a-z0-9][-a-z0-9]*/[a-z0-9][-a-z0-9.]*)?$"}
  credentialsSource: ""
  # NAMESPACE/NAME of a Secret with the S3 credentials of a bucket for etcds only, keys `accessKey` and `secretKey`. If a strategy names the Secret `cozy-etcd-bucket-creds`, namespaces that have an etcd or restore one get a copy of that name. `{namespace}` stands for that namespace, so `cozy-etcd-system/etcd-bucket-{namespace}` gives each its own key. **Without it, all of them share one key** ([details](../../docs/concepts/security.md#shared-s3-credentials)).
  # @schema {"pattern": "^(([a-z0-9]|[{]namespace[}])([-a-z0-9]|[{]namespace[}])*/([a-z0-9]|[{]namespace[}])([-a-z0-9.]|[{]namespace[}])*)?$"}
  dedicatedCredentialsSource: ""
  # Add the DNS name that backups need to the Certificate `etcd-server`, which Cozystack omits before v1.8.1, and wait until the members
  # serve it. If disabled, the BackupJob fails with that cause.
  # @required
  mendCertificates: true
  # How many etcds the controller changes automatically at the same time, at most one per namespace. Includes scaling and password rotation in GitOps mode. The most recent edit has priority. With 0, every request waits for manual approval.
  # @schema {"type": ["integer", "string", "null"], "minimum": 0, "maximum": 1000, "pattern": "^(0|[1-9][0-9]{0,2}|1000)$"}
  maxChangingClusters: 5
  # Namespace of Cozystack's backupstrategy-controller. Without `takeover.enabled`, this controller starts no job while that one holds
  # its Lease.
  # @required
  # @schema {"pattern": "^[a-z0-9]([-a-z0-9]{0,61}[a-z0-9])?$"}
  stockDriverNamespace: cozy-backup-controller
  # Additional flags, each as --name=value. For flags that the chart sets, use their value instead.
  # @schema {"items": {"type": "string", "pattern": "^--?[a-z0-9][-a-z0-9]*(=.*)?$"}}
  extraArgs: []
