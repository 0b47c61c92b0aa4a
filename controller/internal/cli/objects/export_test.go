package objects_test

import (
	"bytes"
	"maps"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	coordinationv1 "k8s.io/api/coordination/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy"
	"github.com/cozy-etcd/cozy-etcd/backupstrategy/artifact/database"
	"github.com/cozy-etcd/cozy-etcd/backupstrategy/changelog"
	"github.com/cozy-etcd/cozy-etcd/backupstrategy/changelog/changelogtest"
	kamajiv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/kamaji/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/command"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/domain/lock"
)

func adminRole(prefix string) write {
	return write{prefix + "clusterroles/cluster-admin", "{apiVersion: rbac.authorization.k8s.io/v1, kind: ClusterRole}"}
}

func systemNamespace(prefix string) write { return write{prefix + "namespaces/kube-system", "x"} }

func minute(n int) time.Time { return time.Date(2020, 12, 24, 14, n, 0, 0, time.UTC) }

// sharedEtcd has the control planes prod and test, and the base at-8. Its DataStore is named "here".
func sharedEtcd(t *testing.T) *fakeEtcd {
	t.Chdir(t.TempDir())
	f := newFakeEtcd(t, adminRole("/uid-1/"), systemNamespace("/uid-1/"), configMap(settingsKey, "one"),
		adminRole("/uid-2/"), configMap("/uid-2/configmaps/shop/settings", "NEIGHBOR"))
	store := &kamajiv1alpha1.DataStore{Name: "here"}
	store.Spec.Driver = kamajiv1alpha1.DriverEtcd
	store.Spec.Endpoints = []string{"etcd.tenant-a.svc:2379"}
	f.jobs = append(f.jobs, store)
	return f
}

// runs adds a TenantControlPlane in tenant-a.
func (f *fakeEtcd) runs(name, uid, schema, dataStore string) *kamajiv1alpha1.TenantControlPlane {
	p := &kamajiv1alpha1.TenantControlPlane{Namespace: "tenant-a", Name: name, UID: types.UID(uid)}
	p.Spec.Kubernetes.Version = "v1.35.0"
	p.Status.Storage.DataStoreName = dataStore
	p.Status.Storage.Setup.Schema = schema
	f.jobs = append(f.jobs, p)
	return p
}

// deleteAll deletes the keys of prod, and leaves remains.
func (f *fakeEtcd) deleteAll() {
	f.write(write{"/uid-1/namespaces/kube-system", ""}, write{"/uid-1/clusterroles/cluster-admin", ""}, write{settingsKey, ""},
		configMap("/uid-1/configmaps/kube-system/kubeadm-config", "again"))
}

// export requires that an export succeeds, and returns the file's description and the value of its ConfigMap.
func (f *fakeEtcd) export(args string) (database.ControlPlane, string) {
	f.t.Helper()
	f.run(0, "export --file out.db "+args)
	defer func() { require.NoError(f.t, os.Remove("out.db")) }()
	facts, err := database.Inspect(f.t.Context(), "out.db", database.Options{})
	require.NoError(f.t, err)
	value := regexp.MustCompile(`k: (\w+)`).FindStringSubmatch(run(f.t, 0, "get", "out.db", "cm/settings").stdout)
	return *facts.ControlPlane, value[1]
}

// refused requires that an export is refused and leaves no file, and returns the message.
func (f *fakeEtcd) refused(code int, args string) string {
	f.t.Helper()
	message := f.run(code, "export --file out.db "+args).stderr
	files, err := os.ReadDir(".")
	require.NoError(f.t, err)
	require.Empty(f.t, files)
	return message
}

// follow runs the command that a refusal has printed, and returns the value of the ConfigMap.
func (f *fakeEtcd) follow(message string) string {
	f.t.Helper()
	_, args, found := strings.Cut(message, "kubectl cozy-etcd export ")
	require.True(f.t, found, message)
	_, value := f.export(args)
	return value
}

