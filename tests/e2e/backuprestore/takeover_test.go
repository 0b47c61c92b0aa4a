package backuprestore

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	batchv1 "k8s.io/api/batch/v1"
	corev1 "k8s.io/api/core/v1"
	rbacv1 "k8s.io/api/rbac/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/client-go/rest"
	"sigs.k8s.io/controller-runtime/pkg/client"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	etcdv1alpha2 "github.com/cozy-etcd/cozy-etcd/controller/api/etcdoperator/v1alpha2"
	"github.com/cozy-etcd/cozy-etcd/tests/builder"
	"github.com/cozy-etcd/cozy-etcd/tests/env/stockdriver"
	"github.com/cozy-etcd/cozy-etcd/tests/harness"
	"github.com/cozy-etcd/cozy-etcd/tests/harness/stage"
)

// Both drivers run throughout. The chart's policies are installed and then removed one object at a time, and the controller is killed
// after each step. Every job is handled by exactly one driver, and finishes.
func TestOneDriverPerJobDuringChartInstallAndUninstall(t *testing.T) {
	ctx := t.Context()
	activateTakeover(t)
	policies := removeTakeoverPolicies(t)
	builtIn, err := platform.StartRival(ctx)
	require.NoError(t, err)
	defer builtIn.Stop()
	tenant := stage.Tenant(t, platform, "takeover", time.Hour, harness.Quick(1))
	var jobs []string
	begin := func(name string) {
		_, err := tenant.Backup(ctx, name)
		require.NoError(t, err)
		jobs = append(jobs, name)
	}
	entered, release := builtIn.Hold(tenant.Namespace, "in-flight", stockdriver.Snapshot)
	begin("in-flight")
	<-entered
	for step := 0; step <= 2*len(policies); step++ {
		c, err := platform.StartUnreadyController(ctx)
		require.NoError(t, err)
		begin(fmt.Sprintf("before-%02d", step))
		switch {
		case step < len(policies):
			require.NoError(t, platform.Apply(ctx, policies[step]))
		case step == len(policies):
			release()
			for _, name := range jobs {
				_, err := tenant.AwaitBackup(ctx, name, 2*time.Minute)
				require.NoError(t, err)
			}
			require.Empty(t, builtIn.WorkedOn("BackupJob", tenant.Namespace, jobs[len(jobs)-1]),
				"with all policies, the built-in driver ignores etcd jobs")
			restoreAlongside(t, tenant, builtIn, jobs[len(jobs)-1])
		default:
			require.NoError(t, platform.Client.Delete(ctx, policies[2*len(policies)-step].DeepCopy()))
		}
		begin(fmt.Sprintf("after-%02d", step))
		if step == len(policies) {
			// Helm removes no policy until the hook has ended.
			var out output
			removeHookAfterTest(t)
			require.NoError(t, platform.HandBack(ctx, &out), &out)
		}
		c.Kill()
	}
	c, err := platform.StartUnreadyController(ctx)
	require.NoError(t, err)
	defer c.Stop(10 * time.Second)
	for _, name := range jobs {
		job, err := tenant.AwaitBackup(ctx, name, time.Minute)
		require.NoError(t, err)
		requireOneDriver(t, tenant, builtIn, job)
	}
}

// The pre-delete hook of the controller's chart waits while a restore has deleted a tenant's etcd, and reports that. No new job is
// started, and Cozystack's built-in driver handles all jobs afterwards.
func TestUninstallHandsJobsBackToTheBuiltInDriver(t *testing.T) {
	ctx := t.Context()
	builtIn, err := platform.StartRival(ctx)
	require.NoError(t, err)
	defer builtIn.Stop()
	stage.Controller(t, platform)
	tenant := stage.Tenant(t, platform, "handback", time.Hour, harness.Quick(1))
	stage.Backup(t, tenant, "b")
	resume := restoreUntilDeletion(t, tenant, "b")
	queueBackup(t, tenant, "queued")

	var out output
	ended := make(chan error, 1)
	go func() { ended <- platform.HandBack(ctx, &out) }()
	removeHookAfterTest(t)
	require.Eventually(t, func() bool {
		return strings.Contains(out.String(), "waiting for RestoreJob handback/r (it has deleted its EtcdCluster and must recreate it)")
	}, time.Minute, harness.Poll)
	_, err = tenant.Backup(ctx, "late")
	require.NoError(t, err)
	select {
	case err := <-ended:
		t.Fatalf("the hook did not wait: %v\n%s", err, out.String())
	case <-time.After(12 * time.Second): // more than two polls
	}
	resume()
	require.NoError(t, <-ended, out.String())
	_, err = tenant.AwaitRestore(ctx, "r", time.Second)
	require.NoError(t, err, "the restore has finished")
	pending := []string{"queued", "late"}
	for _, name := range pending {
		job, err := tenant.BackupJob(ctx, name)
		require.NoError(t, err)
		require.Nil(t, job.Status.StartedAt, "neither driver starts the job %s", name)
	}

	// The controller keeps running, as it does when an upgrade turns the takeover off.
	removeTakeoverPolicies(t)
	for _, name := range pending {
		job, err := tenant.AwaitBackup(ctx, name, time.Minute)
		require.NoError(t, err)
		requireOneDriver(t, tenant, builtIn, job)
		require.NotEmpty(t, builtIn.WorkedOn("BackupJob", job.Namespace, job.Name))
	}
}

