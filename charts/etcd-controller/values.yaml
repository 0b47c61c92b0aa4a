# Values of the controller, one release per Kubernetes cluster. values.schema.json and the table in README.md are generated from this file; see hack/chartdocs for what the @ lines mean.
#
# @accept global Helm's own; ignored.
# @accept x-* Whatever begins with x-: a place for YAML anchors that other values refer to; ignored.
# @accept enabled The condition by which a parent chart takes this one or leaves it; Helm reads it there, here it is ignored.

# @section Image
# The image of the controller. It holds the etcd-controller binary and etcdutl of the etcd minors it restores.
# @required
image:
  # Registry and name, without tag and digest.
  # @required
  # @schema {"minLength": 1}
  repository: ghcr.io/cozy-etcd/etcd-controller
  # The chart's appVersion when empty. A digest goes into `image.digest`.
  # @schema {"pattern": "^([A-Za-z0-9_][A-Za-z0-9_.-]{0,127})?$"}
  tag: ""
  # A digest, sha256:…, which goes before the tag.
  # @schema {"pattern": "^(sha256:[a-f0-9]{64})?$"}
  digest: ""
  # When the node pulls it.
  # @schema {"enum": ["Always", "IfNotPresent", "Never", "always", "ifNotPresent", "ifnotpresent", "never", "ALWAYS", "IFNOTPRESENT", "NEVER"]}
  # @required
  pullPolicy: IfNotPresent
# Secrets with the registry's credentials, as `[{name: …}]`.
# @schema {"items": {"type": "object", "required": ["name"], "properties": {"name": {"type": "string"}}, "additionalProperties": false}}
imagePullSecrets: []

# @section Pod
# Two replicas: one works, one waits for the Lease.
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

# The folder in which a restore unpacks its snapshot.
# @required
scratch:
  # The most that it may hold, about twice the largest snapshot and 160Mi. A snapshot that does not fit is refused before anything is touched.
  # @type quantity
  # @schema {"pattern": "^[+]?([0-9]+[.]?[0-9]*|[.][0-9]+)([KMGTPE]i| ?[KkMmGgTt][Ii][Bb]?|[numkMGTPE]|[eE][+-]?[0-9]+)?$"}
  # @required
  sizeLimit: 8Gi
  # A volume source in place of an emptyDir on the node's disk, verbatim, such as an `ephemeral` volume; it must hold `scratch.sizeLimit`. Each Pod needs its own: with one `persistentVolumeClaim` for all, the second replica and every upgrade wait for the first Pod to go.
  # @type map
  volume: {}

# Labels of the node, whose values may be written without quotes.
# @type map
# @schema {"additionalProperties": {"type": ["string", "number", "boolean", "null"], "pattern": "^(([A-Za-z0-9][-A-Za-z0-9_.]*)?[A-Za-z0-9])?$", "maxLength": 63}}
nodeSelector: {}
# Tolerations of the Pod.
# @schema {"items": {"type": "object", "properties": {"key": {"type": "string"}, "operator": {"type": "string"}, "value": {"type": "string"}, "effect": {"type": "string"}, "tolerationSeconds": {"type": "integer"}}, "additionalProperties": false}}
tolerations: []
# Affinity of the Pod.
# @type affinity
affinity: {}
# A budget by which a drain takes one of several replicas at a time. One replica is let go.
podDisruptionBudget:
  # Make it.
  # @schema {"type": ["boolean", "string", "null"], "pattern": "^([Tt]rue|TRUE|[Ff]alse|FALSE|[Yy]es|[Nn]o|[Oo]n|[Oo]ff)$"}
  enabled: false
