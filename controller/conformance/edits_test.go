package conformance

// verb selects how an edit is applied.
type verb string

const (
	create verb = "create" // the base with the edit is created
	update verb = "update" // the base is created, then patched with the edit
	status verb = "status" // the base is created, then its status subresource is patched with the edit
)

// edit is one write. merge is a JSON merge patch in YAML; null removes a field.
type edit struct {
	name  string
	verb  verb
	base  string // an object of testdata/bases.yaml
	merge string
}

const s3Location = `{endpoint: "http://s3", bucket: b, key: k.db, credentialsSecretRef: {name: c}}`

// badEdits must be rejected by both the upstream schemas and ours.
var badEdits = []edit{
	// Immutable fields of an EtcdCluster.
	{"cluster: tls is added", update, "cluster", `{spec: {tls: {peer: {secretRef: {name: p}}}}}`},
	{"cluster: tls is removed", update, "cluster-secured", `{spec: {tls: null, auth: null}}`},
	{"cluster: another server certificate", update, "cluster-secured", `{spec: {tls: {client: {serverSecretRef: {name: other}}}}}`},
	{"cluster: peer tls is removed", update, "cluster-secured", `{spec: {tls: {peer: null}}}`},
	{"cluster: auth is added", update, "cluster", `{spec: {auth: {enabled: false}}}`},
	{"cluster: auth is removed", update, "cluster-secured", `{spec: {auth: null}}`},
	{"cluster: auth is turned off", update, "cluster-secured", `{spec: {auth: {enabled: false}}}`},
	{"cluster: another root Secret", update, "cluster-secured", `{spec: {auth: {rootCredentialsSecretRef: {name: other}}}}`},
	{"cluster: bootstrap is added", update, "cluster", `{spec: {bootstrap: {restore: {source: {s3: ` + s3Location + `}}}}}`},
	{"cluster: bootstrap is removed", update, "cluster-restored", `{spec: {bootstrap: null}}`},
	{"cluster: another restore key", update, "cluster-restored", `{spec: {bootstrap: {restore: {source: {s3: {key: other.db}}}}}}`},
	{"cluster: disk becomes memory", update, "cluster", `{spec: {storage: {medium: Memory}}}`},
	{"cluster: memory becomes disk", update, "cluster-memory", `{spec: {storage: {medium: ""}}}`},
	{"cluster: a storage class is added", update, "cluster", `{spec: {storage: {storageClassName: fast}}}`},
	{"cluster: an empty storage class is added", update, "cluster", `{spec: {storage: {storageClassName: ""}}}`},
	{"cluster: the storage class is removed", update, "cluster-secured", `{spec: {storage: {storageClassName: null}}}`},
	{"cluster: another storage class", update, "cluster-secured", `{spec: {storage: {storageClassName: slow}}}`},
	{"cluster: the volume shrinks", update, "cluster", `{spec: {storage: {size: 3Gi}}}`},
	{"cluster: the volume shrinks in another unit", update, "cluster", `{spec: {storage: {size: "4294967295"}}}`},
	{"cluster: a size left out falls back to a smaller default", update, "cluster", `{spec: {storage: {size: null}}}`},
	// Invalid values in an EtcdCluster.
	{"cluster: no version", create, "cluster", `{spec: {version: null}}`},
	{"cluster: version with a v", create, "cluster", `{spec: {version: v3.6.11}}`},
	{"cluster: version of two numbers", create, "cluster", `{spec: {version: "3.6"}}`},
	{"cluster: version becomes a pre-release", update, "cluster", `{spec: {version: 3.6.0-rc.1}}`},
	{"cluster: replicas below 0", update, "cluster", `{spec: {replicas: -1}}`},
	{"cluster: replicas as text", create, "cluster", `{spec: {replicas: "3"}}`},
	{"cluster: an invalid size", create, "cluster", `{spec: {storage: {size: 10gb}}}`},
	{"cluster: an unknown medium", create, "cluster", `{spec: {storage: {medium: Tape}}}`},
	{"cluster: memory is scaled to zero", update, "cluster-memory", `{spec: {replicas: 0}}`},
	{"cluster: memory of size 0", create, "cluster-memory", `{spec: {storage: {size: "0"}}}`},
	{"cluster: memory with a restore", create, "cluster-restored", `{spec: {storage: {medium: Memory, size: 1Gi}}}`},
	{"cluster: auth without client tls", create, "cluster-secured", `{spec: {tls: null}}`},
	{"cluster: auth without a root Secret", create, "cluster-secured", `{spec: {auth: {rootCredentialsSecretRef: null}}}`},
	{"cluster: server certificate without a source", create, "cluster-secured", `{spec: {tls: {client: {serverSecretRef: null}}}}`},
	{
		"cluster: server certificate with two sources", create, "cluster-secured",
		`{spec: {tls: {client: {operatorClientSecretRef: null, certManager: {serverIssuerRef: {name: i}}}}}}`,
	},
	{
		"cluster: operator certificate together with cert-manager", create, "cluster-secured",
		`{spec: {tls: {client: {serverSecretRef: null, certManager: {serverIssuerRef: {name: i}}}}}}`,
	},
	{"cluster: peer certificate with two sources", create, "cluster-secured", `{spec: {tls: {peer: {certManager: {issuerRef: {name: i}}}}}}`},
	{"cluster: an unknown kind of issuer", create, "cluster", `{spec: {tls: {peer: {certManager: {issuerRef: {name: i, kind: Authority}}}}}}`},
	{
		"cluster: restore from S3 and PVC", create, "cluster-restored",
		`{spec: {bootstrap: {restore: {source: {pvc: {claimName: c, subPath: f.db}}}}}}`,
	},
	{"cluster: restore from neither S3 nor PVC", create, "cluster-restored", `{spec: {bootstrap: {restore: {source: {s3: null}}}}}`},
	{"cluster: restore with an empty key", create, "cluster-restored", `{spec: {bootstrap: {restore: {source: {s3: {key: ""}}}}}}`},
	{"cluster: restore without a key", create, "cluster-restored", `{spec: {bootstrap: {restore: {source: {s3: {key: null}}}}}}`},
	{
		"cluster: restore from a PVC without a path", create, "cluster-restored",
		`{spec: {bootstrap: {restore: {source: {s3: null, pvc: {claimName: c}}}}}}`,
	},
	{
		"cluster: restore without credentials", create, "cluster-restored",
		`{spec: {bootstrap: {restore: {source: {s3: {credentialsSecretRef: null}}}}}}`,
	},
	{"cluster: restore from an empty bucket", create, "cluster-restored", `{spec: {bootstrap: {restore: {source: {s3: {bucket: ""}}}}}}`},
	{"cluster: a retention in words", update, "cluster", `{spec: {options: {autoCompactionRetention: 5 minutes}}}`},
	{"cluster: an unknown compaction mode", update, "cluster", `{spec: {options: {autoCompactionMode: hourly}}}`},
	{"cluster: a quota below 0", update, "cluster", `{spec: {options: {quotaBackendBytes: -1}}}`},
	{"cluster: a quota with a unit", update, "cluster", `{spec: {options: {quotaBackendBytes: 4Gi}}}`},
	{"cluster: snapshot count 0", update, "cluster", `{spec: {options: {snapshotCount: 0}}}`},
	{"cluster: progress deadline 0", update, "cluster", `{spec: {progressDeadlineSeconds: 0}}`},
	{
		"cluster: a condition whose reason contains spaces", status, "cluster",
		`{status: {conditions: [{type: Available, status: "True", reason: all well, message: "", lastTransitionTime: "2026-01-02T03:04:05Z"}]}}`,
	},
	// EtcdMember and EtcdSnapshot.
	{"member: two replicas", update, "member", `{spec: {replicas: 2}}`},
	{"member: no cluster", create, "member", `{spec: {clusterName: ""}}`},
	{"member: the volume shrinks", update, "member", `{spec: {storage: {size: 1Gi}}}`},
	{"member: no storage", create, "member", `{spec: {storage: null}}`},
	{"member: restore with an empty key", create, "member", `{spec: {restore: {source: {s3: {key: ""}}}}}`},
	{"snapshot: to S3 and PVC", create, "snapshot", `{spec: {destination: {pvc: {claimName: c}}}}`},
	{"snapshot: to neither S3 nor PVC", create, "snapshot", `{spec: {destination: {s3: null}}}`},
	{"snapshot: no cluster", create, "snapshot", `{spec: {clusterRef: null}}`},
	{"snapshot: an empty endpoint", create, "snapshot", `{spec: {destination: {s3: {endpoint: ""}}}}`},
	{"snapshot: no credentials", create, "snapshot", `{spec: {destination: {s3: {credentialsSecretRef: null}}}}`},
	{"snapshot: an artifact without a URI", status, "snapshot", `{status: {artifact: {sizeBytes: 1}}}`},
	// Backups.
	{"class: no strategies", create, "class", `{spec: {strategies: null}}`},
	{"class: an entry without a strategy", create, "class", `{spec: {strategies: [{application: {kind: Etcd}}]}}`},
	{"class: an entry without a kind", create, "class", `{spec: {strategies: [{application: {}, strategyRef: {kind: Etcd, name: s}}]}}`},
	{
		"class: a parameter that is not a string", create, "class",
		`{spec: {strategies: [{application: {kind: Etcd}, strategyRef: {kind: Etcd, name: s}, parameters: {a: 1}}]}}`,
	},
	{"job: another class", update, "job", `{spec: {backupClassName: other}}`},
	{"job: an empty class", create, "job", `{spec: {backupClassName: ""}}`},
	{"job: no class", create, "job", `{spec: {backupClassName: null}}`},
	{"job: no application", create, "job", `{spec: {applicationRef: null}}`},
	{"job: an application without a name", create, "job", `{spec: {applicationRef: {name: null}}}`},
	{"job: an invalid time", status, "job", `{status: {startedAt: yesterday}}`},
	{
		"job: a condition without a reason", status, "job",
		`{status: {conditions: [{type: Ready, status: "True", reason: "", message: "", lastTransitionTime: "2026-01-02T03:04:05Z"}]}}`,
	},
	{"backup: no time", create, "backup", `{spec: {takenAt: null}}`},
	{"backup: no strategy", create, "backup", `{spec: {strategyRef: null}}`},
	{"backup: metadata that is not a string", create, "backup", `{spec: {driverMetadata: {cozy-etcd.io/revision: 31}}}`},
	{"backup: an artifact without a URI", update, "backup", `{status: {artifact: {uri: null}}}`},
	{"backup: a size as text", update, "backup", `{status: {artifact: {sizeBytes: "20512"}}}`},
	{"backup: underlying resources as text", update, "backup", `{status: {underlyingResources: text}}`},
	{"backup: a status subresource", status, "backup", `{status: {phase: Failed}}`},
	{"plan: no schedule", create, "plan", `{spec: {schedule: null}}`},
	{"plan: no class", create, "plan", `{spec: {backupClassName: null}}`},
	{"restore: no backup", create, "restore", `{spec: {backupRef: null}}`},
	{"restore: options as text", create, "restore", `{spec: {options: text}}`},
	{"restore: a target without a kind", create, "restore", `{spec: {targetApplicationRef: {kind: null}}}`},
	{"strategy: no S3", create, "strategy", `{spec: {template: {destination: {s3: null}}}}`},
	{"strategy: an empty bucket", create, "strategy", `{spec: {template: {destination: {s3: {bucket: ""}}}}}`},
	{"strategy: an empty endpoint", create, "strategy", `{spec: {template: {destination: {s3: {endpoint: ""}}}}}`},
	{
		"strategy: credentials without a name", create, "strategy", `{spec: {template: {destination: {s3: {credentialsSecretRef: {name: ""}}}}}}`,
	},
	{"strategy: path style as text", create, "strategy", `{spec: {template: {destination: {s3: {forcePathStyle: "true"}}}}}`},
	// Kinds of other projects.
	{"release: chart and chartRef", create, "release", `{spec: {chart: {spec: {chart: c, sourceRef: {kind: GitRepository, name: source}}}}}`},
	{"release: neither chart nor chartRef", update, "release", `{spec: {chartRef: null}}`},
	{"release: an interval in words", update, "release", `{spec: {interval: often}}`},
	{"release: an unknown strategy", update, "release", `{spec: {upgrade: {strategy: {name: Hope, retryInterval: null}}}}`},
	{"release: a retry interval without retries", update, "release", `{spec: {upgrade: {strategy: {name: RemediateOnFailure}}}}`},
	{"release: suspend as text", update, "release", `{spec: {suspend: "false"}}`},
	{"release: values from a Pod", update, "release", `{spec: {valuesFrom: [{kind: Pod, name: p}]}}`},
	{"datastore: another driver", update, "datastore", `{spec: {driver: MySQL}}`},
	{"datastore: no CA key", create, "datastore", `{spec: {tlsConfig: {certificateAuthority: {privateKey: {secretReference: null}}}}}`},
	{
		"datastore: no client certificate", create, "datastore",
		`{spec: {tlsConfig: {clientCertificate: {certificate: {secretReference: null}}}}}`,
	},
	{"datastore: no client key", create, "datastore", `{spec: {tlsConfig: {clientCertificate: {privateKey: {secretReference: null}}}}}`},
	{"datastore: no TLS", create, "datastore", `{spec: {tlsConfig: null}}`},
	{"datastore: no endpoints", create, "datastore", `{spec: {endpoints: []}}`},
	{"datastore: IPv6 without brackets", create, "datastore", `{spec: {endpoints: ["fd00::1:2379"]}}`},
	{
		"datastore: a reference without a key", create, "datastore",
		`{spec: {tlsConfig: {certificateAuthority: {certificate: {secretReference: {keyPath: ""}}}}}}`,
	},
	{"tcp: the datastore is removed", update, "tcp", `{spec: {dataStore: null}}`},
	{"tcp: another schema", update, "tcp", `{spec: {dataStoreSchema: other}}`},
	{"tcp: another user", update, "tcp", `{spec: {dataStoreUsername: other}}`},
	{"tcp: an unknown type of Service", create, "tcp", `{spec: {controlPlane: {service: {serviceType: Magic}}}}`},
	{"tcp: no network profile", create, "tcp", `{spec: {networkProfile: null}}`},
	{"monitor: replicas below 0", create, "monitor", `{spec: {minReplicas: -1}}`},
	{"monitor: no selector", create, "monitor", `{spec: {selector: null}}`},
}

