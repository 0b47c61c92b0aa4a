package restorejob

import (
	"context"
	"fmt"
	"time"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"sigs.k8s.io/controller-runtime/pkg/client"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/fault"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/location"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/controllers/restorejob/state"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/domain/fieldmanager"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/domain/lock"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/platform/cozystack"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/clusterspec"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/preflight"
)

const (
	// fencePolicy is the name of the admission policy and its binding in charts/etcd-controller.
	fencePolicy = "etcd-restore-fence.cozy-etcd.io"
	// fenceGrace is how long the API server may take to notice the Lease. After that the policy is reported as missing.
	fenceGrace          = 10 * time.Second
	recheckFence        = 100 * time.Millisecond
	recheckMissingFence = 5 * time.Second
)

// fenceRules make the API server refuse any EtcdCluster of the application that does not start from the staged snapshot.
var fenceRules = []rule{
	{Name: "Fence",
		When: func(s state.Observed) bool { return !s.Lock.Fenced },
		Then: decideFence},
	{Name: "AwaitFence",
		When: func(s state.Observed) bool { return !s.Gates.Fenced },
		Then: func(s state.Observed) decision {
			if s.Now.Sub(s.Lock.FencedAt) < fenceGrace {
				return decide.Wait(recheckFence, backupsv1alpha1.ReasonFencing, "waiting until the API server refuses an empty EtcdCluster")
			}
			return decide.Wait(recheckMissingFence, backupsv1alpha1.ReasonFenceMissing, "%s: nothing is deleted before that",
				fenceMissingMessage(s))
		}},
}

// removeFenceRules remove the fence once the outcome is recorded.
var removeFenceRules = []rule{
	{Name: "RemoveFence",
		When: func(s state.Observed) bool { return s.Lock.Mine && s.Lock.Fence && fenceUnneeded(s) },
		Then: func(state.Observed) decision {
			return do("RemoveFence", (*reconcileContext).removeFence, backupsv1alpha1.ReasonResuming, "removing the fence")
		}},
}

func decideFence(state.Observed) decision {
	return do("Fence", (*reconcileContext).setFence, backupsv1alpha1.ReasonFencing,
		"blocking the creation of any EtcdCluster but the restored one").With(detail{Retry: retryLate})
}

// fenceUnneeded reports whether a bootstrapped cluster exists and its release resumes, or the application is being deleted. A restore that
// deleted nothing removes only its own fence.
func fenceUnneeded(s state.Observed) bool {
	if !s.Checkpoint.DeleteIntended && !s.Lock.FenceMine {
		return false
	}
	return s.Namespace.Terminating || s.ReleaseDeleted() || (s.Checkpoint.Outcome.Resume && s.Bootstrapped())
}

// setFence also takes the lock if it is free.
func (rc *reconcileContext) setFence(ctx context.Context) error {
	if rc.State.Lock.Ahead == "" {
		rc.Lock.Acquire(lock.RestoreClaim(rc.Job))
	}
	f := rc.desiredFence(nil)
	rc.Lock.Fence = &f
	return rc.Locks.Save(ctx, rc.Lock)
}

func (rc *reconcileContext) removeFence(ctx context.Context) error {
	rc.Lock.Fence = nil
	return rc.Locks.Save(ctx, rc.Lock)
}

// desiredFence returns the fence that admits only the snapshot that this restore's cluster starts from.
func (rc *reconcileContext) desiredFence(old *lock.Fence) lock.Fence {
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

// fencedSource formats an object as the admission policy does. It includes the endpoint, since another one may have the same bucket and
// key.
func fencedSource(s location.Source, key string) string {
	return s.Endpoint + "/" + s.Bucket + "/" + key
}

// observeFence probes the fence until the intent to delete. With --allow-missing-fence it probes until the end, for the status.
func (rc *reconcileContext) observeFence(ctx context.Context) error {
	s := &rc.State
	if s.Checkpoint == nil || state.Decided(*s) || !s.Lock.Fenced || (s.Checkpoint.DeleteIntended && !rc.MissingFence) {
		return nil
	}
	works, err := rc.probeFence(ctx)
	if err != nil {
		s.Lock.FenceError = err.Error()
	}
	s.Gates.Fenced = works || (rc.MissingFence && state.Reversible(*s) && s.Now.Sub(s.Lock.FencedAt) >= fenceGrace)
	return nil //nolint:nilerr // a failed probe is part of the state
}

// probeFence creates an empty cluster in a dry run, and reports whether the fence refuses it. Admission runs before the check for an
// existing object, so this also works while the cluster exists. Any other refusal is returned as an error.
func (rc *reconcileContext) probeFence(ctx context.Context) (bool, error) {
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
	return cozystack.DeniedByPolicy(err, fencePolicy)
}

// requireFence probes the fence just before the deletion, since the policy may have been removed while no controller was running.
func (rc *reconcileContext) requireFence(ctx context.Context) error {
	works, err := rc.probeFence(ctx)
	if err != nil || works || rc.MissingFence {
		return err
	}
	return fault.Transientf(backupsv1alpha1.ReasonFenceMissing, "%s", fenceMissingMessage(rc.State))
}

func fenceMissingMessage(s state.Observed) string {
	detail := ""
	if s.Lock.FenceError != "" {
		detail = fmt.Sprintf(" (%s)", s.Lock.FenceError)
	}
	return fmt.Sprintf("the API server does not refuse an empty EtcdCluster%s: install ValidatingAdmissionPolicy and "+
		"ValidatingAdmissionPolicyBinding %s of charts/etcd-controller; "+
		"if both exist, restart kube-apiserver, which may have stopped watching Leases; or start the controller with --allow-missing-fence",
		detail, fencePolicy)
}

// fenceNote says how to remove a fence that stays.
func fenceNote(s state.Observed) string {
	if !s.Lock.Fence || fenceUnneeded(s) {
		return ""
	}
	return fmt.Sprintf(". Until a restore succeeds, only a RestoreJob can create the EtcdCluster; to allow an empty one: "+
		"kubectl -n %s delete lease %s", s.Lock.Namespace, s.Lock.Name)
}
