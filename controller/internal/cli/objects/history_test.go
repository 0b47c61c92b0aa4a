package objects_test

import (
	"bytes"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"path"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/client/interceptor"
	"sigs.k8s.io/yaml"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy"
	"github.com/cozy-etcd/cozy-etcd/backupstrategy/changelog"
	"github.com/cozy-etcd/cozy-etcd/backupstrategy/changelog/changelogtest"
	"github.com/cozy-etcd/cozy-etcd/backupstrategy/store"
	"github.com/cozy-etcd/cozy-etcd/backupstrategy/store/storetest"
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	strategyv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/strategy/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/changelogstate"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/command"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/fleet/fleettest"
)

// fakeEtcd is a model of an etcd whose real, signed change logs are in a fake S3 server. Its clock starts at 14:00, and each revision
// takes a minute.
type fakeEtcd struct {
	t         *testing.T
	bucket    *storetest.Memory
	endpoint  string
	downloads atomic.Int32
	snapshots map[string][]byte
	backups   []*backupsv1alpha1.Backup
	log       *changelogtest.Log // nil in a gap
	head      changelog.Head
	segment   string // the last one
	writes    []write
	versions  map[string]changelog.Event
	isTenant  bool
	jobs      []client.Object
	// listed are the control planes that the next Backup lists.
	listed backupstrategy.ControlPlanes
	// segmentsRead counts the downloads of segments, and printedAfter has that number for each write to stdout.
	segmentsRead atomic.Int32
	printedAfter []int32
}

func newFakeEtcd(t *testing.T, writes ...write) *fakeEtcd {
	t.Setenv("AWS_ACCESS_KEY_ID", "id")
	t.Setenv("AWS_SECRET_ACCESS_KEY", "x")
	t.Setenv("AWS_CA_BUNDLE", "")
	f := &fakeEtcd{t: t, bucket: storetest.NewMemory(), snapshots: map[string][]byte{}, versions: map[string]changelog.Event{}}
	server := httptest.NewServer(f)
	t.Cleanup(server.Close)
	f.endpoint = server.URL
	f.listed = backupstrategy.ControlPlanes{
		{Namespace: "tenant-a", Name: "prod", UID: "1", DataStore: "here", DataStoreSchema: "uid-1", KubernetesVersion: "v1.34.0"},
		{Namespace: "tenant-a", Name: "test", UID: "2", DataStore: "here", DataStoreSchema: "uid-2"},
	}
	f.write(append([]write{defaultNamespace("/uid-1/"), defaultNamespace("/uid-2/")}, writes...)...)
	f.backUp()
	return f
}

func (f *fakeEtcd) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	if r.URL.Query().Has("list-type") {
		fmt.Fprint(w, "<ListBucketResult>")
		for o, err := range f.bucket.List(r.Context(), r.URL.Query().Get("prefix")) {
			if err != nil {
				return // The client gets a truncated listing.
			}
			fmt.Fprintf(w, "<Contents><Key>%s</Key><Size>%d</Size></Contents>", o.Key, o.Size)
		}
		fmt.Fprint(w, "</ListBucketResult>")
		return
	}
	if r.URL.Query().Has("versions") {
		fmt.Fprint(w, "<ListVersionsResult/>")
		return
	}
	if strings.HasSuffix(r.URL.Path, ".seg") {
		f.segmentsRead.Add(1)
	}
	content, err := store.Text(r.Context(), f.bucket, strings.TrimPrefix(r.URL.Path, "/bucket/"), 1<<20)
	if snapshot := f.snapshots[path.Base(r.URL.Path)]; snapshot != nil {
		if content, err = snapshot, nil; r.Method == http.MethodGet {
			f.downloads.Add(1)
		}
	}
	assert.NoError(f.t, err)
	http.ServeContent(w, r, "", time.Time{}, bytes.NewReader(content))
}

// Write receives stdout.
func (f *fakeEtcd) Write(p []byte) (int, error) {
	if len(p) > 0 {
		f.printedAfter = append(f.printedAfter, f.segmentsRead.Load())
	}
	return len(p), nil
}

func (f *fakeEtcd) revision() int64 { return int64(len(f.writes) + 1) }

func (f *fakeEtcd) now() time.Time {
	return time.Date(2020, 12, 24, 14, int(f.revision()), 0, 0, time.UTC)
}

