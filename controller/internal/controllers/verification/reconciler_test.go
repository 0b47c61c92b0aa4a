package verification

import (
	"context"
	"errors"
	"sync/atomic"
	"testing"
	"time"

	"filippo.io/age"
	"github.com/stretchr/testify/require"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/client-go/tools/events"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/client/interceptor"
	"sigs.k8s.io/controller-runtime/pkg/reconcile"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy"
	"github.com/cozy-etcd/cozy-etcd/backupstrategy/artifact/database"
	"github.com/cozy-etcd/cozy-etcd/backupstrategy/store"
	"github.com/cozy-etcd/cozy-etcd/backupstrategy/verificationpolicy"
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/fault"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/location"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/snapshotinfo"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/verifier"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/deps"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/text"
)

// fixture fakes the object store and the workers. The API server is real.
type fixture struct {
	t                            *testing.T
	r                            *Reconciler
	namespace                    string
	existsErr, putErr, verifyErr error
	testErr                      error
	reads                        int
	waiting, reading             func()            // called while it waits for a worker, and while the snapshot is read
	companions                   map[string][]byte // the objects written next to the snapshot, by suffix
	now                          time.Time
	writes                       atomic.Int32
	lose                         atomic.Int32 // number of responses to drop
}

func (w *fixture) Source(context.Context, *backupsv1alpha1.Backup) (location.Source, error) {
	return location.Source{Key: "a/s.db", SizeBytes: 1}, nil
}

func (w *fixture) CheckExists(context.Context, string, location.Source, snapshotinfo.StagedSnapshot) error {
	return w.existsErr
}

func (w *fixture) Recipient(context.Context, string, location.Source) (age.Recipient, error) {
	return nil, errors.ErrUnsupported
}

func (w *fixture) TryPermissions(context.Context, string, location.Source, bool) verifier.Refusals {
	return nil
}

func (w *fixture) CheckReadable(context.Context, string, location.Source, snapshotinfo.StagedSnapshot) error {
	return w.existsErr
}

func (w *fixture) PutIfAbsent(_ context.Context, _ string, _ location.Source, suffix string, text []byte) error {
	if w.companions == nil {
		w.companions = map[string][]byte{}
	}
	if w.putErr == nil && w.companions[suffix] == nil {
		w.companions[suffix] = text
	}
	return w.putErr
}

func (w *fixture) Exists(_ context.Context, _ string, _ location.Source, suffix string) (bool, error) {
	return w.companions[suffix] != nil, nil
}

func (w *fixture) VerifyInBackground(ctx context.Context, _ string, _ location.Source, _ bool, t verifier.Task) (verifier.Outcome, error) {
	if w.waiting != nil {
		w.waiting()
	}
	if err := t.Started(ctx, t.Interruptions+1); err != nil {
		return verifier.Outcome{}, err
	}
	w.reads++
	if w.reading != nil {
		w.reading()
	}
	outcome := verifier.Outcome{Facts: database.Facts{Revision: 7}, TestRestoreErr: w.testErr}
	if t.WithDigest {
		outcome.Digest = "abc"
	}
	return outcome, w.verifyErr
}

var errLost = errors.New("the response was lost")

func newFixture(t *testing.T) *fixture {
	t.Helper()
	w := &fixture{t: t, namespace: controlPlane.Namespace(t), now: time.Now()}
	e := controlPlane.Env(t)
	// The backfill spans all namespaces, so the Backups of one test must not remain for the next.
	t.Cleanup(func() {
		require.NoError(t, e.Client.DeleteAllOf(context.Background(), &backupsv1alpha1.Backup{}, client.InNamespace(w.namespace)))
	})
	c := interceptor.NewClient(e.Client, interceptor.Funcs{
		Patch: func(ctx context.Context, c client.WithWatch, o client.Object, patch client.Patch, options ...client.PatchOption) error {
			w.writes.Add(1)
			if err := c.Patch(ctx, o, patch, options...); err != nil || w.lose.Add(-1) < 0 {
				return err
			}
			return errLost
		},
	})
	w.r = &Reconciler{
		Client:   c,
		Uncached: deps.Uncached{Reader: e.Client},
		Cached:   deps.Cached{Reader: e.Client},
		Events:   events.NewFakeRecorder(100),
		Now:      func() time.Time { return w.now },
		Sources:  w, Objects: w, Verifier: w,
	}
	return w
}

