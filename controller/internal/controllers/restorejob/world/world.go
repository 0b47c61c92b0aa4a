// Package world reads everything that a restore has to know.
package world

import (
	"context"
	"fmt"
	"maps"
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/client-go/tools/events"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/controller/controllerutil"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy/artifact"
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/location"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/snapshots"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/controllers/restorejob/state"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/etcd"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/etcd/members"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/platform/flux"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/platform/kamaji"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/checkpoint"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/clusterspec"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/keysync"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/preflight"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/staging"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/lock"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/statemachine"
)

// Sources tells which object in S3 a Backup means, by the administrator's word and not the Backup's alone. A terminal fault says why it may not be read.
type Sources interface {
	Source(ctx context.Context, backup *backupsv1alpha1.Backup) (location.Source, error)
	// Method is how a Backup is restored where the job does not say it; empty where nobody else does either.
	Method(ctx context.Context, backup *backupsv1alpha1.Backup) (string, error)
}

// Tools are what a restore works with.
type Tools struct {
	Client  client.Client
	Reader  client.Reader // uncached
	Records *checkpoint.Store
	Sources Sources
	// Locks of the applications, read uncached.
	Locks *lock.Store
	// QueueLimit is how long a job waits for the lock; 0 means 24 hours.
	QueueLimit time.Duration
	// MissingFence lets a restore delete a cluster although the API server does not refuse an empty one.
	MissingFence bool
	// MendCertificates lets safety snapshots add a name to a server certificate that lacks it.
	MendCertificates bool
	// Artifacts is the object store with the scratch folder, and Background where the long work on them is done.
	Artifacts  staging.Artifacts
	Background *statemachine.Background[*checkpoint.Checkpoint]
	Dialer     etcd.Dialer
	// WriteBacks are the restores into a running etcd.
	WriteBacks *keysync.Desk
	TLS        members.TLSConfig
	Events     events.EventRecorder
	Now        func() time.Time
	// RestoreMinors tells the etcd minors that the running operator can restore, such as 3.6.
	RestoreMinors func(context.Context) ([]string, error)
	// OperatorRuns is an error where nobody would recreate a deleted cluster; nil means that it is not known.
	OperatorRuns func(context.Context) error
}

// NewBackground is where the long steps of restores run.
func NewBackground() *statemachine.Background[*checkpoint.Checkpoint] {
	return statemachine.NewBackground[*checkpoint.Checkpoint](artifact.OnWaiting)
}

// Members asks etcd's members.
func (t *Tools) Members() *members.Asker {
	return &members.Asker{Reader: t.Reader, Dialer: t.Dialer, TLS: t.TLS}
}

// Preflight looks whether a cluster that is made anew could start.
func (t *Tools) Preflight() *preflight.Checks { return &preflight.Checks{Reader: t.Reader} }

// Planes finds the control planes that use an etcd.
func (t *Tools) Planes() *kamaji.Finder { return &kamaji.Finder{Reader: t.Reader} }

// Copies looks after the copies of this reconciler's restores.
func (t *Tools) Copies() *staging.Copies {
	return &staging.Copies{Records: t.Records, Reader: t.Reader, Artifacts: t.Artifacts, Background: t.Background, Over: Over, Events: t.Events, Now: t.Now}
}

// Maker makes snapshots and Backups.
func (t *Tools) Maker() snapshots.Maker {
	return snapshots.Maker{Client: t.Client, Reader: t.Reader, Etcd: t.Dialer, Store: t.Artifacts, MendCertificates: t.MendCertificates}
}

// WaitLimit is how long a restore waits for its turn.
func (t *Tools) WaitLimit() time.Duration {
	if t.QueueLimit == 0 {
		return lock.DefaultQueueLimit
	}
	return t.QueueLimit
}

// World is what a pass has read: the facts, and the objects behind them for whoever acts.
type World struct {
	*Tools
	Seen state.Observed
	// Saved is the record as it was read.
	Saved *checkpoint.Checkpoint

	Job        *backupsv1alpha1.RestoreJob
	Checkpoint *checkpoint.Checkpoint
	Request    *request
	Cluster    *unstructured.Unstructured
	Release    *flux.Release
	// Report is the ConfigMap of this job's report; nil where there is none, or where it was not looked for.
	Report *metav1.PartialObjectMetadata
	// Consumers is the record's list, brought up to date with the Pods that are there.
	Consumers *kamaji.Consumers
	Lock      *lock.Lock
	Safety    safetyObjects
	Volumes   []corev1.PersistentVolume
	// Sleepers are the control planes that sleep while their keys are written, or are to wake.
	Sleepers []*kamaji.Plane
}

