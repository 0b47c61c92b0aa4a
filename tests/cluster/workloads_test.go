package cluster

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	appsv1 "k8s.io/api/apps/v1"
	batchv1 "k8s.io/api/batch/v1"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/resource"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/client-go/kubernetes"
	"sigs.k8s.io/controller-runtime/pkg/client"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
)

// After the Backup, a Deployment's Pods are replaced, a CronJob runs, a Job finishes, and a disk is protected. No restore undoes that.
// A Job that is gone runs again, with a warning.
func TestWorkloadsAfterARestore(t *testing.T) {
	c := connectParallel(t)
	c.needKamaji(t)
	tn := c.install(t, map[string]any{"replicas": 1})
	p := tn.startControlPlane()
	plugin := tn.newPlugin()
	p.set("shop", "settings", "before")
	p.holdClaimInDeletedNamespace()
	dead := p.deploy("web")
	finished := p.startJob("once")
	p.startJob("expired")
	p.scheduleDaily("daily", time.Now().Add(100*time.Second))
	backup := tn.backUp()
	tn.mustSucceed(backup)
	require.Empty(t, p.uids("daily"), "the backup took too long")

	p.do("the changes after the Backup", func(ctx context.Context, k kubernetes.Interface) error {
		_, err := k.CoreV1().PersistentVolumes().Patch(ctx, "disk", types.MergePatchType,
			[]byte(`{"spec":{"persistentVolumeReclaimPolicy":"Retain"}}`), metav1.PatchOptions{})
		background := metav1.DeleteOptions{PropagationPolicy: new(metav1.DeletePropagationBackground)}
		return errors.Join(err, client.IgnoreNotFound(k.BatchV1().Jobs("shop").Delete(ctx, "expired", background)),
			k.CoreV1().Pods("shop").DeleteCollection(ctx, metav1.DeleteOptions{}, withApp("web")))
	})
	p.finishJob("once")
	live := p.awaitPods("web", 2)
	run := p.awaitPods("daily", 1)
	require.NotSubset(t, dead, live)

	for _, method := range []string{"Live", "Replace"} {
		end := tn.awaitEnd(tn.restore(backup.name, map[string]any{"method": method}))
		require.Equal(t, backupsv1alpha1.ReasonVolumeAtRisk, end.reason, "%s: %s", method, end)
	}

	restore := []string{"restore", backup.name, "--control-plane", p.name, "--only-namespace", "shop"}
	require.Regexp(t, `will run again[^\n]*expired`, plugin.mustRun(append(restore, "--add-only")...))
	p.deploy("first-probe") // a controller handles the objects that it finds at startup first
	require.Equal(t, live, p.uids("web"))

	plugin.mustRun(restore...)
	p.deploy("second-probe")
	p.scheduleDaily("third-probe", time.Now().Add(65*time.Second))
	p.awaitPods("third-probe", 1)
	require.Equal(t, live, p.uids("web"))
	require.Equal(t, run, p.uids("daily"))
	require.Equal(t, finished, p.uids("once"))
	p.do("the volume", func(ctx context.Context, k kubernetes.Interface) error {
		volume, err := k.CoreV1().PersistentVolumes().Get(ctx, "disk", metav1.GetOptions{})
		if err == nil {
			require.Equal(t, corev1.PersistentVolumeReclaimRetain, volume.Spec.PersistentVolumeReclaimPolicy)
		}
		return err
	})
}

func withApp(app string) metav1.ListOptions { return metav1.ListOptions{LabelSelector: "app=" + app} }

// podsOf returns a template whose Pods stay Pending, because the control plane has no nodes.
func podsOf(app string, restart corev1.RestartPolicy) corev1.PodTemplateSpec {
	return corev1.PodTemplateSpec{
		Labels: map[string]string{"app": app},
		Spec:   corev1.PodSpec{RestartPolicy: restart, Containers: []corev1.Container{{Name: "c", Image: "x"}}},
	}
}

func claimOf(meta metav1.ObjectMeta, size string) *corev1.PersistentVolumeClaim {
	return &corev1.PersistentVolumeClaim{ObjectMeta: meta, Spec: corev1.PersistentVolumeClaimSpec{
		AccessModes: []corev1.PersistentVolumeAccessMode{corev1.ReadWriteOnce},
		Resources:   corev1.VolumeResourceRequirements{Requests: corev1.ResourceList{corev1.ResourceStorage: resource.MustParse(size)}},
	}}
}

func created(_ any, err error) error { return client.IgnoreAlreadyExists(err) }

// uids identifies the Pods of an app in the namespace shop.
func (p controlPlane) uids(app string) (uids []types.UID) {
	p.do("the Pods of "+app, func(ctx context.Context, k kubernetes.Interface) error {
		list, err := k.CoreV1().Pods("shop").List(ctx, withApp(app))
		for i := 0; err == nil && i < len(list.Items); i++ {
			uids = append(uids, list.Items[i].UID)
		}
		return err
	})
	slices.Sort(uids)
	return uids
}