func TestAnExportHasOneControlPlaneAndNoByteOfItsNeighbor(t *testing.T) {
	f := sharedEtcd(t)
	f.write(configMap(settingsKey, "REPLACED"), configMap(settingsKey, "two"), configMap("/uid-10/configmaps/a/b", "NEIGHBOR"))
	logged := f.log
	f.log = nil // The change log has no leased keys.
	f.write(write{"/uid-1/events/shop/e", "LEASED"})
	f.log = logged
	f.backUp()

	for source, at := range map[string]time.Time{"at-12": minute(12), "at-8 --at 2020-12-24T14:10:30Z": minute(10).Add(30 * time.Second)} {
		file := filepath.Join(t.TempDir(), "prod.db")
		r := f.run(0, "export --control-plane prod --file "+file+" "+source)
		assert.Contains(t, r.stdout, "4 keys")
		assert.Contains(t, r.stdout, "kube-apiserver v1.34.0 with --etcd-prefix=/uid-1\n")
		assert.NotContains(t, r.stderr, "Warning")

		content, err := os.ReadFile(file)
		require.NoError(t, err)
		for _, foreign := range []string{"NEIGHBOR", "uid-2", "uid-10", "test", "LEASED", "REPLACED"} {
			assert.False(t, bytes.Contains(content, []byte(foreign)), "%s has %s", source, foreign)
		}
		info, err := os.Stat(file)
		require.NoError(t, err)
		assert.Equal(t, os.FileMode(0o600), info.Mode())
		facts, err := database.Inspect(t.Context(), file, database.Options{})
		require.NoError(t, err)
		assert.Equal(t, &database.ControlPlane{
			Prefix: "/uid-1/", Namespace: "tenant-a", Name: "prod", UID: "1", KubernetesVersion: "v1.34.0", Time: at,
		}, facts.ControlPlane)
		assert.EqualValues(t, at.Minute(), facts.Revision)
		assert.Contains(t, run(t, 0, "get", file, "cm/settings").stdout, "k: two")
		run(t, 0, "inspect", file)
	}
}

func TestAnExportOverwritesNothingAndIsWholeOrAbsent(t *testing.T) {
	f := sharedEtcd(t)
	const args = "export at-8 --control-plane tenant-a/prod --file out.db"
	requireOnlyOthersFile := func() {
		files, err := filepath.Glob("*")
		require.NoError(t, err)
		require.Equal(t, []string{"out.db"}, files)
		content, err := os.ReadFile("out.db")
		require.NoError(t, err)
		require.Equal(t, "other", string(content))
	}

	original := f.endpoint
	appears := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		assert.NoError(t, os.WriteFile("out.db", []byte("other"), 0o600))
		f.ServeHTTP(w, r)
	}))
	defer appears.Close()
	f.endpoint = appears.URL
	assert.Contains(t, f.run(command.ExitFailed, args).stderr, "out.db exists")
	requireOnlyOthersFile()

	f.endpoint = original
	assert.Contains(t, f.run(command.ExitFailed, args).stderr, "out.db exists")
	assert.Zero(t, f.downloads.Load())
	requireOnlyOthersFile()

	require.NoError(t, os.Remove("out.db"))
	f.snapshots["at-8.db"][5000]++
	assert.Contains(t, f.refused(command.ExitError, "at-8 --control-plane prod"), "damaged")
}

func TestExportRefusesBadArguments(t *testing.T) {
	f := sharedEtcd(t)
	assert.Contains(t, f.refused(command.ExitUsage, "at-8"), "needs --control-plane")
	assert.Contains(t, f.refused(command.ExitUsage, "at-8 --control-plane prod --etcd other"), `is of etcd "etcd"`)
	assert.Contains(t, f.refused(command.ExitUsage, "--control-plane prod"), "needs a Backup or --at")
	assert.Contains(t, f.refused(command.ExitUsage, "whole.db --control-plane prod"), "is a file")
	assert.Contains(t, f.refused(command.ExitUsage, "at-8 --control-plane prod --file -"), "needs --file")
	assert.Contains(t, f.refused(command.ExitError, "at-8 --control-plane prod --file no/such"), "--file no/such")
	assert.Contains(t, f.refused(command.ExitNotFound, "at-9 --at latest --control-plane prod"), `"at-9" is not a Backup`)
	assert.Contains(t, f.refused(command.ExitNotFound, "at-8 --control-plane uid-1"), `no control plane "uid-1"`)

	f.listed = append(f.listed, backupstrategy.ManifestControlPlane{Namespace: "other", Name: "prod", DataStoreSchema: "uid-2"})
	f.write(configMap(settingsKey, "two"))
	f.backUp()
	assert.Contains(t, f.refused(command.ExitUsage, "at-9 --control-plane prod"), "one of: tenant-a/prod, other/prod")
	assert.Contains(t, f.refused(command.ExitFailed, "at-9 --control-plane other/prod"), "tenant-a/test also has keys below /uid-2/")
}

