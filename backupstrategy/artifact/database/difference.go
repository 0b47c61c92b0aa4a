package database

import (
	"cmp"
	"iter"
)

// rootUser is the user that etcd's authentication requires.
const rootUser = "root"

// Difference describes how a restore would change the set of live keys. Values are not compared.
type Difference struct {
	Vanish Change `json:"vanish"` // deleted: in the list, but not in the snapshot
	Appear Change `json:"appear"` // created: in the snapshot, but not in the list
}

// Change counts keys by prefix. Prefixes beyond the limit are counted under "".
type Change struct {
	Keys     int64            `json:"keys"`
	Prefixes map[string]int64 `json:"prefixes,omitempty"`
	// Nodes lists the Kubernetes Nodes among the keys, sorted, as root/name.
	Nodes []string `json:"nodes,omitempty"`
}

func (c *Change) add(prefix string) {
	if c.Prefixes == nil {
		c.Prefixes = map[string]int64{}
	}

	c.Keys++
	c.Prefixes[prefix]++
}

// addListedKeys marks the keys of the compared list, which is Options.Compare, and records which Kubernetes Nodes
// differ. The method finish then counts the keys that differ.
func (r *report) addListedKeys(list iter.Seq2[[]byte, error]) error {
	r.facts.Difference = &Difference{}
	for key, err := range list {
		if err != nil {
			return err
		}
		if len(key) == 0 {
			continue
		}
		r.nodes.recordListed(key)
		if err := r.keys.update(key, keyState{prefix: r.prefixes.number(key), flags: stateListed}); err != nil {
			return err
		}
	}

	r.facts.Difference.Vanish.Nodes = r.nodes.withFlags(stateListed)
	r.facts.Difference.Appear.Nodes = r.nodes.withFlags(stateLive)
	return nil
}

// finish computes the facts from what the walk collected.
func (r *report) finish(list iter.Seq2[[]byte, error]) (Facts, error) {
	if list != nil {
		if err := r.addListedKeys(list); err != nil {
			return Facts{}, err
		}
	}

	counts := make([]Count, len(r.prefixes.names))
	err := r.keys.each(func(s keyState) {
		if s.flags&stateLive != 0 {
			counts[s.prefix].add(Count{Keys: 1, Bytes: s.bytes})
			r.traits.live[s.trait] = true
		}
		if s.flags&stateLeased != 0 {
			r.facts.LeasedKeys++
		}
		if d := r.facts.Difference; d != nil {
			d.count(s, r.prefixes.names[s.prefix])
		}
	})
	if err != nil {
		return Facts{}, err
	}

	for number, count := range counts {
		r.addPrefixCount(uint32(number), count) //nolint:gosec // at most maxPrefixes and maxRoots
	}

	// Prefix number 0 has the keys whose root did not fit into the list.
	r.facts.MoreRoots = counts[0].Keys > 0
	r.facts.Kubernetes, r.facts.Encryption = r.traits.summary()
	return r.facts, nil
}

// addPrefixCount adds the live keys of a numbered prefix to the total, and to the counts by prefix and by root.
func (r *report) addPrefixCount(number uint32, count Count) {
	r.facts.Keys.add(count)
	if count.Keys == 0 {
		return
	}

	if r.prefixes.isOverflow(number) {
		r.facts.Rest = cmp.Or(r.facts.Rest, &Count{})
		r.facts.Rest.add(count)
	} else {
		r.facts.Prefixes[r.prefixes.names[number]] = count
	}

	if root := r.prefixes.roots[number]; root != "" {
		r.facts.Roots[root] += count.Keys
		r.facts.RootBytes[root] += count.Bytes
	}
}

// count counts a key if it is only in the snapshot, or only in the list.
func (d *Difference) count(s keyState, prefix string) {
	switch s.flags &^ stateLeased {
	case stateLive:
		d.Appear.add(prefix)
	case stateListed:
		d.Vanish.add(prefix)
	}
}
