package objects_test

import (
	"testing"

	"github.com/stretchr/testify/assert"
	"sigs.k8s.io/controller-runtime/pkg/client"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/command"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/fleet/fleettest"
)

// moveProd puts the control plane prod on the etcd of a namespace. The other etcd, in tenant-b, has a log with it.
func (f *fakeEtcd) moveProd(namespace string) {
	prod := fleettest.ControlPlane("prod", "uid-1", namespace)
	prod.Namespace = "tenant-a"
	for _, b := range f.backups {
		fleettest.List(b, prod)
	}
	other := fleettest.NewTenant("tenant-b")
	fleettest.List(other.Backup, prod)
	other.Log(backupsv1alpha1.ReasonChangeLogCurrent, 0)
	f.jobs = []client.Object{prod, other.Cluster, other.Backup, fleettest.DataStore("tenant-a"), fleettest.DataStore("tenant-b")}
}

func TestHistoryOnThePreviousEtcdPrintsTheCommandsThatWork(t *testing.T) {
	f := deletedNamespace(t)
	f.moveProd("tenant-b")
	const on = " --control-plane tenant-a/prod --etcd etcd -n "

	r := f.run(0, "history ns/shop")
	assert.Regexp(t, `(?s)moved to etcd tenant-b/etcd.*`+
		`export --at 14:07:59Z --file prod-20201224-140759.db`+on+`tenant-a\n.*`+
		`import --file prod-20201224-140759.db`+on+`tenant-b\n.*`+
		`undelete namespaces/shop --backup BACKUP`+on+`tenant-b\n.*`+
		`restore BACKUP --only-namespace shop`+on+`tenant-b\n`, r.stdout)
	assert.NotContains(t, r.stdout, "--to")
	assert.Contains(t, f.run(0, "history ns/shop -o json").stdout, `"movedTo": "tenant-b/etcd"`)

	r = f.run(command.ExitNotFound, "history cm/newer -N shop --control-plane prod")
	assert.Contains(t, r.stderr, "history cm/newer -N shop"+on+"tenant-b")
}

func TestHistoryOnTheCurrentEtcdPointsToThePreviousOne(t *testing.T) {
	f := deletedNamespace(t)
	f.moveProd("tenant-a")

	r := f.run(command.ExitNotFound, "history cm/older -N shop --control-plane prod")
	assert.Contains(t, r.stderr, "history cm/older -N shop --control-plane tenant-a/prod --etcd etcd -n tenant-b")
	r = f.run(0, "history ns/shop")
	assert.Contains(t, r.stdout, "restore --to")
	assert.NotContains(t, r.stdout+r.stderr, "has moved")
}
