package check

import (
	"context"

	"k8s.io/apimachinery/pkg/util/version"
)

// firstFixed has the first release of each minor version of etcd without CVE-2026-73500. The notes of charts/etcd have
// the same list.
var firstFixed = []string{"3.5.33", "3.6.14", "3.7.1"}

// checkVersions warns about etcds whose spec has a vulnerable version. It never passes, because it knows only one
// vulnerability: without a finding, it is left out of the output.
func (c *checker) checkVersions(_ context.Context, r *result) error {
	etcds, _ := c.etcds() // Other checks report the error.
	for _, e := range etcds {
		if fixed, affected := fixFor(e.Version); affected {
			r.warnf("%s/%s: etcd %s has CVE-2026-73500, a denial of service. Set version to %s or a later patch release.",
				e.Namespace, e.Name, e.Version, fixed)
		}
	}
	if len(r.Warnings) == 0 {
		return errUnused
	}
	return nil
}

// fixFor reports whether a version of etcd is affected, and which release of its minor version has the fix.
func fixFor(etcdVersion string) (fixed string, affected bool) {
	current, err := version.ParseSemantic(etcdVersion)
	if err != nil {
		return "", false
	}
	for _, release := range firstFixed {
		fix := version.MustParseSemantic(release)
		if current.Minor() == fix.Minor() {
			return release, current.LessThan(fix)
		}
	}
	return "", false
}
