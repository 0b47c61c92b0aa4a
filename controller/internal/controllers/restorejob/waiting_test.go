package restorejob

import (
	"context"
	"iter"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client/fake"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy/artifact"
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/controllers/restorejob/state"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/etcd"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/checkpoint"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/statemachine"
)

func waitingCases() []decideCase {
	waited := with(captured(), func(s *state.Observed) {
		s.Gates.Verified, s.Working, s.Checkpoint.UnsavedWait = false, true, minRecordedWait
	})
	return []decideCase{
		{"RecordWait", "it has waited for a while", waited, statemachine.Persist, actionRecordWait.Name, ""},
		{"AwaitVerification", "it has waited for a moment", with(waited, func(s *state.Observed) { s.Checkpoint.UnsavedWait-- }), statemachine.Wait, "", ""},
		{"AwaitVerification", "it has waited past the deadline", with(waited, func(s *state.Observed) {
			s.Checkpoint.UnsavedWait, s.Checkpoint.Waited, s.Now = 0, 24*time.Hour, now.Add(24*time.Hour)
		}), statemachine.Wait, "", ""},
	}
}

func TestAnEndAfterAWaitSaysHowLongThatWas(t *testing.T) {
	late := with(captured(), func(s *state.Observed) { s.Checkpoint.Waited, s.Now = 2*time.Hour, now.Add(24*time.Hour) })
	require.Contains(t, Decide(late).Message, "not counting 2h0m0s")
	late.Checkpoint.Waited = 0
	require.NotContains(t, Decide(late).Message, "waited")
}

// A step waits longer than it may take. The clock is not the machine's.
func TestWaitingForATurnTakesNoTimeFromAStep(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		scratch, err := artifact.NewScratch(t.TempDir(), 0, 1)
		require.NoError(t, err)
		other, err := scratch.Open(t.Context(), 0)
		require.NoError(t, err)
		b, job := NewBackground(), &backupsv1alpha1.RestoreJob{ObjectMeta: metav1.ObjectMeta{UID: "1"}}
		step := func(ctx context.Context) (func(*checkpoint.Checkpoint), error) {
			w, err := scratch.Open(ctx, 0)
			if err != nil {
				return nil, err
			}
			defer func() { _ = w.Close() }()
			select {
			case <-time.After(30 * time.Minute):
				return nil, nil
			case <-ctx.Done():
				return nil, ctx.Err()
			}
		}
		b.Begin(t.Context(), job, actionVerifySnapshot.Name, time.Hour, step)
		time.Sleep(5 * time.Hour)
		waits, unnoted := b.Waiting(job.UID)
		require.True(t, waits)
		require.Equal(t, 5*time.Hour, unnoted)
		b.MarkRecorded(job.UID, 4*time.Hour)
		require.NoError(t, other.Close())
		synctest.Wait()
		waits, unnoted = b.Waiting(job.UID)
		require.False(t, waits)
		require.Equal(t, time.Hour, unnoted)
		time.Sleep(31 * time.Minute)
		_, err, ended := b.Collect(job.UID, actionVerifySnapshot.Name)
		require.True(t, ended)
		require.NoError(t, err)

		b.Begin(t.Context(), job, actionStage.Name, 10*time.Minute, step)
		time.Sleep(11 * time.Minute)
		_, err, ended = b.Collect(job.UID, actionStage.Name)
		require.True(t, ended)
		require.Error(t, err, "its own time still counts")
	})
}

// The next controller finds the time in the record, and goes on counting from there.
func TestTheTimeOfWaitingOutlastsTheController(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		scratch, err := artifact.NewScratch(t.TempDir(), 0, 1)
		require.NoError(t, err)
		other, err := scratch.Open(t.Context(), 0)
		require.NoError(t, err)
		job := &backupsv1alpha1.RestoreJob{ObjectMeta: metav1.ObjectMeta{Namespace: "tenant", Name: "j", UID: "1"}}
		objects := fake.NewClientBuilder().Build()
		records := &checkpoint.Store{Client: objects, Reader: objects, Namespace: ownNamespace}
		rec := &checkpoint.Checkpoint{Job: checkpoint.Job{UID: job.UID}, Options: checkpoint.Options{TimeoutSeconds: 1800}}
		require.NoError(t, rec.SetCluster(map[string]any{}))
		require.NoError(t, records.Save(t.Context(), rec))
		for _, total := range []time.Duration{2 * time.Hour, 4 * time.Hour} {
			r := &Reconciler{Tools: Tools{Checkpoints: records, Background: NewBackground()}}
			r.Background.Begin(t.Context(), job, actionVerifySnapshot.Name, time.Hour, func(ctx context.Context) (func(*checkpoint.Checkpoint), error) {
				w, err := scratch.Open(ctx, 0)
				if err == nil {
					err = w.Close()
				}
				return nil, err
			})
			time.Sleep(2 * time.Hour)
			rec, err = records.Get(t.Context(), job.UID)
			require.NoError(t, err)
			w := &reconcileContext{Tools: &r.Tools, Job: job, Checkpoint: rec}
			require.NoError(t, w.observeCheckpoint(t.Context()))
			require.Equal(t, total, w.State.Checkpoint.Waited)
			require.Contains(t, r.backgroundNote(w, decision{Reason: backupsv1alpha1.ReasonProving}), "does not count against the deadline")
			require.NoError(t, w.recordWait(t.Context()))
			require.NoError(t, w.observeCheckpoint(t.Context()))
			require.Equal(t, total, w.State.Checkpoint.Waited, "it is not counted twice")
			require.Zero(t, w.State.Checkpoint.UnsavedWait)
			r.Background.Stop(job.UID)
		}
		require.NoError(t, other.Close())
	})
}

// silent is a member that takes the question for its keys and never answers.
type silent struct{ etcd.Keys }

func (silent) List(ctx context.Context) iter.Seq2[[]byte, error] {
	return func(yield func([]byte, error) bool) {
		<-ctx.Done()
		yield(nil, ctx.Err())
	}
}

func TestALiveClusterThatDoesNotAnswerKeepsNobodyFromUnpacking(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := &keyListing{Keys: silent{}}
		for range l.All(t.Context()) {
			t.Error("there are no keys")
		}
		require.Contains(t, l.Live.Error, "ended early")
	})
}
