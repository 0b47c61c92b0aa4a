package assessment

import (
	"cmp"
	"fmt"
	"strings"

	"k8s.io/apimachinery/pkg/api/meta"

	etcdv1alpha2 "github.com/cozy-etcd/cozy-etcd/controller/api/etcdoperator/v1alpha2"
	protectionv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/protection/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/etcd/rolloutdiff"
)

// setNoMemberReady corrects the health that follows from the cluster's status. The operator does not update that status
// while it scales the cluster or deletes a member.
func (e *Etcd) setNoMemberReady() {
	if e.Health == protectionv1alpha1.Healthy || e.Health == protectionv1alpha1.Degraded {
		e.Health = protectionv1alpha1.Unavailable
		e.ReadyMembers = 0
	}
}

// HealthOf returns the health of a cluster according to the operator alone.
func HealthOf(cluster *etcdv1alpha2.EtcdCluster) protectionv1alpha1.Health {
	replicas := rolloutdiff.Replicas(cluster.Spec)
	ready := int(cluster.Status.ReadyMembers)
	available := meta.IsStatusConditionTrue(cluster.Status.Conditions, etcdv1alpha2.ConditionAvailable)
	bootstrapped := cluster.Status.ClusterID != ""
	stoppedProgressing := meta.IsStatusConditionFalse(cluster.Status.Conditions, etcdv1alpha2.ConditionProgressing)

	switch {
	case replicas == 0:
		return protectionv1alpha1.ScaledToZero
	case available && ready >= replicas:
		return protectionv1alpha1.Healthy
	case available && ready > 0:
		return protectionv1alpha1.Degraded
	case !bootstrapped && !stoppedProgressing:
		return protectionv1alpha1.Starting
	default:
		return protectionv1alpha1.Unavailable
	}
}

// concludeHealth starts from the operator's view, which may be out of date. It corrects that view with the evidence,
// the restores and the control planes.
func (e *Etcd) concludeHealth() {
	e.operatorSeesAllReady = e.Health == protectionv1alpha1.Healthy
	switch e.Health {
	case protectionv1alpha1.Healthy, protectionv1alpha1.Degraded:
		e.applyEvidence()
	case protectionv1alpha1.Unavailable:
		// A check can correct this verdict only for a cluster that has bootstrapped. Otherwise the operator has
		// abandoned the cluster, whatever its first member answers.
		if e.bootstrapped {
			e.applyEvidence()
		}
	}

	// While a restore replaces the cluster, an outage is expected. A Degraded etcd still serves requests.
	mayBeDown := e.Health.Bad() && e.Health != protectionv1alpha1.Degraded
	if mayBeDown && e.beingReplaced() {
		e.Health = protectionv1alpha1.Restoring
	}
	// A cluster that a failed restore has left without starting counts as an outage, and not as a new cluster.
	if e.Health == protectionv1alpha1.Starting && e.failedRestore() != nil {
		e.Health = protectionv1alpha1.Unavailable
	}
	if e.Health == protectionv1alpha1.Healthy && len(e.controlPlaneProblems()) > 0 {
		e.Health = protectionv1alpha1.ControlPlaneDown
	}
	e.RollingUpdate = e.findRollingUpdate()
}

// applyEvidence corrects the health and the number of ready members with the result of a recent check.
func (e *Etcd) applyEvidence() {
	check, byPlugin := e.evidence.decidingCheck()
	if check != nil {
		e.ReadyMembers = min(e.ReadyMembers, check.ReadyMembers)
	}
	if e.evidence.Observed != nil {
		// The plugin has seen the Pods, even if it has reached no member.
		e.ReadyMembers = min(e.ReadyMembers, e.evidence.Observed.ReadyMembers)
	}
	if check == nil || !check.Result.Conclusive() {
		e.concludeWithoutEvidence(check)
		return
	}

	// Only the plugin's own check leads to the values NoQuorum and Alarm. The controller stores both as Unavailable.
	e.checkedOutageCause = check.Message
	switch {
	case check.Result == protectionv1alpha1.CheckNoQuorum && byPlugin:
		e.Health = protectionv1alpha1.NoQuorum
	case check.Result == protectionv1alpha1.CheckNotReady && len(e.evidence.crashes()) > 0:
		e.checkedOutageCause = "too few members are ready after a crash"
		e.Health = protectionv1alpha1.Unavailable
	case check.Result != protectionv1alpha1.CheckServing:
		e.Health = protectionv1alpha1.Unavailable
	case len(check.Alarms) > 0:
		e.checkedOutageCause = "it rejects writes because of the alarm " + strings.Join(check.Alarms, " and ")
		e.Health = protectionv1alpha1.Unavailable
		if byPlugin {
			e.Health = protectionv1alpha1.Alarm
		}
	case check.RefusingMembers > 0:
		e.Health = protectionv1alpha1.Degraded
	case !e.operatorSeesAllReady || e.ReadyMembers < e.Replicas:
		e.Health = protectionv1alpha1.Degraded
	}
}

