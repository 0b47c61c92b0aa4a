package liverestore

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/meta"
	"k8s.io/apimachinery/pkg/api/resource"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/apimachinery/pkg/watch"
	"k8s.io/client-go/informers"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/tests/harness"
	"github.com/cozy-etcd/cozy-etcd/tests/harness/stage"
)

const stepTimeout = 3 * time.Minute

// volume creates a bound volume whose disk is deleted with its claim.
func (p *controlPlane) volume(name, disk string) {
	ctx := p.t.Context()
	require.NoError(p.t, os.MkdirAll(disk, 0o700))
	class := ""
	size := corev1.ResourceList{corev1.ResourceStorage: resource.MustParse("1Gi")}
	pv := &corev1.PersistentVolume{Name: name, Spec: corev1.PersistentVolumeSpec{
		Capacity: size, AccessModes: []corev1.PersistentVolumeAccessMode{corev1.ReadWriteOnce},
		PersistentVolumeReclaimPolicy: corev1.PersistentVolumeReclaimDelete,
		PersistentVolumeSource:        corev1.PersistentVolumeSource{HostPath: &corev1.HostPathVolumeSource{Path: disk}},
	}}
	_, err := p.client.CoreV1().PersistentVolumes().Create(ctx, pv, metav1.CreateOptions{})
	require.NoError(p.t, err)
	claim := &corev1.PersistentVolumeClaim{Name: name, Spec: corev1.PersistentVolumeClaimSpec{
		StorageClassName: &class, VolumeName: name, AccessModes: pv.Spec.AccessModes,
		Resources: corev1.VolumeResourceRequirements{Requests: size},
	}}
	_, err = p.client.CoreV1().PersistentVolumeClaims(p.workloads).Create(ctx, claim, metav1.CreateOptions{})
	require.NoError(p.t, err)
	require.Eventually(p.t, func() bool { return p.bound(name) }, stepTimeout, harness.Poll, "the claim is bound")
}

func (p *controlPlane) bound(name string) bool {
	claim, err := p.client.CoreV1().PersistentVolumeClaims(p.workloads).Get(p.t.Context(), name, metav1.GetOptions{})
	if err != nil || claim.Status.Phase != corev1.ClaimBound {
		return false
	}
	pv, err := p.client.CoreV1().PersistentVolumes().Get(p.t.Context(), name, metav1.GetOptions{})
	bound := err == nil && pv.Status.Phase == corev1.VolumeBound
	return bound && pv.Spec.ClaimRef != nil && pv.Spec.ClaimRef.UID == claim.UID
}

func (p *controlPlane) deploy(name string) {
	replicas := int32(2)
	labels := map[string]string{"app": name}
	d := &appsv1.Deployment{Name: name, Spec: appsv1.DeploymentSpec{
		Replicas: &replicas, Selector: &metav1.LabelSelector{MatchLabels: labels},
		Template: corev1.PodTemplateSpec{
			ObjectMeta: metav1.ObjectMeta{Labels: labels}, Spec: corev1.PodSpec{Containers: []corev1.Container{{Name: "c", Image: "x"}}},
		},
	}}
	_, err := p.client.AppsV1().Deployments(p.workloads).Create(p.t.Context(), d, metav1.CreateOptions{})
	require.NoError(p.t, err)
	require.Eventually(p.t, func() bool { return len(p.podsOf(name)) == 2 }, stepTimeout, harness.Poll, "the Deployment has its Pods")
}

func (p *controlPlane) podsOf(app string) (uids []string) {
	list, err := p.client.CoreV1().Pods(p.workloads).List(p.t.Context(), metav1.ListOptions{LabelSelector: "app=" + app})
	if err != nil {
		return nil
	}
	for i := range list.Items {
		uids = append(uids, string(list.Items[i].UID))
	}
	slices.Sort(uids)
	return uids
}

func (p *controlPlane) put(ctx context.Context, name, value string) error {
	maps := p.client.CoreV1().ConfigMaps("default")
	o := &corev1.ConfigMap{
		Name: name, Labels: map[string]string{"of": "test"}, Data: map[string]string{"v": value},
	}
	if _, err := maps.Update(ctx, o, metav1.UpdateOptions{}); err == nil {
		return nil
	}
	_, err := maps.Create(ctx, o, metav1.CreateOptions{})
	return err
}

// traffic is what a client wrote and watched.
type traffic struct {
	latencies        []time.Duration
	errs             []error
	written, watched []string // one entry per write, and one per event
}

