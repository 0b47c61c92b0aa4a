package specdiff

import (
	"maps"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/equality"
	"k8s.io/apimachinery/pkg/api/resource"

	etcdv1alpha2 "github.com/cozy-etcd/cozy-etcd/controller/api/etcdoperator/v1alpha2"
)

// etcdContainer is the name of the etcd container in a member's Pod.
const etcdContainer = "etcd"

func (m Member) container() *corev1.Container {
	if m.Pod == nil {
		return nil
	}
	for i := range m.Pod.Spec.Containers {
		if m.Pod.Spec.Containers[i].Name == etcdContainer {
			return &m.Pod.Spec.Containers[i]
		}
	}
	return nil
}

// Crashed reports whether the member's etcd has exited and is waiting to be restarted.
func (m Member) Crashed() bool {
	return m.Pod != nil && slices.ContainsFunc(m.Pod.Status.ContainerStatuses, func(c corev1.ContainerStatus) bool {
		return c.Name == etcdContainer && (c.State.Terminated != nil || c.State.Waiting != nil && c.LastTerminationState.Terminated != nil)
	})
}

// OOMKilledSince reports whether the member's etcd was last terminated for lack of memory, at or after the given time.
func (m Member) OOMKilledSince(since time.Time) bool {
	killed := func(t *corev1.ContainerStateTerminated) bool {
		return t != nil && t.Reason == "OOMKilled" && !t.FinishedAt.Time.Before(since)
	}
	return m.Pod != nil && slices.ContainsFunc(m.Pod.Status.ContainerStatuses, func(c corev1.ContainerStatus) bool {
		return c.Name == etcdContainer && (killed(c.State.Terminated) || killed(c.LastTerminationState.Terminated))
	})
}

// HasResources reports whether the member's spec and its container, if any, have these resources. Additional resources on the container
// are ignored, because a LimitRange may have added them.
func (m Member) HasResources(want corev1.ResourceRequirements) bool {
	c, own := m.container(), m.Spec.Resources
	return (SameResources(own, want) || m.Equivalent != nil && SameResources(*m.Equivalent, want)) &&
		(c == nil || m.Adjusted || has(c.Resources.Requests, own.Requests) && has(c.Resources.Limits, own.Limits))
}

// RunsLike reports whether the containers of two members have the same resources.
func (m Member) RunsLike(other Member) bool {
	a, b := m.container(), other.container()
	return a != nil && b != nil && SameResources(a.Resources, b.Resources)
}

func has(actual, wanted corev1.ResourceList) bool {
	for name, amount := range wanted {
		if q, ok := actual[name]; !ok || q.Cmp(amount) != 0 {
			return false
		}
	}
	return true
}

// bound reports whether the member's volume is provisioned. A pending volume will get the requested size.
func (m Member) bound() bool { return m.Claim != nil && len(m.Claim.Status.Capacity) > 0 }

// HasVolume reports whether the member's volume has at least this size.
func (m Member) HasVolume(size resource.Quantity) bool {
	if m.Claim == nil {
		return false
	}
	has := m.Claim.Status.Capacity[corev1.ResourceStorage]
	return has.Cmp(size) >= 0
}

// HasClass reports whether the member's volume has this StorageClass.
func (m Member) HasClass(name string) bool {
	return m.Claim != nil && m.Claim.Spec.StorageClassName != nil && *m.Claim.Spec.StorageClassName == name
}

// SameResources compares resources after Kubernetes' defaulting, in which a missing request equals the limit.
func SameResources(a, b corev1.ResourceRequirements) bool {
	return equality.Semantic.DeepEqual(a.Limits, b.Limits) && equality.Semantic.DeepEqual(requests(a), requests(b))
}

func requests(r corev1.ResourceRequirements) corev1.ResourceList {
	all := corev1.ResourceList{}
	maps.Copy(all, r.Limits)
	maps.Copy(all, r.Requests)
	return all
}

