package steps

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"sigs.k8s.io/controller-runtime/pkg/controller/controllerutil"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	etcdv1alpha2 "github.com/cozy-etcd/cozy-etcd/controller/api/etcdoperator/v1alpha2"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/lineage"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/controllers/restorejob/state"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/domain/lock"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/etcd/members"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/checkpoint"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/clusterspec"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/targets"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/statemachine"
)

// StartRules queue the job, take the application's lock and create the checkpoint.
var StartRules = []Rule{
	{
		Name: "QueueLimit",
		When: queuedTooLong,
		Then: func(s state.Observed) Decision {
			return Decide.Fail(backupsv1alpha1.ReasonQueueLimitExceeded,
				"the restore could not start within %s: %s; nothing was changed",
				s.Lock.Limit, cmp.Or(s.Marks.OtherRestore, s.Lock.Ahead))
		},
	},
	{
		Name: "ExpiredUntouched",
		When: state.Observed.Expired,
		Then: func(s state.Observed) Decision {
			return Decide.Fail(backupsv1alpha1.ReasonDeadlineExceeded,
				"the restore could not begin within %s%s; nothing was changed", s.Timeout(), LastStateNote(s))
		},
	},
	unmarkRule,
	yieldLockRule,
	awaitCozystackRule,
	{Name: "Queue", When: state.Observed.Queued, Then: decideQueue},
	{
		Name: "AddFinalizer",
		When: func(s state.Observed) bool { return !s.Job.Finalizer || s.Request.LacksRunAs },
		Then: decideAddFinalizer,
	},
	{Name: "Lock", When: lacksLock, Then: decideLock},
	{
		Name: "Start",
		When: func(s state.Observed) bool { return s.Job.StartedAt.IsZero() },
		Then: decideStart,
	},
	markRule,
	{
		Name: "Capture",
		When: Always,
		Then: func(s state.Observed) Decision {
			return Persist("Capture", capture, backupsv1alpha1.ReasonCapturing,
				"capturing the cluster's spec from: %s", s.Request.SpecFrom)
		},
	},
}

// RecaptureRules keep the lock and the captured spec current until data are changed.
var RecaptureRules = []Rule{
	// This rule applies if the Lease was deleted, and another job has taken the lock since.
	{Name: "AwaitLock", When: state.Observed.Queued, Then: decideQueue},
	{Name: "LockAgain", When: lacksLock, Then: decideLock},
	{
		Name: "Recapture",
		When: CaptureIsStale,
		Then: func(state.Observed) Decision {
			return Persist("Capture", capture, backupsv1alpha1.ReasonCapturing,
				"the cluster was changed since it was captured: capturing it again")
		},
	},
	{
		Name: "ShowCaptured",
		When: func(s state.Observed) bool { return s.Job.CapturedDigest != s.Checkpoint.SHA256 },
		Then: func(s state.Observed) Decision {
			return WithStatus(Persist("ShowCaptured", nil, backupsv1alpha1.ReasonCapturing,
				"the cluster's spec is captured, sha256 %s", s.Checkpoint.SHA256))
		},
	},
}

// AnnotateRefused returns rules that annotate a job before they fail it. Otherwise a copy of the job would run once
// the cause of the refusal is gone. The finalizer comes with the annotation, which alone means that the job has ended.
func AnnotateRefused(groups ...[]Rule) []Rule {
	annotate := decideAddFinalizer(state.Observed{}).Action
	rules := slices.Concat(groups...)
	for i, rule := range rules {
		rules[i].Then = func(s state.Observed) Decision {
			d := rule.Then(s)
			if d.Verb == statemachine.Fail && s.Request.LacksRunAs {
				return d.WithAction(annotate)
			}
			return d
		}
	}
	return rules
}

func decideAddFinalizer(state.Observed) Decision {
	return Do("AddFinalizer", addFinalizer, backupsv1alpha1.ReasonCapturing, "adding the finalizer to the RestoreJob")
}

// queuedTooLong reports whether a job that has not started has waited beyond the queue limit.
func queuedTooLong(s state.Observed) bool {
	waitsToStart := (s.Queued() || s.AwaitsCozystack()) && s.Job.StartedAt.IsZero()
	return waitsToStart && !s.Now.Before(s.QueueEnd())
}

func lacksLock(s state.Observed) bool { return !s.Lock.Mine }

