package impact

import (
	"slices"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy/artifact/database"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/checkpoint"
)

// LiveCanStandIn reports whether the method Live could do the work of a Replace. That needs a running etcd, whose keys
// all belong to control planes that Live would not refuse or skip.
func (s Survey) LiveCanStandIn() bool {
	found := s.findings
	wasCompared := found.Deleted != nil
	mayHaveUnlistedKeys := found.MoreRoots || found.RootlessKeys
	if s.cp.Live() || !wasCompared || mayHaveUnlistedKeys {
		return false
	}

	var roots []string
	restoresAny := false
	for _, plane := range s.controlPlanes {
		// Neither method brings a deleted control plane back unasked.
		isPlain := plane.state == stateSame || plane.state == stateDeleted
		if !isPlain || plane.isMigrating() || plane.isHalfRestoredInBackup() {
			return false
		}
		roots = append(roots, string(plane.root))
		restoresAny = restoresAny || plane.state == stateSame
	}

	isForeign := func(root string) bool { return !slices.Contains(roots, root) }
	hasForeignRoot := func(count checkpoint.PrefixCount) bool {
		return isForeign(database.Root([]byte(count.Prefix + "/")))
	}
	foreignInSnapshot := slices.ContainsFunc(found.Roots, isForeign)
	foreignSince := slices.ContainsFunc(found.Deleted.Prefixes, hasForeignRoot)
	return restoresAny && !foreignInSnapshot && !foreignSince
}
