package keysync

import (
	"bytes"
	"slices"
)

// Owners are created and deleted before their dependents, because a controller recreates a Pod that is deleted before its ReplicaSet.
// A claim comes before its volume, which would otherwise be reclaimed. This order minimizes the damage of a restore that is never
// completed.
var (
	writeFirst = []string{
		"apiextensions.k8s.io/customresourcedefinitions/", "namespaces/", "persistentvolumeclaims/",
		"cronjobs/", "deployments/", "jobs/", "statefulsets/", "daemonsets/", "replicasets/", "controllers/", "services/specs/",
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
