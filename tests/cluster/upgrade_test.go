package cluster

import (
	"context"
	"maps"
	"os/exec"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/kubernetes"
	corev1client "k8s.io/client-go/kubernetes/typed/core/v1"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	etcdv1alpha2 "github.com/cozy-etcd/cozy-etcd/controller/api/etcdoperator/v1alpha2"
)

// TestControllerUpgrade starts with an earlier release. That controller must restore under the policies of this
// chart, as it does until its Pod is replaced. The new controller must restore what the earlier one has stored.
// A running and a failed restore must keep their fences throughout.
func TestControllerUpgrade(t *testing.T) {
	c := connect(t)
	c.needKamaji(t)
	needPrograms(t, "helm")
	newTag := setting("IMAGE_TAG", "")
	earlierChart := setting("EARLIER_CHART", "")
	if newTag == "" || earlierChart == "" {
		t.Skip("needs IMAGE_TAG and EARLIER_CHART")
	}

	installEarlier := func(replicas int) *tenant {
		tn := c.newTenant(t)
		tn.prepareInstall(map[string]any{"replicas": replicas})
		_, err := tn.helm.Install(t.Context(), tn.namespace, release, earlierChart, tn.values)
		require.NoError(t, err)
		return tn
	}
	tn := installEarlier(3)
	running := installEarlier(1).startFencedRestore(metav1.StatusReasonForbidden)
	tn.awaitHealthy()
	plane := tn.startControlPlane()
	failed := installEarlier(1).startFencedRestore(metav1.StatusReasonInvalid)
	plane.put("note", "in the base")
	tn.planWithChangeLog()
	base := tn.awaitBaseOtherThan("")
	plane.put("note", "only in the log")
	moment := quietMoment()
	plane.put("note", "in the Backup")
	backup := tn.backUpThenChange(plane)

	require.False(t, running.awaitHeld().ended)
	failed.awaitHeld()
	require.False(t, failed.awaitEnd(failed.job).succeeded)
	failed.admitCluster()
	stopWatchingRunning := running.watchFence()
	stopWatchingFailed := failed.watchFence()

	t.Log("The earlier controller under the new chart")
	earlierImage := tn.controllerImage()
	tn.upgradeController()
	require.Equal(t, earlierImage, tn.controllerImage(), "the release's values must set image.tag")
	tn.mustSucceed(tn.restore(backup, map[string]any{"method": "Replace"}))
	tn.checkData(plane, true)
	tn.awaitHealthy()

	t.Log("The new controller")
	undisturbed := tn.identity()
	tn.upgradeController("--set-string", "image.tag="+newTag)
	require.NotEqual(t, earlierImage, tn.controllerImage())
	tn.upgrade("version", tn.specVersion())
	plane.put("changed", "after the upgrade")
	tn.mustSucceed(tn.restore(backup, map[string]any{"method": "Live"}))
	tn.checkData(plane, true)
	require.Equal(t, undisturbed, tn.identity(), "with the same version of etcd, the upgrade must restart no member")

	t.Log("The chart's default version of etcd")
	delete(tn.values, "version")
	_, err := tn.helm.Upgrade(t.Context(), tn.namespace, release, chart, tn.values)
	require.NoError(t, err)
	tn.awaitVersion(tn.specVersion())

	stopWatchingRunning()
	stopWatchingFailed()
	running.admitCluster()
	failed.job = failed.restore(failed.backup, map[string]any{"method": "Replace"})

	tn.mustSucceed(tn.restore(base, map[string]any{"method": "Replace", "recoveryTime": moment}))
	require.Equal(t, "only in the log", plane.get("note"))
	tn.awaitHealthy()

	t.Log("The restores that the earlier controller left")
	for _, r := range []*fencedRestore{running, failed} {
		r.mustSucceed(r.job)
		r.checkData(r.tenant, true)
		r.awaitNoFence()
	}
}

func (tn *tenant) specVersion() string {
	etcd := &etcdv1alpha2.EtcdCluster{}
	require.NoError(tn.t, tn.Get(tn.t.Context(), tn.key(release), etcd))
	return etcd.Spec.Version
}

func (tn *tenant) controllerImage() string {
	return tn.controller().Spec.Template.Spec.Containers[0].Image
}

// upgradeController upgrades the controller's release to the checkout's chart, and waits until the old Pods are gone.
func (tn *tenant) upgradeController(flags ...string) {
	tn.t.Helper()
	namespace := tn.controller().Namespace
	args := []string{
		"upgrade", "etcd-controller", "../../charts/etcd-controller", "--reset-then-reuse-values", "--wait",
		"--namespace", namespace, "--kubeconfig", explicitKubeconfig(tn.t),
	}
	output, err := exec.CommandContext(tn.t.Context(), "helm", append(args, flags...)...).CombinedOutput()
	require.NoError(tn.t, err, "%s", output)

	system := &tenant{cluster: tn.cluster, t: tn.t, namespace: namespace}
	spec := tn.controller().Spec
	eventually(tn.t, "the controller's old Pods to end", func(ctx context.Context) error {
		pods, err := system.pods(ctx, spec.Selector.MatchLabels)
		if err != nil {
			return err
		}
		return unless(len(pods) == int(*spec.Replicas), "there are %d Pods", len(pods))
	})
}

