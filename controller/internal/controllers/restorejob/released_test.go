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
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/yaml"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	strategyv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/strategy/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/location"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/checkpoint"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/report"
)

var (
	dates = regexp.MustCompile(`\d{4}-\d\d-\d\dT\d\d:\d\d:\d\d`)
	uids  = regexp.MustCompile(`([0-9a-f]{8}(-[0-9a-f]{4}){3}-)[0-9a-f]{12}`)
)

// takeOver gives the API server what it held when the released controller was stopped at a point, and the store the copies that were prepared.
func takeOver(t *testing.T, point string) *rig {
	t.Helper()
	return takeOverFrom(t, "d325007", point)
}

func takeOverFrom(t *testing.T, release, point string) *rig {
	t.Helper()
	g := newRigIn(t, "restore-"+point)
	raw, err := os.ReadFile(filepath.Join("testdata", release, point+".yaml"))
	require.NoError(t, err)
	// The garbage collector remembers UIDs that are gone, so each run has others. Names and cluster IDs are made of their first half.
	raw = uids.ReplaceAll(recent(t, raw), fmt.Appendf(nil, "${1}%012x", platform.names.Add(1)))
	var objects map[string]json.RawMessage
	require.NoError(t, yaml.Unmarshal(raw, &objects))
	for key, object := range objects {
		g.opens(key, object)
	}
	require.NoError(t, platform.cluster.Plant(t.Context(), objects))
	for _, rec := range g.records() {
		for _, p := range rec.StagedSnapshots() {
			if p.Stored() {
				g.revisions.Store(p.Key, p.Revision)
				g.stored.Store(p.Key, true)
			}
		}
	}
	return g
}

// recent moves all dates, as if the first of them had been a minute ago: a restore has a deadline.
func recent(t *testing.T, objects []byte) []byte {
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

// opens reads an object as today's types do, and wants to see all of it again.
func (g *rig) opens(key string, object []byte) {
	g.t.Helper()
	same := func(raw []byte, as any) {
		require.NoError(g.t, json.Unmarshal(raw, as), key)
		again, err := json.Marshal(as)
		require.NoError(g.t, err)
		require.JSONEq(g.t, string(raw), string(again), key)
	}
	switch cm := (&corev1.ConfigMap{}); {
	case strings.Contains(key, "/restorejobs/"):
		same(object, &backupsv1alpha1.RestoreJob{})
	case strings.Contains(key, "/backups/"):
		same(object, &backupsv1alpha1.Backup{})
	case strings.HasPrefix(key, "configmaps/"):
		require.NoError(g.t, json.Unmarshal(object, cm))
		if document, ok := cm.Data["record.json"]; ok {
			same([]byte(document), &checkpoint.Checkpoint{})
		} else {
			same([]byte(cm.Data[report.KeyJSON]), &report.Report{})
		}
	}
}

// vacate lets the test run again: the next one plants the same objects. Nothing of ours keeps the namespace.
func (g *rig) vacate() {
	g.t.Helper()
	require.Equal(g.t, []string{"tests/helm"}, g.helmRelease().GetFinalizers())
	g.patchRelease(`{"metadata":{"finalizers":null}}`)
	ns := &corev1.Namespace{ObjectMeta: metav1.ObjectMeta{Name: g.ns}}
	require.NoError(g.t, g.admin.Delete(g.t.Context(), ns))
	g.await(func() bool { return apierrors.IsNotFound(g.admin.Get(g.t.Context(), client.ObjectKey{Name: g.ns}, ns)) })
}

// An upgrade of the controller falls into a restore. The new one finishes it as one of its own.
func TestARestoreThatTheReleasedControllerBegan(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		name   string
		phase  backupsv1alpha1.RestoreJobPhase
		play   func(*rig)
		points []string
	}{
		{"succeeds", okPhase, func(*rig) {}, []string{"captured", "prepared", "suspended", "deleting", "deleted", "recreated"}},
		{"goes back", badPhase, func(g *rig) { g.seedFails(false) }, []string{"rolling-back"}},
	} {
		undisturbed := newRig(t)
		undisturbed.small("again")
		c.play(undisturbed)
		require.Equal(t, c.phase, undisturbed.finish("again").Status.Phase)
		// An old record has neither the Backup's UID, without which nothing is remembered, nor a lineage.
		want := strings.NewReplacer(`"cozy-etcd.io/restored",`, "", `"f:cozy-etcd.io/restored":{},`, "",
			`"cozy-etcd.io/restored-lineage",`, "", `"f:cozy-etcd.io/restored-lineage":{},`, "", `,"f:cozy-etcd.io/restored-lineage":{}`, "",
		).Replace(undisturbed.canonical("again"))
		for _, point := range c.points {
			t.Run(c.name+"/"+point, func(t *testing.T) {
				t.Parallel()
				g := takeOver(t, point)
				c.play(g)
				job := g.finish("again")
				require.Equal(t, c.phase, job.Status.Phase, job.Status.Message)
				require.JSONEq(t, want, g.canonical("again"))
				require.Empty(t, g.left())
				require.Nil(t, g.kept())
				if point == "recreated" {
					require.NotContains(t, g.writes, "delete EtcdCluster")
				}
				g.vacate()
			})
		}
	}
}

func TestARestoreThatTheReleasedControllerEnded(t *testing.T) {
	t.Parallel()
	t.Run("succeeded", func(t *testing.T) {
		t.Parallel()
		g := takeOver(t, "succeeded")
		before := g.job("again")
		require.Equal(t, before, g.finish("again"))
		require.Empty(t, g.writes)

		// The Backup that it made of the state before is as good as a new one.
		strategy := newStrategy("s3")
		strategy.Spec.Template.Destination.S3 = &strategyv1alpha1.EtcdS3{
			Endpoint: "http://s3:9000", Bucket: "backups", Key: "p/", Region: "r", ForcePathStyle: true, CredentialsSecretRef: strategyv1alpha1.SecretRef{Name: "creds"},
		}
		class := newClass("s3")
		require.NoError(t, g.admin.Create(t.Context(), strategy))
		require.NoError(t, g.admin.Create(t.Context(), class))
		g.sources = location.Resolver{Client: g.admin, Reader: g.admin}
		back := newJob("back")
		back.Spec.BackupRef.Name = "again"
		g.create(back)
		job := g.finish("back")
		require.Equal(t, okPhase, job.Status.Phase, job.Status.Message)
		require.True(t, g.startsFromSafety())
		require.NoError(t, g.admin.Delete(t.Context(), strategy))
		require.NoError(t, g.admin.Delete(t.Context(), class))
		g.vacate()
	})
	// Its record is the last place of the cluster's spec, as its message says.
	t.Run("failed", func(t *testing.T) {
		t.Parallel()
		g := takeOver(t, "failed")
		lease, err := g.reconciler().Locks.Get(t.Context(), g.ns, "etcd")
		require.NoError(t, err)
		require.EqualValues(t, 1001000, lease.HighWater)
		require.Equal(t, "again", lease.Fence.Job)
		_, err = g.once("again")
		require.NoError(t, err)
		require.Empty(t, g.writes)
		require.NoError(t, g.admin.Delete(t.Context(), g.cluster()))
		g.await(func() bool { return g.cluster() == nil })
		g.create(newJob("then"))
		job := g.finish("then")
		require.Equal(t, okPhase, job.Status.Phase, job.Status.Message)
		require.Contains(t, messageOf(job, "Captured"), "of the spec from "+checkpoint.FromCheckpoint)
		require.Empty(t, g.records())
		require.Empty(t, g.left())
		require.Nil(t, g.suspended())
		g.vacate()
	})
}
