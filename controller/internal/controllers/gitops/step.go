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
)

// observeStep finds the first part that the cluster or its members do not have.
func (p *reconcileContext) observeStep(ctx context.Context) error {
	want, err := etcdv1alpha2.ClusterOf(p.wanted)
	if err != nil {
		return err
	}
	edits := p.edits(want)
	// A new version waits for all members. A revert does not: the version that it takes back may be why a member is down.
	upgrades := p.seen.Cluster.Started &&
		!slices.ContainsFunc(p.members, func(m specdiff.Member) bool { return m.RunningVersion() == want.Spec.Version })
	for i, one := range parts {
		step := &Step{Part: one.String(), Written: one.same(want.Spec, p.cluster.Spec), Last: i == len(parts)-1 && upgrades}
		at, err := p.editOf(ctx, one.what, edits)
		if err != nil {
			return err
		}
		if at >= 0 {
			if err := p.observeEdit(step, edits[at]); err != nil {
				return err
			}
		}
		if one.field == "replicas" && !step.Written && p.scales(want.Spec) {
			if err := p.observeScaling(step); err != nil {
				return err
			}
		}
		if at >= 0 || !step.Written {
			p.seen.Cluster.Next, p.next = step, &parts[i]
			p.migrateInstead()
			return nil
		}
	}
	p.observeLast()
	return nil
}

// edits returns the parts of the spec that have to be rolled out to running members before the next part is written.
func (p *reconcileContext) edits(want *etcdv1alpha2.EtcdCluster) []specdiff.Edit {
	if !p.seen.Cluster.Started {
		return nil
	}
	edits := specdiff.Edits(want.Spec, specdiff.Active(p.cluster, p.members))
	if p.scalesOutFirst(want) {
		return slices.DeleteFunc(edits, func(e specdiff.Edit) bool { return e.Type != opsv1alpha1.VolumeExpansion })
	}
	return edits
}

// migrateInstead keeps volumes from growing that are to be left: their class may not allow it, and the new ones have the new size.
func (p *reconcileContext) migrateInstead() {
	for _, a := range p.asks {
		if p.next.what == opsv1alpha1.VolumeExpansion && a.Spec.Type == opsv1alpha1.StorageMigration {
			p.observeAsk(a)
		}
	}
}

// mode is annotation cozy-etcd.io/changes; empty where it leaves changes to the controller.
func (p *reconcileContext) mode() string {
	if mode := p.cluster.Annotations[opsv1alpha1.AnnotationChanges]; mode != opsv1alpha1.ChangesAutomatic {
		return mode
	}
	return ""
}

// observeLast finds what is left once the members have all parts: a request that is still at work, or else an immutable field.
func (p *reconcileContext) observeLast() {
	if len(p.asks) > 0 { // last, so that no other commit waits for a confirmation
		p.observeAsk(p.asks[0])
	}
	for i := range p.requests {
		if r := &p.requests[i]; r.Status.StartedAt != nil && !r.Status.Phase.Terminal() {
			p.seen.Cluster.Next = &Step{Part: "the last change", Written: true, Request: requestOf(r)}
		}
	}
}

// editOf finds the edit of a type that a request has to bring; -1 where there is none. Resources belong to an autoscaler where there is one.
func (p *reconcileContext) editOf(ctx context.Context, what opsv1alpha1.Type, edits []specdiff.Edit) (int, error) {
	at := slices.IndexFunc(edits, func(e specdiff.Edit) bool { return e.Type == what })
	if at < 0 || what != opsv1alpha1.VerticalScaling {
		return at, nil
	}
	autoscaler, err := specdiff.Autoscaler(ctx, p.Reader, p.cluster)
	if err != nil || autoscaler != "" {
		return -1, err
	}
	return at, nil
}

// observeEdit looks how far the request for an edit is, and what the members have instead.
func (p *reconcileContext) observeEdit(step *Step, edit specdiff.Edit) error {
	request, err := edit.Request(p.cluster, p.requests...)
	if err != nil {
		return err
	}
	switch {
	case request.UID == "":
		step.Request = p.denied(request.Name)
	case request.Status.Phase == opsv1alpha1.Denied && specdiff.DenialLifted(p.cluster, p.members, specdiff.ReasonOf(request), request.Status.CompletedAt):
		// It is about to be recreated.
	default:
		step.Request = requestOf(request)
		step.Request.Noted = noted(p.etcd, request.Name)
	}
	step.Mode = p.mode()
	_, step.Shared = p.former(edit.Type)
	return nil
}

func requestOf(r *opsv1alpha1.EtcdOpsRequest) *Request {
	request := &Request{
		Name: r.Name, Message: r.Status.Message, Waits: r.AwaitsWord(), Recreates: recreates(r),
		Failed:    r.Status.Phase == opsv1alpha1.Failed || r.Status.Phase == opsv1alpha1.Denied,
		Automatic: r.Annotations[opsv1alpha1.AnnotationAutoApprove] == "true",
	}
	if c := r.ApprovalWithheld(); c != nil {
		request.Withheld = c.Message
	}
	return request
}

// noted tells that the status has the end of a request for the present generation.
func noted(e *gitopsv1alpha1.Etcd, name string) bool {
	return slices.ContainsFunc(e.Status.GitOps.Generations, func(g gitopsv1alpha1.Generation) bool {
		return g.Generation == e.Generation && slices.ContainsFunc(g.Requests, func(r gitopsv1alpha1.ChangeRequest) bool { return r.Name == name && r.Phase.Terminal() })
	})
}

// deniedFor is when a value that was denied is tried again: what spoke against it may be gone.
const deniedFor = 10 * time.Minute

// denied remembers a request that went with the value that was taken back from the EtcdCluster; nil where none was denied for this generation, or long ago.
func (p *reconcileContext) denied(name string) *Request {
	var since *metav1.Time
	if c := meta.FindStatusCondition(p.etcd.Status.Conditions, status.Stalled); c != nil {
		since = &c.LastTransitionTime
	}
	for _, g := range p.etcd.Status.GitOps.Generations {
		for _, r := range g.Requests {
			if g.Generation != p.etcd.Generation || r.Name != name || r.Phase != opsv1alpha1.Denied {
				continue
			}
			if since != nil && p.Now().Sub(since.Time) >= deniedFor || specdiff.DenialLifted(p.cluster, p.members, r.Reason, since) {
				return nil
			}
			return &Request{Name: name, Message: r.Message, Failed: true}
		}
	}
	return nil
}

// former is the cluster's spec with one part as its members run it. It is none where they differ among themselves.
func (p *reconcileContext) former(what opsv1alpha1.Type) (etcdv1alpha2.EtcdClusterSpec, bool) {
	spec := p.cluster.Spec
	if len(p.members) == 0 {
		return spec, false
	}
	switch first := p.members[0].Spec; what {
	case opsv1alpha1.VerticalScaling:
		spec.Resources = first.Resources
	case opsv1alpha1.Reconfigure:
		spec.Options = first.Options
	case opsv1alpha1.UpdateVersion:
		spec.Version = first.Version
	}
	return spec, !slices.ContainsFunc(specdiff.Edits(spec, p.members), func(e specdiff.Edit) bool { return e.Type == what })
}
