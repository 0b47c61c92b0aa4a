package disasterrecovery

import (
	"encoding/json"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	corev1 "k8s.io/api/core/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy/changelog"
	"github.com/cozy-etcd/cozy-etcd/backupstrategy/mirror"
	"github.com/cozy-etcd/cozy-etcd/backupstrategy/sealing"
	stores3 "github.com/cozy-etcd/cozy-etcd/backupstrategy/store/s3"
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	mirrorv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/mirror/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/tests/env/process"
	"github.com/cozy-etcd/cozy-etcd/tests/harness"
	"github.com/cozy-etcd/cozy-etcd/tests/harness/stage"
)

// The cluster and its mirror are lost. Only the bucket and the Secret of the private store remain.
func TestAFullRecoveryFromAPrivateStore(t *testing.T) {
	stage.Silence()
	ctx := t.Context()
	bucket := startBucket(t)
	p, _ := startPlatform(t, "new", bucket)
	r := recoverer{p, stage.Plugin(t, p)}

	var identity string
	var want harness.Keys
	require.True(t, t.Run("before the disaster", func(t *testing.T) {
		lost, _ := startPlatform(t, "lost", bucket)
		identity = usePrivateStore(t, lost).Identity.String()
		want = recoverer{lost, r.plugin}.protectAndRead(t)
	}))

	store := usePrivateStore(t, p)
	args := []string{"recover", "-A", "--full", "--yes", "--class=etcd-s3", "--timeout=3m"}
	require.Contains(t, r.withoutKeys(t, 3, args...), "no identity in the private store's Secret decrypts it")
	require.Error(t, p.Client.Get(ctx, client.ObjectKey{Name: parent}, &corev1.Namespace{}), "nothing was changed")
	require.NoError(t, store.SetIdentities(ctx, store.Identity.String(), identity))
	require.Regexp(t, "example/"+parent+"/etcd/~.* belongs to no etcd and no Backup", r.checkPrivateStore(t, "Warning"))

	tenant := installWithoutKey(t, p)
	log := r.withoutKeys(t, 0, args...)
	require.Contains(t, log, "the folder of the earlier one of that name")
	require.Regexp(t, parent+" +kube .* serves, Protected", log)
	got, err := harness.ReadKeys(ctx, stage.Login(t, tenant))
	require.NoError(t, err)
	require.Empty(t, want.Diff(got))
	require.NoError(t, p.Client.Get(ctx, client.ObjectKey{Namespace: parent, Name: "kube-ca"}, &corev1.Secret{}))
	require.Error(t, p.Client.Get(ctx, client.ObjectKey{Namespace: parent, Name: credentialsSecret}, &corev1.Secret{}))
	r.checkPrivateStore(t, "Passed")
}

// usePrivateStore makes the store of the class etcd-s3 private, and starts the writer of change logs.
func usePrivateStore(t *testing.T, p *harness.Platform) *harness.PrivateStore {
	store, err := p.SwitchToPrivateStore(t.Context(), "etcd-s3")
	require.NoError(t, err)
	writer, err := p.StartWriter(t.Context())
	require.NoError(t, err)
	t.Cleanup(writer.Kill)
	return store
}

func installWithoutKey(t *testing.T, p *harness.Platform) *harness.Tenant {
	tenant, err := p.InstallTenant(t.Context(), parent, time.Hour, harness.Quick(1))
	require.NoError(t, err)
	require.NoError(t, p.Client.Delete(t.Context(), &corev1.Secret{ObjectMeta: named(parent, credentialsSecret)}))
	return tenant
}

// protectAndRead backs up an etcd, and reads its Backup from the store and from a mirror. It returns the etcd's keys,
// some of which only the change log has.
func (r recoverer) protectAndRead(t *testing.T) harness.Keys {
	ctx := t.Context()
	offsite := stage.StartMirror(t, r.Platform, parent)
	tenant := installWithoutKey(t, r.Platform)
	_, err := tenant.AwaitWhole(ctx, 1, stepTimeout)
	require.NoError(t, err)
	addControlPlane(t, r.Platform, parent, `{"name":"scratch","emptyDir":{}}`)
	etcd := stage.Login(t, tenant)
	require.NoError(t, harness.WriteAdminRole(ctx, etcd, "/old-"+parent))
	writeAfterLastBackup(t, tenant)
	awaitAnnotation(t, tenant, mirrorv1alpha1.AnnotationCopies, `"log":{"state":"Copied"}`)
	requireMirrorOpensAlone(t, offsite)

	file := filepath.Join(t.TempDir(), "kube.control-plane")
	r.withoutKeys(t, 0, "export", "-n", parent, "--at=latest", "--control-plane=kube", "--file", file)
	require.Contains(t, r.withoutKeys(t, 0, "import", "-n", parent, "--class=etcd-s3", "--control-plane=kube", "--file", file),
		".control-plane.zst.age")
	backups := &backupsv1alpha1.BackupList{}
	require.NoError(t, r.Client.List(ctx, backups, client.HasLabels{backupsv1alpha1.LabelImported}))
	require.Len(t, backups.Items, 1)
	r.withoutKeys(t, 0, "inspect", "-n", parent, backups.Items[0].Name)

	keys, err := harness.ReadKeys(ctx, etcd)
	require.NoError(t, err)
	return keys
}

