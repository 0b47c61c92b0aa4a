package recovery

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/api/meta"
	"k8s.io/apimachinery/pkg/util/wait"
	"k8s.io/utils/ptr"
	"sigs.k8s.io/controller-runtime/pkg/client"

	etcdv1alpha2 "github.com/cozy-etcd/cozy-etcd/controller/api/etcdoperator/v1alpha2"
	fluxv2 "github.com/cozy-etcd/cozy-etcd/controller/api/flux/v2"
	gitopsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/gitops/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/command"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/platform/helm"
)

// awaitReplaceable waits until a restore may replace the etcd. That is so if the etcd is running and empty, if the user
// has confirmed replacing its data, if an earlier restore has failed to start it, or if only its release exists.
func (s *session) awaitReplaceable(ctx context.Context, t *tenant) error {
	obstacle := func(ctx context.Context) (string, error) { return s.restoreObstacle(ctx, t) }
	remaining, err := s.await(ctx, obstacle)
	if remaining != "" {
		return fmt.Errorf("it has not started after %s: %s. See: %s",
			s.timeout, remaining, s.hints(t).Plugin("status"))
	}
	return err
}

// await calls obstacle until that returns "" or a lasting error. After --timeout, it also returns the last obstacle.
func (p *planner) await(ctx context.Context, obstacle func(context.Context) (string, error)) (string, error) {
	var last string
	cleared := func(ctx context.Context) (bool, error) {
		current, err := obstacle(ctx)
		if serverIsBusy(err) {
			last = command.Explain(err)
			return false, nil
		}
		last = cmp.Or(current, last)
		return current == "", err
	}
	const immediately = true
	err := wait.PollUntilContextTimeout(ctx, time.Second, p.timeout, immediately, cleared)

	interruptedByUser := ctx.Err() != nil
	timedOut := wait.Interrupted(err) || errors.Is(err, context.DeadlineExceeded)
	if timedOut && !interruptedByUser {
		return last, err
	}
	return "", err
}

// serverIsBusy reports whether the API server has failed a request that may succeed when it is repeated.
func serverIsBusy(err error) bool {
	overloaded := apierrors.IsTooManyRequests(err) || apierrors.IsServiceUnavailable(err)
	timedOut := apierrors.IsTimeout(err) || apierrors.IsServerTimeout(err)
	return overloaded || timedOut || apierrors.IsInternalError(err)
}

// restoreObstacle returns what the restore still has to wait for, or "". It observes the etcd again, because the plan
// may be old. A failed read returns a text too. awaitReplaceable prints that text if the read has failed because the
// wait timed out.
func (s *session) restoreObstacle(ctx context.Context, t *tenant) (string, error) {
	const noCluster = "its EtcdCluster does not exist"

	// The release is read before the cluster. A release that is deployed has created its cluster already, so a cluster
	// that is missing after that will not appear later.
	statuses, err := s.helmStatuses(ctx, t)
	if err != nil {
		return noCluster, err
	}
	if err := s.observe(ctx, t); err != nil {
		return "it could not be read", err
	}

	if t.restoreRunning() {
		return "", s.errRestoreRunning(t, t.job.Name)
	}
	if t.hasData() {
		if !t.overwriteConfirmed {
			return "", s.errHasData(t)
		}
		return "", nil
	}
	if t.failedStart {
		// The job keeps its safety snapshot, in case the cluster starts after all.
		return "", nil
	}
	if t.cluster != nil {
		t.unused = s.isUnused(ctx, t)
		// Helm may be waiting for the members, and must not fail because the restore deletes them.
		installing := slices.Contains(statuses, helm.StatusPendingInstall)
		if t.unused && !installing {
			return "", nil
		}
		return s.startupObstacle(ctx, t)
	}
	if !slices.Contains(statuses, helm.StatusDeployed) {
		return noCluster + s.helmReleaseMessage(ctx, t.helmReleaseKey()), nil
	}

	// In GitOps mode, the release has only an Etcd, from which the controller has yet to create the cluster.
	gitOpsMode, err := s.getIfExists(ctx, t.name, &gitopsv1alpha1.Etcd{})
	if err != nil {
		return noCluster, err
	}
	if gitOpsMode {
		return noCluster, nil
	}
	// Only the release exists. The restore creates the cluster.
	return "", nil
}

// isUnused reports whether the etcd is known to have had no write, and has no control plane that could write at any
// moment. Its restore then needs neither the other members nor a safety snapshot.
func (s *session) isUnused(ctx context.Context, t *tenant) bool {
	if startsFromSnapshot(t.cluster) || !s.neverWritten(ctx, t.name) {
		return false
	}
	users, err := s.usersOf(ctx, t)
	return err == nil && len(users) == 0
}

// startupObstacle returns what to wait for in a cluster that seems empty so far, or "". It waits for all members,
// because only all of them together can show that the etcd is empty.
func (s *session) startupObstacle(ctx context.Context, t *tenant) (string, error) {
	cluster, err := etcdv1alpha2.ClusterOf(t.cluster)
	if err != nil {
		return "", err
	}
	replicas := ptr.Deref(cluster.Spec.Replicas, etcdv1alpha2.DefaultReplicas)
	if cluster.Status.ReadyMembers < replicas {
		return fmt.Sprintf("%d of %d members are ready", cluster.Status.ReadyMembers, replicas), nil
	}

	keys, err := s.countKeys(ctx, t.name)
	if err != nil {
		return "its keys could not be counted: " + command.Explain(err), nil //nolint:nilerr // the wait reports it
	}
	if keys > 0 {
		return "it is being written to", nil
	}
	// The leader may have started to answer only now.
	t.unused = s.isUnused(ctx, t)
	return "", nil
}

// helmReleaseMessage returns what Flux says about a release that has not been installed, as the continuation of a
// sentence. It returns "" if Flux says nothing.
func (s *session) helmReleaseMessage(ctx context.Context, name client.ObjectKey) string {
	release := &fluxv2.HelmRelease{}
	if err := s.client.Get(ctx, name, release); err != nil {
		return ""
	}
	ready := meta.FindStatusCondition(release.Status.Conditions, fluxv2.ConditionReady)
	if ready == nil {
		return ""
	}
	return ", and its HelmRelease reports: " + ready.Message
}
