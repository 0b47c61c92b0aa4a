// Package assessment judges the health and the protection of etcds, and lists the problems that need attention. The
// controller stores the result in EtcdProtections, and the plugin presents it.
//
// An assessment has two verdicts. Health says whether the etcd and its control planes serve requests. Protection says
// whether its data could be restored.
//
// Source.Assess is the entry point for etcds. It sends the same few list requests for one namespace as for thousands,
// collects a summary per etcd, and then calls the methods named "conclude…" to derive the verdicts from that summary.
// Application.Assess is the entry point for Kubernetes applications.
package assessment

import (
	"cmp"
	"slices"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy/artifact"
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	opsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/ops/v1alpha1"
	protectionv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/protection/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/domain/observed"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/domain/requests"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/platform/cozystack"
)

// Etcd is the assessment of one etcd. Its JSON form is the output of "status -o json".
type Etcd struct {
	Namespace string `json:"namespace"`
	Name      string `json:"name"`
	protectionv1alpha1.Assessment
	// Plans are the Plans that back up this etcd.
	Plans []Plan `json:"-"`
	// ControllerNamespace is the namespace of the ConfigMap with the state of this etcd's change log. It is empty if
	// that namespace is not known.
	ControllerNamespace string `json:"-"`
	// HasNeighbors reports whether the namespace has other etcds.
	HasNeighbors bool `json:"-"`
	// SpecOwner decides how a remedy changes the spec. It is zero without an EtcdCluster.
	SpecOwner observed.SpecOwner `json:"-"`
	// Incomplete reports whether the user may not list some objects that the health or the protection depends on.
	Incomplete bool `json:"-"`
	// RollingUpdate is set if a rolling update that makes progress explains why one member is down.
	RollingUpdate *opsv1alpha1.EtcdOpsRequest `json:"-"`
	// Expires is the next time at which the assessment may change although no object does. It is zero if there is no
	// such time.
	Expires time.Time `json:"-"`

	// now is the time of the assessment. Compare with it only through the method passed.
	now time.Time

	// clusterCreatedAt is the creation time of the EtcdCluster.
	clusterCreatedAt time.Time
	// lineage is that of the EtcdCluster.
	lineage string
	// bootstrapped means that the EtcdCluster has a cluster ID.
	bootstrapped bool
	// operatorSeesAllReady means that the operator reports all members as ready.
	operatorSeesAllReady bool
	// operatorOutageCause is the operator's explanation of why the cluster is not available.
	operatorOutageCause string
	// affinity is that of the EtcdCluster. Running members may have an earlier one.
	affinity *corev1.Affinity
	members  memberSummary

	evidence Evidence
	// checkedOutageCause is the cause that a health check has found, if etcd fails some or all requests.
	checkedOutageCause string
	// unknownHealthCause says why the health is unknown.
	unknownHealthCause string
	// notChecked means that the health is unknown only because there is no recent check.
	notChecked bool

	// membersCurrent is the EtcdCluster's condition MembersCurrent. It is nil if there is no cluster.
	membersCurrent *metav1.Condition
	// refusedCommit is set if a change that was committed to Git has failed. It is the Ready condition of the GitOps
	// Etcd object.
	refusedCommit *metav1.Condition
	// requests are the EtcdOpsRequests, oldest first.
	requests []*opsv1alpha1.EtcdOpsRequest
	restores []restoreSummary
	// lastFinishedRestore is the element of restores that finished last, or nil.
	lastFinishedRestore *restoreSummary
	// disrupted means that an operation in progress may take members and API servers down. The operation is an
	// EtcdOpsRequest, or a restore that replaces the cluster.
	disrupted bool

	backups backupSummary
	// cozystackBackup is the newest Backup that Cozystack's own strategy has of SpecOwner.Application, or nil.
	cozystackBackup *protectionv1alpha1.Backup
	// restoreTarget is the cluster that a Backup has to fit. It is nil without an EtcdCluster.
	restoreTarget *artifact.Target
	// credentialsProblem says why the last backup had no usable credentials. It is empty after a later Backup.
	credentialsProblem string
	// protectionHidden means that the user may not list Backups or Plans.
	protectionHidden bool
	// newestAwaitingCopy is the name of the newest Backup that waits for its off-site copy.
	newestAwaitingCopy string
	// mirrorReadOnly means that new Backups get no copy, because the etcd's mirrors are read-only.
	mirrorReadOnly bool
	// logConditionSince is when the Plan's ChangeLog condition got its current status.
	logConditionSince time.Time

	// instances are the Kubernetes applications that have had an own etcd of this name, newest first. goneInstances
	// are those that no longer exist.
	instances, goneInstances []*Instance
	// applicationGone means that the last of them is gone, and no other has taken its place.
	applicationGone bool

	controlPlanes []controlPlane
	// controlPlanesKnown means that the control planes could be listed, or that Kamaji is not installed.
	controlPlanesKnown bool
}

