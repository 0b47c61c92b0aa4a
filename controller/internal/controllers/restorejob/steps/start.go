package steps

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"fmt"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/meta"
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
)

// StartRules queue the job, take the application's lock and create the checkpoint.
var StartRules = []Rule{
	{Name: "QueueLimit",
		When: func(s state.Observed) bool {
			return s.Queued() && s.Job.StartedAt.IsZero() && !s.Now.Before(s.QueueEnd())
		},
		Then: func(s state.Observed) Decision {
			return Decide.Fail(backupsv1alpha1.ReasonQueueLimitExceeded, "the restore could not start within %s: %s; nothing was changed",
				s.Lock.Limit, s.Lock.Ahead)
		}},
	{Name: "ExpiredUntouched", When: state.Observed.Expired, Then: func(s state.Observed) Decision {
		return Decide.Fail(backupsv1alpha1.ReasonDeadlineExceeded, "the restore could not begin within %s; nothing was changed",
			s.Timeout())
	}},
	{Name: "Queue", When: state.Observed.Queued, Then: decideQueue},
	{Name: "AddFinalizer",
		When: func(s state.Observed) bool { return !s.Job.Finalizer || s.Request.LacksRunAs },
		Then: func(state.Observed) Decision {
			return Do("AddFinalizer", addFinalizer, backupsv1alpha1.ReasonCapturing,
				"adding the finalizer to the RestoreJob")
		}},
	{Name: "Lock",
		When: func(s state.Observed) bool { return !s.Lock.Mine },
		Then: decideLock},
	{Name: "Start",
		When: func(s state.Observed) bool { return s.Job.StartedAt.IsZero() },
		Then: func(s state.Observed) Decision {
			d := WithStatus(Persist("Start", nil, backupsv1alpha1.ReasonProgressing, "the restore has started"))
			d.Starts = true
			if s.Request.SpecFrom != "" {
				d.Message = fmt.Sprintf("the restore has started; the cluster's spec comes from: %s", s.Request.SpecFrom)
			}
			d.Message += verificationNote(s.Request.Backup.Verification)
			return d
		}},
	{Name: "Capture", When: Always, Then: func(s state.Observed) Decision {
		return Persist("Capture", capture, backupsv1alpha1.ReasonCapturing, "capturing the cluster's spec from: %s",
			s.Request.SpecFrom)
	}},
}

// RecaptureRules keep the lock and the captured spec current until data are changed.
var RecaptureRules = []Rule{
	// The Lease was deleted, and another job has taken it.
	{Name: "AwaitLock", When: state.Observed.Queued, Then: decideQueue},
	{Name: "LockAgain",
		When: func(s state.Observed) bool { return !s.Lock.Mine },
		Then: decideLock},
	{Name: "Recapture", When: CaptureIsStale, Then: func(state.Observed) Decision {
		return Persist("Capture", capture, backupsv1alpha1.ReasonCapturing,
			"the cluster was changed since it was captured: capturing it again")
	}},
	{Name: "ShowCaptured",
		When: func(s state.Observed) bool { return s.Job.CapturedDigest != s.Checkpoint.SHA256 },
		Then: func(s state.Observed) Decision {
			return WithStatus(Persist("ShowCaptured", nil, backupsv1alpha1.ReasonCapturing, "the cluster's spec is captured, sha256 %s",
				s.Checkpoint.SHA256))
		}},
}

func decideQueue(s state.Observed) Decision {
	return Decide.Wait(Recheck, backupsv1alpha1.ReasonWaitingForLock, "%s", s.Lock.Ahead)
}

func decideLock(state.Observed) Decision {
	return Do("Lock", takeLock, backupsv1alpha1.ReasonWaitingForLock, "taking the lock of the application")
}

func decideUnlock(state.Observed) Decision {
	return Do("Unlock", unlock, backupsv1alpha1.ReasonSucceeded, "releasing the lock of the application")
}

// addFinalizer also annotates the job with its UID, so that a copy of it restores nothing. A dry run may be copied to run the restore.
func addFinalizer(ctx context.Context, rc *Context) error {
	before := rc.Job.DeepCopy()
	controllerutil.AddFinalizer(rc.Job, backupsv1alpha1.RestoreFinalizer)
	requester := rc.Job.Annotations[backupsv1alpha1.AnnotationRequester]
	isDelegate := requester != "" && rc.Job.Name == backupsv1alpha1.DelegateName(requester)
	if isDelegate && rc.Job.DeletionTimestamp.IsZero() {
		controllerutil.AddFinalizer(rc.Job, backupsv1alpha1.ResultFinalizer) // package delegation removes it
	}
	metav1.SetMetaDataLabel(&rc.Job.ObjectMeta, backupsv1alpha1.LabelDriver, backupsv1alpha1.LabelDriverUs)
	if !rc.Request.Options.DryRun {
		metav1.SetMetaDataAnnotation(&rc.Job.ObjectMeta, backupsv1alpha1.AnnotationRunAs, string(rc.Job.UID))
	}
	return rc.patchJob(ctx, before)
}

func takeLock(ctx context.Context, rc *Context) error {
	rc.Lock.Acquire(lock.RestoreClaim(rc.Job))
	return rc.Locks.Save(ctx, rc.Lock)
}

// unlock releases the lock, and stores on it the highest revision that clients may have seen, and when keys were written.
func unlock(ctx context.Context, rc *Context) error {
	rc.Lock.Release()
	rc.Lock.RaiseHighWater(rc.highestRevisionServed())
	if write, wrote := liveWriteOf(rc.Checkpoint); wrote {
		rc.Lock.RecordWrite(write)
	}
	return rc.Locks.Save(ctx, rc.Lock)
}

