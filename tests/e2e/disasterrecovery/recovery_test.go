// Package disasterrecovery tests recovery after the loss of the entire Kubernetes cluster, when only a bucket and its credentials remain.
// It follows docs/guides/disaster-recovery.md with the binaries of the controller and the plugin.
package disasterrecovery

import (
	"context"
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"golang.org/x/sync/errgroup"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy"
	"github.com/cozy-etcd/cozy-etcd/backupstrategy/sealing"
	"github.com/cozy-etcd/cozy-etcd/backupstrategy/sealing/sealingtest"
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	strategyv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/strategy/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/tests/env"
	"github.com/cozy-etcd/cozy-etcd/tests/env/kube"
	"github.com/cozy-etcd/cozy-etcd/tests/env/process"
	"github.com/cozy-etcd/cozy-etcd/tests/env/s3"
	"github.com/cozy-etcd/cozy-etcd/tests/env/servers"
	"github.com/cozy-etcd/cozy-etcd/tests/harness"
)

// stepTimeout limits one step of one tenant, while the other tenants run in parallel.
const stepTimeout = 3 * time.Minute

// credentialsSecret is the name of the S3 credentials Secret in the example strategy.
const credentialsSecret = "etcd-backup-credentials"

func TestTenantsAreRecoveredFromTheBucket(t *testing.T) {
	bucket := startBucket(t)
	previous, controller := startPlatform(t, "previous", bucket)
	identity := createEncryptionKey(t, previous)
	tenants := []*tenant{
		{name: "tenant-a", schema: "1f0c_kube"}, // newer Kamaji derives it from the UID
		{name: "tenant-b", schema: "2e9d_kube"},
		{name: "tenant-c", schema: "tenant-c_kube"}, // older Kamaji derives it from namespace and name
	}
	forEach(t, tenants, func(ctx context.Context, one *tenant) error { return one.populate(ctx, previous) })
	forEach(t, tenants, func(ctx context.Context, one *tenant) error { return one.backUp(ctx, previous) })
	controller.Kill()
	previous.Stop()
	deleteManifest(t, bucket, tenants[2])

	now, _ := startPlatform(t, "new", bucket)
	forEach(t, tenants, func(ctx context.Context, one *tenant) error { return one.install(ctx, now) })
	for _, one := range tenants {
		require.NoError(t, now.Client.Delete(t.Context(), &corev1.Secret{ObjectMeta: named(one.name, credentialsSecret)}))
	}
	t.Log("\n" + importBackups(t, now, "--dry-run"))
	var found struct {
		Items []struct {
			Namespace, Backup, Outcome string
			ControlPlanes              backupstrategy.ControlPlanes
		}
	}
	report := importBackups(t, now, "--write-keys", "--share-credentials", "--json", "--identity="+identity)
	require.NoError(t, json.Unmarshal([]byte(report), &found))
	require.Len(t, found.Items, len(tenants))
	for i, one := range tenants {
		item := found.Items[i]
		require.Equal(t, one.name+" Imported", item.Namespace+" "+item.Outcome)
		one.backup = item.Backup
		if i < 2 { // without a manifest, the schema is derived from the keys in etcd
			require.Len(t, item.ControlPlanes, 1)
			one.schema = string(item.ControlPlanes[0].DataStoreSchema)
		}
	}
	forEach(t, tenants, func(ctx context.Context, one *tenant) error { return one.restore(ctx, now) })
	require.NoError(t, tenants[0].authErr, "existing tokens and kubeconfigs still work")
	require.NoError(t, tenants[1].authErr)
	require.Error(t, tenants[2].authErr, "its CA and service-account keys were not saved")
	table := importBackups(t, now)
	require.Contains(t, table, " 0 imported", "a second import changes nothing")
	require.Contains(t, table, "1f0c_kube", "the control plane's schema is still listed")
	requireLineageContinues(t, now, tenants[0])
}

// requireLineageContinues checks a tenant after its recovery: the safety snapshot of the empty etcd is not taken for the newest Backup,
// and the restored cluster continues the lineage of the imported one.
func requireLineageContinues(t *testing.T, p *harness.Platform, one *tenant) {
	t.Helper()
	ctx := t.Context()
	newest := func() (names []string) {
		var found struct{ Items []struct{ Backup string } }
		require.NoError(t, json.Unmarshal([]byte(importBackups(t, p, "--dry-run", "--json", "--newest=1", "--tenant="+one.name)), &found))
		for _, item := range found.Items {
			names = append(names, item.Backup)
		}
		return names
	}
	require.NoError(t, one.on(p).AwaitProof(ctx, "back", backupsv1alpha1.VerificationStored, stepTimeout))
	require.Equal(t, []string{"last"}, newest())
	_, err := one.on(p).Backup(ctx, "after")
	require.NoError(t, err)
	_, err = one.on(p).AwaitBackup(ctx, "after", stepTimeout)
	require.NoError(t, err)
	require.NoError(t, one.on(p).AwaitProof(ctx, "after", backupsv1alpha1.VerificationStored, stepTimeout))
	require.Equal(t, []string{"after"}, newest())
}

