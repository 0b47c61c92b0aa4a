package fleet

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	opsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/ops/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/kinds"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/terminal"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/domain/requests"
)

// Area groups problems, so that a command can present some of them.
type Area int

// Values of Area.
const (
	AreaService Area = iota // members, control planes and changes
	AreaAutoscaler
	AreaBackups
	AreaChangeLog
)

// Problem is something that needs attention, with its cause and what to do.
type Problem struct {
	Area Area
	Text string
	// Warning marks what may be intended, or is expected to pass.
	Warning bool
}

const (
	// maxWait is how long a request may be blocked, and a member may be missing, before that is a problem.
	maxWait = time.Minute
	// maxStep is how long a request may take for one member.
	maxStep = 5 * time.Minute
)

// Problems returns everything that needs attention. It depends only on the summary, and status, check and why all present its result.
func (e *Etcd) Problems() []Problem {
	all := slices.Concat(e.healthProblems(), e.controlPlaneProblems(), e.changeProblems())
	if e.Autoscaler != nil {
		for _, text := range e.Autoscaler.Problems {
			all = append(all, Problem{Area: AreaAutoscaler, Text: text})
		}
	}
	if e.Protection.Bad() && e.Protection != ChangeLogBehind {
		all = append(all, Problem{Area: AreaBackups, Text: e.Advice()})
	}
	if b := e.NewestBackup; b != nil && b.StoreError != "" {
		all = append(all, Problem{Area: AreaBackups, Text: fmt.Sprintf("Backup %s cannot be read: %s", b.Name, b.StoreError)})
	}
	if c := e.ChangeLog; c != nil && c.Behind {
		all = append(all, Problem{Area: AreaChangeLog, Text: e.ChangeLogAdvice(), Warning: c.starting})
	}
	return all
}

func problemf(format string, args ...any) Problem { return Problem{Text: fmt.Sprintf(format, args...)} }

// because returns a problem with the message of the object that causes it.
func (e *Etcd) because(what, message, object string) Problem {
	return problemf("%s: %s. See: %s", what, strings.TrimSuffix(message, "."), e.Command("why", object))
}

func (e *Etcd) healthProblems() []Problem {
	var p Problem
	switch e.Health {
	case NoQuorum:
		p = problemf("There is no quorum, so etcd serves no requests. Bring the members back, or create an EtcdOpsRequest of type " +
			"RecoverFromQuorumLoss.")
	case Unavailable:
		p = problemf("etcd is unavailable: %s. An alarm such as NOSPACE also makes all members unready.",
			cmp.Or(e.unavailable, "no member is ready"))
	case Degraded:
		p = problemf("%d of %d members are ready. See: %s", e.ReadyMembers, e.Replicas, e.Command("why", "etcdcluster/"+e.Name))
		p.Warning = e.changing()
	case Starting:
		p = Problem{Text: "etcd has not started yet.", Warning: true}
	case Restoring:
		p = Problem{Text: "etcd is being restored, and is unavailable until that ends.", Warning: true}
	case Missing:
		p = problemf("There is no EtcdCluster. To find a Backup to restore, run: %s", e.CommandOn("backups"))
		p.Warning = len(e.Plans) == 0 // it may have been uninstalled
	case HealthUnknown:
		p = problemf("Its health is unknown, because you may not list EtcdClusters.")
	default:
		return nil
	}
	if r := e.failedRestore(); r != nil && (e.Health == Missing || e.Health != Restoring && !e.bootstrapped) {
		p = e.because(fmt.Sprintf("RestoreJob %s failed (%s), and left no working cluster", r.Name, r.reason), r.Message, "restorejob/"+r.Name)
	}
	return []Problem{p}
}

// changing reports whether a restore or a request is in progress.
func (e *Etcd) changing() bool {
	return slices.ContainsFunc(e.Operations, func(o Operation) bool { return o.Type != typeBackup })
}

// failedRestore returns the last restore that changed the etcd, if it failed and the cluster is not newer.
func (e *Etcd) failedRestore() *Operation {
	if r := e.lastRestore; r != nil && r.Phase == string(backupsv1alpha1.RestoreJobFailed) && !r.Since.Before(e.created) {
		return r
	}
	return nil
}