func (f *fakeEtcd) write(writes ...write) {
	for _, w := range writes {
		f.writes = append(f.writes, w)
		e := changelogtest.Delete(w.key)
		value := []byte(w.value)
		if strings.HasPrefix(w.value, "{") {
			value, _ = yaml.YAMLToJSON(value)
		}
		if last := f.versions[w.key]; w.value != "" && last.Version > 0 {
			e = changelogtest.Put(w.key, string(value), last.CreateRevision, last.Version+1)
		} else if w.value != "" {
			e = changelogtest.Put(w.key, string(value), f.revision(), 1)
		}
		if f.versions[w.key] = e; f.log != nil {
			f.log.Add(changelog.Revision{Number: f.revision(), Received: f.now(), Events: []changelog.Event{e}})
			f.segment = f.log.Flush(f.revision(), f.now())
			f.head = f.log.Head
		}
	}
}

// backUp adds a base, and ends a gap.
func (f *fakeEtcd) backUp() {
	if f.log == nil {
		id := changelog.Identity{Namespace: "tenant-a", Application: "etcd", Lineage: "running", ClusterID: "1"}
		f.log = changelogtest.New(f.t, changelog.In(f.bucket, "tenant-a/"), id, f.revision(), f.now())
		f.head = f.log.Head
	}
	content, err := os.ReadFile(fakeSnapshot(f.t, f.writes...))
	require.NoError(f.t, err)
	name := fmt.Sprint("at-", f.revision())
	checksum := fmt.Sprintf("sha256:%x", sha256.Sum256(content))
	d := backupstrategy.Destination{
		Endpoint: f.endpoint, Bucket: "bucket", Prefix: "tenant-a/", ForcePathStyle: true, CredentialsSecretName: "c",
	}
	b, err := backupstrategy.NewBackup(backupstrategy.BackupRequest{
		Name: name, Namespace: "tenant-a", Strategy: "s3", Destination: d, Snapshot: name, TakenAt: metav1.NewTime(f.now()),
		ApplicationRef: corev1.TypedLocalObjectReference{APIGroup: new(backupsv1alpha1.DefaultApplicationGroup), Kind: "Etcd", Name: "etcd"},
		Artifact:       backupsv1alpha1.BackupArtifact{URI: d.URI(name), SizeBytes: int64(len(content)), Checksum: checksum},
		Facts:          backupstrategy.Facts{ControlPlanes: f.listed.Encode()},
	})
	require.NoError(f.t, err)
	base := f.log.Base(name+".db", checksum, f.revision(), f.now())
	recorded := changelogstate.Base{LogID: base.LogID, Revision: base.Revision, Start: base.TakenBy, Controller: "cozy-etcd-system"}
	metav1.SetMetaDataAnnotation(&b.ObjectMeta, backupsv1alpha1.AnnotationChangeLog, recorded.Annotation())
	f.backups = append(f.backups, b)
	f.snapshots[name+".db"] = content
}

// gap writes while nothing is recorded.
func (f *fakeEtcd) gap(writes ...write) {
	for _, b := range f.backups {
		if base, _ := changelogstate.BaseOf(b); base.Cause == "" {
			base.End = f.now()
			base.EndRevision = f.revision()
			base.Cause = changelogstate.CauseCompacted
			b.Annotations[backupsv1alpha1.AnnotationChangeLog] = base.Annotation()
		}
	}
	f.log = nil
	f.write(writes...)
	f.backUp()
}

// run returns the output with single spaces, and without the date.
func (f *fakeEtcd) run(code int, args string) result {
	f.t.Helper()
	tenant := &fleettest.Tenant{Others: []client.Object{
		fleettest.PublicKeys("cozy-etcd-system"), fleettest.Head("cozy-etcd-system", "tenant-a", f.head),
	}}
	tenant.Others = append(tenant.Others, f.jobs...)
	for _, b := range f.backups {
		tenant.Others = append(tenant.Others, b.DeepCopy())
	}
	c := fleettest.Builder(tenant).WithInterceptorFuncs(interceptor.Funcs{
		Get: func(ctx context.Context, c client.WithWatch, key client.ObjectKey, o client.Object, _ ...client.GetOption) error {
			_, isStrategy := o.(*strategyv1alpha1.Etcd)
			if isStrategy || f.isTenant && key.Name == changelogstate.Name("tenant-a", "etcd") {
				return apierrors.NewForbidden(schema.GroupResource{}, key.Name, errors.New("denied"))
			}
			return c.Get(ctx, key, o)
		},
	}).Build()
	f.downloads.Store(0)
	f.segmentsRead.Store(0)
	f.printedAfter = nil
	r := runTo(f.t, c, f, code, append(strings.Fields(args), "-n", "tenant-a", "--endpoint", f.endpoint)...)
	for r.stdout = strings.ReplaceAll(r.stdout, "2020-12-24T", ""); strings.Contains(r.stdout, "  "); {
		r.stdout = strings.ReplaceAll(r.stdout, "  ", " ")
	}
	return r
}

