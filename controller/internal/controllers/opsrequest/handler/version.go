package handler

import (
	"slices"

	"k8s.io/apimachinery/pkg/util/version"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy/artifact/database"
	opsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/ops/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/etcd/rolloutdiff"
)

// NewerMinor reports whether a is a later minor version than b. It is false if either is invalid.
func NewerMinor(a, b string) bool {
	minorA, err := version.ParseMajorMinor(a)
	if err != nil {
		return false
	}
	minorB, err := version.ParseMajorMinor(b)
	if err != nil {
		return false
	}
	return minorA.GreaterThan(minorB)
}

// CheckVersion refuses a request if a running member could not be updated to spec.version. A request that adds members
// needs the check too, because the new members get that version.
func (h *Context) CheckVersion() *Refusal {
	return h.checkVersionChange("spec.version", h.Cluster.Spec.Version)
}

// CheckReplacementVersion is CheckVersion for a request that replaces a member. It also checks status.observed, because
// the operator creates members from there until it adopts the spec.
func (h *Context) CheckReplacementVersion() *Refusal {
	if refusal := h.CheckVersion(); refusal != nil {
		return refusal
	}
	if h.Cluster.Status.Observed == nil {
		return nil
	}
	return h.checkVersionChange("status.observed.version", h.Cluster.Status.Observed.Version)
}

// checkVersionChange refuses a target version to which a responding member cannot change. The refusal names the field
// that holds the target.
func (h *Context) checkVersionChange(field, target string) *Refusal {
	targetMinorRuns := slices.ContainsFunc(h.Members, func(m *Member) bool {
		return m.Answer.Version != "" && database.MinorOf(m.Answer.Version) == database.MinorOf(target)
	})

	for _, m := range h.Members {
		running := m.Answer.Version
		if running == "" {
			continue
		}

		// etcd keeps the data in the format of the lowest minor version that runs. So an upgrade can be reverted for as
		// long as one member has not been upgraded.
		revertsUpgrade := targetMinorRuns && rolloutdiff.CheckVersionChange(target, running) == ""
		if revertsUpgrade {
			continue
		}

		if why := rolloutdiff.CheckVersionChange(running, target); why != "" {
			return Refuse(opsv1alpha1.ReasonVersionPath,
				"member %s runs %s, and %s is %s: %s", m.Name, running, field, target, why)
		}
	}
	return nil
}
