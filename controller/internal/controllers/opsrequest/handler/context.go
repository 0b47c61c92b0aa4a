package handler

import (
	"context"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"k8s.io/apimachinery/pkg/api/meta"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"

	etcdv1alpha2 "github.com/cozy-etcd/cozy-etcd/controller/api/etcdoperator/v1alpha2"
	gitopsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/gitops/v1alpha1"
	opsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/ops/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/fault"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/location"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/verifier"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/domain/observed"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/etcd"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/etcd/members"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/etcd/specdiff"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/platform/kamaji"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/preflight"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/volumereader"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/actionlog"
)

// FieldOwner is the field manager of requests.
const FieldOwner = client.FieldOwner("cozy-etcd-ops")

// Refusal explains why a request cannot proceed.
type Refusal struct{ Reason, Message string }

// Refuse formats a refusal.
func Refuse(reason, format string, args ...any) *Refusal {
	return &Refusal{Reason: reason, Message: fmt.Sprintf(format, args...)}
}

// RefuseIfTerminal turns a terminal fault into a refusal with a prefix, such as the field name. Other errors are returned unchanged.
func RefuseIfTerminal(err error, defaultReason, prefix string) (*Refusal, error) {
	if fault.ClassOf(err) == fault.Terminal {
		return &Refusal{Reason: fault.ReasonOf(err, defaultReason), Message: prefix + err.Error()}, nil
	}
	return nil, err
}

// Context holds what one reconcile has read of a request and its cluster.
type Context struct {
	Dependencies
	Request    *opsv1alpha1.EtcdOpsRequest
	Cluster    *etcdv1alpha2.EtcdCluster
	RawCluster *unstructured.Unstructured // the same object with all its fields
	Members    []*Member                  // sorted by name
	Replicas   int                        // spec.replicas
	Now        time.Time
	// ControlPlanes are those that store their data in this etcd. They are read only for a request that scales them to zero.
	ControlPlanes []*kamaji.ControlPlane
	// Timeout is how long one member may take.
	Timeout time.Duration
}

// Dependencies are the clients and services that handlers use.
type Dependencies struct {
	Client       client.Client
	Reader       client.Reader // uncached
	MemberClient *members.Connector
	Dialer       etcd.Dialer
	Preflight    *preflight.Checks
	Locations    location.Resolver
	Objects      Objects
	// Restores checks the RestoreJob that a request would create; nil checks nothing.
	Restores Restores
	// Readers reads the volumes of members; nil reads none.
	Readers *volumereader.Readers
	// ControllerNamespace has the state of the change logs; empty reads none.
	ControllerNamespace string
}

// Objects uploads snapshots to the object store.
type Objects interface {
	Store(ctx context.Context, namespace, owner string, to location.Source,
		stream func(context.Context, io.Writer) error) (verifier.Verified, error)
}

// Member is an EtcdMember with its Pod, volume and status response.
type Member struct {
	specdiff.Member
	Answer observed.MemberStatus
	// Done records a result that cannot be observed. It is kept in the status; after a crash before that write, the step is repeated.
	Done bool
	// SizeBefore is the size of its database when this request started to defragment it; 0 until then. The status keeps it.
	SizeBefore int64
	// StuckReason explains why the Pod of an unresponsive member would not terminate, for example because its node is down.
	StuckReason string
}

// GitSpec returns the spec of the Etcd that manages the cluster in GitOps mode, or nil.
func (h *Context) GitSpec(ctx context.Context) (*etcdv1alpha2.EtcdClusterSpec, error) {
	if _, follows := h.Cluster.Annotations[gitopsv1alpha1.AnnotationWrapper]; !follows {
		return nil, nil
	}
	inGit := &gitopsv1alpha1.Etcd{}
	switch err := h.Reader.Get(ctx, client.ObjectKeyFromObject(h.Cluster), inGit); {
	case meta.IsNoMatchError(err):
		return nil, nil
	case err != nil:
		return nil, client.IgnoreNotFound(err)
	}
	return &inGit.Spec, nil
}

// Restores runs the checks of the RestoreJob that a request is going to create.
type Restores interface {
	// Precheck runs the checks of a Replace restore with these options, for a snapshot like the expected one that is stored at source.
	// It changes nothing. A terminal fault is the refusal that the restore would end with.
	Precheck(ctx context.Context, cluster types.NamespacedName, options *runtime.RawExtension, source location.Source,
		expected verifier.Verified) error
	// Blocked reports why no RestoreJob may be created now; empty if one may.
	Blocked(ctx context.Context) string
	// Ready checks that a snapshot can be stored at source right now, and that scratch space for it is free.
	Ready(ctx context.Context, namespace string, source location.Source) error
}

// MoveLeader transfers the leadership, so that clients do not have to wait for an election. Only the leader itself can do that.
func (h *Context) MoveLeader(ctx context.Context, leader, successor *Member) error {
	err := h.Maintain(ctx, leader, func(ctx context.Context, c etcd.Maintenance) error { return c.MoveTo(ctx, successor.Answer.MemberID) })
	if err == nil {
		actionlog.Log(ctx, actionlog.MoveLeader, actionlog.Member(leader.Host()),
			fmt.Sprintf("moved the leadership from member %s to %s", leader.Name, successor.Name))
	}
	return err
}

// Member returns the member with this name, or nil.
func (h *Context) Member(name string) *Member {
	return h.FindMember(func(m *Member) bool { return m.Name == name })
}

// FindMember returns the first member that matches, or nil.
func (h *Context) FindMember(matches func(*Member) bool) *Member {
	if i := slices.IndexFunc(h.Members, matches); i >= 0 {
		return h.Members[i]
	}
	return nil
}

// RequestedMember returns the member that spec.member names, or a refusal.
func (h *Context) RequestedMember() (*Member, *Refusal) {
	if m := h.Member(h.Request.Spec.Member); m != nil {
		return m, nil
	}
	var names []string
	for _, m := range h.Members {
		names = append(names, m.Name)
	}
	return nil, Refuse(opsv1alpha1.ReasonMemberNotFound, "spec.member: the cluster has no EtcdMember %q; its members are %s",
		h.Request.Spec.Member, strings.Join(names, ", "))
}

// Patch writes the difference between two versions of an object. It fails if another client has changed the object since it was read.
func (h *Context) Patch(ctx context.Context, before, after client.Object, options ...client.PatchOption) error {
	return h.Client.Patch(ctx, after, client.MergeFromWithOptions(before, client.MergeFromWithOptimisticLock{}), options...)
}

// SpecMembers returns the members without their responses.
func (h *Context) SpecMembers() (members []specdiff.Member) {
	for _, m := range h.Members {
		members = append(members, m.Member)
	}
	return members
}

// RefuseUnlessAdmitted turns the result of a preflight check of new Pods into a refusal. A failed check stays an error.
func RefuseUnlessAdmitted(err error) (*Refusal, error) {
	if preflight.IsRefusal(err) {
		return Refuse(opsv1alpha1.ReasonMembersNotAdmitted, "%v", err), nil
	}
	return nil, err
}

// DenyUnlessAdmitted is RefuseUnlessAdmitted for a request that has not started. A denial is final, so a cause that passes, such as a
// webhook that restarts, stays an error and is retried.
func DenyUnlessAdmitted(err error) (*Refusal, error) {
	if err != nil && fault.ClassOf(err) != fault.Terminal {
		return nil, err
	}
	return RefuseUnlessAdmitted(err)
}