# PriorityClass of the Pod.
# @schema {"pattern": "^([a-z0-9]([-a-z0-9]*[a-z0-9])?([.][a-z0-9]([-a-z0-9]*[a-z0-9])?)*)?$", "maxLength": 253}
priorityClassName: ""
# Added to the Pod, for example policy.cozystack.io/allow-to-apiserver: "true" on Cozystack.
# @type map
# @schema {"additionalProperties": {"type": ["string", "number", "boolean", "null"], "pattern": "^(([A-Za-z0-9][-A-Za-z0-9_.]*)?[A-Za-z0-9])?$", "maxLength": 63}}
podLabels: {}
# Annotations of the Pod, whose values may be written without quotes.
# @type map
# @schema {"additionalProperties": {"type": ["string", "number", "boolean", "null"]}}
podAnnotations: {}
# Environment variables of the controller's container, such as [`HTTPS_PROXY`](../../docs/install.md#s3-behind-an-http-proxy).
# @schema {"items": {"type": "object", "required": ["name"], "properties": {"name": {"type": "string", "minLength": 1}, "value": {"type": ["string", "number", "boolean"]}, "valueFrom": {"type": "object"}}, "additionalProperties": false}}
extraEnv: []
# Additional volumes of the Pod.
# @schema {"items": {"type": "object", "required": ["name"], "properties": {"name": {"type": "string"}}}}
extraVolumes: []
# Mounts of `extraVolumes` in the controller's container.
# @schema {"items": {"type": "object", "required": ["name", "mountPath"], "properties": {"name": {"type": "string"}, "mountPath": {"type": "string"}}}}
extraVolumeMounts: []

# @section Metrics
# A ServiceMonitor for the Service of the metrics. The cluster must serve monitoring.coreos.com/v1.
serviceMonitor:
  # Make it.
  # @schema {"type": ["boolean", "string", "null"], "pattern": "^([Tt]rue|TRUE|[Ff]alse|FALSE|[Yy]es|[Nn]o|[Oo]n|[Oo]ff)$"}
  enabled: false
  # Labels by which your Prometheus chooses its monitors, such as `release: prometheus`.
  # @type map
  # @schema {"additionalProperties": {"type": ["string", "number", "boolean", "null"], "pattern": "^(([A-Za-z0-9][-A-Za-z0-9_.]*)?[A-Za-z0-9])?$", "maxLength": 63}}
  labels: {}

# A PrometheusRule with the alerts of backups and restores. The cluster must serve monitoring.coreos.com/v1.
prometheusRule:
  # Make it.
  # @schema {"type": ["boolean", "string", "null"], "pattern": "^([Tt]rue|TRUE|[Ff]alse|FALSE|[Yy]es|[Nn]o|[Oo]n|[Oo]ff)$"}
  enabled: false
  # Labels by which your Prometheus chooses its rules, such as `release: prometheus`.
  # @type map
  # @schema {"additionalProperties": {"type": ["string", "number", "boolean", "null"], "pattern": "^(([A-Za-z0-9][-A-Za-z0-9_.]*)?[A-Za-z0-9])?$", "maxLength": 63}}
  labels: {}

# @section Custom resources
# The CRDs of backups.cozystack.io and strategy.backups.cozystack.io.
# @required
crds:
  # Install them. Turn this off on Cozystack, which brings its own and owns them.
  # @required
  # @schema {"type": ["boolean", "string"], "pattern": "^([Tt]rue|TRUE|[Ff]alse|FALSE|[Yy]es|[Nn]o|[Oo]n|[Oo]ff)$"}
  install: true
  # Install those of ops.cozy-etcd.io and gitops.cozy-etcd.io too, which nobody else brings. Without them there are no EtcdOpsRequests, and no Etcds for Git.
  # @schema {"type": ["boolean", "string", "null"], "pattern": "^([Tt]rue|TRUE|[Ff]alse|FALSE|[Yy]es|[Nn]o|[Oo]n|[Oo]ff)$"}
  ops: true

# @section Beside Cozystack's own driver
# Admission policies that leave tenants' etcds to this controller and everything else to Cozystack's own backupstrategy-controller. A job that either has begun it also ends.
takeover:
  # Make them. They refuse nobody but that driver, so they do no harm where there is none.
  # @schema {"type": ["boolean", "string", "null"], "pattern": "^([Tt]rue|TRUE|[Ff]alse|FALSE|[Yy]es|[Nn]o|[Oo]n|[Oo]ff)$"}
  enabled: true

