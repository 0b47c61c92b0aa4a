// Package fleet summarizes the health and the backups of etcds. It makes the same few lists for one namespace as for thousands.
package fleet

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	opsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/ops/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/cron"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/hint"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/domain/requests"
)

// Health is the state of an etcd's members.
type Health string

// Values of Health.
const (
	Healthy      Health = "Healthy"
	ScaledToZero Health = "ScaledToZero"
	Starting     Health = "Starting"
	Restoring    Health = "Restoring"
	Degraded     Health = "Degraded"    // some members are down, but there is a quorum
	Unavailable  Health = "Unavailable" // no quorum, or an alarm: the operator cannot tell which
	NoQuorum     Health = "NoQuorum"    // according to the members themselves
	Alarm        Health = "Alarm"       // according to the members themselves
	Missing      Health = "Missing"     // it has Plans or Backups, but no EtcdCluster
	// ControlPlaneDown means that the members are healthy, but a control plane on them has no API server.
	ControlPlaneDown Health = "ControlPlaneDown"
	// HealthUnknown means that the user may not read EtcdClusters.
	HealthUnknown Health = "Unknown"
)

// Bad reports whether the state needs attention.
func (h Health) Bad() bool { return h != Healthy && h != ScaledToZero }

// Protection is the state of an etcd's backups.
type Protection string

// Values of Protection.
const (
	Protected    Protection = "Protected"
	NoBackup     Protection = "NoBackup" // no usable Backup has the data of the running cluster
	NoPlan       Protection = "NoPlan"
	PlanNotReady Protection = "PlanNotReady"
	Overdue      Protection = "Overdue"      // a scheduled run left no usable Backup
	MirrorBehind Protection = "MirrorBehind" // a Backup has waited too long for its off-site copy
	// ChangeLogBehind means that a Plan enables the change log, but it lags, lacks a base, is misconfigured or failed its audit.
	ChangeLogBehind Protection = "ChangeLogBehind"
	// ProtectionUnknown means that the user may not read Backups or Plans.
	ProtectionUnknown Protection = "Unknown"
)

// Bad reports whether the state needs attention.
func (p Protection) Bad() bool { return p != Protected }

// Etcd is the summary of one etcd. Its JSON form is the output of "status -o json".
type Etcd struct {
	Namespace    string     `json:"namespace"`
	Name         string     `json:"name"`
	Health       Health     `json:"health"`
	Replicas     int        `json:"replicas"`
	ReadyMembers int        `json:"readyMembers"`
	Version      string     `json:"version,omitempty"`
	Protection   Protection `json:"protection"`
	// NewestBackup and NewestVerifiedBackup are usable, and of the running cluster's lineage.
	NewestBackup         *Backup     `json:"newestBackup,omitempty"`
	NewestVerifiedBackup *Backup     `json:"newestVerifiedBackup,omitempty"`
	NextRun              *Run        `json:"nextRun,omitempty"`
	Operations           []Operation `json:"operations,omitempty"`
	PendingApprovals     []Operation `json:"pendingApprovals,omitempty"`
	// Mirror is nil unless a BackupMirror selects its Backups.
	Mirror     *Mirror     `json:"mirror,omitempty"`
	Autoscaler *Autoscaler `json:"autoscaler,omitempty"`
	// ChangeLog is nil unless a Plan enables it, or bases remain.
	ChangeLog *ChangeLog `json:"changeLog,omitempty"`
	// Plans has the Plans that back it up.
	Plans []Plan `json:"-"`

	cluster *unstructured.Unstructured // only what determines the lineage; nil if there is none

	recovered    time.Time // since when the operator has seen all members ready
	hints        hint.Scope
	hasNeighbors bool

	now, created       time.Time
	bootstrapped       bool
	troubled           bool              // it had a problem when it was loaded
	unavailable        string            // the operator's explanation
	membersCurrent     *metav1.Condition // nil without a cluster
	refusedCommit      *metav1.Condition
	requests           []*opsv1alpha1.EtcdOpsRequest // oldest first
	lastRestore        *Operation
	controlPlanes      []controlPlane
	controlPlanesKnown bool
}

// Backup describes a Backup.
type Backup struct {
	Name         string    `json:"name"`
	TakenAt      time.Time `json:"takenAt"`
	SizeBytes    int64     `json:"sizeBytes"`
	Verification string    `json:"verification,omitempty"`
	// StoreError is why the controller's last check of the object could not reach or read the store.
	StoreError string `json:"storeError,omitempty"`
	// DataBytes is the annotation that package datasize reads.
	DataBytes string `json:"-"`
}

// Plan describes a Plan.
type Plan struct {
	Name, Class string
	// Problem is why it starts no runs.
	Problem string

	schedule cron.Schedule
	created  time.Time
}

// Run is a scheduled run of a Plan.
type Run struct {
	Plan string    `json:"plan"`
	Time time.Time `json:"time"`
}

// Operation is an unfinished BackupJob, RestoreJob or EtcdOpsRequest.
type Operation struct {
	Kind    string    `json:"kind"`
	Name    string    `json:"name"`
	Type    string    `json:"type"`
	Phase   string    `json:"phase"`
	Since   time.Time `json:"since"`
	Message string    `json:"message,omitempty"`

	started, finished bool
	reason            string
}

// Values of Operation.Type, beside the types of EtcdOpsRequests.
const (
	typeBackup  = "Backup"
	typeRestore = "Restore"
)

// NeedsAttention reports whether the etcd has a problem.
func (e *Etcd) NeedsAttention() bool { return len(e.Problems()) > 0 }

// Command returns a command of the plugin for this etcd's cluster and namespace.
func (e *Etcd) Command(args ...string) string { return e.hints.In(e.Namespace).Plugin(args...) }

