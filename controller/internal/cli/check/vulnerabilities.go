package check

import (
	"context"

	"github.com/cozy-etcd/cozy-etcd/controller/internal/domain/remedies"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/etcd/rolloutdiff"
)

// checkVersions warns about etcds whose spec has a vulnerable version. It never passes, because it knows only one
// vulnerability: without a finding, it is left out of the output.
func (c *checker) checkVersions(_ context.Context, r *result) error {
	etcds, _ := c.etcds() // Other checks report the error.
	for _, e := range etcds {
		if fixed := rolloutdiff.SecurityFixFor(e.Version); fixed != "" {
			r.warnf("%s/%s: etcd %s has CVE-2026-73500, a denial of service. %s.",
				e.Namespace, e.Name, e.Version, remedies.SetVersionFor(e.SpecOwner, fixed+" or a later patch release"))
		}
	}
	if len(r.Warnings) == 0 {
		return errUnused
	}
	return nil
}
