package statemachine

import (
	"context"
	"errors"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime/schema"
	ctrl "sigs.k8s.io/controller-runtime"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/client/fake"

	"github.com/cozy-etcd/cozy-etcd/controller/api"
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/fault"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/status"
)

// The code from here to jobStatus is a complete operation: a BackupJob that labels itself.
type labelling struct {
	client.Client
	job *backupsv1alpha1.BackupJob
}

func (l *labelling) put(ctx context.Context) error {
	before := l.job.DeepCopy()
	l.job.Labels = map[string]string{"done": "yes"}
	return l.Patch(ctx, l.job, client.MergeFrom(before))
}

type (
	labelled = bool
	decision = Decision[*labelling, struct{}]
	rule     = Rule[labelled, *labelling, struct{}]
)

var decide Decider[*labelling, struct{}]

func labellingTable() Table[labelled, *labelling, struct{}] {
	return Table[labelled, *labelling, struct{}]{{Name: "all", Rules: []rule{
		{"Done", func(s labelled) bool { return s }, func(labelled) decision {
			return decide.Succeed("Labelled", "the label is set")
		}},
		{"Label", func(labelled) bool { return true }, func(labelled) decision {
			return decide.Do(Action[*labelling]{"Label", (*labelling).put}, "Labelling", "setting the label").Starting()
		}},
	}}}
}

func newLabelling(c client.Client) *Operation[*backupsv1alpha1.BackupJob, labelled, *labelling, struct{}] {
	return &Operation[*backupsv1alpha1.BackupJob, labelled, *labelling, struct{}]{
		Client: c, Table: labellingTable(), Now: func() time.Time { return noon }, Status: jobStatus,
		New: func() *backupsv1alpha1.BackupJob { return &backupsv1alpha1.BackupJob{} },
		Observe: func(_ context.Context, job *backupsv1alpha1.BackupJob) (labelled, *labelling, error) {
			return job.Labels["done"] != "", &labelling{c, job}, nil
		},
	}
}

func jobStatus(job *backupsv1alpha1.BackupJob) Status {
	st := &job.Status
	return Status{
		Phase: (*string)(&st.Phase), Phases: JobPhases, StartedAt: &st.StartedAt, CompletedAt: &st.CompletedAt,
		Message: &st.Message, Conditions: &st.Conditions,
	}
}

var (
	noon = time.Date(2026, 3, 1, 12, 0, 0, 0, time.UTC)
	key  = client.ObjectKey{Namespace: "t", Name: "j"}
)

func store(t *testing.T) client.Client {
	t.Helper()
	job := &backupsv1alpha1.BackupJob{Namespace: key.Namespace, Name: key.Name, UID: "u", Generation: 4}
	return fake.NewClientBuilder().WithScheme(api.NewScheme()).WithObjects(job).WithStatusSubresource(job).Build()
}

func read(t *testing.T, c client.Client) *backupsv1alpha1.BackupJob {
	t.Helper()
	job := &backupsv1alpha1.BackupJob{}
	require.NoError(t, c.Get(t.Context(), key, job))
	return job
}

func TestOperationRunsToCompletion(t *testing.T) {
	c := store(t)
	o := newLabelling(c)
	result, err := o.Reconcile(t.Context(), ctrl.Request{NamespacedName: key})
	require.NoError(t, err)
	require.Equal(t, Immediately, result.RequeueAfter)
	job := read(t, c)
	require.Equal(t, backupsv1alpha1.BackupJobRunning, job.Status.Phase)
	require.True(t, job.Status.StartedAt.Equal(&metav1.Time{Time: noon}))
	require.Equal(t, "setting the label", job.Status.Message)

	result, err = o.Reconcile(t.Context(), ctrl.Request{NamespacedName: key})
	require.NoError(t, err)
	require.Zero(t, result)
	job = read(t, c)
	require.Equal(t, backupsv1alpha1.BackupJobSucceeded, job.Status.Phase)
	require.NotNil(t, job.Status.CompletedAt)
	ready := meta.FindStatusCondition(job.Status.Conditions, status.Ready)
	require.Equal(t, metav1.ConditionTrue, ready.Status)
	require.Equal(t, int64(4), ready.ObservedGeneration)

	before := job.ResourceVersion
	job.Labels = nil
	require.NoError(t, c.Update(t.Context(), job))
	_, err = o.Reconcile(t.Context(), ctrl.Request{NamespacedName: key})
	require.NoError(t, err)
	job = read(t, c)
	require.Equal(t, backupsv1alpha1.BackupJobSucceeded, job.Status.Phase, "a final phase stays")
	require.NotEqual(t, before, job.ResourceVersion)
}

