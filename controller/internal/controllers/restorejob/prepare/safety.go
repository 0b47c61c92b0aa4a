package prepare

import (
	"context"
	"errors"
	"fmt"
	"time"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy"
	"github.com/cozy-etcd/cozy-etcd/backupstrategy/store"
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	etcdv1alpha2 "github.com/cozy-etcd/cozy-etcd/controller/api/etcdoperator/v1alpha2"
	"github.com/cozy-etcd/cozy-etcd/controller/fault"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/location"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/verifier"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/controllers/restorejob/state"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/controllers/restorejob/step"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/controllers/restorejob/world"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/checkpoint"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/staging"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/statemachine"
)

// SafetyRows take a copy of a live cluster that can serve, as a Backup, and prepare it, so that after the deletion no step needs room or luck for it.
var SafetyRows = []step.Row{
	statemachine.On("AwaitQuorum", func(s state.Observed) bool {
		return undecided(s) && s.Cluster != nil && !s.Quorum.CanServe() && s.Now.Before(s.QuorumAwaited())
	}, awaitQuorum),
	statemachine.On("SkipSafety", func(s state.Observed) bool { return undecided(s) && (s.Cluster == nil || !s.Quorum.CanServe()) }, skipSafety),
	statemachine.On("IntendSafety", undecided, intendSafety),
	statemachine.On("SafetyFailed", func(s state.Observed) bool { return uncopied(s) && s.Safety.Problem != "" }, safetyFailed),
	statemachine.On("RequestSafety", func(s state.Observed) bool { return uncopied(s) && !s.Safety.Exists && !s.Safety.Stored }, requestSafety),
	statemachine.On("AwaitSafety", func(s state.Observed) bool { return uncopied(s) && !s.Safety.Complete && !s.Safety.Stored }, awaitSafety),
	statemachine.On("StoreSafety", func(s state.Observed) bool { return uncopied(s) && !s.Safety.Stored }, storeSafety),
	statemachine.On("AwaitSafetyProof", func(s state.Observed) bool { return uncopied(s) && !s.Safety.Proven && s.Working }, awaitSafetyProof),
	statemachine.On("ProveSafety", func(s state.Observed) bool { return uncopied(s) && !s.Safety.Proven }, proveSafety),
	statemachine.On("AwaitSafetyCopy", func(s state.Observed) bool { return uncopied(s) && s.Working }, awaitSafetyCopy),
	statemachine.On("PrepareSafety", uncopied, prepareSafety),
}

func uncopied(s state.Observed) bool { return !s.Gates.SafetyCopied }

func undecided(s state.Observed) bool { return uncopied(s) && !s.Safety.Decided }

func awaitQuorum(s state.Observed) step.Decision {
	return step.Wait(min(step.Recheck, s.QuorumAwaited().Sub(s.Now)), backupsv1alpha1.ReasonWaitingForQuorum,
		"no safety snapshot can be taken: %s; waiting until %s", s.Votes(), s.QuorumAwaited().UTC().Format(time.RFC3339))
}

func skipSafety(s state.Observed) step.Decision {
	if !replaces(s) {
		return step.Undone(backupsv1alpha1.ReasonNotRunning, "%s", notRunning)
	}
	return step.Intend(ActionSkipSafety, backupsv1alpha1.ReasonSafetySnapshotSkipped, "there is no safety copy: %s", s.WhySkipped())
}

// skipSafety gives the live data up, but not where they are all there.
func (w Preparing) skipSafety(ctx context.Context) error {
	if full, err := w.full(ctx); err != nil {
		return err
	} else if full {
		return fault.Terminalf(backupsv1alpha1.ReasonSafetySnapshotFailed, "no safety snapshot can be taken, "+
			"because the database is full (alarm NOSPACE) and no member is ready. The members have all data. "+
			"Raise spec.options.quotaBackendBytes of the EtcdCluster (chart value quotaBackendBytes), which also clears the alarm; "+
			"or, to discard what the Backup does not have, "+
			"set spec.options.safetySnapshot to false. Then create a new RestoreJob")
	}
	if err := w.awaitIntactMembers(ctx); err != nil {
		return err
	}
	w.Checkpoint.Safety = &checkpoint.Safety{ClusterUID: w.LiveUID(), Skipped: w.Seen.WhySkipped()}
	return w.Records.Save(ctx, w.Checkpoint)
}

