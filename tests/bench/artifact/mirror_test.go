package artifact

import (
	"cmp"
	"context"
	"crypto/rand"
	"encoding/json"
	"fmt"
	"io"
	mathrand "math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"go.etcd.io/bbolt"
	clientv3 "go.etcd.io/etcd/client/v3"

	product "github.com/cozy-etcd/cozy-etcd/backupstrategy/artifact"
	"github.com/cozy-etcd/cozy-etcd/backupstrategy/mirror"
	"github.com/cozy-etcd/cozy-etcd/backupstrategy/sealing/sealingtest"
	"github.com/cozy-etcd/cozy-etcd/backupstrategy/store"
	"github.com/cozy-etcd/cozy-etcd/backupstrategy/store/s3"
	"github.com/cozy-etcd/cozy-etcd/tests/bench/memory"
	"github.com/cozy-etcd/cozy-etcd/tests/env/kube"
	envs3 "github.com/cozy-etcd/cozy-etcd/tests/env/s3"
	"github.com/cozy-etcd/cozy-etcd/tests/env/snapshots"
)

// copyVariable makes the test binary write one copy and exit, so that the memory of the copy is measured alone.
const copyVariable = "COZY_ETCD_BENCH_COPY"

type copyJob struct {
	Store     s3.Config
	Name      mirror.Name
	Path      string
	SizeBytes int64
	Checksum  string
	Recipient string
}

func TestMain(m *testing.M) {
	if os.Getenv(copyVariable) == "" {
		os.Exit(m.Run())
	}
	var job copyJob
	err := json.Unmarshal([]byte(os.Getenv(copyVariable)), &job)
	if err == nil {
		_, err = job.run(context.Background())
	}
	if err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
}

func (j copyJob) run(ctx context.Context) (mirror.Stored, error) {
	recipients, err := mirror.Recipients([]string{j.Recipient})
	if err != nil {
		return mirror.Stored{}, err
	}
	f, err := os.Open(j.Path)
	if err != nil {
		return mirror.Stored{}, err
	}
	defer func() { _ = f.Close() }()
	return mirror.Bucket{Store: s3.New(j.Store)}.Write(ctx, mirror.Request{
		Name: j.Name, Snapshot: f, SizeBytes: j.SizeBytes, Checksum: j.Checksum, Recipients: recipients,
	})
}

// BenchmarkMirror compares writing a copy with the programs zstd and age, piped to the same store, as the best of BENCH_SNAPSHOT_ROUNDS
// alternating rounds. BENCH_MIRROR_MIB is the size of the snapshot. BENCH_MIRROR_SNAPSHOT is the snapshot of a control plane to report the
// compression ratio for; the default is that of a new one.
// The goal is at most 1.25 times as long as those programs.
func BenchmarkMirror(b *testing.B) {
	mib, err := strconv.ParseInt(cmp.Or(os.Getenv("BENCH_MIRROR_MIB"), "4096"), 10, 64)
	require.NoError(b, err)
	_, err = exec.LookPath("zstd")
	require.NoError(b, err, "the baseline needs the zstd program")
	ageProgram := filepath.Join(b.TempDir(), "age")
	out, err := exec.CommandContext(b.Context(), "go", "build", "-o", ageProgram, "filippo.io/age/cmd/age").CombinedOutput()
	require.NoError(b, err, "%s", out)
	server, err := envs3.Start(b.Context(), envs3.Options{Dir: b.TempDir(), Binary: filepath.Join(toolsDir(b), "versitygw")})
	require.NoError(b, err)
	defer server.Stop()
	controlPlane, objects := controlPlaneSnapshot(b)

	b.Run("control-plane", func(b *testing.B) {
		job := newCopyJob(b, server, cmp.Or(os.Getenv("BENCH_MIRROR_SNAPSHOT"), controlPlane))
		stored, err := job.run(b.Context())
		require.NoError(b, err)
		b.ReportMetric(0, "ns/op")
		b.ReportMetric(float64(job.SizeBytes)/(1<<20), "snapshot-MiB")
		b.ReportMetric(float64(job.SizeBytes)/float64(stored.Data.SizeBytes), "compression")
	})
	for _, content := range []struct {
		name string
		fill func(*bbolt.DB) error
	}{
		{"objects", func(db *bbolt.DB) error { return fillWithObjects(db, mib<<20, objects) }},
		{"random", func(db *bbolt.DB) error { return fill(db, mib<<20, 0) }},
	} {
		b.Run(fmt.Sprintf("%dMiB/%s", mib, content.name), func(b *testing.B) {
			path, err := makeSnapshot(b.Context(), toolsDir(b), b.TempDir(), content.fill)
			require.NoError(b, err)
			measureCopy(b, newCopyJob(b, server, path), ageProgram)
		})
	}
}

