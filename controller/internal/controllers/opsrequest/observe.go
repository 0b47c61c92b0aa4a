package opsrequest

import (
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"time"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/equality"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/controller/controllerutil"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy"
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	etcdv1alpha2 "github.com/cozy-etcd/cozy-etcd/controller/api/etcdoperator/v1alpha2"
	opsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/ops/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/controllers/opsrequest/handler"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/etcd/specdiff"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/lock"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/pods"
)

// reconcileContext is what one pass has read, and what it works with.
type reconcileContext struct {
	handler.Context
	operation handler.Handler
	locks     *lock.Store
	ctx       context.Context
	lock      *lock.Lock
	notes     map[string]*note // on members, by their names
	seen      Observed
}

// note is what stands on the member under way, in AnnotationUnderWay.
type note struct {
	Request types.UID   `json:"request"`
	At      metav1.Time `json:"at"`
	// Pod is the UID of the one that has to go.
	Pod  types.UID `json:"pod"`
	Back bool      `json:"back,omitempty"`
	// Missed counts the Pods that came up without the new values.
	Missed int `json:"missed,omitempty"`
	// Former is what the member had before; nil where a restart changes nothing of it.
	Former *handler.Values `json:"former,omitempty"`
	// Wanted is what the EtcdCluster said when the member was given its new values.
	Wanted *handler.Values `json:"wanted,omitempty"`
}

// defaultTimeout is that of the CRD, for requests without one.
const defaultTimeout = 10 * time.Minute

// observe reads everything uncached: a restart must not rest on a stale cache.
func (r *Reconciler) observe(ctx context.Context, request *opsv1alpha1.EtcdOpsRequest) (Observed, *reconcileContext, error) {
	p := &reconcileContext{
		Context:   handler.Context{Dependencies: r.Dependencies, Request: request, Now: r.Now()},
		operation: operations[request.Spec.Type], locks: r.Locks, ctx: ctx, notes: map[string]*note{},
	}
	s := &p.seen
	s.Now, s.Timeout, s.Downtime = p.Now, defaultTimeout, request.Spec.AllowDowntime
	if t := request.Spec.Timeout; t != nil {
		s.Timeout = t.Duration
	}
	s.Deleting, s.Held = !request.DeletionTimestamp.IsZero(), controllerutil.ContainsFinalizer(request, opsv1alpha1.Finalizer)
	p.Patience = s.Timeout
	s.Ended, s.InPlace, s.Did = request.Status.Phase.Terminal(), p.operation.InPlace != nil, p.operation.Did
	s.Harmless, s.HalfDone, s.Replaces = p.operation.Harmless, p.operation.HalfDone, p.operation.Replaces
	if r.Leaving != nil && !s.Ended {
		s.Leaving = r.Leaving(ctx)
	}
	s.IfReady, s.Retries = request.Spec.Apply != opsv1alpha1.ApplyAlways && !s.Harmless, int(request.Spec.MaxRetries-request.Status.Retries)
	if h := request.Spec.HorizontalScaling; h != nil {
		s.Target, s.Timeout = int(h.Replicas), 2*s.Timeout // up to two members come or go at a time
	}
	if at := request.Status.StartedAt; at != nil {
		s.Started = at.Time
	}
	if at := request.Status.WaitingSince; at != nil {
		s.Waiting = at.Time
	}
	if s.Refused = invalidClusterRef(request); s.Refused != nil { // no object, and no lock, can have that name
		s.Gone = s.Refused.Message
		return *s, p, nil
	}
	for _, look := range []func() error{p.observeRestore, p.observeCluster, p.observeMembers, p.observePlanes, p.observeRequests, p.observeLock} {
		if err := look(); err != nil {
			return *s, p, err
		}
	}
	if why := unclear(request); why != nil {
		s.Refused = why
	}
	if p.Cluster == nil {
		return *s, p, nil
	}
	err := p.observeProposal()
	return *s, p, err
}

// observeProposal finds what speaks against a request, and what it would do.
func (p *reconcileContext) observeProposal() (err error) {
	s := &p.seen
	if s.Started.IsZero() && !s.Ended && s.Refused == nil {
		if s.Refused, err = p.refusal(); err != nil {
			return err
		}
	}
	if !s.Ended && s.Refused == nil && s.Restore == nil {
		if s.Blocked, err = p.blocker(); err != nil {
			return err
		}
	}
	if c := p.Request.ApprovalWithheld(); c != nil {
		s.Withheld = &Refusal{Reason: c.Reason, Message: c.Message}
	}
	if p.Request.AwaitsWord() && (!p.operation.Sleeps || s.Refused == nil) { // what cannot be is refused before anybody is asked
		s.Proposed = p.proposal()
	}
	return nil
}

