package catalog

import (
	"cmp"
	"slices"
	"strings"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy"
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
	// HalfRestored means that a restore had written only some of the control plane's keys when the snapshot was taken.
	HalfRestored bool

	keys *keyspace.Snapshot
	// resources is the set of resources that have objects among the keys that the catalog has kept.
	resources map[string]bool
	// definitions caches the CRD of each resource.
	definitions map[string]*manifest.Definition
}

// String returns the control plane's name, or else its prefix. Select accepts both.
func (p ControlPlane) String() string { return cmp.Or(p.Name, p.Prefix) }

// Select returns the control plane that a selector names. The selector is NAME, NAMESPACE/NAME or a prefix. If it is
// empty, the catalog must have exactly one control plane.
func (c *Catalog) Select(selector string) (ControlPlane, error) {
	found := c.Matching(selector)
	switch {
	case len(found) == 1:
		return found[0], nil
	case len(c.ControlPlanes) == 0:
		return ControlPlane{}, command.Errorf(command.ExitNotFound,
			"the snapshot has no Kubernetes objects. Run inspect to see its keys")
	case len(found) == 0:
		return ControlPlane{}, command.Errorf(command.ExitNotFound,
			"the snapshot has no control plane %q. Set --control-plane to one of: %s",
			selector, listControlPlanes(c.ControlPlanes))
	}
	return ControlPlane{}, command.Errorf(command.ExitUsage,
		"the snapshot has several control planes. Set --control-plane to one of: %s", listControlPlanes(found))
}

// SelectAll is like Select, but returns all control planes if the selector is empty.
func (c *Catalog) SelectAll(selector string) ([]ControlPlane, error) {
	if selector == "" && len(c.ControlPlanes) > 0 {
		return c.ControlPlanes, nil
	}
	p, err := c.Select(selector)
	return []ControlPlane{p}, err
}

// Matching returns the control planes that a selector may mean. It tries the selector as a name and then as a prefix.
// Last, it looks for a prefix that Kamaji would have derived from the selector. The first attempt that finds anything
// decides.
func (c *Catalog) Matching(selector string) []ControlPlane {
	rules := []func(ControlPlane, string) bool{matchesName, matchesPrefix, matchesDerivedPrefix}
	for _, matches := range rules {
		var found []ControlPlane
		for _, controlPlane := range c.ControlPlanes {
			if matches(controlPlane, selector) {
				found = append(found, controlPlane)
			}
		}
		if len(found) > 0 {
			return found
		}
	}
	return nil
}

// matchesName reports whether a selector is the control plane's NAMESPACE/NAME or NAME. An empty selector matches all.
func matchesName(p ControlPlane, selector string) bool {
	if selector == "" {
		return true
	}
	return p.Name == selector || strings.HasSuffix(p.Name, "/"+selector)
}

// matchesPrefix reports whether a selector is the control plane's prefix, with or without the slashes.
func matchesPrefix(p ControlPlane, selector string) bool {
	return p.Prefix == backupstrategy.SchemaOfPrefix(selector).Prefix()
}

// matchesDerivedPrefix recognizes a control plane whose name is unknown. That is the case in a file, and for a control
// plane that was deleted before the Backup. Older versions of Kamaji derive the default prefix from the name:
// tenant-a/prod becomes /tenant_a_prod/. Newer versions use the UID.
func matchesDerivedPrefix(p ControlPlane, selector string) bool {
	if p.Name != "" {
		return false
	}
	if namespace, name, hasNamespace := strings.Cut(selector, "/"); hasNamespace {
		return p.Prefix == backupstrategy.DefaultSchema(namespace, name).Prefix()
	}
	// The selector is a name in any namespace, or NAMESPACE-NAME.
	ending := strings.ReplaceAll(selector, "-", "_") + "/"
	return p.Prefix == "/"+ending || strings.HasSuffix(p.Prefix, "_"+ending)
}

// listControlPlanes names control planes in a message.
func listControlPlanes(controlPlanes []ControlPlane) string {
	all := make([]string, len(controlPlanes))
	for i, p := range controlPlanes {
		all[i] = p.String()
	}
	return List(all)
}

// Pair is the same control plane in two snapshots. If a snapshot lacks the control plane, that side has no objects.
type Pair struct{ Old, New ControlPlane }

// String returns the best name of the control plane.
func (p Pair) String() string { return cmp.Or(p.New.Name, p.Old.Name, p.New.Prefix) }

// Pairs matches the control planes of two snapshots by prefix. If the selector leaves exactly one control plane in each
// snapshot, those two are a pair even if their prefixes differ.
func Pairs(before, after *Catalog, selector string) ([]Pair, error) {
	inBefore := before.Matching(selector)
	inAfter := after.Matching(selector)

	// Select is called only for its error, which explains that the selector matches nothing or is ambiguous.
	inNeither := len(inBefore) == 0 && len(inAfter) == 0
	ambiguousBefore := selector != "" && len(inBefore) > 1
	ambiguousAfter := selector != "" && len(inAfter) > 1
	if inNeither || ambiguousBefore {
		_, err := before.Select(selector)
		return nil, err
	}
	if ambiguousAfter {
		_, err := after.Select(selector)
		return nil, err
	}

	if len(inBefore) == 1 && len(inAfter) == 1 {
		return []Pair{{Old: inBefore[0], New: inAfter[0]}}, nil
	}
	var pairs []Pair
	paired := map[string]bool{}
	for _, controlPlane := range slices.Concat(inBefore, inAfter) {
		prefix := controlPlane.Prefix
		if !paired[prefix] {
			paired[prefix] = true
			pairs = append(pairs, Pair{Old: before.At(prefix), New: after.At(prefix)})
		}
	}
	return pairs, nil
}

// At returns the control plane at a prefix. If there is none, it returns a control plane without objects.
func (c *Catalog) At(prefix string) ControlPlane {
	for _, controlPlane := range c.ControlPlanes {
		if controlPlane.Prefix == prefix {
			return controlPlane
		}
	}
	return ControlPlane{Prefix: prefix, keys: c.keys, definitions: map[string]*manifest.Definition{}}
}
