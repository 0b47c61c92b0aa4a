package finish

import (
	"context"
	"strings"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/log"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/verifier"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/controllers/restorejob/state"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/controllers/restorejob/step"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/checkpoint"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/staging"
)

func discard(s state.Observed) step.Decision {
	return step.Do(ActionDiscard, backupsv1alpha1.ReasonSucceeded, "the prepared copy %s is no longer needed", s.Checkpoint.PreparedKey)
}

func discardSafety(s state.Observed) step.Decision {
	return step.Do(ActionDiscardSafety, backupsv1alpha1.ReasonSucceeded, "the prepared safety copy %s is no longer needed", s.Safety.Key)
}

// discard removes a prepared copy of a record whose restore has ended. It tries once, as the job has to end, too: the sweep goes on.
func (w finishing) discard(ctx context.Context, rec *checkpoint.Checkpoint, prepared *verifier.Prepared) error {
	if err := w.Copies().Remove(ctx, rec, prepared.Key); err != nil {
		prepared.FailedAt = new(metav1.NewTime(w.Now()))
		log.FromContext(ctx).Error(err, "a prepared copy could not be removed", "bucket", rec.Source.Bucket, "key", prepared.Key)
		w.Events.Eventf(w.Job, nil, corev1.EventTypeWarning, backupsv1alpha1.ReasonPreparedObjectLeft, "Restore", "%s", staging.LeftNote(rec, prepared, err))
	} else {
		prepared.Discarded = true
	}
	return w.Records.Save(ctx, rec)
}

func dropSnapshot(s state.Observed) step.Decision {
	return step.Do(ActionDropSnapshot, backupsv1alpha1.ReasonAborted, "nobody waits for the safety snapshot %q any more", s.Safety.Name)
}

func keepRecord(state.Observed) step.Decision {
	return step.Intend(ActionKeepRecord, backupsv1alpha1.ReasonManualActionRequired, "no cluster is there: the captured spec is kept for a new RestoreJob")
}

func forget(state.Observed) step.Decision {
	return step.Do(ActionForget, backupsv1alpha1.ReasonSucceeded, "the restore's record is no longer needed")
}

// forget removes the record, or leaves it to the sweep where there are copies that could not be removed, or that a seed may still read.
func (w finishing) forget(ctx context.Context, rec *checkpoint.Checkpoint) error {
	if len(rec.Copies()) == 0 {
		return w.Records.Delete(ctx, checkpoint.Name(rec.Job.UID))
	}
	rec.CopiesOnly = true
	return w.Records.Save(ctx, rec)
}

func forgetSuperseded(s state.Observed) step.Decision {
	return step.Do(ActionForgetSuperseded, backupsv1alpha1.ReasonSucceeded, "record %s is no longer needed", s.Checkpoint.Superseded)
}

// forgetSuperseded removes a record that an earlier restore kept, and the copies that it had prepared.
func (w finishing) forgetSuperseded(ctx context.Context) error {
	older, err := w.Records.Get(ctx, types.UID(strings.TrimPrefix(w.Seen.Checkpoint.Superseded, checkpoint.Name(""))))
	if older == nil || err != nil {
		return err
	}
	for _, prepared := range older.Copies() {
		if err := w.discard(ctx, older, prepared); err != nil {
			return err
		}
	}
	return w.forget(ctx, older)
}
