package crash

import "regexp"

// volatile are the paths that differ between two undisturbed runs.
var volatile = [][]string{
	{"metadata", "uid"}, {"metadata", "resourceVersion"}, {"metadata", "creationTimestamp"}, {"metadata", "generation"},
	{"metadata", "generateName"},
	{"status", "startedAt"}, {"status", "completedAt"}, {"spec", "takenAt"}, {"spec", "clusterIP"}, {"spec", "clusterIPs"},
	{"spec", "volumeName"},
	{"metadata", "annotations", "cozy-etcd.io/kept-for-restore"}, // a sweep removes it, and each start of the controller sweeps
	{"status", "history"}, {"status", "lastAttemptedConfigDigest"},
	{"status", "revision"}, // cert-manager issues a certificate twice if its cache is stale
}

// noise matches values that differ between two undisturbed runs, in any field.
var noise = []struct {
	pattern *regexp.Regexp
	as      string
}{
	{regexp.MustCompile(`[0-9a-f]{8}-[0-9a-f]{4}-[0-9a-f]{4}-[0-9a-f]{4}-[0-9a-f]{12}`), "<uid>"},
	// A job is labelled as finished 30 seconds after it ends, which may be before or after the dump.
	{regexp.MustCompile(`"labels":{"cozy-etcd\.io/finished":"<uid>"},`), ""},
	{regexp.MustCompile(`,"cozy-etcd\.io/finished":"<uid>"`), ""},
	{regexp.MustCompile(`[0-9]{4}-[0-9]{2}-[0-9]{2}T[0-9:.]+Z`), "<time>"},
	// What was restored is sorted by name, and each control plane's UID can come before or after "etcd".
	{regexp.MustCompile(`((?:,?\\"<uid>\\":\\"<time>\\")+),(\\"etcd\\":\\"<time>\\")`), "$2,$1"},
	{regexp.MustCompile(`"(<uid>(?:,<uid>)*),etcd\b`), `"etcd,$1`},
	{regexp.MustCompile(`[0-9]{8}-[0-9]{6}-[0-9a-f]{4}\b`), "<time>-<id>"},
	{regexp.MustCompile(`sha256:[0-9a-f]{64}`), "<sha256>"},
	{regexp.MustCompile(`\b[0-9a-f]{64}\b`), "<sha256>"},
	// A control plane has Pods, and a login whose checksum Kamaji records.
	{regexp.MustCompile(`\b[0-9a-f]{32}\b`), "<md5>"},
	{regexp.MustCompile(`\b(kube|kube-api-access)-[b-df-hj-np-tv-z0-9]{5}\b`), "$1-<pod>"},
	{regexp.MustCompile(`\betcd-worker-[a-z2-7]{10}\b`), "etcd-worker-<job>"},
	{regexp.MustCompile(`\betcd-[b-df-hj-np-tv-z0-9]{5}\b`), "etcd-<member>"},
	// The state of a change log is named after the namespace, and each run has its own.
	{regexp.MustCompile(`\bchange-log-[a-z0-9-]+-[0-9a-f]{16}\b`), "change-log-<etcd>"},
	{regexp.MustCompile(`\b[0-9a-f]{12,16}\b`), "<id>"},
	{regexp.MustCompile(`-[0-9a-f]{8}\b`), "-<id>"},
	{regexp.MustCompile(`127\.0\.0\.1:[0-9]+`), "<address>"},
	{regexp.MustCompile(`-snapshot-[b-df-hj-np-tv-z0-9]{5}\b`), "-snapshot-<pod>"},
	{regexp.MustCompile(`\b[0-9]+(\.[0-9]+)?m?s\b`), "<duration>"},
	// From two minutes on, the report prints durations such as 2m and 2m5s. Elsewhere 2m may be a CPU quantity.
	{regexp.MustCompile(`(Downtime:  (?:about |last )?|, median |, maximum )[0-9]+m([0-9]+s)?\b`), "$1<duration>"},
	{regexp.MustCompile(`("modifiedAt":)"[0-9]+"`), `$1"<time>"`},
	// etcd's page allocation depends on timing.
	{regexp.MustCompile(`("(?:sizeBytes|dbSizeBefore)":)[0-9]+`), `$1<bytes>`},
	{regexp.MustCompile(`\b[0-9]+ bytes\b`), "<bytes>"},
	{regexp.MustCompile(`\b[0-9]+\.[0-9] KiB\b`), "<bytes>"},
	// In the record of a copy, which is JSON within a string.
	{regexp.MustCompile(`(\\"sizeBytes\\":)[0-9]+`), `$1<bytes>`},
	{regexp.MustCompile(`[0-9]{8}T[0-9]{6}Z`), "<time>"},
	// In the report, which is JSON within a string.
	{regexp.MustCompile(`(\\"(objectBytes|inUseBytes|sleptSeconds|keptMilliseconds|startupSeconds|(?:last|median|max)Seconds)\\": )[0-9]+`), `$1<bytes>`},
	{regexp.MustCompile(`[0-9]{4}-[0-9]{2}-[0-9]{2} [0-9:]{8} UTC`), "<time>"},
	{regexp.MustCompile(`("resourceVersion":)"[0-9]+"`), `$1"<rv>"`},
	// Elections and the operator's requests add entries to the raft log.
	{regexp.MustCompile(`("raftIndex":)[0-9]+`), `$1<n>`},
	// A job that retries releases the lock in between.
	{regexp.MustCompile(`("leaseTransitions":)[0-9]+`), `$1<n>`},
	{regexp.MustCompile(`("observedGeneration":)[0-9]+`), `$1<n>`},
}

// Normalize replaces all noise.
func Normalize(s string) string {
	for _, n := range noise {
		s = n.pattern.ReplaceAllString(s, n.as)
	}
	return s
}
