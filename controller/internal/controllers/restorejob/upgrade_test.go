package restorejob

import (
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/yaml"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	strategyv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/strategy/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/location"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/checkpoint"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/checkpoint/checkpointtest"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/report"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/deps"
)

var (
	dates = regexp.MustCompile(`\d{4}-\d\d-\d\dT\d\d:\d\d:\d\d`)
	uids  = regexp.MustCompile(`([0-9a-f]{8}(-[0-9a-f]{4}){3}-)[0-9a-f]{12}`)
)

// takeOverFrom loads the objects and staged snapshots that the controller of a release left at a point.
func takeOverFrom(t *testing.T, release, point string) *fixture {
	t.Helper()
	f := newFixtureIn(t, "restore-"+point)
	raw, err := os.ReadFile(filepath.Join("testdata", release, point+".yaml"))
	require.NoError(t, err)
	// The garbage collector remembers deleted UIDs, so each run uses new ones. Names and cluster IDs derive from their first half.
	raw = uids.ReplaceAll(shiftDates(t, raw), fmt.Appendf(nil, "${1}%012x", testEnv.names.Add(1)))
	var objects map[string]json.RawMessage
	require.NoError(t, yaml.Unmarshal(raw, &objects))
	for key, object := range objects {
		f.requireRoundTrip(key, object)
	}
	require.NoError(t, testEnv.cluster.Plant(t.Context(), objects))
	for _, cp := range f.checkpoints() {
		if cp.Safety.Ready() {
			f.uploaded.Store(cp.Safety.Source.Key, true)
		}
		for _, p := range cp.StagedSnapshots() {
			if p.Stored() {
				f.revisions.Store(p.Key, p.Revision)
				f.stored.Store(p.Key, true)
			}
		}
	}
	return f
}

// shiftDates moves all dates so that the first was a minute ago, since a restore has a deadline.
func shiftDates(t *testing.T, objects []byte) []byte {
	t.Helper()
	const layout = "2006-01-02T15:04:05"
	first, err := time.Parse(layout, string(dates.Find(objects)))
	require.NoError(t, err)
	age := time.Since(first) - time.Minute
	return dates.ReplaceAllFunc(objects, func(date []byte) []byte {
		at, err := time.Parse(layout, string(date))
		require.NoError(t, err)
		return []byte(at.Add(age).Format(layout))
	})
}

// requireRoundTrip asserts that the current types decode and encode an object without loss.
func (f *fixture) requireRoundTrip(key string, object []byte) {
	f.t.Helper()
	same := func(raw []byte, as any) {
		require.NoError(f.t, json.Unmarshal(raw, as), key)
		again, err := json.Marshal(as)
		require.NoError(f.t, err)
		require.JSONEq(f.t, string(raw), string(again), key)
	}
	switch cm := (&corev1.ConfigMap{}); {
	case strings.Contains(key, "/restorejobs/"):
		same(object, &backupsv1alpha1.RestoreJob{})
	case strings.Contains(key, "/backups/"):
		same(object, &backupsv1alpha1.Backup{})
	case strings.HasPrefix(key, "configmaps/"):
		require.NoError(f.t, json.Unmarshal(object, cm))
		if document, ok := cm.Data["record.json"]; ok {
			same(checkpointtest.WithoutRetiredFields(f.t, []byte(document)), &checkpoint.Checkpoint{})
		} else {
			same([]byte(cm.Data[report.KeyJSON]), &report.Report{})
		}
	}
}

// deleteNamespace lets the test run again with the same objects. It also checks that none of our finalizers blocks the namespace.
func (f *fixture) deleteNamespace() {
	f.t.Helper()
	require.Equal(f.t, []string{"tests/helm"}, f.helmRelease().GetFinalizers())
	f.patchRelease(`{"metadata":{"finalizers":null}}`)
	ns := &corev1.Namespace{Name: f.ns}
	require.NoError(f.t, f.admin.Delete(f.t.Context(), ns))
	f.await(func() bool { return apierrors.IsNotFound(f.admin.Get(f.t.Context(), client.ObjectKey{Name: f.ns}, ns)) })
}

func TestRestoreEndedByTheReleasedController(t *testing.T) {
	t.Parallel()
	t.Run("succeeded", func(t *testing.T) {
		t.Parallel()
		f := takeOverFrom(t, "d325007", "succeeded")
		before := f.job("again")
		require.Equal(t, before, f.finish("again"))
		require.Empty(t, f.writes)

		// Its safety Backup can be restored like a new one.
		strategy := newStrategy("s3")
		strategy.Spec.Template.Destination.S3 = &strategyv1alpha1.EtcdS3{
			Endpoint: "http://s3:9000", Bucket: "backups", Key: "p/", Region: "r", ForcePathStyle: true,
			CredentialsSecretRef: strategyv1alpha1.SecretRef{Name: "creds"},
		}
		class := newClass("s3")
		require.NoError(t, f.admin.Create(t.Context(), strategy))
		require.NoError(t, f.admin.Create(t.Context(), class))
		f.sources = location.Resolver{Client: f.admin, Reader: deps.Uncached{Reader: f.admin}}
		back := newJob("back")
		back.Spec.BackupRef.Name = "again"
		f.create(back)
		job := f.finish("back")
		require.Equal(t, phaseSucceeded, job.Status.Phase, job.Status.Message)
		require.True(t, f.startsFromSafety())
		require.NoError(t, f.admin.Delete(t.Context(), strategy))
		require.NoError(t, f.admin.Delete(t.Context(), class))
		f.deleteNamespace()
	})
	// Its checkpoint has the only copy of the cluster's spec, as its message says.
	t.Run("failed", func(t *testing.T) {
		t.Parallel()
		f := takeOverFrom(t, "d325007", "failed")
		lease, err := f.reconciler().Locks.Get(t.Context(), f.ns, "etcd")
		require.NoError(t, err)
		require.EqualValues(t, 1001000, lease.HighWater)
		require.Equal(t, "again", lease.Fence.Job)
		_, err = f.reconcileOnce("again")
		require.NoError(t, err)
		require.Empty(t, f.writes)
		require.NoError(t, f.admin.Delete(t.Context(), f.cluster()))
		f.await(func() bool { return f.cluster() == nil })
		f.create(newJob("then"))
		job := f.finish("then")
		require.Equal(t, phaseSucceeded, job.Status.Phase, job.Status.Message)
		require.Contains(t, messageOf(job, "Captured"), "of the spec from "+checkpoint.FromCheckpoint)
		require.Empty(t, f.checkpoints())
		require.Empty(t, f.stagedKeys())
		require.Nil(t, f.suspended())
		f.deleteNamespace()
	})
}
