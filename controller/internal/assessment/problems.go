package assessment

import (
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
		in(protectionv1alpha1.AreaService, slices.Concat(e.healthProblems(), e.unreachableProblems(), e.controlPlaneProblems(), e.changeProblems())),
		slices.Clone(e.evidence.CertificateProblems),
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

// AddControlPlanesOf takes the problems of control planes from a stored assessment, if they could not be listed for this one.
func (e *Etcd) AddControlPlanesOf(stored protectionv1alpha1.Assessment) {
	for _, p := range stored.Attention {
		if e.controlPlanesKnown || e.disrupted || p.Reason != string(protectionv1alpha1.ControlPlaneDown) {
			continue
		}
		if e.Attention = append(e.Attention, p); e.Health == protectionv1alpha1.Healthy {
			e.Health = protectionv1alpha1.ControlPlaneDown
		}
	}
}

// failedRestore returns the last restore that changed the etcd, if it failed and the cluster is not newer.
func (e *Etcd) failedRestore() *restore {
	if r := e.lastRestore; r != nil && r.Phase == string(backupsv1alpha1.RestoreJobFailed) && !r.Since.Time.Before(e.created) {
		return r
	}
	return nil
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
	c := e.membersCurrent
	waitsForMember := c != nil && c.Reason == opsv1alpha1.ReasonWaitingForMember
	unexplained := e.operatorSeesAll && !e.disrupted
	if waitsForMember && unexplained && e.passed(c.LastTransitionTime.Add(maxWait)) {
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
