package planning

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"strings"

	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/importer"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/lineage"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/command"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/recovery/state"
)

// findEtcds returns the etcds of the selected namespaces, and the ancestors' on which those have lost control planes.
func (p *Planner) findEtcds(ctx context.Context, snapshots []*importer.Item) ([]*EtcdPlan, error) {
	etcds := p.groupByEtcd(snapshots)
	ofAncestors, err := p.findOnAncestors(ctx, snapshots)
	if err != nil {
		return nil, err
	}
	etcds = append(etcds, ofAncestors...)
	if len(etcds) == 0 {
		mayExcludeAll := !p.AllNamespaces || len(p.ExcludedControlPlanes) > 0
		if mayExcludeAll && len(p.recorded) > 0 {
			return nil, nil
		}
		return nil, command.Errorf(command.ExitNotFound, "%s has no snapshot to recover, and no deleted control plane "+
			"on an ancestor's etcd. Check the namespace and the destination; '%s import --dry-run' lists what is there",
			p.DescribeSource(), command.Name)
	}
	return etcds, cmp.Or(p.checkLineages(snapshots), p.checkEtcdNames(etcds))
}

// checkEtcdNames refuses a mistyped etcd in a flag, which would otherwise be ignored.
func (p *Planner) checkEtcdNames(etcds []*EtcdPlan) error {
	for _, value := range slices.Concat(slices.Sorted(maps.Keys(p.Choices)), p.overwriteEtcds) {
		name, _, _ := strings.Cut(value, "=")
		namespace, etcd, _ := strings.Cut(name, "/")
		known := slices.ContainsFunc(etcds, func(t *EtcdPlan) bool { return t.Name.String() == name })
		_, isChoice := p.Choices[name]
		ofControlPlane := isChoice && strings.Contains(name, ":")
		if !known && !ofControlPlane && !namesEtcd(p.Exclude, client.ObjectKey{Namespace: namespace, Name: etcd}) {
			return command.Errorf(command.ExitUsage, "--state or --overwrite-etcd names %q, "+
				"which is not among the etcds to recover: write NAMESPACE/NAME, as in %s", name, etcds[0].Name)
		}
	}
	return nil
}

// checkLineages refuses a mistyped ID in --lineage, which would otherwise select nothing and be ignored.
func (p *Planner) checkLineages(snapshots []*importer.Item) error {
	for _, input := range p.Lineages {
		if input == state.NewestLineage {
			continue
		}
		matches := func(snapshot *importer.Item) bool { return lineage.Matches(input, snapshot.Lineage) }
		if !slices.ContainsFunc(snapshots, matches) {
			return command.Errorf(command.ExitUsage, "--lineage %q matches no snapshot: "+
				"give at least the first eight characters of an ID that '%s import --dry-run' lists, or %s",
				input, command.Name, state.NewestLineage)
		}
	}
	return nil
}

// groupByEtcd returns a plan for each etcd that has snapshots and is not excluded, sorted by name.
func (p *Planner) groupByEtcd(snapshots []*importer.Item) []*EtcdPlan {
	byName := map[client.ObjectKey]*EtcdPlan{}
	for _, snapshot := range snapshots {
		if snapshot.Namespace == "" {
			p.out.Notef("warning: skipped %s: %s\n", snapshot.Key, snapshot.Problem)
			continue
		}
		ownName, isOwn := ownControlPlane(etcdOf(snapshot))
		excludesApplication := isOwn && len(snapshot.ControlPlanes) <= 1 && p.wishes().Excludes(ownName)
		if namesEtcd(p.Exclude, etcdOf(snapshot)) || excludesApplication {
			continue
		}

		name := etcdOf(snapshot)
		t := byName[name]
		if t == nil {
			t = &EtcdPlan{Name: name}
			t.MayOverwrite = p.Overwrite || slices.Contains(p.overwriteEtcds, name.String())
			byName[name] = t
		}
		t.newest = append(t.newest, snapshot)
	}
	return sortedByName(byName)
}

func sortedByName(byName map[client.ObjectKey]*EtcdPlan) []*EtcdPlan {
	return slices.SortedFunc(maps.Values(byName), func(a, b *EtcdPlan) int {
		return strings.Compare(a.Name.String(), b.Name.String())
	})
}