const (
	shopKey     = "/uid-1/namespaces/shop"
	settingsKey = "/uid-1/configmaps/shop/settings"
)

var (
	activeShop      = write{shopKey, "{apiVersion: v1, kind: Namespace, metadata: {name: shop}}"}
	terminatingShop = func(at string) write {
		return write{shopKey, `{apiVersion: v1, kind: Namespace, metadata: {name: shop, deletionTimestamp: "2020-12-24T` + at + `Z"}}`}
	}
)

// deletedNamespace has bases at revisions 5 and 6. The deletion begins at revision 8.
func deletedNamespace(t *testing.T) *fakeEtcd {
	f := newFakeEtcd(t, activeShop, configMap(settingsKey, "one"))
	f.write(configMap(settingsKey, "two"))
	f.backUp()
	f.write(configMap(settingsKey, "three"), terminatingShop("14:08:00"), write{settingsKey, ""}, write{shopKey, ""},
		configMap("/uid-2/configmaps/shop/settings", "of the neighbour"))
	return f
}

func TestHistoryFindsTheMomentBeforeANamespaceWasDeleted(t *testing.T) {
	f := deletedNamespace(t)
	const restore = "restore --to 14:07:59Z --control-plane tenant-a/prod --only-namespace shop -n tenant-a\n"
	r := f.run(0, "history ns/shop")
	assert.Contains(t, r.stdout, "14:05:00Z - Exists\n14:08:00Z 8 Terminating got its deletionTimestamp\n14:10:00Z 10 Removed\n")
	assert.Contains(t, r.stdout, restore)
	assert.Regexp(t, `ends at 2020-12-24T14:11:00Z .* next flush`, r.stderr)

	r = f.run(0, "history cm settings --control-plane prod")
	assert.Contains(t, r.stdout, "14:06:00Z 6 Changed\n14:07:00Z 7 Changed data.k\n14:09:00Z 9 Removed\n")
	assert.Contains(t, r.stdout, restore)
	assert.Zero(t, f.downloads.Load())

	assert.NotContains(t, f.run(0, "history cm/settings --control-plane prod --since 2020-12-24T14:06:30Z").stdout, " 6 Changed")
	assert.Contains(t, f.run(0, "history ns/shop -o json").stdout, `"time": "14:07:59Z"`)
	assert.Contains(t, f.run(command.ExitUsage, "history cm/settings").stderr, "--control-plane tenant-a/test -N shop")
	assert.Contains(t, f.run(command.ExitNotFound, "history ns/shop --control-plane prd").stderr, "tenant-a/prod")
	f.run(command.ExitNotFound, "history ns/shpo")
	for _, args := range []string{"cm", "cm,svc x", "lease/x", "ns/shop --since 14:00"} {
		f.run(command.ExitUsage, "history "+args)
	}

	// The suggested time has the object, and each time in the history has its change.
	assert.Contains(t, f.run(0, "get --at 2020-12-24T14:07:59Z cm/settings --control-plane prod").stdout, "k: three")
	assert.Contains(t, f.run(0, "get at-5 --at 2020-12-24T14:06:00Z cm/settings --control-plane prod").stdout, "k: two")
	f.run(command.ExitNotFound, "get --at 2020-12-24T14:09:00Z cm/settings --control-plane prod")
}

func TestHistorySuggestsAnUndeleteFirst(t *testing.T) {
	const ofNamespace = `(?s)undelete namespaces/shop --control-plane tenant-a/prod -n tenant-a\n.*restore --to`
	f := deletedNamespace(t)
	assert.Regexp(t, ofNamespace, f.run(0, "history ns/shop").stdout)
	assert.Regexp(t, ofNamespace, f.run(0, "history cm/settings --control-plane prod").stdout)

	f = newFakeEtcd(t, activeShop, configMap(settingsKey, "one"))
	f.write(write{settingsKey, ""})
	assert.Contains(t, f.run(0, "history cm/settings").stdout,
		"undelete configmaps/settings -N shop --control-plane tenant-a/prod -n tenant-a\n")

	f.write(configMap(settingsKey, "another"))
	assert.NotContains(t, f.run(0, "history cm/settings").stdout, "undelete", "an undelete replaces no object")
}

