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
	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/yaml"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	strategyv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/strategy/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/location"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/checkpoint"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/keysync"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/report"
	"github.com/cozy-etcd/cozy-etcd/tests/env/snapshots"
)

var (
	dates = regexp.MustCompile(`\d{4}-\d\d-\d\dT\d\d:\d\d:\d\d`)
	uids  = regexp.MustCompile(`([0-9a-f]{8}(-[0-9a-f]{4}){3}-)[0-9a-f]{12}`)
)

// takeOver loads the objects and staged snapshots that the released controller left when it was stopped at a point.
func takeOver(t *testing.T, point string) *fixture {
	t.Helper()
	return takeOverFrom(t, "d325007", point)
}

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
			same([]byte(document), &checkpoint.Checkpoint{})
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
	ns := &corev1.Namespace{ObjectMeta: metav1.ObjectMeta{Name: f.ns}}
	require.NoError(f.t, f.admin.Delete(f.t.Context(), ns))
	f.await(func() bool { return apierrors.IsNotFound(f.admin.Get(f.t.Context(), client.ObjectKey{Name: f.ns}, ns)) })
}

// The controller is upgraded during a restore. The new version finishes it like one of its own.
func TestRestoreStartedByTheReleasedControllerIsFinished(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		name    string
		phase   backupsv1alpha1.RestoreJobPhase
		prepare func(*fixture)
		points  []string
	}{
		{"succeeds", phaseSucceeded, func(*fixture) {}, []string{"captured", "prepared", "suspended", "deleting", "deleted", "recreated"}},
		{"rolls back", phaseFailed, func(f *fixture) { f.failSeed(false) }, []string{"rolling-back"}},
	} {
		undisturbed := newFixture(t)
		undisturbed.setupSingleMember("again")
		c.prepare(undisturbed)
		require.Equal(t, c.phase, undisturbed.finish("again").Status.Phase)
		// An old checkpoint has no lineage, and lacks the Backup's UID that a history entry needs.
		want := strings.NewReplacer(`"cozy-etcd.io/restored",`, "", `"f:cozy-etcd.io/restored":{},`, "",
			`"cozy-etcd.io/restored-lineage",`, "", `"f:cozy-etcd.io/restored-lineage":{},`, "", `,"f:cozy-etcd.io/restored-lineage":{}`, "",
		).Replace(undisturbed.endState("again"))
		for _, point := range c.points {
			t.Run(c.name+"/"+point, func(t *testing.T) {
				t.Parallel()
				f := takeOver(t, point)
				c.prepare(f)
				job := f.finish("again")
				require.Equal(t, c.phase, job.Status.Phase, job.Status.Message)
				require.JSONEq(t, want, f.endState("again"))
				require.Empty(t, f.stagedKeys())
				require.Nil(t, f.savedCredentials())
				if point == "recreated" {
					require.NotContains(t, f.writes, "delete EtcdCluster")
				}
				f.deleteNamespace()
			})
		}
	}
}

func TestRestoreEndedByTheReleasedController(t *testing.T) {
	t.Parallel()
	t.Run("succeeded", func(t *testing.T) {
		t.Parallel()
		f := takeOver(t, "succeeded")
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
		f.sources = location.Resolver{Client: f.admin, Reader: f.admin}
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
		f := takeOver(t, "failed")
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

func TestReplaceRestoreOfThePreviousReleaseIsFinished(t *testing.T) {
	t.Parallel()
	for point, reason := range map[string]string{
		"replace-verified": "True/Succeeded", "replace-deleting": "True/Succeeded", "replace-recreated": "True/Succeeded",
		"replace-invalid-size": "False/OptionsInvalid",
	} {
		t.Run(point, func(t *testing.T) {
			t.Parallel()
			f := takeOverFrom(t, "f25a9c6", point)
			job := f.finish("again")
			require.Equal(t, reason, condition(job, "Ready"), job.Status.Message)
			require.Empty(t, f.checkpoints())
			require.Empty(t, f.holder())
			f.deleteNamespace()
		})
	}
}

// That release staged the safety snapshot before the deletion.
func TestRestoreOf90f10fa3FinishesAndCanRollBack(t *testing.T) {
	t.Parallel()
	for _, point := range []string{"safety-verified", "safety-staged", "cluster-recreated"} {
		t.Run(point, func(t *testing.T) {
			t.Parallel()
			for _, want := range []string{"True/Succeeded", "False/RolledBack"} {
				f := takeOverFrom(t, "90f10fa3", point)
				rollsBack := want == "False/RolledBack"
				if rollsBack {
					f.failSeed(false)
				}
				job := f.finish("again")
				require.Equal(t, want, condition(job, "Ready"), job.Status.Message)
				require.Equal(t, rollsBack, f.startsFromSafety())
				require.Empty(t, f.stagedKeys())
				require.Empty(t, f.checkpoints())
				f.deleteNamespace()
			}
		})
	}
}

// That release asked for hashes until the deadline, however large the database was.
func TestRestoreOfAecc539fThatWaitsForHashesFinishes(t *testing.T) {
	t.Parallel()
	f := takeOverFrom(t, "aecc539f", "awaiting-hashes")
	f.hash = hashTimesOut
	f.requireSuccess("again", "The number of keys at the start is that of the snapshot")
	require.NotContains(t, f.writes, "delete EtcdCluster")
	require.Empty(t, f.stagedKeys())
	require.Empty(t, f.checkpoints())
	f.deleteNamespace()
}

func TestLiveRestoreOfThePreviousReleaseIsFinished(t *testing.T) {
	t.Parallel()
	for _, point := range []string{"live-verified", "live-writing", "live-written"} {
		t.Run(point, func(t *testing.T) {
			t.Parallel()
			f := takeOverFrom(t, "f25a9c6", point)
			k := f.dataStore()
			// No Kamaji runs here that would scale the Deployment down.
			deployment := &appsv1.Deployment{ObjectMeta: metav1.ObjectMeta{Namespace: f.ns, Name: "kube"}}
			require.NoError(t, f.admin.Patch(t.Context(), deployment, client.RawPatch(types.MergePatchType, []byte(`{"spec":{"replicas":0}}`))))
			keys := &realEtcd{Server: snapshots.Start(t, snapshots.V36, filepath.Join(t.TempDir(), "data")), wrote: func() {}}
			keys.fill(t, "good")
			keys.snapshot = snapshots.Of(t, keys.Server)
			if point != "live-written" {
				keys.fill(t, "bad")
			}
			f.keySync = &keysync.Runner{Opener: keys, DialKeySpace: keys.DialKeySpace}

			f.runUntilReason("again", backupsv1alpha1.ReasonWaking)
			f.clockOffset = 10 * time.Minute // no API server starts here
			job := f.finish("again")
			require.Equal(t, "False/"+backupsv1alpha1.ReasonControlPlaneNotReady, condition(job, "Ready"), job.Status.Message)
			require.Equal(t, 300, keys.count(t, "good"))
			require.Equal(t, int32(2), *k.controlPlane(f.ns).Spec.ControlPlane.Deployment.Replicas)
			f.deleteNamespace()
		})
	}
}