// requireMirrorOpensAlone reads the mirror's only copy and its change log with nothing but the mirror's keys.
func requireMirrorOpensAlone(t *testing.T, offsite *stage.Mirror) {
	ctx := t.Context()
	file, err := os.ReadFile(offsite.IdentityFile)
	require.NoError(t, err)
	identities, err := sealing.Identities(strings.NewReader(string(file)))
	require.NoError(t, err)
	server := offsite.Store
	bucket := mirror.Bucket{Store: stores3.New(stores3.Config{
		Endpoint: server.Endpoint, Bucket: server.Bucket, ForcePathStyle: true,
		AccessKeyID: server.AccessKey, SecretAccessKey: server.SecretKey,
	})}

	copies, err := bucket.ListAll(ctx, parent)
	require.NoError(t, err)
	require.Len(t, copies, 1)
	manifest, err := bucket.Open(ctx, copies[0].Name, "", identities)
	require.NoError(t, err)
	snapshot := bucket.Read(ctx, manifest, identities)
	defer func() { _ = snapshot.Close() }()
	content, err := io.ReadAll(snapshot)
	require.NoError(t, err)
	require.Contains(t, string(content), "/old-"+parent)

	keys, err := bucket.Keys(ctx)
	require.NoError(t, err)
	log, err := changelog.Open(ctx, bucket.ChangeLog(manifest.Name, identities), keys, parent, manifest.Snapshot.Checksum)
	require.NoError(t, err)
	end, err := log.Read(ctx, changelog.Target{Latest: true}, func(changelog.Revision) error { return nil })
	require.NoError(t, err)
	require.Greater(t, end.Revision, log.Base.Revision)
}

// command returns a run of the plugin without an S3 key in its environment.
func (r recoverer) command(t *testing.T, args ...string) *exec.Cmd {
	cmd := exec.CommandContext(t.Context(), r.plugin, append(slices.Clone(args), "--kubeconfig="+r.Kubeconfig)...)
	cmd.Env = process.Environ("AWS_ACCESS_KEY_ID=", "AWS_SECRET_ACCESS_KEY=", "TMPDIR="+t.TempDir())
	return cmd
}

// withoutKeys requires the exit code of a command, and returns its output.
func (r recoverer) withoutKeys(t *testing.T, code int, args ...string) string {
	t.Helper()
	cmd := r.command(t, args...)
	out, err := cmd.CombinedOutput()
	t.Logf("%s\n%s", strings.Join(args, " "), out)
	require.Equal(t, code, cmd.ProcessState.ExitCode(), "%v", err)
	return string(out)
}

// checkPrivateStore requires the outcome of that row, and returns its warnings.
func (r recoverer) checkPrivateStore(t *testing.T, outcome string) string {
	t.Helper()
	type row struct {
		Name, Outcome string
		Warnings      []string
	}
	// The command refuses a class with a loopback address, so it gets one with a Service, and a forwarded port.
	r.copyClass(t, "in-cluster", "endpoint", "http://s3.object-store.svc:8333")
	defer func() {
		require.NoError(t, r.Client.Delete(t.Context(), &backupsv1alpha1.BackupClass{Name: "in-cluster"}))
	}()
	objects, err := harness.RenderChart(filepath.Join(r.Root, "charts", "etcd-controller"), "etcd-controller", harness.SystemNamespace, nil)
	require.NoError(t, err)
	for _, o := range objects {
		if o.GetKind() == "Deployment" && o.GetName() == "etcd-controller" {
			require.NoError(t, r.Apply(t.Context(), o))
			defer func() { require.NoError(t, r.Client.Delete(t.Context(), o)) }()
		}
	}

	// Other rows fail, because nothing runs that Deployment.
	out, _ := r.command(t, "check", "-o", "json", "--endpoint="+r.S3.Endpoint).Output()
	var report struct{ Items []row }
	require.NoError(t, json.Unmarshal(out, &report))
	i := slices.IndexFunc(report.Items, func(r row) bool { return r.Name == "PrivateStore" })
	require.GreaterOrEqual(t, i, 0, "%s", out)
	require.Equal(t, outcome, report.Items[i].Outcome, "%s", out)
	return strings.Join(report.Items[i].Warnings, "\n")
}
