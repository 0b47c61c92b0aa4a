package liverestore

import (
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/tests/harness"
	"github.com/cozy-etcd/cozy-etcd/tests/harness/stage"
)

// expose creates a Service and returns its cluster IP, which is allocated if ip is empty.
func (p *controlPlane) expose(namespace, name, ip string) (string, error) {
	s, err := p.client.CoreV1().Services(namespace).Create(p.t.Context(), &corev1.Service{
		Name: name, Spec: corev1.ServiceSpec{ClusterIP: ip, Ports: []corev1.ServicePort{{Port: 80}}},
	}, metav1.CreateOptions{})
	return s.Spec.ClusterIP, err
}

// A deleted namespace comes back from a Backup, with its Pods, its Services and its retained disk. Later changes elsewhere remain.
func TestOneNamespaceIsRestoredAlone(t *testing.T) {
	stage.Parallel(t, platform)
	ctx := t.Context()
	tenant := stage.Tenant(t, platform, "part", time.Hour, harness.Quick(1))
	p := startControlPlane(t, "parta", tenant.Namespace)
	core := p.client.CoreV1()
	restore := func(name string, options map[string]any) *metav1.Condition {
		options["controlPlane"] = p.name()
		_, err := tenant.Restore(ctx, name, "b", options)
		require.NoError(t, err)
		job, err := tenant.AwaitRestore(ctx, name, stepTimeout)
		require.True(t, job.Status.Phase.Terminal(), "%v", err)
		t.Log(job.Status.Message + "\n" + reportOf(t, tenant, name))
		return meta.FindStatusCondition(job.Status.Conditions, backupsv1alpha1.ConditionReady)
	}
	valueOf := func(name string) string {
		cm, err := core.ConfigMaps("default").Get(ctx, name, metav1.GetOptions{})
		require.NoError(t, err)
		return cm.Data["v"]
	}

	disks, err := os.MkdirTemp("/tmp", "live-disks-") // the PersistentVolume controller deletes host paths only below /tmp
	require.NoError(t, err)
	t.Cleanup(func() { _ = os.RemoveAll(disks) })
	p.workloads = "shop"
	_, err = core.Namespaces().Create(ctx, &corev1.Namespace{Name: "shop"}, metav1.CreateOptions{})
	require.NoError(t, err)
	p.volume("kept", filepath.Join(disks, "kept"))
	p.deploy("web")
	pods := p.podsOf("web")
	webIP, err := p.expose("shop", "web", "")
	require.NoError(t, err)
	dbIP, err := p.expose("shop", "db", "")
	require.NoError(t, err)
	require.NoError(t, p.put(ctx, "edited", "then"))
	require.NoError(t, p.put(ctx, "lost", "then"))
	_, err = tenant.Backup(ctx, "b")
	require.NoError(t, err)
	_, err = tenant.AwaitBackup(ctx, "b", stepTimeout)
	require.NoError(t, err)

	p.volume("newer", filepath.Join(disks, "newer"))
	ready := restore("risky", map[string]any{"onlyNamespaces": "shop", "dryRun": true})
	require.Equal(t, backupsv1alpha1.ReasonVolumeAtRisk, ready.Reason)
	require.Contains(t, ready.Message, "deletes its claim shop/newer")

	// The accident. Only one of the two disks is retained.
	_, err = core.PersistentVolumes().Patch(ctx, "kept", types.MergePatchType,
		[]byte(`{"spec":{"persistentVolumeReclaimPolicy":"Retain"}}`), metav1.PatchOptions{})
	require.NoError(t, err)
	require.NoError(t, core.Namespaces().Delete(ctx, "shop", metav1.DeleteOptions{}))
	require.Eventually(t, func() bool {
		_, err := core.Namespaces().Get(ctx, "shop", metav1.GetOptions{})
		_, diskErr := os.Stat(filepath.Join(disks, "newer"))
		return apierrors.IsNotFound(err) && os.IsNotExist(diskErr)
	}, stepTimeout, harness.Poll, "the namespace and the newer disk are gone")
	require.Eventually(t, func() bool {
		_, err := p.expose("default", "newer", webIP)
		return err == nil
	}, stepTimeout, harness.Poll, "another Service has the IP")
	require.NoError(t, p.put(ctx, "edited", "now"))
	require.NoError(t, p.put(ctx, "added", "now"))
	require.NoError(t, core.ConfigMaps("default").Delete(ctx, "lost", metav1.DeleteOptions{}))

	ready = restore("one-missing", map[string]any{
		"onlyNamespaces": "default", "onlyResources": "cm", "addOnly": true, "pauseControlPlane": false, "safetySnapshot": false,
	})
	require.Equal(t, backupsv1alpha1.ReasonSucceeded, ready.Reason)
	require.Eventually(t, func() bool {
		_, err := core.ConfigMaps("default").Get(ctx, "lost", metav1.GetOptions{})
		return err == nil
	}, stepTimeout, harness.Poll, "the API server has the ConfigMap")

	require.Equal(t, backupsv1alpha1.ReasonSucceeded, restore("shop", map[string]any{"onlyNamespaces": "shop"}).Reason)
	report := reportOf(t, tenant, "shop")
	require.Regexp(t, "Taken +ServiceIP "+webIP+` \(Service default/newer\), for services shop/web`, report)
	require.Regexp(t, "Present +PersistentVolume kept, for persistentvolumeclaims shop/kept", report)
	require.Regexp(t, "1 create +0 update +ipaddresses", report)
	require.NotContains(t, report, "Owner")
	require.Eventually(t, func() bool {
		downtimes, running := p.observedDowntimes()
		return running && len(downtimes) == 1
	}, stepTimeout, harness.Poll, "the API server runs again")
	require.Eventually(t, func() bool { return p.bound("kept") }, stepTimeout, harness.Poll, "the volume is bound again")
	require.Eventually(t, func() bool {
		address, err := p.client.NetworkingV1().IPAddresses().Get(ctx, dbIP, metav1.GetOptions{})
		return err == nil && address.Spec.ParentRef.Name == "db"
	}, stepTimeout, harness.Poll, "the free IP is allocated again")
	require.Equal(t, pods, p.podsOf("web"))
	require.DirExists(t, filepath.Join(disks, "kept"))
	require.Equal(t, []string{"now", "now", "then"}, []string{valueOf("edited"), valueOf("added"), valueOf("lost")})
}
