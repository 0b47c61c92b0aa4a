package recovery

import (
	"context"
	"fmt"
	"slices"

	"k8s.io/apimachinery/pkg/api/meta"
	"k8s.io/utils/ptr"

	etcdv1alpha2 "github.com/cozy-etcd/cozy-etcd/controller/api/etcdoperator/v1alpha2"
	gitopsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/gitops/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/lineage"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/command"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/recovery/execution"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/recovery/install"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/recovery/planning"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/platform/helm"
)

// restoreTarget is the plan with the etcd as it is just before its restore.
type restoreTarget struct {
	*planning.EtcdPlan
	// unused means that the etcd was never written to, and has no control plane.
	unused bool
}

// awaitReplaceable waits until a restore may replace the etcd. That is so if the etcd is running and empty, if the user
// has confirmed replacing its data, if an earlier restore has failed to start it, or if only its release exists.
func (s *session) awaitReplaceable(ctx context.Context, t *execution.Etcd) (restoreTarget, error) {
	var now restoreTarget
	obstacle := func(ctx context.Context) (string, error) { return s.restoreObstacle(ctx, t, &now) }
	remaining, err := s.Await(ctx, obstacle)
	if remaining != "" {
		return now, fmt.Errorf("it has not started after %s: %s. See: %s",
			s.Timeout, remaining, s.Hints(t.EtcdPlan).Plugin("status", "--etcd="+t.Name.Name))
	}
	return now, err
}

// restoreObstacle returns what the restore still has to wait for, or "". It reads the etcd into now, because the plan
// may be old. A failed read returns a text too. awaitReplaceable prints that text if the read has failed because the
// wait timed out.
func (s *session) restoreObstacle(ctx context.Context, t *execution.Etcd, now *restoreTarget) (string, error) {
	const noCluster = "its EtcdCluster does not exist"

	// The release is read before the cluster. A release that is deployed has created its cluster already, so a cluster
	// that is missing after that will not appear later.
	statuses, err := install.HelmStatuses(ctx, s.client, t.Name)
	if err != nil {
		return noCluster, err
	}
	now.unused = false
	if now.EtcdPlan, err = s.ObserveAgain(ctx, t.EtcdPlan); err != nil {
		return "it could not be read", err
	}

	if job := now.RunningJob(); job != "" {
		return "", s.ErrRestoreRunning(now.EtcdPlan, job)
	}
	if now.HasData() {
		if !t.OverwriteConfirmed {
			return "", t.LaterAnswers.ErrHasData(now.EtcdPlan)
		}
		return "", nil
	}
	if now.FailedStart {
		// The job keeps its safety snapshot, in case the cluster starts after all.
		return "", nil
	}
	if now.Cluster != nil {
		now.unused = s.isUnused(ctx, now.EtcdPlan)
		// Helm may be waiting for the members, and must not fail because the restore deletes them.
		installing := slices.Contains(statuses, helm.StatusPendingInstall)
		if now.unused && !installing {
			return "", nil
		}
		return s.startupObstacle(ctx, now)
	}
	if !slices.Contains(statuses, helm.StatusDeployed) {
		return noCluster + s.HelmReleaseMessage(ctx, t.Lost().HelmReleaseKey()), nil
	}

	// In GitOps mode, the release has only an Etcd, from which the controller has yet to create the cluster.
	gitOpsMode, err := s.GetIfExists(ctx, t.Name, &gitopsv1alpha1.Etcd{})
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
func (s *session) isUnused(ctx context.Context, t *planning.EtcdPlan) bool {
	if lineage.IsRestored(t.Cluster) || !s.NeverWritten(ctx, t.Name) {
		return false
	}
	users, err := s.UsersOf(ctx, t)
	return err == nil && len(users) == 0
}

// startupObstacle returns what to wait for in a cluster that seems empty so far, or "". It waits for all members,
// because only all of them together can show that the etcd is empty.
func (s *session) startupObstacle(ctx context.Context, t *restoreTarget) (string, error) {
	cluster, err := etcdv1alpha2.ClusterOf(t.Cluster)
	if err != nil {
		return "", err
	}
	if missing := missingMembers(cluster); missing != "" {
		return missing, nil
	}

	keys, err := s.CountKeys(ctx, t.Name)
	if err != nil {
		return "its keys could not be counted: " + command.Explain(err), nil //nolint:nilerr // the wait reports it
	}
	if keys > 0 {
		return "it is being written to", nil
	}
	// The leader may have started to answer only now.
	t.unused = s.isUnused(ctx, t.EtcdPlan)
	return "", nil
}

// missingMembers returns why the cluster does not have all its members yet, or "". The operator counts the last member
// as ready while it is still a learner, which serves no client. Only the condition Progressing shows that.
func missingMembers(cluster *etcdv1alpha2.EtcdCluster) string {
	replicas := ptr.Deref(cluster.Spec.Replicas, etcdv1alpha2.DefaultReplicas)
	switch {
	case cluster.Status.ReadyMembers < replicas:
		return fmt.Sprintf("%d of %d members are ready", cluster.Status.ReadyMembers, replicas)
	case meta.IsStatusConditionTrue(cluster.Status.Conditions, etcdv1alpha2.ConditionProgressing):
		return "its members are ready, but the etcd-operator has yet to promote the last one or to enable authentication"
	}
	return ""
}
