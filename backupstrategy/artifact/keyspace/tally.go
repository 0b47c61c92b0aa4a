package keyspace

import (
	"cmp"
	"slices"
)

// maxGroups limits the size of a Tally. Further groups are counted in Rest.
const maxGroups = 10_000

// Group counts the objects of one resource in one namespace.
type Group struct {
	// Prefix is the API server's prefix, with a trailing slash. It is empty if only one prefix is compared.
	Prefix string `json:"prefix,omitempty"`
	Place
	Counts
}

// Counts are the numbers of objects that are deleted (Vanish), created (Appear) and updated (Change).
type Counts struct {
	Vanish int64 `json:"vanish"`
	Appear int64 `json:"appear"`
	Change int64 `json:"change"`
}

// Sum returns the total number of objects that differ.
func (c Counts) Sum() int64 { return c.Vanish + c.Appear + c.Change }

// Add counts one object.
func (c *Counts) Add(v Verdict) {
	switch v {
	case Vanishes:
		c.Vanish++
	case Appears:
		c.Appear++
	case Changes:
		c.Change++
	}
}

// Tally counts differences, in total and by group.
type Tally struct {
	Counts
	Rest   Counts // objects beyond the limit of groups
	groups map[groupKey]*Counts
}

type groupKey struct {
	prefix string
	Place
}

// Add counts a key, given without its prefix.
func (t *Tally) Add(prefix string, key []byte, v Verdict) {
	t.Counts.Add(v)
	t.countsOf(groupKey{prefix: prefix, Place: PlaceOf(key)}).Add(v)
}

// countsOf returns the counts of a group, and adds the group if it is new. Beyond the limit it returns Rest.
func (t *Tally) countsOf(group groupKey) *Counts {
	if counts := t.groups[group]; counts != nil {
		return counts
	}
	if len(t.groups) >= maxGroups {
		return &t.Rest
	}

	if t.groups == nil {
		t.groups = map[groupKey]*Counts{}
	}

	counts := &Counts{}
	t.groups[group] = counts
	return counts
}

// Groups returns the groups, sorted by prefix, resource and namespace.
func (t *Tally) Groups() []Group {
	all := make([]Group, 0, len(t.groups))
	for k, c := range t.groups {
		all = append(all, Group{Prefix: k.prefix, Place: k.Place, Counts: *c})
	}

	slices.SortFunc(all, func(a, b Group) int {
		return cmp.Or(
			cmp.Compare(a.Prefix, b.Prefix),
			cmp.Compare(a.Resource, b.Resource),
			cmp.Compare(a.Namespace, b.Namespace),
		)
	})
	return all
}
