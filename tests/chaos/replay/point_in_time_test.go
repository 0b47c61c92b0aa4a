package replay

import (
	"context"
	"errors"
	"path"
	"strconv"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	corev1 "k8s.io/api/core/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy/changelog"
	"github.com/cozy-etcd/cozy-etcd/backupstrategy/changelog/changelogtest"
	"github.com/cozy-etcd/cozy-etcd/backupstrategy/store/s3"
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/tests/harness"
)

// growingLog is a restore of the latest state, from a change log that the test writes in place of the writer. The log grows once the
// restore has written its report, as it would by the restore's own writes.
type growingLog struct {
	// plain is the scenario without a target, whose preparation and end apply.
	plain   scenario
	options map[string]any

	log  *changelogtest.Log
	keys *corev1.ConfigMap
}

func latest(name string, plain scenario, options map[string]any) scenario {
	options["recoveryTime"] = "latest"
	g := &growingLog{plain: plain, options: options}
	return scenario{name: name, prepare: g.prepare, create: g.create, await: g.await}
}

func (g *growingLog) prepare(ctx context.Context, s *session) {
	if g.plain.prepare != nil {
		g.plain.prepare(ctx, s)
	}
	b := &backupsv1alpha1.Backup{}
	require.NoError(s.t, s.tenant.Client.Get(ctx, client.ObjectKey{Namespace: s.tenant.Namespace, Name: "b"}, b))
	revision, err := strconv.ParseInt(b.Spec.DriverMetadata[backupsv1alpha1.MetadataRevision], 10, 64)
	require.NoError(s.t, err)
	key, _ := s.tenant.S3.Key(b.Status.Artifact.URI)
	bucket := s3.New(s3.Config{
		Endpoint: s.tenant.S3.Endpoint, Bucket: s.tenant.S3.Bucket, Region: s.tenant.S3.Region, ForcePathStyle: true,
		AccessKeyID: s.tenant.S3.AccessKey, SecretAccessKey: s.tenant.S3.SecretKey,
	})
	id := changelog.Identity{Namespace: s.tenant.Namespace, Application: harness.ReleaseName, Lineage: "l", ClusterID: "c1"}
	g.log = changelogtest.New(s.t, changelog.Beside(bucket, key), id, revision, b.Spec.TakenAt.Time)
	g.log.Base(path.Base(key), b.Status.Artifact.Checksum, revision, b.Spec.TakenAt.Time)
	g.append("/registry/logged")
	var created atomic.Int64
	s.api.Around(func(string) {}, func(write string) {
		if write == "POST configmaps" && created.Add(1) == 2 { // the checkpoint, then the report
			g.append("/registry/too-late")
		}
	})
	g.keys = &corev1.ConfigMap{
		Namespace: harness.SystemNamespace, Name: "cozy-etcd-change-log-keys",
		Data: map[string]string{"keys.pem": string(g.log.Keys.PEM())},
	}
	require.NoError(s.t, s.tenant.Client.Create(ctx, g.keys))
}

func (g *growingLog) append(key string) {
	next := g.log.Head.Revision + 1
	now := time.Now()
	g.log.Add(changelog.Revision{Number: next, Received: now, Events: []changelog.Event{changelogtest.Put(key, "x", next, 1)}})
	g.log.Flush(next, now)
}

func (g *growingLog) create(ctx context.Context, s *session) error {
	_, err := s.tenant.Restore(ctx, "r", "b", g.options)
	return err
}

// await also removes the log, whose names differ between runs, and the keys, which other scenarios would see.
func (g *growingLog) await(ctx context.Context, s *session) error {
	err := errors.Join(g.plain.await(ctx, s), s.tenant.Client.Delete(ctx, g.keys))
	if g.log.Head.Revision != g.log.Head.Start+2 {
		err = errors.Join(err, errors.New("the log did not grow during the restore"))
	}
	for entry, listErr := range g.log.Dir.List(ctx, "") {
		if listErr != nil {
			return errors.Join(err, listErr)
		}
		err = errors.Join(err, g.log.Dir.Delete(ctx, entry.Name))
	}
	return err
}

// Whenever the controller dies, the restore ends with the state that its report describes.
func TestLatestDisturbedAtEachWrite(t *testing.T) {
	d := latest("latest", restore, map[string]any{"prefix": "/registry", "safetySnapshot": false})
	end := acquire(t).replay(t, d, 1)
	require.Subset(t, end.keys, harness.Keys{"/registry/00000": "good-00000", "/registry/logged": "x", "/later/00000": "bad-00000"})
	require.NotContains(t, end.keys, "/registry/too-late")
}

func TestLatestReplaceDisturbedAtEachWrite(t *testing.T) {
	d := latest("latest-replace", restore, map[string]any{"method": "Replace"})
	end := acquire(t).replay(t, d, 1)
	require.Subset(t, end.keys, harness.Keys{"/registry/00000": "good-00000", "/registry/logged": "x"})
	require.NotContains(t, end.keys, "/registry/too-late")
	require.NotContains(t, end.keys, "/later/00000")
}

// The log is not applied to the safety snapshot.
func TestLatestRollbackDisturbedAtEachWrite(t *testing.T) {
	d := latest("latest-rollback", rollback, map[string]any{"method": "Replace"})
	end := acquire(t).replay(t, d, 1)
	require.Subset(t, end.keys, harness.Keys{"/registry/00000": "bad-00000", "/later/00000": "bad-00000"})
	require.NotContains(t, end.keys, "/registry/logged")
}
