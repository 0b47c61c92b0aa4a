package etcdoperator

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/url"
	"slices"
	"strings"

	"go.etcd.io/etcd/api/v3/etcdserverpb"
	clientv3 "go.etcd.io/etcd/client/v3"
	"k8s.io/apimachinery/pkg/api/meta"
	ctrl "sigs.k8s.io/controller-runtime"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/controller/controllerutil"

	etcdv1alpha2 "github.com/cozy-etcd/cozy-etcd/controller/api/etcdoperator/v1alpha2"
	"github.com/cozy-etcd/cozy-etcd/tests/env/etcdoperator/node"
)

// byAge sorts members oldest first. Names break ties, because creation times have a resolution of one second.
func byAge(ms []etcdv1alpha2.EtcdMember) []etcdv1alpha2.EtcdMember {
	slices.SortFunc(ms, func(a, b etcdv1alpha2.EtcdMember) int {
		return cmp.Or(a.CreationTimestamp.Compare(b.CreationTimestamp.Time), cmp.Compare(a.Name, b.Name))
	})
	return ms
}

// bootstrap creates the seed member. The API server generates its name, so fields that depend on the name need a second
// write.
func (c clusters) bootstrap(ctx context.Context, p *clusterState) (ctrl.Result, error) {
	seed := p.seed()
	if seed == nil {
		seed = c.newMember(p.cluster, true)
		if err := c.create(ctx, p.cluster, seed); err != nil {
			return ctrl.Result{}, err
		}
		before := seed.DeepCopy()
		seed.Status.IsVoter = true
		if err := c.client.Status().Patch(ctx, seed, client.MergeFrom(before)); err != nil {
			return ctrl.Result{}, err
		}
	}
	if err := c.complete(ctx, seed, seed.Name+"="+peerURL(seed)); err != nil {
		return ctrl.Result{}, err
	}
	return c.awaitSeed(ctx, p, seed)
}

// awaitSeed sets WaitingForSeed. The reconcile that creates the seed calls it too, because on a busy machine the Pod
// may already exist by the next one.
func (c clusters) awaitSeed(ctx context.Context, p *clusterState, seed *etcdv1alpha2.EtcdMember) (ctrl.Result, error) {
	setCondition(p.cluster, etcdv1alpha2.ConditionProgressing, true, etcdv1alpha2.ReasonWaitingForSeed,
		fmt.Sprintf("seed member %q has no Pod yet", seed.Name))
	return c.requeue(), c.save(ctx, p)
}

func (c clusters) create(ctx context.Context, cluster *etcdv1alpha2.EtcdCluster, m *etcdv1alpha2.EtcdMember) error {
	if err := controllerutil.SetControllerReference(cluster, m, c.scheme); err != nil {
		return err
	}
	return c.client.Create(ctx, m)
}

// complete sets the fields that a member's Pod needs to start.
func (c clusters) complete(ctx context.Context, m *etcdv1alpha2.EtcdMember, initialCluster string) error {
	before := m.DeepCopy()
	m.Spec.InitialCluster = initialCluster
	m.Labels = memberLabels(m.Spec.ClusterName, m.Name, m.Spec.AdditionalMetadata)
	return c.client.Patch(ctx, m, client.MergeFrom(before))
}

