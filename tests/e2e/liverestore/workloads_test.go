package liverestore

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	appsv1 "k8s.io/api/apps/v1"
	batchv1 "k8s.io/api/batch/v1"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/meta"
	"k8s.io/apimachinery/pkg/api/resource"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/tests/harness"
	"github.com/cozy-etcd/cozy-etcd/tests/harness/stage"
)

var idlePod = corev1.PodSpec{Containers: []corev1.Container{{Name: "c", Image: "x"}}}

// scheduleDue creates a daily CronJob with exactly one run that is due.
func (p *controlPlane) scheduleDue(name string) {
	ctx := p.t.Context()
	cronJobs := p.client.BatchV1().CronJobs(p.workloads)
	c := &batchv1.CronJob{Name: name, Spec: batchv1.CronJobSpec{Schedule: "@every 24h"}}
	c.Spec.JobTemplate.Labels = map[string]string{"app": name}
	c.Spec.JobTemplate.Spec.Template.Spec = idlePod
	c.Spec.JobTemplate.Spec.Template.Spec.RestartPolicy = corev1.RestartPolicyNever
	_, err := cronJobs.Create(ctx, c, metav1.CreateOptions{})
	require.NoError(p.t, err)
	last := fmt.Appendf(nil, `{"status":{"lastScheduleTime":%q}}`, time.Now().Add(-30*time.Hour).UTC().Format(time.RFC3339))
	_, err = cronJobs.Patch(ctx, name, types.MergePatchType, last, metav1.PatchOptions{}, "status")
	require.NoError(p.t, err)
}

func (p *controlPlane) jobsOf(app string) (uids []types.UID) {
	list, err := p.client.BatchV1().Jobs(p.workloads).List(p.t.Context(), metav1.ListOptions{LabelSelector: "app=" + app})
	if err != nil {
		return nil
	}
	for i := range list.Items {
		uids = append(uids, list.Items[i].UID)
	}
	return uids
}

// Once the workload controllers have reacted to a restore, the live Pods still run, no schedule has fired twice, and no disk is lost.
func TestWorkloadControllersDoNoHarmAfterARestore(t *testing.T) {
	stage.Parallel(t, platform)
	ctx := t.Context()
	tenant := stage.Tenant(t, platform, "work", time.Hour, harness.Quick(1))
	p := startControlPlane(t, "worka", tenant.Namespace, "cronjob-controller", "job-controller", "statefulset-controller")
	core := p.client.CoreV1()
	sets := p.client.AppsV1().StatefulSets(p.workloads)
	must := func(_ any, err error) { t.Helper(); require.NoError(t, err) }
	restore := func(name, selected string) string {
		must(tenant.Restore(ctx, name, "b", map[string]any{"controlPlane": p.name(), "safetySnapshot": false, "onlyResources": selected}))
		job, err := tenant.AwaitRestore(ctx, name, stepTimeout)
		require.True(t, job.Status.Phase.Terminal(), "%v", err)
		t.Log(job.Status.Message)
		return meta.FindStatusCondition(job.Status.Conditions, backupsv1alpha1.ConditionReady).Reason
	}

	p.deploy("web")
	dead := p.podsOf("web")
	suspended := &batchv1.Job{Name: "suspended"} // a selected type needs an object in the snapshot
	suspended.Spec.Suspend = new(true)
	suspended.Spec.Template.Spec = idlePod
	suspended.Spec.Template.Spec.RestartPolicy = corev1.RestartPolicyNever
	must(p.client.BatchV1().Jobs(p.workloads).Create(ctx, suspended, metav1.CreateOptions{}))
	// The quota keeps the due run from starting before the backup.
	quota := &corev1.ResourceQuota{Name: "no-jobs"}
	quota.Spec.Hard = corev1.ResourceList{"count/jobs.batch": resource.MustParse("0")}
	quota, err := core.ResourceQuotas(p.workloads).Create(ctx, quota, metav1.CreateOptions{})
	require.NoError(t, err)
	quota.Status = corev1.ResourceQuotaStatus{Hard: quota.Spec.Hard, Used: quota.Spec.Hard}
	must(core.ResourceQuotas(p.workloads).UpdateStatus(ctx, quota, metav1.UpdateOptions{}))
	labels := map[string]string{"app": "db"}
	must(sets.Create(ctx, &appsv1.StatefulSet{Name: "db", Spec: appsv1.StatefulSetSpec{
		Selector: &metav1.LabelSelector{MatchLabels: labels}, Ordinals: &appsv1.StatefulSetOrdinals{Start: 1},
		Template:                             corev1.PodTemplateSpec{ObjectMeta: metav1.ObjectMeta{Labels: labels}, Spec: idlePod},
		PersistentVolumeClaimRetentionPolicy: &appsv1.StatefulSetPersistentVolumeClaimRetentionPolicy{WhenScaled: "Delete"},
	}}, metav1.CreateOptions{}))
	require.Eventually(t, func() bool { return len(p.podsOf("db")) == 1 }, stepTimeout, harness.Poll, "the StatefulSet has its Pod")
	p.scheduleDue("daily")
	must(tenant.Backup(ctx, "b"))
	must(tenant.AwaitBackup(ctx, "b", stepTimeout))
	require.Empty(t, p.jobsOf("daily"))

	require.NoError(t, core.ResourceQuotas(p.workloads).Delete(ctx, quota.Name, metav1.DeleteOptions{}))
	require.NoError(t, core.Pods(p.workloads).DeleteCollection(ctx, metav1.DeleteOptions{}, metav1.ListOptions{LabelSelector: "app=web"}))
	var live []string
	require.Eventually(t, func() bool {
		live = p.podsOf("web")
		replaced := len(live) == 2 && !slices.Contains(live, dead[0]) && !slices.Contains(live, dead[1])
		return replaced && len(p.jobsOf("daily")) == 1
	}, stepTimeout, harness.Poll, "the Pods are replaced, and the CronJob has run")
	runs := p.jobsOf("daily")
	disks, err := os.MkdirTemp("/tmp", "live-disks-") // the PersistentVolume controller deletes host paths only below /tmp
	require.NoError(t, err)
	t.Cleanup(func() { _ = os.RemoveAll(disks) })
	must(sets.Patch(ctx, "db", types.MergePatchType, []byte(`{"spec":{"ordinals":{"start":0}}}`), metav1.PatchOptions{}))
	p.volume("data-db-0", filepath.Join(disks, "db"))

	require.Equal(t, backupsv1alpha1.ReasonVolumeAtRisk, restore("ordinals", "sts"))
	require.Equal(t, backupsv1alpha1.ReasonSucceeded, restore("workloads", "pods,cronjobs,jobs"))
	require.Eventually(t, func() bool {
		downtimes, running := p.observedDowntimes()
		_, err := core.Namespaces().Get(ctx, p.workloads, metav1.GetOptions{})
		return running && len(downtimes) == 1 && err == nil
	}, stepTimeout, harness.Poll, "the API server runs again")
	// A controller queues all existing objects at startup, so it reaches these after the restored ones.
	p.deploy("probe")
	p.scheduleDue("probe-run")
	require.Eventually(t, func() bool {
		return len(p.jobsOf("probe-run")) == 1
	}, stepTimeout, harness.Poll, "the CronJob controller has reacted")
	require.Equal(t, live, p.podsOf("web"))
	require.Equal(t, runs, p.jobsOf("daily"))
	require.True(t, p.bound("data-db-0"))
}