func (w *fixture) backup(name string, parameters map[string]string) *backupsv1alpha1.Backup {
	w.t.Helper()
	b, err := backupstrategy.NewBackup(backupstrategy.BackupRequest{
		Name: name, Namespace: w.namespace, Strategy: "s3", Snapshot: name,
		ApplicationRef: corev1.TypedLocalObjectReference{Kind: "Etcd", Name: "etcd"}, PlanRef: &corev1.LocalObjectReference{Name: "nightly"},
		Parameters: parameters, Artifact: backupsv1alpha1.BackupArtifact{URI: "s3://b/a/s.db", SizeBytes: 1, Checksum: "sha256:00"},
		TakenAt: metav1.NewTime(w.now),
	})
	require.NoError(w.t, err)
	require.NoError(w.t, w.r.Uncached.Reader.(client.Client).Create(w.t.Context(), b))
	return b
}

// reconcile runs the metadata check, and dequeue verifies the next Backup of its namespace.
func (w *fixture) reconcile(b *backupsv1alpha1.Backup) (reconcile.Result, error) {
	result, err := w.r.Reconcile(w.t.Context(), reconcile.Request{NamespacedName: client.ObjectKeyFromObject(b)})
	w.read(b)
	return result, err
}

func (w *fixture) dequeue(b *backupsv1alpha1.Backup) reconcile.Result {
	w.t.Helper()
	result, err := w.r.verifyNext(w.t.Context(), w.request())
	require.NoError(w.t, err)
	w.read(b)
	return result
}

func (w *fixture) request() reconcile.Request {
	return reconcile.Request{Namespace: w.namespace}
}

func (w *fixture) read(b *backupsv1alpha1.Backup) {
	w.t.Helper()
	current := &backupsv1alpha1.Backup{}
	require.NoError(w.t, w.r.Uncached.Get(w.t.Context(), client.ObjectKeyFromObject(b), current))
	*b = *current
}

func (w *fixture) requireState(b *backupsv1alpha1.Backup, label string, phase backupsv1alpha1.BackupPhase, conditions map[string]string) {
	w.t.Helper()
	require.Equal(w.t, label, b.Labels[backupsv1alpha1.LabelVerification])
	require.Equal(w.t, phase, b.Status.Phase)
	got := map[string]string{}
	for _, c := range b.Status.Conditions {
		if c.Type != "KeysSealed" { // see seal_test.go
			got[c.Type] = string(c.Status) + " " + c.Reason
		}
	}
	require.Equal(w.t, conditions, got)
}

const good = "True SnapshotStored"

func TestATestRestoreThatLostItsWorkerIsRepeatedSoon(t *testing.T) {
	w := newFixture(t)
	b := w.backup("b", map[string]string{verificationpolicy.ParameterLevel: "Restorable"})
	_, err := w.reconcile(b)
	require.NoError(t, err)
	w.testErr = fault.Transientf(backupsv1alpha1.ReasonWorkerUnavailable, "its Pod was evicted")
	w.dequeue(b)
	require.Equal(t, "Verified", b.Labels[backupsv1alpha1.LabelVerification])

	w.now = w.now.Add(workerRetry)
	w.testErr = nil
	w.dequeue(b)
	require.Equal(t, "Restorable", b.Labels[backupsv1alpha1.LabelVerification])
}