func (p controlPlane) awaitPods(app string, count int) (uids []types.UID) {
	eventually(p.t, "the Pods of "+app, func(context.Context) error {
		uids = p.uids(app)
		return unless(len(uids) == count, "it has %d", len(uids))
	})
	return uids
}

func (p controlPlane) deploy(app string) []types.UID {
	template := podsOf(app, corev1.RestartPolicyAlways)
	d := &appsv1.Deployment{Name: app, Spec: appsv1.DeploymentSpec{
		Replicas: new(int32(2)), Selector: &metav1.LabelSelector{MatchLabels: template.Labels}, Template: template,
	}}
	p.do("Deployment "+app, func(ctx context.Context, k kubernetes.Interface) error {
		return created(k.AppsV1().Deployments("shop").Create(ctx, d, metav1.CreateOptions{}))
	})
	return p.awaitPods(app, 2)
}

func (p controlPlane) startJob(app string) []types.UID {
	j := &batchv1.Job{Name: app, Spec: batchv1.JobSpec{Template: podsOf(app, corev1.RestartPolicyNever)}}
	p.do("Job "+app, func(ctx context.Context, k kubernetes.Interface) error {
		return created(k.BatchV1().Jobs("shop").Create(ctx, j, metav1.CreateOptions{}))
	})
	return p.awaitPods(app, 1)
}

// finishJob reports the success of a Job's Pod, as a kubelet would.
func (p controlPlane) finishJob(app string) {
	p.do("Job "+app+" to finish", func(ctx context.Context, k kubernetes.Interface) error {
		pods, err := k.CoreV1().Pods("shop").List(ctx, withApp(app))
		if err != nil {
			return err
		}
		_, patchErr := k.CoreV1().Pods("shop").Patch(ctx, pods.Items[0].Name, types.MergePatchType,
			[]byte(`{"status":{"phase":"Succeeded"}}`), metav1.PatchOptions{}, "status")
		j, err := k.BatchV1().Jobs("shop").Get(ctx, app, metav1.GetOptions{})
		return errors.Join(patchErr, err, unless(err == nil && j.Status.CompletionTime != nil, "it has not"))
	})
}

// scheduleDaily creates a CronJob that runs at the start of the given minute.
func (p controlPlane) scheduleDaily(app string, at time.Time) {
	c := &batchv1.CronJob{Name: app, Spec: batchv1.CronJobSpec{
		Schedule:    fmt.Sprintf("%d %d * * *", at.UTC().Minute(), at.UTC().Hour()),
		JobTemplate: batchv1.JobTemplateSpec{Spec: batchv1.JobSpec{Template: podsOf(app, corev1.RestartPolicyNever)}},
	}}
	p.do("CronJob "+app, func(ctx context.Context, k kubernetes.Interface) error {
		return created(k.BatchV1().CronJobs("shop").Create(ctx, c, metav1.CreateOptions{}))
	})
}

// holdClaimInDeletedNamespace leaves the volume "disk" bound to a claim that only a finalizer keeps.
func (p controlPlane) holdClaimInDeletedNamespace() {
	p.set("deleted", "settings", "before")
	claim := claimOf(metav1.ObjectMeta{Name: "data", Finalizers: []string{"example.com/hold"}}, "1Gi")
	volume := &corev1.PersistentVolume{Name: "disk", Spec: corev1.PersistentVolumeSpec{
		Capacity: claim.Spec.Resources.Requests, AccessModes: claim.Spec.AccessModes,
		PersistentVolumeReclaimPolicy: corev1.PersistentVolumeReclaimDelete,
		PersistentVolumeSource:        corev1.PersistentVolumeSource{CSI: &corev1.CSIPersistentVolumeSource{Driver: "example.com", VolumeHandle: "1"}},
	}}
	p.do("the claim to be held", func(ctx context.Context, k kubernetes.Interface) error {
		core := k.CoreV1()
		now, err := core.PersistentVolumeClaims("deleted").Get(ctx, claim.Name, metav1.GetOptions{})
		switch {
		case err != nil:
			return errors.Join(err, created(core.PersistentVolumes().Create(ctx, volume, metav1.CreateOptions{})),
				created(core.PersistentVolumeClaims("deleted").Create(ctx, claim, metav1.CreateOptions{})))
		case now.Status.Phase == corev1.ClaimBound && now.DeletionTimestamp == nil:
			err = core.Namespaces().Delete(ctx, "deleted", metav1.DeleteOptions{})
		}
		return errors.Join(err, unless(now.DeletionTimestamp != nil, "it is %s", now.Status.Phase))
	})
}
