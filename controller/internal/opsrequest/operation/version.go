package operation

import (
	"fmt"

	opsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/ops/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/drift"
)

// VersionRefused tells why members cannot go to spec.version, nor live with one that has it; nil where they can.
func (w *World) VersionRefused() *Refusal {
	to := w.Cluster.Spec.Version
	for _, m := range w.Members {
		if why := drift.VersionPath(m.Answer.Version, to); m.Answer.Version != "" && why != "" {
			return &Refusal{Reason: opsv1alpha1.ReasonVersionPath, Message: fmt.Sprintf("member %s runs %s, and spec.version is %s: %s", m.Name, m.Answer.Version, to, why)}
		}
	}
	return nil
}
