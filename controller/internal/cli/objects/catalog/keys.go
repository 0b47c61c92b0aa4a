package catalog

import (
	"slices"
	"strings"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy"
)

// Object identifies an object within an etcd.
type Object struct {
	// Prefix is the key prefix of the object's control plane.
	Prefix string
	Ref
}

// Selects returns the object at a key of etcd, and whether the query selects that object. Before Query.Resolve, a term
// for a custom type selects all custom types.
func (q Query) Selects(key []byte) (Object, bool) {
	prefix, rest := splitKey(key)
	if prefix == nil {
		return Object{}, false
	}
	if !q.matches(rest) || !isObject(rest) {
		return Object{}, false
	}
	return Object{Prefix: string(prefix), Ref: RefOf(rest)}, true
}

// WithoutSnapshot returns a catalog that has no keys, and can only select control planes. It has the known control
// planes, and a nameless one for each further prefix. If two have the same prefix, the first is kept.
func WithoutSnapshot(known backupstrategy.ControlPlanes, prefixes []string) *Catalog {
	c := &Catalog{}
	for _, listed := range known {
		c.addIfNew(ControlPlane{Prefix: listed.Prefix(), Name: listed.QualifiedName()})
	}
	for _, prefix := range prefixes {
		c.addIfNew(ControlPlane{Prefix: prefix})
	}
	slices.SortFunc(c.ControlPlanes, func(a, b ControlPlane) int { return strings.Compare(a.Prefix, b.Prefix) })
	return c
}

// addIfNew adds a control plane unless the catalog already has one at its prefix.
func (c *Catalog) addIfNew(controlPlane ControlPlane) {
	for _, existing := range c.ControlPlanes {
		if existing.Prefix == controlPlane.Prefix {
			return
		}
	}
	c.ControlPlanes = append(c.ControlPlanes, controlPlane)
}
