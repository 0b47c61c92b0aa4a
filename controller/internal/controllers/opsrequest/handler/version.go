package handler

import (
	"slices"

	"k8s.io/apimachinery/pkg/util/version"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy/artifact/database"
	opsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/ops/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/etcd/specdiff"
)

// NewerMinor reports whether a is a later minor version than b. It is false if either is invalid.
func NewerMinor(a, b string) bool {
	va, errA := version.ParseMajorMinor(a)
	vb, errB := version.ParseMajorMinor(b)
	return errA == nil && errB == nil && va.GreaterThan(vb)
}

// CheckVersion refuses a request if the members cannot be updated to spec.version, or run beside a member that has it.
func (h *Context) CheckVersion() *Refusal {
	return h.checkVersion("spec.version", h.Cluster.Spec.Version)
}

// CheckReplacementVersion also checks status.observed, which the operator creates members from until it adopts the spec.
func (h *Context) CheckReplacementVersion() *Refusal {
	if refusal, observed := h.CheckVersion(), h.Cluster.Status.Observed; refusal != nil || observed == nil {
		return refusal
	}
	return h.checkVersion("status.observed.version", h.Cluster.Status.Observed.Version)
}

func (h *Context) checkVersion(field, to string) *Refusal {
	// etcd keeps the data in the format of the lowest minor version that runs, so an unfinished upgrade can be reverted.
	reverts := slices.ContainsFunc(h.Members, func(m *Member) bool {
		return m.Answer.Version != "" && database.MinorOf(m.Answer.Version) == database.MinorOf(to)
	})
	for _, m := range h.Members {
		if reverts && specdiff.CheckVersionChange(to, m.Answer.Version) == "" {
			continue
		}
		if why := specdiff.CheckVersionChange(m.Answer.Version, to); m.Answer.Version != "" && why != "" {
			return Refuse(opsv1alpha1.ReasonVersionPath, "member %s runs %s, and %s is %s: %s", m.Name, m.Answer.Version, field, to, why)
		}
	}
	return nil
}
