package check

import (
	"context"

	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/text"
)

// checkIsolation warns about shared etcds whose control planes can read each other's keys. It never fails, and is left
// out if no etcd is shared.
func (c *checker) checkIsolation(_ context.Context, r *result) error {
	etcds, _ := c.etcds() // Other checks report the error.
	shared := 0
	for _, e := range etcds {
		if e.Isolation != nil {
			shared++
		}
		if warning := e.IsolationWarning(); warning != "" {
			r.warnf("%s/%s: %s", e.Namespace, e.Name, warning)
		}
	}
	if shared == 0 {
		return errUnused
	}
	r.Summary = "authentication is on in " + text.Count(shared, "shared etcd")
	return nil
}