// highestRevisionServed ignores a staged snapshot that no cluster was to start from.
func (rc *Context) highestRevisionServed() int64 {
	switch cp := rc.Checkpoint; {
	case cp == nil:
		return 0
	case !cp.HasIntent(checkpoint.StepDelete) && cp.Staged != nil:
		return max(cp.HighWater, cp.Staged.Live)
	default:
		return cp.HighestRevision()
	}
}

// verificationNote mentions a Backup that has not passed a test restore.
func verificationNote(label string) string {
	switch label {
	case backupsv1alpha1.ProofRestorable:
		return ""
	case backupsv1alpha1.ProofFailed:
		return "; the Backup failed its last verification, which is repeated now"
	case backupsv1alpha1.ProofVerified:
		return "; the Backup was verified, but has had no test restore"
	}
	return "; the Backup has not been verified yet, which is done now"
}

// CaptureIsStale reports whether the cluster was edited, replaced, created or deleted since it was captured.
func CaptureIsStale(s state.Observed) bool {
	if s.Cluster == nil {
		return s.Checkpoint.OldUID != ""
	}
	return s.Cluster.UID != s.Checkpoint.OldUID || !s.Cluster.Captured
}

// capture creates the checkpoint, or updates the cluster in it.
func capture(ctx context.Context, rc *Context) error {
	cp := rc.Checkpoint
	if cp == nil {
		cp = &checkpoint.Checkpoint{
			Job:         checkpoint.Job{Namespace: rc.Job.Namespace, Name: rc.Job.Name, UID: rc.Job.UID},
			Application: rc.Application(), CreatedAt: metav1.NewTime(rc.Now()), BeganAt: metav1.NewMicroTime(rc.Now()),
			BackupUID: rc.Request.Backup.UID, Options: rc.Request.Options, SpecFrom: rc.State.Request.SpecFrom,
		}
		setBackup(cp, rc.Request.Backup, rc.Request.Source, rc.Cluster)
		cp.HighWater = rc.Lock.HighWater
		if older := rc.Request.Older; older != nil {
			cp.Supersedes, cp.HighWater = checkpoint.Name(older.Job.UID), max(cp.HighWater, older.HighestRevision())
		}
		if err := cp.SetCluster(rc.Request.Spec); err != nil {
			return err
		}
	}
	if rc.Cluster != nil {
		cp.SpecFrom, cp.Supersedes = checkpoint.FromLive, ""
		if err := cp.SetCluster(clusterspec.Capture(rc.Cluster)); err != nil {
			return err
		}
	}
	if rc.LiveUID() != cp.PreviousUID {
		delete(cp.Steps, checkpoint.StepRetainVolumes) // another cluster has other volumes
	}
	cp.PreviousUID, cp.PreviousClusterID, cp.MemberConfig = "", "", nil
	cp.PreviousLineage = lineage.OfCluster(rc.Cluster)
	if rc.Cluster != nil {
		cp.PreviousUID, cp.PreviousClusterID = rc.Cluster.GetUID(), rc.State.Cluster.ClusterID
		var err error
		if cp.MemberConfig, err = rc.runningSettings(ctx, rc.Cluster); err != nil {
			return err
		}
	}
	return rc.Checkpoints.Save(ctx, cp)
}

// runningSettings returns the version and resources of the first ready member, or nil if none is ready.
func (rc *Context) runningSettings(ctx context.Context, cluster *unstructured.Unstructured) (*checkpoint.MemberConfig, error) {
	owned, err := members.Of(ctx, rc.Reader, cluster)
	if err != nil {
		return nil, err
	}
	for i := range owned {
		m := &owned[i]
		if !meta.IsStatusConditionTrue(m.Status.Conditions, etcdv1alpha2.ConditionReady) {
			continue
		}
		ran := &checkpoint.MemberConfig{Version: m.Spec.Version, Resources: m.Spec.Resources}
		asRunning, err := etcdv1alpha2.ClusterOf(cluster)
		if err != nil {
			return nil, err
		}
		asRunning.Spec.Resources = ran.Resources
		limits, err := rc.Preflight().LimitsOf(ctx, cluster.GetNamespace())
		if err != nil {
			return nil, err
		}
		problem, err := rc.Preflight().Refusal(ctx, limits, asRunning, true)
		if problem != "" {
			ran.Resources = corev1.ResourceRequirements{} // they predate the namespace's limits: use those of the spec
		}
		return ran, err
	}
	return nil, nil
}

// liveWriteOf returns when a live restore wrote the keys of control planes. It reports false if they were never half restored.
func liveWriteOf(cp *checkpoint.Checkpoint) (lock.LiveWrite, bool) {
	if cp == nil || cp.Undeletes() || !cp.HasIntent(checkpoint.StepWrite) || (cp.ControlPlane == "" && !cp.AllControlPlanes()) {
		return lock.LiveWrite{}, false
	}
	write := lock.LiveWrite{ControlPlane: cp.ControlPlane, From: cp.Steps[checkpoint.StepWrite]}
	if cp.Written != nil {
		write.Until = cp.Written.At
	}
	if cp.Partial() {
		digest := sha256.Sum256([]byte(cp.Part()))
		write.Part = hex.EncodeToString(digest[:8])
	}
	return write, true
}
