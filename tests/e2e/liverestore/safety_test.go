package liverestore

import (
	"fmt"
	"os/exec"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy"
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	protectionv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/protection/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/tests/env/process"
	"github.com/cozy-etcd/cozy-etcd/tests/harness"
	"github.com/cozy-etcd/cozy-etcd/tests/harness/stage"
)

func TestTheSafetyBackupOfOneControlPlaneUndoesItsRestoreAndNothingElse(t *testing.T) {
	stage.Parallel(t, platform)
	ctx := t.Context()
	tenant := stage.Tenant(t, platform, "narrow", time.Hour, harness.Quick(1))
	stage.ControlPlane(t, tenant, "kube", "registry")
	stage.ControlPlane(t, tenant, "neighbor", "next")
	stage.AwaitIsolation(t, tenant, protectionv1alpha1.AuthenticationOn, "")
	etcd := stage.Login(t, tenant)
	plugin := pluginOf(t, tenant)
	put := func(prefix, name, value string) {
		_, err := etcd.Put(ctx, "/"+prefix+"/configmaps/kube-system/"+name, `{"apiVersion":"v1","kind":"ConfigMap",`+
			`"metadata":{"namespace":"kube-system","name":"`+name+`","uid":"`+name+`"},"data":{"v":"`+value+`"}}`)
		require.NoError(t, err)
	}
	keys := func() harness.Keys {
		all, err := harness.ReadKeys(ctx, etcd)
		require.NoError(t, err)
		return all
	}
	annotate := func(key, value string) {
		patch := client.RawPatch(types.MergePatchType, fmt.Appendf(nil, `{"metadata":{"annotations":{%q:%q}}}`, key, value))
		require.NoError(t, platform.Client.Patch(ctx, &backupsv1alpha1.Backup{Namespace: tenant.Namespace, Name: "r"}, patch))
	}
	const restore = "restore --yes --skip-dry-run "
	for _, prefix := range []string{"registry", "next"} {
		_, err := etcd.Put(ctx, "/"+prefix+"/namespaces/kube-system", `{"metadata":{"name":"kube-system","uid":"1"}}`)
		require.NoError(t, err)
		require.NoError(t, harness.WriteAdminRole(ctx, etcd, "/"+prefix))
		put(prefix, "changed", "old")
		put(prefix, "deleted", "old")
	}
	stage.Backup(t, tenant, "b")
	put("registry", "changed", "new")
	put("registry", "added", "new")
	for _, prefix := range []string{"registry", "next"} {
		_, err := etcd.Delete(ctx, "/"+prefix+"/configmaps/kube-system/deleted")
		require.NoError(t, err)
	}
	before := keys()

	plugin(0, "", restore+"b --control-plane kube --name r")
	require.NotEqual(t, before, keys())
	require.NoError(t, tenant.AwaitProof(ctx, "r", backupsv1alpha1.VerificationStored, stepTimeout))
	annotate(backupsv1alpha1.AnnotationNextVerification, "now")
	require.NoError(t, tenant.AwaitProof(ctx, "r", backupsv1alpha1.VerificationVerified, stepTimeout))
	require.Contains(t, plugin(0, "", "backups"), "Safety for r, only narrow/kube")
	get := exec.CommandContext(ctx, stage.Plugin(t, platform), "get", "r", "cm/added", "-N", "kube-system", "-n", tenant.Namespace)
	get.Env = process.Environ("KUBECONFIG="+platform.Kubeconfig, "HOME="+t.TempDir())
	read, err := get.CombinedOutput()
	require.NoError(t, err, "%s", read)
	require.Contains(t, string(read), "v: new")

	t.Log("it does not stand in for the whole etcd, or for the neighbor")
	for _, flags := range []string{"--method Replace", "--method Live", "--control-plane neighbor"} {
		require.Contains(t, plugin(3, "", restore+"r "+flags), "has only the keys below /registry/")
	}

	t.Log("the undo is exact")
	plugin(0, "", restore+"r --control-plane kube --name undo")
	require.Empty(t, before.Diff(keys()))

	t.Log("an undelete searches these Backups only for their own control plane")
	for name, foundIn := range map[string]string{"kube": "undo", "neighbor": "b"} {
		output := plugin(0, "", "undelete cm/deleted -N kube-system --yes --control-plane "+name)
		require.Regexp(t, `Backup "?`+foundIn+`\b`, output)
	}

	t.Log("its object is deleted with it")
	annotate(backupsv1alpha1.AnnotationRemove, "true")
	require.Eventually(t, func() bool {
		stored, err := tenant.S3.List(ctx, "example/"+tenant.Namespace+"/")
		// The snapshot of the undo and its manifest remain.
		return err == nil && strings.Count(strings.Join(stored, " "), backupstrategy.ControlPlaneSuffix) == 2
	}, stepTimeout, harness.Poll)
}