// The hook runs with the chart's permissions, which must let it tell the restore of an etcd from other restores.
func TestUninstallWaitsOnlyForPendingRestoresOfEtcds(t *testing.T) {
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	tenant := &harness.Tenant{Platform: platform, Namespace: "pending-restores"}
	require.NoError(t, platform.Env.Namespace(ctx, tenant.Namespace))
	pendingRestore := func(backup *backupsv1alpha1.Backup) *backupsv1alpha1.RestoreJob {
		require.NoError(t, platform.Client.Create(ctx, backup))
		job, err := tenant.Restore(ctx, backup.Name, backup.Name, nil)
		require.NoError(t, err)
		t.Cleanup(func() {
			require.NoError(t, client.IgnoreNotFound(platform.Client.Delete(context.Background(), job)))
			require.NoError(t, platform.Client.Delete(context.Background(), backup))
		})
		return job
	}
	database := builder.Backup(tenant.Namespace, "postgres").Of("Postgres", "db").Build()
	database.Spec.StrategyRef.Kind = "CNPG"
	pendingRestore(database)
	ofEtcd := pendingRestore(builder.Backup(tenant.Namespace, "etcd").Build())

	var out output
	ended := make(chan error, 1)
	go func() { ended <- platform.HandBack(ctx, &out) }()
	removeHookAfterTest(t)
	require.Eventually(t, func() bool {
		return strings.Contains(out.String(), "waiting for RestoreJob pending-restores/etcd (delete it")
	}, time.Minute, harness.Poll)
	require.NoError(t, platform.Client.Delete(ctx, ofEtcd))

	require.NoError(t, <-ended, &out)
	require.NotContains(t, out.String(), "postgres")
}

// Without the takeover policies, Cozystack's built-in driver picks up the controller's restore, finds no cluster, and fails the job. The
// restore still runs to completion, but the controller accepts no new jobs.
func TestRestoreFinishesAfterTheTakeoverPoliciesAreRemoved(t *testing.T) {
	ctx := t.Context()
	builtIn, err := platform.StartRival(ctx)
	require.NoError(t, err)
	defer builtIn.Stop()
	stage.Controller(t, platform)
	tenant := stage.Tenant(t, platform, "policies-removed", time.Hour, harness.Quick(1))
	stage.Backup(t, tenant, "b")
	resume := restoreUntilDeletion(t, tenant, "b")
	removeTakeoverPolicies(t)
	require.Eventually(t, func() bool {
		job, err := tenant.AwaitRestore(ctx, "r", time.Minute)
		return err != nil && strings.Contains(job.Status.Message, "Another client set status.phase to Failed, but the restore continues")
	}, time.Minute, harness.Poll)
	resume()
	require.Eventually(t, func() bool {
		_, err := tenant.AwaitRestore(ctx, "r", time.Second)
		return err == nil
	}, 2*time.Minute, harness.Poll, "the checkpoint determines the outcome")
	requireHealthy(t, tenant)
	_, err = tenant.Backup(ctx, "late")
	require.NoError(t, err)
	late, err := tenant.AwaitBackup(ctx, "late", 2*time.Minute)
	require.NoError(t, err)
	requireOneDriver(t, tenant, builtIn, late)
	require.NotEmpty(t, builtIn.WorkedOn("BackupJob", late.Namespace, late.Name))
}

// queueBackup creates a BackupJob, and returns when it waits for the etcd's lock.
func queueBackup(t *testing.T, tenant *harness.Tenant, name string) {
	t.Helper()
	_, err := tenant.Backup(t.Context(), name)
	require.NoError(t, err)
	require.Eventually(t, func() bool {
		job, err := tenant.BackupJob(t.Context(), name)
		if err != nil {
			return false
		}
		ready := meta.FindStatusCondition(job.Status.Conditions, backupsv1alpha1.ConditionReady)
		return ready != nil && ready.Reason == backupsv1alpha1.ReasonWaitingForLock
	}, time.Minute, harness.Poll)
}

// removeHookAfterTest deletes the hook's Job, which keeps the controller from starting jobs.
func removeHookAfterTest(t *testing.T) {
	t.Cleanup(func() {
		inSystem := client.InNamespace(harness.SystemNamespace)
		require.NoError(t, platform.Client.DeleteAllOf(context.Background(), &batchv1.Job{}, inSystem))
	})
}

