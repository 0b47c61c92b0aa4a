// Package catalog finds Kubernetes objects in a snapshot, by control plane, resource, namespace and name. It reads the
// snapshot once, and keeps only the keys that a query can need.
//
// Several control planes can share an etcd. Each keeps its keys below a prefix of its own, such as "/registry/".
package catalog

import (
	"bytes"
	"context"
	"errors"
	"iter"
	"maps"
	"os"
	"slices"
	"strings"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy"
	"github.com/cozy-etcd/cozy-etcd/backupstrategy/artifact/keyspace"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/objects/manifest"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/resources"
)

// defaultNamespaceKey is kept for every query, so that a control plane is found even if the query selects none of its
// objects. Every API server creates this Namespace, and refuses to delete it.
const defaultNamespaceKey = "namespaces/default"

// apiServicesPath holds an APIService named VERSION.GROUP for each version of a group that the API server serves.
const apiServicesPath = "apiregistration.k8s.io/apiservices/"

// internalPaths hold the internal state of API servers. No API serves these keys, so they do not count as objects.
var internalPaths = []string{"ranges/", "masterleases/", "peerserverleases/"}

// Catalog has the live keys of a snapshot that one query needs.
type Catalog struct {
	// ControlPlanes are sorted by prefix.
	ControlPlanes []ControlPlane

	keys *keyspace.Snapshot
}

// Open reads a snapshot file, which must stay open until Close. A snapshot does not contain the names of its control
// planes, so Open takes them from known.
func Open(ctx context.Context, file *os.File, q Query, known backupstrategy.ControlPlanes) (*Catalog, error) {
	keys, err := keyspace.Read(ctx, file, keyspace.Options{SpillDir: os.TempDir(), Keep: q.needsKey})
	if err != nil {
		return nil, err
	}

	c := &Catalog{keys: keys}
	if err := c.findControlPlanes(known); err != nil {
		return nil, errors.Join(err, c.Close())
	}
	return c, nil
}

// needsKey reports whether a catalog for the query must keep a key of etcd. It keeps all CRDs, because they are needed
// to resolve and print custom types. It also keeps the APIServices, which show the served versions of built-in types.
func (q Query) needsKey(key []byte) bool {
	prefix, rest := splitKey(key)
	if prefix == nil {
		return false
	}
	if q.matches(rest) {
		return true
	}
	describesTypes := hasPrefix(rest, resources.DefinitionsPath) || hasPrefix(rest, apiServicesPath)
	return describesTypes || string(rest) == defaultNamespaceKey
}

// Close removes the catalog's temporary files.
func (c *Catalog) Close() error { return c.keys.Close() }

// splitKey divides a key after its first segment, as in "/registry/" and "pods/a/b". The prefix is nil for a key of
// another shape.
func splitKey(key []byte) (prefix, rest []byte) {
	if len(key) == 0 || key[0] != '/' {
		return nil, nil
	}
	segmentLength := bytes.IndexByte(key[1:], '/')
	if segmentLength < 0 {
		return nil, nil
	}
	// The prefix is the segment with a slash on both sides.
	end := segmentLength + len("//")
	return key[:end], key[end:]
}

// hasPrefix is bytes.HasPrefix for a prefix that is a string.
func hasPrefix(key []byte, prefix string) bool {
	return len(key) >= len(prefix) && string(key[:len(prefix)]) == prefix
}

// isObject reports whether a key, without its control plane's prefix, can be that of a Kubernetes object.
func isObject(key []byte) bool {
	hasResource := bytes.IndexByte(key, '/') > 0
	if !hasResource {
		return false
	}
	for _, path := range internalPaths {
		if hasPrefix(key, path) {
			return false
		}
	}
	return true
}

// findControlPlanes sets c.ControlPlanes. The etcd may also hold the keys of other applications, so a prefix counts
// only if it has objects of a built-in type.
func (c *Catalog) findControlPlanes(known backupstrategy.ControlPlanes) error {
	resourcesByPrefix, err := c.resourcesByPrefix()
	if err != nil {
		return err
	}

	for _, prefix := range slices.Sorted(maps.Keys(resourcesByPrefix)) {
		if !hasBuiltInResource(resourcesByPrefix[prefix]) {
			continue
		}
		controlPlane := ControlPlane{
			Prefix:      prefix,
			keys:        c.keys,
			resources:   resourcesByPrefix[prefix],
			definitions: map[string]*manifest.Definition{},
		}
		for _, listed := range known {
			if listed.Prefix() == prefix {
				controlPlane.Name = listed.QualifiedName()
				controlPlane.HalfRestored = listed.HalfRestored
			}
		}
		c.ControlPlanes = append(c.ControlPlanes, controlPlane)
	}
	return nil
}