func TestATestRestoreThatKeepsLackingAWorkerBacksOff(t *testing.T) {
	w := newFixture(t)
	b := w.backup("b", map[string]string{verificationpolicy.ParameterLevel: "Restorable"})
	_, err := w.reconcile(b)
	require.NoError(t, err)
	w.testErr = fault.Transientf(backupsv1alpha1.ReasonWorkerUnavailable, "its Pod is refused")
	w.dequeue(b)

	since := meta.FindStatusCondition(b.Status.Conditions, backupsv1alpha1.ConditionRestorable).LastTransitionTime
	w.now = since.Add(2 * time.Hour)
	w.dequeue(b)
	require.Equal(t, text.Time(w.now.Add(2*time.Hour)), b.Annotations[backupsv1alpha1.AnnotationNextVerification])
}

func TestARequestedTestRestoreOfAnOlderBackupIsRetriedUntilItGetsAWorker(t *testing.T) {
	w := newFixture(t)
	older := w.backup("older", map[string]string{verificationpolicy.ParameterLevel: "Restorable"})
	_, err := w.reconcile(older)
	require.NoError(t, err)
	w.r.Cached = deps.Cached{Reader: fakeNewerBackup{Reader: w.r.Cached}}
	w.dequeue(older)
	require.Equal(t, "Verified", older.Labels[backupsv1alpha1.LabelVerification], "only the newest gets a test restore")

	request := `{"metadata":{"annotations":{"` + backupsv1alpha1.AnnotationNextVerification + `":"now"}}}`
	require.NoError(t, w.r.Patch(t.Context(), older, client.RawPatch(types.MergePatchType, []byte(request))))
	w.testErr = fault.Transientf(backupsv1alpha1.ReasonWorkerUnavailable, "its Pod is refused")
	for range 2 {
		w.now = w.now.Add(workerRetry)
		w.dequeue(older)
		require.Equal(t, "Verified", older.Labels[backupsv1alpha1.LabelVerification])
	}

	w.testErr = nil
	w.now = w.now.Add(time.Hour)
	w.dequeue(older)
	require.Equal(t, "Restorable", older.Labels[backupsv1alpha1.LabelVerification])
	require.NotContains(t, older.Annotations, backupsv1alpha1.AnnotationTestRestorePending)
	require.NotContains(t, older.Annotations, backupsv1alpha1.AnnotationNextVerification)
}

// fakeNewerBackup adds a verified Backup to the metadata of Backups. It is an hour newer than the first one.
type fakeNewerBackup struct{ client.Reader }

func (f fakeNewerBackup) List(ctx context.Context, list client.ObjectList, options ...client.ListOption) error {
	if err := f.Reader.List(ctx, list, options...); err != nil {
		return err
	}
	backups := list.(*metav1.PartialObjectMetadataList)
	newer := backups.Items[0].DeepCopy()
	newer.Name = "newer"
	newer.UID = "newer"
	newer.CreationTimestamp.Time = newer.CreationTimestamp.Add(time.Hour)
	newer.Labels[backupsv1alpha1.LabelVerification] = backupsv1alpha1.VerificationVerified
	newer.Annotations = nil
	backups.Items = append(backups.Items, *newer)
	return nil
}