func intendSafety(state.Observed) step.Decision {
	return step.Intend(ActionIntendSafety, backupsv1alpha1.ReasonSnapshotRunning, "taking a safety snapshot of the live cluster")
}

// intendSafety names snapshot and Backup before either is made. The Backup has the job's name, or, where a Backup has that already, the snapshot's. A
// restore that the API server would not let come to its end leaves no Backup behind.
func (w Preparing) intendSafety(ctx context.Context) error {
	if replaces(w.Seen) {
		if err := w.Rehearse(ctx); err != nil {
			return err
		}
	}
	return w.planSnapshot(ctx, &checkpoint.Safety{Snapshot: backupstrategy.SnapshotName(w.Job)})
}

func (w Preparing) planSnapshot(ctx context.Context, s *checkpoint.Safety) error {
	s.ClusterUID, s.Backup = w.LiveUID(), w.Job.Name
	taken := &metav1.PartialObjectMetadata{}
	taken.SetGroupVersionKind(backupsv1alpha1.GroupVersion.WithKind("Backup"))
	switch err := w.Reader.Get(ctx, client.ObjectKeyFromObject(w.Job), taken); {
	case err == nil, w.Checkpoint.Pauses() && !s.Final: // the job's name is for the snapshot that has every write
		s.Backup = s.Snapshot
	case !apierrors.IsNotFound(err):
		return fmt.Errorf("read Backup %q: %w", w.Job.Name, err)
	}
	if err := w.unusedSnapshot(ctx, s.Snapshot); err != nil {
		return err
	}
	s.Source = w.Checkpoint.Source
	s.Source.SizeBytes, s.Source.Checksum = 0, ""
	s.Source.Key = world.DestinationBeside(w.Checkpoint.Source).ObjectKey(s.Snapshot)
	if err := w.mayStore(ctx, w.Job.Namespace, s.Source); err != nil {
		return err
	}
	w.Checkpoint.Safety = s
	return w.Records.Save(ctx, w.Checkpoint)
}

// unusedSnapshot refuses a safety snapshot that was there before this run meant to take one, as where the record of an earlier attempt was removed: it lacks
// what was written since.
func (w Preparing) unusedSnapshot(ctx context.Context, name string) error {
	old := &metav1.PartialObjectMetadata{}
	old.SetGroupVersionKind(etcdv1alpha2.GroupVersion.WithKind("EtcdSnapshot"))
	err := w.Reader.Get(ctx, types.NamespacedName{Namespace: w.Job.Namespace, Name: name}, old)
	switch {
	case apierrors.IsNotFound(err):
		return nil
	case err != nil:
		return fmt.Errorf("read EtcdSnapshot %q: %w", name, err)
	}
	return fault.Terminalf(backupsv1alpha1.ReasonSafetySnapshotFailed,
		"there is no safety copy of the live cluster: EtcdSnapshot %q was there before this restore asked for one, and may be older than the data; create a new RestoreJob", name)
}

// mayStore asks for the copy's object as the operator's Job does before it writes, and whose end tells nobody why. Anything but a denial is left to the Job.
func (w Preparing) mayStore(ctx context.Context, namespace string, copied location.Source) error {
	ctx, cancel := context.WithTimeout(ctx, staging.ConfirmTimeout)
	defer cancel()
	err := w.Artifacts.Confirm(ctx, namespace, copied, verifier.Prepared{Key: copied.Key})
	if !errors.Is(err, store.ErrForbidden) {
		return nil
	}
	return fault.Terminalf(backupsv1alpha1.ReasonListBucketForbidden,
		"the credentials cannot tell whether %q exists, so no safety snapshot can be stored with them: grant s3:ListBucket on the bucket, or set spec.options.safetySnapshot to false: %w", copied.Key, err)
}

