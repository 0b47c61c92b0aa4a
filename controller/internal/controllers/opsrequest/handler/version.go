package handler

import (
	"slices"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy/artifact/database"
	opsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/ops/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/etcd/specdiff"
)

// VersionRefused tells why members cannot go to spec.version, nor live with one that has it; nil where they can.
func (w *Context) VersionRefused() *Refusal {
	return w.versionRefused("spec.version", w.Cluster.Spec.Version)
}

// ReplacementVersionRefused also checks status.observed, which the operator creates members from until it adopts the spec.
func (w *Context) ReplacementVersionRefused() *Refusal {
	if refusal, observed := w.VersionRefused(), w.Cluster.Status.Observed; refusal != nil || observed == nil {
		return refusal
	}
	return w.versionRefused("status.observed.version", w.Cluster.Status.Observed.Version)
}

func (w *Context) versionRefused(field, to string) *Refusal {
	// etcd keeps the data in the format of the lowest minor version that runs, so an unfinished upgrade can be reverted.
	reverts := slices.ContainsFunc(w.Members, func(m *Member) bool {
		return m.Answer.Version != "" && database.MinorOf(m.Answer.Version) == database.MinorOf(to)
	})
	for _, m := range w.Members {
		if reverts && specdiff.VersionPath(to, m.Answer.Version) == "" {
			continue
		}
		if why := specdiff.VersionPath(m.Answer.Version, to); m.Answer.Version != "" && why != "" {
			return Refuse(opsv1alpha1.ReasonVersionPath, "member %s runs %s, and %s is %s: %s", m.Name, m.Answer.Version, field, to, why)
		}
	}
	return nil
}
