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
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/text"
)

type problem = protectionv1alpha1.Problem

const (
	// maxWait is how long a request may be blocked, or a member may be missing, before that is a problem.
	maxWait = time.Minute
	// maxTimePerMember is how long a request may work on one member before it counts as stuck.
	maxTimePerMember = 5 * time.Minute
)

// problems returns everything that needs attention.
func (e *Etcd) problems() []problem {
	serviceProblems := slices.Concat(
		e.crashProblems(),
		e.claimProblems(),
		e.healthProblems(),
		e.unreachableProblems(),
		e.controlPlaneProblems(),
		e.refusedCommitProblems(),
		e.failedRequestProblems(),
		e.stuckRequestProblems(),
		e.missingMemberProblems(),
		e.lossProblems(),
	)
	return slices.Concat(
		withArea(protectionv1alpha1.AreaService, serviceProblems),
		slices.Clone(e.evidence.CertificateProblems),
		withArea(protectionv1alpha1.AreaAutoscaler, e.autoscalerProblems()),
		withArea(protectionv1alpha1.AreaBackups, e.backupProblems()),
		withArea(protectionv1alpha1.AreaChangeLog, e.changeLogProblems()),
		e.deniedProblems(e.denials()),
		withArea(protectionv1alpha1.AreaChangeLog, e.heldLogProblems()),
		withArea(protectionv1alpha1.AreaBackups, e.outOfReachProblems()),
	)
}

// withArea sets the area of the problems in place, and returns them.
func withArea(area protectionv1alpha1.Area, problems []problem) []problem {
	for i := range problems {
		problems[i].Area = area
	}
	return problems
}

// newProblem returns a problem without an area. command has the arguments of a plugin command that explains or fixes
// the problem.
func newProblem[R ~string](reason R, message string, command ...string) problem {
	return problem{Reason: string(reason), Message: message, Command: command}
}

// problemCausedBy returns a problem that quotes the status message of an object, and suggests running "why" on it.
// object has the form KIND/NAME.
func problemCausedBy[R ~string](object string, reason R, what, objectMessage string) problem {
	message := what + ": " + strings.TrimSuffix(objectMessage, ".") + "."
	return newProblem(reason, message, "why", object)
}

// problem returns a problem that quotes the message of a failed restore. It adds no period, because that message can end
// with a command.
func (r *restoreSummary) problem(what string) problem {
	return newProblem(protectionv1alpha1.ProblemRestoreFailed, what+": "+r.Message, "why", "restorejob/"+r.Name)
}

// AddControlPlanesOf copies the problems of control planes from a stored assessment, if the control planes could not be
// listed for this assessment.
func (e *Etcd) AddControlPlanesOf(stored protectionv1alpha1.Assessment) {
	if e.controlPlanesKnown || e.disrupted {
		return
	}
	for _, p := range stored.Attention {
		if !isControlPlaneDown(p) {
			continue
		}
		e.Attention = append(e.Attention, p)
		if e.Health == protectionv1alpha1.Healthy {
			e.Health = protectionv1alpha1.ControlPlaneDown
		}
	}
}

// failedRestore returns the last restore that changed the etcd, if that restore failed. It returns nil if the cluster
// was created after the failure.
func (e *Etcd) failedRestore() *restoreSummary {
	last := e.lastFinishedRestore
	if last == nil || last.Phase != string(backupsv1alpha1.RestoreJobFailed) {
		return nil
	}
	if last.Since.Time.Before(e.clusterCreatedAt) {
		return nil
	}
	return last
}

func (e *Etcd) refusedCommitProblems() []problem {
	refusal := e.refusedCommit
	if refusal == nil {
		return nil
	}
	what := "The committed spec is not rolled out (" + refusal.Reason + ")"
	return []problem{problemCausedBy("etcd/"+e.Name, protectionv1alpha1.ProblemCommitRefused, what, refusal.Message)}
}

func (e *Etcd) failedRequestProblems() []problem {
	var found []problem
	for _, request := range requests.Failures(e.requests, e.membersCurrent) {
		what := fmt.Sprintf("EtcdOpsRequest %s (%s) ended as %s", request.Name, request.Spec.Type, request.Status.Phase)
		found = append(found, requestProblem(request, protectionv1alpha1.ProblemRequestFailed, what))
	}
	return found
}

func (e *Etcd) stuckRequestProblems() []problem {
	var found []problem
	for _, request := range e.requests {
		since, stuck := e.stuckSince(request)
		if !stuck {
			continue
		}
		what := fmt.Sprintf("EtcdOpsRequest %s has made no progress since %s",
			request.Name, text.Time(since))
		found = append(found, requestProblem(request, protectionv1alpha1.ProblemRequestStuck, what))
	}
	return found
}

func requestProblem(request *opsv1alpha1.EtcdOpsRequest, reason, what string) problem {
	return problemCausedBy("etcdops/"+request.Name, reason, what, request.Status.Message)
}

// stuckSince reports whether a request has made no progress for too long, and since when. A request that waits for
// approval is not stuck.
func (e *Etcd) stuckSince(request *opsv1alpha1.EtcdOpsRequest) (since time.Time, stuck bool) {
	if request.Status.Phase.Terminal() || request.AwaitsApproval() {
		return time.Time{}, false
	}
	// CarriedBy names another request that applies this request's change together with its own.
	doneByAnotherObject := request.Status.CarriedBy != "" || request.Status.RestoreJob != ""
	if doneByAnotherObject {
		return time.Time{}, false
	}

	// The defragmentation of a large member takes longer than maxWait.
	defragmenting := slices.ContainsFunc(request.Status.Members, func(m opsv1alpha1.MemberStatus) bool {
		return m.DBSizeBefore != 0 && !m.Current
	})
	waitingSince := request.Status.WaitingSince
	if waitingSince != nil && !defragmenting && e.passed(waitingSince.Add(maxWait)) {
		return waitingSince.Time, true
	}

	lastProgress := requests.LastProgress(request)
	started := request.Status.StartedAt != nil
	return lastProgress, started && e.passed(lastProgress.Add(maxTimePerMember))
}

// missingMemberProblems reports a member that is gone, although the operator still counts it as ready.
func (e *Etcd) missingMemberProblems() []problem {
	condition := e.membersCurrent
	if condition == nil || condition.Reason != opsv1alpha1.ReasonWaitingForMember {
		return nil
	}
	// If the operator sees the loss, the health reports it. During an operation, a missing member is expected.
	alreadyExplained := !e.operatorSeesAllReady || e.disrupted
	if alreadyExplained {
		return nil
	}
	if !e.passed(condition.LastTransitionTime.Add(maxWait)) {
		return nil
	}

	const what = "Not all members run"
	return []problem{
		problemCausedBy("etcdcluster/"+e.Name, protectionv1alpha1.ProblemMemberMissing, what, condition.Message),
	}
}

func (e *Etcd) autoscalerProblems() []problem {
	if e.Autoscaler == nil {
		return nil
	}
	var found []problem
	for _, message := range e.Autoscaler.Problems {
		found = append(found, newProblem(protectionv1alpha1.ProblemAutoscalerBlocked, message))
	}
	return found
}
