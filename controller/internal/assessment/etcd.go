// Package assessment judges the health and the protection of etcds, and lists what needs attention. The controller stores the result in
// EtcdProtections, and the plugin presents it. It makes the same few lists for one namespace as for thousands.
package assessment

import (
	"cmp"
	"slices"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"

	opsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/ops/v1alpha1"
	protectionv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/protection/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/domain/requests"
)

// Etcd is the assessment of one etcd. Its JSON form is the output of "status -o json".
type Etcd struct {
	Namespace string `json:"namespace"`
	Name      string `json:"name"`
	protectionv1alpha1.Assessment
	// Plans has the Plans that back it up.
	Plans []Plan `json:"-"`
	// ControllerNamespace holds the head of its change log. It is empty if that is not known.
	ControllerNamespace string `json:"-"`
	// HasNeighbors reports whether its namespace has other etcds.
	HasNeighbors bool `json:"-"`
	// Incomplete reports whether the user may not list what the health or the protection follows from.
	Incomplete bool `json:"-"`
	// Expires is when the assessment may change although no object does. It is zero if that cannot happen.
	Expires time.Time `json:"-"`

	now, created       time.Time
	evidence           Evidence
	unknownCause       string // why the health is unknown
	notChecked         bool   // it is unknown only because there is no check
	operatorSeesAll    bool   // the operator reports all members as ready
	outageCause        string // what a check has found, if etcd does not serve
	disrupted          bool   // a request or a restore of the whole etcd has started, and may take members and API servers down
	bootstrapped       bool
	unavailable        string            // the operator's explanation
	membersCurrent     *metav1.Condition // nil without a cluster
	refusedCommit      *metav1.Condition
	requests           []*opsv1alpha1.EtcdOpsRequest // oldest first
	restores           []restore
	lastRestore        *restore
	backups            backups
	protectionHidden   bool      // the user may not list Backups or Plans
	newestPending      string    // the newest Backup that waits for its off-site copy
	logSince           time.Time // of the status of the Plan's ChangeLog condition
	controlPlanes      []controlPlane
	controlPlanesKnown bool
}

// restore is a RestoreJob that is running or has changed the etcd. Once it has finished, Since is when it did.
type restore struct {
	protectionv1alpha1.Operation
	uid       types.UID
	replacing bool // it has begun to delete the cluster
	finished  bool
	reason    string
}

// Values of Operation.Type, beside the types of EtcdOpsRequests.
const (
	typeBackup  = "Backup"
	typeRestore = "Restore"
)

// WhyNotInspected returns why the assessment lacks the controller's inspection of the certificates, or "" if nothing is known to prevent it.
func (e *Etcd) WhyNotInspected() string { return e.evidence.WhyNotStored }

// NeedsAttention reports whether the etcd has a problem.
func (e *Etcd) NeedsAttention() bool { return len(e.Attention) > 0 }

// Select adds to the arguments of a plugin command the flag that selects this etcd, if its namespace has others.
func (e *Etcd) Select(args ...string) []string {
	if e.HasNeighbors {
		return append(slices.Clone(args), "--etcd="+e.Name)
	}
	return args
}

// passed reports whether a deadline has passed. Every comparison with the clock goes through it, so that Expires misses none.
func (e *Etcd) passed(deadline time.Time) bool {
	if e.now.After(deadline) {
		return true
	}
	if e.Expires.IsZero() || deadline.Before(e.Expires) {
		e.Expires = deadline
	}
	return false
}

// concludeOperations orders the operations, and finds out whether one of them explains an outage.
func (e *Etcd) concludeOperations() {
	requests.Sort(e.requests)
	for _, r := range e.requests {
		if r.Status.StartedAt != nil && !r.Status.Phase.Terminal() {
			e.disrupted = true
		}
	}
	slices.SortFunc(e.restores, func(a, b restore) int { return compareOperations(a.Operation, b.Operation) })
	for _, r := range e.restores {
		if r.finished {
			e.lastRestore = &r
			continue
		}
		e.Operations = append(e.Operations, r.Operation)
	}
	if e.beingReplaced() {
		e.disrupted = true
	}
	slices.SortFunc(e.Operations, compareOperations)
	slices.SortFunc(e.PendingApprovals, compareOperations)
}

// beingReplaced reports whether a restore is replacing the cluster, or restarting its API servers afterwards.
func (e *Etcd) beingReplaced() bool {
	return slices.ContainsFunc(e.restores, func(r restore) bool { return r.replacing && !r.finished })
}

func compareOperations(a, b protectionv1alpha1.Operation) int {
	return cmp.Or(a.Since.Compare(b.Since.Time), cmp.Compare(a.Name, b.Name), cmp.Compare(a.Kind, b.Kind))
}
