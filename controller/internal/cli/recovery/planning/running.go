package planning

import (
	"context"
	"fmt"
	"slices"
	"time"

	corev1 "k8s.io/api/core/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy"
	kamajiv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/kamaji/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/importer"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/lineage"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/tenancy"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/command"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/recovery/state"
)

// findOnAncestors plans for the control planes that the selected namespace has lost on its ancestors' etcds. own are
// the namespace's own snapshots. Each of those control planes returns alone, because each was deleted at its own time.
func (p *Planner) findOnAncestors(ctx context.Context, own []*importer.Item) ([]*EtcdPlan, error) {
	snapshots, err := p.listAncestors(ctx, len(own) > 0)
	if err != nil || len(snapshots) == 0 {
		return nil, err
	}
	running, err := p.allControlPlanes()
	if err != nil {
		return nil, err
	}

	byEtcd := map[client.ObjectKey]*EtcdPlan{}
	ofChild := func(name client.ObjectKey) bool { return name.Namespace == p.Inventory.Namespace }
	for _, lost := range findLost(snapshots, ofChild, running) {
		record := &state.Record{Listed: lost.listed, ListedAt: lost.last.TakenAt}
		record.Deleted = &state.Deleted{WithTenant: lost.withTenant, Intended: !lost.withTenant}
		if len(own) > 0 && !p.mayBelongToTenant(record, lost, own, running) {
			continue
		}

		if p.wishes().Excludes(record.Name()) && p.recorded[record.Name()] == nil {
			// The result names it, even if nothing else of its etcd is recovered.
			p.recorded[record.Name()] = lost.last
		}
		etcd := etcdOf(lost.last)
		if byEtcd[etcd] == nil {
			ofOtherEtcd := func(snapshot *importer.Item) bool { return etcdOf(snapshot) != etcd }
			ofEtcd := slices.DeleteFunc(slices.Clone(snapshots), ofOtherEtcd)
			byEtcd[etcd] = &EtcdPlan{Name: etcd, onlyDeleted: true, child: p.Inventory.Namespace, newest: ofEtcd}
		}
		byEtcd[etcd].Records = append(byEtcd[etcd].Records, record)
	}

	return slices.DeleteFunc(sortedByName(byEtcd), func(t *EtcdPlan) bool {
		return !slices.ContainsFunc(t.Records, p.mayReturn)
	}), nil
}

// findOnOwnEtcd lets an etcd keep running if the user asks for control planes that were deleted from it, and has not
// allowed replacing it. Otherwise it advises to ask for those that were deleted last.
func (p *Planner) findOnOwnEtcd(ctx context.Context, t *EtcdPlan) error {
	wishes := p.wishes()
	runs := t.Cluster != nil && !t.earlier.running()
	mayReplace := t.MayOverwrite && !t.earlier.exists()
	wantsWholeEtcd := mayReplace || p.ChoiceFor(t.Name).Current
	wouldAsk := !t.earlier.exists() && t.hasProtectedData()
	mayConcern := len(wishes.Include) > 0 || wouldAsk
	mayKeepRunning := runs && !wantsWholeEtcd
	if t.onlyDeleted || !mayKeepRunning || !mayConcern {
		return nil
	}
	running, err := p.allControlPlanes()
	if err != nil {
		return err
	}
	snapshots, err := p.stateReader().ListEtcd(ctx, t.Name)
	if err != nil {
		return nil //nolint:nilerr // readSource lists them again, and has a remedy
	}

	var records []*state.Record
	for _, lost := range findLost(snapshots, wishes.Includes, running) {
		if !t.continues(lost.last, running) {
			return nil
		}
		record := &state.Record{Listed: lost.listed, ListedAt: lost.last.TakenAt, Deleted: &state.Deleted{}}
		records = append(records, record)
	}
	if len(records) > 0 {
		t.onlyDeleted = true
		t.newest = snapshots
		t.Records = records
		return nil
	}

	isMissing := func(name client.ObjectKey) bool { return !hasName(running, name) && !wishes.Excludes(name) }
	for _, lost := range findLost(snapshots, isMissing, running) {
		if name := state.NameOf(lost.listed); lost.withTenant && t.continues(lost.last, running) {
			t.Warnf("to bring back only %s and keep the etcd running, use --%s=%[1]s", name, includeControlPlanes)
			t.Answers.addFlag(name, BringBack, includeControlPlanes, name.String())
			t.mayKeepRunning = true
		}
	}
	return nil
}