// load creates and watches ConfigMaps in a control plane until stop is called.
func (p *controlPlane) load() (stop func() traffic) {
	ctx, cancel := context.WithTimeout(context.Background(), 2*stepTimeout)
	maps := p.client.CoreV1().ConfigMaps("default")
	now, err := maps.List(ctx, metav1.ListOptions{})
	require.NoError(p.t, err)
	w, err := maps.Watch(ctx, metav1.ListOptions{ResourceVersion: now.ResourceVersion})
	require.NoError(p.t, err)
	var t traffic
	var writer, watcher sync.WaitGroup
	ending := make(chan struct{})
	create := func(prefix string) {
		began := time.Now()
		o, err := maps.Create(ctx, &corev1.ConfigMap{GenerateName: prefix}, metav1.CreateOptions{})
		if t.latencies = append(t.latencies, time.Since(began)); err != nil {
			t.errs = append(t.errs, err)
			return
		}
		t.written = append(t.written, fmt.Sprintf("%s %s", watch.Added, o.Name))
	}
	watcher.Go(func() {
		for e := range w.ResultChan() { // a watch that breaks misses the rest
			o, ok := e.Object.(*corev1.ConfigMap)
			if !ok {
				t.watched = append(t.watched, fmt.Sprintf("%s %+v", e.Type, e.Object))
				continue
			}
			if t.watched = append(t.watched, fmt.Sprintf("%s %s", e.Type, o.Name)); strings.HasPrefix(o.Name, "last-") {
				return
			}
		}
	})
	writer.Go(func() {
		for {
			select {
			case <-ending:
				create("last-")
				return
			case <-time.After(20 * time.Millisecond):
				create("load-")
			}
		}
	})
	return func() traffic {
		close(ending)
		writer.Wait()
		watcher.Wait()
		cancel()
		return t
	}
}

