package objects_test

import (
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/client/fake"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy/artifact/database"
	"github.com/cozy-etcd/cozy-etcd/controller/api"
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	kamajiv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/kamaji/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/command"
	"github.com/cozy-etcd/cozy-etcd/tests/builder"
)

func TestAFileIsImportedOnlyForItsOwnControlPlaneOnTheEtcdThatItUses(t *testing.T) {
	f := newFakeTenant(t)
	class := &backupsv1alpha1.BackupClass{Name: "class"}
	class.Spec.Strategies = []backupsv1alpha1.BackupClassStrategy{{
		Application: backupsv1alpha1.ApplicationSelector{Kind: "Etcd"}, StrategyRef: f.backup.Spec.StrategyRef,
	}}
	objects := []client.Object{class, f.strategy, f.backup}
	for _, namespace := range []string{"tenant-a", "tenant-b"} {
		store := &kamajiv1alpha1.DataStore{Name: namespace}
		store.Spec.Driver = kamajiv1alpha1.DriverEtcd
		store.Spec.Endpoints = []string{"etcd." + namespace + ".svc:2379"}
		objects = append(objects, store)
	}
	for name, store := range map[string]string{"c/prod": "tenant-a", "c/twin": "tenant-a", "d/twin": "tenant-a", "c/moved": "tenant-b"} {
		tcp := &kamajiv1alpha1.TenantControlPlane{}
		tcp.Namespace, tcp.Name, _ = strings.Cut(name, "/")
		tcp.Spec.DataStore = store
		objects = append(objects, tcp)
	}
	cluster := fake.NewClientBuilder().WithScheme(api.NewScheme()).WithObjects(objects...).Build()
	fileOf := func(name string) string {
		cp := database.ControlPlane{Prefix: "/c_" + name + "/", Namespace: "c", Name: name, Time: time.Unix(1e9, 0)}
		return builder.ControlPlaneFile(t, cp, 2, map[string]string{"secrets/a": "password"})
	}
	whole := fakeSnapshot(t, defaultNamespace("/c_prod/"))

	for _, c := range []struct {
		file, flags string
		code        int
		want        string
	}{
		{fileOf("prod"), "--control-plane prod --dry-run", 0, "would become Backup import-prod-"},
		{fileOf("twin"), "--control-plane c/twin --dry-run -o yaml", 0, "cozy-etcd.io/only-prefix: /c_twin/"},
		{fileOf("prod"), "--control-plane prod", command.ExitNotFound, "AWS_SECRET_ACCESS_KEY are not set"},
		{fileOf("prod"), "--control-plane twin", command.ExitFailed, "has control plane c/prod"},
		{fileOf("twin"), "--control-plane d/twin", command.ExitFailed, "has control plane c/twin"},
		{fileOf("twin"), "--control-plane twin", command.ExitUsage, "also names d/twin"},
		{fileOf("moved"), "--control-plane moved", command.ExitFailed, "with -n tenant-b --etcd etcd"},
		{fileOf("gone"), "--control-plane gone", command.ExitNotFound, "spec.dataStoreSchema: c_gone"},
		{whole, "--control-plane prod", command.ExitFailed, "a snapshot of a whole etcd"},
		{whole + "x", "--control-plane prod", command.ExitNotFound, "no such file"},
		{t.TempDir(), "--control-plane prod", command.ExitUsage, "not a regular file"},
		{whole, "", command.ExitUsage, "control-plane"},
		{whole, "--control-plane prod --newest 1", command.ExitUsage, "newest"},
	} {
		args := append([]string{"import", "-n", "tenant-a", "--file", c.file}, strings.Fields(c.flags)...)
		output := runWith(t, cluster, c.code, args...)
		assert.Contains(t, output.stdout+output.stderr, c.want)
	}
	assert.Zero(t, f.requests.Load())
}
