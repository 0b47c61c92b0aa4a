package gitops

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/controller/controllerutil"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	etcdv1alpha2 "github.com/cozy-etcd/cozy-etcd/controller/api/etcdoperator/v1alpha2"
	gitopsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/gitops/v1alpha1"
	opsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/ops/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/api/readable"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/lineage"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/etcd/speccheck"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/etcd/specdiff"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/platform/flux"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/preflight"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/apis"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/status"
)

// reconcileContext holds the objects that one reconcile has read, for its action and its status.
type reconcileContext struct {
	*Reconciler
	etcd          *gitopsv1alpha1.Etcd
	spec          etcdv1alpha2.EtcdClusterSpec // the Etcd's, with the overrides
	overrides     []gitopsv1alpha1.Override
	live          *unstructured.Unstructured // the EtcdCluster; nil if there is none
	cluster       *etcdv1alpha2.EtcdCluster  // the same, typed
	desired       *unstructured.Unstructured // the EtcdCluster with the Etcd's spec, as the API server would store it
	members       []specdiff.Member
	requests      []opsv1alpha1.EtcdOpsRequest // owned by this cluster or this Etcd, oldest first
	next          *part
	later         []part // written together with next
	fieldRequests []fieldRequest
	request       *opsv1alpha1.EtcdOpsRequest // the one to create for the next step
	obsolete      *opsv1alpha1.EtcdOpsRequest
	// noBackupClass explains why no BackupClass could be chosen for a recreation.
	noBackupClass string
	state         Observed
}

// observe reads everything uncached, except for the requests and BackupClasses.
func (r *Reconciler) observe(ctx context.Context, e *gitopsv1alpha1.Etcd) (Observed, *reconcileContext, error) {
	p := &reconcileContext{Reconciler: r, etcd: e, spec: e.Spec}
	s := &p.state
	s.Name, s.Deleting, s.HasFinalizer = e.Name, !e.DeletionTimestamp.IsZero(), controllerutil.ContainsFinalizer(e, gitopsv1alpha1.Finalizer)
	s.Unreadable, s.HadData = readable.Problem(e), e.Status.ClusterID != ""
	p.observeDeletionPolicy()
	for _, observe := range []func(context.Context) error{p.observeRestore, p.observeCluster, p.observeRequests, p.observeUsers} {
		if err := observe(ctx); err != nil {
			return *s, p, err
		}
	}
	if s.Deleting || s.Unreadable != "" || s.Restore != "" || s.Recreating != "" {
		return *s, p, nil
	}
	err := p.observeDesired(ctx)
	return *s, p, err
}

// observeRestore checks for a restore, which captures, deletes and recreates the cluster. After a failed restore, only another restore
// may create it.
func (p *reconcileContext) observeRestore(ctx context.Context) error {
	l, err := p.Locks.Get(ctx, p.etcd.Namespace, p.etcd.Name)
	if err != nil {
		return err
	}
	restoring, err := p.Locks.Restoring(ctx, l)
	if err != nil {
		return err
	}
	if restoring {
		p.state.Restore = fmt.Sprintf("%s is restoring this etcd", l.Holder)
		job := &backupsv1alpha1.RestoreJob{}
		err := p.Reader.Get(ctx, client.ObjectKey{Namespace: l.Namespace, Name: l.Holder.Name}, job)
		suspended := status.Find(job.Status.Conditions, backupsv1alpha1.ConditionSuspended).LastTransitionTime
		p.state.RestoreAwaitsFlux = status.ReadyReason(job.Status.Conditions) == backupsv1alpha1.ReasonSuspending &&
			!suspended.IsZero() && p.Now().Sub(suspended.Time) > 2*flux.SuspendGracePeriod
		return client.IgnoreNotFound(err)
	}
	if l.Fence != nil {
		p.state.Restore = fmt.Sprintf("RestoreJob %q left no EtcdCluster: create another RestoreJob. "+
			"To start with an empty etcd instead, delete Lease %s and this Etcd, and apply it again", l.Fence.Job, l.Key())
	}
	return nil
}

func (p *reconcileContext) observeCluster(ctx context.Context) error {
	live, err := lineage.RunningCluster(ctx, p.Reader, p.etcd.Namespace, p.etcd.Name)
	if live == nil {
		return err
	}
	if p.cluster, err = etcdv1alpha2.ClusterOf(live); err != nil {
		return err
	}
	p.live = live
	if err := p.observeOverrides(ctx); err != nil {
		return err
	}
	c := &Cluster{
		Deleting: live.GetDeletionTimestamp() != nil, MetadataSynced: p.metadataSynced(), Started: p.cluster.Status.ClusterID != "",
		Desired: specdiff.Replicas(p.cluster.Spec),
	}
	for _, condition := range p.cluster.Status.Conditions {
		if condition.Reason == etcdv1alpha2.ReasonBootstrapFailed {
			c.BootstrapError = cmp.Or(condition.Message, condition.Reason)
		}
	}
	p.state.Cluster = c
	return nil
}