// One control plane is restored under load, including Deployments, their Pods, and a volume whose disk survives. Another control plane on
// the same etcd, also under load, sees no foreign event and no error.
func TestOneControlPlaneIsRestoredAlone(t *testing.T) {
	controller := stage.Parallel(t, platform)
	ctx := t.Context()
	tenant := stage.Tenant(t, platform, "live", time.Hour, harness.Quick(1))
	a := startControlPlane(t, "livea", tenant.Namespace)
	b := startControlPlane(t, "liveb", tenant.Namespace)

	disks, err := os.MkdirTemp("/tmp", "live-disks-")
	require.NoError(t, err)
	t.Cleanup(func() { _ = os.RemoveAll(disks) })
	disk := filepath.Join(disks, "kept")
	a.volume("kept", disk)
	a.deploy("web")
	pods := a.podsOf("web")
	for i := range 50 {
		require.NoError(t, a.put(ctx, fmt.Sprintf("good-%d", i), "good"))
	}
	_, err = tenant.Backup(ctx, "b1")
	require.NoError(t, err)
	_, err = tenant.AwaitBackup(ctx, "b1", stepTimeout)
	require.NoError(t, err)
	before, err := tenant.Cluster(ctx)
	require.NoError(t, err)

	// The accident: the volume is deleted but its disk is retained, the Deployment is deleted, and other objects are changed.
	_, err = a.client.CoreV1().PersistentVolumes().Patch(ctx, "kept", "application/merge-patch+json",
		[]byte(`{"spec":{"persistentVolumeReclaimPolicy":"Retain"}}`), metav1.PatchOptions{})
	require.NoError(t, err)
	require.NoError(t, a.client.CoreV1().PersistentVolumeClaims("default").Delete(ctx, "kept", metav1.DeleteOptions{}))
	require.Eventually(t, func() bool {
		pv, err := a.client.CoreV1().PersistentVolumes().Get(ctx, "kept", metav1.GetOptions{})
		return err == nil && pv.Status.Phase == corev1.VolumeReleased
	}, stepTimeout, harness.Poll, "the volume is released")
	require.NoError(t, a.client.CoreV1().PersistentVolumes().Delete(ctx, "kept", metav1.DeleteOptions{}))
	require.NoError(t, a.client.AppsV1().Deployments("default").Delete(ctx, "web", metav1.DeleteOptions{}))
	require.Eventually(t, func() bool { return len(a.podsOf("web")) == 0 }, stepTimeout, harness.Poll, "the Pods are gone")
	a.deploy("later")
	for i := range 20 {
		require.NoError(t, a.put(ctx, fmt.Sprintf("good-%d", i), "bad"))
		require.NoError(t, a.put(ctx, fmt.Sprintf("later-%d", i), "bad"))
	}
	factory := informers.NewSharedInformerFactoryWithOptions(a.client, 0, informers.WithNamespace("default"),
		informers.WithTweakListOptions(func(o *metav1.ListOptions) { o.LabelSelector = "of=test" }))
	lister := factory.Core().V1().ConfigMaps().Lister()
	factory.Start(ctx.Done())
	factory.WaitForCacheSync(ctx.Done())

	_, err = tenant.Restore(ctx, "dry-run", "b1", map[string]any{"controlPlane": a.name(), "dryRun": true})
	require.NoError(t, err)
	_, err = tenant.AwaitRestore(ctx, "dry-run", stepTimeout)
	require.NoError(t, err)
	t.Log("\n" + reportOf(t, tenant, "dry-run"))

	stop := b.load()
	time.Sleep(time.Second) // measure the baseline latency
	baseline := stop()
	require.Empty(t, baseline.errs)
	stop = b.load()
	stopOwn := a.load()
	template := a.podTemplate()
	_, err = tenant.Restore(ctx, "r1", "b1", map[string]any{"controlPlane": a.name()})
	require.NoError(t, err)
	job, err := tenant.AwaitRestore(ctx, "r1", stepTimeout)
	other := stop()
	own := stopOwn()
	require.NoError(t, err)
	stage.RequireActions(t, controller, job, `restore of Backup "b1"`, "Suspend KamajiControlPlane livea/",
		"Suspend TenantControlPlane "+a.name(), "ScaleDown Deployment "+a.name(), "WriteKeys EtcdCluster live/etcd",
		"ScaleUp Deployment "+a.name(), "ScaleUp TenantControlPlane "+a.name())
	require.NotEmpty(t, own.written, "the restored control plane is under load too")
	require.NotEmpty(t, own.errs, "the restored control plane had downtime")
	t.Log(job.Status.Message)
	t.Log("\n" + reportOf(t, tenant, "r1"))
	require.Empty(t, other.errs, "the other control plane sees no error")
	require.Equal(t, other.written, other.watched, "the other control plane sees only its own events")
	t.Logf("slowest write of the other control plane: %s during the restore (%d writes), %s before (%d writes)", slices.Max(other.latencies),
		len(other.latencies), slices.Max(baseline.latencies), len(baseline.latencies))

	after, err := tenant.Cluster(ctx)
	require.NoError(t, err)
	require.Equal(t, before.UID, after.UID, "the cluster was not recreated")
	require.Eventually(t, func() bool {
		_, running := a.observedDowntimes()
		return running
	}, stepTimeout, harness.Poll, "the control plane is scaled up")
	downtimes, _ := a.observedDowntimes()
	require.Len(t, downtimes, 1)
	require.Equal(t, template, a.podTemplate(), "no rollout follows")
	t.Logf("API server downtime: %s", downtimes[0])
	require.Eventually(t, func() bool {
		all, err := lister.List(labels.Everything())
		return err == nil && len(all) == 50 && !slices.ContainsFunc(all, func(o *corev1.ConfigMap) bool { return o.Data["v"] != "good" })
	}, stepTimeout, harness.Poll, "the informer has exactly the restored set")
	require.Equal(t, pods, a.podsOf("web"), "the Pods have their original UIDs")
	require.Empty(t, a.podsOf("later"))
	require.Eventually(t, func() bool { return a.bound("kept") }, stepTimeout, harness.Poll, "the volume is bound again")

	// Control case: this environment does delete the disk of a volume that loses its claim.
	a.volume("probe", filepath.Join(disks, "probe"))
	require.NoError(t, a.client.CoreV1().PersistentVolumeClaims("default").Delete(ctx, "probe", metav1.DeleteOptions{}))
	require.Eventually(t, func() bool {
		_, err := os.Stat(filepath.Join(disks, "probe"))
		return os.IsNotExist(err)
	}, stepTimeout, harness.Poll, "the disk of the probe is deleted")
	require.DirExists(t, disk, "the disk of the restored volume survives")
	require.True(t, a.bound("kept"))
	owner := a.owner()
	require.NoError(t, platform.Client.Get(ctx, keyOf(owner), owner))
	require.Empty(t, owner.GetAnnotations(), "its owner is no longer paused")
	require.True(t, meta.IsStatusConditionTrue(job.Status.Conditions, backupsv1alpha1.ConditionSafetyCopied))

	// To roll back, restore the safety snapshot in the same way.
	_, err = tenant.Restore(ctx, "undo", "r1", map[string]any{"controlPlane": a.name()})
	require.NoError(t, err)
	_, err = tenant.AwaitRestore(ctx, "undo", stepTimeout)
	require.NoError(t, err)
	require.Eventually(t, func() bool {
		return len(a.podsOf("later")) == 2 && len(a.podsOf("web")) == 0
	}, stepTimeout, harness.Poll, "the state from before is back")
	require.Eventually(t, func() bool {
		undone, err := lister.ConfigMaps("default").Get("later-19")
		return err == nil && undone.Data["v"] == "bad"
	}, stepTimeout, harness.Poll, "the changed objects are back")

	// Without a name, all control planes are scaled to zero and restored, and the cluster is still not recreated.
	_, err = tenant.Restore(ctx, "all", "b1", map[string]any{"method": "Live"})
	require.NoError(t, err)
	job, err = tenant.AwaitRestore(ctx, "all", stepTimeout)
	require.NoError(t, err)
	t.Log(job.Status.Message)
	require.Eventually(t, func() bool {
		of, err := b.client.CoreV1().ConfigMaps("default").List(ctx, metav1.ListOptions{})
		return err == nil && !slices.ContainsFunc(of.Items, func(o corev1.ConfigMap) bool { return strings.HasPrefix(o.Name, "load-") }) &&
			slices.Equal(pods, a.podsOf("web"))
	}, stepTimeout, harness.Poll, "both have the state of the backup")
	downtimes, _ = b.observedDowntimes()
	require.Len(t, downtimes, 1)
	after, err = tenant.Cluster(ctx)
	require.NoError(t, err)
	require.Equal(t, before.UID, after.UID)
}
