package cluster

import (
	"context"
	"regexp"
	"time"

	"github.com/stretchr/testify/require"
	clientv3 "go.etcd.io/etcd/client/v3"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/util/rand"
	"k8s.io/client-go/rest"
	"sigs.k8s.io/controller-runtime/pkg/client"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
)

// tenantAdminClient has only the permissions that Cozystack gives to the Tenant's administrators.
func (tn *tenant) tenantAdminClient() client.Client {
	config := rest.CopyConfig(tn.config)
	config.Impersonate = rest.ImpersonationConfig{UserName: "alice", Groups: []string{tn.namespace + "-admin"}}
	c, err := client.New(config, client.Options{Scheme: tn.Scheme()})
	require.NoError(tn.t, err)
	return c
}

// backUpWithBoth returns a Backup of Cozystack's strategy, and a later one of ours. Each has its own value of "note",
// and a ConfigMap that the other lacks.
func (a ownApplication) backUpWithBoth() (theirs, ours string) {
	a.plane.put("note", "theirs")
	a.plane.put("only-theirs", "true")
	theirs = a.backUpWithCozystack()
	require.Regexp(a.t, theirs+`.*Cozystack`, a.runAsTenant("backups"))

	a.plane.put("note", "ours")
	a.plane.put("only-theirs", "")
	ours = "ours-" + rand.String(5)
	a.runAsTenant("backup", "--wait", "--name="+ours)
	return theirs, ours
}

func (a ownApplication) backUpWithCozystack() (name string) {
	j := &backupsv1alpha1.BackupJob{ObjectMeta: a.generated("theirs")}
	j.Spec.ApplicationRef = corev1.TypedLocalObjectReference{Kind: backupsv1alpha1.KubernetesApplicationKind, Name: "prod"}
	j.Spec.BackupClassName = "cozy-default"
	require.NoError(a.t, a.tenantAdminClient().Create(a.t.Context(), j))
	a.mustSucceed(a.backupJob(j.Name))
	return j.Name
}

// cozystacksRestore returns a RestoreJob of the keys alone.
func (a ownApplication) cozystacksRestore(backup string) *backupsv1alpha1.RestoreJob {
	j := &backupsv1alpha1.RestoreJob{ObjectMeta: a.generated("theirs")}
	j.Spec.BackupRef.Name = backup
	j.Spec.Options = &runtime.RawExtension{Raw: []byte(`{"volumes":false}`)}
	return j
}

// startCozystacksRestore returns once that restore has deleted the control plane's keys, and written some again.
func (a ownApplication) startCozystacksRestore(backup string) *backupsv1alpha1.RestoreJob {
	prefix := "/" + a.plane.schema() + "/"
	count := func() (n int64) {
		a.etcd("the number of keys", func(ctx context.Context, c *clientv3.Client) error {
			got, err := c.Get(ctx, prefix, clientv3.WithPrefix(), clientv3.WithCountOnly())
			if err == nil {
				n = got.Count
			}
			return err
		})
		return n
	}
	whole := count()

	j := a.cozystacksRestore(backup)
	require.NoError(a.t, a.tenantAdminClient().Create(a.t.Context(), j))
	eventually(a.t, "Cozystack's restore to write", func(context.Context) error {
		n := count()
		return unless(n > 0 && n < whole/2, "there are %d of %d keys", n, whole)
	})
	return j
}

// restoreBesideCozystack starts a restore with each tool while the other's runs.
func (a ownApplication) restoreBesideCozystack() {
	theirs, ours := a.backUpWithBoth()
	running := a.startCozystacksRestore(theirs)
	during := time.Now().UTC().Add(2 * time.Second).Format(time.RFC3339)

	waiting := a.restore(ours, nil)
	seen := a.await(waiting, func(p progress) bool { return p.reason == backupsv1alpha1.ReasonWaitingForCozystackRestore })
	require.Contains(a.t, seen.message, running.Name)

	a.t.Log("Once it has begun, our restore keeps out another of Cozystack's")
	tenantAdmin := a.tenantAdminClient()
	eventually(a.t, "Cozystack's RestoreJob to be refused", func(ctx context.Context) error {
		err := tenantAdmin.Create(ctx, a.cozystacksRestore(theirs), client.DryRunAll)
		if err == nil {
			return unless(false, "it is admitted")
		}
		require.ErrorContains(a.t, err, "kubectl annotate namespace "+a.namespace)
		return nil
	})
	require.NoError(a.t, a.Get(a.t.Context(), client.ObjectKeyFromObject(running), running))
	require.Equal(a.t, backupsv1alpha1.RestoreJobSucceeded, running.Status.Phase, running.Status.Message)

	a.mustSucceed(waiting)
	require.Equal(a.t, []string{"ours", ""}, []string{a.plane.get("note"), a.plane.get("only-theirs")})
	a.awaitExit(exitFailed, backupsv1alpha1.ReasonBackupHalfRestored, a.asTenantAdmin("restore", "--to="+during, "--dry-run")...)
	a.awaitProtected()
}

// restoreAfterCozystackFailed deletes Cozystack's RestoreJob while it writes, which leaves the cluster stopped.
func (a ownApplication) restoreAfterCozystackFailed() {
	theirs, ours := a.backUpWithBoth()
	require.NoError(a.t, a.Delete(a.t.Context(), a.startCozystacksRestore(theirs)))

	half := a.backUp()
	a.mustSucceed(half)
	a.awaitExit(exitFailed, "ControlPlaneDown", a.asTenantAdmin("status")...)
	require.Regexp(a.t, `(?i)`+half.name+`.*half.restored`, a.runAsTenant("backups", "--etcd="+a.etcdName()))

	output := a.runAsTenant("restore", ours, "--yes")
	start := regexp.MustCompile(`an administrator runs: (kubectl .*\}\}')`).FindStringSubmatch(output)
	require.NotNil(a.t, start, "the result has no command that starts the cluster")
	a.newShell().paste(start[1])

	require.Equal(a.t, []string{"ours", ""}, []string{a.plane.get("note"), a.plane.get("only-theirs")})
	a.awaitCozyRelease(a.plane.name)
	a.awaitProtected()
}
