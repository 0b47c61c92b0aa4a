package moves

import (
	"context"
	"slices"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/platform/kamaji"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/clusterspec"
)

// Unowned returns the prefixes that a Replace has brought back without their control planes, for as long as they have keys
// and no control plane has taken them. cluster is this etcd's, and count is as for Leftovers.
func (m *Map) Unowned(
	ctx context.Context, cluster *unstructured.Unstructured, count func(prefixes []string) ([]int64, error),
) ([]Leftover, error) {
	var found []Leftover
	var prefixes []string
	for _, restore := range clusterspec.History(cluster) {
		for _, unowned := range restore.Unowned {
			if !m.hasSchema(backupstrategy.SchemaOfPrefix(unowned.Prefix)) && m.isUnused(ctx, unowned.Prefix) {
				found = append(found, Leftover{Prefix: unowned.Prefix, ControlPlane: unowned.Name})
				prefixes = append(prefixes, unowned.Prefix)
			}
		}
	}
	if len(found) == 0 {
		return nil, nil
	}

	counts, err := count(prefixes)
	if err != nil {
		return nil, err
	}
	for i := range found {
		found[i].Keys = counts[i]
	}
	return slices.DeleteFunc(found, func(leftover Leftover) bool { return leftover.Keys == 0 }), nil
}

// hasSchema reports whether a control plane on any etcd has a schema. Leftovers judges the prefix then.
func (m *Map) hasSchema(schema backupstrategy.Schema) bool {
	return slices.ContainsFunc(m.all, func(plane controlPlane) bool { return kamaji.SchemaOf(&plane) == schema })
}