// TestEtcdUpgrade upgrades three members from 3.6.11 while a control plane is written to.
// A backup, an undelete and a Replace must then work.
func TestEtcdUpgrade(t *testing.T) {
	c := connect(t)
	c.needKamaji(t)
	version := setting("ETCD_VERSION", "")
	if version == "" {
		t.Skip("needs ETCD_VERSION")
	}
	owner := c.install(t, map[string]any{"version": "3.6.11"}).newPlugin()
	plane := owner.startControlPlane()
	plane.set("shop", "settings", "before the upgrade")
	owner.planWithChangeLog()
	oldBase := owner.awaitBaseOtherThan("")
	owner.awaitVerified(oldBase)

	plane.upgradeUnderLoad(version)

	t.Log("An undelete from a base of the previous version")
	plane.set("shop", "prices", "after the upgrade")
	owner.deleteAndUndelete(plane, "shop")

	t.Log("A backup and a Replace")
	backup := owner.backUpThenChange(plane)
	owner.testRestore(backup)
	owner.mustSucceed(owner.restore(backup, map[string]any{"method": "Replace"}))
	owner.checkData(plane, true)
	owner.awaitVersion(version)

	t.Log("An undelete from a base of the new version")
	owner.awaitAllWell()
	plane.set("blog", "post", "after the restore")
	owner.deleteAndUndelete(plane, "blog")

	t.Log("A Replace from a Backup of the previous version")
	plane.set("shop", "settings", "after the upgrade")
	owner.mustSucceed(owner.restore(oldBase, map[string]any{"method": "Replace", "allowOtherMinor": true}))
	require.Contains(t, plane.contents("shop")["ConfigMap settings"], "before the upgrade")
	owner.awaitVersion(version)
}

// testRestore requests a test restore of a Backup, and waits until it has passed.
func (tn *tenant) testRestore(name string) {
	tn.t.Helper()
	tn.awaitVerified(name)
	backup := &backupsv1alpha1.Backup{ObjectMeta: tn.meta(name)}
	tn.patch(backup, `{"metadata":{"annotations":{"cozy-etcd.io/next-proof":"now"}}}`)
	eventually(tn.t, "a test restore of Backup "+name, func(ctx context.Context) error {
		if err := tn.Get(ctx, tn.key(name), backup); err != nil {
			return err
		}
		conditions := backup.Status.Conditions
		return unless(meta.IsStatusConditionTrue(conditions, backupsv1alpha1.ConditionRestorable), "%v", conditions)
	})
}

// upgradeUnderLoad only prints the failed writes, because a rolling update cannot rule them out.
func (p controlPlane) upgradeUnderLoad(version string) {
	undisturbed := p.fingerprint()
	p.logEtcdErrors("before the upgrade")
	stopLoad := p.loadWithPause(metav1.NamespaceDefault, 50*time.Millisecond)
	started := time.Now()
	p.upgrade("version", version)
	p.awaitVersion(version)
	written, failures := stopLoad()
	p.t.Logf("RESULT %d of %d writes failed in %s: %v",
		len(failures), len(failures)+len(written), time.Since(started).Round(time.Second), failures)
	p.logEtcdErrors("after the upgrade")

	stored := p.contents(metav1.NamespaceDefault)
	require.Subset(p.t, slices.Collect(maps.Keys(stored)), written)
	require.Equal(p.t, undisturbed, p.fingerprint())
}

// logEtcdErrors prints the API server's own count, which includes the calls for its other clients.
func (p controlPlane) logEtcdErrors(when string) {
	p.do("the API server's metrics", func(ctx context.Context, clients kubernetes.Interface) error {
		metrics, err := clients.Discovery().RESTClient().Get().AbsPath("/metrics").DoRaw(ctx)
		if err != nil {
			return err
		}
		counters := slices.DeleteFunc(strings.Split(string(metrics), "\n"), func(line string) bool {
			return !strings.HasPrefix(line, "etcd_request_errors_total")
		})
		p.t.Logf("RESULT the API server's failed calls to etcd %s: %v", when, counters)
		return nil
	})
}

// awaitVersion waits until all members run a version, and have upgraded their data to it.
func (tn *tenant) awaitVersion(version string) {
	tn.t.Helper()
	etcd := &etcdv1alpha2.EtcdCluster{}
	(&managedRelease{tenant: tn}).awaitTrue(etcd, &etcd.Status.Conditions, "MembersCurrent")
	tn.awaitHealthy()

	wantStorage := version[:strings.LastIndex(version, ".")] + ".0"
	for _, pod := range tn.members() {
		require.Equal(tn.t, version, tn.status(pod.Name).Version)
		eventually(tn.t, "the storage version "+wantStorage, func(context.Context) error {
			storage := tn.status(pod.Name).StorageVersion
			return unless(storage == wantStorage, "member %s has %s", pod.Name, storage)
		})
	}
}

func (p pluginUser) deleteAndUndelete(plane controlPlane, namespace string) {
	p.t.Helper()
	before := plane.contents(namespace)
	plane.call("the namespace to be removed", func(ctx context.Context, core corev1client.CoreV1Interface) error {
		err := core.Namespaces().Delete(ctx, namespace, metav1.DeleteOptions{})
		return unless(apierrors.IsNotFound(err), "it still exists (%v)", err)
	})
	p.mustRun("undelete", "namespace/"+namespace, "--control-plane", plane.name, "--yes")
	require.Equal(p.t, before, plane.contents(namespace))
}
