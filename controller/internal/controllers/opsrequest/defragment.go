package opsrequest

import (
	"cmp"
	"errors"
	"fmt"
	"time"

	policyv1 "k8s.io/api/policy/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	opsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/ops/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/controllers/opsrequest/handler"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/status"
)

// This file decides whether a Defragment restarts each member first, to move the member's clients away.

const (
	// restartAboveMiB is the size of the data from which a defragmentation disturbs clients more than a restart does.
	restartAboveMiB = 128
	// budgetLag is how long a PodDisruptionBudget may still count a restarted member as disrupted.
	budgetLag = 2 * time.Minute
)

// observeDefragmentation makes that decision just before the request starts. Afterwards it reads the stored decision.
// It must run after the request's refusal and blocker are known.
func (rc *reconcileContext) observeDefragmentation() error {
	s := &rc.state
	if !rc.isDefragment() || s.Ended {
		return nil
	}
	if s.hasStarted() {
		if stored := rc.Request.Status; !stored.RestartsFirst {
			s.NoRestartCause = cmp.Or(stored.NoRestartCause,
				"the CRD of EtcdOpsRequest is outdated")
		}
		return nil
	}
	mustWait := s.Blocked != nil || s.membersMissing()
	aboutToStart := s.Lock.Held && s.Refused == nil && !mustWait
	if !aboutToStart {
		return nil
	}

	if s.NoRestartCause = rc.restartsRuledOut(); s.NoRestartCause != "" {
		return nil
	}
	obstacle, err := handler.FirstRefusal(
		rc.restartRefusal,
		func() (*Refusal, error) { return rc.checkMembersReturn(s.remainingMembers()...) },
		rc.tryEvictions,
	)
	switch {
	case err != nil:
		return err
	case obstacle == nil:
		s.RestartsFirst = true
	case obstacle.Reason == opsv1alpha1.ReasonWaitingForQuorum && !s.deadlineExceeded():
		s.Blocked = obstacle
	default:
		s.NoRestartCause = status.Brief(obstacle.Message)
	}
	return nil
}

// restartsRuledOut explains why the cluster's settings or data call for no restart. It is empty if they do.
func (rc *reconcileContext) restartsRuledOut() string {
	changes := opsv1alpha1.ChangesPolicy(rc.Cluster.Annotations[opsv1alpha1.AnnotationChanges])
	large := rc.FindMember(func(m *handler.Member) bool { return m.Answer.DBInUse > restartAboveMiB<<20 })
	switch {
	case large == nil:
		return fmt.Sprintf("at most %d MiB are in use, so the pause is short", restartAboveMiB)
	case rc.Replicas < 3:
		return "the cluster has fewer than three members"
	case rc.Cluster.Spec.Storage.Medium != "":
		return "spec.storage.medium is Memory"
	case rc.NoSpace():
		return "the database is full (alarm NOSPACE)"
	case changes != opsv1alpha1.ChangesAutomatic:
		return `the annotation cozy-etcd.io/changes is not Automatic`
	}
	return ""
}

// tryEvictions evicts each member's Pod in a dry run. If the PodDisruptionBudget may only lag behind a member that has
// just become ready, the refusal has the reason WaitingForQuorum.
func (rc *reconcileContext) tryEvictions() (*Refusal, error) {
	justReady := rc.FindMember(func(m *handler.Member) bool {
		return rc.Now.Sub(m.ReadyCondition().LastTransitionTime.Time) < budgetLag
	})
	for _, m := range rc.Members {
		if m.Pod == nil {
			continue
		}
		eviction := &policyv1.Eviction{
			Namespace: m.Namespace, Name: m.Pod.Name,
			DeleteOptions: &metav1.DeleteOptions{DryRun: []string{metav1.DryRunAll}},
		}
		err := rc.Client.SubResource("eviction").Create(rc.ctx, m.Pod.DeepCopy(), eviction, client.DryRunAll)
		if client.IgnoreNotFound(err) == nil {
			continue
		}

		var answer apierrors.APIStatus
		if refused := errors.As(err, &answer) && !apierrors.IsTimeout(err); !refused {
			return nil, fmt.Errorf("evict member %s in a dry run: %w", m.Name, err)
		}
		reason := opsv1alpha1.ReasonMembersNotAdmitted
		if apierrors.IsTooManyRequests(err) && justReady != nil {
			reason = opsv1alpha1.ReasonWaitingForQuorum
		}
		return handler.Refuse(reason, "the eviction of member %s would be refused: %v", m.Name, err), nil
	}
	return nil, nil
}

// describeDefragmentation is the proposal of a Defragment.
func (rc *reconcileContext) describeDefragmentation() string {
	const summary = "would defragment the members one at a time"
	if cause := rc.restartsRuledOut(); cause != "" {
		return summary + pauseNotice(cause)
	}
	return summary + ", and if possible restart each first, so that its clients move to the others"
}

// pauseNotice continues a message of a Defragment that restarts no member. It is empty without a cause.
func pauseNotice(noRestartCause string) string {
	return optional(". A member's clients pause while it is defragmented. No member is restarted, because ",
		noRestartCause)
}