// concludeWithoutEvidence handles a check that is missing (nil) or inconclusive. The health becomes unknown, unless the
// operator reports an outage. A check is inconclusive if it could not reach the members, or had no working credentials.
func (e *Etcd) concludeWithoutEvidence(check *protectionv1alpha1.HealthCheck) {
	if e.Health == protectionv1alpha1.Unavailable {
		return
	}

	switch {
	case check == nil:
		e.setHealthUnknown(cmp.Or(e.evidence.WhyNotStored, "the controller has not checked it recently"))
		e.notChecked = true
	case check.Result == protectionv1alpha1.CheckUnreachable:
		// No cause is recorded, because unreachableProblems explains this case.
		e.Health = protectionv1alpha1.HealthUnknown
	default:
		e.setHealthUnknown("the controller has no working credentials for it: " + check.Message)
	}
}

func (e *Etcd) setHealthUnknown(cause string) {
	e.Health = protectionv1alpha1.HealthUnknown
	e.unknownHealthCause = cause
}

// unreachableProblems reports that the controller cannot reach the members. The plugin may still find them healthy.
func (e *Etcd) unreachableProblems() []problem {
	check := e.evidence.Stored
	if check == nil || check.Result != protectionv1alpha1.CheckUnreachable {
		return nil
	}
	message := "The controller cannot reach the members, although their Pods are ready: " + check.Message +
		". Other clients may be unaffected. Check DNS, and the network policies between the controller and port 2379."
	return []problem{newProblem(protectionv1alpha1.ProblemUnreachable, message)}
}

// healthProblems returns the problem that explains the health, if the members need attention.
func (e *Etcd) healthProblems() []problem {
	p := problem{Reason: string(e.Health)}
	switch e.Health {
	case protectionv1alpha1.NoQuorum:
		p.Message = "There is no quorum, so etcd serves no requests."
	case protectionv1alpha1.Unavailable, protectionv1alpha1.Alarm:
		p.Message = "etcd is unavailable: " + e.outageCause() + "."
	case protectionv1alpha1.Degraded:
		if e.RollingUpdate != nil {
			return []problem{e.rollingUpdateProblem()}
		}
		p.Message = fmt.Sprintf("%d of %d members are ready.", e.ReadyMembers, e.Replicas)
		if e.checkedOutageCause != "" {
			p.Message += " A new client cannot connect to some of them, because " + e.checkedOutageCause + "."
		}
		p.Warning = e.disrupted || e.wasJustReplaced()
		p.Command = []string{"why", "etcdcluster/" + e.Name}
	case protectionv1alpha1.Starting:
		p.Message = "etcd has not started yet."
		p.Warning = true
	case protectionv1alpha1.Restoring:
		p.Message = "etcd is being restored, and is unavailable until that ends."
		p.Warning = true
		// An earlier restore that failed no longer matters.
		return []problem{p}
	case protectionv1alpha1.Missing:
		e.adviseOnMissingCluster(&p)
		// An etcd without a Plan may have been uninstalled on purpose.
		p.Warning = len(e.Plans) == 0
	case protectionv1alpha1.HealthUnknown:
		if e.unknownHealthCause == "" {
			return nil
		}
		p.Message = "Its health is unknown, because " + e.unknownHealthCause + "."
		// A missing check is normal right after an upgrade, or without the optional CRDs.
		p.Warning = e.notChecked
	default:
		return nil
	}
	e.adviseOnMembers(&p)

	// A failed restore that left no working cluster is the real cause, so it replaces the problem.
	if failed := e.failedRestore(); failed != nil && !e.bootstrapped {
		what := fmt.Sprintf("RestoreJob %s failed (%s), and left no working cluster", failed.Name, failed.reason)
		p = failed.problem(what)
	}
	return []problem{p}
}

// outageCause says why etcd is unavailable. It prefers the finding of a check to the operator's explanation.
func (e *Etcd) outageCause() string {
	if e.checkedOutageCause != "" {
		return e.checkedOutageCause
	}
	return cmp.Or(e.operatorOutageCause, "no member is ready") +
		". An alarm such as NOSPACE also makes all members unready"
}
