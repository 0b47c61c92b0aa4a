package replace

import (
	"context"
	"fmt"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy"
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/fault"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/controllers/restorejob/state"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/controllers/restorejob/steps"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/clusterspec"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/statemachine"
)

// RecreateRules create the EtcdCluster from the checkpoint.
var RecreateRules = []steps.Rule{
	{
		Name: "Recreate",
		When: func(s state.Observed) bool { return s.Cluster == nil },
		Then: func(state.Observed) steps.Decision {
			decision := steps.Do("Recreate", recreateCluster, backupsv1alpha1.ReasonRecreating,
				"recreating the EtcdCluster from the snapshot")
			return decision.With(steps.Detail{Retry: steps.RetryLate})
		},
	},
	{
		Name: "ResetFieldOwners",
		When: func(s state.Observed) bool { return !s.Cluster.FieldsOwned },
		Then: decideResetFieldOwners,
	},
}

// FinalizeClusterRules undo two temporary changes to the recreated EtcdCluster. They reset the longer progress
// deadline. They also give the fields back to their previous field managers, because creating the object made the
// restore the manager of all fields.
var FinalizeClusterRules = []steps.Rule{
	{
		Name: "ResetProgressDeadline",
		When: func(s state.Observed) bool { return recreatedClusterRuns(s) && s.Cluster.DeadlineRaised },
		Then: func(state.Observed) steps.Decision {
			decision := steps.Do("ResetProgressDeadline", resetProgressDeadline, backupsv1alpha1.ReasonResuming,
				"resetting spec.progressDeadlineSeconds")
			return decision.With(steps.Detail{Refresh: true})
		},
	},
	{
		Name: "ResetFieldOwnersAgain",
		When: func(s state.Observed) bool { return recreatedClusterRuns(s) && !s.Cluster.FieldsOwned },
		Then: decideResetFieldOwners,
	},
}

// recreatedClusterRuns reports whether the cluster that this restore has created exists and is not being deleted.
func recreatedClusterRuns(s state.Observed) bool { return s.Ours() && !s.Cluster.Deleting }

func decideResetFieldOwners(state.Observed) steps.Decision {
	decision := steps.Do("ResetFieldOwners", resetFieldOwners, backupsv1alpha1.ReasonRecreating,
		"restoring the field managers of the EtcdCluster")
	return decision.With(steps.Detail{Refresh: true, Retry: steps.RetryLate})
}

func recreateCluster(ctx context.Context, rc *steps.Context) error {
	source := rc.Checkpoint.BootstrapSource()
	if rc.Checkpoint.StagesOnClaims() {
		source.TLS = backupstrategy.StoreTLS{} // The first member does not connect to the store.
	}
	chosen, err := rc.StoreCA.OperatorTLS(ctx, rc.Job.Namespace, source.TLS)
	if err == nil {
		source.TLS = chosen
	} else if fault.ClassOf(err) != fault.Terminal {
		return err
	}
	// If the CAs' Secret was deleted since the checks, the cluster still names it, and the operator waits for it.

	err = rc.Client.Create(ctx, clusterspec.RecreatedFrom(rc.Checkpoint, source),
		client.FieldOwner(backupsv1alpha1.RestoreFieldManager))
	return classifyCreateError(err, "recreate the EtcdCluster")
}

// classifyCreateError is like statemachine.ClassifyAPIError, but treats NotFound as transient and not as a conflict. On
// a creation, NotFound means that the namespace or the kind is missing, so the retries need a backoff.
func classifyCreateError(err error, what string) error {
	if apierrors.IsNotFound(err) {
		return fmt.Errorf("%s: %w", what, err)
	}
	return statemachine.ClassifyAPIError(err, backupsv1alpha1.ReasonRecreateRefused, what)
}

// resetFieldOwners gives each field of the EtcdCluster back to its previous field manager.
func resetFieldOwners(ctx context.Context, rc *steps.Context) error {
	after := rc.Cluster.DeepCopy()
	after.SetManagedFields(clusterspec.DesiredManagedFields(rc.Cluster, rc.Checkpoint))
	return rc.PatchCluster(ctx, after, "restore the field managers of the EtcdCluster")
}

// resetProgressDeadline sets spec.progressDeadlineSeconds back to the captured value, or removes it if there was none.
func resetProgressDeadline(ctx context.Context, rc *steps.Context) error {
	after := rc.Cluster.DeepCopy()
	if captured, set := clusterspec.CapturedDeadline(rc.Checkpoint); set {
		if err := unstructured.SetNestedField(after.Object, captured, "spec", "progressDeadlineSeconds"); err != nil {
			return err
		}
	} else {
		unstructured.RemoveNestedField(after.Object, "spec", "progressDeadlineSeconds")
	}
	return rc.PatchCluster(ctx, after, "reset the EtcdCluster's spec.progressDeadlineSeconds")
}