func decideQueue(s state.Observed) Decision {
	return Decide.Wait(Recheck, backupsv1alpha1.ReasonWaitingForLock, "%s", s.Lock.Ahead)
}

func decideLock(state.Observed) Decision {
	return Do("Lock", takeLock, backupsv1alpha1.ReasonWaitingForLock, "taking the lock of the application")
}

// decideStart sets status.startedAt, from which the deadline counts.
func decideStart(s state.Observed) Decision {
	d := WithStatus(Persist("Start", nil, backupsv1alpha1.ReasonProgressing, "the restore has started"))
	d.Starts = true
	if s.Request.SpecFrom != "" {
		d.Message = fmt.Sprintf("the restore has started; the cluster's spec comes from: %s", s.Request.SpecFrom)
	}
	d.Message += verificationNote(s.Request.Backup.Verification)
	return d
}

// verificationNote mentions a Backup that has not passed a test restore.
func verificationNote(label string) string {
	switch label {
	case backupsv1alpha1.VerificationRestorable:
		return ""
	case backupsv1alpha1.VerificationFailed:
		return "; the Backup failed its last verification, which is repeated now"
	case backupsv1alpha1.VerificationVerified:
		return "; the Backup was verified, but has had no test restore"
	}
	return "; the Backup has not been verified yet, which is done now"
}

// addFinalizer adds the job's finalizers, labels the job as run by this controller, and annotates it with its own UID.
func addFinalizer(ctx context.Context, rc *Context) error {
	before := rc.Job.DeepCopy()
	controllerutil.AddFinalizer(rc.Job, backupsv1alpha1.RestoreFinalizer)

	// When a user restores a Kubernetes application, package delegation creates a second RestoreJob for the etcd, the
	// delegate. The delegate must stay until the user's job has its result. So it gets a second finalizer, which
	// package delegation removes.
	requester := rc.Job.Annotations[backupsv1alpha1.AnnotationRequester]
	isDelegate := requester != "" && rc.Job.Name == backupsv1alpha1.DelegateName(requester)
	if isDelegate && rc.Job.DeletionTimestamp.IsZero() {
		controllerutil.AddFinalizer(rc.Job, backupsv1alpha1.ResultFinalizer)
	}

	metav1.SetMetaDataLabel(&rc.Job.ObjectMeta, backupsv1alpha1.LabelDriver, backupsv1alpha1.LabelDriverUs)

	// A copy of the job must restore nothing. It is recognized by this annotation, which then differs from its own UID.
	// A dry run gets no annotation, because a user may copy it to run the restore.
	if !rc.Request.Options.DryRun {
		metav1.SetMetaDataAnnotation(&rc.Job.ObjectMeta, backupsv1alpha1.AnnotationRunAs, string(rc.Job.UID))
	}
	return rc.patchJob(ctx, before)
}

func takeLock(ctx context.Context, rc *Context) error {
	rc.Lock.Acquire(lock.RestoreClaim(rc.Job))
	return rc.Locks.Save(ctx, rc.Lock)
}

// CaptureIsStale reports whether the cluster was edited, replaced, created or deleted since it was captured.
func CaptureIsStale(s state.Observed) bool {
	if s.Cluster == nil {
		return s.OldUID() != ""
	}
	return s.Cluster.UID != s.OldUID() || !s.Cluster.Captured
}

// capture creates the checkpoint, or updates the cluster in it.
func capture(ctx context.Context, rc *Context) error {
	cp := rc.Checkpoint
	if cp == nil {
		cp = rc.newCheckpoint()
		cp.HalfRestored = rc.halfRestoredToHold(ctx, cp.HalfRestored)
		if err := cp.SetCluster(rc.Request.Spec); err != nil {
			return err
		}
	}

	// An existing cluster takes precedence over any other source of the spec.
	if rc.Cluster != nil {
		cp.SpecFrom = checkpoint.FromLive
		cp.SpecWarning = ""
		cp.Supersedes = ""
		if err := cp.SetCluster(clusterspec.Capture(rc.Cluster)); err != nil {
			return err
		}
	}

	if err := rc.recordPreviousCluster(ctx, cp); err != nil {
		return err
	}
	return rc.Checkpoints.Save(ctx, cp)
}

