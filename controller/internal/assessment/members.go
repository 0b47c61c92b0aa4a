package assessment

import (
	"cmp"
	"fmt"
	"slices"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/equality"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	etcdv1alpha2 "github.com/cozy-etcd/cozy-etcd/controller/api/etcdoperator/v1alpha2"
	opsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/ops/v1alpha1"
	protectionv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/protection/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/domain/manual"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/domain/observed"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/domain/pods"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/etcd/members"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/etcd/quorum"
)

// memberSummary is what the EtcdMembers of one cluster show.
type memberSummary struct {
	ready int
	// anyMayBeReady is false if the condition Ready of every member is False.
	anyMayBeReady bool
	voters        Voters
	// joining names a member that has never been ready.
	joining string
	// affinities are those of the members that have been ready, and have a required anti-affinity.
	affinities []*corev1.Affinity
}

func (l *loader) addMember(etcdMember *etcdv1alpha2.EtcdMember) {
	member := members.Reported(etcdMember)
	cluster := metav1.GetControllerOf(member)
	if cluster == nil {
		return
	}
	summary := l.members[cluster.UID]
	if member.Ready() {
		summary.ready++
	}
	if member.ReadyCondition().Status != metav1.ConditionFalse {
		summary.anyMayBeReady = true
	}
	summary.voters.Add(member)
	if member.Joining() {
		summary.joining = member.Name
	} else if len(pods.RequiredAntiAffinity(member.Spec.Affinity)) > 0 {
		summary.affinities = append(summary.affinities, member.Spec.Affinity)
	}
	l.members[cluster.UID] = summary
}

// applyMembers corrects the cluster's status, which the operator does not update while it waits for a member.
func (e *Etcd) applyMembers(summary memberSummary) {
	e.members = summary
	if !summary.anyMayBeReady {
		e.setNoMemberReady()
	}
	if summary.joining != "" {
		e.ReadyMembers = max(e.ReadyMembers, summary.ready)
	}
}

// adviseOnMembers adds a remedy to the problem of the health, if the members show which one applies.
func (e *Etcd) adviseOnMembers(p *problem) {
	outage := e.Health == protectionv1alpha1.NoQuorum || e.Health == protectionv1alpha1.Unavailable
	if outage && e.bootstrapped {
		p.Command = []string{"why", "etcdcluster/" + e.Name}
	}
	var advice Advice
	var databaseFull bool
	if check, _ := e.evidence.decidingCheck(); outage && e.bootstrapped && check != nil {
		advice = e.members.voters.Advise(check)
		databaseFull = slices.Contains(check.Alarms, observed.AlarmNoSpace)
	}

	switch request := e.requestCausingOutage(); {
	case request != nil:
		p.Message += fmt.Sprintf(" EtcdOpsRequest %s is restarting member %s, which the quorum needs.",
			request.Name, request.Status.Restarting)
		p.Command = []string{"why", "etcdops/" + request.Name}
	case advice.Restore && e.disrupted:
		// The operation explains the outage.
	case advice.Restore && e.evidence.showsOOMKill():
		// More memory brings the member back with all its data, as crashProblems says.
	case advice.Restore:
		e.adviseRestoringLineage(p, advice.Text)
	case advice.Text != "":
		p.Message += " " + advice.Text + "."
	case e.members.joining != "" && e.keepsEarlierAntiAffinity() && !e.disrupted:
		p.Message += " The running members still have an earlier anti-affinity. " +
			"If that leaves no node for member " + e.members.joining + ", restart them."
		p.Command = e.restartCommand()
	case databaseFull && !e.disrupted:
		p.Message += " See " + manual.DatabaseFull + "."
	case outage && e.bootstrapped && !e.disrupted:
		p.Message += " If it does not return, see " + manual.QuorumLost + "."
	}
}

// requestCausingOutage returns the request whose restart of one member explains an outage, or nil. An etcd that can do
// without one member has another problem.
func (e *Etcd) requestCausingOutage() *opsv1alpha1.EtcdOpsRequest {
	if e.Health != protectionv1alpha1.NoQuorum && e.Health != protectionv1alpha1.Unavailable {
		return nil
	}
	if voters := cmp.Or(e.members.voters.total, e.Replicas); voters > quorum.Of(voters) {
		return nil
	}
	for _, request := range e.requests {
		if !request.Status.Phase.Terminal() && request.Status.Restarting != "" {
			return request
		}
	}
	return nil
}

// restartCommand returns the command that gives the running members the cluster's affinity.
func (e *Etcd) restartCommand() []string {
	if keepsQuorum := e.members.ready > quorum.Of(e.members.ready); keepsQuorum {
		return e.Select("ops", "restart")
	}
	return e.Select("ops", "restart", "--allow-downtime")
}

func (e *Etcd) keepsEarlierAntiAffinity() bool {
	return slices.ContainsFunc(e.members.affinities, func(affinity *corev1.Affinity) bool {
		return !equality.Semantic.DeepEqual(pods.RequiredAntiAffinity(affinity), pods.RequiredAntiAffinity(e.affinity))
	})
}

// snapshotProblems reports an anti-affinity that keeps the Pod of a snapshot away from the members. Such a rule does no
// harm while a node is left, so it is reported only while a backup is late.
func (e *Etcd) snapshotProblems() []problem {
	snapshotPod := &corev1.Pod{}
	snapshotPod.Namespace = e.Namespace
	snapshotPod.Labels = map[string]string{etcdv1alpha2.LabelCluster: e.Name}

	var terms []corev1.PodAffinityTerm
	for _, affinity := range e.members.affinities {
		terms = append(terms, pods.RepellingTerms(affinity, snapshotPod)...)
	}
	if len(terms) == 0 || !e.backupIsLate() {
		return nil
	}

	remedy := "The EtcdCluster no longer has that rule, so restart the members."
	if len(pods.RepellingTerms(e.affinity, snapshotPod)) > 0 {
		remedy = "Add app.kubernetes.io/name: etcd to the rule's matchLabels, and then restart the members."
	}
	message := fmt.Sprintf("The members' required anti-affinity on %s also selects the Pods of snapshots, "+
		"so a backup needs a %s without a member. %s",
		metav1.FormatLabelSelector(terms[0].LabelSelector), terms[0].TopologyKey, remedy)
	message += " First delete any BackupJob that is waiting, because it holds the lock."
	p := newProblem(protectionv1alpha1.ProblemSnapshotBlocked, message, e.restartCommand()...)
	p.Warning = true
	return []problem{p}
}

func (e *Etcd) backupIsLate() bool {
	if e.Protection == protectionv1alpha1.NoBackup || e.Protection == protectionv1alpha1.Overdue {
		return true
	}
	return slices.ContainsFunc(e.Operations, func(operation protectionv1alpha1.Operation) bool {
		return operation.Type == typeBackup && e.passed(operation.Since.Add(maxWait))
	})
}
