package etcdoperator

import (
	"context"
	"fmt"
	"slices"

	policyv1 "k8s.io/api/policy/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/api/meta"
	ctrl "sigs.k8s.io/controller-runtime"
	"sigs.k8s.io/controller-runtime/pkg/client"

	etcdv1alpha2 "github.com/cozy-etcd/cozy-etcd/controller/api/etcdoperator/v1alpha2"
)

// report updates the status once the cluster has the desired number of members, whether or not etcd answers.
func (c clusters) report(ctx context.Context, p *clusterState) (ctrl.Result, error) {
	if err := c.reconcileBudget(ctx, p); err != nil {
		return ctrl.Result{}, err
	}
	status := &p.cluster.Status
	status.ReadyMembers = int32(p.ready())
	switch {
	case p.desired() == 0:
		c.reportPaused(p)
	case onlyLearnersAreUnready(p):
		// Available and Degraded keep their values.
	default:
		c.reportHealth(p)
		if p.complete() && !p.unsettled {
			status.ProgressDeadline = nil
			setCondition(p.cluster, etcdv1alpha2.ConditionProgressing, false, etcdv1alpha2.ReasonReconciled,
				"actual state matches status.observed")
		}
	}
	if err := c.save(ctx, p); err != nil {
		return ctrl.Result{}, err
	}
	if p.unsettled || !p.complete() || !latched(p.cluster) {
		return c.requeue(), nil
	}
	return ctrl.Result{RequeueAfter: 40 * c.opts.Timing.Poll}, nil
}

// onlyLearnersAreUnready reports whether the cluster is growing towards its target, and has lost no voter.
func onlyLearnersAreUnready(p *clusterState) bool {
	isVoter := func(m etcdv1alpha2.EtcdMember) bool { return m.Status.IsVoter }
	isUnreadyVoter := func(m etcdv1alpha2.EtcdMember) bool { return m.Status.IsVoter && !ready(&m) }
	votersAreReady := slices.ContainsFunc(p.running, isVoter) && !slices.ContainsFunc(p.running, isUnreadyVoter)
	progressing := meta.IsStatusConditionTrue(p.cluster.Status.Conditions, etcdv1alpha2.ConditionProgressing)
	return progressing && votersAreReady && !p.complete()
}

func (c clusters) reportPaused(p *clusterState) {
	message := "cluster is paused (spec.replicas=0); no data has been written (cluster never bootstrapped)"
	if p.dormant != nil {
		message = "cluster is paused (spec.replicas=0); data is preserved on PVC data-" + p.dormant.Name
	}
	p.cluster.Status.ProgressDeadline = nil
	setCondition(p.cluster, etcdv1alpha2.ConditionAvailable, false, etcdv1alpha2.ReasonPaused, message)
	setCondition(p.cluster, etcdv1alpha2.ConditionDegraded, false, etcdv1alpha2.ReasonPaused, "")
	setCondition(p.cluster, etcdv1alpha2.ConditionProgressing, false, etcdv1alpha2.ReasonPaused, "")
}

func (c clusters) reportHealth(p *clusterState) {
	n := p.ready()
	want := p.desired()
	count := fmt.Sprintf("%d/%d members ready", n, want)
	switch {
	case n == want:
		setCondition(p.cluster, etcdv1alpha2.ConditionAvailable, true, etcdv1alpha2.ReasonQuorumHealthy,
			"All members are ready")
		setCondition(p.cluster, etcdv1alpha2.ConditionDegraded, false, etcdv1alpha2.ReasonQuorumHealthy, "")
	case n > want/2:
		available := c.opts.Mutant != AvailableOnlyWhenWhole
		setCondition(p.cluster, etcdv1alpha2.ConditionAvailable, available, etcdv1alpha2.ReasonQuorumAvailable, count)
		setCondition(p.cluster, etcdv1alpha2.ConditionDegraded, true, etcdv1alpha2.ReasonMembersUnhealthy, count)
	default:
		setCondition(p.cluster, etcdv1alpha2.ConditionAvailable, false,
			etcdv1alpha2.ReasonQuorumLost, count+", quorum lost")
		setCondition(p.cluster, etcdv1alpha2.ConditionDegraded, true, etcdv1alpha2.ReasonQuorumLost, "")
	}
}

// reconcileBudget maintains the PodDisruptionBudget while there is at least one voter.
func (c clusters) reconcileBudget(ctx context.Context, p *clusterState) error {
	voters := int32(0)
	for i := range p.running {
		if p.running[i].Status.IsVoter {
			voters++
		}
	}

	want := budget(p.cluster, voters)
	existing := &policyv1.PodDisruptionBudget{}
	err := c.client.Get(ctx, client.ObjectKeyFromObject(want), existing)
	switch {
	case client.IgnoreNotFound(err) != nil:
		return err
	case voters == 0 && err == nil:
		return client.IgnoreNotFound(c.client.Delete(ctx, existing))
	case voters == 0:
		return nil
	case apierrors.IsNotFound(err):
		return c.createOwned(ctx, p.cluster, want)
	case existing.Spec.MinAvailable.IntValue() != want.Spec.MinAvailable.IntValue():
		before := existing.DeepCopy()
		existing.Spec.MinAvailable = want.Spec.MinAvailable
		return c.client.Patch(ctx, existing, client.MergeFrom(before))
	}
	return nil
}