// CommandOn is Command for the commands that select an etcd. It names this one if its namespace has others.
func (e *Etcd) CommandOn(args ...string) string {
	if e.hasNeighbors {
		args = append(slices.Clone(args), "--etcd="+e.Name)
	}
	return e.Command(args...)
}

// Advice says why the etcd is unprotected and what to do. It is empty if the etcd is protected.
func (e *Etcd) Advice() string {
	switch e.Protection {
	case NoBackup:
		return "No usable Backup has its data. Run: " + e.CommandOn("backup", "--wait")
	case NoPlan:
		return "No Plan backs it up. Create one, as in examples/backup/plan.yaml."
	case PlanNotReady:
		return fmt.Sprintf("Plan %s starts no runs: %s", e.Plans[0].Name, e.Plans[0].Problem)
	case Overdue:
		return "A scheduled run left no usable Backup. See: " + e.Command("why", "plan/"+e.NextRun.Plan)
	case MirrorBehind:
		return "Its newest Backups have no off-site copy. See: " + e.Command("why", "backup/"+e.Mirror.newestPending.Name)
	case ChangeLogBehind:
		return e.ChangeLogAdvice()
	case ProtectionUnknown:
		return "Its protection is unknown, because you may not list Backups and Plans."
	}
	return ""
}

// ChangeLogAdvice says what to do about a change log that is behind.
func (e *Etcd) ChangeLogAdvice() string {
	problem := "lags"
	if reason := e.ChangeLog.Reason; reason != backupsv1alpha1.ReasonChangeLogCurrent && reason != backupsv1alpha1.ReasonChangeLogLagging {
		problem = "reports " + reason + ": " + strings.TrimSuffix(e.ChangeLog.Message, ".")
	}
	return "Its change log " + problem + ". See: " + e.Command("why", "plan/"+e.ChangeLog.Plan)
}

// grace is how long after its scheduled time a run must have left a Backup. A daily Plan is then overdue when EtcdBackupTooOld fires.
const grace = 2 * time.Hour

// conclude derives what depends on several kinds of objects.
func (e *Etcd) conclude(now time.Time) {
	e.concludeHealth(now)
	e.concludeProtection(now)
}

func (e *Etcd) concludeHealth(now time.Time) {
	e.now = now
	requests.Sort(e.requests)
	for _, o := range e.Operations {
		if o.finished && (e.lastRestore == nil || o.Since.After(e.lastRestore.Since)) {
			e.lastRestore = &o
		}
	}
	e.Operations = slices.DeleteFunc(e.Operations, func(o Operation) bool { return o.finished })
	for _, list := range [][]Operation{e.Operations, e.PendingApprovals} {
		slices.SortFunc(list, func(a, b Operation) int { return cmp.Or(a.Since.Compare(b.Since), cmp.Compare(a.Name, b.Name)) })
	}
	if e.Health.Bad() && slices.ContainsFunc(e.Operations, func(o Operation) bool { return o.Type == typeRestore && o.started }) &&
		e.Health != Degraded {
		e.Health = Restoring
	}
	switch {
	case e.Health == Starting && e.failedRestore() != nil:
		e.Health = Unavailable
	case e.Health == Healthy && len(e.controlPlaneProblems()) > 0:
		e.Health = ControlPlaneDown
	}
}

func (e *Etcd) concludeProtection(now time.Time) {
	overdue, behind := false, e.Mirror.conclude(now)
	logBehind := e.ChangeLog.conclude(now, e.Health != ScaledToZero && e.Health != Missing && e.Health != Restoring)
	for _, p := range e.Plans {
		if p.Problem != "" || e.Health == ScaledToZero {
			continue
		}
		if next := p.schedule.After(now); e.NextRun == nil || next.Before(e.NextRun.Time) {
			e.NextRun = &Run{p.Name, next}
		}
		overdue = overdue || e.NewestBackup != nil && e.missedRun(p, now)
	}
	switch {
	case e.NewestBackup == nil:
		e.Protection = NoBackup
	case len(e.Plans) == 0 && e.Health != ScaledToZero: // its data cannot change
		e.Protection = NoPlan
	case e.NextRun == nil && e.Health != ScaledToZero:
		e.Protection = PlanNotReady
	case overdue:
		e.Protection = Overdue
	case behind:
		e.Protection = MirrorBehind
	case logBehind:
		e.Protection = ChangeLogBehind
	default:
		e.Protection = Protected
	}
}

// missedRun reports whether the Plan's first run after the newest Backup should have finished. A job may wait for hours in its
// schedule.window, so one in progress excuses one run.
func (e *Etcd) missedRun(p Plan, now time.Time) bool {
	due := p.schedule.After(slices.MaxFunc([]time.Time{e.NewestBackup.TakenAt, p.created}, time.Time.Compare))
	if slices.ContainsFunc(e.Operations, func(o Operation) bool { return o.Type == typeBackup }) {
		due = p.schedule.After(due)
	}
	return now.After(due.Add(grace))
}

// compare puts what needs attention first.
func compare(a, b *Etcd) int {
	urgency := func(e *Etcd) (n int) {
		for _, applies := range []bool{
			e.Health.Bad() && e.Health != Degraded, e.Protection == NoBackup, e.Health.Bad(), e.Autoscaler.Blocked(), e.Protection.Bad(),
			e.troubled, len(e.PendingApprovals) > 0,
		} {
			if n *= 2; applies {
				n++
			}
		}
		return n
	}
	return cmp.Or(cmp.Compare(urgency(b), urgency(a)), cmp.Compare(a.Namespace, b.Namespace), cmp.Compare(a.Name, b.Name))
}
