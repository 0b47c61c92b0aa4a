package e2e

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
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/client-go/rest"
	"sigs.k8s.io/controller-runtime/pkg/client"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	etcdv1alpha2 "github.com/cozy-etcd/cozy-etcd/controller/api/etcdoperator/v1alpha2"
	"github.com/cozy-etcd/cozy-etcd/tests/env/stockdriver"
	"github.com/cozy-etcd/cozy-etcd/tests/harness"
	"github.com/cozy-etcd/cozy-etcd/tests/harness/stage"
)

// Both drivers run all the time. The chart comes object by object, the controller dies after each, and then it goes again: every job has one driver, and all of them end.
func TestOneDriverPerJobWhileTheChartComesAndGoes(t *testing.T) {
	ctx := t.Context()
	fence := withoutFence(t)
	rival, err := platform.StartRival(ctx)
	require.NoError(t, err)
	defer rival.Stop()
	tenant := stage.Tenant(t, platform, "takeover", time.Hour, harness.Quick(1))
	var jobs []string
	begin := func(name string) {
		_, err := tenant.Backup(ctx, name)
		require.NoError(t, err)
		jobs = append(jobs, name)
	}
	entered, release := rival.Hold(tenant.Namespace, "in-flight", stockdriver.Snapshot)
	begin("in-flight")
	<-entered
	for step := 0; step <= 2*len(fence); step++ {
		c, err := platform.StartUnreadyController(ctx)
		require.NoError(t, err)
		begin(fmt.Sprintf("before-%02d", step))
		switch {
		case step < len(fence):
			require.NoError(t, platform.Apply(ctx, fence[step]))
		case step == len(fence):
			release()
			for _, name := range jobs { // as the chart's hook waits before the fence goes
				_, err := tenant.AwaitBackup(ctx, name, 2*time.Minute)
				require.NoError(t, err)
			}
			require.Empty(t, rival.WorkedOn("BackupJob", tenant.Namespace, jobs[len(jobs)-1]), "with the whole fence, etcds are ours")
			restoreBeside(t, tenant, rival, jobs[len(jobs)-1])
		default:
			require.NoError(t, platform.Client.Delete(ctx, fence[2*len(fence)-step].DeepCopy()))
		}
		begin(fmt.Sprintf("after-%02d", step))
		c.Kill()
	}
	c, err := platform.StartUnreadyController(ctx)
	require.NoError(t, err)
	defer c.Stop(10 * time.Second)
	for _, name := range jobs {
		job, err := tenant.AwaitBackup(ctx, name, time.Minute)
		require.NoError(t, err)
		requireOneDriver(t, tenant, rival, job)
	}
}

// Helm's uninstall begins with a hook. It does not go on while a restore has taken a tenant's etcd away, and says so; nothing new is begun, and Cozystack's driver has it all
// afterwards.
func TestAnUninstallOfTheControllerHandsBack(t *testing.T) {
	ctx := t.Context()
	rival, err := platform.StartRival(ctx)
	require.NoError(t, err)
	defer rival.Stop()
	c, err := platform.StartController(ctx)
	require.NoError(t, err)
	tenant := stage.Tenant(t, platform, "handback", time.Hour, harness.Quick(1))
	stage.Backup(t, tenant, "b")
	goOn := restoreUpToTheDeletion(t, tenant, "b")

	var said output
	ended := make(chan error, 1)
	go func() { ended <- platform.HandBack(ctx, &said) }()
	t.Cleanup(func() {
		require.NoError(t, platform.Client.DeleteAllOf(context.Background(), &batchv1.Job{}, client.InNamespace(harness.SystemNamespace)))
	})
	require.Eventually(t, func() bool {
		return strings.Contains(said.String(), "waiting for RestoreJob handback/r (it has deleted its EtcdCluster and has to bring it back)")
	}, time.Minute, 50*time.Millisecond)
	_, err = tenant.Backup(ctx, "late")
	require.NoError(t, err)
	select {
	case err := <-ended:
		t.Fatalf("it went on: %v\n%s", err, said.String())
	case <-time.After(12 * time.Second): // two looks and more
	}
	goOn()
	require.NoError(t, <-ended, said.String())
	_, err = tenant.AwaitRestore(ctx, "r", time.Second)
	require.NoError(t, err, "it has ended by now")
	job, err := tenant.BackupJob(ctx, "late")
	require.NoError(t, err)
	require.Nil(t, job.Status.StartedAt, "nobody begins it")

	c.Stop(10 * time.Second)
	withoutFence(t)
	job, err = tenant.AwaitBackup(ctx, "late", time.Minute)
	require.NoError(t, err)
	requireOneDriver(t, tenant, rival, job)
	require.NotEmpty(t, rival.WorkedOn("BackupJob", job.Namespace, job.Name))
}

