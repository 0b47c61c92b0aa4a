package cluster

import (
	"context"
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/apimachinery/pkg/util/rand"
	"sigs.k8s.io/controller-runtime/pkg/client"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	etcdv1alpha2 "github.com/cozy-etcd/cozy-etcd/controller/api/etcdoperator/v1alpha2"
	"github.com/cozy-etcd/cozy-etcd/tests/harness/stage"
)

const (
	cozyOwnerName   = "etcdtest"
	cozyPlanName    = "hourly"
	cozySharedClass = "cozy-etcd-shared"
)

// TestCozystack backs up and restores Cozystack's own applications, while Flux and Cluster API act on them.
// The steps share their Tenants, and each can run alone.
func TestCozystack(t *testing.T) {
	c := connect(t)
	root := c.cozyRoot(t)
	t.Cleanup(func() { removeCozyFamily(root) })

	steps := []struct {
		name string
		run  func(*cozyFamily)
	}{
		{"scheduled-backup", (*cozyFamily).checkScheduledBackup},
		{"undelete", (*cozyFamily).undeleteAsTenant},
		{"live-restore", (*cozyFamily).restoreWithNewWorker},
		{"replace", (*cozyFamily).replaceWithNewWorker},
		{"member-down", (*cozyFamily).restoreWithMemberDown},
	}
	for _, step := range steps {
		passed := t.Run(step.name, func(t *testing.T) { step.run(newCozyFamily(c.cozyRoot(t))) })
		if !passed {
			return
		}
	}
}

// cozyFamily is a Tenant with an etcd and the application sibling, and its child with the application prod.
type cozyFamily struct {
	t *testing.T
	// owner and child run the plugin in their namespaces.
	owner, child  pluginUser
	prod, sibling controlPlane
}

// newCozyFamily creates whatever is missing, and waits until both applications are protected.
func newCozyFamily(root *tenant) *cozyFamily {
	owner := root.createCozyTenant(cozyOwnerName, map[string]any{"etcd": true})
	child := owner.createCozyTenant("dev", map[string]any{})
	f := &cozyFamily{t: root.t, owner: owner.newPlugin(), child: child.newPlugin()}
	owner.awaitHealthy()

	f.sibling = owner.createCozyKubernetes("sibling", 0)
	f.prod = child.createCozyKubernetes("prod", 1)
	child.awaitCozyRelease(f.prod.name)
	owner.awaitCozyRelease(f.sibling.name)
	f.prod.scaleWorkers(1)

	plan := &backupsv1alpha1.Plan{ObjectMeta: owner.meta(cozyPlanName)}
	plan.Spec.ApplicationRef = corev1.TypedLocalObjectReference{Kind: "Etcd", Name: release}
	plan.Spec.BackupClassName = cozySharedClass
	// Cozystack starts a run that was due in the last minutes at once.
	plan.Spec.Schedule.Cron = fmt.Sprintf("%d * * * *", time.Now().UTC().Minute())
	require.NoError(f.t, client.IgnoreAlreadyExists(owner.Create(f.t.Context(), plan)))
	f.awaitProtected()
	return f
}

func removeCozyFamily(root *tenant) {
	owner := root.cozyChild(cozyOwnerName)
	if root.t.Failed() && setting("KEEP", "") != "" {
		root.t.Logf("keeping namespace %s", owner.namespace)
		return
	}
	owner.removeAll(&backupsv1alpha1.Plan{}, &backupsv1alpha1.PlanList{})
	owner.removeAll(&backupsv1alpha1.RestoreJob{}, &backupsv1alpha1.RestoreJobList{})
	owner.deleteCozyTenant("dev")
	owner.removeBackups()
	root.deleteCozyTenant(cozyOwnerName)
}

func (tn *tenant) deleteCozyTenant(name string) {
	tn.deleteCozyApp("Tenant", name)
	tn.awaitGone(&corev1.Namespace{Name: tn.cozyChild(name).namespace})
}

// asTenantAdmin adds the flags to act with only the permissions that the tenant chart gives to its administrators.
func (p pluginUser) asTenantAdmin(args ...string) []string {
	return append(args, "--as=alice", "--as-group="+p.namespace+"-admin")
}

func (f *cozyFamily) awaitProtected() {
	f.child.awaitExit(0, "restorable from", f.child.asTenantAdmin("status", "--kubernetes=prod")...)
	f.owner.awaitExit(0, "Protected", f.owner.asTenantAdmin("status")...)
}

func (f *cozyFamily) writeToBoth(value string) {
	f.prod.put("note", value)
	f.sibling.put("note", value)
}

func (f *cozyFamily) backUpEtcd() string {
	name := "manual-" + rand.String(5)
	f.owner.mustRun(f.owner.asTenantAdmin("backup", "--wait", "--name="+name)...)
	return name
}

