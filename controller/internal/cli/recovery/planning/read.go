package planning

import (
	"context"
	"slices"
	"sync"
	"time"

	"k8s.io/client-go/util/workqueue"

	kamajiv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/kamaji/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/recovery/install"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/recovery/state"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/platform/kamaji"
)

// plannedAtOnce is the number of etcds that are examined in parallel.
const plannedAtOnce = 8

// findings are all that has been read for a plan.
type findings struct {
	etcds []*EtcdPlan
	// newestSnapshot is the time of the source's newest snapshot.
	newestSnapshot time.Time
	installs       install.Planner
	seen           *state.Sightings
	mirrorReadOnly bool
}

// read finds the etcds in the source, and collects what the source and the cluster have of each.
func (p *Planner) read(ctx context.Context) (findings, error) {
	p.out.Progressf("Listing the snapshots…")
	// The newest snapshot of each lineage, and the flawed ones, are enough to find the etcds. Package state lists the
	// older ones, one etcd at a time.
	p.Inventory.Newest = 1
	p.Inventory.KeepFlawed = true
	snapshots, err := p.Inventory.Find(ctx)
	if err != nil {
		return findings{}, p.Explain(err)
	}
	p.recorded = recordedControlPlanes(snapshots)
	p.seen = state.NewSightings()
	p.seen.AddSnapshots(state.InSource, slices.Concat(snapshots, p.Inventory.SetAside))
	p.allControlPlanes = sync.OnceValues(func() ([]kamajiv1alpha1.TenantControlPlane, error) {
		finder := &kamaji.Finder{Reader: p.Reader}
		return finder.AllControlPlanes(ctx)
	})

	p.warnOfChildren(ctx)
	etcds, err := p.findEtcds(ctx, snapshots)
	if err != nil {
		return findings{}, err
	}
	p.scoped = p.AllNamespaces || len(etcds) > 1 || len(p.Choices) > 0
	if err := p.prepareNewerSources(ctx); err != nil {
		return findings{}, err
	}

	p.out.Progressf("Examining the tenants…")
	readEach(ctx, etcds, p.observe, p.findOnOwnEtcd, p.readSource, p.observeOwnEtcd)
	for _, t := range etcds {
		t.chooseAction()
	}
	readEach(ctx, etcds, p.observeNamespaces)
	// Reading the source can take minutes, so the control planes are read after it.
	p.observeUsers(ctx, etcds)
	readEach(ctx, etcds, p.observeRelated)
	if err := p.observeKeyHolders(ctx, etcds); err != nil {
		return findings{}, err
	}
	p.searchSnapshots(ctx, etcds)
	return findings{
		etcds:          etcds,
		newestSnapshot: state.NewestTime(snapshots),
		installs:       p.installs(),
		seen:           p.seen,
		mirrorReadOnly: p.mirrorReadOnly,
	}, ctx.Err()
}

// readEach runs some steps for each etcd. An error refuses that etcd.
func readEach(ctx context.Context, etcds []*EtcdPlan, steps ...func(context.Context, *EtcdPlan) error) {
	workqueue.ParallelizeUntil(ctx, plannedAtOnce, len(etcds), func(i int) {
		t := etcds[i]
		for _, run := range steps {
			if !t.Refused() {
				t.Refusal = run(ctx, t)
			}
		}
	})
}

func (p *Planner) stateReader() state.Reader {
	return state.Reader{
		Client:              p.Reader,
		Source:              p.Inventory,
		Identities:          p.Identities,
		LogKeys:             p.LogKeys,
		ControllerNamespace: p.ControllerNamespace,
		PrimaryLog:          p.primaryLog,
		Patience:            p.patience,
		Progressf:           p.out.Progressf,
		Full:                p.Full,
		Seen:                p.seen,
	}
}

// readSource sets the state that the flags name, with its records. It compares that with an earlier run's restore.
func (p *Planner) readSource(ctx context.Context, t *EtcdPlan) error {
	chosen, err := p.readState(ctx, t)
	chosen.Warnings = append(t.Warnings, chosen.Warnings...)
	t.State = chosen
	if err != nil {
		return err
	}

	switch {
	case t.onlyDeleted, !t.earlier.exists():
	case t.OfEarlierRun():
		if state.NoteOf(t.earlier.job).Rehearsal && !p.Rehearse {
			t.Warnf("a rehearsal has restored it, and what was written during the rehearsal stays")
		}
	case t.earlier.running():
		return p.ErrRestoreRunning(t, t.earlier.job.Name)
	default:
		t.Replaced = state.NoteOf(t.earlier.job)
		if !t.Outdated.IsZero() && !t.Replaced.OnlyRehearsed() {
			t.servingJob = t.earlier.job.Name
			t.MayOverwrite = slices.Contains(p.overwriteEtcds, t.overwriteValue())
		}
	}
	return nil
}

func (p *Planner) readState(ctx context.Context, t *EtcdPlan) (state.State, error) {
	request := state.Request{
		Etcd:         t.Name,
		Choice:       p.ChoiceFor(t.Name),
		Choices:      p.Choices,
		LiveJobs:     t.liveJobs,
		KeepsRunning: t.onlyDeleted,
		ForChild:     t.child != "",
		Lineages:     p.Lineages,
		Wishes:       p.wishes(),
		Rehearsal:    p.Rehearse,
		Scoped:       p.scoped,
		Running:      t.Cluster != nil,
		FailedJobs:   t.failedJobs,
		HasData:      t.HasData(),
	}
	if t.onlyDeleted {
		return p.readDeleted(ctx, t, request)
	}
	var err error
	request.EarlierJob = t.earlier.job
	if request.OwnClusters, err = p.ownClusters(ctx, t); err != nil {
		return state.State{}, err
	}
	return p.stateReader().Read(ctx, request, t.newest)
}
