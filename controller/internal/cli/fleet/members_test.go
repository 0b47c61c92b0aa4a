package fleet_test

import (
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	etcdv1alpha2 "github.com/cozy-etcd/cozy-etcd/controller/api/etcdoperator/v1alpha2"
	opsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/ops/v1alpha1"
	protectionv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/protection/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/command"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/fleet/fleettest"
)

func antiAffinityOn(label string) *corev1.Affinity {
	return &corev1.Affinity{PodAntiAffinity: &corev1.PodAntiAffinity{
		RequiredDuringSchedulingIgnoredDuringExecution: []corev1.PodAffinityTerm{{
			TopologyKey:   corev1.LabelHostname,
			LabelSelector: &metav1.LabelSelector{MatchLabels: map[string]string{label: "etcd"}},
		}},
	}}
}

func addReadyMember(a tenant, name string) *etcdv1alpha2.EtcdMember {
	member := &etcdv1alpha2.EtcdMember{Namespace: "a", Name: name}
	member.OwnerReferences = []metav1.OwnerReference{{UID: a.Cluster.UID, Controller: new(true)}}
	member.Status.MemberID = name
	member.Status.Conditions = fleettest.True(etcdv1alpha2.ConditionReady)
	a.Others = append(a.Others, member)
	return member
}

// problemsAfter returns the text of all problems, after the plugin has made a check.
func problemsAfter(t *testing.T, a tenant, check protectionv1alpha1.HealthCheck) string {
	t.Helper()
	source := fleettest.Source(fleettest.Builder(a).Build())
	source.Observed[client.ObjectKeyFromObject(a.Cluster)] = &check
	etcds, err := source.Load(t.Context(), "a", &command.Omissions{})
	require.NoError(t, err)

	var all []string
	for _, problem := range etcds[0].Attention {
		all = append(all, etcds[0].Describe(problem))
	}
	return strings.Join(all, "\n")
}

func TestTheRemedyForTheOnlyMemberIsARestore(t *testing.T) {
	for want, arrange := range map[string]func(tenant){
		"last-night --to latest": func(a tenant) { a.Log(backupsv1alpha1.ReasonChangeLogCurrent, time.Second) },
		"restore last-night":     func(tenant) {},
		"no Backup to restore":   func(a tenant) { a.Backup = nil },
	} {
		a := fleettest.NewTenant("a")
		a.Cluster.Spec.Replicas = new(int32(1))
		arrange(a)

		problems := problemsAfter(t, a, protectionv1alpha1.HealthCheck{Result: protectionv1alpha1.CheckNoQuorum})

		require.Contains(t, problems, want)
		require.NotContains(t, problems, "RecoverFromQuorumLoss")
	}
}

func TestARunningMemberWithARemovedRuleIsCountedAndNamed(t *testing.T) {
	a := fleettest.NewTenant("a")
	a.Cluster.Status.ReadyMembers = 0
	addReadyMember(a, "first").Spec.Affinity = antiAffinityOn("app.kubernetes.io/name")
	addReadyMember(a, "second").Status = etcdv1alpha2.EtcdMemberStatus{}
	check := protectionv1alpha1.HealthCheck{Result: protectionv1alpha1.CheckServing, ReadyMembers: 1}
	require.Regexp(t, "^1 of 3 members are ready.*second.*ops restart --allow-downtime", problemsAfter(t, a, check))

	a.Cluster.Spec.Affinity = antiAffinityOn("app.kubernetes.io/name")
	require.NotContains(t, problemsAfter(t, a, check), "restart", "the members would get the same rule again")
}

func TestALateBackupNamesTheRuleThatSelectsItsPod(t *testing.T) {
	a := fleettest.NewTenant("a")
	a.Cluster.Spec.Affinity = antiAffinityOn(etcdv1alpha2.LabelCluster)
	for _, name := range []string{"a", "b", "c"} {
		addReadyMember(a, name).Spec.Affinity = a.Cluster.Spec.Affinity
	}
	check := *fleettest.Serving(a.Cluster)
	require.Empty(t, problemsAfter(t, a, check), "backups find another node")

	job := &backupsv1alpha1.BackupJob{Namespace: "a", Name: "waiting"}
	job.CreationTimestamp = timeAgo(2 * time.Minute)
	job.Spec.ApplicationRef = a.Plan.Spec.ApplicationRef
	a.Others = append(a.Others, job)
	require.Regexp(t, "cozystack.io/cluster=etcd.*Add app.kubernetes.io/name.*ops restart -n", problemsAfter(t, a, check))

	a.Cluster.Spec.Affinity = nil
	require.Contains(t, problemsAfter(t, a, check), "no longer has that rule")
}

func TestNoRestoreIsOfferedForARefusedPod(t *testing.T) {
	a := fleettest.NewTenant("a")
	a.Cluster.Spec.Replicas = new(int32(1))
	member := addReadyMember(a, "only")
	member.Status.Conditions[0].Status = metav1.ConditionFalse
	check := protectionv1alpha1.HealthCheck{Result: protectionv1alpha1.CheckNoQuorum}
	require.Contains(t, problemsAfter(t, a, check), "restore last-night")

	member.Annotations = map[string]string{opsv1alpha1.AnnotationPodMissing: "it is refused"}
	require.NotContains(t, problemsAfter(t, a, check), "restore last-night")
}

func TestAPlannedRestartOfTheOnlyVoterIsNoIncident(t *testing.T) {
	a := fleettest.NewTenant("a")
	addReadyMember(a, "voter").Status.Conditions[0].Status = metav1.ConditionFalse
	addReadyMember(a, "joining").Status = etcdv1alpha2.EtcdMemberStatus{}
	request := &opsv1alpha1.EtcdOpsRequest{Namespace: "a", Name: "restart"}
	request.CreationTimestamp = timeAgo(time.Second)
	request.Spec.ClusterRef.Name = a.Cluster.Name
	request.Spec.Type = opsv1alpha1.Restart
	request.Status.Phase = opsv1alpha1.Progressing
	request.Status.StartedAt = new(timeAgo(time.Second))
	request.Status.Restarting = "voter"
	a.Others = append(a.Others, request)
	check := protectionv1alpha1.HealthCheck{Result: protectionv1alpha1.CheckNoQuorum}

	problems := problemsAfter(t, a, check)
	require.Regexp(t, "EtcdOpsRequest restart is restarting member voter.*why etcdops/restart", problems)
	require.NotContains(t, problems, "RecoverFromQuorumLoss")

	addReadyMember(a, "second")
	addReadyMember(a, "third")
	require.Contains(t, problemsAfter(t, a, check), "RecoverFromQuorumLoss", "one restart costs three voters no quorum")
}