func (f *cozyFamily) checkScheduledBackup() {
	var scheduled string
	eventually(f.t, "a BackupJob of Cozystack's backup-controller", func(ctx context.Context) error {
		jobs := &backupsv1alpha1.BackupJobList{}
		if err := f.owner.List(ctx, jobs, client.InNamespace(f.owner.namespace)); err != nil {
			return err
		}
		for _, j := range jobs.Items {
			if isScheduledByCozystack(j) {
				scheduled = j.Name
			}
		}
		return unless(scheduled != "", "none of %d jobs is one", len(jobs.Items))
	})

	f.owner.mustSucceed(f.owner.backupJob(scheduled))
	f.owner.awaitVerified(scheduled)
}

// isScheduledByCozystack tells the runs of a Plan from the jobs that our controller creates for its change log.
func isScheduledByCozystack(j backupsv1alpha1.BackupJob) bool {
	for _, fields := range j.ManagedFields {
		if fields.Manager == "backup-controller" {
			return true
		}
	}
	return false
}

func (f *cozyFamily) undeleteAsTenant() {
	clients, done, err := f.prod.connect(f.t.Context())
	require.NoError(f.t, err)
	defer done()
	shop := stage.Shop{T: f.t, Interface: clients}
	shop.Create()
	uids := shop.UIDs()
	apiServer := f.prod.apiServerUID()
	shop.Delete()

	f.child.mustRun(f.child.asTenantAdmin("undelete", "namespace/shop", "--yes")...)

	shop.AwaitReady()
	require.Subset(f.t, shop.UIDs(), uids)
	require.Equal(f.t, apiServer, f.prod.apiServerUID())
}

func (p controlPlane) apiServerUID() types.UID {
	pod, err := p.apiServer(p.t.Context())
	require.NoError(p.t, err)
	return pod.UID
}

// restoreWithNewWorker returns prod to a time before its second worker joined. Both Machines must stay.
func (f *cozyFamily) restoreWithNewWorker() {
	f.writeToBoth("before")
	moment := quietMoment()
	machines := f.prod.scaleWorkers(2)

	f.restoreProdTo(moment)

	time.Sleep(remediationPeriod)
	require.Equal(f.t, machines, f.prod.awaitWorkers(2))
}

func (f *cozyFamily) restoreWithMemberDown() {
	machines := f.prod.awaitWorkers(1)
	member := f.owner.follower()
	makePending(&cell{tenant: f.owner.tenant, member: member})
	f.writeToBoth("before")

	f.restoreProdTo(quietMoment())

	require.Equal(f.t, machines, f.prod.awaitWorkers(1))
	f.owner.patch(&etcdv1alpha2.EtcdMember{ObjectMeta: f.owner.meta(member)}, `{"spec":{"affinity":null}}`)
	require.NoError(f.t, f.owner.Delete(f.t.Context(), &corev1.Pod{ObjectMeta: f.owner.meta(member)}))
	f.owner.awaitHealthy()
}

// quietMoment returns a time that is clearly after the test's earlier writes, and before its later ones.
func quietMoment() string {
	const margin = 3 * time.Second
	time.Sleep(margin)
	moment := time.Now().UTC().Format(time.RFC3339)
	time.Sleep(margin)
	return moment
}

// restoreProdTo changes both applications, and has the child restore its own.
func (f *cozyFamily) restoreProdTo(moment string) {
	f.writeToBoth("after")
	siblingServer := f.sibling.apiServerUID()

	f.child.mustRun(f.child.asTenantAdmin("restore", "--to="+moment, "--yes")...)

	require.Equal(f.t, "before", f.prod.get("note"))
	require.Equal(f.t, "after", f.sibling.get("note"))
	require.Equal(f.t, siblingServer, f.sibling.apiServerUID())
}

// replaceWithNewWorker checks that a Replace is refused for a newer Machine, and with consent costs only that one.
func (f *cozyFamily) replaceWithNewWorker() {
	older := f.prod.awaitWorkers(1)
	f.writeToBoth("before")
	backup := f.backUpEtcd()
	f.writeToBoth("after")
	newer, _ := f.prod.scaleWorkers(2).Difference(older).PopAny()

	require.Contains(f.t, f.owner.refusedRestore(backup, backupsv1alpha1.ReasonNodeAtRisk), newer)
	message := f.replaceEtcd(backup)

	require.Contains(f.t, message, "joined after the backup: "+newer)
	remaining := f.prod.awaitWorkers(2)
	require.NotContains(f.t, remaining, newer)
	require.Subset(f.t, remaining, older)
}

// replaceEtcd creates a RestoreJob, as the dashboard does, and returns its final message.
func (f *cozyFamily) replaceEtcd(backup string) string {
	end := f.owner.awaitEnd(f.owner.restore(backup, map[string]any{"method": "Replace", "allowNodeRemoval": true}))
	require.True(f.t, end.succeeded, end.String())

	require.Equal(f.t, "before", f.prod.get("note"))
	require.Equal(f.t, "before", f.sibling.get("note"))
	f.owner.awaitCozyRelease(release)
	return end.message
}
