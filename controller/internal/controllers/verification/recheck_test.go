package verification

import (
	"context"
	"os"
	"runtime"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/tools/events"
	"sigs.k8s.io/yaml"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy"
	"github.com/cozy-etcd/cozy-etcd/backupstrategy/store"
	"github.com/cozy-etcd/cozy-etcd/backupstrategy/verificationpolicy"
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/fault"
)

var (
	verifyOnly = map[string]string{verificationpolicy.ParameterLevel: "Verified"}
	verified   = map[string]string{"Ready": good, "Stored": good, "Verified": "True Succeeded"}
)

func (w *fixture) stored(name string) *backupsv1alpha1.Backup {
	w.t.Helper()
	b := w.backup(name, verifyOnly)
	_, err := w.reconcile(b)
	require.NoError(w.t, err)
	return b
}

func (w *fixture) annotate(b *backupsv1alpha1.Backup, name, value string) {
	w.t.Helper()
	w.read(b)
	metav1.SetMetaDataAnnotation(&b.ObjectMeta, name, value)
	require.NoError(w.t, w.r.Update(w.t.Context(), b))
}

func TestBackupRecoversWhenItsObjectReappears(t *testing.T) {
	w := newFixture(t)
	w.existsErr = store.Failed("HEAD", store.ErrNotFound, "")
	b := w.stored("b")
	require.Equal(t, backupsv1alpha1.BackupFailed, b.Status.Phase)

	w.existsErr = nil
	w.now = w.now.Add(15 * time.Second)
	w.dequeue(b)
	w.requireState(b, "Verified", "Ready", verified)
	require.Contains(t, w.companions, backupstrategy.ManifestSuffix, "it was not written while the object was missing")
	require.NotContains(t, b.Annotations, backupsv1alpha1.AnnotationNextVerification)
}

func TestFailedBackupIsRecheckedWithBackOff(t *testing.T) {
	for name, c := range map[string]struct {
		err     error
		longest time.Duration
	}{
		"missing": {store.Failed("GET", store.ErrNotFound, ""), 24 * time.Hour},
		"corrupt": {fault.Terminalf(backupsv1alpha1.ReasonArtifactHashMismatch, "another hash"), 7 * 24 * time.Hour},
	} {
		t.Run(name, func(t *testing.T) {
			w := newFixture(t)
			b := w.stored("b")
			w.verifyErr = c.err
			var pauses []time.Duration
			for len(pauses) < 60 {
				w.dequeue(b)
				next, err := time.Parse(time.RFC3339, b.Annotations[backupsv1alpha1.AnnotationNextVerification])
				require.NoError(t, err)
				pauses = append(pauses, next.Sub(w.now))
				if w.now = next; pauses[len(pauses)-1] == c.longest {
					break
				}
			}
			require.Equal(t, c.longest, pauses[len(pauses)-1], "%v", pauses)
			require.LessOrEqual(t, pauses[0], 5*time.Minute)
			require.Len(t, w.r.Events.(*events.FakeRecorder).Events, 1, "only the first failure is an event")
			w.verifyErr = nil
			w.dequeue(b)
			w.requireState(b, "Verified", "Ready", verified)
		})
	}
}

func TestBackupsOfEarlierReleaseAreVerified(t *testing.T) {
	for name, reads := range map[string]int{"pending": 1, "stored": 1, "verified": 0, "failed": 1} {
		t.Run(name, func(t *testing.T) {
			w := newFixture(t)
			text, err := os.ReadFile("testdata/f25a9c6/" + name + ".yaml")
			require.NoError(t, err)
			b := &backupsv1alpha1.Backup{}
			require.NoError(t, yaml.UnmarshalStrict(text, b))
			b.Namespace = w.namespace
			w.now = b.Spec.TakenAt.Add(time.Hour)
			require.NoError(t, w.r.Create(t.Context(), b))
			_, err = w.reconcile(b)
			require.NoError(t, err)
			w.dequeue(b)
			w.requireState(b, "Verified", "Ready", verified)
			require.Equal(t, reads, w.reads)
		})
	}
}

