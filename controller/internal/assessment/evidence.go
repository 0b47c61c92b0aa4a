package assessment

import (
	"fmt"
	"slices"

	"k8s.io/apimachinery/pkg/types"

	protectionv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/protection/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/etcd"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/etcd/members"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/etcd/quorum"
)

// Evidence is what was recently observed of an etcd, beside the status that other controllers report.
type Evidence struct {
	// Stored is the controller's last check, if that is recent.
	Stored *protectionv1alpha1.HealthCheck
	// WhyNotStored may explain why Stored is nil.
	WhyNotStored string
	// ControllerDown means that no controller is known to run, so nothing looks for the objects of Backups either.
	ControllerDown bool
	// Observed is what the plugin has just found itself. It is newer than Stored.
	Observed *protectionv1alpha1.HealthCheck
	// CertificateProblems are those of the controller's last inspection.
	CertificateProblems []protectionv1alpha1.Problem
}

// about drops the check of an earlier cluster with the same name.
func (e Evidence) about(cluster types.UID) Evidence {
	if e.Stored != nil && e.Stored.ClusterUID != cluster {
		e.Stored = nil
	}
	return e
}

// best returns the check that decides, or nil, and whether the plugin has made it.
func (e Evidence) best() (check *protectionv1alpha1.HealthCheck, observed bool) {
	if e.Observed == nil || !e.Observed.Result.Conclusive() {
		return e.Stored, false
	}
	// Failed readiness probes have several causes, and the controller may know which.
	if e.Observed.Result == protectionv1alpha1.CheckNotReady && e.Stored != nil && namesAnOutage(e.Stored) {
		return e.Stored, false
	}
	return e.Observed, true
}

func namesAnOutage(check *protectionv1alpha1.HealthCheck) bool {
	if check.Result == protectionv1alpha1.CheckServing {
		return len(check.Alarms) > 0
	}
	return check.Result.Conclusive()
}

// MemberObservation is what a check has found out about one member.
type MemberObservation struct {
	Voter bool
	// Running means that the member has a Pod in which etcd runs, and Ready that this Pod passes its readiness probe.
	Running, Ready bool
	// Probe is zero if the member was not asked.
	Probe etcd.ProbeResult
}

// Summarize turns the observations of all members into the result of a check. One linearizable read proves that there is a quorum, so
// the other members need not be asked then.
func Summarize(all []MemberObservation) protectionv1alpha1.HealthCheck {
	var check protectionv1alpha1.HealthCheck
	var voters, running int
	probes := map[etcd.ProbeOutcome][]etcd.ProbeResult{}
	for _, m := range all {
		if !m.Voter {
			continue
		}
		voters++
		if m.Running {
			running++
		}
		if m.Ready {
			check.ReadyMembers++
		}
		probes[m.Probe.Outcome] = append(probes[m.Probe.Outcome], m.Probe)
		check.Alarms = append(check.Alarms, alarmsOf(m.Probe)...)
	}
	slices.Sort(check.Alarms)
	check.Alarms = slices.Compact(check.Alarms)

	majority := quorum.Of(voters)
	switch {
	case len(probes[etcd.ProbeServed]) > 0:
		check.Result = protectionv1alpha1.CheckServing
		if refusals := probes[etcd.ProbeRefused]; len(refusals) > 0 {
			check.RefusingMembers = len(refusals)
			check.Message = refusals[0].Cause
		}
	case voters == 0:
		check.Result = protectionv1alpha1.CheckNoQuorum
		check.Message = "it has no members"
	case running < majority:
		check.Result = protectionv1alpha1.CheckNoQuorum
		check.Message = fmt.Sprintf("%d of %d members run, which is no quorum", running, voters)
	case len(probes[etcd.ProbeRefused]) > 0:
		check.Result = protectionv1alpha1.CheckRefused
		check.Message = "a new client cannot connect, because " + probes[etcd.ProbeRefused][0].Cause
	case len(probes[etcd.ProbeNoLeader]) >= majority:
		check.Result = protectionv1alpha1.CheckNoQuorum
		check.Message = "the members answer, but have no quorum"
	case len(probes[etcd.ProbeNoLeader])+len(probes[etcd.ProbeNoRead]) >= majority:
		check.Result = protectionv1alpha1.CheckNoRead
		check.Message = "the members answer, but none has completed a read in time. They may be overloaded, or have slow disks"
	case check.ReadyMembers < majority:
		check.Result = protectionv1alpha1.CheckNotReady
		check.Message = NotReadyMessage
	case len(probes[etcd.ProbeUnauthorized]) > 0:
		check.Result = protectionv1alpha1.CheckNoCredentials
		check.Message = probes[etcd.ProbeUnauthorized][0].Cause
	default:
		check.Result = protectionv1alpha1.CheckUnreachable
		if failed := probes[etcd.ProbeNoAnswer]; len(failed) > 0 {
			check.Message = failed[0].Cause
		}
	}
	return check
}

// NotReadyMessage is the message of a check with the result NotReady.
const NotReadyMessage = "most members fail their readiness probes. An alarm such as NOSPACE has that effect, and so has a lost quorum"

func alarmsOf(probe etcd.ProbeResult) (alarms []string) {
	if probe.Status == nil {
		return nil
	}
	for _, alarm := range members.StatusOf(*probe.Status).ActiveAlarms() {
		alarms = append(alarms, alarm.Type)
	}
	return alarms
}