// continues reports whether the running etcd is the one of a snapshot, and not a standby's or an empty replacement.
func (t *EtcdPlan) continues(snapshot *importer.Item, running []kamajiv1alpha1.TenantControlPlane) bool {
	sameLineage := snapshot.Lineage == lineage.OfCluster(t.Cluster)
	if !sameLineage && lineage.LostData(t.Cluster) {
		return false
	}
	if uid := snapshot.State().ClusterUID; uid != "" && uid == string(t.Cluster.GetUID()) {
		return true
	}
	// A restore or a migration replaces the EtcdCluster, but keeps its lineage and its control planes.
	survives := func(cp backupstrategy.ManifestControlPlane) bool { return isRunning(cp, running) }
	return !t.earlier.exists() && sameLineage && slices.ContainsFunc(snapshot.ControlPlanes, survives)
}

func hasName(controlPlanes []kamajiv1alpha1.TenantControlPlane, name client.ObjectKey) bool {
	return slices.ContainsFunc(controlPlanes, func(live kamajiv1alpha1.TenantControlPlane) bool {
		return client.ObjectKeyFromObject(&live) == name
	})
}

// listAncestors returns the snapshots of the selected namespace's ancestors, oldest first.
func (p *Planner) listAncestors(ctx context.Context, hasOwnEtcd bool) ([]*importer.Item, error) {
	var snapshots []*importer.Item
	for _, ancestor := range tenancy.Ancestors(p.Inventory.Namespace) {
		ofAncestor, err := p.stateReader().ListNamespace(ctx, ancestor)
		switch {
		case err == nil:
			snapshots = append(snapshots, ofAncestor...)
		case !p.ReadsAllTenants():
			// The credentials may be limited to the selected namespace.
		case hasOwnEtcd:
			p.out.Notef("warning: the copies of namespace %s were not searched: %s\n", ancestor, command.Explain(err))
		default:
			return nil, p.Explain(err)
		}
	}
	slices.SortStableFunc(snapshots, func(a, b *importer.Item) int { return a.TakenAt.Compare(b.TakenAt) })
	return snapshots, nil
}

// mayReturn reports whether the flags leave it open that a child's control plane returns.
func (p *Planner) mayReturn(record *state.Record) bool {
	wishes := p.wishes()
	wanted := !record.Deleted.Intended || wishes.Includes(record.Name())
	return wanted && !wishes.Excludes(record.Name())
}

// mayBelongToTenant is for a namespace that has an etcd of its own. It reports whether a control plane on an ancestor's
// etcd may have lasted as long as that etcd. Only the user knows that, so it does not return unasked.
func (p *Planner) mayBelongToTenant(
	record *state.Record, lost lostControlPlane, own []*importer.Item, running []kamajiv1alpha1.TenantControlPlane,
) bool {
	record.Deleted.WithTenant = false
	if later := p.recorded[record.Name()]; later != nil && later.TakenAt.After(record.ListedAt) {
		return false
	}
	if p.wishes().Includes(record.Name()) {
		return true
	}
	goneEarlier := !lost.missingSince.IsZero() && !lost.missingSince.After(state.NewestTime(own))
	nameIsTaken := slices.ContainsFunc(running, func(live kamajiv1alpha1.TenantControlPlane) bool {
		return client.ObjectKeyFromObject(&live) == record.Name() && live.Spec.DataStore != lost.listed.DataStore
	})
	return lost.withTenant && !goneEarlier && !nameIsTaken
}

// lostControlPlane is a control plane that a snapshot lists, and that no longer exists.
type lostControlPlane struct {
	listed backupstrategy.ManifestControlPlane
	// last is the last good snapshot that lists it, and missingSince the time of its etcd's next one, or zero.
	last         *importer.Item
	missingSince time.Time
	// withTenant means that it is in the last snapshot that has any of the lost control planes.
	withTenant bool
}

