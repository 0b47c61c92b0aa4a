// Package installation tests what the controller's chart does to the rest of a cluster, also in an upgrade.
package installation

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	admissionv1 "k8s.io/api/admissionregistration/v1"
	coordinationv1 "k8s.io/api/coordination/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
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

// The first and the last release whose fence reads Leases are tested, or the commits in UPGRADE_FROM.
func TestAnUpgradeKeepsTheFenceAndDeletesThePreviousPolicies(t *testing.T) {
	commits := strings.Fields(os.Getenv("UPGRADE_FROM"))
	if len(commits) == 0 {
		commits = []string{"d325007", "5bdaa0c1"}
	}
	for _, commit := range commits {
		t.Run(commit, func(t *testing.T) { testUpgrade(t, commit) })
	}
}

func testUpgrade(t *testing.T, commit string) {
	values := withoutCRDs
	if commit == "d325007" { // has no crds.ops
		values = map[string]any{"crds": map[string]any{"install": false}}
	}
	c := install(t, chartOf(t, commit), values)
	awaitReadyz(t, startOtherServer(t, c.Env), unready)
	lease := c.leaveFence()
	require.Eventually(c.t, func() bool { return c.checkFenced() == nil }, 2*time.Minute, harness.Poll)
	stopProbing := c.probeFence()

	t.Log("The chart is upgraded twice while no controller runs")
	for range 2 {
		_, err := c.Helm.Upgrade(t.Context(), harness.SystemNamespace, release, currentChart, withoutCRDs)
		require.NoError(t, err)
	}
	previous := c.policiesOutsideTheRelease()
	require.NotEmpty(t, previous)

	t.Log("The controller deletes nothing while the new fence does not work")
	c.disableNewFence()
	platform, err := harness.PrepareInstalled(t.Context(), c.Env)
	require.NoError(t, err)
	controller := stage.Controller(t, platform)
	require.Eventually(c.t, func() bool {
		return strings.Contains(controller.LogTail(1<<20), "did not refuse a dry run")
	}, 2*time.Minute, harness.Poll)
	require.Equal(t, previous, c.policiesOutsideTheRelease())

	t.Log("It finishes the upgrade once the new fence works")
	c.setFenceAction(admissionv1.Deny)
	require.EventuallyWithT(t, func(t *assert.CollectT) {
		require.Empty(t, c.policiesOutsideTheRelease())
		require.Empty(t, c.annotationsOf(harness.SystemNamespace))
	}, 2*time.Minute, harness.Poll)
	awaitReadyz(t, startOtherServer(t, c.Env), ready)
	require.NoError(t, stopProbing())

	t.Log("A lost annotation returns, and deleting the Lease lifts the fence")
	c.annotate(tenant, `{"fence.cozy-etcd.io/etcd": null, "owner": "team"}`)
	require.Eventually(c.t, func() bool {
		return c.annotationsOf(tenant)["fence.cozy-etcd.io/etcd"] == "failed http://s3/b/k"
	}, 2*time.Minute, harness.Poll)
	require.NoError(t, c.Client.Delete(t.Context(), lease))
	require.Eventually(c.t, func() bool { return c.createEmpty(tenant) == nil }, 2*time.Minute, harness.Poll)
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
	lease := &coordinationv1.Lease{ObjectMeta: metav1.ObjectMeta{
		Namespace: tenant,
		Name:      "etcd-lock.cozy-etcd.io",
		Labels:    map[string]string{"cozy-etcd.io/lock": "application", "cozy-etcd.io/fence": "on"},
		Annotations: map[string]string{
			"cozy-etcd.io/application":      "etcd",
			"cozy-etcd.io/fence-restorejob": "failed",
			"cozy-etcd.io/fence-source":     "http://s3/b/k",
		},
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

// probeFence checks the fence in the background. The returned function stops that, and returns the first failure.
func (c cluster) probeFence() (stop func() error) {
	ctx, cancel := context.WithCancel(c.t.Context())
	result := make(chan error, 1)
	go func() {
		var err error
		for ; err == nil && ctx.Err() == nil; time.Sleep(100 * time.Millisecond) {
			err = c.checkFenced()
		}
		result <- err
	}()
	return func() error {
		cancel()
		return <-result
	}
}

// disableNewFence waits until the API server enforces the new fence, and then until it no longer does.
func (c cluster) disableNewFence() {
	c.annotate(metav1.NamespaceDefault, `{"fence.cozy-etcd.io/etcd": "job source"}`)
	require.Eventually(c.t, func() bool { return c.createEmpty(metav1.NamespaceDefault) != nil }, 2*time.Minute, harness.Poll)
	c.setFenceAction(admissionv1.Audit)
	require.Eventually(c.t, func() bool { return c.createEmpty(metav1.NamespaceDefault) == nil }, 2*time.Minute, harness.Poll)
}

func (c cluster) setFenceAction(action admissionv1.ValidationAction) {
	binding := &admissionv1.ValidatingAdmissionPolicyBinding{ObjectMeta: metav1.ObjectMeta{Name: fencePolicy}}
	c.patch(binding, fmt.Sprintf(`{"spec": {"validationActions": [%q]}}`, action))
}

func (c cluster) annotate(namespace, annotations string) {
	c.patch(&corev1.Namespace{ObjectMeta: metav1.ObjectMeta{Name: namespace}}, `{"metadata": {"annotations": `+annotations+`}}`)
}

func (c cluster) patch(object client.Object, patch string) {
	require.NoError(c.t, c.Client.Patch(c.t.Context(), object, client.RawPatch(types.MergePatchType, []byte(patch))))
}

func (c cluster) annotationsOf(name string) map[string]string {
	namespace := &corev1.Namespace{}
	require.NoError(c.t, c.Client.Get(c.t.Context(), client.ObjectKey{Name: name}, namespace))
	return namespace.Annotations
}

// policiesOutsideTheRelease returns the policies and bindings that the release's manifest does not have.
func (c cluster) policiesOutsideTheRelease() []string {
	installed, err := c.Helm.Get(harness.SystemNamespace, release)
	require.NoError(c.t, err)
	var found []string
	for _, kind := range []string{"ValidatingAdmissionPolicy", "ValidatingAdmissionPolicyBinding"} {
		list := &metav1.PartialObjectMetadataList{}
		list.SetGroupVersionKind(admissionv1.SchemeGroupVersion.WithKind(kind + "List"))
		require.NoError(c.t, c.Client.List(c.t.Context(), list))
		for _, object := range list.Items {
			if !strings.Contains(installed.Manifest, "name: "+object.Name) {
				found = append(found, kind+"/"+object.Name)
			}
		}
	}
	return found
}
