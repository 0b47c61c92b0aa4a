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
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/expiry"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/command"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/apis"
)

// inputs is what retention depends on, beside the Backups.
type inputs struct {
	complete bool
	clusters map[client.ObjectKey]*unstructured.Unstructured
	plans    map[string][]backupsv1alpha1.Plan       // by namespace
	restores map[string][]backupsv1alpha1.RestoreJob // by namespace
	classes  map[string]backupsv1alpha1.BackupClass  // nil for a tenant, who may not read them
}

func readInputs(ctx context.Context, r client.Reader, namespace string, omitted *command.Omissions) (*inputs, error) {
	found := &inputs{
		clusters: map[client.ObjectKey]*unstructured.Unstructured{}, plans: map[string][]backupsv1alpha1.Plan{},
		restores: map[string][]backupsv1alpha1.RestoreJob{}, classes: map[string]backupsv1alpha1.BackupClass{},
	}
	in, clusters := client.InNamespace(namespace), apis.UnstructuredList(etcdv1alpha2.GroupVersion.WithKind("EtcdCluster"))
	errs := []error{
		command.Each(ctx, r, clusters, func(c *unstructured.Unstructured) {
			c.SetManagedFields(nil)
			found.clusters[client.ObjectKeyFromObject(c)] = c.DeepCopy()
		}, in),
		command.Each(ctx, r, &backupsv1alpha1.PlanList{}, func(p *backupsv1alpha1.Plan) {
			found.plans[p.Namespace] = append(found.plans[p.Namespace], *p)
		}, in),
		command.Each(ctx, r, &backupsv1alpha1.RestoreJobList{}, func(j *backupsv1alpha1.RestoreJob) {
			found.restores[j.Namespace] = append(found.restores[j.Namespace], *j)
		}, in),
	}
	found.complete = errors.Join(errs...) == nil
	for _, err := range errs {
		if err := omitted.Tolerate("retention", err); err != nil {
			return nil, err
		}
	}
	err := command.Each(ctx, r, &backupsv1alpha1.BackupClassList{}, func(c *backupsv1alpha1.BackupClass) { found.classes[c.Name] = *c })
	if apierrors.IsForbidden(err) {
		found.classes, err = nil, nil
	}
	return found, err
}

// verdicts returns the forecast for the Backups of one etcd, or nil if it cannot be known.
func (in *inputs) verdicts(
	env *command.Env, etcd client.ObjectKey, backups []backupsv1alpha1.Backup, now time.Time,
) map[string]expiry.Verdict {
	if !in.complete {
		return nil
	}
	f := expiry.Forecast{
		Scope:    expiry.Scope{Cluster: in.clusters[etcd], Plans: in.plans[etcd.Namespace]},
		Restores: in.restores[etcd.Namespace], Policies: map[string]backupstrategy.Retention{}, Now: now,
	}
	for i := range f.Plans {
		p := &f.Plans[i]
		if !command.RefersTo(p.Spec.ApplicationRef, etcd.Name) || !p.DeletionTimestamp.IsZero() {
			continue
		}
		var err error
		if f.Policies[p.Name], err = in.policy(p); err != nil {
			env.Notef("Warning: the retention policy of Plan %s/%s is invalid: %s\n", p.Namespace, p.Name, err)
		}
	}
	return f.Verdicts(backups)
}

func (in *inputs) policy(p *backupsv1alpha1.Plan) (backupstrategy.Retention, error) {
	if in.classes == nil {
		return expiry.ReportedPolicyOf(p)
	}
	return expiry.PolicyOf(p, new(in.classes[p.Spec.BackupClassName]))
}
