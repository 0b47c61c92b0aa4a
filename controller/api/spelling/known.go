package spelling

// A test compares these lists with the names in the source code and the charts.

// planParameters are the class parameters that a Plan can override with an annotation of the same name.
var planParameters = []string{
	"retention.maxCount", "retention.maxAge", "retention.daily", "retention.weekly", "retention.monthly",
	"retention.othersMaxAge", "retention.dryRun", "schedule.window", "schedule.catchUp", "schedule.maxRunning",
	"changeLog.enabled", "changeLog.flushInterval", "changeLog.retention", "descendants.enabled",
	"descendants.interval",
}

// classParameters can be set only in a BackupClass.
var classParameters = []string{
	"proof.level", "proof.sample", "proof.verifyEvery", "proof.drillEvery", "restore.method",
}

// userAnnotations are the annotations that users set, without the domain.
var userAnnotations = []string{
	"allow-unprotected",
	"allow-deletion", "allow-downtime", "allow-tls-downgrade", "approved", "auto-approve", "backup-class", "changes",
	"defragment", "defragment-free", "defragment-full", "deletion-policy", "former-destinations", "moved-endpoints",
	"next-proof", "release-lineages", "remove", "secrets-recipients", "skip-download-check",
	"skip-pod-dry-run", "autoscaling", "isolate-control-planes", "allow-empty-etcd",
	"private-store", "inherited-folders",
}

// otherNames are the remaining annotations, labels, finalizers and metadata keys in the domain. They are never
// suggested.
var otherNames = []string{
	"awaits-data-of", "rebuilding", "restored-from",
	"application", "asleep-for", "cluster-id", "cluster-spec", "cluster-uid", "consumers", "control-planes", "copies",
	"data-bytes", "datastore", "keep-reason", "delete-cluster", "download-check",
	"deleted-control-planes", "driver", "edited-cluster", "etcd-version", "fence",
	"fence-helmrelease", "fence-restorejob", "fence-source", "finished", "for-version", "half-restored", "hand-back",
	"high-water-revision", "image-digest", "imported", "kept-by", "kept-claim-uid", "kept-until", "lineage", "mirror",
	"kept-for-restore", "change-log", "live-writes", "lock", "lost-control-planes", "namespace", "ops-request", "parameters",
	"prior-reclaim-policy", "proof", "record", "recovery", "remove-by", "replicas-before",
	"restore", "restore-succeeded", "restored", "restored-by", "restored-at", "after-restore-of",
	"restored-lineage", "restorejob", "revalidate", "revision", "rotated-by", "run-as-uid", "safety-for", "scheduled",
	"strategy", "successor", "suspended-by", "tenant-chart", "under-way", "uninstall", "uninstall-since", "unreadable",
	"allow-etcd-args", "awaits-ready", "staging-claim",
	"verification-attempts", "volume-reader", "pod-missing", "wrapper", "overridden", "requester", "requester-uid",
	"source-namespace", "source-proof", "source-uid", "automatic", "worker", "restore-result", "restorable-minors",
	"created-by", "probe", "generated-job", "test-restore-pending", "restore-secret", "removable", "only-prefix",
	"kept-for-cluster", "retention-exceptions", "member-policy", "from-file",
	"control-plane-uid", "kubernetes", "identity", "deleted-at", "expires-at", "returned-as", "replaced", "log-expired", "recovery-time",
}