// findLost returns the lost ones among some control planes. snapshots are sorted oldest first.
func findLost(
	snapshots []*importer.Item, selects func(client.ObjectKey) bool, running []kamajiv1alpha1.TenantControlPlane,
) []lostControlPlane {
	var lost []lostControlPlane
	var lastSeen time.Time
	nextOfEtcd := map[client.ObjectKey]time.Time{}
	// runningSince has the first snapshot that lists each running control plane.
	runningSince := map[client.ObjectKey]*importer.Item{}
	for _, snapshot := range slices.Backward(snapshots) {
		for _, cp := range snapshot.ControlPlanes {
			name := state.NameOf(cp)
			isKnown := func(other lostControlPlane) bool { return state.NameOf(other.listed) == name }
			if !selects(name) || slices.ContainsFunc(lost, isKnown) {
				continue
			}
			if isRunning(cp, running) {
				if !cp.HalfRestored {
					runningSince[name] = snapshot
				}
				continue
			}
			if cp.Deleting || !snapshot.Usable() {
				continue
			}

			withTenant := !snapshot.TakenAt.Before(lastSeen)
			if later := runningSince[name]; later != nil {
				// A recovery changes the UID too.
				returnedWithEtcd := later.State().ClusterUID != snapshot.State().ClusterUID
				if returnedWithEtcd || !withTenant {
					continue
				}
			}
			lost = append(lost, lostControlPlane{
				listed:       cp,
				last:         snapshot,
				missingSince: nextOfEtcd[etcdOf(snapshot)],
				withTenant:   withTenant,
			})
			lastSeen = state.Later(lastSeen, snapshot.TakenAt)
		}
		if snapshot.Usable() {
			nextOfEtcd[etcdOf(snapshot)] = snapshot.TakenAt
		}
	}
	return lost
}

func isRunning(cp backupstrategy.ManifestControlPlane, running []kamajiv1alpha1.TenantControlPlane) bool {
	return slices.ContainsFunc(running, func(live kamajiv1alpha1.TenantControlPlane) bool {
		return string(live.UID) == cp.UID && live.DeletionTimestamp.IsZero()
	})
}

// readDeleted returns the states of the control planes that return to a running etcd.
func (p *Planner) readDeleted(ctx context.Context, t *EtcdPlan, request state.Request) (state.State, error) {
	if t.Cluster == nil || t.earlier.running() {
		return state.State{}, fmt.Errorf("it has control planes of namespace %s, but is not running: "+
			"recover it first, with -n %s", t.child, t.Name.Namespace)
	}

	for _, record := range t.Records {
		namespace := &corev1.Namespace{}
		if _, err := p.GetIfExists(ctx, client.ObjectKey{Name: record.Listed.Namespace}, namespace); err != nil {
			return state.State{}, err
		}
		if !namespace.DeletionTimestamp.IsZero() {
			return state.State{}, fmt.Errorf("namespace %s is being deleted: wait until it is gone", namespace.Name)
		}
	}
	return p.stateReader().ReadDeleted(ctx, request, t.newest, t.Records)
}

// narrowToControlPlanes keeps only the namespaces of the control planes that return to a running etcd, and not that
// etcd's own Plans. Ancestors return if they are missing, and are not changed.
func (t *EtcdPlan) narrowToControlPlanes() {
	if t.Action != KeepRunning {
		return
	}
	var own []string
	needed := []string{t.Name.Namespace}
	for _, cp := range t.ControlPlanes {
		own = append(own, cp.Name.Namespace)
		needed = slices.Concat(needed, own, tenancy.Ancestors(cp.Name.Namespace))
	}
	t.Namespaces = slices.DeleteFunc(t.Namespaces, func(n *NamespacePlan) bool { return !slices.Contains(needed, n.Name) })
	for _, n := range t.Namespaces {
		n.UsesEtcd = n.UsesEtcd && slices.Contains(own, n.Name)
		n.Plans = slices.DeleteFunc(slices.Clone(n.Plans), func(plan tenancy.Plan) bool {
			isCovered := func(cp *ControlPlane) bool { return plan.Covers(cp.Name.Name) }
			return !n.UsesEtcd || !slices.ContainsFunc(t.ControlPlanes, isCovered)
		})
	}
}