// goodEdits must be accepted, which shows that the schemas do not simply reject everything.
var goodEdits = []edit{
	{"cluster: replicas", update, "cluster", `{spec: {replicas: 1}}`},
	{"cluster: scaled to zero", update, "cluster", `{spec: {replicas: 0}}`},
	{"cluster: the volume grows", update, "cluster", `{spec: {storage: {size: 5Gi}}}`},
	{"cluster: the same size in another unit", update, "cluster", `{spec: {storage: {size: "4294967296"}}}`},
	{"cluster: another version", update, "cluster", `{spec: {version: 3.6.18}}`},
	{"cluster: no options", update, "cluster", `{spec: {options: null}}`},
	{
		"cluster: affinity", update, "cluster",
		`{spec: {affinity: {podAntiAffinity: {preferredDuringSchedulingIgnoredDuringExecution: [{weight: 100, podAffinityTerm: ` +
			`{topologyKey: kubernetes.io/hostname}}]}}}}`,
	},
	{"cluster: the deadline of a restored one", update, "cluster-restored", `{spec: {progressDeadlineSeconds: 600}}`},
	{
		"cluster: restore from a PVC", create, "cluster-restored",
		`{spec: {bootstrap: {restore: {source: {s3: null, pvc: {claimName: c, subPath: f.db}}}}}}`,
	},
	{
		"cluster: certificates from cert-manager", create, "cluster",
		`{spec: {tls: {client: {certManager: {serverIssuerRef: {name: i}, operatorClientIssuerRef: {name: i, kind: ClusterIssuer}}}, ` +
			`peer: {certManager: {issuerRef: {name: i}}}}}}`,
	},
	{
		"cluster: only required fields", create, "cluster",
		`{spec: {replicas: null, storage: null, options: null, resources: null, additionalMetadata: null}}`,
	},
	{
		"cluster: its status", status, "cluster",
		`{status: {readyMembers: 3, clusterID: "1", clusterToken: t, observed: {version: 3.6.11, replicas: 3, storage: {size: 4Gi}}, ` +
			`conditions: [{type: Available, status: "True", reason: QuorumHealthy, message: m, observedGeneration: 1, lastTransitionTime: ` +
			`"2026-01-02T03:04:05Z"}]}}`,
	},
	{"member: resources", update, "member", `{spec: {resources: {limits: {memory: 1Gi}}}}`},
	{
		"snapshot: its status", status, "snapshot",
		`{status: {phase: Complete, artifact: {uri: "s3://b/k", sizeBytes: 1, checksum: "sha256:0"}}}`,
	},
	{
		"class: an entry with a group", update, "class",
		`{spec: {strategies: [{application: {apiGroup: apps.cozystack.io, kind: Etcd}, strategyRef: {kind: Etcd, name: s}}]}}`,
	},
	{"job: another application", update, "job", `{spec: {applicationRef: {name: other}}}`},
	{
		"job: its status", status, "job",
		`{status: {phase: Running, startedAt: "2026-01-02T03:04:05Z", message: m, backupRef: {name: b}, conditions: [{type: Ready, ` +
			`status: Unknown, reason: SnapshotRunning, message: m, lastTransitionTime: "2026-01-02T03:04:05Z"}]}}`,
	},
	{"backup: status in the main resource", update, "backup", `{status: {phase: Failed}}`},
	{"backup: underlying resources of another kind", update, "backup", `{status: {underlyingResources: {kind: Other, list: [1, {a: b}]}}}`},
	{"plan: another schedule", update, "plan", `{spec: {schedule: {cron: "@daily", type: null}}}`},
	{"restore: no options, no target", create, "restore", `{spec: {options: null, targetApplicationRef: null}}`},
	{
		"restore: its status", status, "restore",
		`{status: {phase: Failed, completedAt: "2026-01-02T03:04:05Z", conditions: [{type: Stalled, status: "True", reason: ` +
			`ManualActionRequired, message: m, lastTransitionTime: "2026-01-02T03:04:05Z"}]}}`,
	},
	{
		"strategy: the smallest one", create, "strategy",
		`{spec: {template: {destination: {s3: {key: null, region: null, forcePathStyle: null}}}}}`,
	},
	{"release: resumed", update, "release", `{spec: {suspend: false}, metadata: {finalizers: null}}`},
	{
		"release: from a repository", create, "release",
		`{spec: {chartRef: null, chart: {spec: {chart: c, version: 1.x, sourceRef: {kind: HelmRepository, name: source}}}}}`,
	},
	{
		"release: remediation", update, "release",
		`{spec: {upgrade: {strategy: null, remediation: {retries: 3, strategy: uninstall, remediateLastFailure: true}}}}`,
	},
	{"datastore: another endpoint", update, "datastore", `{spec: {endpoints: ["etcd:2379", "etcd-client:2379"]}}`},
	{"datastore: IPv6 in brackets", update, "datastore", `{spec: {endpoints: ["[fd00::1]:2379"]}}`},
	{"datastore: its status", status, "datastore", `{status: {ready: true, usedBy: [a/b], observedGeneration: 1}}`},
	{"tcp: another datastore", update, "tcp", `{spec: {dataStore: other}}`},
	{
		"tcp: its status", status, "tcp",
		`{status: {storage: {dataStoreName: tenant-a, driver: etcd, setup: {schema: s, user: u}, config: {secretName: c}, certificate: ` +
			`{secretName: t}}}}`,
	},
	{"monitor: its status", status, "monitor", `{status: {operational: true, availableReplicas: 3, observedReplicas: 3}}`},
}
