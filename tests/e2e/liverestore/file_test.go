package liverestore

import (
	"fmt"
	"os/exec"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy/artifact/database"
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	protectionv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/protection/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/tests/builder"
	"github.com/cozy-etcd/cozy-etcd/tests/env/process"
	"github.com/cozy-etcd/cozy-etcd/tests/harness"
	"github.com/cozy-etcd/cozy-etcd/tests/harness/stage"
)

func TestAnImportedFileRestoresItsControlPlaneOnlyWhereItIsNamed(t *testing.T) {
	stage.Parallel(t, platform)
	ctx := t.Context()
	tenant := stage.Tenant(t, platform, "file", time.Hour, harness.Quick(1))
	kube := stage.ControlPlane(t, tenant, "kube", "file_kube")
	stage.ControlPlane(t, tenant, "neighbor", "file_next")
	stage.AwaitIsolation(t, tenant, protectionv1alpha1.AuthenticationOn, "")
	etcd := stage.Login(t, tenant)
	plugin := pluginOf(t, tenant)

	state := func(value string, configMaps ...string) map[string]string {
		keys := map[string]string{
			"namespaces/kube-system":     `{"metadata":{"name":"kube-system","uid":"1"}}`,
			"clusterroles/cluster-admin": `{"metadata":{"name":"cluster-admin","uid":"2"}}`,
		}
		for _, name := range configMaps {
			keys["configmaps/kube-system/"+name] = `{"apiVersion":"v1","kind":"ConfigMap","metadata":` +
				`{"namespace":"kube-system","name":"` + name + `","uid":"` + name + `"},"data":{"v":"` + value + `"}}`
		}
		return keys
	}
	valueOf := func(key string) string {
		prefix, name, _ := strings.Cut(key, "/")
		got, err := etcd.Get(ctx, "/"+prefix+"/configmaps/kube-system/"+name)
		require.NoError(t, err)
		if len(got.Kvs) == 0 {
			return "absent"
		}
		return regexp.MustCompile(`"v":"(\w+)"`).FindStringSubmatch(string(got.Kvs[0].Value))[1]
	}
	// importFile runs as the administrator, and returns the Backup's name and the arguments of the printed restore.
	importFile := func(uid, prefix string, revision int64, value string) (name, restore string) {
		exported := database.ControlPlane{Prefix: prefix, Namespace: "file", Name: "kube", UID: uid, Time: time.Now()}
		path := builder.ControlPlaneFile(t, exported, revision, state(value, "changed", "deleted"))
		cmd := exec.CommandContext(ctx, stage.Plugin(t, platform), "import", "--file", path, "--control-plane", "kube", "-n", "file")
		cmd.Env = process.Environ("KUBECONFIG="+platform.Kubeconfig, "HOME="+t.TempDir())
		output, err := cmd.CombinedOutput()
		t.Logf("%s", output)
		require.NoError(t, err)
		printed := regexp.MustCompile(`cozy-etcd (restore (\S+).*) -n file`).FindStringSubmatch(string(output))
		require.Contains(t, string(output), "backups.backups.cozystack.io/"+printed[2]+" cozy-etcd.io/remove=true")
		return printed[2], printed[1] + " --yes"
	}
	for _, prefix := range []string{"/file_kube/", "/file_next/"} {
		for key, value := range state("now", "changed", "added") {
			_, err := etcd.Put(ctx, prefix+key, value)
			require.NoError(t, err)
		}
	}
	stage.Backup(t, tenant, "b")

	t.Log("the control plane has moved here from an etcd with far higher revisions")
	moved, restore := importFile(string(kube.UID), "/file_kube/", 1<<40, "moved")
	backup := &backupsv1alpha1.Backup{Namespace: "file", Name: moved}
	annotate := func(key, value string) {
		patch := fmt.Appendf(nil, `{"metadata":{"annotations":{%q:%q}}}`, key, value)
		require.NoError(t, platform.Client.Patch(ctx, backup, client.RawPatch(types.MergePatchType, patch)))
	}
	require.NoError(t, tenant.AwaitProof(ctx, moved, backupsv1alpha1.VerificationStored, stepTimeout))
	annotate(backupsv1alpha1.AnnotationNextVerification, "now")
	require.NoError(t, tenant.AwaitProof(ctx, moved, backupsv1alpha1.VerificationVerified, stepTimeout))
	require.Contains(t, plugin(0, "", "backups"), "Imported from a file, only file/kube")
	const undelete = "undelete cm/deleted -N kube-system --yes "
	require.Contains(t, plugin(3, "", undelete+"--control-plane kube"), "no Backup or change log since")
	plugin(0, "", undelete+"--backup "+moved)
	require.Equal(t, []string{"moved", "now"}, []string{valueOf("file_kube/deleted"), valueOf("file_kube/changed")})
	require.NotContains(t, plugin(0, "", restore), "ahead of")
	require.Equal(t, []string{"moved", "absent"}, []string{valueOf("file_kube/changed"), valueOf("file_kube/added")})

	t.Log("it was recreated with the same prefix, and the file has a lower revision")
	_, restore = importFile("predecessor", "/file_kube/", 2, "recreated")
	require.Contains(t, plugin(0, "", restore), "of a predecessor are restored into file/kube")
	require.Equal(t, "recreated", valueOf("file_kube/changed"))

	t.Log("it was recreated with another prefix")
	returned, restore := importFile("predecessor", "/old/", 2, "returned")
	require.Contains(t, plugin(2, "", "restore --yes "+returned), "/old/")
	plugin(0, "", restore)
	require.Equal(t, "returned", valueOf("file_kube/changed"))

	t.Log("a file with a neighbor's prefix reaches no neighbor")
	foreign, restore := importFile("predecessor", "/file_next/", 2, "foreign")
	require.Contains(t, plugin(3, "", restore), "file/neighbor still has the prefix")
	require.Contains(t, plugin(2, "", "restore --yes --control-plane neighbor "+foreign), "has only the keys below")
	require.Equal(t, []string{"now", "now"}, []string{valueOf("file_next/changed"), valueOf("file_next/added")})

	t.Log("its objects are deleted with it")
	annotate(backupsv1alpha1.AnnotationRemove, "true")
	require.Eventually(t, func() bool {
		return apierrors.IsNotFound(platform.Client.Get(ctx, keyOf(backup), backup))
	}, stepTimeout, harness.Poll)
	stored, err := tenant.S3.List(ctx, "example/file/")
	require.NoError(t, err)
	require.NotContains(t, strings.Join(stored, " "), moved)
	require.Contains(t, strings.Join(stored, " "), returned+".control-plane.json")
}