// restoreSummary describes a RestoreJob that is running or has changed the etcd. For a finished job, Operation.Since is
// the time of its end.
type restoreSummary struct {
	protectionv1alpha1.Operation
	uid types.UID
	// replacing means that the job has begun to replace the cluster: it has either blocked others from creating the
	// EtcdCluster (condition Fenced), or begun to delete the cluster.
	replacing bool
	finished  bool
	// rebuilding means that the job is an application's, is running, and recreates that application.
	rebuilding bool
	// reason is the reason of the job's Ready condition.
	reason string
}

// Values of Operation.Type, in addition to the types of EtcdOpsRequests.
const (
	typeBackup  = "Backup"
	typeRestore = "Restore"
)

// WhyNotInspected returns why the assessment lacks the controller's inspection of the certificates. It returns "" if
// no obstacle is known.
func (e *Etcd) WhyNotInspected() string { return e.evidence.WhyNotStored }

// NeedsAttention reports whether the etcd has a problem.
func (e *Etcd) NeedsAttention() bool { return len(e.Attention) > 0 }

// Select returns the arguments of a plugin command for this etcd. It adds --etcd if the namespace has other etcds, or
// if the command might otherwise mean the Kubernetes application that owns the etcd.
func (e *Etcd) Select(args ...string) []string {
	if e.HasNeighbors || cozystack.ApplicationOfEtcdName(e.Name) != "" {
		return append(slices.Clone(args), "--etcd="+e.Name)
	}
	return args
}

// passed reports whether a deadline has passed. It also keeps the earliest future deadline in Expires, so that the
// controller assesses the etcd again at that time. Every comparison with the clock must use this method.
func (e *Etcd) passed(deadline time.Time) bool {
	if e.now.After(deadline) {
		return true
	}
	if e.Expires.IsZero() || deadline.Before(e.Expires) {
		e.Expires = deadline
	}
	return false
}

// concludeOperations sorts the operations, adds the running restores to them, and finds the restore that finished last.
// It sets e.disrupted if an operation explains an outage.
func (e *Etcd) concludeOperations() {
	requests.Sort(e.requests)
	for _, request := range e.requests {
		inProgress := request.Status.StartedAt != nil && !request.Status.Phase.Terminal()
		if inProgress {
			e.disrupted = true
		}
	}

	slices.SortFunc(e.restores, func(a, b restoreSummary) int { return compareOperations(a.Operation, b.Operation) })
	for _, restore := range e.restores {
		if restore.finished {
			e.lastFinishedRestore = &restore
		} else {
			e.Operations = append(e.Operations, restore.Operation)
		}
	}
	if e.beingReplaced() {
		e.disrupted = true
	}

	slices.SortFunc(e.Operations, compareOperations)
	slices.SortFunc(e.PendingApprovals, compareOperations)
}

// beingReplaced reports whether a restore is replacing the cluster, or is restarting its API servers afterwards.
func (e *Etcd) beingReplaced() bool {
	return slices.ContainsFunc(e.restores, func(r restoreSummary) bool { return r.replacing && !r.finished })
}

// wasJustReplaced reports whether a restore has just succeeded in replacing the cluster. A restore asks the members
// directly, so it can end before their Pods are ready.
func (e *Etcd) wasJustReplaced() bool {
	last := e.lastFinishedRestore
	if last == nil || !last.replacing {
		return false
	}
	return last.reason == backupsv1alpha1.ReasonSucceeded && !e.passed(last.Since.Add(maxWait))
}

// compareOperations orders operations from the oldest to the newest.
func compareOperations(a, b protectionv1alpha1.Operation) int {
	return cmp.Or(
		a.Since.Compare(b.Since.Time),
		cmp.Compare(a.Name, b.Name),
		cmp.Compare(a.Kind, b.Kind),
	)
}
