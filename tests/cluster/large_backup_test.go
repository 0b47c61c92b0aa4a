package cluster

import (
	"context"
	"crypto/sha256"
	"encoding/binary"
	"fmt"
	"io"
	"maps"
	"math/rand/v2"
	"os"
	"path/filepath"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"go.etcd.io/bbolt"
	clientv3 "go.etcd.io/etcd/client/v3"
	"google.golang.org/protobuf/encoding/protowire"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy"
	objects "github.com/cozy-etcd/cozy-etcd/backupstrategy/store"
	"github.com/cozy-etcd/cozy-etcd/backupstrategy/store/s3"
	"github.com/cozy-etcd/cozy-etcd/backupstrategy/verificationpolicy"
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	etcdv1alpha2 "github.com/cozy-etcd/cozy-etcd/controller/api/etcdoperator/v1alpha2"
	strategyv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/strategy/v1alpha1"
)

const (
	// generatedBackup names the Backup of a generated snapshot, whose keys are all below dataPrefix.
	generatedBackup = "generated"
	dataPrefix      = "/data/"
)

var application = corev1.TypedLocalObjectReference{
	APIGroup: new(backupsv1alpha1.DefaultApplicationGroup), Kind: backupsv1alpha1.EtcdApplicationKind, Name: release,
}

// content is what a generated snapshot holds: keys with random values.
type content struct{ keys, valueBytes int }

// mebibytes returns the content of a snapshot that is about 3% larger than that.
func mebibytes(n int) content { return content{4 * n, 255 << 10} }

// classEntry returns the entry of BACKUP_CLASS for etcds.
func (c *cluster) classEntry(t *testing.T) backupsv1alpha1.BackupClassStrategy {
	t.Helper()
	if setting("CREDENTIALS", "") == "" {
		t.Skip("needs CREDENTIALS")
	}
	class := &backupsv1alpha1.BackupClass{}
	require.NoError(t, c.Get(t.Context(), client.ObjectKey{Name: setting("BACKUP_CLASS", "etcd-s3")}, class))
	entry, err := backupstrategy.Resolve(class, application)
	require.NoError(t, err)
	require.NotEmpty(t, entry.Parameters["endpoint"], "BACKUP_CLASS must have the parameter endpoint")
	return entry
}

// newClass copies BACKUP_CLASS with another level of verification and, unless it is empty, another endpoint.
func (c *cluster) newClass(t *testing.T, level, endpoint string) *backupsv1alpha1.BackupClass {
	t.Helper()
	entry := c.classEntry(t)
	entry.Parameters[verificationpolicy.ParameterLevel] = level
	if endpoint != "" {
		entry.Parameters["endpoint"] = endpoint
	}
	return c.createClass(t, entry)
}

// createClass creates a BackupClass that lasts until the test ends.
func (c *cluster) createClass(t *testing.T, entry backupsv1alpha1.BackupClassStrategy) *backupsv1alpha1.BackupClass {
	t.Helper()
	class := &backupsv1alpha1.BackupClass{
		GenerateName: "etcd-test-", Labels: map[string]string{suiteLabel: "true"},
	}
	class.Spec.Strategies = []backupsv1alpha1.BackupClassStrategy{entry}
	require.NoError(t, c.Create(t.Context(), class))
	t.Cleanup(func() { require.NoError(t, c.Delete(context.Background(), class)) })
	return class
}

// installWithBackups installs etcds of one member at once, and gives each a Backup of the same generated snapshot. The etcds
// themselves hold only the entries that checkData reads.
func (c *cluster) installWithBackups(
	t *testing.T, count int, class *backupsv1alpha1.BackupClass, data content, values map[string]any,
) []*tenant {
	t.Helper()
	all := map[string]any{
		"replicas": 1, "size": "2Gi", "dataStore": map[string]any{"enabled": false},
		"resources":    map[string]any{"memory": "2Gi"}, // a volume may be a tmpfs
		"certificates": map[string]any{"privateKey": map[string]any{"algorithm": "ECDSA", "size": 256}},
	}
	maps.Copy(all, values)
	tenants := make([]*tenant, count)
	for i := range tenants {
		tenants[i] = c.newTenant(t)
	}
	forEach(tenants, func(tn *tenant) { tn.installEtcd(all) })
	t.Cleanup(func() { forEach(tenants, (*tenant).remove) }) // sooner than their own cleanups, which run in turn

	prefixed{tenants[0]}.put("changed", "before")
	file, artifact := tenants[0].generateSnapshot(data)
	defer func() {
		_ = file.Close()
		_ = os.Remove(file.Name())
	}()
	t.Logf("the snapshot has %d keys and %.1f MiB", data.keys+1, float64(artifact.SizeBytes)/(1<<20))
	forEach(tenants, func(tn *tenant) {
		tn.uploadBackup(class, file, artifact)
		tn.changeData()
	})
	return tenants
}

// forEach calls a function for all tenants at once.
func forEach(tenants []*tenant, call func(*tenant)) {
	t := tenants[0].t
	failedBefore := t.Failed()
	var calls sync.WaitGroup
	for _, tn := range tenants {
		calls.Go(func() { call(tn) })
	}
	calls.Wait()
	if t.Failed() && !failedBefore {
		t.FailNow()
	}
}

// prefixed is a store that keeps its entries below dataPrefix.
type prefixed struct{ *tenant }

func (p prefixed) put(name, value string) { p.tenant.put(dataPrefix+name, value) }
func (p prefixed) get(name string) string { return p.tenant.get(dataPrefix + name) }

func (tn *tenant) changeData() {
	prefixed{tn}.put("changed", "after")
	prefixed{tn}.put("added", "after")
}