func TestHistoryShowsRestoresAndDoesNotSuggestThemAgain(t *testing.T) {
	f := deletedNamespace(t)
	job := &backupsv1alpha1.RestoreJob{Namespace: "tenant-a", Name: "undo"}
	job.Spec.BackupRef.Name = "at-6"
	job.Status.Phase = backupsv1alpha1.RestoreJobSucceeded
	job.Status.StartedAt = &metav1.Time{Time: f.now().Add(time.Second)}
	job.Status.CompletedAt = &metav1.Time{Time: f.now().Add(time.Minute)}
	f.jobs = []client.Object{job}
	r := f.run(0, "history ns/shop")
	assert.NotContains(t, r.stdout, "restore --to")
	assert.Contains(t, r.stderr, "RestoreJob undo may have restored")

	f.write(write{shopKey, `{apiVersion: v1, kind: Namespace, metadata: {name: shop, creationTimestamp: "2020-12-24T14:04:00Z"}}`})
	assert.Contains(t, f.run(0, "history ns/shop").stdout, "12 Restored during RestoreJob undo\n")
	f.jobs = nil
	r = f.run(0, "history ns/shop")
	assert.Contains(t, r.stdout, "12 Restored")
	assert.NotContains(t, r.stdout, "restore --to")
}

func TestMomentsAreListedAndCompared(t *testing.T) {
	f := deletedNamespace(t)
	assert.Equal(t, []string{"tenant-a/test configmaps shop settings 11 130 B -"}, f.run(0, "ls --at latest cm").rows())
	diff := f.run(command.ExitFailed, "diff --at 2020-12-24T14:06:00Z --at 2020-12-24T14:07:00Z cm/settings").stdout
	assert.Contains(t, diff, "- k: two\n+ k: three\n")
	assert.EqualValues(t, 1, f.downloads.Load())
	assert.Contains(t, f.run(command.ExitFailed, "diff at-5 --at 2020-12-24T14:07:00Z cm/settings").stdout, "- k: one\n+ k: three\n")
	assert.Equal(t, []string{"tenant-a/prod configmaps shop settings removed", "tenant-a/test configmaps shop settings added"},
		f.run(command.ExitFailed, "diff --at 2020-12-24T14:07:00Z cm").rows())

	assert.Contains(t, f.run(command.ExitNotFound, "ls --at 2020-12-24T14:00:00Z").stderr, "2020-12-24T14:05:00Z")
	assert.Contains(t, f.run(command.ExitNotFound, "ls --at 2020-12-24T15:00:00Z").stderr, "2020-12-24T14:11:00Z")
	for _, args := range []string{"ls --at 14:00", "ls --at latest --at latest", "get at-5 --at latest", "ls --at latest " + fakeSnapshot(t)} {
		f.run(command.ExitUsage, args)
	}
}

func TestTheCommandThatADiffSuggestsForTheEndOfTheLogWorks(t *testing.T) {
	f := newFakeEtcd(t, activeShop, configMap(settingsKey, "one"))
	f.write(configMap(settingsKey, "two"))
	f.backUp()
	f.write(configMap(settingsKey, "three"))
	// The log is switched off, so the newest Backup is no base.
	f.gap(configMap(settingsKey, "four"))
	delete(f.backups[2].Annotations, backupsv1alpha1.AnnotationChangeLog)

	for _, args := range []string{"diff at-5 --at latest cm/settings", "diff --at 2020-12-24T14:05:00Z cm/settings"} {
		refusal := f.run(command.ExitNotFound, args).stderr
		_, suggested, found := strings.Cut(refusal, "run: kubectl cozy-etcd ")
		require.True(t, found, refusal)

		r := f.run(command.ExitFailed, strings.ReplaceAll(suggested, "'", ""))
		assert.Contains(t, r.stdout, "- k: one\n+ k: three\n", "%s%s", suggested, r.stderr)
	}
}

func TestOnlyASignedLogIsRead(t *testing.T) {
	f := deletedNamespace(t)
	require.NoError(t, f.log.Dir.Delete(t.Context(), f.segment))
	assert.Contains(t, f.run(command.ExitError, "history ns/shop").stderr, "revisions 11 to 11")
	f.isTenant = true
	assert.Contains(t, f.run(0, "history ns/shop").stderr, "later segments could have been removed")
	assert.Contains(t, f.run(0, "ls --at latest").stderr, "later segments could have been removed")
	assert.Contains(t, f.run(command.ExitNotFound, "history ns/shop --controller-namespace other").stderr, "no public keys")

	require.NoError(t, f.log.Dir.Put(t.Context(), f.segment, []byte("forged")))
	assert.Empty(t, f.run(command.ExitError, "history ns/shop").stdout)
	assert.Empty(t, f.run(command.ExitError, "ls --at latest").stdout)
}