// KeepRecord copies what a step may change before it saves: where the step fails, only what is saved counts.
func (w *World) KeepRecord() *checkpoint.Checkpoint {
	if w.Checkpoint == nil {
		return nil
	}
	kept := *w.Checkpoint
	kept.Steps = maps.Clone(kept.Steps)
	kept.Safety = copyOf(kept.Safety)
	kept.Prepared = copyOf(kept.Prepared)
	return &kept
}

func copyOf[T any](p *T) *T {
	if p == nil {
		return nil
	}
	c := *p
	return &c
}

// Over spares finished jobs every read.
func Over(job *backupsv1alpha1.RestoreJob) bool {
	s := state.Observed{Job: JobFacts(job)}
	return state.Terminal(s) && !s.HoldsJob()
}

// Observe reads the world. Everything but the strategy and classes comes uncached: a decision to delete must not rest on a stale cache.
func (t *Tools) Observe(ctx context.Context, job *backupsv1alpha1.RestoreJob) (*World, error) {
	now := t.Now()
	w := &World{Tools: t, Job: job, Seen: state.Observed{Now: now, Awake: t.Background.ActiveSince(now), Job: JobFacts(job)}}
	var err error
	if w.Checkpoint, err = t.Records.Get(ctx, job.UID); err != nil {
		return nil, err
	}
	if w.Checkpoint == nil && w.Seen.Cleared() {
		return w, nil
	}
	if err := w.observeNamespace(ctx); err != nil {
		return nil, err
	}
	if w.Checkpoint == nil {
		if err := w.observeRequest(ctx); err != nil {
			return nil, err
		}
	}
	application := w.Application()
	if application == "" {
		return w, nil
	}
	for _, look := range []func(context.Context) error{
		w.ObserveCluster, w.ObserveRelease, w.observeSpec, w.ObserveRecord, w.observeRemains, w.observeMembers, w.ObserveReport, w.observeConsumers,
		w.observeLock, w.observeChoice,
	} {
		if err := look(ctx); err != nil {
			return nil, err
		}
	}
	if err := w.observeArtifact(ctx); err != nil {
		return nil, err
	}
	w.observeFence(ctx)
	return w, w.observePlanes(ctx)
}

// observeArtifact reads from the record how far the artifact is.
func (w *World) observeArtifact(ctx context.Context) error {
	rec := w.Checkpoint
	if rec == nil {
		return nil
	}
	w.Seen.Working = w.Background.Running(w.Job.UID)
	w.Seen.Gates.Proven, w.Seen.Gates.Prepared = rec.Proof != nil, rec.Prepared.Stored() || rec.Live()
	if err := w.observeSafety(ctx); err != nil {
		return err
	}
	if err := w.observeVolumes(ctx); err != nil {
		return err
	}
	if rec.Proof == nil || !state.Reversible(w.Seen) {
		return nil
	}
	if problem, err := w.refusal(ctx); problem != nil || err != nil {
		w.Seen.Unfit = problem
		return err
	}
	if rec.Live() {
		w.Seen.Unfit = unwritable(rec)
		return nil
	}
	var err error
	w.Seen.Unfit, err = w.unfit(ctx)
	return err
}

// Application is the name of the application, its EtcdCluster and, as a rule, its HelmRelease; empty while it is not known to be one of ours.
func (w *World) Application() string {
	switch {
	case w.Checkpoint != nil:
		return w.Checkpoint.Application
	case w.Request.Backup != nil && w.Seen.Request.Backup.Etcd:
		return w.Request.Backup.Spec.ApplicationRef.Name
	}
	return ""
}

// JobFacts tells what the RestoreJob itself says.
func JobFacts(job *backupsv1alpha1.RestoreJob) state.JobFacts {
	f := state.JobFacts{
		Deleting:       !job.DeletionTimestamp.IsZero(),
		Finalizer:      controllerutil.ContainsFinalizer(job, backupsv1alpha1.RestoreFinalizer),
		StockFinalizer: hasStockFinalizer(job),
		Phase:          job.Status.Phase,
		CreatedAt:      job.CreationTimestamp.Time,
		Deleted:        meta.FindStatusCondition(job.Status.Conditions, backupsv1alpha1.ConditionDeleted) != nil,
		Reported:       meta.IsStatusConditionTrue(job.Status.Conditions, backupsv1alpha1.ConditionReported),
		Serving:        meta.IsStatusConditionTrue(job.Status.Conditions, backupsv1alpha1.ConditionServing),
		RollbackShown:  meta.FindStatusCondition(job.Status.Conditions, backupsv1alpha1.ConditionRolledBack) != nil,
	}
	f.Busy = meta.IsStatusConditionTrue(job.Status.Conditions, backupsv1alpha1.ConditionReconciling)
	switch ready := meta.FindStatusCondition(job.Status.Conditions, backupsv1alpha1.ConditionReady); {
	case ready == nil:
	case f.Busy:
		f.Trouble = ready.Message
	default:
		f.Verdict, f.Well, f.Told = ready.Reason, ready.Status == metav1.ConditionTrue, ready.Message
	}
	if uid := job.Annotations[backupsv1alpha1.AnnotationRunAs]; uid != string(job.UID) {
		f.CopyOf = uid
	} else {
		f.Ran = uid != "" && !f.Finalizer
	}
	if job.Status.StartedAt != nil {
		f.StartedAt = job.Status.StartedAt.Time
	}
	return f
}