# @section Controller
# What the binary is told.
# @required
controller:
  # Create BackupJobs for Plans. Turn this off where Cozystack's backup-controller does it.
  # @required
  # @schema {"type": ["boolean", "string"], "pattern": "^([Tt]rue|TRUE|[Ff]alse|FALSE|[Yy]es|[Nn]o|[Oo]n|[Oo]ff)$"}
  plans: true
  # A BackupJob fails this long after its start, whatever it waits for; a minute or more, such as 45m, 1h30m or 1d.
  # @type duration
  # @required
  backupDeadline: 45m
  # The etcd minors that the running etcd-operator can restore, as strings. Operators up to v0.5.4 restore 3.6 only.
  # @required
  # @schema {"minItems": 1, "items": {"type": ["string", "number"], "pattern": "^[0-9]+[.][0-9]+$", "minimum": 3.4, "maximum": 3.9}}
  operatorRestoreMinors: ["3.6"]
  # NAMESPACE/NAME of the etcd-operator's Deployment. Where its image has a version as tag, it shows what it can restore, and the list above counts only if the kind EtcdDefrag is missing beside an operator later than v0.5.4. While it has no available replica, no restore deletes a cluster. Nobody looks when empty.
  # @schema {"pattern": "^([a-z0-9][-a-z0-9]*/[a-z0-9][-a-z0-9.]*)?$"}
  operatorDeployment: ""
  # NAMESPACE/NAME of a Secret with the platform's S3 credentials, keys `accessKey` and `secretKey`. Jobs whose strategy reads them from `cozy-backups-creds`, as that of Cozystack's class `cozy-default` does, get a copy of that name in their namespace. **Anyone who can read Secrets or create Pods in such a namespace gets these credentials, and with them the backups of all tenants** ([details](../../docs/install.md#shared-s3-credentials)). Leave it empty where Cozystack's backupstrategy-controller runs, which makes the same copies.
  # @schema {"pattern": "^([a-z0-9][-a-z0-9]*/[a-z0-9][-a-z0-9.]*)?$"}
  credentialsSource: ""
  # Cozystack's tenant chart leaves a name out of the Certificate `etcd-server` that each backup needs. Add it before a backup, and wait until the members serve it. Turned off, the job fails and says so.
  # @required
  # @schema {"type": ["boolean", "string"], "pattern": "^([Tt]rue|TRUE|[Ff]alse|FALSE|[Yy]es|[Nn]o|[Oo]n|[Oo]ff)$"}
  mendCertificates: true
  # How many etcds the controller changes automatically at the same time, at most one per namespace. Includes scaling and password rotation in GitOps mode. The newest edit goes first. With 0, every request waits for manual approval.
  # @schema {"type": ["integer", "string", "null"], "minimum": 0, "maximum": 1000, "pattern": "^(0|[1-9][0-9]{0,2}|1000)$"}
  maxChangingClusters: 5
  # Delete member Pods that have ended (phase Succeeded or Failed, as after a graceful node shutdown), so that the operator recreates them on their volumes.
  # @schema {"type": ["boolean", "string", "null"], "pattern": "^([Tt]rue|TRUE|[Ff]alse|FALSE|[Yy]es|[Nn]o|[Oo]n|[Oo]ff)$"}
  deleteEndedPods: true
  # The namespace of Cozystack's own backupstrategy-controller. Without `takeover.enabled`, this one begins nothing while that one holds its Lease there.
  # @required
  # @schema {"pattern": "^[a-z0-9]([-a-z0-9]{0,61}[a-z0-9])?$"}
  stockDriverNamespace: cozy-backup-controller
  # Further flags, as the binary's --help lists them, each as --name=value. Those that the chart sets have a value of their own.
  # @schema {"items": {"type": "string", "pattern": "^--?[a-z0-9][-a-z0-9]*(=.*)?$"}}
  extraArgs: []
