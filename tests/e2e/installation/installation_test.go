// Package installation tests what the controller's chart does to the rest of a cluster, also in an upgrade.
package installation

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	coordinationv1 "k8s.io/api/coordination/v1"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"

	etcdv1alpha2 "github.com/cozy-etcd/cozy-etcd/controller/api/etcdoperator/v1alpha2"
	"github.com/cozy-etcd/cozy-etcd/tests/chart"
	"github.com/cozy-etcd/cozy-etcd/tests/env"
	"github.com/cozy-etcd/cozy-etcd/tests/env/servers"
	"github.com/cozy-etcd/cozy-etcd/tests/harness"
	"github.com/cozy-etcd/cozy-etcd/tests/harness/stage"
)

const (
	release     = "etcd-controller"
	chartPath   = "charts/etcd-controller"
	fencePolicy = "etcd-restore-fence.cozy-etcd.io"
	tenant      = "tenant"

	ready   = "readyz check passed"
	unready = "informer-sync failed"
)

var (
	currentChart = filepath.Join(chart.Root(), chartPath)
	withoutCRDs  = map[string]any{"crds": map[string]any{"install": false, "ops": false}}
)

func TestMain(m *testing.M) {
	if servers.SkipPackage() {
		return
	}
	stage.Silence()
	os.Exit(m.Run())
}

func TestAnotherAPIServerStaysReady(t *testing.T) {
	c := install(t, currentChart, withoutCRDs)
	awaitReadyz(t, startOtherServer(t, c.Env), ready)
}

// The fence of 5bdaa0c1 reads Leases.
func TestAnUpgradeFromAnOlderCommitMustPassThroughTheLastRelease(t *testing.T) {
	c := install(t, chartOf(t, "5bdaa0c1"), withoutCRDs)
	awaitReadyz(t, startOtherServer(t, c.Env), unready)
	c.leaveFence()

	const refusal = "upgrade to commit 4b81cf3f first"
	require.ErrorContains(t, c.upgrade(currentChart), refusal)
	require.Eventually(t, func() bool { return c.checkFenced() == nil }, 2*time.Minute, harness.Poll)

	t.Log("The step that the changelog of that commit asks for is not enough")
	require.NoError(t, c.upgrade(chartOf(t, "7053cf8a")))
	require.ErrorContains(t, c.upgrade(currentChart), refusal)

	t.Log("The upgrade from that commit is admitted, and so is the next")
	require.NoError(t, c.upgrade(chartOf(t, "4b81cf3f")))
	require.NoError(t, c.upgrade(currentChart))
	require.NoError(t, c.upgrade(currentChart))
}

func TestALostAnnotationReturnsAndDeletingTheLeaseLiftsTheFence(t *testing.T) {
	c := install(t, currentChart, withoutCRDs)
	lease := c.leaveFence()
	platform, err := harness.PrepareInstalled(t.Context(), c.Env)
	require.NoError(t, err)
	stage.Controller(t, platform)
	require.Eventually(t, func() bool { return c.checkFenced() == nil }, 2*time.Minute, harness.Poll)

	c.annotate(tenant, `{"fence.cozy-etcd.io/etcd": null, "owner": "team"}`)
	require.Eventually(t, func() bool {
		return c.annotationsOf(tenant)["fence.cozy-etcd.io/etcd"] == "failed http://s3/b/k"
	}, 2*time.Minute, harness.Poll)

	require.NoError(t, c.Client.Delete(t.Context(), lease))
	require.Eventually(t, func() bool { return c.createEmpty(tenant) == nil }, 2*time.Minute, harness.Poll)
	require.Equal(t, map[string]string{"owner": "team"}, c.annotationsOf(tenant))
}

// cluster is an API server with a release of the controller's chart.
type cluster struct {
	*env.Env
	t *testing.T
}

func install(t *testing.T, chartDir string, values map[string]any) cluster {
	e, err := env.Start(t.Context(), env.Options{
		Name: "installation", NoOperator: true, NoFlux: true, NoKamaji: true, NoCertManager: true, NoS3: true,
	})
	require.NoError(t, err)
	t.Cleanup(e.Stop)
	require.NoError(t, e.Namespace(t.Context(), harness.SystemNamespace))
	_, err = e.Helm.Install(t.Context(), harness.SystemNamespace, release, chartDir, values)
	require.NoError(t, err)
	return cluster{e, t}
}

func (c cluster) upgrade(chartDir string) error {
	_, err := c.Helm.Upgrade(c.t.Context(), harness.SystemNamespace, release, chartDir, withoutCRDs)
	return err
}

// chartOf unpacks the chart of a commit.
func chartOf(t *testing.T, commit string) string {
	dir := t.TempDir()
	unpack := exec.Command("sh", "-c", `git archive "$0" "$1" | tar -x -C "$2"`, commit, chartPath, dir)
	unpack.Dir = chart.Root()
	output, err := unpack.CombinedOutput()
	require.NoError(t, err, "this test needs a clone with full history: %s", output)
	return filepath.Join(dir, chartPath)
}

// leaveFence creates the Lease that a failed restore of any release leaves.
func (c cluster) leaveFence() *coordinationv1.Lease {
	lease := &coordinationv1.Lease{
		Namespace: tenant,
		Name:      "etcd-lock.cozy-etcd.io",
		Labels:    map[string]string{"cozy-etcd.io/lock": "application", "cozy-etcd.io/fence": "on"},
		Annotations: map[string]string{
			"cozy-etcd.io/application":      "etcd",
			"cozy-etcd.io/fence-restorejob": "failed",
			"cozy-etcd.io/fence-source":     "http://s3/b/k",
		}}
	require.NoError(c.t, c.Namespace(c.t.Context(), tenant))
	require.NoError(c.t, c.Client.Create(c.t.Context(), lease))
	return lease
}

// create creates an EtcdCluster in a dry run.
func (c cluster) create(namespace string, bootstrap map[string]any) error {
	etcd := etcdv1alpha2.WholeCluster()
	etcd.SetNamespace(namespace)
	etcd.SetName("etcd")
	etcd.Object["spec"] = map[string]any{"version": "3.6.11", "bootstrap": bootstrap}
	return c.Client.Create(c.t.Context(), etcd, client.DryRunAll)
}

func (c cluster) createEmpty(namespace string) error { return c.create(namespace, nil) }

// checkFenced returns nil if an empty cluster is refused in the words that all controllers recognize, and the restored
// cluster is admitted.
func (c cluster) checkFenced() error {
	if result := fmt.Sprint(c.createEmpty(tenant)); !strings.Contains(result, "ValidatingAdmissionPolicy '"+fencePolicy+"'") {
		return fmt.Errorf("the fence did not refuse an empty cluster: %s", result)
	}
	s3 := map[string]any{
		"endpoint": "http://s3", "bucket": "b", "key": "k", "credentialsSecretRef": map[string]any{"name": "s3"},
	}
	return c.create(tenant, map[string]any{"restore": map[string]any{"source": map[string]any{"s3": s3}}})
}

func (c cluster) annotate(namespace, annotations string) {
	c.patch(&corev1.Namespace{Name: namespace}, `{"metadata": {"annotations": `+annotations+`}}`)
}

func (c cluster) patch(object client.Object, patch string) {
	require.NoError(c.t, c.Client.Patch(c.t.Context(), object, client.RawPatch(types.MergePatchType, []byte(patch))))
}

func (c cluster) annotationsOf(name string) map[string]string {
	namespace := &corev1.Namespace{}
	require.NoError(c.t, c.Client.Get(c.t.Context(), client.ObjectKey{Name: name}, namespace))
	return namespace.Annotations
}