func TestExportWarnsOfOverridesAndEncryptedValues(t *testing.T) {
	f := sharedEtcd(t)
	f.write(write{"/uid-1/secrets/shop/a", "k8s:enc:aesgcm:v1:key1:x"}, write{"/uid-2/secrets/shop/a", "k8s:enc:aesgcm:v1:others:x"})
	f.runs("prod", "1", "uid-1", "here").Spec.DataStoreOverrides = []kamajiv1alpha1.DataStoreOverride{{Resource: "/pods", DataStore: "fast"}}

	warnings := f.run(0, "export --at latest --control-plane prod --file out.db").stderr

	assert.Contains(t, warnings, "encrypted with aesgcm:v1:key1. ")
	assert.Contains(t, warnings, `may lack /pods, which spec.dataStoreOverrides of tenant-a/prod puts into DataStore "fast"`)
}

func TestAHalfRestoredStateIsNotExported(t *testing.T) {
	f := sharedEtcd(t)
	f.write(configMap(settingsKey, "two"), configMap(settingsKey, "half"), configMap(settingsKey, "restored"), defaultNamespace("/uid-2/"))
	f.jobs = append(f.jobs, &coordinationv1.Lease{Namespace: "tenant-a", Name: lock.Name("etcd"), Annotations: map[string]string{
		lock.AnnotationLiveWrites: `[{"controlPlane":"tenant-a/prod","from":"2020-12-24T14:09:30Z","until":"2020-12-24T14:11:00Z"}]`,
	}})

	assert.Contains(t, f.refused(command.ExitFailed, "--at 2020-12-24T14:10:00Z --control-plane prod"), "had not finished")
	f.export("--at 2020-12-24T14:10:00Z --control-plane test")
	f.export("--at 2020-12-24T14:09:00Z --control-plane prod")
	f.export("--at latest --control-plane prod")

	f.listed[0].HalfRestored = true
	f.backUp()
	assert.Contains(t, f.refused(command.ExitFailed, "at-12 --control-plane prod"), "had not finished")
	assert.Contains(t, f.refused(command.ExitFailed, "at-12 --at latest --control-plane prod"), "had not finished")
}

func TestAStateInsideCozystacksRestoreIsNotExported(t *testing.T) {
	f := sharedEtcd(t)
	f.runs("prod", "1", "uid-1", "here").Status.Storage.Setup.LastUpdate = new(metav1.NewTime(minute(1)))
	for i, events := range changelogtest.FakeCozystackRestore("uid-1") {
		f.writes = append(f.writes, write{})
		at := minute(9).Add(time.Duration(i) * time.Second)
		f.log.Add(changelog.Revision{Number: f.revision(), Received: at, Events: events})
	}
	f.log.Flush(f.revision(), f.now())
	f.head = f.log.Head

	assert.Contains(t, f.refused(command.ExitFailed, "--at 2020-12-24T14:09:31Z --control-plane prod"), "had not finished")
	f.run(0, "export --file out.db --at 2020-12-24T14:11:00Z --control-plane prod")
}

func TestTheSafetySnapshotOfAHalfRestoredControlPlaneIsNotExported(t *testing.T) {
	f := sharedEtcd(t)
	f.listed[0].HalfRestored = true
	facts := backupstrategy.Facts{OnlyPrefix: "/uid-1/", SafetyFor: "job", ControlPlanes: f.listed[:1].Encode()}
	maps.Copy(f.backups[0].Spec.DriverMetadata, facts.Metadata())

	assert.Contains(t, f.refused(command.ExitFailed, "at-8 --control-plane prod"), "had not finished")
}

