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

// findDeletedChild plans for a namespace that has no snapshots, because it used an ancestor's etcd. Each of its control
// planes is recovered on its own, because each was deleted at its own time.
func (p *Planner) findDeletedChild(ctx context.Context) ([]*Tenant, error) {
	if !p.Full {
		return nil, p.errNothingToRecover(ctx)
	}
	child := p.Inventory.Namespace
	var snapshots []*importer.Item
	for _, ancestor := range tenancy.Ancestors(child) {
		ofAncestor, err := p.stateReader().ListNamespace(ctx, ancestor)
		if err != nil {
			return nil, p.Explain(err)
		}
		snapshots = append(snapshots, ofAncestor...)
	}
	slices.SortStableFunc(snapshots, func(a, b *importer.Item) int { return a.TakenAt.Compare(b.TakenAt) })

	finder := &kamaji.Finder{Reader: p.Reader}
	running, err := finder.AllControlPlanes(ctx)
	if err != nil {
		return nil, err
	}

	var tenants []*Tenant
	var lastSeen time.Time
	// runningSince has the first snapshot that lists each running control plane.
	runningSince := map[client.ObjectKey]*importer.Item{}
	for _, snapshot := range slices.Backward(snapshots) {
		for _, cp := range snapshot.ControlPlanes {
			if !cp.HalfRestored && isRunning(cp, running) {
				runningSince[state.NameOf(cp)] = snapshot
			}
		}
		for _, cp := range deletedIn(snapshot, child, running) {
			name := state.NameOf(cp)
			if p.recorded[name] != nil {
				continue
			}

			// A control plane that was gone in the tenant's last intact snapshot was deleted before the tenant.
			withTenant := !snapshot.TakenAt.Before(lastSeen)
			if later := runningSince[name]; later != nil {
				// A recovery changes the UID too.
				returnedWithEtcd := later.State().ClusterUID != snapshot.State().ClusterUID
				if returnedWithEtcd || !withTenant {
					continue
				}
			}
			p.recorded[name] = snapshot
			if withTenant || p.includesControlPlane(&ControlPlane{Name: name}) {
				tenants = append(tenants, &Tenant{Name: etcdOf(snapshot), newest: snapshots, Deleted: &cp})
			}
			lastSeen = state.Later(lastSeen, snapshot.TakenAt)
		}
	}
	if len(tenants) == 0 {
		return nil, command.Errorf(command.ExitNotFound, "%s has no snapshot to recover, and no deleted control plane "+
			"on an ancestor's etcd. Check the namespace; '%s import --dry-run' lists what is there",
			p.DescribeSource(), command.Name)
	}
	return tenants, nil
}

// deletedIn returns the control planes of a namespace that were in use at a snapshot, and no longer exist.
func deletedIn(
	snapshot *importer.Item, namespace string, running []kamajiv1alpha1.TenantControlPlane,
) []backupstrategy.ManifestControlPlane {
	var deleted []backupstrategy.ManifestControlPlane
	for _, cp := range snapshot.ControlPlanes {
		if cp.Namespace != namespace || cp.Deleting || !snapshot.Usable() {
			continue
		}
		if !isRunning(cp, running) {
			deleted = append(deleted, cp)
		}
	}
	return deleted
}

func isRunning(cp backupstrategy.ManifestControlPlane, running []kamajiv1alpha1.TenantControlPlane) bool {
	return slices.ContainsFunc(running, func(live kamajiv1alpha1.TenantControlPlane) bool {
		return string(live.UID) == cp.UID && live.DeletionTimestamp.IsZero()
	})
}

// readDeletedState returns the last state of a child's control plane.
func (p *Planner) readDeletedState(ctx context.Context, t *Tenant, request state.Request) (state.State, error) {
	if t.Cluster == nil || t.RestoreRunning() {
		return state.State{}, fmt.Errorf("its etcd is not running: recover it first, with -n %s", t.Name.Namespace)
	}
	// An earlier recovery of the whole etcd has nothing to do with this one.
	t.Job = nil
	t.Restored = false

	child := &corev1.Namespace{}
	if _, err := p.GetIfExists(ctx, client.ObjectKey{Name: t.Deleted.Namespace}, child); err != nil {
		return state.State{}, err
	}
	if !child.DeletionTimestamp.IsZero() {
		return state.State{}, fmt.Errorf("namespace %s is being deleted: wait until it is gone", child.Name)
	}

	// An import changes its snapshot, which the other control planes may use too.
	var snapshots []*importer.Item
	for _, snapshot := range t.newest {
		if etcdOf(snapshot) == t.Name {
			snapshots = append(snapshots, new(*snapshot))
		}
	}
	request.Scoped = len(p.Choices) > 0
	if request.To == "" && request.Backup == "" {
		var err error
		if request.Choice, err = p.earlierChoice(ctx, t, request.Choice); err != nil {
			return state.State{}, err
		}
	}
	return p.stateReader().ChooseDeleted(ctx, request, snapshots, *t.Deleted)
}

// earlierChoice returns the state that the last run has chosen for a child's existing control plane, or else fallback.
func (p *Planner) earlierChoice(ctx context.Context, t *Tenant, fallback state.Choice) (state.Choice, error) {
	live := kamaji.WholeControlPlane()
	exists, err := p.GetIfExists(ctx, t.Subject(), live)
	if err != nil || !exists {
		return fallback, err
	}
	jobs := &backupsv1alpha1.RestoreJobList{}
	if err := p.Reader.List(ctx, jobs, client.InNamespace(t.Name.Namespace)); err != nil {
		return fallback, fmt.Errorf("list RestoreJobs: %w", err)
	}

	own := slices.DeleteFunc(jobs.Items, func(job backupsv1alpha1.RestoreJob) bool {
		progress := kinds.StateOf(&job)
		failed := progress.Ended && !DataRestored(progress)
		return failed || state.NoteOf(&job).Child.UID != live.GetUID()
	})
	if len(own) == 0 {
		return fallback, nil
	}
	last := slices.MaxFunc(own, func(a, b backupsv1alpha1.RestoreJob) int {
		return a.CreationTimestamp.Compare(b.CreationTimestamp.Time)
	})
	return state.NoteOf(&last).Child.Choice()
}

// Subject names what is recovered: the etcd, or only the control plane of a deleted child.
func (t *Tenant) Subject() client.ObjectKey {
	if t.Deleted != nil {
		return state.NameOf(*t.Deleted)
	}
	return t.Name
}

// narrowToChild keeps only a deleted child's namespace. Its ancestors return if they are missing, and are not changed.
func (t *Tenant) narrowToChild() {
	if t.Deleted == nil {
		return
	}
	child := t.Deleted.Namespace
	t.Namespaces = slices.DeleteFunc(t.Namespaces, func(n *NamespacePlan) bool {
		return n.Name != child && !slices.Contains(tenancy.Ancestors(child), n.Name)
	})
	for _, n := range t.Namespaces {
		if n.Name != child {
			n.UsesEtcd = false
			n.Plans = nil
		}
	}
}