// discover waits for the seed to respond. Available becomes True here, before any member is ready.
func (c clusters) discover(ctx context.Context, p *clusterState) (ctrl.Result, error) {
	seed := p.seed()
	if seed.Status.PodName == "" {
		return c.awaitSeed(ctx, p, seed)
	}
	if meta.FindStatusCondition(p.cluster.Status.Conditions, etcdv1alpha2.ConditionAvailable) == nil {
		return c.unreachable(ctx, p, nil) // a new Pod does not respond yet
	}

	var id uint64
	onlySeed := []etcdv1alpha2.EtcdMember{*seed}
	err := c.withEtcd(ctx, p.cluster, onlySeed, func(ctx context.Context, etcd *clientv3.Client) error {
		list, err := etcd.MemberList(ctx)
		if err != nil {
			return err
		}
		if len(list.Members) != 1 || memberOf(list.Members, seed) == nil {
			return errors.New("the seed is not the only member")
		}
		id = list.Header.ClusterId
		return nil
	})
	if asksForPassword(err) && !wantsAuth(p.cluster) {
		return c.authNotConfigured(ctx, p)
	}
	if err != nil {
		return c.unreachable(ctx, p, err)
	}
	p.cluster.Status.ClusterID = fmt.Sprintf("%016x", id)
	if c.opts.Mutant != AvailableOnlyWhenWhole {
		setCondition(p.cluster, etcdv1alpha2.ConditionAvailable, true, etcdv1alpha2.ReasonClusterDiscovered,
			fmt.Sprintf("etcd cluster %016x discovered", id))
	}
	return c.requeue(), c.save(ctx, p)
}

// unreachable reports the timeout that the real operator reports after five seconds, whether the connection is refused
// or hangs. Authentication errors from etcd are passed through.
func (c clusters) unreachable(ctx context.Context, p *clusterState, err error) (ctrl.Result, error) {
	if !asksForPassword(err) {
		err = context.DeadlineExceeded
	}
	setCondition(p.cluster, etcdv1alpha2.ConditionAvailable, false, etcdv1alpha2.ReasonClusterUnreachable,
		"MemberList failed: "+err.Error())
	return c.requeue(), c.save(ctx, p)
}

// authNotConfigured gives up on an etcd that requires a password if the cluster has none, because spec.auth cannot be
// added later.
func (c clusters) authNotConfigured(ctx context.Context, p *clusterState) (ctrl.Result, error) {
	const message = "etcd requires authentication, and spec.auth names no credentials"
	setCondition(p.cluster, etcdv1alpha2.ConditionAvailable, false,
		etcdv1alpha2.ReasonAuthRequiredNotConfigured, message)
	setCondition(p.cluster, etcdv1alpha2.ConditionDegraded, true, etcdv1alpha2.ReasonAuthRequiredNotConfigured, message)
	return ctrl.Result{}, c.save(ctx, p)
}

// pending returns a member that etcd may not know yet, because the operator crashed between two writes.
func pending(p *clusterState) *etcdv1alpha2.EtcdMember {
	for i := range p.running {
		if m := &p.running[i]; !m.Spec.Bootstrap && m.Spec.InitialCluster == "" {
			return m
		}
	}
	return nil
}

// grow adds one member at a time, as a learner, once all others are ready voters. The cluster status is not refreshed
// meanwhile.
func (c clusters) grow(ctx context.Context, p *clusterState) (ctrl.Result, error) {
	if p.dormant != nil {
		before := p.dormant.DeepCopy()
		p.dormant.Spec.Dormant = false
		return c.requeue(), c.client.Patch(ctx, p.dormant, client.MergeFrom(before))
	}
	joining := pending(p)
	if joining == nil {
		allReady := p.ready() >= len(p.running)
		if !allReady || c.mayNotGrow(p) {
			return c.requeue(), nil
		}
	}

	known := slices.DeleteFunc(slices.Clone(p.running),
		func(m etcdv1alpha2.EtcdMember) bool { return joining != nil && m.Name == joining.Name })
	err := c.withEtcd(ctx, p.cluster, known, func(call context.Context, etcd *clientv3.Client) error {
		list, err := etcd.MemberList(call)
		if err != nil {
			return err
		}
		if joining == nil {
			if learner := learnerIn(list.Members); learner != nil {
				_, err := etcd.MemberPromote(call, learner.ID)
				return errors.Join(err, errPromoted)
			}
			joining = c.newMember(p.cluster, false)
			if err := c.create(ctx, p.cluster, joining); err != nil {
				return err
			}
		}
		return c.join(ctx, call, etcd, list.Members, joining)
	})
	if err != nil {
		return c.requeue(), nil //nolint:nilerr // retried in the next reconcile, as in the real operator
	}
	return c.requeue(), nil
}

// errPromoted ends a reconcile after a promotion.
var errPromoted = errors.New("learner promoted, continuing in the next reconcile")