func (p *reconcileContext) observeCluster() error {
	key := types.NamespacedName{Namespace: p.Request.Namespace, Name: p.Request.Spec.ClusterRef.Name}
	whole := etcdv1alpha2.WholeCluster()
	err := p.Reader.Get(p.ctx, key, whole)
	if apierrors.IsNotFound(err) {
		p.seen.Gone = fmt.Sprintf("spec.clusterRef.name: there is no EtcdCluster %q in this namespace", key.Name)
		p.seen.Refused = &Refusal{Reason: opsv1alpha1.ReasonClusterNotFound, Message: p.seen.Gone}
		return nil
	}
	if err != nil {
		return fmt.Errorf("read EtcdCluster %q: %w", key.Name, err)
	}
	p.Cluster, err = etcdv1alpha2.ClusterOf(whole)
	if err != nil {
		return err
	}
	p.Whole = whole
	p.seen.Downtime = p.seen.Downtime || opsv1alpha1.DowntimeAllowed(p.Cluster.Annotations)
	p.Size = etcdv1alpha2.DefaultReplicas
	if n := p.Cluster.Spec.Replicas; n != nil {
		p.Size = int(*n)
	}
	p.seen.Wanted = p.Size
	if !p.Cluster.DeletionTimestamp.IsZero() {
		p.seen.Gone = fmt.Sprintf("EtcdCluster %q is being deleted", key.Name)
		p.seen.Refused = &Refusal{Reason: opsv1alpha1.ReasonClusterNotFound, Message: p.seen.Gone}
	}
	return nil
}

// observeRestore looks for the RestoreJob that does the rest of the request.
func (p *reconcileContext) observeRestore() error {
	if p.Request.Spec.BackupClassName == "" || p.seen.Started.IsZero() || p.seen.Ended {
		return nil
	}
	job := &backupsv1alpha1.RestoreJob{}
	err := p.Reader.Get(p.ctx, types.NamespacedName{Namespace: p.Request.Namespace, Name: backupstrategy.SnapshotName(p.Request)}, job)
	if apierrors.IsNotFound(err) {
		if name := p.Request.Status.RestoreJob; name != "" {
			p.seen.Restore = &Restore{Name: name, Ended: true, Message: "somebody deleted it"}
		}
		return nil
	}
	if err != nil {
		return fmt.Errorf("read RestoreJob %q: %w", backupstrategy.SnapshotName(p.Request), err)
	}
	ended, err := p.locks.Ended(p.ctx, job.Namespace, lock.RestoreClaim(job))
	p.seen.Restore = &Restore{Name: job.Name, Ended: ended, Succeeded: job.Status.Phase == backupsv1alpha1.RestoreJobSucceeded, Message: job.Status.Message}
	return err
}

func (p *reconcileContext) observeMembers() error {
	if p.Cluster == nil {
		return nil
	}
	found, err := specdiff.Members(p.ctx, p.Reader, p.Cluster)
	if err != nil {
		return err
	}
	for _, m := range found {
		recorded := p.recorded(m.Name)
		p.Members = append(p.Members, &handler.Member{Member: m, Done: recorded.Current, SizeBefore: recorded.DBSizeBefore})
		if n := noteOn(m.EtcdMember, p.Request.UID); n != nil {
			p.notes[m.Name] = n
			p.seen.Brings = n.Former != nil && (p.operation.Wish != nil || !equality.Semantic.DeepEqual(n.Former, n.Wanted))
		}
	}
	if err := p.observeHealth(); err != nil {
		return err
	}
	if p.operation.Wish != nil {
		p.seen.Wish = p.operation.Wish(p.Cluster.Spec)
	}
	if p.operation.Wide != nil {
		p.seen.Wide = p.operation.Wide.Due(&p.Context)
	}
	if p.operation.Overruled != nil && !p.seen.Started.IsZero() {
		p.seen.Overruled = p.operation.Overruled(&p.Context)
	}
	p.limitToApprovedMinor()
	for _, m := range p.Members {
		p.seen.Members = append(p.seen.Members, p.factsOf(m))
	}
	return nil
}

// recorded returns what the status says about a member.
func (p *reconcileContext) recorded(member string) opsv1alpha1.MemberStatus {
	for _, s := range p.Request.Status.Members {
		if s.Name == member {
			return s
		}
	}
	return opsv1alpha1.MemberStatus{}
}

