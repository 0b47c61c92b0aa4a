// Package catalog finds Kubernetes objects in a snapshot, by control plane, resource, namespace and name. It reads the snapshot once, and
// keeps only the keys that a query can need.
package catalog

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"iter"
	"maps"
	"os"
	"slices"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy"
	"github.com/cozy-etcd/cozy-etcd/backupstrategy/artifact/keyspace"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/objects/manifest"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/resources"
)

const (
	// defaultNamespaceKey reveals a control plane whatever the query is: every API server creates this object, and refuses to delete it.
	defaultNamespaceKey = "namespaces/default"
)

// internalPaths hold state of API servers that no API serves.
var internalPaths = []string{"ranges/", "masterleases/", "peerserverleases/"}

// Catalog has the live keys of a snapshot that one query needs.
type Catalog struct {
	// ControlPlanes are sorted by prefix.
	ControlPlanes []ControlPlane

	keys *keyspace.Snapshot
}

// Open reads a snapshot, which must stay open until Close. The names of its control planes come from known.
func Open(ctx context.Context, f *os.File, q Query, known []backupstrategy.ManifestControlPlane) (*Catalog, error) {
	keys, err := keyspace.Read(ctx, f, keyspace.Options{SpillDir: os.TempDir(), Keep: func(key []byte) bool {
		prefix, rest := split(key)
		return prefix != nil && (q.matches(rest) || string(rest) == defaultNamespaceKey || hasPrefix(rest, resources.DefinitionsPath))
	}})
	if err != nil {
		return nil, err
	}
	c := &Catalog{keys: keys}
	if err := c.findControlPlanes(known); err != nil {
		return nil, errors.Join(err, c.Close())
	}
	return c, nil
}

// Close removes the catalog's temporary files.
func (c *Catalog) Close() error { return c.keys.Close() }

// split divides a key after its first segment, as in "/registry/" and "pods/a/b". The prefix is nil for a key of another shape.
func split(key []byte) (prefix, rest []byte) {
	if len(key) == 0 || key[0] != '/' {
		return nil, nil
	}
	end := bytes.IndexByte(key[1:], '/') + 2
	if end < 2 {
		return nil, nil
	}
	return key[:end], key[end:]
}

func hasPrefix(key []byte, prefix string) bool {
	return len(key) >= len(prefix) && string(key[:len(prefix)]) == prefix
}

func isObject(key []byte) bool {
	return bytes.IndexByte(key, '/') > 0 && !slices.ContainsFunc(internalPaths, func(path string) bool { return hasPrefix(key, path) })
}

// findControlPlanes finds the prefixes that have objects of a built-in type. The etcd may hold the keys of other applications too.
func (c *Catalog) findControlPlanes(known []backupstrategy.ManifestControlPlane) error {
	stored := map[string]map[string]bool{}
	for e, err := range c.keys.Range(nil, nil) {
		if err != nil {
			return err
		}
		prefix, rest := split(e.Key)
		if !isObject(rest) {
			continue
		}
		if stored[string(prefix)] == nil {
			stored[string(prefix)] = map[string]bool{}
		}
		stored[string(prefix)][keyspace.PlaceOf(rest).Resource] = true
	}
	for _, prefix := range slices.Sorted(maps.Keys(stored)) {
		if !slices.ContainsFunc(slices.Collect(maps.Keys(stored[prefix])), resources.IsBuiltIn) {
			continue
		}
		p := ControlPlane{Prefix: prefix, keys: c.keys, resources: stored[prefix], definitions: map[string]*manifest.Definition{}}
		for _, k := range known {
			if "/"+k.DataStoreSchema+"/" == prefix {
				p.Name, p.HalfRestored = k.Namespace+"/"+k.Name, k.HalfRestored
			}
		}
		c.ControlPlanes = append(c.ControlPlanes, p)
	}
	return nil
}

// keysUnder yields the live keys that start with a path, in order and without the control plane's prefix.
func (p ControlPlane) keysUnder(path string) iter.Seq2[keyspace.Entry, error] {
	return func(yield func(keyspace.Entry, error) bool) {
		for e, err := range p.keys.Range([]byte(p.Prefix+path), nil) {
			if err != nil {
				yield(e, err)
				return
			}
			if !hasPrefix(e.Key, p.Prefix+path) {
				return
			}
			if e.Key = e.Key[len(p.Prefix):]; !yield(e, nil) {
				return
			}
		}
	}
}

// Objects yields the objects that a resolved query selects, in the order of their keys. The keys have no prefix; see RefOf.
func (p ControlPlane) Objects(ctx context.Context, q Query) iter.Seq2[keyspace.Entry, error] {
	return func(yield func(keyspace.Entry, error) bool) {
		for e, err := range p.keysUnder("") {
			if err = cmp.Or(err, ctx.Err()); err != nil {
				yield(e, err)
				return
			}
			if isObject(e.Key) && q.matches(e.Key) && !yield(e, nil) {
				return
			}
		}
	}
}

// Decode decodes an entry of Objects, and returns the CRD of its type, or nil if there is none.
func (p ControlPlane) Decode(e keyspace.Entry) (*manifest.Object, *manifest.Definition, error) {
	value, err := e.Value()
	if err != nil {
		return nil, nil, err
	}
	o, err := manifest.Decode(value)
	if err != nil {
		return nil, nil, err
	}
	d, err := p.definition(keyspace.PlaceOf(e.Key).Resource)
	return o, d, err
}

func (p ControlPlane) definition(resource string) (*manifest.Definition, error) {
	if d, cached := p.definitions[resource]; cached || resources.IsBuiltIn(resource) {
		return d, nil
	}
	p.definitions[resource] = nil
	for e, err := range p.keysUnder(resources.DefinitionsPath + resource) {
		if err != nil || string(e.Key) != resources.DefinitionsPath+resource {
			return nil, err
		}
		value, err := e.Value()
		p.definitions[resource] = manifest.DefinitionOf(value)
		return p.definitions[resource], err
	}
	return nil, nil
}
