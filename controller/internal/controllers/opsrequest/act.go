package opsrequest

import (
	"context"
	"encoding/json"
	"fmt"
	"time"

	corev1 "k8s.io/api/core/v1"
	policyv1 "k8s.io/api/policy/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/controller/controllerutil"

	opsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/ops/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/controllers/opsrequest/handler"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/statemachine"
)

// fieldManager is the name under which requests write.
const fieldManager = "cozy-etcd-ops"

func inContext(deed func(*reconcileContext) error) func(*reconcileContext, context.Context) error {
	return func(p *reconcileContext, ctx context.Context) error { p.ctx = ctx; return deed(p) }
}

func (p *reconcileContext) hold() error { return p.patchRequest(controllerutil.AddFinalizer) }
func (p *reconcileContext) letGo() error {
	return client.IgnoreNotFound(p.patchRequest(controllerutil.RemoveFinalizer))
}

func (p *reconcileContext) patchRequest(change func(client.Object, string) bool) error {
	before := p.Request.DeepCopy()
	change(p.Request, opsv1alpha1.Finalizer)
	return p.Client.Patch(p.ctx, p.Request, client.MergeFromWithOptions(before, client.MergeFromWithOptimisticLock{}), client.FieldOwner(fieldManager))
}

func (p *reconcileContext) takeLock() error {
	p.lock.Take(claim(p.Request))
	return p.locks.Save(p.ctx, p.lock)
}

func (p *reconcileContext) wake() error { return p.Wake(p.ctx) }

func (p *reconcileContext) unlock() error {
	p.lock.Release()
	return p.locks.Save(p.ctx, p.lock)
}

// underWay is the member that is being restarted, with what stands on it.
func (p *reconcileContext) underWay() (*handler.Member, note) {
	m := p.Named(p.seen.underWay().Name)
	return m, *p.notes[m.Name]
}

// change gives the member the new values, and notes the former ones on it. Its Pod does not change by that.
func (p *reconcileContext) change() error {
	m := p.Named(p.seen.next().Name)
	n := &note{Request: p.Request.UID, At: metav1.NewTime(p.Now)}
	if m.Pod != nil {
		n.Pod = m.Pod.UID
	}
	if p.operation.Bring == nil {
		return p.patchMember(m, n, nil)
	}
	now := m.Values()
	n.Former = &handler.Values{}
	p.operation.Bring(n.Former, &now)
	return p.bring(m, n, now)
}

// wanted is what the request brings, as the EtcdCluster has it by now.
func (p *reconcileContext) wanted() (brought handler.Values) {
	all := p.Values()
	p.operation.Bring(&brought, &all)
	return brought
}

func (p *reconcileContext) bring(m *handler.Member, n *note, values handler.Values) error {
	want := p.wanted()
	n.Wanted = &want
	p.operation.Bring(&values, &want)
	return p.patchMember(m, n, &values)
}

// changeAgain gives the member under way what the EtcdCluster says by now. A Pod that has the values of before has to go.
func (p *reconcileContext) changeAgain() error {
	m, n := p.underWay()
	if n.At, n.Missed = metav1.NewTime(p.Now), 0; m.Pod != nil {
		n.Pod = m.Pod.UID
	}
	return p.bring(m, &n, m.Values())
}

// putBack gives the member its former values again. A Pod that has the new ones has to go; one that never went has the former ones.
func (p *reconcileContext) putBack() error {
	m, n := p.underWay()
	n.Back, n.At = true, metav1.NewTime(p.Now)
	if m.Pod != nil && m.Pod.UID == n.Pod && n.Missed == 0 {
		n.Pod = ""
	} else if m.Pod != nil {
		n.Pod = m.Pod.UID
	}
	values := m.Values()
	p.operation.Bring(&values, n.Former)
	return p.patchMember(m, &n, &values)
}

// again has the present Pod go as well: the operator made it from what it knew before the change.
func (p *reconcileContext) again() error {
	m, n := p.underWay()
	n.Pod = m.Pod.UID
	n.Missed++
	return p.patchMember(m, &n, nil)
}

func (p *reconcileContext) forget() error {
	m, _ := p.underWay()
	return client.IgnoreNotFound(p.patchMember(m, nil, nil))
}

// patchMember changes exactly the version that was read: the operator writes the same object.
func (p *reconcileContext) patchMember(m *handler.Member, n *note, values *handler.Values) error {
	before := m.EtcdMember.DeepCopy()
	if values != nil {
		m.SetValues(*values)
	}
	delete(m.Annotations, opsv1alpha1.AnnotationUnderWay)
	if n != nil {
		raw, err := json.Marshal(n)
		if err != nil {
			return err
		}
		metav1.SetMetaDataAnnotation(&m.ObjectMeta, opsv1alpha1.AnnotationUnderWay, string(raw))
	}
	err := p.Client.Patch(p.ctx, m.EtcdMember, client.MergeFromWithOptions(before, client.MergeFromWithOptimisticLock{}), client.FieldOwner(fieldManager))
	return statemachine.ClassifyAPIError(err, opsv1alpha1.ReasonMemberNotBack, fmt.Sprintf("change EtcdMember %s", m.Name))
}

// evictionPause is the time between two requests that a PodDisruptionBudget refuses.
const evictionPause = 2 * time.Second

// evict asks for the end of exactly the Pod that was noted. It respects the cluster's PodDisruptionBudget, so that a drain of nodes at the same time cannot take a second one; where
// downtime is allowed, there is nothing to protect. Under an alarm no Pod is ready, so the budget refuses every eviction, a drain's too:
// the members' own answers have shown that the quorum holds.
func (p *reconcileContext) evict() error {
	m, _ := p.underWay()
	uid := types.UID(p.seen.underWay().UnderWay.Pod)
	only := metav1.Preconditions{UID: &uid}
	pod := &corev1.Pod{ObjectMeta: metav1.ObjectMeta{Namespace: m.Namespace, Name: m.Pod.Name}}
	var err error
	if p.seen.tooFew() || p.seen.underWay().Crashing || p.seen.Alarms != "" { // a budget may keep even Pods that are not ready
		err = p.Client.Delete(p.ctx, pod, client.Preconditions(only))
	} else {
		err = p.Client.SubResource("eviction").Create(p.ctx, pod, &policyv1.Eviction{ObjectMeta: pod.ObjectMeta, DeleteOptions: &metav1.DeleteOptions{Preconditions: &only}})
	}
	switch {
	case apierrors.IsNotFound(err), apierrors.IsConflict(err): // gone already, or another has its name
		return nil
	case apierrors.IsTooManyRequests(err):
		return statemachine.NewBackoffError(fmt.Errorf("the PodDisruptionBudget lets no member go now: %w", err), time.Now().Add(evictionPause))
	}
	return err
}

func (p *reconcileContext) inPlace() error {
	return p.operation.InPlace(p.ctx, &p.Context, p.Named(p.seen.next().Name))
}

func (p *reconcileContext) clearAlarm() error { return p.ClearAlarm(p.ctx) }

func (p *reconcileContext) wide() error { return p.operation.Wide.Do(p.ctx, &p.Context) }

func (p *reconcileContext) moveLeader() error {
	return p.MoveLeader(p.ctx, p.Named(p.seen.turn().Name), p.Named(p.seen.heir().Name))
}