// safetyAdvice ends every message about a safety snapshot that fails.
const safetyAdvice = "remove the cause, or set spec.options.safetySnapshot to false, and create a new RestoreJob"

func safetyFailed(s state.Observed) step.Decision {
	return step.Undone(backupsv1alpha1.ReasonSafetySnapshotFailed, "there is no safety copy of the live cluster: %s; %s. %s", s.Safety.Problem, safetyAdvice, state.Sentence(s.AsItWas()))
}

// safetyError gives a hopeless error the one reason that says what to do about it.
func safetyError(err error) error {
	if fault.ClassOf(err) != fault.Terminal {
		return err
	}
	return fault.Terminalf(backupsv1alpha1.ReasonSafetySnapshotFailed, "there is no safety copy of the live cluster (%s): %w; %s", fault.ReasonOf(err, ""), err, safetyAdvice)
}

// safely gives a hopeless error of a safety copy the reason that says what to do about it.
func safely(do func(Preparing, context.Context) error) func(Preparing, context.Context) error {
	return func(w Preparing, ctx context.Context) error { return safetyError(do(w, ctx)) }
}

func requestSafety(s state.Observed) step.Decision {
	return step.Do(ActionRequestSafety, backupsv1alpha1.ReasonSnapshotRunning, "asking the operator for the safety snapshot %q", s.Safety.Name)
}

func (w Preparing) requestSafety(ctx context.Context) error {
	facts, err := w.Maker().Facts(ctx, w.Cluster)
	if err != nil {
		return err
	}
	snapshot, err := SafetySnapshot(w.Job, w.Checkpoint, facts)
	if err != nil {
		return err
	}
	return w.Maker().Submit(ctx, w.Job, snapshot)
}

// SafetySnapshot is what a restore asks for before it deletes anything.
func SafetySnapshot(job *backupsv1alpha1.RestoreJob, rec *checkpoint.Checkpoint, facts backupstrategy.Facts) (*etcdv1alpha2.EtcdSnapshot, error) {
	snapshot, err := backupstrategy.NewSnapshot(backupstrategy.SnapshotRequest{
		Job: job, Cluster: rec.Application, Strategy: rec.Strategy, Parameters: rec.Parameters, Destination: world.DestinationBeside(rec.Source), Facts: facts,
	})
	if err != nil {
		return nil, err
	}
	snapshot.Name = rec.Safety.Snapshot
	return snapshot, nil
}

func awaitSafety(s state.Observed) step.Decision {
	detail := ""
	if s.Safety.Detail != "" {
		detail = " (" + s.Safety.Detail + ")"
	}
	return step.Wait(step.Recheck, backupsv1alpha1.ReasonSnapshotRunning, "safety snapshot %q is with the etcd operator%s", s.Safety.Name, detail)
}

func storeSafety(s state.Observed) step.Decision {
	return step.Do(ActionStoreSafety, backupsv1alpha1.ReasonSnapshotRunning, "making Backup %q of the safety snapshot", s.Safety.Backup)
}

func (w Preparing) storeSafety(ctx context.Context) error {
	request, err := SafetyBackup(w.Job, w.Checkpoint, w.Safety.Snapshot)
	if err != nil {
		return err
	}
	return w.Maker().Keep(ctx, request)
}

// SafetyBackup gathers what the Backup of a complete safety snapshot is made from.
func SafetyBackup(job *backupsv1alpha1.RestoreJob, rec *checkpoint.Checkpoint, snapshot *etcdv1alpha2.EtcdSnapshot) (backupstrategy.BackupRequest, error) {
	group := backupsv1alpha1.DefaultApplicationGroup
	return backupstrategy.FromSnapshot(backupstrategy.BackupRequest{
		Name: rec.Safety.Backup, Namespace: job.Namespace, Labels: backupstrategy.OwnerLabels(job),
		ApplicationRef: corev1.TypedLocalObjectReference{APIGroup: &group, Kind: backupsv1alpha1.EtcdApplicationKind, Name: rec.Application},
	}, snapshot)
}
