package assessment

import (
	"cmp"
	"fmt"
	"strings"

	"k8s.io/apimachinery/pkg/api/meta"

	etcdv1alpha2 "github.com/cozy-etcd/cozy-etcd/controller/api/etcdoperator/v1alpha2"
	protectionv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/protection/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/etcd/specdiff"
)

// noMemberIsReady corrects the cluster's status, which the operator does not update while no member answers it.
func (e *Etcd) noMemberIsReady() {
	if e.Health == protectionv1alpha1.Healthy || e.Health == protectionv1alpha1.Degraded {
		e.Health, e.ReadyMembers = protectionv1alpha1.Unavailable, 0
	}
}

// HealthOf returns the health of a cluster according to the operator alone.
func HealthOf(c *etcdv1alpha2.EtcdCluster) protectionv1alpha1.Health {
	replicas, ready := specdiff.Replicas(c.Spec), int(c.Status.ReadyMembers)
	switch available := meta.IsStatusConditionTrue(c.Status.Conditions, etcdv1alpha2.ConditionAvailable); {
	case replicas == 0:
		return protectionv1alpha1.ScaledToZero
	case available && ready >= replicas:
		return protectionv1alpha1.Healthy
	case available && ready > 0:
		return protectionv1alpha1.Degraded
	case c.Status.ClusterID == "" && !meta.IsStatusConditionFalse(c.Status.Conditions, etcdv1alpha2.ConditionProgressing):
		return protectionv1alpha1.Starting
	}
	return protectionv1alpha1.Unavailable
}

// concludeHealth starts from the operator's view, which may be out of date, and weighs the evidence and the operations against it.
func (e *Etcd) concludeHealth() {
	e.operatorSeesAll = e.Health == protectionv1alpha1.Healthy
	switch e.Health {
	case protectionv1alpha1.Healthy, protectionv1alpha1.Degraded:
		e.applyEvidence()
	case protectionv1alpha1.Unavailable:
		if e.bootstrapped { // otherwise the operator has abandoned the cluster, whatever its first member answers
			e.applyEvidence()
		}
	}
	mayBeDown := e.Health.Bad() && e.Health != protectionv1alpha1.Degraded
	if mayBeDown && e.beingReplaced() {
		e.Health = protectionv1alpha1.Restoring
	}
	if e.Health == protectionv1alpha1.Starting && e.failedRestore() != nil {
		e.Health = protectionv1alpha1.Unavailable
	}
	if e.Health == protectionv1alpha1.Healthy && len(e.controlPlaneProblems()) > 0 {
		e.Health = protectionv1alpha1.ControlPlaneDown
	}
}

func (e *Etcd) applyEvidence() {
	check, observed := e.evidence.best()
	if check != nil {
		e.ReadyMembers = min(e.ReadyMembers, check.ReadyMembers)
	}
	if e.evidence.Observed != nil { // it has seen the Pods, even if it has reached no member
		e.ReadyMembers = min(e.ReadyMembers, e.evidence.Observed.ReadyMembers)
	}
	if check == nil || !check.Result.Conclusive() {
		e.concludeWithoutEvidence(check)
		return
	}
	e.outageCause = check.Message
	switch {
	case check.Result == protectionv1alpha1.CheckNoQuorum && observed:
		e.Health = protectionv1alpha1.NoQuorum
	case check.Result != protectionv1alpha1.CheckServing:
		e.Health = protectionv1alpha1.Unavailable
	case len(check.Alarms) > 0:
		e.outageCause = "it rejects writes because of the alarm " + strings.Join(check.Alarms, " and ")
		e.Health = protectionv1alpha1.Unavailable
		if observed {
			e.Health = protectionv1alpha1.Alarm
		}
	case check.RefusingMembers > 0:
		e.Health = protectionv1alpha1.Degraded
	case e.Health != protectionv1alpha1.Healthy || e.ReadyMembers < e.Replicas:
		e.Health = protectionv1alpha1.Degraded
	}
}

// concludeWithoutEvidence handles a check that is missing (nil) or inconclusive. Only an outage that the operator reports still stands.
func (e *Etcd) concludeWithoutEvidence(check *protectionv1alpha1.HealthCheck) {
	switch {
	case e.Health == protectionv1alpha1.Unavailable:
		return
	case check == nil:
		e.setHealthUnknown(cmp.Or(e.evidence.WhyNotStored, "the controller has not checked it recently"))
		e.notChecked = true
	case check.Result == protectionv1alpha1.CheckUnreachable:
		e.Health = protectionv1alpha1.HealthUnknown // unreachableProblems explains it
	default:
		e.setHealthUnknown("the controller has no working credentials for it: " + check.Message)
	}
}

func (e *Etcd) setHealthUnknown(cause string) {
	e.Health = protectionv1alpha1.HealthUnknown
	e.unknownCause = cause
}

// unreachableProblems reports that only the controller cannot reach the members. The plugin may still find them healthy.
func (e *Etcd) unreachableProblems() []problem {
	check := e.evidence.Stored
	if check == nil || check.Result != protectionv1alpha1.CheckUnreachable {
		return nil
	}
	return []problem{newProblem(protectionv1alpha1.ProblemUnreachable,
		"The controller cannot reach the members, although their Pods are ready: "+check.Message+". Other clients may be unaffected. "+
			"Check DNS, and the network policies between the controller and port 2379.")}
}

func (e *Etcd) healthProblems() []problem {
	p := problem{Reason: string(e.Health)}
	switch e.Health {
	case protectionv1alpha1.NoQuorum:
		p.Message = "There is no quorum, so etcd serves no requests. Bring the members back, or create an EtcdOpsRequest of type " +
			"RecoverFromQuorumLoss."
	case protectionv1alpha1.Unavailable, protectionv1alpha1.Alarm:
		operatorsCause := cmp.Or(e.unavailable, "no member is ready") + ". An alarm such as NOSPACE also makes all members unready"
		p.Message = "etcd is unavailable: " + cmp.Or(e.outageCause, operatorsCause) + "."
	case protectionv1alpha1.Degraded:
		p.Message = fmt.Sprintf("%d of %d members are ready.", e.ReadyMembers, e.Replicas)
		if e.outageCause != "" {
			p.Message += " A new client cannot connect to some of them, because " + e.outageCause + "."
		}
		p.Warning = e.disrupted
		p.Command = []string{"why", "etcdcluster/" + e.Name}
	case protectionv1alpha1.Starting:
		p.Message = "etcd has not started yet."
		p.Warning = true
	case protectionv1alpha1.Restoring:
		p.Message = "etcd is being restored, and is unavailable until that ends."
		p.Warning = true
		return []problem{p}
	case protectionv1alpha1.Missing:
		p.Message = "There is no EtcdCluster. Find a Backup to restore."
		p.Command = e.Select("backups")
		p.Warning = len(e.Plans) == 0 // it may have been uninstalled
	case protectionv1alpha1.HealthUnknown:
		if e.unknownCause == "" {
			return nil
		}
		p.Message = "Its health is unknown, because " + e.unknownCause + "."
		p.Warning = e.notChecked // as right after an upgrade, or without the optional CRDs
	default:
		return nil
	}
	if r := e.failedRestore(); r != nil && !e.bootstrapped {
		what := fmt.Sprintf("RestoreJob %s failed (%s), and left no working cluster", r.Name, r.reason)
		p = because(protectionv1alpha1.ProblemRestoreFailed, what, r.Message, "restorejob/"+r.Name)
	}
	return []problem{p}
}
