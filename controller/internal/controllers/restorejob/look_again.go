package restorejob

import (
	"context"
	"slices"

	"github.com/cozy-etcd/cozy-etcd/controller/fault"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/controllers/restorejob/finish"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/controllers/restorejob/step"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/controllers/restorejob/world"
)

// shared are the actions that patch an object which others write often: Flux the HelmRelease, the operator the EtcdCluster.
var shared = []string{step.ActionSuspend.Name, finish.ActionResume.Name, finish.ActionLeaveSuspended.Name, finish.ActionUninstall.Name, step.ActionOwn.Name, finish.ActionPutBackDeadline.Name, finish.ActionRemember.Name}

// lookAgain reads these objects anew just before the patch, and judges anew. A pass asks members that may not answer, and takes longer than some leave such an
// object alone: a patch of what it read first would meet a conflict each time.
func (r *Reconciler) lookAgain(ctx context.Context, w *world.World, d step.Decision) error {
	if !slices.Contains(shared, d.Action.Name) {
		return nil
	}
	again := *w
	again.Cluster, again.Seen.Cluster, again.Release, again.Seen.Release = nil, nil, nil, nil
	if err := again.ObserveCluster(ctx); err != nil {
		return err
	}
	if err := again.ObserveRelease(ctx); err != nil {
		return err
	}
	if now := Decide(again.Seen); now.Rule != d.Rule {
		return fault.Conflictf(d.Reason, "what row %s was decided on has changed meanwhile: now it is row %s", d.Rule, now.Rule)
	}
	*w = again
	return nil
}
