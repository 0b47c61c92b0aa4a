package objects_test

import (
	"testing"

	"github.com/stretchr/testify/assert"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/command"
)

const (
	reusedSchema = "another control plane with the same schema"
	ofAcme       = " --control-plane acme"
)

// start writes the keys of a new control plane, in three revisions.
func (f *fakeEtcd) start(prefix, settings string) {
	f.write(systemNamespace(prefix), adminRole(prefix), configMap(prefix+"configmaps/shop/settings", settings))
}

// empty deletes the keys of start, in three revisions.
func (f *fakeEtcd) empty(prefix string) {
	f.write(write{prefix + "namespaces/kube-system", ""}, write{prefix + "clusterroles/cluster-admin", ""},
		write{prefix + "configmaps/shop/settings", ""})
}

// list adds a control plane to the next Backups. Its UID is its name.
func (f *fakeEtcd) list(name, schema string) {
	f.listed = append(f.listed, backupstrategy.ManifestControlPlane{
		Namespace: "tenant-a", Name: name, UID: name, DataStore: "here", DataStoreSchema: backupstrategy.Schema(schema),
	})
}

func TestAnExportHasNoKeysOfAnEarlierUserOfItsSchema(t *testing.T) {
	const strangers, own = "--at 2020-12-24T14:11:30Z" + ofAcme, "--at 2020-12-24T14:17:30Z" + ofAcme
	reused := func(t *testing.T) *fakeEtcd {
		f := sharedEtcd(t)
		f.start("/shared/", "strangers")
		f.empty("/shared/")
		f.start("/shared/", "own")
		f.write(defaultNamespace("/uid-2/"))
		return f
	}

	t.Run("only a later Backup lists it", func(t *testing.T) {
		f := reused(t)
		f.list("acme", "shared")
		f.backUp()
		message := f.refused(command.ExitFailed, strangers)
		assert.Contains(t, message, reusedSchema)
		assert.Equal(t, "own", f.follow(message))
	})
	t.Run("it has moved here later", func(t *testing.T) {
		f := reused(t)
		f.runs("acme", "acme", "shared", "here").Status.Storage.Setup.LastUpdate = new(metav1.NewTime(minute(17)))
		assert.Contains(t, f.refused(command.ExitFailed, strangers), "back up the etcd that it uses now")
		_, value := f.export(own)
		assert.Equal(t, "own", value)
	})
	t.Run("it has never used this etcd", func(t *testing.T) {
		f := reused(t)
		f.runs("acme", "acme", "shared", "elsewhere").Status.Storage.Setup.LastUpdate = new(metav1.NewTime(minute(1)))
		assert.Contains(t, f.refused(command.ExitFailed, strangers), reusedSchema)
	})
}

func TestAnExportHasNoKeysOfALaterUserOfItsSchema(t *testing.T) {
	const latest = "--at latest" + ofAcme
	backedUp := func(t *testing.T, schema string) *fakeEtcd {
		f := sharedEtcd(t)
		f.start("/"+schema+"/", "own")
		f.list("acme", schema)
		f.backUp()
		return f
	}
	requireOnlyBackup := func(f *fakeEtcd) {
		message := f.refused(command.ExitFailed, latest)
		assert.Contains(f.t, message, reusedSchema)
		assert.Equal(f.t, "own", f.follow(message))
	}
	strangers := configMap("/shared/configmaps/shop/settings", "strangers")

	t.Run("it had no keys to delete", func(t *testing.T) {
		f := sharedEtcd(t)
		f.write(defaultNamespace("/uid-2/"))
		f.list("acme", "shared")
		f.backUp()
		f.start("/shared/", "strangers")
		assert.Contains(t, f.refused(command.ExitFailed, latest), reusedSchema)
	})
	t.Run("the base lists it during its deletion", func(t *testing.T) {
		f := backedUp(t, "shared")
		f.empty("/shared/")
		f.write(systemNamespace("/shared/"))
		f.listed[2].Deleting = true
		f.backUp()
		f.write(adminRole("/shared/"), strangers)
		requireOnlyBackup(f)
	})
	t.Run("the stranger has taken over what a move had left", func(t *testing.T) {
		const freeze = "/shared/validatingwebhookconfigurations/kamaji-freeze"
		f := backedUp(t, "shared")
		f.write(write{freeze, "x"}, write{freeze, ""}, strangers)
		requireOnlyBackup(f)
	})
	t.Run("the stranger is known to have existed then", func(t *testing.T) {
		f := backedUp(t, "shared")
		f.write(strangers)
		f.runs("stranger", "9", "shared", "here")
		requireOnlyBackup(f)
	})
	t.Run("the schema has a slash", func(t *testing.T) {
		f := backedUp(t, "a/b")
		f.empty("/a/b/")
		f.start("/a/b/", "strangers")
		assert.Contains(t, f.refused(command.ExitFailed, latest), reusedSchema)
	})
}

func TestADeletedControlPlaneIsExportedFromBeforeItsSchemaWasReused(t *testing.T) {
	f := sharedEtcd(t)
	f.write(configMap(settingsKey, "two"))
	f.deleteAll()
	f.start("/uid-1/", "strangers")
	f.runs("stranger", "9", "uid-1", "here").CreationTimestamp = metav1.NewTime(minute(14))

	assert.Equal(t, "two", f.follow(f.refused(command.ExitNotFound, "--at latest --control-plane prod")))
}

func TestExportAndImportSayThatASchemaWithASlashCanOnlyBeServed(t *testing.T) {
	f := sharedEtcd(t)
	f.start("/a/b/", "own")
	f.list("acme", "a/b")
	f.backUp()

	exported := f.run(0, "export at-11 --file out.db"+ofAcme)
	assert.Contains(t, exported.stdout, "--etcd-prefix=/a/b\n")
	assert.Contains(t, exported.stderr, `not imported, because the schema "a/b" has a slash`)

	refusal := f.run(command.ExitFailed, "import --file out.db"+ofAcme).stderr
	assert.Contains(t, refusal, `the schema "a/b" has a slash`)
	assert.Contains(t, refusal, "--etcd-prefix=/a/b\n")
}
