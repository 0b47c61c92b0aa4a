package backups

import (
	"context"
	"errors"
	"time"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy"
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	etcdv1alpha2 "github.com/cozy-etcd/cozy-etcd/controller/api/etcdoperator/v1alpha2"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/retentionpolicy"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/command"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/apis"
)

// retentionInputs are the objects that retention depends on, besides the Backups.
type retentionInputs struct {
	// complete is false if the user may not list the EtcdClusters, the Plans or the RestoreJobs.
	complete bool
	clusters map[client.ObjectKey]*unstructured.Unstructured
	// plans and restores are indexed by namespace.
	plans    map[string][]backupsv1alpha1.Plan
	restores map[string][]backupsv1alpha1.RestoreJob
	// classes are indexed by name. The map is nil for a tenant, who may not read BackupClasses.
	classes map[string]backupsv1alpha1.BackupClass
}

// readRetentionInputs reads the objects of one namespace or, if that is empty, of all. A missing permission is noted in
// omitted, and is not an error.
func readRetentionInputs(
	ctx context.Context, reader client.Reader, namespace string, omitted *command.Omissions,
) (*retentionInputs, error) {
	inputs := &retentionInputs{
		clusters: map[client.ObjectKey]*unstructured.Unstructured{},
		plans:    map[string][]backupsv1alpha1.Plan{},
		restores: map[string][]backupsv1alpha1.RestoreJob{},
		classes:  map[string]backupsv1alpha1.BackupClass{},
	}
	inNamespace := client.InNamespace(namespace)

	clusterList := apis.UnstructuredList(etcdv1alpha2.GroupVersion.WithKind("EtcdCluster"))
	clustersErr := command.Each(ctx, reader, clusterList, func(cluster *unstructured.Unstructured) {
		cluster.SetManagedFields(nil)
		inputs.clusters[client.ObjectKeyFromObject(cluster)] = cluster.DeepCopy()
	}, inNamespace)
	plansErr := command.Each(ctx, reader, &backupsv1alpha1.PlanList{}, func(plan *backupsv1alpha1.Plan) {
		inputs.plans[plan.Namespace] = append(inputs.plans[plan.Namespace], *plan)
	}, inNamespace)
	restoresErr := command.Each(ctx, reader, &backupsv1alpha1.RestoreJobList{}, func(job *backupsv1alpha1.RestoreJob) {
		inputs.restores[job.Namespace] = append(inputs.restores[job.Namespace], *job)
	}, inNamespace)

	listErrs := []error{clustersErr, plansErr, restoresErr}
	inputs.complete = errors.Join(listErrs...) == nil
	for _, listErr := range listErrs {
		if err := omitted.Tolerate("retention", listErr); err != nil {
			return nil, err
		}
	}

	err := command.Each(ctx, reader, &backupsv1alpha1.BackupClassList{}, func(class *backupsv1alpha1.BackupClass) {
		inputs.classes[class.Name] = *class
	})
	if apierrors.IsForbidden(err) {
		inputs.classes = nil
		return inputs, nil
	}
	return inputs, err
}

// forecast returns what retention will do with each Backup of one etcd, by name. It returns nil if that cannot be
// known.
func (r *retentionInputs) forecast(
	env *command.Env, etcd client.ObjectKey, backups []backupsv1alpha1.Backup, now time.Time,
) map[string]retentionpolicy.Verdict {
	if !r.complete {
		return nil
	}

	forecast := retentionpolicy.Forecast{
		Cluster: r.clusters[etcd], Plans: r.plans[etcd.Namespace],
		Restores: r.restores[etcd.Namespace],
		Policies: map[string]backupstrategy.Retention{},
		Now:      now,
	}
	for i := range forecast.Plans {
		plan := &forecast.Plans[i]
		applies := command.RefersTo(plan.Spec.ApplicationRef, etcd.Name) && plan.DeletionTimestamp.IsZero()
		if !applies {
			continue
		}
		policy, err := r.policyOf(plan)
		if err != nil {
			env.Notef("Warning: the retention policy of Plan %s/%s is invalid: %s\n",
				plan.Namespace, plan.NameToEdit(), err)
		}
		forecast.Policies[plan.Name] = policy
	}
	return forecast.Verdicts(backups)
}

// policyOf returns a Plan's retention policy. A user who may not read BackupClasses gets the policy that the controller
// has reported on the Plan.
func (r *retentionInputs) policyOf(plan *backupsv1alpha1.Plan) (backupstrategy.Retention, error) {
	if r.classes == nil {
		return retentionpolicy.ReportedPolicyOf(plan)
	}
	class := r.classes[plan.Spec.BackupClassName]
	return retentionpolicy.PolicyOf(plan, &class)
}