// newCheckpoint returns the checkpoint for the job's request, still without the cluster.
func (rc *Context) newCheckpoint() *checkpoint.Checkpoint {
	cp := &checkpoint.Checkpoint{
		Job:         checkpoint.Job{Namespace: rc.Job.Namespace, Name: rc.Job.Name, UID: rc.Job.UID},
		Application: rc.Application(),
		CreatedAt:   metav1.NewTime(rc.Now()),
		BeganAt:     metav1.NewMicroTime(rc.Now()),
		BackupUID:   rc.Request.Backup.UID,
		Options:     rc.Request.Options,
		Guards:      guardsFor(rc.Job, rc.Request.Options),
		SpecFrom:    rc.State.Request.SpecFrom,
		SpecWarning: rc.Request.SpecWarning,
		HighWater:   rc.Lock.HighWater,
	}
	cp.Contested = rc.Contested
	targets.SetBackup(cp, rc.Request.Backup, rc.Request.Source, rc.Cluster)

	if older := rc.Request.Older; older != nil {
		cp.Supersedes = checkpoint.Name(older.Job.UID)
		cp.HighWater = max(cp.HighWater, older.HighestRevision())
	}
	return cp
}

// guardsFor returns the protections of a new restore. A migration and a quorum recovery restore the data that etcd has
// now, and the command recover decides about each control plane itself.
func guardsFor(job *backupsv1alpha1.RestoreJob, options checkpoint.Options) checkpoint.Guards {
	if options.Live() {
		return checkpoint.Guards{}
	}
	ofRequest := job.Annotations[backupsv1alpha1.AnnotationGeneratedJob] == job.Name
	ofRecover := metav1.HasAnnotation(job.ObjectMeta, backupsv1alpha1.AnnotationRecovery)
	restoresOlderData := !ofRequest && !options.RequireUnmodified
	return checkpoint.Guards{Neighbors: restoresOlderData && !ofRecover, SharedKey: restoresOlderData}
}

// recordPreviousCluster notes in the checkpoint which cluster exists before the restore, or that none does.
func (rc *Context) recordPreviousCluster(ctx context.Context, cp *checkpoint.Checkpoint) error {
	if rc.LiveUID() != cp.PreviousUID {
		delete(cp.Steps, checkpoint.StepRetainVolumes) // Another cluster has other volumes.
	}

	cp.PreviousLineage = lineage.OfCluster(rc.Cluster)
	if rc.Cluster == nil {
		cp.PreviousUID = ""
		cp.PreviousClusterID = ""
		cp.MemberConfig = nil
		return nil
	}

	cp.PreviousUID = rc.Cluster.GetUID()
	cp.PreviousClusterID = rc.State.Cluster.ClusterID
	config, err := rc.runningSettings(ctx, rc.Cluster)
	if err != nil {
		return err
	}
	cp.MemberConfig = config
	if !cp.Live() {
		cp.SpecWarning, err = rc.pendingEditsWarning(ctx)
	}
	return err
}

// runningSettings returns the version and resources of the first ready member, or nil if no member is ready. A rollback
// uses these settings, because they are known to work. The settings in the cluster's spec may never have been applied.
func (rc *Context) runningSettings(
	ctx context.Context, cluster *unstructured.Unstructured,
) (*checkpoint.MemberConfig, error) {
	clusterMembers, err := members.Of(ctx, rc.Uncached, cluster)
	if err != nil {
		return nil, err
	}
	member := firstReadyMember(clusterMembers)
	if member == nil {
		return nil, nil
	}
	config := &checkpoint.MemberConfig{Version: member.Spec.Version, Resources: member.Spec.Resources}

	// The namespace's limits may have changed since the member was created. If they no longer admit its resources, the
	// config leaves the resources out. A rollback then uses those in the cluster's spec.
	asRunning, err := etcdv1alpha2.ClusterOf(cluster)
	if err != nil {
		return nil, err
	}
	asRunning.Spec.Resources = config.Resources
	limits, err := rc.Preflight().LimitsOf(ctx, cluster.GetNamespace())
	if err != nil {
		return nil, err
	}
	const clusterExists = true
	refusal, err := rc.Preflight().Refusal(ctx, limits, asRunning, clusterExists)
	if err != nil {
		return nil, err
	}
	if refusal != "" {
		config.Resources = corev1.ResourceRequirements{}
	}
	return config, nil
}

func firstReadyMember(clusterMembers []etcdv1alpha2.EtcdMember) *etcdv1alpha2.EtcdMember {
	for i := range clusterMembers {
		member := &clusterMembers[i]
		if members.Reported(member).ReportedReady() {
			return member
		}
	}
	return nil
}
