package checkpoint

import (
	"slices"

	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/verifier"
)

// Copies are the prepared copies that may still be in the store.
func (r *Checkpoint) Copies() []*verifier.Prepared {
	all := []*verifier.Prepared{r.Prepared}
	if r.Safety != nil {
		all = append(all, r.Safety.Prepared)
	}
	return slices.DeleteFunc(all, func(p *verifier.Prepared) bool { return p == nil || p.Discarded })
}