// A repeated error that differs only in its numbers does not update the status.
func TestErrorClassDeterminesTheOutcome(t *testing.T) {
	conflicted := apierrors.NewConflict(schema.GroupResource{Resource: "x"}, "y", errors.New("newer"))
	for name, c := range map[string]struct {
		err     error
		retried bool
		phase   backupsv1alpha1.BackupJobPhase
		reason  string
	}{
		"terminal":  {fault.Terminalf("Refused", "never"), false, backupsv1alpha1.BackupJobFailed, "Refused"},
		"waiting":   {fault.Waitingf("WaitingForIt", "not yet"), false, backupsv1alpha1.BackupJobRunning, "WaitingForIt"},
		"transient": {errors.New("port 4711 refuses"), true, backupsv1alpha1.BackupJobRunning, reasonRetrying},
		"conflict":  {conflicted, false, "", ""},
	} {
		t.Run(name, func(t *testing.T) {
			store := store(t)
			o := newLabelling(store)
			o.Table[0].Rules[1].Then = func(labelled) decision {
				return decision{Verb: Do, Starts: true, Action: Action[*labelling]{"Err", func(*labelling, context.Context) error { return c.err }}}
			}
			_, err := o.Reconcile(t.Context(), ctrl.Request{NamespacedName: key})
			require.Equal(t, c.retried, err != nil)
			job := read(t, store)
			require.Equal(t, c.phase, job.Status.Phase)
			if c.reason != "" {
				require.Equal(t, c.reason, meta.FindStatusCondition(job.Status.Conditions, status.Ready).Reason)
				require.Equal(t, c.err.Error(), job.Status.Message)
			}
			version := job.ResourceVersion
			if c.retried {
				c.err = errors.New("port 4712 refuses")
				_, err = o.Reconcile(t.Context(), ctrl.Request{NamespacedName: key})
				require.ErrorIs(t, err, c.err)
				require.Equal(t, version, read(t, store).ResourceVersion)
			}
		})
	}
}

func TestCleanupErrorIsRetriedAndKeepsTheFinalStatus(t *testing.T) {
	c := store(t)
	job := read(t, c)
	job.Status.Phase = backupsv1alpha1.BackupJobSucceeded
	job.Status.Message = "done"
	require.NoError(t, c.Status().Update(t.Context(), job))
	o := newLabelling(c)
	cause := fault.Terminalf("Refused", "too many labels")
	o.Table[0].Rules[1].Then = func(labelled) decision {
		return decision{Verb: Do, Action: Action[*labelling]{"Err", func(*labelling, context.Context) error { return cause }}}
	}
	_, err := o.Reconcile(t.Context(), ctrl.Request{NamespacedName: key})
	require.ErrorIs(t, err, cause)
	require.Equal(t, "done", read(t, c).Status.Message)
}

func TestDeadlineSchedulesAReconcile(t *testing.T) {
	o := newLabelling(store(t))
	o.Deadline = func(labelled) time.Time { return noon.Add(time.Minute) }
	require.Equal(t, time.Minute, o.requeueAfter(false, decision{Verb: Wait}))
	require.Equal(t, time.Second, o.requeueAfter(false, decision{Verb: Wait, RequeueAfter: time.Second}))
	require.Zero(t, o.requeueAfter(false, decision{Verb: Fail}))
	o.Now = func() time.Time { return noon.Add(time.Hour) }
	require.Equal(t, time.Second, o.requeueAfter(false, decision{Verb: Wait}), "an expired deadline must not cause a busy loop")
}

func TestTableReportsWhenNoRuleMatches(t *testing.T) {
	table := labellingTable()
	require.Equal(t, []string{"Done", "Label"}, table.Names())
	require.Equal(t, "Label", table.Decide(false).Rule)
	require.True(t, table.Disable("Label"))
	require.False(t, table.Disable("Nothing"))
	require.Equal(t, ReasonInternalError, table.Decide(false).Reason)
	table[0].When = func(s labelled) bool { return !s }
	require.Equal(t, ReasonInternalError, table.Decide(true).Reason, "the phase's precondition applies to all its rules")
}
