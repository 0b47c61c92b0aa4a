package gitops

import (
	"context"
	"slices"
	"time"

	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	etcdv1alpha2 "github.com/cozy-etcd/cozy-etcd/controller/api/etcdoperator/v1alpha2"
	gitopsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/gitops/v1alpha1"
	opsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/ops/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/etcd/specdiff"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/status"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/text"
)

// observeStep finds the first part that the cluster or its members do not have.
func (p *reconcileContext) observeStep(ctx context.Context) error {
	want, err := etcdv1alpha2.ClusterOf(p.desired)
	if err != nil {
		return err
	}
	edits := p.edits(want)
	for i, pt := range parts {
		step := &Step{Part: pt.String(), Written: pt.same(want.Spec, p.cluster.Spec), Upgrade: i == len(parts)-1 && p.upgrades(want)}
		at, err := p.editOf(ctx, pt.requestType, edits)
		if err != nil {
			return err
		}
		if at >= 0 {
			p.observeEdit(step, edits[at])
		}
		if pt.field == "replicas" && !step.Written && p.scales(want.Spec) {
			p.observeScaling(step)
		}
		if at >= 0 || !step.Written {
			p.state.Cluster.Next, p.next = step, &parts[i]
			p.migrateInstead()
			p.observeSharedRestart(step, want, edits)
			return nil
		}
	}
	p.observeRemaining()
	return nil
}

// observeSharedRestart extends the step by the later parts that are written with it.
func (p *reconcileContext) observeSharedRestart(step *Step, want *etcdv1alpha2.EtcdCluster, edits []specdiff.Edit) {
	if step.Request != nil && step.Request.Failed || !specdiff.Restarts(p.next.requestType) {
		return
	}
	if p.later = p.laterParts(want, edits); len(p.later) == 0 {
		return
	}
	var names []string
	if !step.Written {
		names = append(names, step.Part)
	}
	for _, pt := range p.later {
		names = append(names, pt.String())
	}
	step.Part, step.Written = text.List(names), false
}

// laterParts returns the parts that the EtcdCluster lacks, and that one rolling restart can apply together with the next part. They keep
// their order: none overtakes a part that has failed, or a change of replicas.
func (p *reconcileContext) laterParts(want *etcdv1alpha2.EtcdCluster, edits []specdiff.Edit) (later []part) {
	for _, pt := range p.partsAfterNext() {
		step := &Step{}
		if at := slices.IndexFunc(edits, func(e specdiff.Edit) bool { return e.Type == pt.requestType }); at >= 0 {
			p.observeEdit(step, edits[at])
		}
		waits := pt.requestType == opsv1alpha1.UpdateVersion && p.upgrades(want) && p.state.incomplete()
		switch {
		case step.Request != nil && step.Request.Failed:
			return later
		case pt.same(want.Spec, p.cluster.Spec):
		case waits || !specdiff.SharesRestart(pt.requestType, want.Spec.Version, p.members):
			return later
		default:
			later = append(later, pt)
		}
	}
	return later
}

func (p *reconcileContext) partsAfterNext() []part {
	return parts[slices.IndexFunc(parts, func(pt part) bool { return pt.field == p.next.field })+1:]
}

// upgrades reports whether no member runs the version yet. A new version waits for all members. A revert does not, because the reverted
// version may be why a member is down.
func (p *reconcileContext) upgrades(want *etcdv1alpha2.EtcdCluster) bool {
	return p.state.Cluster.Started &&
		!slices.ContainsFunc(p.members, func(m specdiff.Member) bool { return m.RunningVersion() == want.Spec.Version })
}

// edits returns the parts of the spec that have to be rolled out to running members before the next part is written.
func (p *reconcileContext) edits(want *etcdv1alpha2.EtcdCluster) []specdiff.Edit {
	if !p.state.Cluster.Started {
		return nil
	}
	edits := specdiff.Edits(want.Spec, specdiff.Active(p.cluster, p.members))
	if p.scalesOutFirst(want) {
		return slices.DeleteFunc(edits, func(e specdiff.Edit) bool { return e.Type != opsv1alpha1.VolumeExpansion })
	}
	return edits
}

// migrateInstead replaces a volume expansion with a pending storage migration. The old class may not allow expansion, and the new
// volumes get the new size anyway.
func (p *reconcileContext) migrateInstead() {
	for _, a := range p.fieldRequests {
		if p.next.requestType == opsv1alpha1.VolumeExpansion && a.Spec.Type == opsv1alpha1.StorageMigration {
			p.setNextStep(a)
		}
	}
}

// policy returns annotation cozy-etcd.io/changes, or "" if that is Automatic.
func (p *reconcileContext) policy() string {
	if policy := p.cluster.Annotations[opsv1alpha1.AnnotationChanges]; policy != opsv1alpha1.ChangesAutomatic {
		return policy
	}
	return ""
}

