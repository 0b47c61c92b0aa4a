package assessment

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	opsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/ops/v1alpha1"
	protectionv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/protection/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/domain/requests"
)

type problem = protectionv1alpha1.Problem

const (
	// maxWait is how long a request may be blocked, and a member may be missing, before that is a problem.
	maxWait = time.Minute
	// maxStep is how long a request may take for one member.
	maxStep = 5 * time.Minute
)

// problems returns everything that needs attention.
func (e *Etcd) problems() []problem {
	return slices.Concat(
		in(protectionv1alpha1.AreaService, slices.Concat(e.healthProblems(), e.controlPlaneProblems(), e.changeProblems())),
		in(protectionv1alpha1.AreaAutoscaler, e.autoscalerProblems()),
		in(protectionv1alpha1.AreaBackups, e.backupProblems()),
		in(protectionv1alpha1.AreaChangeLog, e.changeLogProblems()),
	)
}

func in(area protectionv1alpha1.Area, problems []problem) []problem {
	for i := range problems {
		problems[i].Area = area
	}
	return problems
}

func newProblem[R ~string](reason R, message string, command ...string) problem {
	return problem{Reason: string(reason), Message: message, Command: command}
}

// because returns a problem with the message of the object that causes it.
func because[R ~string](reason R, what, message, object string) problem {
	return newProblem(reason, what+": "+strings.TrimSuffix(message, ".")+".", "why", object)
}

// CorrectHealth replaces what the operator reports with newer evidence from the members.
func (e *Etcd) CorrectHealth(health protectionv1alpha1.Health, readyMembers int) {
	previous := e.Health
	e.Health, e.ReadyMembers = health, readyMembers
	if health == previous && health != protectionv1alpha1.Degraded { // only that message counts the members
		return
	}
	current := in(protectionv1alpha1.AreaService, e.healthProblems())
	others := slices.DeleteFunc(e.Attention, func(p problem) bool {
		return p.Area == protectionv1alpha1.AreaService && p.Reason == string(previous) && previous != protectionv1alpha1.ControlPlaneDown ||
			slices.ContainsFunc(current, func(c problem) bool { return c.Reason == p.Reason && c.Message == p.Message })
	})
	e.Attention = slices.Concat(current, others)
}

// AddControlPlanesOf takes the problems of control planes from a stored assessment, if they could not be listed for this one.
func (e *Etcd) AddControlPlanesOf(stored protectionv1alpha1.Assessment) {
	for _, p := range stored.Attention {
		if e.controlPlanesKnown || e.changing() || p.Reason != string(protectionv1alpha1.ControlPlaneDown) {
			continue
		}
		if e.Attention = append(e.Attention, p); e.Health == protectionv1alpha1.Healthy {
			e.Health = protectionv1alpha1.ControlPlaneDown
		}
	}
}

func (e *Etcd) healthProblems() []problem {
	p := problem{Reason: string(e.Health)}
	switch e.Health {
	case protectionv1alpha1.NoQuorum:
		p.Message = "There is no quorum, so etcd serves no requests. Bring the members back, or create an EtcdOpsRequest of type " +
			"RecoverFromQuorumLoss."
	case protectionv1alpha1.Unavailable:
		p.Message = "etcd is unavailable: " + cmp.Or(e.unavailable, "no member is ready") +
			". An alarm such as NOSPACE also makes all members unready."
	case protectionv1alpha1.Degraded:
		p.Message, p.Warning = fmt.Sprintf("%d of %d members are ready.", e.ReadyMembers, e.Replicas), e.changing()
		p.Command = []string{"why", "etcdcluster/" + e.Name}
	case protectionv1alpha1.Starting:
		p.Message, p.Warning = "etcd has not started yet.", true
	case protectionv1alpha1.Restoring:
		p.Message, p.Warning = "etcd is being restored, and is unavailable until that ends.", true
		return []problem{p}
	case protectionv1alpha1.Missing:
		p.Message, p.Command = "There is no EtcdCluster. Find a Backup to restore.", e.Select("backups")
		p.Warning = len(e.Plans) == 0 // it may have been uninstalled
	case protectionv1alpha1.HealthUnknown:
		p.Message = "Its health is unknown, because you may not list EtcdClusters."
	default:
		return nil
	}
	if r := e.failedRestore(); r != nil && !e.bootstrapped {
		what := fmt.Sprintf("RestoreJob %s failed (%s), and left no working cluster", r.Name, r.reason)
		p = because(protectionv1alpha1.ProblemRestoreFailed, what, r.Message, "restorejob/"+r.Name)
	}
	return []problem{p}
}

