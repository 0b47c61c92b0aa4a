package gitops

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/controller/controllerutil"

	etcdv1alpha2 "github.com/cozy-etcd/cozy-etcd/controller/api/etcdoperator/v1alpha2"
	gitopsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/gitops/v1alpha1"
	opsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/ops/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/api/readable"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/etcd/specdiff"
)

// reconcileContext is what one pass has read, and what it works with.
type reconcileContext struct {
	*Reconciler
	etcd     *gitopsv1alpha1.Etcd
	live     *unstructured.Unstructured // nil where there is none
	cluster  *etcdv1alpha2.EtcdCluster  // the same, as far as its type is known
	wanted   *unstructured.Unstructured // as the API server would store it
	members  []specdiff.Member
	requests []opsv1alpha1.EtcdOpsRequest // of this cluster and of this Etcd, the oldest first
	next     *part
	asks     []ask
	asked    *opsv1alpha1.EtcdOpsRequest // by the next step
	obsolete *opsv1alpha1.EtcdOpsRequest
	// noBackupClass says why the data could be kept nowhere while the etcd is made anew.
	noBackupClass string
	seen          Observed
}

// observe reads everything uncached but the requests, which are only told of.
func (r *Reconciler) observe(ctx context.Context, e *gitopsv1alpha1.Etcd) (Observed, *reconcileContext, error) {
	p := &reconcileContext{Reconciler: r, etcd: e}
	s := &p.seen
	s.Name, s.Deleting, s.Held = e.Name, !e.DeletionTimestamp.IsZero(), controllerutil.ContainsFinalizer(e, gitopsv1alpha1.Finalizer)
	s.Unclear, s.Had = readable.Problem(e), e.Status.ClusterID != ""
	p.observeDeletionPolicy()
	err := p.observeRestore(ctx)
	if err == nil {
		err = p.observeCluster(ctx)
	}
	if err == nil {
		err = p.observeRequests(ctx)
	}
	if err == nil {
		err = p.observeUsers(ctx)
	}
	if err != nil || s.Deleting || s.Unclear != "" || s.Restore != "" || s.Recreating != "" {
		return *s, p, err
	}
	err = p.observeWish(ctx)
	return *s, p, err
}

// observeRestore looks who replaces the cluster. A restore captures it, deletes it and makes it anew, and after one that has failed only another may do so.
func (p *reconcileContext) observeRestore(ctx context.Context) error {
	l, err := p.Locks.Get(ctx, p.etcd.Namespace, p.etcd.Name)
	if err != nil {
		return err
	}
	if h := l.Holder; h != nil && h.Kind == "RestoreJob" {
		ended, err := p.Locks.Ended(ctx, p.etcd.Namespace, *h)
		if err != nil {
			return err
		}
		if !ended {
			p.seen.Restore = fmt.Sprintf("%s works on this etcd", h)
			return nil
		}
	}
	if l.Fence != nil {
		p.seen.Restore = fmt.Sprintf("RestoreJob %q has left no EtcdCluster: create another one. If an empty etcd is wanted, delete Lease %s and this Etcd, and apply it again", l.Fence.Job, l.Key())
	}
	return nil
}

func (p *reconcileContext) observeCluster(ctx context.Context) error {
	live := etcdv1alpha2.WholeCluster()
	err := p.Reader.Get(ctx, client.ObjectKeyFromObject(p.etcd), live)
	if apierrors.IsNotFound(err) {
		return nil
	}
	if err != nil {
		return fmt.Errorf("read EtcdCluster %q: %w", p.etcd.Name, err)
	}
	if p.cluster, err = etcdv1alpha2.ClusterOf(live); err != nil {
		return err
	}
	p.live = live
	c := &Cluster{
		Deleting: live.GetDeletionTimestamp() != nil, Marked: p.marked(), Started: p.cluster.Status.ClusterID != "", Wanted: specdiff.Replicas(p.cluster.Spec),
	}
	for _, condition := range p.cluster.Status.Conditions {
		if condition.Reason == etcdv1alpha2.ReasonBootstrapFailed {
			c.GaveUp = cmp.Or(condition.Message, condition.Reason)
		}
	}
	p.seen.Cluster = c
	return nil
}