// Without the fence, Cozystack's driver takes a restore of ours for its own, finds no cluster, and fails the job. The restore goes on to its end, but nothing new is ours.
func TestAFenceThatGoesMissingStopsNoRestore(t *testing.T) {
	ctx := t.Context()
	rival, err := platform.StartRival(ctx)
	require.NoError(t, err)
	defer rival.Stop()
	stage.Controller(t, platform)
	tenant := stage.Tenant(t, platform, "unfenced", time.Hour, harness.Quick(1))
	stage.Backup(t, tenant, "b")
	goOn := restoreUpToTheDeletion(t, tenant, "b")
	withoutFence(t)
	require.Eventually(t, func() bool {
		job, err := tenant.AwaitRestore(ctx, "r", time.Minute)
		return err != nil && strings.Contains(job.Status.Message, "Somebody set status.phase to Failed, but the restore goes on to its own end")
	}, time.Minute, 100*time.Millisecond)
	goOn()
	require.Eventually(t, func() bool {
		_, err := tenant.AwaitRestore(ctx, "r", time.Second)
		return err == nil
	}, 2*time.Minute, 100*time.Millisecond, "our own record says how it ends")
	wholeNow(t, tenant)
	_, err = tenant.Backup(ctx, "late")
	require.NoError(t, err)
	late, err := tenant.AwaitBackup(ctx, "late", 2*time.Minute)
	require.NoError(t, err)
	requireOneDriver(t, tenant, rival, late)
	require.NotEmpty(t, rival.WorkedOn("BackupJob", late.Namespace, late.Name))
}

// restoreUpToTheDeletion starts a restore and returns when the EtcdCluster is gone. One of its members stays until the restore may go on.
func restoreUpToTheDeletion(t *testing.T, tenant *harness.Tenant, backup string) (goOn func()) {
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
	}, time.Minute, 50*time.Millisecond)
	return func() {
		require.NoError(t, platform.Client.Get(ctx, client.ObjectKeyFromObject(member), member))
		member.Finalizers = slices.DeleteFunc(member.Finalizers, func(f string) bool { return f == "tests/hold" })
		require.NoError(t, platform.Client.Update(ctx, member))
	}
}

// output is what a process has said so far.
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

// withoutFence takes away, for one test, what the chart puts between the two drivers. The API server may hold on to it for a second.
func withoutFence(t *testing.T) []*unstructured.Unstructured {
	t.Helper()
	fence, err := platform.Fence()
	require.NoError(t, err)
	t.Cleanup(func() {
		for _, o := range fence {
			require.NoError(t, platform.Apply(context.Background(), o))
		}
	})
	for _, o := range slices.Backward(fence) {
		require.NoError(t, platform.Client.Delete(t.Context(), o.DeepCopy()))
	}
	driver := asStockDriver(t)
	job := &backupsv1alpha1.BackupJob{ObjectMeta: metav1.ObjectMeta{Namespace: metav1.NamespaceDefault, Name: "unfenced"}}
	job.Spec.ApplicationRef, job.Spec.BackupClassName = corev1.TypedLocalObjectReference{Kind: backupsv1alpha1.EtcdApplicationKind, Name: "etcd"}, "none"
	require.Eventually(t, func() bool { return driver.Create(t.Context(), job.DeepCopy(), client.DryRunAll) == nil }, time.Minute, 50*time.Millisecond)
	return fence
}

// asStockDriver is a client with the name of Cozystack's own driver.
func asStockDriver(t *testing.T) client.Client {
	t.Helper()
	config := rest.CopyConfig(platform.Config)
	config.Impersonate = rest.ImpersonationConfig{UserName: stockdriver.User, Groups: []string{"system:masters"}}
	driver, err := client.New(config, client.Options{Scheme: platform.Client.Scheme()})
	require.NoError(t, err)
	return driver
}

// restoreBeside restores while the other driver is alive, and looks that it has no hand in it.
func restoreBeside(t *testing.T, tenant *harness.Tenant, rival *harness.Rival, backup string) {
	t.Helper()
	_, err := tenant.Restore(t.Context(), "restore", backup, nil)
	require.NoError(t, err)
	_, err = tenant.AwaitRestore(t.Context(), "restore", 2*time.Minute)
	require.NoError(t, err)
	require.Empty(t, rival.WorkedOn("RestoreJob", tenant.Namespace, "restore"))
}

// requireOneDriver looks who has worked on a job, and that there is one snapshot of it.
func requireOneDriver(t *testing.T, tenant *harness.Tenant, rival *harness.Rival, job *backupsv1alpha1.BackupJob) {
	t.Helper()
	ours := meta.FindStatusCondition(job.Status.Conditions, backupsv1alpha1.ConditionResolved) != nil
	require.Equal(t, ours, rival.WorkedOn("BackupJob", job.Namespace, job.Name) == "", "%s: %s", job.Name, rival.WorkedOn("BackupJob", job.Namespace, job.Name))
	var snapshots etcdv1alpha2.EtcdSnapshotList
	require.NoError(t, tenant.Client.List(t.Context(), &snapshots, client.InNamespace(job.Namespace), client.MatchingLabels{backupsv1alpha1.LabelBackupJobName: job.Name}))
	require.Len(t, snapshots.Items, 1, job.Name)
	require.Equal(t, ours, metav1.IsControlledBy(&snapshots.Items[0], job), job.Name)
}
