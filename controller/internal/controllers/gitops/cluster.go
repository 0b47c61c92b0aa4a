package gitops

import (
	"context"
	"strings"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"sigs.k8s.io/controller-runtime/pkg/client"

	etcdv1alpha2 "github.com/cozy-etcd/cozy-etcd/controller/api/etcdoperator/v1alpha2"
	gitopsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/gitops/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/etcd/rolloutdiff"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/actionlog"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/statemachine"
)

// fieldOwner is this controller's field manager.
const fieldOwner = client.FieldOwner("cozy-etcd-gitops")

func failUnreadable(s Observed) Decision {
	return fail(gitopsv1alpha1.ReasonSpecRefused, "%s", s.Unreadable)
}

func failVolumeShrinks(s Observed) Decision {
	return fail(gitopsv1alpha1.ReasonVolumeShrinks, "%s", s.Shrinks)
}

// failSpecRefused also lists the overrides, because the refused value may come from an autoscaler and not from the
// commit.
func failSpecRefused(s Observed) Decision {
	causes := append([]string{s.Refused}, s.Overrides...)
	return fail(gitopsv1alpha1.ReasonSpecRefused, "nothing was changed: %s", strings.Join(causes, ". "))
}

// awaitRestore waits for a restore. If the restore itself waits for Flux, the wait is reported as Stalled, so that Flux
// stops waiting for this Etcd.
func awaitRestore(s Observed) Decision {
	d := wait(gitopsv1alpha1.Pending, gitopsv1alpha1.ReasonWaitingForRestore, "%s", s.Restore)
	if s.RestoreAwaitsFlux {
		return reportAsStalled(d)
	}
	return d
}

func failClusterDeleted(s Observed) Decision {
	return fail(gitopsv1alpha1.ReasonClusterDeleted,
		"EtcdCluster %q was deleted, and a new one would be empty. "+
			"Restore its newest state: 'kubectl cozy-etcd status' prints the command. "+
			"To start with an empty cluster instead, delete this Etcd and apply it again",
		s.Name)
}

func failBootstrap(s Observed) Decision {
	return fail(gitopsv1alpha1.ReasonBootstrapFailed,
		"the etcd-operator has permanently given up on the first member: %s. "+
			"Fix the cause and delete EtcdCluster %q, which holds no data. It is then recreated",
		s.Cluster.BootstrapError, s.Name)
}

// createCluster creates the EtcdCluster. It sends the Etcd's spec and not the result of the dry run, so that the
// defaults are left to the API server.
func createCluster(s Observed) Decision {
	action := func(rc *reconcileContext, ctx context.Context) error {
		err := rc.Client.Create(ctx, rc.desired, fieldOwner)
		return statemachine.ClassifyAPIError(err, gitopsv1alpha1.ReasonSpecRefused, "create the EtcdCluster")
	}
	return do("Create", action, gitopsv1alpha1.ReasonCreating, "creating EtcdCluster %q", s.Name)
}

// syncMetadata writes the labels and annotations that mark the EtcdCluster as managed by this Etcd. It leaves the
// status alone, which may record that a value was denied.
func syncMetadata(s Observed) Decision {
	action := func(rc *reconcileContext, ctx context.Context) error {
		changed := rc.live.DeepCopy()
		rc.setMetadata(changed)
		return rc.patchCluster(ctx, changed)
	}
	return do("SyncMetadata", action, gitopsv1alpha1.ReasonChanging,
		"EtcdCluster %q is managed by this Etcd", s.Name).WithoutStatus()
}

// newCluster builds the EtcdCluster for an Etcd that has none yet.
func (rc *reconcileContext) newCluster(spec map[string]any) *unstructured.Unstructured {
	cluster := etcdv1alpha2.WholeCluster()
	cluster.SetNamespace(rc.etcd.Namespace)
	cluster.SetName(rc.etcd.Name)
	cluster.Object["spec"] = spec
	rc.setMetadata(cluster)
	return cluster
}

// patchCluster writes a changed copy of the live EtcdCluster. It uses optimistic locking, because a restore may have
// started since the cluster was read. A restore saves the cluster's spec in order to recreate the cluster.
func (rc *reconcileContext) patchCluster(ctx context.Context, changed *unstructured.Unstructured) error {
	patch := client.MergeFromWithOptions(rc.live, client.MergeFromWithOptimisticLock{})
	if err := rc.Client.Patch(ctx, changed, patch, fieldOwner); err != nil {
		return statemachine.ClassifyAPIError(err, gitopsv1alpha1.ReasonSpecRefused, "change the EtcdCluster")
	}

	// actionlog.Scaled logs a change in the number of members.
	if replicas, found, _ := unstructured.NestedInt64(changed.Object, "spec", "replicas"); found {
		previous := rolloutdiff.Replicas(rc.cluster.Spec)
		actionlog.Scaled(ctx, actionlog.Object("EtcdCluster", changed), previous, int(replicas))
	}
	return nil
}
