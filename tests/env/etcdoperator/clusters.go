package etcdoperator

import (
	"context"
	"fmt"
	"time"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/utils/ptr"
	ctrl "sigs.k8s.io/controller-runtime"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/controller/controllerutil"

	etcdv1alpha2 "github.com/cozy-etcd/cozy-etcd/controller/api/etcdoperator/v1alpha2"
)

// clusters reconciles EtcdClusters, one step per reconcile.
type clusters struct{ *Operator }

// clusterState is an EtcdCluster with its members.
type clusterState struct {
	cluster  *etcdv1alpha2.EtcdCluster
	before   *etcdv1alpha2.EtcdCluster
	running  []etcdv1alpha2.EtcdMember // neither deleted nor dormant, oldest first
	dormant  *etcdv1alpha2.EtcdMember
	deleting bool // a member is being deleted
	// unsettled is set if a promotion or the enabling of authentication needs another reconcile.
	unsettled bool
}

func (p *clusterState) desired() int { return int(p.cluster.Status.Observed.Replicas) }

func (p *clusterState) seed() *etcdv1alpha2.EtcdMember {
	for i := range p.running {
		if p.running[i].Spec.Bootstrap {
			return &p.running[i]
		}
	}
	return nil
}

func (p *clusterState) ready() int {
	n := 0
	for i := range p.running {
		if ready(&p.running[i]) {
			n++
		}
	}
	return n
}

// complete reports whether the latched target has been reached.
func (p *clusterState) complete() bool {
	if p.desired() == 0 {
		return len(p.running) == 0
	}
	return p.cluster.Status.ClusterID != "" && len(p.running) == p.desired() && p.ready() == p.desired()
}

func (c clusters) Reconcile(ctx context.Context, req ctrl.Request) (ctrl.Result, error) {
	if c.Faults.in(req.Namespace).Frozen {
		return c.requeue(), nil
	}
	p, err := c.loadState(ctx, req.NamespacedName)
	if err != nil || p == nil {
		return ctrl.Result{}, err
	}
	if err := c.ensureServices(ctx, p.cluster); err != nil {
		return ctrl.Result{}, err
	}
	if p.cluster.Status.Observed == nil {
		p.cluster.Status.ClusterToken = fmt.Sprintf("%s-%s-%s", p.cluster.Namespace, p.cluster.Name, p.cluster.UID)
		return c.latch(ctx, p, etcdv1alpha2.ReasonInitialSnapshot, "snapshotted initial spec into status.observed")
	}
	done := p.complete()
	expireNow := c.Faults.in(req.Namespace).GiveUp
	if deadline := p.cluster.Status.ProgressDeadline; !done && deadline != nil {
		if time.Now().After(deadline.Time) {
			return c.giveUp(ctx, p)
		}
		if expireNow != nil && expireNow(req.Namespace, req.Name) {
			return c.giveUp(ctx, p)
		}
	}
	if done && !latched(p.cluster) {
		return c.latch(ctx, p, etcdv1alpha2.ReasonSpecChanged, "adopting new spec after previous target reached")
	}

	result, err := c.step(ctx, p)
	if apierrors.IsConflict(err) {
		return c.requeue(), nil
	}
	return result, err
}

// step moves the cluster towards the latched target.
func (c clusters) step(ctx context.Context, p *clusterState) (ctrl.Result, error) {
	if p.cluster.Status.ClusterID == "" && p.desired() > 0 {
		if seed := p.seed(); seed == nil || seed.Spec.InitialCluster == "" {
			return c.bootstrap(ctx, p)
		}
		return c.discover(ctx, p)
	}

	switch {
	case p.deleting:
		return c.requeue(), nil
	case pending(p) != nil:
		return c.grow(ctx, p)
	case len(p.running) < p.desired():
		return c.grow(ctx, p)
	case len(p.running) > p.desired():
		return c.shrink(ctx, p)
	}

	switch {
	case p.desired() > 0 && p.ready() == 0 && resuming(p):
		return c.requeue(), nil
	case p.ready() == 0 && reportedPaused(p.cluster):
		// A resumed member answers seconds before its Pod is ready. Here, that is too brief for a call to etcd.
	case p.desired() > 0 && c.promote(ctx, p):
		p.unsettled = true
	case p.desired() > 0 && p.complete() && awaitsAuth(p.cluster):
		c.enableAuth(ctx, p)
		p.unsettled = true
	}
	return c.report(ctx, p)
}

func reportedPaused(c *etcdv1alpha2.EtcdCluster) bool {
	available := meta.FindStatusCondition(c.Status.Conditions, etcdv1alpha2.ConditionAvailable)
	return available != nil && available.Reason == etcdv1alpha2.ReasonPaused
}

