package keysync

import (
	"bytes"
	"slices"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy/artifact/keyspace"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/selection"
)

const (
	namespacesPath = "namespaces/"
	servicesPath   = "services/specs/"
)

// Owners are created and deleted before their dependents, because a controller recreates a Pod that is deleted before its ReplicaSet.
// A claim comes before its volume, which would otherwise be reclaimed, and a ServiceAccount before its token Secrets, which would be
// deleted. This order minimizes the damage of a restore that is never completed.
var (
	writeFirst = []string{
		"apiextensions.k8s.io/customresourcedefinitions/", namespacesPath, "persistentvolumeclaims/", "serviceaccounts/",
		"cronjobs/", "deployments/", "jobs/", "statefulsets/", "daemonsets/", "replicasets/", "controllers/", servicesPath,
	}
	writeLast = []string{"pods/", "endpointslices/", "services/endpoints/", "persistentvolumes/"}
)

// span is the key range [from, to).
type span struct{ from, to []byte }

// spans divides the keys below a prefix in the order in which they are written.
func spans(prefix []byte) []span {
	below := func(names []string) (all []span) {
		for _, name := range names {
			from := append(bytes.Clone(prefix), name...)
			all = append(all, span{from, rangeEnd(from)})
		}
		return all
	}
	begin, finish := below(writeFirst), below(writeLast)
	named := slices.Concat(begin, finish)
	slices.SortFunc(named, func(a, b span) int { return bytes.Compare(a.from, b.from) })
	var rest []span
	from := prefix
	for _, n := range named {
		rest = append(rest, span{from, n.from})
		from = n.to
	}
	rest = append(rest, span{from, rangeEnd(prefix)})
	return slices.Concat(begin, rest, finish)
}

// Bounds of the wait for owners.
const (
	// maxRounds is longer than any real chain of owners. The last round writes what is left, such as objects that own each other.
	maxRounds = 8
	maxUID    = 64
	maxKey    = 1024
)

// noteMissing records the UID of a snapshot's object unless the live object has it too.
func (s *Syncer) noteMissing(c keyspace.Change, then []byte) (err error) {
	if s.filter.Undeletes() && s.isBelow(c.Key, namespacesPath) {
		return nil // it comes last, so nothing can wait for it
	}
	var now []byte
	if c.Verdict == keyspace.Changes {
		now, err = c.Now.Value()
	}
	if uid := keyspace.UIDOf(then); uid != "" && len(uid) <= maxUID && uid != keyspace.UIDOf(now) {
		s.missing[uid] = true
	}
	return err
}

// awaitsOwner reports whether an object has, or may have, an owner that is not written yet. A running garbage collector would delete it
// at once. The order of the types cannot prevent that, because an object of any type may own another.
func (s *Syncer) awaitsOwner(value []byte) bool {
	if len(s.missing) == 0 {
		return false
	}
	owners, readable := selection.Owners(value)
	return !readable || slices.ContainsFunc(owners, func(uid string) bool { return s.missing[uid] })
}
