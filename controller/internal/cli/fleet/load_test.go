package fleet_test

import (
	"slices"
	"strconv"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	etcdv1alpha2 "github.com/cozy-etcd/cozy-etcd/controller/api/etcdoperator/v1alpha2"
	opsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/ops/v1alpha1"
	protectionv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/protection/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/command"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/fleet"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/fleet/fleettest"
)

type tenant = *fleettest.Tenant

func load(t *testing.T, tenants ...tenant) []*fleet.Etcd {
	t.Helper()
	etcds, err := fleettest.Source(fleettest.Builder(tenants...).Build()).Load(t.Context(), "", &command.Omissions{})
	require.NoError(t, err)
	require.Len(t, etcds, len(tenants))
	return etcds
}

func older(days int) func(tenant) {
	return func(t tenant) { t.Backup.Spec.TakenAt.Time = t.Backup.Spec.TakenAt.AddDate(0, 0, -days) }
}

func backingUp(t tenant) {
	job := &backupsv1alpha1.BackupJob{Namespace: t.Plan.Namespace, Name: "job"}
	job.Spec.ApplicationRef = t.Plan.Spec.ApplicationRef
	t.Others = append(t.Others, job)
}

func restoring(conditions []metav1.Condition) func(tenant) {
	return func(t tenant) {
		job := &backupsv1alpha1.RestoreJob{Namespace: t.Plan.Namespace, Name: "job"}
		job.Spec.BackupRef.Name = t.Backup.Name
		job.Status.Conditions = conditions
		t.Others = append(t.Others, job)
	}
}

// members adds members with these Ready conditions, and leaves the cluster's status as it is.
func members(ready ...metav1.ConditionStatus) func(tenant) {
	return func(t tenant) {
		for i, status := range ready {
			m := &etcdv1alpha2.EtcdMember{Namespace: t.Cluster.Namespace, Name: "etcd-" + strconv.Itoa(i)}
			m.OwnerReferences = []metav1.OwnerReference{*metav1.NewControllerRef(t.Cluster, etcdv1alpha2.GroupVersion.WithKind("EtcdCluster"))}
			m.Status.Conditions = []metav1.Condition{{Type: etcdv1alpha2.ConditionReady, Status: status}}
			t.Others = append(t.Others, m)
		}
	}
}

