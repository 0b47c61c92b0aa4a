package replace

import (
	"context"
	"time"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy/artifact"
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/fault"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/location"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/controllers/restorejob/state"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/controllers/restorejob/steps"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/domain/lock"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/domain/manual"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/checkpoint"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/clusterspec"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/fence"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/preflight"
)

const (
	// FenceGrace is how long a fence may take to get from the lock's Lease to the Namespace, and into effect. After
	// that, the admission policy is reported as missing.
	FenceGrace = 10 * time.Second
	// recheckFence and recheckMissingFence are the intervals of the probes, within FenceGrace and after it.
	recheckFence        = 100 * time.Millisecond
	recheckMissingFence = 5 * time.Second
)

// FenceRules set the fence, and wait until it works. Without the fence, Flux or a user could create an empty cluster
// after the deletion.
var FenceRules = []steps.Rule{
	{
		Name: "Fence",
		When: func(s state.Observed) bool { return !s.Lock.Fenced },
		Then: decideFence,
	},
	{
		Name: "AwaitFence",
		When: func(s state.Observed) bool { return !s.Gates.Fenced },
		Then: decideAwaitFence,
	},
}

// RemoveFenceRules remove the fence once the outcome is recorded.
var RemoveFenceRules = []steps.Rule{
	{
		Name: "RemoveFence",
		When: func(s state.Observed) bool { return holdsLockWithFence(s) && steps.FenceUnneeded(s) },
		Then: func(state.Observed) steps.Decision {
			return steps.Do("RemoveFence", removeFence, backupsv1alpha1.ReasonResuming, "removing the fence")
		},
	},
}

// holdsLockWithFence reports whether this job holds the lock and a fence is on, whichever restore has set it.
func holdsLockWithFence(s state.Observed) bool { return s.Lock.Mine && s.Lock.Fence }

// fenceGraceOver reports whether the API server has had enough time to notice the fence.
func fenceGraceOver(s state.Observed) bool { return s.Now.Sub(s.Lock.FencedAt) >= FenceGrace }

func decideFence(state.Observed) steps.Decision {
	decision := steps.Do("Fence", setFence, backupsv1alpha1.ReasonFencing,
		"blocking the creation of any EtcdCluster but the restored one")
	return decision.With(steps.Detail{Retry: steps.RetryLate})
}

func decideAwaitFence(s state.Observed) steps.Decision {
	if fenceGraceOver(s) {
		return steps.Decide.Wait(recheckMissingFence, backupsv1alpha1.ReasonFenceMissing,
			"%s. The restore waits, and has deleted nothing. See %s", steps.FenceMissingMessage(s), manual.FenceMissing)
	}
	return steps.Decide.Wait(recheckFence, backupsv1alpha1.ReasonFencing,
		"waiting until the API server refuses an empty EtcdCluster")
}

// setFence turns the fence on. It also takes the lock, unless another job holds it or is ahead in the queue.
func setFence(ctx context.Context, rc *steps.Context) error {
	if state.Reversible(rc.State) && !rc.MissingFence {
		if err := rc.ClusterPreflight().CheckNamespaceStamps(ctx, rc.Job.Namespace); err != nil {
			return err
		}
	}
	if rc.State.Lock.Ahead == "" {
		rc.Lock.Acquire(lock.RestoreClaim(rc.Job))
	}
	rc.Lock.Fence = new(DesiredFence(rc, nil /* no old fence */))
	return rc.Locks.Save(ctx, rc.Lock)
}

func removeFence(ctx context.Context, rc *steps.Context) error {
	rc.Lock.Fence = nil
	return rc.Locks.Save(ctx, rc.Lock)
}

// DesiredFence returns the fence that this restore needs. That fence admits only a cluster that starts from the staged
// snapshot, or in a rollback from the staged safety snapshot. If old is not nil, the result takes its timestamp, so
// that the caller can compare the two fences.
func DesiredFence(rc *steps.Context, old *lock.Fence) lock.Fence {
	source := rc.Checkpoint.BootstrapSource()
	desired := lock.Fence{Job: rc.Job.Name, Source: fencedSource(source, source.Key)}
	switch {
	case rc.Checkpoint.Release != nil:
		desired.Release = lock.ReleaseRef(rc.Checkpoint.Release.Name, rc.Checkpoint.Release.UID)
	case rc.Release != nil:
		desired.Release = lock.ReleaseRef(rc.Release.Typed.Name, rc.Release.Typed.UID)
	}
	if old != nil {
		desired.Since = old.Since
	}
	return desired
}