// restoreUntilDeletion starts a restore and returns when the EtcdCluster is gone. One member remains until resume is called.
func restoreUntilDeletion(t *testing.T, tenant *harness.Tenant, backup string) (resume func()) {
	t.Helper()
	ctx := t.Context()
	var members etcdv1alpha2.EtcdMemberList
	require.NoError(t, platform.Client.List(ctx, &members, client.InNamespace(tenant.Namespace)))
	member := &members.Items[0]
	member.Finalizers = append(member.Finalizers, "tests/hold")
	require.NoError(t, platform.Client.Update(ctx, member))
	_, err := tenant.Restore(ctx, "r", backup, nil)
	require.NoError(t, err)
	require.Eventually(t, func() bool {
		_, err := tenant.Cluster(ctx)
		return apierrors.IsNotFound(err)
	}, time.Minute, harness.Poll)
	return func() {
		require.NoError(t, platform.Client.Get(ctx, client.ObjectKeyFromObject(member), member))
		member.Finalizers = slices.DeleteFunc(member.Finalizers, func(f string) bool { return f == "tests/hold" })
		require.NoError(t, platform.Client.Update(ctx, member))
	}
}

// output collects the output of a running process.
type output struct {
	mu sync.Mutex
	b  strings.Builder
}

func (o *output) Write(p []byte) (int, error) {
	o.mu.Lock()
	defer o.mu.Unlock()
	return o.b.Write(p)
}

func (o *output) String() string {
	o.mu.Lock()
	defer o.mu.Unlock()
	return o.b.String()
}

// activateTakeover runs a controller until it has activated the takeover policies.
func activateTakeover(t *testing.T) {
	t.Helper()
	c, err := platform.StartUnreadyController(t.Context())
	require.NoError(t, err)
	defer c.Kill()
	key := client.ObjectKey{Namespace: harness.SystemNamespace, Name: "cozy-etcd-takeover"}
	require.Eventually(t, func() bool {
		return platform.Client.Get(t.Context(), key, &rbacv1.RoleBinding{}) == nil
	}, time.Minute, harness.Poll)
}

// removeTakeoverPolicies removes, for one test, the chart's policies that separate the two drivers. The API server may enforce them for
// another second.
func removeTakeoverPolicies(t *testing.T) []*unstructured.Unstructured {
	t.Helper()
	policies, err := platform.Fence()
	require.NoError(t, err)
	t.Cleanup(func() {
		for _, o := range policies {
			require.NoError(t, platform.Apply(context.Background(), o))
		}
	})
	for _, o := range slices.Backward(policies) {
		require.NoError(t, platform.Client.Delete(t.Context(), o.DeepCopy()))
	}
	driver := asBuiltInDriver(t)
	job := &backupsv1alpha1.BackupJob{Namespace: metav1.NamespaceDefault, Name: "unfenced"}
	job.Spec.ApplicationRef = corev1.TypedLocalObjectReference{Kind: backupsv1alpha1.EtcdApplicationKind, Name: "etcd"}
	job.Spec.BackupClassName = "none"
	require.Eventually(t, func() bool {
		return driver.Create(t.Context(), job.DeepCopy(), client.DryRunAll) == nil
	}, time.Minute, harness.Poll)
	return policies
}

// asBuiltInDriver returns a client that impersonates Cozystack's built-in driver.
func asBuiltInDriver(t *testing.T) client.Client {
	t.Helper()
	config := rest.CopyConfig(platform.Config)
	config.Impersonate = rest.ImpersonationConfig{UserName: stockdriver.User, Groups: []string{"system:masters"}}
	driver, err := client.New(config, client.Options{Scheme: platform.Client.Scheme()})
	require.NoError(t, err)
	return driver
}

// restoreAlongside runs a restore while the built-in driver is running, and checks that the driver does not touch it.
func restoreAlongside(t *testing.T, tenant *harness.Tenant, builtIn *harness.Rival, backup string) {
	t.Helper()
	_, err := tenant.Restore(t.Context(), "restore", backup, nil)
	require.NoError(t, err)
	_, err = tenant.AwaitRestore(t.Context(), "restore", 2*time.Minute)
	require.NoError(t, err)
	require.Empty(t, builtIn.WorkedOn("RestoreJob", tenant.Namespace, "restore"))
}

// requireOneDriver checks that exactly one driver worked on a job, and that the job has one snapshot.
func requireOneDriver(t *testing.T, tenant *harness.Tenant, builtIn *harness.Rival, job *backupsv1alpha1.BackupJob) {
	t.Helper()
	ours := meta.FindStatusCondition(job.Status.Conditions, backupsv1alpha1.ConditionResolved) != nil
	require.Equal(t, ours, builtIn.WorkedOn("BackupJob", job.Namespace, job.Name) == "", "%s: %s", job.Name,
		builtIn.WorkedOn("BackupJob", job.Namespace, job.Name))
	var snapshots etcdv1alpha2.EtcdSnapshotList
	require.NoError(t, tenant.Client.List(t.Context(), &snapshots, client.InNamespace(job.Namespace),
		client.MatchingLabels{backupsv1alpha1.LabelBackupJobName: job.Name}))
	require.Len(t, snapshots.Items, 1, job.Name)
	require.Equal(t, ours, metav1.IsControlledBy(&snapshots.Items[0], job), job.Name)
}
