package restorejob

import (
	"context"
	"errors"
	"time"

	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/types"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy/artifact"
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/fault"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/location"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/verifier"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/controllers/restorejob/prepare"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/controllers/restorejob/world"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/clusterspec"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/statemachine"
)

// Planner answers for a RestoreJob that an EtcdOpsRequest is going to create, with the restore's own checks.
type Planner struct {
	Tools  world.Tools
	Prover *verifier.Prover
	// Guard reports why this controller begins no new job; empty if it does.
	Guard func(context.Context) string
}

// Blocked reports why no RestoreJob may be created now; empty if one may.
func (p *Planner) Blocked(ctx context.Context) string { return p.Guard(ctx) }

// Precheck runs the checks of a Replace restore for a snapshot like the expected one. A terminal fault is the restore's refusal.
func (p *Planner) Precheck(
	ctx context.Context, cluster types.NamespacedName, options *runtime.RawExtension, source location.Source, expected verifier.Verified,
) error {
	w, err := p.Tools.ObservePlanned(ctx, cluster, options)
	if err != nil {
		return err
	}
	if d := Decide(w.Seen); d.Verb == statemachine.Fail {
		return fault.Terminalf(d.Reason, "%s", d.Message)
	}
	problem, err := w.UnfitFor(ctx, source, expected)
	if err != nil {
		return err
	}
	if problem != nil {
		return fault.Terminalf(problem.Reason, "%s", problem.Message)
	}
	if _, err := p.Prover.Tools.Etcdutl(expected.Minor); err != nil {
		return err
	}
	if expected.AuthEnabled {
		if err := p.Prover.CheckCertificate(ctx, cluster.Namespace, prepare.LoginOf(clusterspec.Changed(w.Checkpoint))); err != nil {
			return err
		}
	}
	// Borrowing disturbs no other work. If the folder is in use, its size is checked by Ready.
	_, workspace, err := p.Prover.Scratch.Borrow(ctx, scratchNeed(expected.DatabaseBytes))
	if err == nil {
		return workspace.Close()
	}
	if fault.ClassOf(err) == fault.Terminal {
		return err
	}
	return nil
}

// readyTimeout bounds each check of Ready, which runs inside a reconcile.
const readyTimeout = 10 * time.Second

// Ready checks that a snapshot can be taken and stored right now: the store accepts an object there, and the scratch folder has a
// free slot and enough space.
func (p *Planner) Ready(ctx context.Context, namespace string, source location.Source) error {
	if err := p.Prover.Credentials.Refresh(ctx, namespace, world.DestinationBeside(source)); err != nil {
		return err
	}
	storeCtx, cancel := context.WithTimeout(ctx, readyTimeout)
	defer cancel()
	if err := p.Prover.Takes(storeCtx, namespace, source); err != nil {
		return err
	}
	return p.awaitScratch(ctx, source.SizeBytes)
}

func (p *Planner) awaitScratch(ctx context.Context, size int64) error {
	ctx, cancel := context.WithTimeout(ctx, readyTimeout)
	defer cancel()
	workspace, err := p.Prover.Scratch.Open(ctx, scratchNeed(size))
	if errors.Is(err, context.DeadlineExceeded) {
		return fault.Transientf(backupsv1alpha1.ReasonWaitingForSlot, "other restores are using the controller's scratch space")
	}
	if err != nil {
		return err
	}
	return workspace.Close()
}

func scratchNeed(size int64) int64 { return size + artifact.PrepareNeed(size) }
