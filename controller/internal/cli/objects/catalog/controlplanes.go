package catalog

import (
	"cmp"
	"slices"
	"strings"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy/artifact/keyspace"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/command"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/objects/manifest"
)

// ControlPlane is the part of a snapshot that one Kubernetes cluster wrote.
type ControlPlane struct {
	// Prefix starts and ends with a slash.
	Prefix string
	// Name is NAMESPACE/NAME of the TenantControlPlane. A snapshot does not contain it, so it may be empty.
	Name string
	// HalfRestored means that a restore had written only some of its keys.
	HalfRestored bool

	keys        *keyspace.Snapshot
	resources   map[string]bool                 // of the kept keys
	definitions map[string]*manifest.Definition // a cache, by resource
}

// String returns what selects the control plane in Select.
func (p ControlPlane) String() string { return cmp.Or(p.Name, p.Prefix) }

// Select returns the control plane with this NAME, NAMESPACE/NAME or prefix. Without a selector, there must be exactly one.
func (c *Catalog) Select(selector string) (ControlPlane, error) {
	found := c.Matching(selector)
	switch {
	case len(found) == 1:
		return found[0], nil
	case len(c.ControlPlanes) == 0:
		return ControlPlane{}, command.Errorf(command.ExitNotFound, "the snapshot has no Kubernetes objects. Run inspect to see its keys")
	case len(found) == 0:
		return ControlPlane{}, command.Errorf(command.ExitNotFound, "the snapshot has no control plane %q. Set --control-plane to one of: %s",
			selector, names(c.ControlPlanes))
	}
	return ControlPlane{}, command.Errorf(command.ExitUsage, "the snapshot has several control planes. Set --control-plane to one of: %s",
		names(found))
}

// SelectAll is Select, but returns all control planes if there is no selector.
func (c *Catalog) SelectAll(selector string) ([]ControlPlane, error) {
	if selector == "" && len(c.ControlPlanes) > 0 {
		return c.ControlPlanes, nil
	}
	p, err := c.Select(selector)
	return []ControlPlane{p}, err
}

// Matching returns the control planes that a selector may mean. It applies the first rule that finds anything. The last one is for a
// file, or for a control plane that was deleted before the Backup: Kamaji's default prefix was NAMESPACE_NAME with underscores for dashes,
// until it became the UID.
func (c *Catalog) Matching(selector string) []ControlPlane {
	asPrefix := strings.NewReplacer("-", "_", "/", "_").Replace(selector) + "/"
	for _, rule := range []func(ControlPlane) bool{
		func(p ControlPlane) bool {
			return selector == "" || p.Name == selector || strings.HasSuffix(p.Name, "/"+selector)
		},
		func(p ControlPlane) bool { return p.Prefix == "/"+strings.Trim(selector, "/")+"/" },
		func(p ControlPlane) bool {
			return p.Name == "" && (p.Prefix == "/"+asPrefix || !strings.Contains(selector, "/") && strings.HasSuffix(p.Prefix, "_"+asPrefix))
		},
	} {
		if found := slices.DeleteFunc(slices.Clone(c.ControlPlanes), func(p ControlPlane) bool { return !rule(p) }); len(found) > 0 {
			return found
		}
	}
	return nil
}

func names(controlPlanes []ControlPlane) string {
	all := make([]string, len(controlPlanes))
	for i, p := range controlPlanes {
		all[i] = p.String()
	}
	return List(all)
}

// Pair is one control plane in two snapshots. It has no objects in a snapshot that lacks it.
type Pair struct{ Old, New ControlPlane }

// String returns the best name of the control plane.
func (p Pair) String() string { return cmp.Or(p.New.Name, p.Old.Name, p.New.Prefix) }

// Pairs matches the control planes of two snapshots by prefix. The prefixes may differ for the one that a selector names, and if each
// snapshot has only one.
func Pairs(before, after *Catalog, selector string) (pairs []Pair, err error) {
	a, b := before.Matching(selector), after.Matching(selector)
	switch {
	case len(a)+len(b) == 0, selector != "" && len(a) > 1:
		_, err = before.Select(selector)
		return nil, err
	case selector != "" && len(b) > 1:
		_, err = after.Select(selector)
		return nil, err
	case len(a) == 1 && len(b) == 1:
		return []Pair{{a[0], b[0]}}, nil
	}
	for _, p := range slices.Concat(a, b) {
		if !slices.ContainsFunc(pairs, func(other Pair) bool { return other.Old.Prefix == p.Prefix }) {
			pairs = append(pairs, Pair{before.At(p.Prefix), after.At(p.Prefix)})
		}
	}
	return pairs, nil
}

// At returns the control plane at a prefix, or one without objects.
func (c *Catalog) At(prefix string) ControlPlane {
	if i := slices.IndexFunc(c.ControlPlanes, func(p ControlPlane) bool { return p.Prefix == prefix }); i >= 0 {
		return c.ControlPlanes[i]
	}
	return ControlPlane{Prefix: prefix, keys: c.keys, definitions: map[string]*manifest.Definition{}}
}
