package restorejob

import (
	"context"
	"errors"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
	"sigs.k8s.io/controller-runtime/pkg/client/fake"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy/artifact/scratch"
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/location"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/verifier"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/controllers/restorejob/state"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/controllers/restorejob/steps"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/checkpoint"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/deps"
)

// Each attempt downloads the whole object into scratch space that all tenants share. The status keeps showing the store's error.
func TestFailedBackgroundStepIsRetriedWithBackoff(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	f.setupSingleMember("again")
	var tries atomic.Int64
	var pauses []time.Duration
	last := time.Now()
	release := make(chan struct{})
	f.storeHook = func(verb string) error { // one attempt at a time
		if verb != "stage" {
			return nil
		}
		pauses = append(pauses, time.Since(last))
		last = time.Now()
		if tries.Add(1) == 9 {
			<-release
		}
		return errors.New("the store is down")
	}
	job := f.run("again", func(j *backupsv1alpha1.RestoreJob) bool {
		return tries.Load() == 9 && strings.Contains(condition(j, "Ready"), "Preparing")
	})
	require.Contains(t, job.Status.Message, "staging a copy")
	require.Contains(t, job.Status.Message, "the last attempt failed: the store is down")
	close(release)
	f.clockOffset = time.Hour
	job = f.finish("again")
	require.Equal(t, "False/"+backupsv1alpha1.ReasonDeadlineExceeded, condition(job, "Ready"))
	require.Contains(t, job.Status.Message, "the store is down")
	require.Greater(t, pauses[8], 600*time.Millisecond, "%v", pauses)
}

// hangingOpener never finishes, like a step that the controller does not survive.
type hangingOpener struct{ started chan struct{} }

func (e hangingOpener) Open(
	ctx context.Context, _ verifier.Restore, _ location.Source, _ string, _ verifier.Precheck,
) (*verifier.OpenSnapshot, error) {
	e.started <- struct{}{}
	<-ctx.Done()
	return nil, ctx.Err()
}

func TestAStepThatKeepsKillingTheControllerIsGivenUp(t *testing.T) {
	t.Parallel()
	in := newIncident(t)
	opener := hangingOpener{started: make(chan struct{}, 10)}
	in.keySync.Opener = opener
	in.start(`"dryRun":true`)
	for n := 1; n <= 3; n++ {
		job := in.run("r", func(j *backupsv1alpha1.RestoreJob) bool { return len(opener.started) == n || Finished(j) })
		in.background.Stop(job.UID)
		in.background = NewBackground()
	}
	require.Len(t, opener.started, 2)
	require.Equal(t, "False/ControllerRestarted", condition(in.job("r"), "Ready"))
}

func TestRolloutsOfTheControllerDoNotCountAgainstARestore(t *testing.T) {
	t.Parallel()
	in := newIncident(t)
	opener := hangingOpener{started: make(chan struct{}, 10)}
	in.keySync.Opener = opener
	in.start(`"dryRun":true`)
	stopped, stop := context.WithCancel(t.Context())
	stop()
	for n := 1; n <= 3; n++ {
		job := in.run("r", func(j *backupsv1alpha1.RestoreJob) bool { return len(opener.started) == n || Finished(j) })
		in.background.Stop(job.UID)
		require.NoError(t, in.reconciler().RecordShutdown(stopped))
		in.background = NewBackground()
	}
	require.Len(t, opener.started, 3)
}

func TestDeadlineMessageNamesTheTimeSpentWaiting(t *testing.T) {
	late := with(captured(), func(s *state.Observed) {
		s.Checkpoint.WaitedSeconds = 7200
		s.Now = now.Add(24 * time.Hour)
	})
	require.Contains(t, Decide(late).Message, "not counting 2h0m0s")
	late.Checkpoint.WaitedSeconds = 0
	require.NotContains(t, Decide(late).Message, "not counting")
}

// A step waits for scratch space for longer than its time limit. The clock is simulated.
func TestWaitingForScratchSpaceDoesNotCountAgainstAStep(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		folder, err := scratch.New(t.TempDir(), 0, 1)
		require.NoError(t, err)
		other, err := folder.Open(t.Context(), 0)
		require.NoError(t, err)
		b := NewBackground()
		job := &backupsv1alpha1.RestoreJob{UID: "1"}
		step := func(ctx context.Context) (func(*checkpoint.Checkpoint), error) {
			w, err := folder.Open(ctx, 0)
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
		b.Begin(t.Context(), job, actionVerifySnapshot, time.Hour, step)
		time.Sleep(5 * time.Hour)
		waits, unsaved := b.Waiting(job.UID)
		require.True(t, waits)
		require.Equal(t, 5*time.Hour, unsaved)
		b.MarkRecorded(job.UID, 4*time.Hour)
		require.NoError(t, other.Close())
		synctest.Wait()
		waits, unsaved = b.Waiting(job.UID)
		require.False(t, waits)
		require.Equal(t, time.Hour, unsaved)
		time.Sleep(31 * time.Minute)
		_, err, ended := b.Collect(job.UID, actionVerifySnapshot)
		require.True(t, ended)
		require.NoError(t, err)

		b.Begin(t.Context(), job, actionStage, 10*time.Minute, step)
		time.Sleep(11 * time.Minute)
		_, err, ended = b.Collect(job.UID, actionStage)
		require.True(t, ended)
		require.Error(t, err, "the step's own run time still counts")
	})
}

// The next controller reads the waiting time from the checkpoint, and continues counting from there.
func TestWaitingTimeSurvivesAControllerRestart(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		folder, err := scratch.New(t.TempDir(), 0, 1)
		require.NoError(t, err)
		other, err := folder.Open(t.Context(), 0)
		require.NoError(t, err)
		job := &backupsv1alpha1.RestoreJob{Namespace: "tenant", Name: "j", UID: "1"}
		objects := fake.NewClientBuilder().Build()
		checkpoints := &checkpoint.Store{Client: objects, Reader: deps.Uncached{Reader: objects}, Namespace: controllerNamespace}
		cp := &checkpoint.Checkpoint{Job: checkpoint.Job{UID: job.UID}, TimeoutSeconds: 1800}
		require.NoError(t, cp.SetCluster(map[string]any{}))
		require.NoError(t, checkpoints.Save(t.Context(), cp))
		for _, total := range []time.Duration{2 * time.Hour, 4 * time.Hour} {
			r := &Reconciler{Checkpoints: checkpoints, Background: NewBackground()}
			r.Background.Begin(t.Context(), job, actionVerifySnapshot, time.Hour,
				func(ctx context.Context) (func(*checkpoint.Checkpoint), error) {
					w, err := folder.Open(ctx, 0)
					if err == nil {
						err = w.Close()
					}
					return nil, err
				})
			time.Sleep(2 * time.Hour)
			cp, err = checkpoints.Get(t.Context(), job.UID)
			require.NoError(t, err)
			w := &steps.Context{Tools: &r.Tools, Job: job, Checkpoint: cp}
			observeCheckpoint(w)
			require.Equal(t, total, w.State.Waited())
			require.Contains(t, r.backgroundNote(w, steps.Decision{Reason: backupsv1alpha1.ReasonProving}),
				"does not count against the deadline")
			require.NoError(t, steps.RecordWaitRules[0].Then(w.State).Action.Do(w, t.Context()))
			observeCheckpoint(w)
			require.Equal(t, total, w.State.Waited(), "it is not counted twice")
			require.Zero(t, w.State.UnsavedWait)
			r.Background.Stop(job.UID)
		}
		require.NoError(t, other.Close())
	})
}
