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

// Comparison compares the live keys of an inspected database with a list of keys. It keeps what Inspect has collected,
// so the list may be read after Inspect has returned. See Options.Comparison.
type Comparison struct{ report *report }

// Add adds a key to the list.
func (c *Comparison) Add(key []byte) error {
	if len(key) == 0 {
		return nil
	}
	r := c.report
	r.nodes.recordListed(key)
	return r.keys.update(key, keyState{prefix: r.prefixes.number(key), flags: stateListed})
}

// Difference compares the database with the keys that were added.
func (c *Comparison) Difference() (*Difference, error) {
	r := c.report
	d := &Difference{
		Vanish: Change{Nodes: r.nodes.withFlags(stateListed)},
		Appear: Change{Nodes: r.nodes.withFlags(stateLive)},
	}
	err := r.keys.each(func(s keyState) { d.count(s, r.prefixes.names[s.prefix]) })
	return d, err
}

// Close frees the memory and the temporary files.
func (c *Comparison) Close() {
	if c.report != nil {
		c.report.keys.close()
		c.report = nil
	}
}

// compare compares the live keys with a list, which is Options.Compare.
func (r *report) compare(list iter.Seq2[[]byte, error]) (*Difference, error) {
	comparison := Comparison{report: r}
	for key, err := range list {
		if err != nil {
			return nil, err
		}
		if err := comparison.Add(key); err != nil {
			return nil, err
		}
	}
	return comparison.Difference()
}

// finish computes the facts from what the walk collected.
func (r *report) finish(list iter.Seq2[[]byte, error]) (_ Facts, err error) {
	if list != nil {
		if r.facts.Difference, err = r.compare(list); err != nil {
			return Facts{}, err
		}
	}

	counts := make([]Count, len(r.prefixes.names))
	err = r.keys.each(func(s keyState) {
		if s.flags&stateLive != 0 {
			counts[s.prefix].add(Count{Keys: 1, Bytes: s.bytes})
			r.traits.live[s.trait] = true
		}
		if s.flags&stateLeased != 0 {
			r.facts.LeasedKeys++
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