func TestHistoryAcrossGaps(t *testing.T) {
	const keptKey = "/uid-1/configmaps/shop/kept"
	f := newFakeEtcd(t, activeShop, configMap(settingsKey, "one"), configMap(keptKey, "one"), configMap("/uid-1/configmaps/shop/still", "one"))
	f.write(configMap(keptKey, "two"))
	f.gap(write{settingsKey, ""}, configMap(keptKey, "three"))
	f.write(configMap(keptKey, "four"))

	const gap = "14:10:00Z - Gap nothing was recorded since 14:08:00Z (Compacted)\n"
	assert.Contains(t, f.run(0, "history cm/kept").stdout, gap+"14:10:00Z ~ - Changed at some time after 14:08:00Z\n14:11:00Z 11 Changed\n")
	assert.Zero(t, f.downloads.Load())
	assert.NotContains(t, f.run(0, "history cm/still").stdout, "Changed")
	assert.EqualValues(t, 1, f.downloads.Load())
	removed := f.run(0, "history cm/settings").stdout
	assert.Contains(t, removed, "14:07:00Z 5 Exists\n"+gap+"14:10:00Z ~ - Removed at some time after 14:08:00Z\n")
	assert.Contains(t, removed, "restore at-7 --to-revision 8 --control-plane tenant-a/prod --only-resource configmaps --only-namespace shop "+
		"--add-only")

	// The Namespace is empty just before its removal, so that moment must not be suggested.
	f.gap(terminatingShop("14:12:00"))
	f.write(write{shopKey, ""})
	assert.Contains(t, f.run(0, "history ns/shop").stdout,
		"restore at-10 --to-revision 11 --control-plane tenant-a/prod --only-namespace shop")
	assert.EqualValues(t, 1, f.downloads.Load())
	r := f.run(0, "history ns/shop --since 2020-12-24T14:12:30Z")
	assert.NotContains(t, r.stdout, "restore")
	assert.Contains(t, r.stderr, "does not show when the deletion began")
}

func TestHistoryNamesNoTimeForADeletionInAnEncryptedNamespace(t *testing.T) {
	const encrypted = "k8s:enc:aescbc:v1:key:"
	f := newFakeEtcd(t, write{shopKey, encrypted + "active"}, write{settingsKey, encrypted + "one"})
	f.write(write{shopKey, encrypted + "terminating"}, write{settingsKey, ""}, write{shopKey, ""})

	for _, object := range []string{"ns/shop", "cm/settings -N shop"} {
		r := f.run(0, "history "+object)
		assert.Contains(t, r.stdout, "Removed", object)
		assert.NotContains(t, r.stdout, "--to", object)
		assert.Contains(t, r.stderr, "encrypted at rest", object)
	}
}

func TestHistoryOfSecretsAndCustomResources(t *testing.T) {
	const plainKey, encryptedKey, policyKey = "/uid-1/secrets/shop/plain", "/uid-1/secrets/shop/sealed", "/uid-1/a.example/policies/shop/p"
	f := newFakeEtcd(t, activeShop, definition("/uid-1/", "a.example"))
	f.write(object(plainKey, "v1", "Secret", "data: {password: b25l}"), object(plainKey, "v1", "Secret", "data: {password: dHdv}"),
		write{encryptedKey, "k8s:enc:aescbc:v1:key:one"}, write{encryptedKey, "k8s:enc:aescbc:v1:key:two"}, write{encryptedKey, ""},
		object(policyKey, "a.example/v1", "Policy", "spec: {}"))
	r := f.run(0, "history secret/plain -o yaml")
	assert.Contains(t, r.stdout, "data.password")
	assert.NotRegexp(t, "b25l|dHdv", r.stdout+r.stderr)

	r = f.run(0, "history secret/sealed")
	assert.Contains(t, r.stdout, "8 Created\n14:09:00Z 9 Changed\n14:10:00Z 10 Removed\n")
	assert.Contains(t, r.stdout, "--to 14:09:59Z")
	assert.Contains(t, r.stderr, "encrypted at rest")

	for word, downloads := range map[string]int32{"policy": 0, "policies.a": 0, "pol": 1} {
		assert.Contains(t, f.run(0, "history "+word+"/p").stdout, "11 Created")
		assert.Equal(t, downloads, f.downloads.Load(), word)
	}
	assert.Contains(t, f.run(command.ExitNotFound, "history plc/p").stderr, "The change log has: policies.a.example/p")

	f.backups[0].Annotations = nil
	f.backups[0].Labels = map[string]string{backupsv1alpha1.LabelImported: ""}
	assert.Contains(t, f.run(0, "history policy/p").stdout, "11 Created")
}