func TestAMovedControlPlaneIsExportedOnlyFromBeforeTheMove(t *testing.T) {
	const before, after = "--at 2020-12-24T14:09:30Z --control-plane prod", "--at 2020-12-24T14:11:00Z --control-plane prod"
	neighbors := defaultNamespace("/uid-2/")
	moved := func(t *testing.T, atMove write) (*fakeEtcd, *kamajiv1alpha1.TenantControlPlane) {
		f := sharedEtcd(t)
		f.write(configMap(settingsKey, "two"), atMove, neighbors, neighbors)
		return f, f.runs("prod", "1", "uid-1", "elsewhere")
	}
	requireStale := func(f *fakeEtcd, args string) {
		message := f.refused(command.ExitFailed, args)
		require.Contains(f.t, message, "stale keys")
		require.Equal(f.t, "two", f.follow(message))
	}

	t.Run("its keys have the webhook that froze them", func(t *testing.T) {
		f, _ := moved(t, write{"/uid-1/validatingwebhookconfigurations/kamaji-freeze", "x"})
		requireStale(f, after)
		f.jobs = f.jobs[:1]
		assert.Contains(t, f.refused(command.ExitFailed, after), "stale keys", "it was deleted since")
		f.export(before)
	})
	t.Run("its status has the time of the move", func(t *testing.T) {
		f, p := moved(t, neighbors)
		p.Status.Storage.Setup.LastUpdate = new(metav1.NewTime(minute(10)))
		requireStale(f, after)
		described, _ := f.export(before)
		assert.Equal(t, "v1.34.0", described.KubernetesVersion)
	})
	t.Run("its latest state is on the other etcd", func(t *testing.T) {
		f, p := moved(t, neighbors)
		p.Status.Storage.Setup.LastUpdate = new(metav1.NewTime(minute(1)))
		requireStale(f, "--at latest --control-plane prod")
		f.export(before)
	})
	t.Run("a later Backup does not list it", func(t *testing.T) {
		f, _ := moved(t, neighbors)
		f.listed = f.listed[1:]
		f.backUp()
		f.write(neighbors)
		for _, source := range []string{"at-12", "--at latest", "at-8 --at 2020-12-24T14:13:00Z"} {
			assert.Equal(t, "one", f.follow(f.refused(command.ExitNotFound, source+" --control-plane prod")), source)
		}
		f.export(before)
	})
	t.Run("a later Backup lists it for an override", func(t *testing.T) {
		f, p := moved(t, neighbors)
		p.Spec.DataStoreOverrides = []kamajiv1alpha1.DataStoreOverride{{Resource: "/events", DataStore: "here"}}
		f.listed[0].DataStore = "elsewhere"
		f.backUp()
		assert.Equal(t, "one", f.follow(f.refused(command.ExitNotFound, "at-12 --control-plane prod")))
	})
}

func TestAControlPlaneThatArrivedAfterTheBaseIsExported(t *testing.T) {
	const copied = "--at 2020-12-24T14:12:00Z --control-plane new"
	f := sharedEtcd(t)
	f.write(adminRole("/tenant_a_new/"), configMap("/tenant_a_new/configmaps/shop/settings", "copied"),
		defaultNamespace("/tenant_a_new/"), defaultNamespace("/uid-2/"))
	f.refused(command.ExitNotFound, copied)

	p := f.runs("new", "3", "tenant_a_new", "here")
	p.Status.Storage.Setup.LastUpdate = new(metav1.NewTime(minute(11)))
	described, value := f.export(copied)
	assert.Equal(t, database.ControlPlane{
		Prefix: "/tenant_a_new/", Namespace: "tenant-a", Name: "new", UID: "3", KubernetesVersion: "v1.35.0", Time: minute(12),
	}, described)
	assert.Equal(t, "copied", value)
	assert.Contains(t, f.refused(command.ExitFailed, "--at 2020-12-24T14:10:30Z --control-plane new"), "had not finished")

	p.Status.Storage.DataStoreName = "source"
	assert.Contains(t, f.refused(command.ExitFailed, copied), "had not finished", "the migration has stalled")

	// It has run here, and moved on. No Backup lists it.
	f.write(configMap("/tenant_a_new/configmaps/shop/settings", "used"), defaultNamespace("/uid-2/"))
	p.Status.Storage.Setup.LastUpdate = new(metav1.NewTime(minute(14)))
	_, value = f.export("--at 2020-12-24T14:13:30Z --control-plane new")
	assert.Equal(t, "used", value)

	// It was deleted, and only a later Backup lists it.
	f.jobs = f.jobs[:1]
	f.listed = append(f.listed, backupstrategy.ManifestControlPlane{Namespace: "tenant-a", Name: "new", UID: "3", DataStoreSchema: "tenant_a_new"})
	f.backUp()
	described, _ = f.export("--at 2020-12-24T14:13:30Z --control-plane new")
	assert.Equal(t, "3", described.UID)
}