// createEncryptionKey generates the administrator's private key, and sets its public key on the strategy.
func createEncryptionKey(t *testing.T, p *harness.Platform) (file string) {
	t.Helper()
	pair, err := sealingtest.ClassicKey()
	require.NoError(t, err)
	file = filepath.Join(t.TempDir(), "key.txt")
	require.NoError(t, os.WriteFile(file, []byte(pair.String()+"\n"), 0o600))
	patch := fmt.Sprintf(`{"metadata":{"annotations":{%q:%q}}}`, sealing.AnnotationRecipients, pair.Recipient())
	strategy := &strategyv1alpha1.Etcd{Name: "etcd-s3"}
	require.NoError(t, p.Client.Patch(t.Context(), strategy, client.RawPatch(types.MergePatchType, []byte(patch))))
	return file
}

func startBucket(t *testing.T) *s3.Server {
	t.Helper()
	servers.Need(t)
	binary, err := kube.Binary(servers.Dir(), "versitygw")
	require.NoError(t, err)
	bucket, err := s3.Start(t.Context(), s3.Options{Dir: t.TempDir(), Binary: binary})
	require.NoError(t, err)
	t.Cleanup(bucket.Stop)
	return bucket
}

// startPlatform starts a Kubernetes cluster with a BackupClass, a strategy and the controller. The bucket is outside the cluster.
func startPlatform(t *testing.T, name string, bucket *s3.Server) (*harness.Platform, *harness.Controller) {
	t.Helper()
	// The test's context ends before its cleanups, which still need the API server.
	e, err := env.Start(context.WithoutCancel(t.Context()), env.Options{Name: name, Dir: t.TempDir(), NoS3: true})
	require.NoError(t, err)
	t.Cleanup(e.Stop)
	e.S3 = bucket
	p, err := harness.Prepare(t.Context(), e)
	require.NoError(t, err)
	t.Setenv("COZY_ETCD_CONTROLLER", p.Binary) // the next cluster reuses the binary
	require.NoError(t, p.InstallBackupClass(t.Context()))
	controller, err := p.StartController(t.Context())
	require.NoError(t, err)
	t.Cleanup(func() {
		if t.Failed() {
			t.Logf("the controller log of cluster %q ends with:\n%s", name, controller.LogTail(8192))
		}
		controller.Stop(10 * time.Second)
	})
	return p, controller
}

// forEach runs a step for all tenants in parallel.
func forEach(t *testing.T, tenants []*tenant, step func(context.Context, *tenant) error) {
	t.Helper()
	group, ctx := errgroup.WithContext(t.Context())
	for _, one := range tenants {
		group.Go(func() error {
			if err := step(ctx, one); err != nil {
				return fmt.Errorf("%s: %w", one.name, err)
			}
			return nil
		})
	}
	require.NoError(t, group.Wait())
}

// deleteManifest makes a tenant's snapshot look like one from a driver that writes no manifests, such as Cozystack's built-in driver.
func deleteManifest(t *testing.T, bucket *s3.Server, of *tenant) {
	t.Helper()
	keys, err := bucket.List(t.Context(), "")
	require.NoError(t, err)
	require.Contains(t, keys, of.key+backupstrategy.ManifestSuffix)
	require.NoError(t, bucket.Delete(t.Context(), of.key+backupstrategy.ManifestSuffix))
}

// importBackups runs the import subcommand as documented.
func importBackups(t *testing.T, p *harness.Platform, flags ...string) string {
	t.Helper()
	cmd := exec.CommandContext(t.Context(), p.Binary,
		append([]string{"import", "--class=etcd-s3", "--kubeconfig=" + p.Kubeconfig}, flags...)...)
	cmd.Env = process.Environ("AWS_ACCESS_KEY_ID="+p.S3.AccessKey, "AWS_SECRET_ACCESS_KEY="+p.S3.SecretKey)
	out, err := cmd.Output()
	require.NoError(t, err, "%s", out)
	return string(out)
}
