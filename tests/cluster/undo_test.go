package cluster

import (
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"path"
	"regexp"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/stretchr/testify/require"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	kamajiv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/kamaji/v1alpha1"
)

// Each restore is undone with the command that it prints.
func TestUndo(t *testing.T) {
	c := connectParallel(t)
	c.needKamaji(t)
	tn := c.install(t, map[string]any{"replicas": 1})
	plugin := tn.newPlugin()
	prod := tn.startNamedControlPlane("prod")
	requireValue := func(namespace, want string) {
		t.Helper()
		require.Regexp(t, " "+want+"$", prod.contents(namespace)["ConfigMap note"])
	}
	for _, namespace := range []string{"shop", "blog"} {
		prod.set(namespace, "note", "old")
	}
	plugin.mustRun("backup", "--name", "old", "--wait")
	prod.set("shop", "note", "new")

	t.Log("without a change log, the undo of two namespaces leaves a third as it is")
	output := plugin.mustRun("restore", "old", "--control-plane", "prod", "--only-namespace", "shop,blog")
	requireValue("shop", "old")
	prod.set("news", "note", "later")
	require.NotContains(t, plugin.pasteUndo(output), "--to-revision")
	requireValue("shop", "new")
	requireValue("news", "later")

	t.Log("the second of two restores of a stopped control plane is undone from the change log")
	tn.planWithChangeLog()
	base := tn.awaitBaseOtherThan("")
	scale := func(replicas int) {
		tn.patch(&kamajiv1alpha1.TenantControlPlane{ObjectMeta: tn.meta("prod")},
			fmt.Sprintf(`{"spec":{"controlPlane":{"deployment":{"replicas":%d}}}}`, replicas))
	}
	scale(0)
	plugin.mustRun("restore", "old", "--control-plane", "prod")
	output = plugin.mustRun("restore", base, "--control-plane", "prod")
	require.Contains(t, plugin.pasteUndo(output), "--to-revision")
	scale(1)
	requireValue("shop", "old")

	t.Log("a Replace is undone with its safety snapshot")
	output = plugin.mustRun("restore", base, "--method", "Replace")
	requireValue("shop", "new")
	plugin.pasteUndo(output)
	requireValue("shop", "old")
}

func TestUndoWhileTheStoreRefusesTheChangeLog(t *testing.T) {
	c := connectParallel(t)
	c.needKamaji(t)
	proxy := c.startSlowStore(t)
	var refuses atomic.Bool
	forward := proxy.forward
	proxy.forward = http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if refuses.Load() && r.Method == http.MethodPut && path.Ext(r.URL.Path) == ".seg" {
			http.Error(w, "<Error><Code>AccessDenied</Code></Error>", http.StatusForbidden)
			return
		}
		forward.ServeHTTP(w, r)
	})
	class := c.newClass(t, backupsv1alpha1.VerificationStored, proxy.endpoint)

	tn := c.install(t, map[string]any{"replicas": 1})
	plugin := tn.newPlugin()
	prod := tn.startNamedControlPlane("prod")
	prod.set("shop", "note", "old")
	tn.planWithChangeLogIn(class.Name)
	base := tn.awaitBaseOtherThan("")

	refuses.Store(true)
	prod.set("shop", "note", "new")
	output := plugin.mustRun("restore", base, "--control-plane", "prod")
	require.Regexp(t, " old$", prod.contents("shop")["ConfigMap note"])

	require.NotContains(t, plugin.pasteUndo(output), "--to-revision")
	require.Regexp(t, " new$", prod.contents("shop")["ConfigMap note"])
}

// pasteUndo runs the undo of a restore's output in a shell, confirms it, and returns the command.
func (p pluginUser) pasteUndo(output string) string {
	p.t.Helper()
	undo := regexp.MustCompile(`To undo the restore, run:\n +(kubectl cozy-etcd (.*))\n`).FindStringSubmatch(output)
	require.NotNil(p.t, undo, output)

	shell := exec.CommandContext(p.t.Context(), "sh", "-c", p.binary+" "+undo[2])
	shell.Env = append(os.Environ(), "KUBECONFIG="+p.kubeconfig)
	shell.Stdin = strings.NewReader(p.confirmation())
	result, err := shell.CombinedOutput()
	p.t.Logf("%s\n%s", undo[1], result)
	require.NoError(p.t, err)
	return undo[1]
}