func hasStockFinalizer(o client.Object) bool {
	return controllerutil.ContainsFinalizer(o, backupsv1alpha1.CozystackCleanupFinalizer) ||
		controllerutil.ContainsFinalizer(o, backupsv1alpha1.CozystackVeleroCleanupFinalizer)
}

func (w *World) observeNamespace(ctx context.Context) error {
	ns := &metav1.PartialObjectMetadata{}
	ns.SetGroupVersionKind(corev1.SchemeGroupVersion.WithKind("Namespace"))
	if err := w.Reader.Get(ctx, types.NamespacedName{Name: w.Job.Namespace}, ns); err != nil {
		return fmt.Errorf("read the namespace: %w", err)
	}
	w.Seen.Namespace.Terminating = !ns.DeletionTimestamp.IsZero()
	return nil
}

// ObserveRecord tells what the record says.
func (w *World) ObserveRecord(ctx context.Context) error {
	rec := w.Checkpoint
	if rec == nil {
		return nil
	}
	f := &state.RecordFacts{
		Timeout: Seconds(rec.TimeoutSeconds), SHA256: rec.SHA256, Revision: rec.StartRevision(), Backup: w.Job.Spec.BackupRef.Name,
		SuspendIntended: rec.Intended(checkpoint.StepSuspend), DeleteIntended: rec.Intended(checkpoint.StepDelete),
		HasRelease: rec.Release != nil, WasSuspended: rec.Release.WasSuspended(),
		Options: rec.Options, FromLive: rec.SpecFrom == checkpoint.FromLive,
	}
	_, f.Unnoted = w.Background.Waiting(w.Job.UID)
	f.Waited = Seconds(rec.WaitedSeconds) + f.Unnoted
	replicas, set := clusterspec.Number(rec.Cluster, "spec", "replicas")
	f.Parked = set && replicas == 0
	f.DeleteAt = rec.Steps[checkpoint.StepDelete].Time
	f.SleepIntended, f.WriteIntended, f.WriteAt, f.Written = rec.Intended(checkpoint.StepSleep), rec.Intended(checkpoint.StepWrite), rec.Steps[checkpoint.StepWrite].Time, rec.Written
	f.SleepAt, f.SleptSeconds, f.Kept = rec.Steps[checkpoint.StepSleep].Time, rec.SleptSeconds, time.Duration(rec.KeptMilliseconds)*time.Millisecond
	f.AsleepAt = rec.AsleepAt.Time
	if rec.GraceUntil != nil {
		f.GraceUntil = rec.GraceUntil.Time
	}
	if rec.Findings != nil {
		f.Warnings = rec.Findings.Warnings
	}
	f.OldUID, f.OldClusterID = former(rec)
	f.Left, f.CopiesOnly = rec.Left, rec.CopiesOnly
	if b := rec.Rollback; b != nil {
		f.RollbackAt, f.Cause = b.At.Time, b.Cause
	}
	if proven := rec.StartProof(); proven != nil {
		f.Keys = proven.Keys
	}
	if rec.Prepared.Pending() {
		f.PreparedKey = rec.Prepared.Key
	}
	if o := rec.Outcome; o != nil {
		f.DecidedAt = o.At.Time
		f.Outcome = &state.OutcomeFacts{Succeeded: o.Succeeded, Resume: o.Resume, Keep: o.Keep, Reason: o.Reason, Message: o.Message}
	}
	w.Seen.Checkpoint = f
	if captured := meta.FindStatusCondition(w.Job.Status.Conditions, backupsv1alpha1.ConditionCaptured); captured != nil && strings.Contains(captured.Message, rec.SHA256) {
		w.Seen.Job.Announced = rec.SHA256
	}
	if rec.Outcome == nil || !rec.Outcome.Succeeded || rec.DryRun || !state.Terminal(w.Seen) {
		return nil
	}
	older, err := w.Records.Outlived(ctx, rec)
	if older != nil {
		f.Superseded = checkpoint.Name(older.Job.UID)
	}
	return err
}