// resuming reports whether a member's status still says Paused after a scale-up. Until that changes, quorum loss is not
// reported.
func resuming(p *clusterState) bool {
	for i := range p.running {
		ready := meta.FindStatusCondition(p.running[i].Status.Conditions, etcdv1alpha2.ConditionReady)
		if ready != nil && ready.Reason == etcdv1alpha2.ReasonPaused {
			return true
		}
	}
	return false
}

func (c clusters) loadState(ctx context.Context, key client.ObjectKey) (*clusterState, error) {
	cluster := &etcdv1alpha2.EtcdCluster{}
	if err := c.client.Get(ctx, key, cluster); err != nil {
		return nil, client.IgnoreNotFound(err)
	}
	if !cluster.DeletionTimestamp.IsZero() {
		return nil, nil
	}

	list := &etcdv1alpha2.EtcdMemberList{}
	if err := c.client.List(ctx, list, client.InNamespace(key.Namespace),
		client.MatchingLabels{etcdv1alpha2.LabelCluster: key.Name}); err != nil {
		return nil, err
	}
	p := &clusterState{cluster: cluster, before: cluster.DeepCopy()}
	for _, m := range byAge(list.Items) {
		switch {
		case !m.DeletionTimestamp.IsZero():
			p.deleting = true
		case !metav1.IsControlledBy(&m, cluster):
			return nil, fmt.Errorf("member %s belongs to a previous cluster with the same name", m.Name)
		case m.Spec.Dormant:
			p.dormant = m.DeepCopy()
		default:
			p.running = append(p.running, m)
		}
	}
	return p, nil
}

func (c clusters) ensureServices(ctx context.Context, cluster *etcdv1alpha2.EtcdCluster) error {
	if err := c.createOwned(ctx, cluster, headlessService(cluster)); err != nil || c.opts.Mutant == NoClientService {
		return err
	}
	return c.createOwned(ctx, cluster, clientService(cluster))
}

// createOwned creates an object unless one with the same name exists.
func (o *Operator) createOwned(ctx context.Context, owner, child client.Object) error {
	if child.GetName() != "" {
		existing, ok := child.DeepCopyObject().(client.Object)
		if ok && o.client.Get(ctx, client.ObjectKeyFromObject(child), existing) == nil {
			return nil
		}
	}
	if err := controllerutil.SetControllerReference(owner, child, o.scheme); err != nil {
		return err
	}
	err := o.client.Create(ctx, child)
	if apierrors.IsAlreadyExists(err) {
		return nil
	}
	return err
}

// latch adopts the spec as the target. Later edits wait until the target is reached or the deadline has passed.
func (c clusters) latch(ctx context.Context, p *clusterState, reason, message string) (ctrl.Result, error) {
	cluster := p.cluster
	cluster.Status.Observed = observe(cluster.Spec)
	limit := time.Duration(ptr.Deref(cluster.Spec.ProgressDeadlineSeconds, defaultDeadline)) * time.Second
	cluster.Status.ProgressDeadline = new(metav1.NewTime(time.Now().Add(limit)))
	setCondition(cluster, etcdv1alpha2.ConditionProgressing, true, reason, message)
	if err := c.save(ctx, p); err != nil {
		return ctrl.Result{}, err
	}
	return ctrl.Result{RequeueAfter: time.Millisecond}, nil
}

// giveUp handles an exceeded deadline. It is final before the first discovery. After that, a spec change starts another
// attempt.
func (c clusters) giveUp(ctx context.Context, p *clusterState) (ctrl.Result, error) {
	if p.cluster.Status.ClusterID != "" && !latched(p.cluster) {
		return c.latch(ctx, p, "RetryAfterDeadline", "adopting updated spec after previous deadline")
	}
	reason := etcdv1alpha2.ReasonDeadlineExceeded
	hint := "deadline exceeded; edit spec to retry, or delete the cluster"
	fact := "could not reach the target within deadline"
	if p.cluster.Status.ClusterID == "" {
		reason = etcdv1alpha2.ReasonBootstrapFailed
		hint = "bootstrap deadline exceeded; delete the cluster and recreate to recover"
		fact = fmt.Sprintf("could not bootstrap %d-member cluster within deadline", p.desired())
	}
	setCondition(p.cluster, etcdv1alpha2.ConditionProgressing, false, reason, hint)
	setCondition(p.cluster, etcdv1alpha2.ConditionAvailable, false, reason, fact)
	return ctrl.Result{}, c.save(ctx, p)
}

// save writes the status if it has changed.
func (c clusters) save(ctx context.Context, p *clusterState) error {
	p.cluster.Status.Selector = etcdv1alpha2.LabelCluster + "=" + p.cluster.Name
	data, err := client.MergeFrom(p.before).Data(p.cluster)
	if err != nil || string(data) == "{}" {
		return err
	}
	return c.client.Status().Patch(ctx, p.cluster,
		client.MergeFromWithOptions(p.before, client.MergeFromWithOptimisticLock{}))
}