// observeHealth asks the members for their status and alarms, and checks the nodes of those that do not respond.
func (p *reconcileContext) observeHealth() (err error) {
	s := &p.seen
	if s.Ended {
		return nil
	}
	p.AskMembers(p.ctx)
	for _, m := range p.Members {
		if m.Pod == nil || m.Answer.Responded() {
			continue
		}
		if m.Stranded, err = pods.StuckTerminating(p.ctx, p.Preflight.Reader, m.Pod, p.Now); err != nil {
			return err
		}
	}
	s.Alarms, s.Full = p.AlarmNames(), p.NoSpace()
	if alarm := p.ResolvedAlarm(); alarm != nil && !p.operation.Sleeps { // a restore clears alarms itself
		s.Resolved = alarm.Type
	}
	if p.operation.Unmet != nil {
		s.Unmet = p.operation.Unmet(&p.Context)
	}
	return nil
}

// observePlanes looks at the control planes that sleep for the request, or are to.
func (p *reconcileContext) observePlanes() error {
	if !p.operation.Sleeps {
		return nil
	}
	err := p.LookAtPlanes(p.ctx)
	p.seen.Asleep, p.seen.Kept = p.Asleep(), p.seen.Gone == "" && p.Kept()
	return err
}

// noteOn reads what a request has noted on a member; nil where that is nothing, or another's.
func noteOn(m *etcdv1alpha2.EtcdMember, request types.UID) *note {
	n := &note{}
	if json.Unmarshal([]byte(m.Annotations[opsv1alpha1.AnnotationUnderWay]), n) != nil || n.Request != request {
		return nil
	}
	return n
}

func (p *reconcileContext) factsOf(m *handler.Member) Member {
	f := Member{Name: m.Name, Leads: m.Answer.Leads, Trouble: p.Trouble(m), Down: m.Down()}
	f.Healthy, f.Learner, f.Ended, f.Broken = f.Trouble == "", !m.Status.IsVoter, m.PodEnded(), p.broken(m)
	if m.Pod != nil {
		f.Pod, f.Going = string(m.Pod.UID), !m.Pod.DeletionTimestamp.IsZero()
		// A Pod counts its restarts for life, and is not ready without a quorum or with a full database either.
		f.Crashing = f.Ended || m.Answer.Error != "" && !m.Answer.Unauthorized && slices.ContainsFunc(m.Pod.Status.ContainerStatuses, p.crashLoops)
	}
	f.Current = (p.seen.InPlace || m.Pod != nil && !f.Going && !f.Ended) && p.operation.Current(&p.Context, m)
	if r := p.seen.Restore; r != nil && r.Succeeded {
		f.Current = true // it was made with what the request brings
	}
	switch {
	case f.Current:
	case p.operation.NeedsRestart != nil && p.operation.NeedsRestart(&p.Context, m):
		f.NeedsRestart = true
	case p.operation.Awaits != nil:
		f.Awaits = p.operation.Awaits(&p.Context, m)
	case !p.seen.Started.IsZero() && m.CreationTimestamp.After(p.seen.Started):
		f.Awaits = f.Trouble // the operator has made it with the new values: a restart would mend nothing
	}
	if n := p.notes[m.Name]; n != nil {
		f.UnderWay = p.underWayOf(n)
	}
	return f
}

func (p *reconcileContext) underWayOf(n *note) *UnderWay {
	u := &UnderWay{At: n.At.Time, Pod: string(n.Pod), Back: n.Back, Missed: n.Missed}
	u.Outdated = n.Wanted != nil && !equality.Semantic.DeepEqual(*n.Wanted, p.wanted())
	if n.Former != nil && p.operation.Irreversible != nil {
		u.Irreversible = p.operation.Irreversible(&p.Context, *n.Former)
	}
	return u
}

// broken reports that a member is down or corrupt, and was not ready when the request started either.
func (p *reconcileContext) broken(m *handler.Member) bool {
	since := m.CreationTimestamp
	if ready := meta.FindStatusCondition(m.Status.Conditions, etcdv1alpha2.ConditionReady); ready != nil {
		since = ready.LastTransitionTime
	}
	return !m.Ready() && !since.After(p.seen.Started) && (!m.Answer.Responded() || p.IsCorrupt(m))
}

// stableAfter is how long a container has to run for the kubelet to forget its crashes.
const stableAfter = 10 * time.Minute

func (p *reconcileContext) crashLoops(c corev1.ContainerStatus) bool {
	stable := c.State.Running != nil && p.Now.Sub(c.State.Running.StartedAt.Time) > stableAfter
	return !c.Ready && c.RestartCount >= maxCrashes && !stable
}

// maxCrashes is how often etcd may crash with new values. After five times the operator replaces the member, and makes the next one with the same values.
const maxCrashes = 3
