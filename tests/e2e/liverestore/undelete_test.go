package liverestore

import (
	"os/exec"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"

	"github.com/cozy-etcd/cozy-etcd/tests/env/process"
	"github.com/cozy-etcd/cozy-etcd/tests/harness"
	"github.com/cozy-etcd/cozy-etcd/tests/harness/stage"
)

// pluginOf returns a function that runs the plugin with only the chart's roles for tenants. It types an answer, and requires an exit code.
func pluginOf(t *testing.T, tenant *harness.Tenant) func(code int, answer, args string) string {
	return pluginRunnerOf(t, tenant)(t)
}

// pluginRunnerOf grants the roles once, for subtests that each need their own pluginOf.
func pluginRunnerOf(t *testing.T, tenant *harness.Tenant) func(*testing.T) func(code int, answer, args string) string {
	binary := stage.Plugin(t, platform)
	home := t.TempDir()
	user := stage.TenantAdmin(t, tenant.Client, tenant.Namespace, stage.TenantRoles...)
	return func(t *testing.T) func(code int, answer, args string) string {
		return func(code int, answer, args string) string {
			t.Helper()
			cmd := exec.CommandContext(t.Context(), binary, append(strings.Fields(args), user, "-n", tenant.Namespace)...)
			cmd.Env = process.Environ("KUBECONFIG="+platform.Kubeconfig, "HOME="+home)
			cmd.Stdin = strings.NewReader(answer + "\n")
			output, _ := cmd.CombinedOutput()
			t.Logf("kubectl cozy-etcd %s\n%s", args, output)
			require.Equal(t, code, cmd.ProcessState.ExitCode())
			return string(output)
		}
	}
}

func TestATenantUndeletesBesideRunningControllers(t *testing.T) {
	stage.Parallel(t, platform)
	const confirm = "undelete/etcd"
	ctx := t.Context()
	tenant := stage.Tenant(t, platform, "undelete", time.Hour, harness.Quick(1))
	p := startControlPlane(t, "undeletea", tenant.Namespace)
	plugin := pluginOf(t, tenant)
	shop := stage.Shop{T: t, Interface: p.client}
	core := p.client.CoreV1()

	t.Log("one object returns from the newest Backup that has it")
	require.NoError(t, p.put(ctx, "lost", "then"))
	require.NoError(t, p.put(ctx, "sibling", "then"))
	plugin(0, "", "backup --wait --class etcd-s3 --name older")
	require.NoError(t, core.ConfigMaps("default").DeleteCollection(ctx, metav1.DeleteOptions{}, metav1.ListOptions{LabelSelector: "of=test"}))
	stage.Backup(t, tenant, "without")
	require.Regexp(t, `(?s)no change log has the deletion.*1 object, as of`, plugin(0, confirm, "undelete cm/lost"))
	returned, err := core.ConfigMaps("default").List(ctx, metav1.ListOptions{LabelSelector: "of=test"})
	require.NoError(t, err)
	require.Len(t, returned.Items, 1)
	require.Contains(t, plugin(3, confirm, "undelete cm lost"), "configmaps default/lost exists")
	require.Contains(t, plugin(3, confirm, "undelete ns/shop"), "no Backup or change log since")

	t.Log("a namespace that only the change log has returns, also where its addresses are taken")
	log := startLog(t, tenant)
	log.awaitBackup("a base", isBase)
	log.flushOnlyOnRequest()
	shop.Create()
	uids := shop.UIDs()
	web := shop.AddressesOf("web")
	db := shop.AddressesOf("db")
	shop.Delete()
	require.NoError(t, shop.Take(db))
	output := plugin(0, confirm, "undelete namespace/shop")
	require.Contains(t, output, "The control plane keeps running")
	require.Contains(t, output, "in place of "+db.IP)
	require.NotContains(t, output, "no change log has the deletion")
	shop.AwaitReady()
	shop.RequireAllocated()
	require.Equal(t, web, shop.AddressesOf("web"))
	require.NotEqual(t, db.IP, shop.AddressesOf("db").IP)
	require.NotEqual(t, db.Port, shop.AddressesOf("db").Port)
	require.Regexp(t, "Health: +Healthy", plugin(0, "", "status"))
	plugin(0, "", "ops list")
	plugin(0, "", "why backup/older")
	require.Equal(t, uids, shop.UIDs())

	t.Log("an object that is deleted again before the next flush returns with its last edit")
	configMaps := core.ConfigMaps("default")
	for _, edit := range []string{`{"data":{"edit":"first"}}`, `{"data":{"edit":"second"}}`} {
		edited, err := configMaps.Patch(ctx, "lost", types.MergePatchType, []byte(edit), metav1.PatchOptions{})
		require.NoError(t, err)
		require.NoError(t, configMaps.Delete(ctx, "lost", metav1.DeleteOptions{}))
		plugin(0, confirm, "undelete cm/lost")
		back, err := configMaps.Get(ctx, "lost", metav1.GetOptions{})
		require.NoError(t, err)
		require.Equal(t, edited.Data, back.Data)
	}

	t.Log("an object that the garbage collector deletes again is not called back")
	owner := metav1.OwnerReference{APIVersion: "v1", Kind: "ConfigMap", Name: "gone", UID: "gone"}
	orphan := &corev1.ConfigMap{Name: "orphan", OwnerReferences: []metav1.OwnerReference{owner}}
	_, err = configMaps.Create(ctx, orphan, metav1.CreateOptions{})
	require.NoError(t, err)
	require.Eventually(t, func() bool {
		_, err := configMaps.Get(ctx, "orphan", metav1.GetOptions{})
		return apierrors.IsNotFound(err)
	}, stepTimeout, harness.Poll, "the orphan is deleted")
	output = plugin(0, confirm, "undelete cm/orphan")
	require.Regexp(t, `\nwarning: 1 object was deleted again \(configmaps default/orphan\).*\n$`, output)
	require.NotContains(t, output, "is back")

	t.Log("a namespace that exists again needs a pause, which only a confirmation allows")
	shop.Delete()
	_, err = core.Namespaces().Create(ctx, &corev1.Namespace{Name: "shop"}, metav1.CreateOptions{})
	require.NoError(t, err)
	output = plugin(3, "", "undelete ns/shop --yes")
	require.Regexp(t, `(?s)exists again.*cozy-etcd undelete ns/shop --yes --pause-control-plane`, output)
	require.NotContains(t, output, "no API server is stopped")
	require.Regexp(t, `(?s)cannot keep running.*are stopped meanwhile`, plugin(1, "no", "undelete ns/shop"))
	plugin(0, confirm, "undelete wd/blue -N shop")
	const widget = "/apis/example.com/v1/namespaces/shop/widgets/blue"
	require.Equal(t, uids[widget], shop.UIDs()[widget])
	downtimes, _ := p.observedDowntimes()
	require.Empty(t, downtimes)
}
