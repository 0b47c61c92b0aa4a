package restorejob

import (
	"context"
	"encoding/json"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/client-go/tools/events"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/client/fake"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy/store"
	"github.com/cozy-etcd/cozy-etcd/controller/api"
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	etcdv1alpha2 "github.com/cozy-etcd/cozy-etcd/controller/api/etcdoperator/v1alpha2"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/location"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/verifier"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/controllers/restorejob/state"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/checkpoint"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/staging"
)

// leftBy is what a restore leaves whose job is gone: a record with a copy at p/x.prepared-u.db. A fake client is enough, as a sweep only reads and writes objects.
func leftBy(t *testing.T, change func(*checkpoint.Checkpoint), objects ...client.Object) *rig {
	t.Helper()
	g := &rig{t: t, ns: "tenant", events: events.NewFakeRecorder(100), password: "p", background: NewBackground()}
	g.admin = fake.NewClientBuilder().WithScheme(api.NewScheme()).Build()
	g.create(append(objects, storeSecret("p"))...)
	rec := &checkpoint.Checkpoint{
		Job: checkpoint.Job{Namespace: g.ns, Name: "again", UID: "u"}, Application: "etcd", Source: location.Source{Bucket: "b", Key: "p/x.db", CredentialsSecretName: "creds"},
		Outcome: &checkpoint.Outcome{}, CleanupOnly: true, Staged: &verifier.StagedSnapshot{Key: "p/x.prepared-u.db", Revision: 5},
	}
	require.NoError(t, rec.SetCluster(map[string]any{"spec": map[string]any{}}))
	if change != nil {
		change(rec)
	}
	require.NoError(t, g.reconciler().Checkpoints.Save(t.Context(), rec))
	require.NoError(t, g.reconciler().Staging().SaveCredentials(t.Context(), rec))
	g.stored.Store(rec.Staged.Key, true)
	return g
}

func (g *rig) rotate(password string) {
	g.t.Helper()
	secret := storeSecret(password)
	secret.Namespace = g.ns
	require.NoError(g.t, g.admin.Update(g.t.Context(), secret))
}

func (g *rig) withoutSecret() {
	g.t.Helper()
	require.NoError(g.t, g.admin.Delete(g.t.Context(), &corev1.Secret{ObjectMeta: metav1.ObjectMeta{Namespace: g.ns, Name: "creds"}}))
}

func (g *rig) keptPassword() string { return string(g.kept()[etcdv1alpha2.SecretAccessKeyKey]) }

func TestTheSweepNeedsNothingOfTheTenant(t *testing.T) {
	g := leftBy(t, nil)
	g.withoutSecret()
	g.sweepCopies()
	require.Empty(t, g.left())
	require.Empty(t, g.records())
}

func TestACopyStaysWhileASeedMayReadIt(t *testing.T) {
	cluster := chartCluster("tenant", true)
	require.NoError(t, unstructured.SetNestedField(cluster.Object, "p/x.prepared-u.db", "spec", "bootstrap", "restore", "source", "s3", "key"))
	g := leftBy(t, nil, cluster)
	g.sweepCopies()
	require.Len(t, g.left(), 1)
	require.Equal(t, "p", g.keptPassword())
	g.patchCluster(`{"status":{"clusterID":"a1"}}`)
	g.sweepCopies()
	require.Empty(t, g.left())
	require.Empty(t, g.records())
}

// A RestoreJob that is at work removes its copies itself; the sweep only follows the credentials.
func TestKeptCredentialsFollowARotation(t *testing.T) {
	job := newJob("again")
	job.UID = "u"
	g := leftBy(t, func(rec *checkpoint.Checkpoint) { rec.Outcome, rec.CleanupOnly = nil, false }, job)
	g.rotate("of another store")
	g.sweepCopies()
	require.Equal(t, "p", g.keptPassword(), "those that work stay")
	g.password = "rotated"
	g.rotate("rotated")
	g.sweepCopies()
	require.Equal(t, "rotated", g.keptPassword())
	require.Len(t, g.left(), 1)
}

func TestARemovalIsTriedForAWeek(t *testing.T) {
	g := leftBy(t, nil)
	tries := 0
	g.artifacts = func(verb string) error {
		if verb != "discard" {
			return nil
		}
		tries++
		return store.Failed("DELETE", store.ErrForbidden, "")
	}
	g.sweepCopies()
	require.Contains(t, g.told(), backupsv1alpha1.ReasonPreparedObjectLeft)
	first := tries
	g.sweepCopies()
	require.Greater(t, tries, first)
	require.NotNil(t, g.kept())

	before := tries
	g.late = staging.RetryPeriod + time.Minute
	g.sweepCopies()
	require.Equal(t, before, tries)
	require.Nil(t, g.kept(), "no credentials lie about for ever")
	require.Len(t, g.records()[0].StagedSnapshots(), 1, "and the record tells what is left")
	older, err := g.reconciler().Checkpoints.FindWithSpec(t.Context(), g.ns, "etcd", "next")
	require.NoError(t, err)
	require.Nil(t, older, "nobody takes it for the last place of a spec")
}

// A record of the released version says nothing of all that, and kept no credentials.
func TestTheSweepKnowsOldRecords(t *testing.T) {
	g := leftBy(t, func(rec *checkpoint.Checkpoint) { rec.CleanupOnly, rec.Outcome.KeepCheckpoint = false, true })
	records := g.reconciler().Checkpoints
	rec := g.records()[0]
	raw, err := json.Marshal(rec)
	require.NoError(t, err)
	require.NotRegexp(t, "copiesOnly|failedAt|readyAt|renewed", string(raw), "what is new is optional")
	require.NoError(t, records.DeleteCredentials(t.Context(), rec))
	g.sweepCopies()
	require.Empty(t, g.left())
	require.Len(t, g.records(), 1, "it is the last place of a spec")
	require.Nil(t, g.kept())
}

// A step that goes on after its job was removed by force would store the copy again.
func TestTheSweepEndsWhatIsUnderWay(t *testing.T) {
	g := leftBy(t, nil)
	job := newJob("again")
	job.UID = "u"
	ended := false
	g.background.Begin(t.Context(), job, actionStage.Name, time.Hour, func(ctx context.Context) (func(*checkpoint.Checkpoint), error) {
		<-ctx.Done()
		ended = true
		return nil, ctx.Err()
	})
	g.sweepCopies()
	require.True(t, ended)
	require.Empty(t, g.left())
}

func TestARecordThatWaitsForItsCopiesKeepsNoJob(t *testing.T) {
	s := finished3(okPhase, state.Outcome{Succeeded: true, Resume: true})
	require.Equal(t, "DeleteCheckpoint", Decide(s).Rule)
	s.Checkpoint.CleanupOnly = true
	require.Equal(t, "RemoveFinalizer", Decide(s).Rule)
}
