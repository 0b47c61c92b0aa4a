package verification

import (
	"context"
	"path/filepath"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/meta"
	"k8s.io/client-go/tools/events"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy"
	"github.com/cozy-etcd/cozy-etcd/backupstrategy/artifact"
	"github.com/cozy-etcd/cozy-etcd/backupstrategy/artifact/scratch"
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/location"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/verifier"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/worker"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/deps"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/text"
	"github.com/cozy-etcd/cozy-etcd/tests/env/s3"
	"github.com/cozy-etcd/cozy-etcd/tests/env/snapshots"
)

type fixedSource location.Source

func (p fixedSource) Source(context.Context, *backupsv1alpha1.Backup) (location.Source, error) {
	return location.Source(p), nil
}

// Uses a real etcd and a real object store.
func TestSnapshotBecomesRestorableAndLaterDamageIsFound(t *testing.T) {
	ctx := t.Context()
	server, err := s3.Start(ctx, s3.Options{Dir: t.TempDir(), Binary: snapshots.Tool(t, "versitygw")})
	require.NoError(t, err)
	t.Cleanup(server.Stop)
	w := newFixture(t)
	keys := &corev1.Secret{
		Namespace: w.namespace, Name: "keys",
		StringData: map[string]string{"AWS_ACCESS_KEY_ID": server.AccessKey, "AWS_SECRET_ACCESS_KEY": server.SecretKey},
	}
	require.NoError(t, w.r.Create(ctx, keys))
	content := snapshots.ReadFile(t, snapshots.Take(t, snapshots.V36, snapshots.Plain))
	const key = "a/etcd/s.db"
	require.NoError(t, server.Put(ctx, key, content, nil))
	folder, err := scratch.New(t.TempDir(), 0, 1)
	require.NoError(t, err)
	tools := artifact.Tools{Dir: filepath.Dir(snapshots.Tool(t, "etcdutl-"+snapshots.V36))}
	objects := &verifier.Verifier{
		Reader: w.r.Uncached,
		Workers: worker.NewQueue(worker.Options{
			Local: worker.Environment{Scratch: folder, Tools: tools},
		}),
	}
	r := &Reconciler{
		Client:   w.r.Client,
		Uncached: w.r.Uncached,
		Cached:   deps.Cached{Reader: w.r.Uncached},
		Events:   events.NewFakeRecorder(10),
		Now:      func() time.Time { return w.now },
		Objects:  objects, Verifier: objects,
		Sources: fixedSource{S3Object: backupstrategy.S3Object{
			Endpoint: server.Endpoint, Bucket: server.Bucket, Key: key, Region: server.Region, ForcePathStyle: true, CredentialsSecretName: "keys",
			SizeBytes: int64(len(content)),
		}},
	}
	w.r = r
	b := w.backup("b", nil)
	_, err = w.reconcile(b)
	require.NoError(t, err)
	require.Equal(t, backupsv1alpha1.VerificationStored, b.Labels[backupsv1alpha1.LabelVerification], "%+v", b.Status.Conditions)
	manifest, err := server.Get(ctx, key+backupstrategy.ManifestSuffix)
	require.NoError(t, err)
	m, err := backupstrategy.ParseManifest(manifest)
	require.NoError(t, err)
	require.Equal(t, "b", m.Name)
	imported := w.backup("imported", nil)
	_, err = w.reconcile(imported)
	require.NoError(t, err)
	require.Equal(t, backupsv1alpha1.VerificationStored, imported.Labels[backupsv1alpha1.LabelVerification])
	again, err := server.Get(ctx, key+backupstrategy.ManifestSuffix)
	require.NoError(t, err)
	require.Equal(t, string(manifest), string(again), "the first manifest is never overwritten")
	require.NoError(t, w.r.Uncached.Reader.(client.Client).Delete(ctx, imported))

	w.dequeue(b)
	w.requireState(b, "Restorable", "Ready", map[string]string{
		"Ready": good, "Stored": good, "Verified": "True Succeeded", "Restorable": "True Succeeded",
	})
	t.Log(meta.FindStatusCondition(b.Status.Conditions, "Verified").Message, "\n",
		meta.FindStatusCondition(b.Status.Conditions, "Restorable").Message)
	require.Equal(t, text.Time(w.now.Add(24*time.Hour)), b.Annotations[backupsv1alpha1.AnnotationNextVerification])

	content[len(content)/2] ^= 1
	require.NoError(t, server.Put(ctx, key, content, nil))
	w.now = w.now.Add(25 * time.Hour)
	w.dequeue(b)
	bad := "False ArtifactHashMismatch"
	w.requireState(b, "Failed", "Failed", map[string]string{
		"Ready": bad, "Stalled": "True ArtifactHashMismatch", "Stored": good, "Verified": bad, "Restorable": bad,
	})
}