func newCopyJob(b *testing.B, server *envs3.Server, path string) copyJob {
	sums, err := product.HashFile(b.Context(), path) // verification has done this before a copy begins
	require.NoError(b, err)
	key, err := sealingtest.ClassicKey()
	require.NoError(b, err)
	name, err := mirror.NewName(mirror.Origin{
		Namespace: "bench", Application: "etcd", UID: rand.Text(), Checksum: sums.Checksum(), Created: time.Now(),
	})
	require.NoError(b, err)
	return copyJob{
		Name: name, Path: path, SizeBytes: sums.Size, Checksum: sums.Checksum(), Recipient: key.Recipient().String(),
		Store: s3.Config{
			Endpoint: server.Endpoint, Bucket: server.Bucket, ForcePathStyle: true, AccessKeyID: server.AccessKey, SecretAccessKey: server.SecretKey,
		},
	}
}

func measureCopy(b *testing.B, job copyJob, ageProgram string) {
	ctx := b.Context()
	bucket := mirror.Bucket{Store: s3.New(job.Store)}
	var piped, copied stage
	var pipedSize, copiedSize, peakKiB int64
	for range rounds(b) {
		piped.measure(b, func() (err error) { pipedSize, err = pipe(ctx, job, ageProgram, bucket.Store); return err })
		require.NoError(b, bucket.Store.Delete(ctx, "piped"))
		copied.measure(b, func() error {
			kib, err := copyInChild(ctx, job)
			peakKiB = max(peakKiB, kib)
			return err
		})
		stored, err := bucket.Stat(ctx, job.Name)
		require.NoError(b, err)
		copiedSize = stored.Data.SizeBytes
		require.NoError(b, bucket.Remove(ctx, job.Name))
	}
	b.ReportMetric(0, "ns/op")
	b.ReportMetric(piped.best.Seconds(), "pipe-s")
	b.ReportMetric(copied.best.Seconds(), "copy-s")
	b.ReportMetric(copied.best.Seconds()/piped.best.Seconds(), "copy/pipe")
	b.ReportMetric(copied.cpu.Seconds()/piped.cpu.Seconds(), "copy/pipe-cpu")
	b.ReportMetric(float64(peakKiB)/1024, "anon-MiB")
	b.ReportMetric(float64(job.SizeBytes)/float64(copiedSize), "compression")
	b.ReportMetric(float64(job.SizeBytes)/float64(pipedSize), "pipe-compression")
}

// pipe is the baseline. It uploads through the same adapter as a copy does.
func pipe(ctx context.Context, job copyJob, ageProgram string, to store.Uploader) (size int64, err error) {
	cmd := exec.CommandContext(ctx, "bash", "-o", "pipefail", "-c", `zstd -c "$0" | "$1" -r "$2"`, job.Path, ageProgram, job.Recipient)
	cmd.Stderr = os.Stderr
	var body io.Reader
	if body, err = cmd.StdoutPipe(); err == nil {
		err = cmd.Start()
	}
	if err != nil {
		return 0, err
	}
	info, err := to.Upload(ctx, "piped", store.Upload{Body: body})
	if err != nil {
		return 0, err
	}
	return info.Size, cmd.Wait()
}

func copyInChild(ctx context.Context, job copyJob) (peakKiB int64, err error) {
	text, err := json.Marshal(job)
	if err != nil {
		return 0, err
	}
	cmd := exec.CommandContext(ctx, os.Args[0])
	cmd.Env = []string{copyVariable + "=" + string(text)}
	cmd.Stderr = os.Stderr
	if err := cmd.Start(); err != nil {
		return 0, err
	}
	stop := memory.Anonymous(cmd.Process.Pid)
	err = cmd.Wait()
	return stop(), err
}

// controlPlaneSnapshot runs a real API server until it has stored its default objects, and returns its snapshot and their values.
func controlPlaneSnapshot(b *testing.B) (path string, objects [][]byte) {
	etcd := snapshots.Start(b, snapshots.V36, filepath.Join(b.TempDir(), "data"))
	defer etcd.Stop()
	cluster, err := kube.Start(b.Context(), kube.Options{
		Dir: b.TempDir(), Bin: toolsDir(b), Etcd: &kube.Etcd{Endpoints: strings.Join(etcd.Endpoints(), ",")},
	})
	require.NoError(b, err)
	cluster.Stop()
	response, err := etcd.Get(b.Context(), "/registry/", clientv3.WithPrefix())
	require.NoError(b, err)
	for _, kv := range response.Kvs {
		objects = append(objects, kv.Value)
	}
	return snapshots.Of(b, etcd), objects
}

// fillWithObjects repeats the objects until the database has the given size. It makes 16 of every 128 bytes random, in place of the names,
// UIDs and times in which real objects differ.
func fillWithObjects(db *bbolt.DB, size int64, objects [][]byte) (err error) {
	noise := mathrand.NewChaCha8([32]byte{1})
	next := uint64(2)
	for full := false; !full && err == nil; {
		err = db.Update(func(tx *bbolt.Tx) error {
			keys := tx.Bucket([]byte("key"))
			keys.FillPercent = 0.9
			full = tx.Size() >= size
			for i := 0; i < batch && !full; i, next = i+1, next+1 {
				value := append([]byte(nil), objects[noise.Uint64()%uint64(len(objects))]...)
				for at := 0; at+16 <= len(value); at += 128 {
					_, _ = noise.Read(value[at : at+16])
				}
				if err := keys.Put(revision(next), keyValue(distinctKey(next), next, value)); err != nil {
					return err
				}
			}
			return nil
		})
	}
	return err
}