// killDuringVerification ends the goroutine of a reconcile while it reads the snapshot, so that nothing after that point runs.
func (w *fixture) killDuringVerification() {
	w.reading = runtime.Goexit
	ended := make(chan struct{})
	go func() {
		defer close(ended)
		_, _ = w.r.verifyNext(w.t.Context(), w.request())
	}()
	<-ended
	w.reading = nil
	w.now = w.now.Add(time.Minute)
}

func TestVerificationThatKillsTheControllerIsAbandoned(t *testing.T) {
	w := newFixture(t)
	b := w.stored("b")
	for range 4 {
		w.killDuringVerification()
	}
	require.Equal(t, 2, w.reads)
	w.read(b)
	w.requireState(b, "Stored", "Ready", map[string]string{"Ready": good, "Stored": good, "Verified": "Unknown VerificationInterrupted"})
	require.Contains(t, meta.FindStatusCondition(b.Status.Conditions, "Verified").Message, "cozy-etcd.io/next-proof=now")

	w.annotate(b, backupsv1alpha1.AnnotationNextVerification, "now")
	w.killDuringVerification()
	w.dequeue(b)
	w.requireState(b, "Verified", "Ready", verified)
	require.Equal(t, map[string]string{backupsv1alpha1.AnnotationDataBytes: `{"total":0}`}, b.Annotations, "a single kill leaves no trace")
}

func TestAttemptsThatEndOrOnlyWaitAreNotCountedAsInterrupted(t *testing.T) {
	w := newFixture(t)
	b := w.stored("b")
	w.verifyErr = context.Canceled // the controller shuts down
	for range 3 {
		w.dequeue(b)
		w.now = w.now.Add(time.Minute)
	}
	w.waiting = runtime.Goexit
	for range 3 {
		w.killDuringVerification()
	}
	w.verifyErr = nil
	w.waiting = nil
	w.dequeue(b)
	w.requireState(b, "Verified", "Ready", verified)
}

func TestUnrelatedEditsKeepTheResult(t *testing.T) {
	w := newFixture(t)
	b := w.stored("b")
	w.waiting = func() { w.annotate(b, "example.org/edited", "while it waits") }
	w.reading = func() {
		w.read(b)
		meta.SetStatusCondition(&b.Status.Conditions, metav1.Condition{Type: "Mirrored", Status: "False", Reason: "CopyPending"})
		require.NoError(t, w.r.Update(t.Context(), b))
		w.annotate(b, backupsv1alpha1.AnnotationNextVerification, "now")
	}
	w.dequeue(b)
	w.requireState(b, "Verified", "Ready", map[string]string{
		"Ready": good, "Stored": good, "Verified": "True Succeeded", "Mirrored": "False CopyPending",
	})
	require.Equal(t, "while it waits", b.Annotations["example.org/edited"])
	require.Equal(t, "now", b.Annotations[backupsv1alpha1.AnnotationNextVerification], "the request may concern a later state of the object")
}

func TestEditsThatMayChangeTheResultDiscardIt(t *testing.T) {
	w := newFixture(t)
	b := w.stored("b")
	w.reading = func() {
		w.read(b)
		b.Status.Artifact.Checksum = "sha256:01"
		require.NoError(t, w.r.Update(t.Context(), b))
	}
	w.dequeue(b)
	w.requireState(b, "Stored", "Ready", map[string]string{"Ready": good, "Stored": good})
	require.NotContains(t, b.Annotations, backupsv1alpha1.AnnotationVerificationAttempts)

	w.now = w.now.Add(time.Minute)
	w.waiting = func() { w.annotate(b, backupsv1alpha1.AnnotationRemove, "true") }
	w.dequeue(b)
	require.Equal(t, 1, w.reads, "a Backup that was marked for deletion while it waited is not downloaded")
}

func TestANamespaceDoesNotWaitForAnother(t *testing.T) {
	w := newFixture(t)
	other := newFixture(t)
	mine := w.stored("b")
	theirs := other.stored("b")
	other.r = w.r
	w.now = other.now
	w.waiting = func() {
		w.waiting = nil
		other.dequeue(theirs)
		other.requireState(theirs, "Verified", "Ready", verified)
		w.read(mine)
		w.requireState(mine, "Stored", "Ready", map[string]string{"Ready": good, "Stored": good})
	}
	w.dequeue(mine)
	w.requireState(mine, "Verified", "Ready", verified)
	require.Equal(t, 2, w.reads)
}
