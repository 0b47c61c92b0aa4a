package keysync

import (
	"slices"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy/artifact/keyspace"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/kube"
)

const (
	namespacesPath = "namespaces/"
	servicesPath   = "services/specs/"
)

// These lists give the order of the writes. All other paths come between them. The order minimizes the damage of a
// restore that is never completed:
//
//   - Owners are created and deleted before their dependents, because a controller recreates a Pod that is deleted
//     before its ReplicaSet.
//   - A claim comes before its volume, which would otherwise be reclaimed.
//   - A ServiceAccount comes before its token Secrets, which would otherwise be deleted.
var (
	writeFirst = []string{
		"apiextensions.k8s.io/customresourcedefinitions/",
		namespacesPath,
		"persistentvolumeclaims/",
		"serviceaccounts/",
		"cronjobs/",
		"deployments/",
		"jobs/",
		"statefulsets/",
		"daemonsets/",
		"replicasets/",
		"controllers/",
		servicesPath,
	}
	writeLast = []string{"pods/", "endpointslices/", "services/endpoints/", "persistentvolumes/"}
)

// spansInWriteOrder divides all keys below a prefix into spans, in the order in which they are written.
func spansInWriteOrder(prefix []byte) []span {
	first := spansOfPaths(prefix, writeFirst)
	last := spansOfPaths(prefix, writeLast)

	listed := slices.Concat(first, last)
	sortSpans(listed)

	// The gaps between the listed spans contain all other keys.
	gaps := prefixSpan(prefix).without(listed)

	return slices.Concat(first, gaps, last)
}

func spansOfPaths(prefix []byte, paths []string) []span {
	var spans []span
	for _, path := range paths {
		spans = append(spans, prefixSpan(slices.Concat(prefix, []byte(path))))
	}
	return spans
}

// These limits apply to postponing an object until its owners are written.
const (
	// maxRounds is longer than any real chain of owners. The last round writes all that is left, such as objects that
	// own each other.
	maxRounds = 8
	// maxUID and maxKey limit the length of a UID or key that is kept in memory.
	maxUID = 64
	maxKey = 1024
)

// noteMissingUID records the UID of a snapshot's object, unless the live object has that UID too.
func (s *Syncer) noteMissingUID(change keyspace.Change, snapshotValue []byte) error {
	if s.filter.Undeletes() && s.isBelow(change.Key, namespacesPath) {
		// An undelete writes the Namespace last, so no object can wait for it.
		return nil
	}

	liveValue, err := liveValueOf(change)
	if err != nil {
		return err
	}

	uid := keyspace.UIDOf(snapshotValue)
	isValid := uid != "" && len(uid) <= maxUID
	if isValid && uid != keyspace.UIDOf(liveValue) {
		s.missingUIDs[uid] = true
	}
	return nil
}

// liveValueOf returns the live value of a key that the restore updates. It returns nil for any other change.
func liveValueOf(change keyspace.Change) ([]byte, error) {
	if change.Verdict != keyspace.Changes {
		return nil, nil
	}
	return change.Now.Value()
}

// awaitsOwner reports whether an object has, or may have, an owner that is not written yet. A running garbage collector
// would delete such an object at once. The order of the paths cannot prevent that, because an object of any type may
// own another.
func (s *Syncer) awaitsOwner(value []byte) bool {
	if len(s.missingUIDs) == 0 {
		return false
	}

	owners, readable := kube.Owners(value)
	if !readable {
		return true
	}
	return slices.ContainsFunc(owners, func(uid string) bool { return s.missingUIDs[uid] })
}