func (c clusters) mayNotGrow(p *clusterState) bool {
	limit := c.Faults.in(p.cluster.Namespace).NoMembersBeyond
	if limit == nil {
		return false
	}
	n := limit(p.cluster.Namespace, p.cluster.Name)
	return n >= 0 && len(p.running) >= n
}

// join adds a member to etcd if necessary, and sets its initial cluster from etcd's member list.
func (c clusters) join(
	ctx, call context.Context, etcd *clientv3.Client, known []*etcdserverpb.Member, m *etcdv1alpha2.EtcdMember,
) error {
	if memberOf(known, m) == nil {
		added, err := etcd.MemberAddAsLearner(call, []string{node.ToLoopback(peerURL(m))})
		if err != nil {
			return err
		}
		known = added.Members
	}
	var parts []string
	for _, e := range known {
		announced := node.FromLoopback(e.PeerURLs[0])
		u, err := url.Parse(announced)
		if err != nil {
			return err
		}
		name, _, _ := strings.Cut(u.Hostname(), ".")
		parts = append(parts, name+"="+announced)
	}
	slices.Sort(parts)
	return c.complete(ctx, m, strings.Join(parts, ","))
}

// shrink removes the newest member. The last member is made dormant instead.
func (c clusters) shrink(ctx context.Context, p *clusterState) (ctrl.Result, error) {
	victim := &p.running[len(p.running)-1]
	if p.desired() == 0 && len(p.running) == 1 {
		before := victim.DeepCopy()
		victim.Spec.Dormant = true
		return c.requeue(), c.client.Patch(ctx, victim, client.MergeFrom(before))
	}
	return c.requeue(), c.deleteMember(ctx, victim)
}

// promote promotes a learner that has caught up. It reports whether there was a learner or no answer, in which case
// another reconcile is needed.
func (c clusters) promote(ctx context.Context, p *clusterState) bool {
	if len(p.running) == 0 {
		return false
	}
	// If the operator cannot even log in, use the last known state.
	learner := slices.ContainsFunc(p.running, func(m etcdv1alpha2.EtcdMember) bool { return !m.Status.IsVoter })
	unanswered := false
	_ = c.withEtcd(ctx, p.cluster, p.running, func(call context.Context, etcd *clientv3.Client) error {
		list, err := etcd.MemberList(call)
		if err != nil {
			unanswered = true
			return err
		}
		if err := c.setVoters(ctx, p, list.Members); err != nil {
			return err
		}
		l := learnerIn(list.Members)
		if learner = l != nil; learner && c.mayPromote(p) {
			_, err = etcd.MemberPromote(call, l.ID)
		}
		return err
	})
	return learner || unanswered
}

func (c clusters) mayPromote(p *clusterState) bool {
	plan := c.Faults.in(p.cluster.Namespace)
	awaitsReadiness := plan.ReadyBeforePromotion && p.ready() < len(p.running)
	return !plan.HoldPromotion && !awaitsReadiness
}

// setVoters copies each member's voting state from etcd to its status.
func (c clusters) setVoters(ctx context.Context, p *clusterState, known []*etcdserverpb.Member) error {
	for i := range p.running {
		m := &p.running[i]
		e := memberOf(known, m)
		if e == nil || m.Status.IsVoter != e.IsLearner {
			continue
		}
		before := m.DeepCopy()
		m.Status.IsVoter = !e.IsLearner
		if err := c.client.Status().Patch(ctx, m, client.MergeFrom(before)); err != nil {
			return err
		}
	}
	return nil
}

func memberOf(known []*etcdserverpb.Member, m *etcdv1alpha2.EtcdMember) *etcdserverpb.Member {
	for _, e := range known {
		if e.Name == m.Name || slices.Contains(e.PeerURLs, node.ToLoopback(peerURL(m))) {
			return e
		}
	}
	return nil
}

func learnerIn(known []*etcdserverpb.Member) *etcdserverpb.Member {
	for _, e := range known {
		if e.IsLearner {
			return e
		}
	}
	return nil
}