// changing reports whether a restore or a request is in progress.
func (e *Etcd) changing() bool {
	return slices.ContainsFunc(e.Operations, func(o protectionv1alpha1.Operation) bool { return o.Type != typeBackup })
}

// failedRestore returns the last restore that changed the etcd, if it failed and the cluster is not newer.
func (e *Etcd) failedRestore() *restore {
	if r := e.lastRestore; r != nil && r.Phase == string(backupsv1alpha1.RestoreJobFailed) && !r.Since.Time.Before(e.created) {
		return r
	}
	return nil
}

// controlPlaneProblems finds the control planes that are down, although no operation explains that.
func (e *Etcd) controlPlaneProblems() (found []problem) {
	if e.changing() {
		return nil
	}
	allReady := e.controlPlanesKnown
	for _, c := range e.controlPlanes {
		allReady = allReady && c.state == "Ready"
		p := newProblem(protectionv1alpha1.ControlPlaneDown, "Control plane "+c.name)
		if c.name == "" {
			p = newProblem(protectionv1alpha1.ControlPlaneDown, "A control plane in another namespace", "why", "etcdcluster/"+e.Name)
		}
		switch {
		case c.halfRestored:
			p.Message += " is half restored. Restore it again to finish."
		case c.stopped:
			p.Message += ` was left scaled to zero. See "Failures" in docs/guides/control-plane-restore.md.`
		case c.state == "NotReady" && e.ReadyMembers > 0:
			p.Message += " has no ready API server. Read the log of its Pods."
		default:
			continue
		}
		found = append(found, p)
	}
	if r := e.failedRestore(); r != nil && r.reason == backupsv1alpha1.ReasonControlPlaneNotReady && !allReady {
		found = append(found, because(protectionv1alpha1.ProblemRestoreFailed, "RestoreJob "+r.Name+" failed", r.Message, "restorejob/"+r.Name))
	}
	return found
}

// changeProblems finds refused commits, failed and stuck requests, and members that the operator still counts although they are gone.
func (e *Etcd) changeProblems() (found []problem) {
	if c := e.refusedCommit; c != nil {
		what := "The committed spec is not rolled out (" + c.Reason + ")"
		found = append(found, because(protectionv1alpha1.ProblemCommitRefused, what, c.Message, "etcd/"+e.Name))
	}
	for _, r := range requests.Failures(e.requests, e.membersCurrent) {
		what := fmt.Sprintf("EtcdOpsRequest %s (%s) ended as %s", r.Name, r.Spec.Type, r.Status.Phase)
		found = append(found, because(protectionv1alpha1.ProblemRequestFailed, what, r.Status.Message, "etcdops/"+r.Name))
	}
	for _, r := range e.requests {
		if since, stuck := e.stuckSince(r); stuck {
			what := fmt.Sprintf("EtcdOpsRequest %s has made no progress since %s", r.Name, since.UTC().Format(time.RFC3339))
			found = append(found, because(protectionv1alpha1.ProblemRequestStuck, what, r.Status.Message, "etcdops/"+r.Name))
		}
	}
	if c := e.membersCurrent; c != nil && c.Reason == opsv1alpha1.ReasonWaitingForMember && e.Health == protectionv1alpha1.Healthy &&
		!e.changing() && e.passed(c.LastTransitionTime.Add(maxWait)) {
		found = append(found, because(protectionv1alpha1.ProblemMemberMissing, "Not all members run", c.Message, "etcdcluster/"+e.Name))
	}
	return found
}

func (e *Etcd) stuckSince(r *opsv1alpha1.EtcdOpsRequest) (since time.Time, stuck bool) {
	switch s := r.Status; {
	case s.Phase.Terminal() || r.AwaitsWord() || s.CarriedBy != "" || s.RestoreJob != "":
		return since, false
	case s.WaitingSince != nil && e.passed(s.WaitingSince.Add(maxWait)):
		return s.WaitingSince.Time, true
	}
	since = requests.LastProgress(r)
	return since, r.Status.StartedAt != nil && e.passed(since.Add(maxStep))
}

func (e *Etcd) autoscalerProblems() (found []problem) {
	if e.Autoscaler != nil {
		for _, message := range e.Autoscaler.Problems {
			found = append(found, newProblem(protectionv1alpha1.ProblemAutoscalerBlocked, message))
		}
	}
	return found
}
