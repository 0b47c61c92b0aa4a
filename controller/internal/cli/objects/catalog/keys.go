package catalog

import (
	"slices"
	"strings"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy"
)

// Object identifies an object within an etcd.
type Object struct {
	// Prefix is that of its control plane.
	Prefix string
	Ref
}

// Selects returns the object at a key of etcd, if the query selects it. A type that is not resolved selects all that are not built in.
func (q Query) Selects(key []byte) (Object, bool) {
	prefix, rest := split(key)
	if prefix == nil || !q.matches(rest) || !isObject(rest) {
		return Object{}, false
	}
	return Object{Prefix: string(prefix), Ref: RefOf(rest)}, true
}

// WithoutSnapshot returns a catalog that can only select control planes: the known ones, and those at further prefixes.
func WithoutSnapshot(known []backupstrategy.ManifestControlPlane, prefixes []string) *Catalog {
	c := &Catalog{}
	add := func(p ControlPlane) {
		if !slices.ContainsFunc(c.ControlPlanes, func(other ControlPlane) bool { return other.Prefix == p.Prefix }) {
			c.ControlPlanes = append(c.ControlPlanes, p)
		}
	}
	for _, k := range known {
		add(ControlPlane{Prefix: "/" + k.DataStoreSchema + "/", Name: k.Namespace + "/" + k.Name})
	}
	for _, prefix := range prefixes {
		add(ControlPlane{Prefix: prefix})
	}
	slices.SortFunc(c.ControlPlanes, func(a, b ControlPlane) int { return strings.Compare(a.Prefix, b.Prefix) })
	return c
}
