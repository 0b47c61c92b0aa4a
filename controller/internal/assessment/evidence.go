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

// Evidence is what was recently observed of an etcd, in addition to the status that other controllers report.
type Evidence struct {
	// Stored is the controller's last check, if that check is recent.
	Stored *protectionv1alpha1.HealthCheck
	// WhyNotStored may explain why Stored is nil.
	WhyNotStored string
	// ControllerDown means that no controller is known to run. Then nothing checks that the snapshots of Backups still
	// exist, either.
	ControllerDown bool
	// Observed is the check that the plugin itself has just made. It is newer than Stored.
	Observed *protectionv1alpha1.HealthCheck
	// CertificateProblems are the problems that the controller's last inspection of the certificates has found.
	CertificateProblems []protectionv1alpha1.Problem
	// MirrorReadOnly means that the controller reports the problem of that name.
	MirrorReadOnly bool
	// DeletedApplications are those that the controller reports.
	DeletedApplications []protectionv1alpha1.DeletedApplication
}

// forCluster returns the evidence that applies to a cluster. It drops the stored check if that check was made of an
// earlier cluster with the same name.
func (e Evidence) forCluster(cluster types.UID) Evidence {
	if e.Stored != nil && e.Stored.ClusterUID != cluster {
		e.Stored = nil
	}
	return e
}

// decidingCheck returns the check from which the health follows, or nil. byPlugin is true if the plugin has made it.
// The plugin's check is preferred if it is conclusive. A check is inconclusive if it shows only a problem of the
// client, such as missing credentials.
func (e Evidence) decidingCheck() (check *protectionv1alpha1.HealthCheck, byPlugin bool) {
	if e.Observed == nil || !e.Observed.Result.Conclusive() {
		return e.Stored, false
	}

	// Readiness probes fail for several reasons, and the controller's check may have found the actual one.
	onlySawFailedProbes := e.Observed.Result == protectionv1alpha1.CheckNotReady
	controllerSawOutage := e.Stored != nil && showsOutage(e.Stored)
	if onlySawFailedProbes && controllerSawOutage {
		return e.Stored, false
	}
	return e.Observed, true
}

// showsOutage reports whether a check has found that etcd does not serve requests, or that it has an alarm.
func showsOutage(check *protectionv1alpha1.HealthCheck) bool {
	if check.Result == protectionv1alpha1.CheckServing {
		return len(check.Alarms) > 0
	}
	return check.Result.Conclusive()
}

// MemberObservation is what a check has found out about one member.
type MemberObservation struct {
	Voter bool
	// Running means that the member has a Pod in which etcd runs.
	Running bool
	// Ready means that the member's Pod passes its readiness probe.
	Ready bool
	// Probe is zero if the member was not asked.
	Probe etcd.ProbeResult
}

// Summarize turns the observations of all members into the result of a check. One linearizable read shows that there
// is a quorum, so after such a read the caller need not ask the other members.
func Summarize(all []MemberObservation) protectionv1alpha1.HealthCheck {
	var check protectionv1alpha1.HealthCheck
	var voters, running int
	// refusals are the probes of members that reject a new client, or ignore it although their Pod is ready.
	var refusals []etcd.ProbeResult
	probes := map[etcd.ProbeOutcome][]etcd.ProbeResult{}
	for _, member := range all {
		if !member.Voter {
			continue
		}
		voters++
		if member.Running {
			running++
		}
		if member.Ready {
			check.ReadyMembers++
		}
		readyButSilent := member.Ready && member.Probe.Outcome == etcd.ProbeNoAnswer
		if readyButSilent || member.Probe.Outcome == etcd.ProbeRefused {
			refusals = append(refusals, member.Probe)
		}
		probes[member.Probe.Outcome] = append(probes[member.Probe.Outcome], member.Probe)
		check.Alarms = append(check.Alarms, alarmsOf(member.Probe)...)
	}
	slices.Sort(check.Alarms)
	check.Alarms = slices.Compact(check.Alarms)

	majority := quorum.Of(voters)
	switch {
	case len(probes[etcd.ProbeServed]) > 0:
		check.Result = protectionv1alpha1.CheckServing
		if len(refusals) > 0 {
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
		check.Leaderless = true
	case len(probes[etcd.ProbeNoLeader])+len(probes[etcd.ProbeNoRead]) >= majority:
		check.Result = protectionv1alpha1.CheckNoRead
		check.Message = "the members answer, but none has completed a read in time. " +
			"They may be overloaded, or have slow disks"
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
const NotReadyMessage = "most members fail their readiness probes. " +
	"An alarm such as NOSPACE has that effect, and so has a lost quorum"

// alarmsOf returns the types of the active alarms that a member has reported.
func alarmsOf(probe etcd.ProbeResult) []string {
	if probe.Status == nil {
		return nil
	}
	var alarms []string
	for _, alarm := range members.StatusOf(*probe.Status).ActiveAlarms() {
		alarms = append(alarms, alarm.Type)
	}
	return alarms
}