// checkGenerated checks that etcd has the data of the generated Backup.
func (tn *tenant) checkGenerated(data content) {
	tn.t.Helper()
	tn.checkData(prefixed{tn}, true)
	var count int64
	tn.etcd("a count", func(ctx context.Context, c *clientv3.Client) error {
		got, err := c.Get(ctx, dataPrefix+"random/", clientv3.WithPrefix(), clientv3.WithCountOnly())
		if err == nil {
			count = got.Count
		}
		return err
	})
	require.EqualValues(tn.t, data.keys, count)
}

// generateSnapshot adds keys to a snapshot of the tenant's etcd. It writes them through bbolt, because a client would be too slow.
func (tn *tenant) generateSnapshot(data content) (*os.File, backupsv1alpha1.BackupArtifact) {
	t := tn.t
	var seed []byte
	tn.etcd("a snapshot", func(ctx context.Context, c *clientv3.Client) error {
		stream, err := c.Snapshot(ctx)
		if err != nil {
			return err
		}
		defer func() { _ = stream.Close() }()
		seed, err = io.ReadAll(stream)
		return err
	})
	name := filepath.Join(t.TempDir(), "snapshot.db")
	require.NoError(t, os.WriteFile(name, seed[:len(seed)-sha256.Size], 0o600))
	db, err := bbolt.Open(name, 0o600, &bbolt.Options{NoSync: true, NoGrowSync: true, NoFreelistSync: true})
	require.NoError(t, err)
	noise := rand.NewChaCha8([32]byte{})
	value := make([]byte, data.valueBytes)
	for next := 0; next < data.keys; {
		require.NoError(t, db.Update(func(tx *bbolt.Tx) error {
			keys := tx.Bucket([]byte("key"))
			keys.FillPercent = 0.9 // as in etcd
			for end := min(data.keys, next+(8<<20)/data.valueBytes); next < end; next++ {
				_, _ = noise.Read(value)
				if err := keys.Put(entry(fmt.Sprintf("%srandom/%d", dataPrefix, next), uint64(1000+next), value)); err != nil {
					return err
				}
			}
			return nil
		}))
	}
	var size int64
	require.NoError(t, db.View(func(tx *bbolt.Tx) error { size = tx.Size(); return nil }))
	require.NoError(t, db.Close())

	// A snapshot is the pages, followed by their sha256.
	require.NoError(t, os.Truncate(name, size))
	file, err := os.OpenFile(name, os.O_RDWR, 0)
	require.NoError(t, err)
	sum := sha256.New()
	_, err = io.Copy(sum, file)
	require.NoError(t, err)
	_, err = io.MultiWriter(file, sum).Write(sum.Sum(nil))
	require.NoError(t, err)
	return file, backupsv1alpha1.BackupArtifact{SizeBytes: size + sha256.Size, Checksum: fmt.Sprintf("sha256:%x", sum.Sum(nil))}
}

// entry returns the key and value with which etcd's database records the creation of a key.
func entry(key string, revision uint64, value []byte) (k, v []byte) {
	k = append(binary.BigEndian.AppendUint64(nil, revision), '_', 0, 0, 0, 0, 0, 0, 0, 0)
	v = protowire.AppendString(protowire.AppendTag(nil, 1, protowire.BytesType), key)
	for i, number := range []uint64{revision, revision, 1} { // creation, modification and version
		v = protowire.AppendVarint(protowire.AppendTag(v, protowire.Number(2+i), protowire.VarintType), number)
	}
	return k, protowire.AppendBytes(protowire.AppendTag(v, 5, protowire.BytesType), value)
}

// uploadBackup stores a snapshot where a BackupJob of the class would, and creates its Backup. It bypasses the class's endpoint.
func (tn *tenant) uploadBackup(class *backupsv1alpha1.BackupClass, file *os.File, artifact backupsv1alpha1.BackupArtifact) {
	t := tn.t
	entry := class.Spec.Strategies[0]
	strategy := &strategyv1alpha1.Etcd{}
	etcd := &etcdv1alpha2.EtcdCluster{}
	require.NoError(t, tn.Get(t.Context(), client.ObjectKey{Name: entry.StrategyRef.Name}, strategy))
	require.NoError(t, tn.Get(t.Context(), tn.key(release), etcd))
	to, err := backupstrategy.Render(strategy.Spec.Template, backupstrategy.Application(application, tn.namespace, nil), entry.Parameters)
	require.NoError(t, err)
	bucket := openStore(s3.Config{
		Endpoint: tn.classEntry(t).Parameters["endpoint"], Bucket: to.Bucket, Region: to.Region, ForcePathStyle: to.ForcePathStyle,
	}, tn.credentials())
	require.NoError(t, bucket.Put(t.Context(), to.ObjectKey(generatedBackup), objects.Content{Body: file, Size: artifact.SizeBytes}))
	artifact.URI = to.URI(generatedBackup)
	backup, err := backupstrategy.NewBackup(backupstrategy.BackupRequest{
		Name: generatedBackup, Namespace: tn.namespace, ApplicationRef: application, Class: class.Name, Strategy: strategy.Name,
		Parameters: entry.Parameters, Destination: to, Snapshot: generatedBackup, Artifact: artifact, TakenAt: metav1.NewTime(time.Now()),
		Facts: backupstrategy.Facts{Version: etcd.Spec.Version, ClusterUID: string(etcd.UID)},
	})
	require.NoError(t, err)
	require.NoError(t, tn.Create(t.Context(), backup))
	eventually(t, "the Backup's verification", func(ctx context.Context) error {
		if err := tn.Get(ctx, tn.key(generatedBackup), backup); err != nil {
			return err
		}
		return unless(backup.Labels[backupsv1alpha1.LabelVerification] == entry.Parameters[verificationpolicy.ParameterLevel], "%v", backup.Status.Conditions)
	})
}