// observeRemaining finds what is left once all parts are rolled out: a request that is still running, or else an immutable field.
func (p *reconcileContext) observeRemaining() {
	if len(p.fieldRequests) > 0 { // last, so that no other commit waits for a confirmation
		p.setNextStep(p.fieldRequests[0])
	}
	for i := range p.requests {
		if r := &p.requests[i]; r.Status.StartedAt != nil && !r.Status.Phase.Terminal() {
			p.state.Cluster.Next = &Step{Part: "the last change", Written: true, Request: requestOf(r)}
		}
	}
}

// editOf returns the index of the edit of a type, or -1. Resources that an autoscaler manages need no edit.
func (p *reconcileContext) editOf(ctx context.Context, requestType opsv1alpha1.Type, edits []specdiff.Edit) (int, error) {
	at := slices.IndexFunc(edits, func(e specdiff.Edit) bool { return e.Type == requestType })
	if at < 0 || requestType != opsv1alpha1.VerticalScaling {
		return at, nil
	}
	autoscaler, err := specdiff.ActiveAutoscaler(ctx, p.Reader, p.cluster, p.members)
	if err != nil || autoscaler != "" {
		return -1, err
	}
	return at, nil
}

// observeEdit reads the state of an edit's request, and whether the members share a previous value.
func (p *reconcileContext) observeEdit(step *Step, edit specdiff.Edit) {
	switch request := edit.Request(p.cluster, p.requests...); {
	case request.UID == "":
		step.Request = p.recentDenial(request.Name)
	case request.Status.Phase == opsv1alpha1.Denied &&
		specdiff.DenialLifted(p.cluster, p.members, status.ReadyReason(request.Status.Conditions), request.Status.CompletedAt):
		// It is about to be recreated.
	default:
		step.Request = requestOf(request)
		step.Request.Recorded = isRecorded(p.etcd, request.Name)
	}
	step.Policy = p.policy()
	_, step.Uniform = p.runningSpec(edit.Type)
}

func requestOf(r *opsv1alpha1.EtcdOpsRequest) *Request {
	request := &Request{
		Name: r.Name, Message: r.Status.Message, AwaitsApproval: r.AwaitsWord(), Recreates: recreates(r),
		Failed:    r.Status.Phase == opsv1alpha1.Failed || r.Status.Phase == opsv1alpha1.Denied,
		Automatic: r.Annotations[opsv1alpha1.AnnotationAutoApprove] == "true",
	}
	if c := r.ApprovalWithheld(); c != nil {
		request.Withheld = c.Message
	}
	return request
}

// isRecorded reports whether the status history of the current generation lists a request as ended.
func isRecorded(e *gitopsv1alpha1.Etcd, name string) bool {
	return slices.ContainsFunc(e.Status.GitOps.Generations, func(g gitopsv1alpha1.Generation) bool {
		return g.Generation == e.Generation && slices.ContainsFunc(g.Requests, func(r gitopsv1alpha1.ChangeRequest) bool {
			return r.Name == name && r.Phase.Terminal()
		})
	})
}

// denialTTL is the time after which a denied value is retried, in case the cause is gone.
const denialTTL = 10 * time.Minute

// recentDenial returns a denied request of the current generation from the status history, or nil if there is none or it has expired.
// The request itself was deleted when its value was rolled back. A denial also ends once the Etcd has moved on, as it does when an
// autoscaler withdraws the value: that changes no generation.
func (p *reconcileContext) recentDenial(name string) *Request {
	if status.ReadyReason(p.etcd.Status.Conditions) != gitopsv1alpha1.ReasonRequestFailed {
		return nil
	}
	var since *metav1.Time
	if c := meta.FindStatusCondition(p.etcd.Status.Conditions, status.Stalled); c != nil {
		since = &c.LastTransitionTime
	}
	for _, g := range p.etcd.Status.GitOps.Generations {
		for _, r := range g.Requests {
			if g.Generation != p.etcd.Generation || r.Name != name || r.Phase != opsv1alpha1.Denied {
				continue
			}
			if since != nil && p.Now().Sub(since.Time) >= denialTTL || specdiff.DenialLifted(p.cluster, p.members, r.Reason, since) {
				return nil
			}
			return &Request{Name: name, Message: r.Message, Failed: true}
		}
	}
	return nil
}

// runningSpec returns the cluster's spec with one part as the members run it. It returns false if they differ from each other.
func (p *reconcileContext) runningSpec(requestType opsv1alpha1.Type) (etcdv1alpha2.EtcdClusterSpec, bool) {
	spec := p.cluster.Spec
	if len(p.members) == 0 {
		return spec, false
	}
	switch first := p.members[0].Spec; requestType {
	case opsv1alpha1.VerticalScaling:
		spec.Resources = first.Resources
	case opsv1alpha1.Reconfigure:
		spec.Options = first.Options
	case opsv1alpha1.UpdateVersion:
		spec.Version = first.Version
	}
	return spec, !slices.ContainsFunc(specdiff.Edits(spec, p.members), func(e specdiff.Edit) bool { return e.Type == requestType })
}
