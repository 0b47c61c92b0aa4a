package soak

import (
	"errors"
	"os"
	"slices"
	"time"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"sigs.k8s.io/controller-runtime/pkg/client"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/tests/harness"
)

// A disaster first waits until all faults have ended, so the faults of its round never reach the recovery. The steps
// in this file inject their own. They follow the recovery's progress, because a timer would mostly miss a short stage.

// recoveryStage is a point in a recovery at which a fault begins.
type recoveryStage struct {
	name    string
	reached func(*run, *tenant) bool
}

var recoveryStages = []recoveryStage{
	{name: "the command has started", reached: func(*run, *tenant) bool { return true }},
	{name: "the restore is running", reached: (*run).restoreIsRunning},
	{name: "the cluster is being replaced", reached: (*run).clusterIsBeingReplaced},
}

var faultsOfRecoveries = []step{
	{name: "kill-controller", effect: sharedFault, do: killControllerNow},
	{name: "stop-store", effect: sharedFault, do: stopStore},
	{name: "slow-store", effect: sharedFault, do: slowStore},
	{name: "kill-workers", effect: fault, do: killWorkers},
}

func killControllerNow(r *run, _ *tenant) { r.killWithin(controller, time.Second) }

// plannedFault is what happens at one stage.
type plannedFault struct {
	stage       recoveryStage
	fault       step
	killsPlugin bool
}

// recoveryFaults are the faults of one recovery, which may take several commands.
type recoveryFaults struct {
	// planned are the faults whose stage is yet to come, in order.
	planned []plannedFault
	// injected means that a fault has begun since a command last failed, so that the next one may fail too.
	injected bool
}

func noFaults() *recoveryFaults { return &recoveryFaults{} }

// planFaults gives each stage a different fault.
func (r *run) planFaults() *recoveryFaults {
	faults := &recoveryFaults{}
	order := r.rand.Perm(len(faultsOfRecoveries))
	for i, stage := range recoveryStages {
		faults.planned = append(faults.planned, plannedFault{stage: stage, fault: faultsOfRecoveries[order[i]]})
	}
	return faults
}

// planFaultsOfRecover also kills the plugin at one of the stages, because the manual allows interrupting "recover".
func (r *run) planFaultsOfRecover() *recoveryFaults {
	faults := r.planFaults()
	faults.planned[r.rand.IntN(len(faults.planned))].killsPlugin = true
	return faults
}

func disturbQuorumRecovery(r *run, t *tenant) {
	faults := r.planFaults()
	if loss, lost := r.loseSettledQuorum(t); lost {
		r.recoverQuorum(t, loss, faults)
	}
}

func disturbRecover(r *run, t *tenant)           { r.loseNamespace(t, false, r.planFaultsOfRecover()) }
func disturbRecoverFromMirror(r *run, t *tenant) { r.loseNamespace(t, true, r.planFaultsOfRecover()) }

// runDisturbed runs a command, and injects the planned faults as it reaches their stages. If the plugin is killed, the
// user runs the same command again at once.
func (r *run) runDisturbed(t *tenant, faults *recoveryFaults, args ...string) error {
	r.Helper()
	for {
		call := r.startPlugin(t, args...)
		killed := r.injectFaults(t, faults, call)
		_, err := r.awaitPlugin(call)
		if !killed || !exitedWith(err, exitKilled) {
			return err
		}
	}
}

// injectFaults returns when the command has ended or was killed, or when no fault is left.
func (r *run) injectFaults(t *tenant, faults *recoveryFaults, call *pluginCall) (killed bool) {
	for len(faults.planned) > 0 {
		select {
		case <-call.ended:
			return false
		case <-time.After(harness.Poll):
		}
		next := faults.planned[0]
		if !next.stage.reached(r, t) {
			continue
		}

		r.logf("%s: %s", next.stage.name, next.fault.name)
		faults.planned = faults.planned[1:]
		faults.injected = true
		r.apply(next.fault, t)
		if next.killsPlugin {
			r.logf("killing the plugin")
			if err := call.cmd.Process.Kill(); !errors.Is(err, os.ErrProcessDone) {
				r.must(err)
			}
			return true
		}
	}
	return false
}

// excuseFailure reports whether a fault can explain the failure of a command. If so, it waits until the faults have
// ended. The next command may then fail only because of a new fault.
func (r *run) excuseFailure(faults *recoveryFaults, err error) bool {
	if !faults.injected {
		return false
	}
	r.logf("failed during a fault: %v", err)
	r.awaitFaults()
	faults.injected = false
	return true
}

func (r *run) restoreIsRunning(t *tenant) bool {
	jobs := &backupsv1alpha1.RestoreJobList{}
	r.must(t.Client.List(r.ctx, jobs, client.InNamespace(t.Namespace)))
	isRunning := func(j backupsv1alpha1.RestoreJob) bool { return !j.Status.Phase.Terminal() }
	return slices.ContainsFunc(jobs.Items, isRunning)
}

// clusterIsBeingReplaced is true from a restore's deletion of the old cluster until the new one has started.
func (r *run) clusterIsBeingReplaced(t *tenant) bool {
	if !r.restoreIsRunning(t) {
		return false
	}
	cluster, err := t.Cluster(r.ctx)
	if apierrors.IsNotFound(err) {
		return true
	}
	r.must(err)
	return cluster.DeletionTimestamp != nil || cluster.Status.ClusterID == ""
}