// OwnsFence reports whether the fence on the lock names this restore's staged snapshot.
func OwnsFence(rc *steps.Context) bool {
	if rc.Checkpoint == nil || rc.Lock.Fence == nil {
		return false
	}
	source := rc.Checkpoint.Source
	if rc.Checkpoint.StagesOnClaims() {
		return rc.Lock.Fence.Source == rc.Checkpoint.StagingClaim().Key()
	}
	stagedKey := artifact.PreparedKey(source.Key, string(rc.Job.UID))
	return rc.Lock.Fence.Source == fencedSource(source, stagedKey)
}

// fencedSource formats the location of an object as the admission policy does. It includes the endpoint, since another
// store may have the same bucket and key.
func fencedSource(source location.Source, key string) string {
	if source.Private {
		return key // It names a claim.
	}
	return source.Endpoint + "/" + source.Bucket + "/" + key
}

// ObserveFence probes whether the API server enforces the fence. State.Lock.Fenced says only that the lock asks for the
// right fence. This function sets State.Gates.Fenced, which lets the restore continue.
func ObserveFence(ctx context.Context, rc *steps.Context) error {
	if !needsFenceProbe(rc) {
		return nil
	}
	enforced, err := probeFence(ctx, rc)
	overdue := !enforced && fenceGraceOver(rc.State)
	if err == nil && overdue {
		// A policy that is newer than the last check may keep the fence from the Namespace.
		err = rc.Preflight().CheckFence(ctx, client.ObjectKey{Namespace: rc.Job.Namespace, Name: rc.Application()})
	}
	if err != nil {
		rc.State.Lock.FenceError = err.Error()
	}

	// With --allow-missing-fence, the restore waits only for FenceGrace, and then deletes the cluster without a fence.
	waived := rc.MissingFence && state.Reversible(rc.State) && fenceGraceOver(rc.State)
	rc.State.Gates.Fenced = enforced || waived
	return nil //nolint:nilerr // a failed probe is part of the state
}

// needsFenceProbe reports whether the fence is on and the intent to delete is not saved yet. With
// --allow-missing-fence, the probes continue after that intent, until the outcome is recorded. The status can then say
// whether the fence works.
func needsFenceProbe(rc *steps.Context) bool {
	s := rc.State
	inProgress := s.Checkpoint != nil && !state.Decided(s)
	if !inProgress || !s.Lock.Fenced {
		return false
	}
	return !s.Checkpoint.HasIntent(checkpoint.StepDelete) || rc.MissingFence
}

// probeFence creates an empty cluster in a dry run, and reports whether the fence refuses it. Admission runs before the
// check for an existing object, so this also works while the cluster exists. Any other refusal is returned as an error.
func probeFence(ctx context.Context, rc *steps.Context) (bool, error) {
	empty := clusterspec.Recreated(rc.Checkpoint)
	unstructured.RemoveNestedField(empty.Object, "spec", "bootstrap")

	err := rc.Client.Create(ctx, empty, client.DryRunAll, client.FieldOwner(backupsv1alpha1.RestoreFieldManager))
	switch {
	case err == nil, apierrors.IsAlreadyExists(err), preflight.RefusedByQuota(err):
		// No policy has refused the cluster. The API server checks quotas only after all policies.
		return false, nil
	case fence.Refused(err):
		return true, nil
	}
	return false, err
}

// requireFence probes the fence just before the deletion, since the policy may have been removed while no controller
// was running.
func requireFence(ctx context.Context, rc *steps.Context) error {
	enforced, err := probeFence(ctx, rc)
	if err != nil {
		return err
	}
	if !enforced && !rc.MissingFence {
		return fault.Transientf(backupsv1alpha1.ReasonFenceMissing, "%s", steps.FenceMissingMessage(rc.State))
	}
	if rc.State.RollingBack() {
		return requireFenceAdmitsRollback(ctx, rc)
	}
	return nil
}

// requireFenceAdmitsRollback keeps the failed cluster until the fence names the safety snapshot on the Namespace too.
func requireFenceAdmitsRollback(ctx context.Context, rc *steps.Context) error {
	err := rc.Client.Create(ctx, clusterspec.Recreated(rc.Checkpoint),
		client.DryRunAll, client.FieldOwner(backupsv1alpha1.RestoreFieldManager))
	if fence.Refused(err) {
		return fault.Transientf(backupsv1alpha1.ReasonFencing,
			"the fence does not admit the rollback yet, because the annotation of the Namespace is outdated. See %s",
			manual.FenceMissing)
	}
	return nil
}
