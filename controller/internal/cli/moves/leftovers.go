package moves

import (
	"context"
	"slices"
	"strings"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/life"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/platform/kamaji"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/deps"
)

// Leftover is a prefix with the keys that a moved control plane has left behind, or that a restore has brought back
// without their control plane.
type Leftover struct {
	Prefix string `json:"prefix"`
	Keys   int64  `json:"keys"`
	// ControlPlane and RunsOn, which is its etcd, have the form NAMESPACE/NAME. RunsOn is empty if the control plane
	// does not exist.
	ControlPlane string `json:"controlPlane"`
	RunsOn       string `json:"runsOn,omitempty"`
}

// settledStates show that a move has succeeded. In any other state, the previous keys may be needed to move back.
var settledStates = []string{"Ready", "Sleeping", "WriteLimited"}

// Leftovers returns the prefixes in this etcd that belong to control planes which run on another. count counts the
// keys of prefixes in the running etcd. An administrator deletes what is listed, so in doubt a prefix is left out.
func (m *Map) Leftovers(ctx context.Context, count func(prefixes []string) ([]int64, error)) ([]Leftover, error) {
	planes, err := m.possiblyMovedAway(ctx)
	if err != nil || len(planes) == 0 {
		return nil, err
	}
	var prefixes []string
	for _, plane := range planes {
		prefixes = append(prefixes, kamaji.SchemaOf(plane).Prefix())
	}
	counts, err := count(prefixes)
	if err != nil {
		return nil, err
	}

	var leftovers []Leftover
	for i, plane := range planes {
		if counts[i] > 0 && m.usesOnlyOtherEtcds(ctx, plane) && m.isUnused(ctx, prefixes[i]) {
			leftovers = append(leftovers, Leftover{
				Prefix: prefixes[i], Keys: counts[i], ControlPlane: kamaji.QualifiedName(plane), RunsOn: m.etcdOf(plane).String(),
			})
		}
	}
	return leftovers, nil
}

// possiblyMovedAway returns the control planes on other etcds that own whatever this etcd has below their prefixes.
// The newest Backup that lists a schema names its owner.
func (m *Map) possiblyMovedAway(ctx context.Context) ([]*controlPlane, error) {
	elsewhere := map[backupstrategy.Schema][]*controlPlane{}
	for i := range m.all {
		plane := &m.all[i]
		etcd := m.etcdOf(plane)
		if etcd.Name != "" && etcd != m.here && slices.Contains(settledStates, plane.Status.Kubernetes.Version.Status) {
			elsewhere[kamaji.SchemaOf(plane)] = append(elsewhere[kamaji.SchemaOf(plane)], plane)
		}
	}
	if len(elsewhere) == 0 {
		return nil, nil
	}

	seen, err := m.sightings(ctx, m.here.Namespace, func(s sighting) bool {
		return s.etcd() == m.here && elsewhere[s.DataStoreSchema] != nil
	})
	if err != nil {
		return nil, err
	}
	newestFirst := make([]life.Identity, len(seen))
	for i, s := range seen {
		newestFirst[i] = life.OfEntry(s.ManifestControlPlane)
	}

	var owners []*controlPlane
	for schema, planes := range elsewhere {
		for _, plane := range planes {
			if life.Of(plane).Owns(life.OwnerOf(schema, newestFirst, "")) {
				owners = append(owners, plane)
			}
		}
	}
	slices.SortFunc(owners, func(a, b *controlPlane) int {
		return strings.Compare(kamaji.SchemaOf(a).Prefix(), kamaji.SchemaOf(b).Prefix())
	})
	return owners, nil
}

// usesOnlyOtherEtcds reports whether no DataStore of a control plane can lead to this etcd, including its overrides.
func (m *Map) usesOnlyOtherEtcds(ctx context.Context, plane *controlPlane) bool {
	return !slices.ContainsFunc(kamaji.DataStoresUsedBy(plane), func(store string) bool {
		return !m.isAnotherEtcd(ctx, m.etcdOfStore(store))
	})
}

// isUnused reports whether no control plane can have its keys below a prefix of this etcd.
func (m *Map) isUnused(ctx context.Context, prefix string) bool {
	overlaps := func(other string) bool {
		areNested := strings.HasPrefix(prefix, other) || strings.HasPrefix(other, prefix)
		return other != "" && areNested
	}
	for i := range m.all {
		if plane := &m.all[i]; overlaps(kamaji.SchemaOf(plane).Prefix()) && !m.usesOnlyOtherEtcds(ctx, plane) {
			return false
		}
	}

	// The arguments of an API server can override its schema.
	finder := kamaji.Finder{Reader: deps.Uncached{Reader: m.reader}}
	for i := range m.Users {
		user := &m.Users[i]
		if running, err := finder.RunningPrefix(ctx, user); err != nil || overlaps(running) || overlaps(kamaji.SchemaOf(user).Prefix()) {
			return false
		}
	}
	return true
}
