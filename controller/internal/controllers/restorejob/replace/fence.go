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
	"github.com/cozy-etcd/cozy-etcd/controller/internal/domain/fieldmanager"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/domain/lock"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/platform/cozystack"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/clusterspec"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/preflight"
)

const (
	// FenceGrace is how long the API server may take to notice the Lease. After that the policy is reported as missing.
	FenceGrace          = 10 * time.Second
	recheckFence        = 100 * time.Millisecond
	recheckMissingFence = 5 * time.Second
)

// FenceRules make the API server refuse any EtcdCluster of the application that does not start from the staged snapshot.
var FenceRules = []steps.Rule{
	{Name: "Fence",
		When: func(s state.Observed) bool { return !s.Lock.Fenced },
		Then: decideFence},
	{Name: "AwaitFence",
		When: func(s state.Observed) bool { return !s.Gates.Fenced },
		Then: func(s state.Observed) steps.Decision {
			if s.Now.Sub(s.Lock.FencedAt) < FenceGrace {
				return steps.Decide.Wait(recheckFence, backupsv1alpha1.ReasonFencing,
					"waiting until the API server refuses an empty EtcdCluster")
			}
			return steps.Decide.Wait(recheckMissingFence, backupsv1alpha1.ReasonFenceMissing, "%s: nothing is deleted before that",
				steps.FenceMissingMessage(s))
		}},
}

// RemoveFenceRules remove the fence once the outcome is recorded.
var RemoveFenceRules = []steps.Rule{
	{Name: "RemoveFence",
		When: func(s state.Observed) bool { return s.Lock.Mine && s.Lock.Fence && steps.FenceUnneeded(s) },
		Then: func(state.Observed) steps.Decision {
			return steps.Do("RemoveFence", removeFence, backupsv1alpha1.ReasonResuming, "removing the fence")
		}},
}

func decideFence(state.Observed) steps.Decision {
	return steps.Do("Fence", setFence, backupsv1alpha1.ReasonFencing,
		"blocking the creation of any EtcdCluster but the restored one").With(steps.Detail{Retry: steps.RetryLate})
}

// setFence also takes the lock if it is free.
func setFence(ctx context.Context, rc *steps.Context) error {
	if rc.State.Lock.Ahead == "" {
		rc.Lock.Acquire(lock.RestoreClaim(rc.Job))
	}
	f := DesiredFence(rc, nil)
	rc.Lock.Fence = &f
	return rc.Locks.Save(ctx, rc.Lock)
}

func removeFence(ctx context.Context, rc *steps.Context) error {
	rc.Lock.Fence = nil
	return rc.Locks.Save(ctx, rc.Lock)
}

// DesiredFence returns the fence that admits only the snapshot that this restore's cluster starts from.
func DesiredFence(rc *steps.Context, old *lock.Fence) lock.Fence {
	start := rc.Checkpoint.BootstrapSource()
	f := lock.Fence{Job: rc.Job.Name, Source: fencedSource(start, start.Key)}
	switch {
	case rc.Checkpoint.Release != nil:
		f.Release = lock.ReleaseRef(rc.Checkpoint.Release.Name, rc.Checkpoint.Release.UID)
	case rc.Release != nil:
		f.Release = lock.ReleaseRef(rc.Release.Typed.Name, rc.Release.Typed.UID)
	}
	if old != nil {
		f.Since = old.Since
	}
	return f
}

// OwnsFence reports whether the fence on the lock names this restore's staged snapshot.
func OwnsFence(rc *steps.Context) bool {
	cp, fence := rc.Checkpoint, rc.Lock.Fence
	return cp != nil && fence != nil && fence.Source == fencedSource(cp.Source, artifact.PreparedKey(cp.Source.Key, string(rc.Job.UID)))
}

// fencedSource formats an object as the admission policy does. It includes the endpoint, since another one may have the same bucket and
// key.
func fencedSource(s location.Source, key string) string {
	return s.Endpoint + "/" + s.Bucket + "/" + key
}

// ObserveFence probes the fence until the intent to delete. With --allow-missing-fence it probes until the end, for the status.
func ObserveFence(ctx context.Context, rc *steps.Context) error {
	s := &rc.State
	if s.Checkpoint == nil || state.Decided(*s) || !s.Lock.Fenced || (s.Checkpoint.DeleteIntended && !rc.MissingFence) {
		return nil
	}
	works, err := probeFence(ctx, rc)
	if err != nil {
		s.Lock.FenceError = err.Error()
	}
	s.Gates.Fenced = works || (rc.MissingFence && state.Reversible(*s) && s.Now.Sub(s.Lock.FencedAt) >= FenceGrace)
	return nil //nolint:nilerr // a failed probe is part of the state
}

// probeFence creates an empty cluster in a dry run, and reports whether the fence refuses it. Admission runs before the check for an
// existing object, so this also works while the cluster exists. Any other refusal is returned as an error.
func probeFence(ctx context.Context, rc *steps.Context) (bool, error) {
	empty := clusterspec.Recreated(rc.Checkpoint)
	unstructured.RemoveNestedField(empty.Object, "spec", "bootstrap")
	err := rc.Client.Create(ctx, empty, client.DryRunAll, client.FieldOwner(fieldmanager.Restore))
	switch {
	case err == nil, apierrors.IsAlreadyExists(err), preflight.RefusedByQuota(err): // quotas come after all policies
		return false, nil
	case refusedByFence(err):
		return true, nil
	}
	return false, err
}

func refusedByFence(err error) bool {
	return cozystack.DeniedByPolicy(err, steps.FencePolicy)
}

// requireFence probes the fence just before the deletion, since the policy may have been removed while no controller was running.
func requireFence(ctx context.Context, rc *steps.Context) error {
	works, err := probeFence(ctx, rc)
	if err != nil || works || rc.MissingFence {
		return err
	}
	return fault.Transientf(backupsv1alpha1.ReasonFenceMissing, "%s", steps.FenceMissingMessage(rc.State))
}