func TestBackupIsVerified(t *testing.T) {
	w := newFixture(t)
	b := w.backup("b", map[string]string{verificationpolicy.ParameterLevel: "Verified"})
	w.existsErr = store.Failed("HEAD", store.ErrUnavailable, "")
	result, err := w.reconcile(b)
	require.NoError(t, err)
	require.Equal(t, minRetry, result.RequeueAfter)
	w.requireState(b, "Pending", "Ready", map[string]string{"Ready": good, "Stored": "Unknown StoreUnavailable"})
	w.writes.Store(0)
	_, err = w.reconcile(b)
	require.NoError(t, err)
	require.Zero(t, w.writes.Load(), "each write triggers a reconcile, so a redundant one would loop")

	w.existsErr = nil
	w.writes.Store(0)
	w.lose.Store(1)
	_, err = w.reconcile(b)
	require.ErrorIs(t, err, errLost)
	_, err = w.reconcile(b)
	require.NoError(t, err, "what was written is not done again")
	require.EqualValues(t, 1, w.writes.Load(), "conditions, label and annotation are one write")
	w.requireState(b, "Stored", "Ready", map[string]string{"Ready": good, "Stored": good})
	ready := meta.FindStatusCondition(b.Status.Conditions, "Ready")

	w.verifyErr = fault.Transientf(backupsv1alpha1.ReasonWorkerUnavailable, "its Pod is not scheduled")
	w.dequeue(b)
	w.requireState(b, "Stored", "Ready", map[string]string{"Ready": good, "Stored": good, "Verified": "Unknown WorkerUnavailable"})
	w.verifyErr = nil
	w.now = w.now.Add(time.Minute)
	w.dequeue(b)
	w.requireState(b, "Verified", "Ready", map[string]string{"Ready": good, "Stored": good, "Verified": "True Succeeded"})
	require.Equal(t, ready.LastTransitionTime, meta.FindStatusCondition(b.Status.Conditions, "Ready").LastTransitionTime,
		"its time is that of the backup")
	require.NotContains(t, b.Annotations, backupsv1alpha1.AnnotationNextVerification)
	w.now = w.now.Add(time.Minute)
	require.Equal(t, maxRetry, w.dequeue(b).RequeueAfter, "nothing is left to do")
}

func TestDamagedBackupIsRetakenOnce(t *testing.T) {
	w := newFixture(t)
	plan := &backupsv1alpha1.Plan{Namespace: w.namespace, Name: "nightly"}
	plan.Spec.ApplicationRef = corev1.TypedLocalObjectReference{Kind: "Etcd", Name: "etcd"}
	plan.Spec.BackupClassName = "class"
	require.NoError(t, w.r.Create(t.Context(), plan))
	b := w.backup("b", map[string]string{verificationpolicy.ParameterLevel: "Verified"})
	_, err := w.reconcile(b)
	require.NoError(t, err)
	w.verifyErr = fault.Terminalf(backupsv1alpha1.ReasonArtifactChecksumMismatch, "another sum")
	w.dequeue(b)
	require.Equal(t, 2, w.reads, "a single damaged download does not fail a Backup")
	bad := "False ArtifactChecksumMismatch"
	w.requireState(b, "Failed", "Failed", map[string]string{
		"Ready": bad, "Stalled": "True ArtifactChecksumMismatch", "Stored": good, "Verified": bad,
	})
	job := &backupsv1alpha1.BackupJob{}
	require.NoError(t, w.r.Get(t.Context(), client.ObjectKey{Namespace: w.namespace, Name: "b-again"}, job))
	require.Equal(t, "class", job.Spec.BackupClassName)

	again := w.backup("b-again", map[string]string{verificationpolicy.ParameterLevel: "Verified"})
	w.existsErr = store.Failed("HEAD", store.ErrNotFound, "")
	_, err = w.reconcile(again)
	require.NoError(t, err)
	w.requireState(again, "Failed", "Failed", map[string]string{
		"Ready": "False ObjectNotFound", "Stalled": "True ObjectNotFound", "Stored": "False ObjectNotFound",
	})
	require.Error(t, w.r.Get(t.Context(), client.ObjectKey{Namespace: w.namespace, Name: "b-again-again"}, job))

	// A user has repaired the first one, and requests a verification.
	w.verifyErr = nil
	w.now = w.now.Add(time.Minute)
	asked := client.RawPatch(types.MergePatchType, []byte(`{"metadata":{"annotations":{"`+backupsv1alpha1.AnnotationNextVerification+`":"now"}}}`))
	require.NoError(t, w.r.Patch(t.Context(), b, asked))
	w.dequeue(b)
	w.requireState(b, "Verified", "Ready", map[string]string{"Ready": good, "Stored": good, "Verified": "True Succeeded"})
}
