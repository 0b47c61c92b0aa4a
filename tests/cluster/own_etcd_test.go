package cluster

import (
	"testing"

	"github.com/stretchr/testify/require"
	corev1 "k8s.io/api/core/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/tests/harness/stage"
)

const ownEtcdTenant = "ownetcd"

// TestOwnEtcd protects and restores a Kubernetes application with its own etcd, with a tenant's roles and beside
// Cozystack's own strategy. The steps share the application, and each can run alone.
func TestOwnEtcd(t *testing.T) {
	c := connect(t)
	root := c.cozyRoot(t)
	t.Cleanup(func() { root.removeCozyTenant(ownEtcdTenant, "prod") })

	steps := []struct {
		name string
		run  func(ownApplication)
	}{
		{"undelete", ownApplication.undeleteNamespace},
		{"rollback", ownApplication.rollBackAndUndo},
		{"cozystack-restores", ownApplication.restoreBesideCozystack},
		{"cozystack-fails", ownApplication.restoreAfterCozystackFailed},
	}
	for _, step := range steps {
		passed := t.Run(step.name, func(t *testing.T) { step.run(newOwnApplication(c.cozyRoot(t))) })
		if !passed {
			return
		}
	}
}

// ownApplication is the only application of a Tenant, and has its own etcd.
type ownApplication struct {
	pluginUser
	plane controlPlane
}

func newOwnApplication(root *tenant) ownApplication {
	return newOwnApplicationOf(root, ownEtcdTenant, 3)
}

// newOwnApplicationOf creates whatever is missing in a Tenant, and waits until the application is protected.
func newOwnApplicationOf(root *tenant, tenantName string, members int) ownApplication {
	plane := root.createCozyTenant(tenantName, map[string]any{}).createCozyApplication("prod", members)
	a := ownApplication{pluginUser: plane.newPlugin(), plane: plane}

	plan := &backupsv1alpha1.Plan{ObjectMeta: a.meta("prod")}
	plan.Annotations = map[string]string{"cozy-etcd.io/changeLog.enabled": "true"}
	plan.Spec.ApplicationRef = corev1.TypedLocalObjectReference{Kind: backupsv1alpha1.KubernetesApplicationKind, Name: "prod"}
	plan.Spec.BackupClassName = setting("BACKUP_CLASS", "cozy-etcd")
	plan.Spec.Schedule.Cron = "0 0 29 2 *"
	require.NoError(a.t, client.IgnoreAlreadyExists(a.tenantAdminClient().Create(a.t.Context(), plan)))
	a.awaitProtected()
	return a
}

func (a ownApplication) awaitProtected() {
	a.awaitExit(0, "restorable from", a.asTenantAdmin("status")...)
}

func (a ownApplication) runAsTenant(args ...string) string {
	a.t.Helper()
	return a.mustRun(a.asTenantAdmin(args...)...)
}

func (a ownApplication) undeleteNamespace() {
	clients, done, err := a.plane.connect(a.t.Context())
	require.NoError(a.t, err)
	defer done()
	shop := stage.Shop{T: a.t, Interface: clients}
	shop.Create()
	uids := shop.UIDs()
	apiServer := a.plane.apiServerUID()
	shop.Delete()

	a.runAsTenant("undelete", "namespace/shop", "--yes")

	shop.AwaitReady()
	require.Subset(a.t, shop.UIDs(), uids)
	require.Equal(a.t, apiServer, a.plane.apiServerUID())
}

// rollBackAndUndo names neither the application nor a method. The etcd must keep running.
func (a ownApplication) rollBackAndUndo() {
	etcd := a.etcdCluster().UID
	a.plane.put("note", "before")
	moment := quietMoment()
	a.plane.put("note", "after")

	output := a.runAsTenant("restore", "--to="+moment, "--yes")
	require.Equal(a.t, "before", a.plane.get("note"))

	a.pasteUndo(output)
	require.Equal(a.t, "after", a.plane.get("note"))
	require.Equal(a.t, etcd, a.etcdCluster().UID)
	a.awaitProtected()
}