func TestHealthAndProtection(t *testing.T) {
	type changes = []func(tenant)
	deleted := func(t tenant) { t.Cluster = nil }
	fenced := restoring(fleettest.True(backupsv1alpha1.ConditionFenced))
	for name, c := range map[string]struct {
		changes    changes
		health     protectionv1alpha1.Health
		protection protectionv1alpha1.Protection
	}{
		"as it should be": {nil, "Healthy", "Protected"},
		"one member down": {changes{func(t tenant) { t.Cluster.Status.ReadyMembers = 2 }}, "Degraded", "Protected"},
		"no quorum": {changes{func(t tenant) {
			t.Cluster.Status.ReadyMembers = 1
			t.Cluster.Status.Conditions[0].Status = metav1.ConditionFalse
		}}, "Unavailable", "Protected"},
		"one member is not ready yet": {changes{members(metav1.ConditionFalse, metav1.ConditionTrue)}, "Healthy", "Protected"},
		"starting": {changes{func(t tenant) {
			t.Cluster.Status.ReadyMembers = 0
			t.Cluster.Status.ClusterID = ""
			t.Backup = nil
		}}, "Starting", "NoBackup"},
		"scaled to zero": {changes{older(9), func(t tenant) { t.Cluster.Spec.Replicas = new(int32(0)) }},
			"ScaledToZero", "Protected"},
		"deleted":            {changes{deleted}, "Missing", "Protected"},
		"deleted, dry run":   {changes{deleted, restoring(nil)}, "Missing", "Protected"},
		"deleted by restore": {changes{deleted, fenced}, "Restoring", "Protected"},
		"restore, no Backup": {changes{deleted, fenced, func(t tenant) { t.Backup = nil }}, "Restoring", "NoBackup"},
		"damaged Backup":     {changes{func(t tenant) { t.Backup.Status.Phase = backupsv1alpha1.BackupFailed }}, "Healthy", "NoBackup"},
		"recreated empty":    {changes{func(t tenant) { t.Cluster.UID = "another" }}, "Healthy", "NoBackup"},
		"no Plan":            {changes{func(t tenant) { t.Plan = nil }}, "Healthy", "NoPlan"},
		"invalid schedule":   {changes{func(t tenant) { t.Plan.Spec.Schedule.Cron = "x" }}, "Healthy", "PlanNotReady"},
		"a run is missing":   {changes{older(1)}, "Healthy", "Overdue"},
		"a run is late":      {changes{older(1), backingUp}, "Healthy", "Protected"},
		"two runs are late":  {changes{older(2), backingUp}, "Healthy", "Overdue"},
		"a weekly Plan":      {changes{older(4), func(t tenant) { t.Plan.Spec.Schedule.Cron = "0 2 * * MON" }}, "Healthy", "Protected"},
		"a new Plan": {changes{older(9), func(t tenant) { t.Plan.CreationTimestamp.Time = fleettest.Now }},
			"Healthy", "Protected"},
	} {
		a := fleettest.NewTenant("a")
		for _, change := range c.changes {
			change(a)
		}
		e := load(t, a)[0]
		require.Equal(t, []any{c.health, c.protection}, []any{e.Health, e.Protection}, name)
		explained := slices.ContainsFunc(e.Attention, func(p protectionv1alpha1.Problem) bool { return p.Reason == string(c.protection) })
		require.Equal(t, c.protection.Bad(), explained, name)
	}
}

func TestSummary(t *testing.T) {
	a := fleettest.NewTenant("a")
	unverified := a.Backup.DeepCopy()
	unverified.Name = "newer"
	unverified.Spec.TakenAt.Time = fleettest.Now
	unverified.Status.Conditions = nil
	a.Others = append(a.Others, unverified)
	for _, phase := range []opsv1alpha1.Phase{opsv1alpha1.Proposed, opsv1alpha1.Progressing, opsv1alpha1.Successful} {
		r := &opsv1alpha1.EtcdOpsRequest{Namespace: "a", Name: string(phase)}
		r.Spec.ClusterRef.Name = "etcd"
		r.Status.Phase = phase
		if phase == opsv1alpha1.Proposed {
			r.Labels = map[string]string{opsv1alpha1.LabelEdited: "etcd"}
		}
		a.Others = append(a.Others, r)
	}
	e := load(t, a)[0]
	require.Equal(t, []string{"newer", "last-night"}, []string{e.NewestBackup.Name, e.NewestVerifiedBackup.Name})
	require.Equal(t, &protectionv1alpha1.Run{Plan: "nightly", Time: metav1.NewTime(fleettest.Now.Add(14 * time.Hour))}, e.NextRun)
	require.Len(t, e.Operations, 1)
	require.Len(t, e.PendingApprovals, 1)
	require.Equal(t, []string{"Progressing", "Proposed"}, []string{e.Operations[0].Name, e.PendingApprovals[0].Name})
}

func TestWhatNeedsAttentionComesFirst(t *testing.T) {
	a := fleettest.NewTenant("a")
	b := fleettest.NewTenant("b")
	c := fleettest.NewTenant("c")
	d := fleettest.NewTenant("d")
	b.Plan = nil
	c.Backup = nil
	d.Cluster = nil
	e := fleettest.NewTenant("e")
	e.Autoscale("StorageLimited", "StoragePressure")
	var order string
	for _, etcd := range load(t, a, b, c, d, e) {
		order += etcd.Namespace
	}
	require.Equal(t, "dceba", order)
}