// controlPlaneProblems finds the control planes that are down, although no operation explains that.
func (e *Etcd) controlPlaneProblems() (found []Problem) {
	if e.changing() {
		return nil
	}
	allReady := e.controlPlanesKnown
	for _, p := range e.controlPlanes {
		allReady = allReady && p.state == "Ready"
		switch {
		case p.halfRestored:
			found = append(found, problemf("Control plane %s is half restored. Restore it again to finish.", p.name))
		case p.stopped:
			found = append(found, problemf("Control plane %s was left scaled to zero. See \"Failures\" in docs/guides/control-plane-restore.md.",
				p.name))
		case p.state == "NotReady" && e.ReadyMembers > 0:
			found = append(found, problemf("Control plane %s has no ready API server. Read the log of its Pods.", p.name))
		}
	}
	if r := e.failedRestore(); r != nil && r.reason == backupsv1alpha1.ReasonControlPlaneNotReady && !allReady {
		found = append(found, e.because("RestoreJob "+r.Name+" failed", r.Message, "restorejob/"+r.Name))
	}
	return found
}

// changeProblems finds refused commits, failed and stuck requests, and members that the operator still counts although they are gone.
func (e *Etcd) changeProblems() (found []Problem) {
	if c := e.refusedCommit; c != nil {
		found = append(found, e.because("The committed spec is not rolled out ("+c.Reason+")", c.Message, "etcd/"+e.Name))
	}
	for _, r := range requests.Failures(e.requests, e.membersCurrent) {
		what := fmt.Sprintf("EtcdOpsRequest %s (%s) ended as %s", r.Name, r.Spec.Type, r.Status.Phase)
		found = append(found, e.because(what, r.Status.Message, "etcdops/"+r.Name))
	}
	for _, r := range e.requests {
		if since, stuck := stuckSince(r, e.now); stuck {
			what := fmt.Sprintf("EtcdOpsRequest %s has made no progress for %s", r.Name, terminal.Age(e.now, since))
			found = append(found, e.because(what, r.Status.Message, "etcdops/"+r.Name))
		}
	}
	if c := e.membersCurrent; c != nil && c.Reason == opsv1alpha1.ReasonWaitingForMember && e.Health == Healthy && !e.changing() &&
		e.now.Sub(c.LastTransitionTime.Time) > maxWait {
		found = append(found, e.because("Not all members run", c.Message, "etcdcluster/"+e.Name))
	}
	return found
}

func stuckSince(r *opsv1alpha1.EtcdOpsRequest, now time.Time) (since time.Time, stuck bool) {
	switch s := r.Status; {
	case s.Phase.Terminal() || r.AwaitsWord() || s.CarriedBy != "" || s.RestoreJob != "":
		return since, false
	case s.WaitingSince != nil && now.Sub(s.WaitingSince.Time) > maxWait:
		return s.WaitingSince.Time, true
	}
	since = requests.LastProgress(r)
	return since, r.Status.StartedAt != nil && now.Sub(since) > maxStep
}

// finishedRestore describes a restore that has succeeded, or has failed after it changed the etcd. Since is when it ended.
func finishedRestore(j *backupsv1alpha1.RestoreJob) (o Operation, changed bool) {
	o = operation("RestoreJob", j, typeRestore, string(j.Status.Phase), j.Status.Message)
	o.reason, o.finished = kinds.Ready(j.Status.Conditions).Reason, true
	o.Since = cmp.Or[*metav1.Time](j.Status.CompletedAt, &j.CreationTimestamp).Time
	return o, o.reason == backupsv1alpha1.ReasonSucceeded || o.reason == backupsv1alpha1.ReasonControlPlaneNotReady ||
		meta.FindStatusCondition(j.Status.Conditions, backupsv1alpha1.ConditionDeleted) != nil ||
		meta.FindStatusCondition(j.Status.Conditions, backupsv1alpha1.ConditionFenced) != nil
}