// resourcesByPrefix returns, for each prefix, the set of resources that have objects among the kept keys.
func (c *Catalog) resourcesByPrefix() (map[string]map[string]bool, error) {
	byPrefix := map[string]map[string]bool{}
	for entry, err := range c.keys.Range(nil, nil) {
		if err != nil {
			return nil, err
		}
		prefix, rest := splitKey(entry.Key)
		if !isObject(rest) {
			continue
		}
		if byPrefix[string(prefix)] == nil {
			byPrefix[string(prefix)] = map[string]bool{}
		}
		byPrefix[string(prefix)][keyspace.PlaceOf(rest).Resource] = true
	}
	return byPrefix, nil
}

func hasBuiltInResource(set map[string]bool) bool {
	for resource := range set {
		if resources.IsBuiltIn(resource) {
			return true
		}
	}
	return false
}

// keysUnder yields the live keys that start with a path, in order and without the control plane's prefix.
func (p ControlPlane) keysUnder(path string) iter.Seq2[keyspace.Entry, error] {
	return func(yield func(keyspace.Entry, error) bool) {
		start := p.Prefix + path
		for entry, err := range p.keys.Range([]byte(start), nil) {
			if err != nil {
				yield(entry, err)
				return
			}
			if !hasPrefix(entry.Key, start) {
				return
			}
			entry.Key = entry.Key[len(p.Prefix):]
			if !yield(entry, nil) {
				return
			}
		}
	}
}

// Objects yields the objects that a resolved query selects, in the order of their keys. The keys lack the control
// plane's prefix, as RefOf expects.
func (p ControlPlane) Objects(ctx context.Context, q Query) iter.Seq2[keyspace.Entry, error] {
	return func(yield func(keyspace.Entry, error) bool) {
		// The empty path yields all keys of the control plane.
		for entry, err := range p.keysUnder("") {
			if err == nil {
				err = ctx.Err()
			}
			if err != nil {
				yield(entry, err)
				return
			}

			selected := isObject(entry.Key) && q.matches(entry.Key)
			if selected && !yield(entry, nil) {
				return
			}
		}
	}
}

// Decode decodes an entry of Objects. It also returns the CRD of the object's type, or nil if there is none.
func (p ControlPlane) Decode(entry keyspace.Entry) (*manifest.Object, *manifest.Definition, error) {
	value, err := entry.Value()
	if err != nil {
		return nil, nil, err
	}
	object, err := manifest.Decode(value)
	if err != nil {
		return nil, nil, err
	}
	definition, err := p.definitionOf(keyspace.PlaceOf(entry.Key).Resource)
	return object, definition, err
}

// ServedVersions returns the versions in which the API server served a group.
func (p ControlPlane) ServedVersions(group string) ([]string, error) {
	var versions []string
	for entry, err := range p.keysUnder(apiServicesPath) {
		if err != nil {
			return nil, err
		}
		version, servedGroup, _ := strings.Cut(string(entry.Key[len(apiServicesPath):]), ".")
		if servedGroup == group {
			versions = append(versions, version)
		}
	}
	return versions, nil
}

// definitionOf returns the CRD of a resource, or nil if there is none. It reads each CRD only once. After a failed
// read, later calls return nil without an error.
func (p ControlPlane) definitionOf(resource string) (*manifest.Definition, error) {
	if definition, cached := p.definitions[resource]; cached {
		return definition, nil
	}
	if resources.IsBuiltIn(resource) {
		return nil, nil
	}

	definition, err := p.readDefinition(resource)
	p.definitions[resource] = definition
	return definition, err
}

func (p ControlPlane) readDefinition(resource string) (*manifest.Definition, error) {
	key := resources.DefinitionsPath + resource
	// If the key exists, it is the first of all keys that start with it.
	for entry, err := range p.keysUnder(key) {
		if err != nil {
			return nil, err
		}
		if string(entry.Key) != key {
			return nil, nil
		}
		value, err := entry.Value()
		return manifest.DefinitionOf(value), err
	}
	return nil, nil
}