// observeWish compares the spec with the cluster, and both with what members run.
func (p *reconcileContext) observeWish(ctx context.Context) error {
	if err := p.tryWish(ctx); err != nil || p.live == nil || p.wanted == nil {
		return err
	}
	var err error
	if p.members, err = specdiff.Members(ctx, p.Reader, p.cluster); err != nil {
		return err
	}
	c := p.seen.Cluster
	c.Present, c.Ready = specdiff.Count(p.members)
	c.StaleTarget = specdiff.StaleTarget(p.cluster)
	if err := p.observeAsks(ctx); err != nil {
		return err
	}
	return p.observeStep(ctx)
}

// tryWish asks the API server what it would make of the spec. Where the EtcdCluster has the same already, it need not be asked.
func (p *reconcileContext) tryWish(ctx context.Context) error {
	if p.live != nil && sameSpec(p.etcd.Spec, p.cluster.Spec) {
		p.wanted = p.live
		return nil
	}
	if p.live != nil {
		p.seen.Shrinks = p.shrinks()
	}
	if p.seen.Refused = p.invalid(); p.seen.Refused != "" || p.seen.Shrinks != "" {
		return nil
	}
	raw := &unstructured.Unstructured{}
	raw.SetGroupVersionKind(gitopsv1alpha1.GroupVersion.WithKind("Etcd"))
	if err := p.Reader.Get(ctx, client.ObjectKeyFromObject(p.etcd), raw); err != nil {
		return fmt.Errorf("read Etcd %q: %w", p.etcd.Name, err)
	}
	if raw.GetGeneration() != p.etcd.Generation {
		return fmt.Errorf("Etcd %q was changed after it was validated", p.etcd.Name)
	}
	spec, _, _ := unstructured.NestedMap(raw.Object, "spec")
	var err error
	if p.live == nil {
		p.wanted = p.newCluster(spec)
		err = p.Client.Create(ctx, p.wanted.DeepCopy(), client.DryRunAll, fieldOwner)
	} else {
		p.wanted = p.live.DeepCopy()
		if err = replaceSpec(p.wanted, p.cluster, spec); err != nil {
			return err
		}
		if err = p.keepImmutables(); err != nil {
			return err
		}
		err = p.Client.Patch(ctx, p.wanted, client.MergeFrom(p.live), client.DryRunAll, fieldOwner)
	}
	if apierrors.IsInvalid(err) || apierrors.IsBadRequest(err) || apierrors.IsForbidden(err) {
		p.seen.Refused, p.wanted = "the API server refuses this spec: "+err.Error()+p.classLeftOut(), nil
		return nil
	}
	return err
}

// classLeftOut adds the remedy for the revert of a commit that has named a StorageClass for the first time.
func (p *reconcileContext) classLeftOut() string {
	if p.cluster == nil || p.cluster.Spec.Storage.StorageClassName == nil || p.etcd.Spec.Storage.StorageClassName != nil {
		return ""
	}
	return fmt.Sprintf(". Write %q as spec.storage.storageClassName, or the class to move to", *p.cluster.Spec.Storage.StorageClassName)
}

func (p *reconcileContext) shrinks() string {
	want, has := p.etcd.Spec.Storage.Size, p.cluster.Spec.Storage.Size
	if want.Cmp(has) >= 0 {
		return ""
	}
	return fmt.Sprintf("spec.storage.size: %s is less than the %s of the running etcd, and its volumes never shrink: write %s or more", &want, &has, &has)
}

// observeRequests reads those of the Etcd, and those of this very cluster: another one of the same name has others.
func (p *reconcileContext) observeRequests(ctx context.Context) error {
	list := &opsv1alpha1.EtcdOpsRequestList{}
	if err := p.Client.List(ctx, list, client.InNamespace(p.etcd.Namespace), client.MatchingLabels{opsv1alpha1.LabelEdited: p.etcd.Name}); err != nil {
		return fmt.Errorf("list EtcdOpsRequests: %w", err)
	}
	p.requests = []opsv1alpha1.EtcdOpsRequest{}
	for _, r := range list.Items {
		if metav1.IsControlledBy(&r, p.etcd) || p.cluster != nil && metav1.IsControlledBy(&r, p.cluster) {
			p.requests = append(p.requests, r)
		}
		if recreates(&r) && !r.AwaitsWord() && !r.Status.Phase.Terminal() {
			p.seen.Recreating, p.seen.Replaced = r.Name, p.cluster == nil || r.CreationTimestamp.Before(&p.cluster.CreationTimestamp)
		}
	}
	slices.SortFunc(p.requests, func(a, b opsv1alpha1.EtcdOpsRequest) int {
		return cmp.Or(a.CreationTimestamp.Compare(b.CreationTimestamp.Time), cmp.Compare(a.Name, b.Name))
	})
	return nil
}
