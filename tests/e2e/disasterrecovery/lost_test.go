// Package lost has the worst day: the Kubernetes cluster is gone with every object in it, and a bucket with its keys is all that is left. What docs/worst-day.md tells an administrator
// to do is done here, with the shipped binary.
package lost

import (
	"context"
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"testing"
	"time"

	"filippo.io/age"
	"github.com/stretchr/testify/require"
	"golang.org/x/sync/errgroup"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy"
	"github.com/cozy-etcd/cozy-etcd/backupstrategy/sealing"
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	strategyv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/strategy/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/tests/env"
	"github.com/cozy-etcd/cozy-etcd/tests/env/kube"
	"github.com/cozy-etcd/cozy-etcd/tests/env/s3"
	"github.com/cozy-etcd/cozy-etcd/tests/harness"
)

// patience is for one step of one tenant, with the others beside it.
const patience = 3 * time.Minute

// secretOfKeys is what the example's strategy calls the Secret with the S3 keys.
const secretOfKeys = "etcd-backup-credentials"

func TestTenantsComeBackFromTheBucketAlone(t *testing.T) {
	bucket := startBucket(t)
	former := startPlatform(t, "former", bucket)
	identity := holdKey(t, former)
	tenants := []*tenant{
		{name: "tenant-a", schema: "1f0c_kube"}, // as newer Kamaji calls it, after the UID
		{name: "tenant-b", schema: "2e9d_kube"},
		{name: "tenant-c", schema: "tenant-c_kube"}, // as older Kamaji does, after namespace and name
	}
	each(t, tenants, func(ctx context.Context, one *tenant) error { return one.live(ctx, former) })
	each(t, tenants, func(ctx context.Context, one *tenant) error { return one.backUp(ctx, former) })
	former.Stop()
	withoutManifest(t, bucket, tenants[2])

	now := startPlatform(t, "new", bucket)
	each(t, tenants, func(ctx context.Context, one *tenant) error { return one.install(ctx, now) })
	for _, one := range tenants {
		require.NoError(t, now.Client.Delete(t.Context(), &corev1.Secret{ObjectMeta: named(one.name, secretOfKeys)}))
	}
	t.Log("\n" + importBackups(t, now, "--dry-run"))
	var found struct {
		Items []struct {
			Namespace, Backup, Outcome string
			ControlPlanes              []backupstrategy.ManifestControlPlane
		}
	}
	require.NoError(t, json.Unmarshal([]byte(importBackups(t, now, "--write-keys", "--json", "--identity="+identity)), &found))
	require.Len(t, found.Items, len(tenants))
	for i, one := range tenants {
		item := found.Items[i]
		require.Equal(t, one.name+" Imported", item.Namespace+" "+item.Outcome)
		one.backup = item.Backup
		if i < 2 { // without a manifest, the keys in etcd tell it
			require.Len(t, item.ControlPlanes, 1)
			one.schema = item.ControlPlanes[0].DataStoreSchema
		}
	}
	each(t, tenants, func(ctx context.Context, one *tenant) error { return one.comeBack(ctx, now) })
	require.NoError(t, tenants[0].known, "tokens and kubeconfigs from before go on")
	require.NoError(t, tenants[1].known)
	require.Error(t, tenants[2].known, "nobody has kept its keys")
	table := importBackups(t, now)
	require.Contains(t, table, " 0 imported", "to import again changes nothing")
	require.Contains(t, table, "1f0c_kube", "and what a control plane needs is still known")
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
	require.NoError(t, one.on(p).AwaitProof(ctx, "back", backupsv1alpha1.ProofStored, patience))
	require.Equal(t, []string{"last"}, newest())
	_, err := one.on(p).Backup(ctx, "after")
	require.NoError(t, err)
	_, err = one.on(p).AwaitBackup(ctx, "after", patience)
	require.NoError(t, err)
	require.NoError(t, one.on(p).AwaitProof(ctx, "after", backupsv1alpha1.ProofStored, patience))
	require.Equal(t, []string{"after"}, newest())
}

// holdKey makes the key that an administrator keeps for himself, and names its public half in the strategy.
func holdKey(t *testing.T, p *harness.Platform) (file string) {
	t.Helper()
	pair, err := age.GenerateX25519Identity()
	require.NoError(t, err)
	file = filepath.Join(t.TempDir(), "key.txt")
	require.NoError(t, os.WriteFile(file, []byte(pair.String()+"\n"), 0o600))
	patch := fmt.Sprintf(`{"metadata":{"annotations":{%q:%q}}}`, sealing.AnnotationRecipients, pair.Recipient())
	strategy := &strategyv1alpha1.Etcd{ObjectMeta: metav1.ObjectMeta{Name: "etcd-s3"}}
	require.NoError(t, p.Client.Patch(t.Context(), strategy, client.RawPatch(types.MergePatchType, []byte(patch))))
	return file
}

func startBucket(t *testing.T) *s3.Server {
	t.Helper()
	root, err := env.Root()
	require.NoError(t, err)
	binary, err := kube.Binary(filepath.Join(root, "bin"), "versitygw")
	require.NoError(t, err)
	bucket, err := s3.Start(t.Context(), s3.Options{Dir: t.TempDir(), Binary: binary})
	require.NoError(t, err)
	t.Cleanup(bucket.Stop)
	return bucket
}

// startPlatform makes a Kubernetes cluster with class, strategy and controller. The bucket is not a part of it.
func startPlatform(t *testing.T, name string, bucket *s3.Server) *harness.Platform {
	t.Helper()
	e, err := env.Start(t.Context(), env.Options{Name: name, Dir: t.TempDir(), NoS3: true})
	require.NoError(t, err)
	t.Cleanup(e.Stop)
	e.S3 = bucket
	p, err := harness.Prepare(t.Context(), e)
	require.NoError(t, err)
	t.Setenv("COZY_ETCD_CONTROLLER", p.Binary) // the next cluster takes the same
	require.NoError(t, p.InstallBackupClass(t.Context()))
	controller, err := p.StartController(t.Context())
	require.NoError(t, err)
	t.Cleanup(func() {
		if t.Failed() {
			t.Logf("the log of the controller of cluster %q ends with:\n%s", name, controller.LogTail(8192))
		}
		controller.Stop(10 * time.Second)
	})
	return p
}

// each does a step for all tenants side by side.
func each(t *testing.T, tenants []*tenant, step func(context.Context, *tenant) error) {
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

// withoutManifest leaves a tenant's snapshot as somebody stores it who writes no manifests, such as Cozystack's own driver.
func withoutManifest(t *testing.T, bucket *s3.Server, of *tenant) {
	t.Helper()
	keys, err := bucket.List(t.Context(), "")
	require.NoError(t, err)
	require.Contains(t, keys, of.key+backupstrategy.ManifestSuffix)
	require.NoError(t, bucket.Delete(t.Context(), of.key+backupstrategy.ManifestSuffix))
}

// importBackups runs the subcommand as the page says.
func importBackups(t *testing.T, p *harness.Platform, flags ...string) string {
	t.Helper()
	cmd := exec.CommandContext(t.Context(), p.Binary, append([]string{"import", "--class=etcd-s3", "--kubeconfig=" + p.Kubeconfig}, flags...)...)
	cmd.Env = []string{"AWS_ACCESS_KEY_ID=" + p.S3.AccessKey, "AWS_SECRET_ACCESS_KEY=" + p.S3.SecretKey}
	out, err := cmd.Output()
	require.NoError(t, err, "%s", out)
	return string(out)
}
