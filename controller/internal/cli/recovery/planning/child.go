package planning

import (
	"context"
	"fmt"
	"slices"
	"time"

	corev1 "k8s.io/api/core/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy"
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	kamajiv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/kamaji/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/importer"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/tenancy"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/command"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/kinds"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/recovery/state"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/platform/kamaji"
)

// findOnAncestors plans for the control planes that the selected namespace has lost on its ancestors' etcds. own are
// the namespace's own snapshots. Each of those control planes returns alone, because each was deleted at its own time.
func (p *Planner) findOnAncestors(ctx context.Context, own []*importer.Item) ([]*EtcdPlan, error) {
	snapshots, err := p.listAncestors(ctx, len(own) > 0)
	if err != nil || len(snapshots) == 0 {
		return nil, err
	}
	finder := &kamaji.Finder{Reader: p.Reader}
	running, err := finder.AllControlPlanes(ctx)
	if err != nil {
		return nil, err
	}

	byEtcd := map[client.ObjectKey]*EtcdPlan{}
	for _, lost := range findLost(snapshots, p.Inventory.Namespace, running) {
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
			byEtcd[etcd] = &EtcdPlan{Name: etcd, Child: p.Inventory.Namespace, newest: ofEtcd}
		}
		byEtcd[etcd].Records = append(byEtcd[etcd].Records, record)
	}

	return slices.DeleteFunc(sortedByName(byEtcd), func(t *EtcdPlan) bool {
		return !slices.ContainsFunc(t.Records, p.mayReturn)
	}), nil
}

// listAncestors returns the snapshots of the selected namespace's ancestors, oldest first.
func (p *Planner) listAncestors(ctx context.Context, hasOwnEtcd bool) ([]*importer.Item, error) {
	var snapshots []*importer.Item
	for _, ancestor := range tenancy.Ancestors(p.Inventory.Namespace) {
		ofAncestor, err := p.stateReader().ListNamespace(ctx, ancestor)
		switch {
		case err == nil:
			snapshots = append(snapshots, ofAncestor...)
		case !p.FromMirror():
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
		return client.ObjectKeyFromObject(&live) == record.Name()
	})
	return lost.withTenant && !goneEarlier && !nameIsTaken
}

// lostControlPlane is a control plane that a snapshot lists, and that no longer exists.
type lostControlPlane struct {
	listed backupstrategy.ManifestControlPlane
	// last is the last good snapshot that lists it, and missingSince the time of its etcd's next one, or zero.
	last         *importer.Item
	missingSince time.Time
	// withTenant means that it is in the last snapshot that has any lost control plane of its namespace.
	withTenant bool
}

// findLost returns the lost control planes of a namespace. snapshots are sorted oldest first.
func findLost(
	snapshots []*importer.Item, namespace string, running []kamajiv1alpha1.TenantControlPlane,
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
			if cp.Namespace != namespace || slices.ContainsFunc(lost, isKnown) {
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

// readChildState returns the states of a child's control planes.
func (p *Planner) readChildState(ctx context.Context, t *EtcdPlan, request state.Request) (state.State, error) {
	if t.Cluster == nil || t.RestoreRunning() {
		return state.State{}, fmt.Errorf("it has control planes of namespace %s, but is not running: "+
			"recover it first, with -n %s", t.Child, t.Name.Namespace)
	}
	// An earlier recovery of the whole etcd has nothing to do with this one.
	t.Job = nil
	t.Restored = false

	child := &corev1.Namespace{}
	if _, err := p.GetIfExists(ctx, client.ObjectKey{Name: t.Child}, child); err != nil {
		return state.State{}, err
	}
	if !child.DeletionTimestamp.IsZero() {
		return state.State{}, fmt.Errorf("namespace %s is being deleted: wait until it is gone", child.Name)
	}

	for _, record := range t.Records {
		var err error
		if record.Deleted.Choice, err = p.choiceForChild(ctx, t, record.Name(), request.Choice); err != nil {
			return state.State{}, err
		}
	}
	return p.stateReader().ReadForChild(ctx, request, t.newest, t.Records)
}

// choiceForChild returns the state that the flags name. Without one, it keeps what the last run has chosen for the
// existing control plane.
func (p *Planner) choiceForChild(
	ctx context.Context, t *EtcdPlan, name client.ObjectKey, flags state.Choice,
) (state.Choice, error) {
	if flags.To != "" || flags.Backup != "" {
		return flags, nil
	}
	live := kamaji.WholeControlPlane()
	exists, err := p.GetIfExists(ctx, name, live)
	if err != nil || !exists {
		return flags, err
	}
	jobs := &backupsv1alpha1.RestoreJobList{}
	if err := p.Reader.List(ctx, jobs, client.InNamespace(t.Name.Namespace)); err != nil {
		return flags, fmt.Errorf("list RestoreJobs: %w", err)
	}

	own := slices.DeleteFunc(jobs.Items, func(job backupsv1alpha1.RestoreJob) bool {
		progress := kinds.StateOf(&job)
		failed := progress.Ended && !DataRestored(progress)
		return failed || state.NoteOf(&job).Child.UID != live.GetUID()
	})
	if len(own) == 0 {
		return flags, nil
	}
	last := slices.MaxFunc(own, func(a, b backupsv1alpha1.RestoreJob) int {
		return a.CreationTimestamp.Compare(b.CreationTimestamp.Time)
	})
	return state.NoteOf(&last).Child.Choice()
}

// narrowToChild keeps only a deleted child's namespace. Its ancestors return if they are missing, and are not changed.
func (t *EtcdPlan) narrowToChild() {
	if !t.OnlyChild() {
		return
	}
	t.Namespaces = slices.DeleteFunc(t.Namespaces, func(n *NamespacePlan) bool {
		return n.Name != t.Child && !slices.Contains(tenancy.Ancestors(t.Child), n.Name)
	})
	for _, n := range t.Namespaces {
		if n.Name != t.Child {
			n.UsesEtcd = false
			n.Plans = nil
		}
	}
}