// versionTag matches an image whose tag is a version of etcd.
var versionTag = regexp.MustCompile(`:v(3\.\d+\.\d+)$`)

// hasVersion reports whether the member's spec has this version and the member runs no other. Another version counts only if image and
// status agree on it: the status lags behind a restart, and a mirror may use any image name. Without a status, the image decides.
func (m Member) hasVersion(want string) bool {
	if m.Spec.Version != want {
		return false
	}
	c := m.container()
	if c == nil || m.Status.Version == want {
		return true
	}
	image, _, _ := strings.Cut(c.Image, "@")
	if m.Status.Version != "" {
		return !strings.HasSuffix(image, ":v"+m.Status.Version)
	}
	tag := versionTag.FindStringSubmatch(image)
	return tag == nil || tag[1] == want
}

// HasOptions reports whether the member's spec has these options, and its container, if any, was started with them.
func (m Member) HasOptions(want *etcdv1alpha2.EtcdOptions) bool {
	c := m.container()
	return SameOptions(m.Spec.Options, want) && (c == nil || SameOptions(optionsOf(c), want))
}

func optionsOf(c *corev1.Container) *etcdv1alpha2.EtcdOptions {
	o := &etcdv1alpha2.EtcdOptions{}
	for _, arg := range slices.Concat(c.Command, c.Args) {
		name, value, _ := strings.Cut(strings.TrimLeft(arg, "-"), "=")
		number, _ := strconv.ParseInt(value, 10, 64)
		switch name {
		case "quota-backend-bytes":
			o.QuotaBackendBytes = &number
		case "snapshot-count":
			o.SnapshotCount = &number
		case "auto-compaction-mode":
			o.AutoCompactionMode = value
		case "auto-compaction-retention":
			o.AutoCompactionRetention = value
		}
	}
	return o
}

// SameOptions compares options by their effect on etcd.
func SameOptions(a, b *etcdv1alpha2.EtcdOptions) bool { return tuningOf(a) == tuningOf(b) }

// tuning is the canonical form of EtcdOptions. Its JSON is hashed into request names and must not change.
type tuning struct {
	Quota      int64  `json:"quota"`
	Snapshots  int64  `json:"snapshots,omitempty"` // 0 is etcd's default
	Compaction string `json:"compaction,omitempty"`
}

func tuningOf(o *etcdv1alpha2.EtcdOptions) tuning {
	t := tuning{Quota: Quota(o)}
	if o == nil {
		return t
	}
	if o.SnapshotCount != nil {
		t.Snapshots = *o.SnapshotCount
	}
	t.Compaction = compaction(o.AutoCompactionMode, o.AutoCompactionRetention)
	return t
}

// compaction returns the canonical retention, or "" if automatic compaction is off. In periodic mode a plain number means hours.
func compaction(mode, retention string) string {
	if mode == "revision" {
		if n, _ := strconv.ParseInt(retention, 10, 64); n > 0 {
			return strconv.FormatInt(n, 10) + " revisions"
		}
		return ""
	}
	kept, err := time.ParseDuration(retention)
	if hours, plain := strconv.ParseInt(retention, 10, 32); plain == nil {
		kept, err = time.Duration(hours)*time.Hour, nil
	}
	if err != nil || kept == 0 {
		return ""
	}
	return kept.String()
}

// DefaultQuota is etcd's default.
const DefaultQuota = 2 << 30

// Quota returns the database size at which etcd rejects writes.
func Quota(o *etcdv1alpha2.EtcdOptions) int64 {
	if o != nil && o.QuotaBackendBytes != nil && *o.QuotaBackendBytes > 0 {
		return *o.QuotaBackendBytes
	}
	return DefaultQuota
}

// RunningQuota returns the quota that the member's etcd was started with, or that of its spec while it has no Pod.
func (m Member) RunningQuota() int64 {
	if c := m.container(); c != nil {
		return Quota(optionsOf(c))
	}
	return Quota(m.Spec.Options)
}
