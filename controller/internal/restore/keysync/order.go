package keysync

import (
	"bytes"
	"slices"
)

// Owners come before what they own, in creations and in deletions: a controller that sees a Pod go before its ReplicaSet makes another one. A claim comes before
// its volume, which is reclaimed without it. So a write-back that is broken off for good does the least harm.
var (
	first = []string{
		"apiextensions.k8s.io/customresourcedefinitions/", "namespaces/", "persistentvolumeclaims/",
		"cronjobs/", "deployments/", "jobs/", "statefulsets/", "daemonsets/", "replicasets/", "controllers/", "services/specs/",
	}
	last = []string{"pods/", "endpointslices/", "services/endpoints/", "persistentvolumes/"}
)

// span is from ≤ key < to.
type span struct{ from, to []byte }

// spans divides the keys below a prefix in the order in which they are written.
func spans(prefix []byte) []span {
	below := func(names []string) (all []span) {
		for _, name := range names {
			from := append(bytes.Clone(prefix), name...)
			all = append(all, span{from, end(from)})
		}
		return all
	}
	begin, finish := below(first), below(last)
	named := slices.Concat(begin, finish)
	slices.SortFunc(named, func(a, b span) int { return bytes.Compare(a.from, b.from) })
	var rest []span
	from := prefix
	for _, n := range named {
		rest = append(rest, span{from, n.from})
		from = n.to
	}
	rest = append(rest, span{from, end(prefix)})
	return slices.Concat(begin, rest, finish)
}