// observeDesired compares the spec with the EtcdCluster, and both with what the members run.
func (p *reconcileContext) observeDesired(ctx context.Context) error {
	if err := p.dryRunSpec(ctx); err != nil || p.live == nil || p.desired == nil {
		return err
	}
	var err error
	if p.members, err = (&preflight.Checks{Reader: p.Reader, Writer: p.Client}).Members(ctx, p.cluster); err != nil {
		return err
	}
	c := p.state.Cluster
	c.Present, c.Ready = specdiff.Count(p.members)
	c.StaleTarget = specdiff.StaleTarget(p.cluster)
	if err := p.observeFieldRequests(ctx); err != nil {
		return err
	}
	return p.observeStep(ctx)
}

// dryRunSpec validates the spec and has the API server apply its defaults. It is skipped if the EtcdCluster already has that spec.
func (p *reconcileContext) dryRunSpec(ctx context.Context) error {
	if p.live != nil && sameSpec(p.spec, p.cluster.Spec) {
		p.desired = p.live
		return nil
	}
	if p.live != nil {
		p.state.Shrinks = p.shrinks()
	}
	if p.state.Refused = speccheck.Invalid(p.spec, p.cluster); p.state.Refused != "" || p.state.Shrinks != "" {
		return nil
	}
	raw := apis.Unstructured(gitopsv1alpha1.GroupVersion.WithKind("Etcd"))
	if err := p.Reader.Get(ctx, client.ObjectKeyFromObject(p.etcd), raw); err != nil {
		return fmt.Errorf("read Etcd %q: %w", p.etcd.Name, err)
	}
	if raw.GetGeneration() != p.etcd.Generation {
		return fmt.Errorf("Etcd %q was changed after it was validated", p.etcd.Name)
	}
	spec, _, _ := unstructured.NestedMap(raw.Object, "spec")
	err := p.applyOverrides(spec)
	if err != nil {
		return err
	}
	if p.live == nil {
		p.desired = p.newCluster(spec)
		err = p.Client.Create(ctx, p.desired.DeepCopy(), client.DryRunAll, fieldOwner)
	} else {
		p.desired = p.live.DeepCopy()
		if err = replaceSpec(p.desired, p.cluster, spec); err != nil {
			return err
		}
		if err = p.keepImmutables(); err != nil {
			return err
		}
		err = p.Client.Patch(ctx, p.desired, client.MergeFrom(p.live), client.DryRunAll, fieldOwner)
	}
	if speccheck.Rejected(err) {
		p.state.Refused, p.desired = "the API server refuses this spec: "+err.Error()+p.storageClassHint(), nil
		return nil
	}
	return err
}

// storageClassHint returns the remedy for reverting the commit that first set a StorageClass.
func (p *reconcileContext) storageClassHint() string {
	if p.cluster == nil || p.cluster.Spec.Storage.StorageClassName == nil || p.etcd.Spec.Storage.StorageClassName != nil {
		return ""
	}
	return fmt.Sprintf(". Set spec.storage.storageClassName to %q, or to the class to migrate to", *p.cluster.Spec.Storage.StorageClassName)
}

func (p *reconcileContext) shrinks() string {
	want, has := p.spec.Storage.Size, p.cluster.Spec.Storage.Size
	if want.Cmp(has) >= 0 {
		return ""
	}
	return fmt.Sprintf("spec.storage.size: %s is less than the %s of the running etcd, and volumes cannot shrink: use %s or more",
		&want, &has, &has)
}

// observeRequests lists the requests owned by the Etcd or by this cluster, but not by an earlier cluster of the same name.
func (p *reconcileContext) observeRequests(ctx context.Context) error {
	list := &opsv1alpha1.EtcdOpsRequestList{}
	labels := client.MatchingLabels{opsv1alpha1.LabelEdited: p.etcd.Name}
	if err := p.Client.List(ctx, list, client.InNamespace(p.etcd.Namespace), labels); err != nil {
		return fmt.Errorf("list EtcdOpsRequests: %w", err)
	}
	p.requests = []opsv1alpha1.EtcdOpsRequest{}
	for _, r := range list.Items {
		if metav1.IsControlledBy(&r, p.etcd) || p.cluster != nil && metav1.IsControlledBy(&r, p.cluster) {
			p.requests = append(p.requests, r)
		}
		if recreates(&r) && !r.AwaitsWord() && !r.Status.Phase.Terminal() {
			p.state.Recreating, p.state.Replaced = r.Name, p.cluster == nil || r.CreationTimestamp.Before(&p.cluster.CreationTimestamp)
		}
	}
	slices.SortFunc(p.requests, func(a, b opsv1alpha1.EtcdOpsRequest) int {
		return cmp.Or(a.CreationTimestamp.Compare(b.CreationTimestamp.Time),
			cmp.Compare(specdiff.Rank(a.Spec.Type), specdiff.Rank(b.Spec.Type)), cmp.Compare(a.Name, b.Name))
	})
	return nil
}