func TestAControlPlaneOfAnotherEtcdDoesNotGetTheKeysBelowItsPrefix(t *testing.T) {
	f := sharedEtcd(t)
	f.write(configMap(settingsKey, "two"), adminRole("/uid-1/"))
	f.runs("stranger", "9", "uid-1", "elsewhere")

	f.refused(command.ExitNotFound, "--at latest --control-plane stranger")
	f.export("--at latest --control-plane prod")
}

func TestAControlPlaneDoesNotGetTheKeysThatItsPrefixHadBeforeItsCreation(t *testing.T) {
	f := sharedEtcd(t)
	f.write(configMap("/reused/configmaps/shop/settings", "predecessors"), adminRole("/reused/"), defaultNamespace("/uid-2/"))
	f.write(configMap("/reused/configmaps/shop/settings", "own"))
	f.runs("new", "3", "reused", "here").CreationTimestamp = metav1.NewTime(minute(12))
	f.listed = append(f.listed, backupstrategy.ManifestControlPlane{Namespace: "tenant-a", Name: "new", UID: "3", DataStoreSchema: "reused"})
	f.backUp()

	f.refused(command.ExitNotFound, "--at 2020-12-24T14:11:30Z --control-plane new")
}

func TestAnExportHasNoControlPlaneFromBelowItsPrefix(t *testing.T) {
	f := sharedEtcd(t)
	f.runs("stranger", "8", "uid-1/configmaps", "elsewhere")
	nested := f.runs("nested", "9", "uid-1/nested", "here")
	f.write(adminRole("/uid-1/nested/"))
	const refusal = "tenant-a/nested also has keys below /uid-1/"

	assert.Contains(t, f.refused(command.ExitFailed, "--at latest --control-plane prod"), refusal, "no Backup lists it yet")
	nested.Status.Storage.DataStoreName = "elsewhere"
	f.backUp()
	assert.Contains(t, f.refused(command.ExitFailed, "at-9 --control-plane prod"), refusal, "it has moved away")
	f.export("at-8 --control-plane prod")
}

func TestExportWarnsOfABackupFromDuringAMove(t *testing.T) {
	f := sharedEtcd(t)
	f.write(write{"/uid-1/validatingwebhookconfigurations/kamaji-freeze", "x"})
	f.backUp()

	assert.Contains(t, f.run(0, "export at-9 --control-plane prod --file out.db").stderr, "kamaji-freeze")
}

func TestTheRemainsOfADeletionAreNotExported(t *testing.T) {
	f := sharedEtcd(t)
	f.write(configMap(settingsKey, "two"))
	f.deleteAll()
	requireRefused := func(code int, source string) {
		t.Helper()
		message := f.refused(code, source+" --control-plane prod")
		require.Contains(t, message, "It was deleted after 2020-12-24T14:09:59.999Z")
		require.Equal(t, "two", f.follow(message))
	}
	requireRefused(command.ExitNotFound, "--at latest")

	successor := f.runs("prod", "successor", "uid-1", "here")
	successor.CreationTimestamp = metav1.NewTime(minute(13))
	successor.Status.Storage.Setup.LastUpdate = new(successor.CreationTimestamp)
	requireRefused(command.ExitFailed, "--at latest")

	f.listed[0].UID = "successor"
	f.backUp()
	requireRefused(command.ExitFailed, "at-13")
	requireRefused(command.ExitFailed, "--at latest")

	f.write(adminRole("/uid-1/"), configMap(settingsKey, "successors"))
	for source, uid := range map[string]string{"at-8 --at latest": "successor", "--at 2020-12-24T14:09:00Z": "1"} {
		described, _ := f.export(source + " --control-plane prod")
		assert.Equal(t, uid, described.UID, source)
	}
}

func TestTheMomentBeforeADeletionIsNotAdvisedAfterAnUnfinishedRestore(t *testing.T) {
	f := sharedEtcd(t)
	f.write(configMap(settingsKey, "half"))
	f.listed[0].HalfRestored = true
	f.backUp()
	f.deleteAll()

	message := f.refused(command.ExitNotFound, "--at latest --control-plane prod")
	require.Contains(t, message, "Backup at-8 of")
	require.Equal(t, "one", f.follow(message))
}
