package rolloutdiff

import (
	"slices"
	"strconv"
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"

	etcdv1alpha2 "github.com/cozy-etcd/cozy-etcd/controller/api/etcdoperator/v1alpha2"
)

// HasOptions reports whether the member's spec has these options, and its container, if any, was started with them.
func (m Member) HasOptions(want *etcdv1alpha2.EtcdOptions) bool {
	if !SameOptions(m.Spec.Options, want) {
		return false
	}
	container := m.container()
	return container == nil || SameOptions(optionsFromFlags(container), want)
}

// optionsFromFlags reads the options from the command line of an etcd container.
func optionsFromFlags(container *corev1.Container) *etcdv1alpha2.EtcdOptions {
	options := &etcdv1alpha2.EtcdOptions{}
	for _, arg := range slices.Concat(container.Command, container.Args) {
		name, value, _ := strings.Cut(strings.TrimLeft(arg, "-"), "=")
		number, _ := strconv.ParseInt(value, 10, 64)
		switch name {
		case "quota-backend-bytes":
			options.QuotaBackendBytes = &number
		case "snapshot-count":
			options.SnapshotCount = &number
		case "auto-compaction-mode":
			options.AutoCompactionMode = value
		case "auto-compaction-retention":
			options.AutoCompactionRetention = value
		}
	}
	return options
}

// SameOptions compares options by their effect on etcd.
func SameOptions(a, b *etcdv1alpha2.EtcdOptions) bool {
	return canonicalOptionsOf(a) == canonicalOptionsOf(b)
}

// canonicalOptions is a form of EtcdOptions in which options with the same effect are equal. Its JSON is hashed into
// the names of requests, and must not change.
type canonicalOptions struct {
	Quota int64 `json:"quota"`
	// Snapshots is the snapshot count, or 0 for etcd's default.
	Snapshots  int64  `json:"snapshots,omitempty"`
	Compaction string `json:"compaction,omitempty"`
}

func canonicalOptionsOf(options *etcdv1alpha2.EtcdOptions) canonicalOptions {
	canonical := canonicalOptions{Quota: Quota(options)}
	if options == nil {
		return canonical
	}
	if options.SnapshotCount != nil {
		canonical.Snapshots = *options.SnapshotCount
	}
	canonical.Compaction = canonicalRetention(options.AutoCompactionMode, options.AutoCompactionRetention)
	return canonical
}

// canonicalRetention returns one spelling for each retention, or "" if automatic compaction is off.
func canonicalRetention(mode, retention string) string {
	if mode == "revision" {
		if revisions, _ := strconv.ParseInt(retention, 10, 64); revisions > 0 {
			return strconv.FormatInt(revisions, 10) + " revisions"
		}
		return ""
	}

	period, err := parseRetentionPeriod(retention)
	if err != nil {
		return ""
	}
	if period == 0 {
		return ""
	}
	return period.String()
}

// parseRetentionPeriod parses the retention of the periodic mode, in which a plain number means hours.
func parseRetentionPeriod(retention string) (time.Duration, error) {
	if hours, err := strconv.ParseInt(retention, 10, 32); err == nil {
		return time.Duration(hours) * time.Hour, nil
	}
	return time.ParseDuration(retention)
}

// DefaultQuota is the quota that etcd uses if none is set.
const DefaultQuota = 2 << 30

// Quota returns the database size at which etcd rejects writes.
func Quota(options *etcdv1alpha2.EtcdOptions) int64 {
	if options == nil || options.QuotaBackendBytes == nil {
		return DefaultQuota
	}
	if quota := *options.QuotaBackendBytes; quota > 0 {
		return quota
	}
	return DefaultQuota
}

// RunningQuota returns the quota that the member's etcd was started with. For a member without a Pod, it returns the
// quota in the member's spec.
func (m Member) RunningQuota() int64 {
	if container := m.container(); container != nil {
		return Quota(optionsFromFlags(container))
	}
	return Quota(m.Spec.Options)
}

// RunningSnapshotCount returns the snapshot count that the member's etcd was started with, or 0 for etcd's default. For
// a member without a Pod, it returns the count in the member's spec.
func (m Member) RunningSnapshotCount() int64 {
	if container := m.container(); container != nil {
		return canonicalOptionsOf(optionsFromFlags(container)).Snapshots
	}
	return canonicalOptionsOf(m.Spec.Options).Snapshots
}
