// Package handler says what a type of EtcdOpsRequest is made of. Each type is a package beside this one, and a line in the registry of opsrequest.
package handler

import (
	"context"
	"fmt"
	"io"
	"time"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"sigs.k8s.io/controller-runtime/pkg/client"

	etcdv1alpha2 "github.com/cozy-etcd/cozy-etcd/controller/api/etcdoperator/v1alpha2"
	opsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/ops/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/fault"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/location"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/verifier"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/etcd"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/etcd/members"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/etcd/specdiff"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/platform/kamaji"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/preflight"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/observed"
)

// Handler is one type of request. It says what is done to a member; opsrequest sees to the order, the quorum, the lock, and that a member which does not come back gets
// its former values again.
type Handler struct {
	// Did says what has become of a member that is done, such as "were restarted" in "2 of 3 members were restarted".
	Did string
	// Wish says, in place of that, what members run with then, such as "spec.version 3.6.16".
	Wish func(etcdv1alpha2.EtcdClusterSpec) string
	// Admit says why the request is not carried out; nil where nothing speaks against it. It is asked before the first change, and may be nil itself.
	Admit func(context.Context, *Context) (*Refusal, error)
	// Current tells that a member is done: by what is there, and not by what somebody wrote.
	Current func(*Context, *Member) bool

	// Bring copies the values that a member restarts with. Without it, and without InPlace, a member just restarts.
	Bring func(to, from *Values)
	// InPlace does it to a member that is not restarted.
	InPlace func(context.Context, *Context, *Member) error
	// Harmless tells that members serve meanwhile: neither quorum nor health matter.
	Harmless bool
	// NeedsRestart reports that InPlace only takes effect on a member once it is restarted. It may be nil.
	NeedsRestart func(*Context, *Member) bool
	// Replaces reports that the member is removed. One that is unhealthy already does not have to wait for the others.
	Replaces bool
	// RunsWhileFull reports that the request is part of recovering from the NOSPACE alarm. Others that disrupt members are denied then.
	RunsWhileFull bool
	// Unmet explains why the request has missed its purpose although all members are current. It may be nil.
	Unmet func(*Context) *Refusal
	// Irreversible explains why a member cannot be rolled back to its former values. It may be nil.
	Irreversible func(w *Context, former Values) string
	// HalfDone says what is amiss, and what helps, if it stops halfway. With such a text, a request that is deleted goes on as long as it can.
	HalfDone string
	// Sleeps tells that control planes on the etcd are put to sleep for it, and have to wake in the end.
	Sleeps bool
	// Awaits says what a member that is not current is waited for, where InPlace can do nothing for it now; it may be nil.
	Awaits func(*Context, *Member) string
	// Begins notes in the status what has to outlast the first pass; it may be nil.
	Begins func(*Context, *opsv1alpha1.EtcdOpsRequestStatus)
	// Propose says what the request would do, where somebody has to say go; nil where it brings an edit to the members.
	Propose func(*Context) string
	// Wide is what is done to the cluster, and not to one member; it may be nil.
	Wide *Wide
	// Overruled says that somebody else has undone what the request did; it may be nil.
	Overruled func(*Context) string
}

// Wide is a change of the whole cluster. It may be made several times.
type Wide struct {
	// Due says what is to be done now; empty where nothing is, or the members are not ready for it.
	Due func(*Context) string
	Do  func(context.Context, *Context) error
}

// Refusal is why a request is not carried out.
type Refusal struct{ Reason, Message string }

// Refuse formats a refusal.
func Refuse(reason, format string, args ...any) *Refusal {
	return &Refusal{Reason: reason, Message: fmt.Sprintf(format, args...)}
}

// Terminal makes a refusal of an error that never heals by waiting, with a prefix such as the field. Any other stays an error.
func Terminal(err error, prefix string) (*Refusal, error) {
	if fault.ClassOf(err) == fault.Terminal {
		return &Refusal{Reason: fault.ReasonOf(err, opsv1alpha1.ReasonSpecUnclear), Message: prefix + err.Error()}, nil
	}
	return nil, err
}

// Context is what one pass has read of a request and its cluster, and what an operation works with.
type Context struct {
	Dependencies
	Request *opsv1alpha1.EtcdOpsRequest
	Cluster *etcdv1alpha2.EtcdCluster
	Whole   *unstructured.Unstructured // the same cluster, as members are asked with it
	Members []*Member                  // by name
	Size    int                        // how many of them spec.replicas asks for
	Now     time.Time
	// Planes are the control planes on the etcd, where the operation puts them to sleep.
	Planes []*kamaji.Plane
	// Patience is how long one member may take for something.
	Patience time.Duration
}

// Dependencies reach the outside world.
type Dependencies struct {
	Client    client.Client
	Reader    client.Reader // uncached
	Ask       *members.Asker
	Dialer    etcd.Dialer
	Preflight *preflight.Checks
	Places    location.Strategies
	Objects   Objects
	// Restores checks the RestoreJob that a request would create; nil checks nothing.
	Restores Restores
}

// Objects keeps snapshots in the store.
type Objects interface {
	Store(ctx context.Context, namespace, owner string, to location.Source, stream func(context.Context, io.Writer) error) (verifier.Verified, error)
}

// Member is an EtcdMember with what it runs in and what it says.
type Member struct {
	specdiff.Member
	Answer observed.Answer
	// Done tells that this request has done it: what cannot be seen of a member stands in the status. Whoever dies before that does it again.
	Done bool
	// SizeBefore is the size of its database when this request started to defragment it; 0 until then. The status keeps it.
	SizeBefore int64
	// Stranded explains why the Pod of a member that does not respond would not terminate, such as a node that is down.
	Stranded string
}
