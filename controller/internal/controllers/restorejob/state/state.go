// Package state defines the observed state of a restore, and the predicates that several steps share. It uses no clients.
package state

import (
	"strings"
	"time"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/domain/observed"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/etcd/quorum"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/checkpoint"
)

// Observed is the only input of the rules. It includes the time.
type Observed struct {
	Now time.Time
	// ActiveSince is the time of this controller's first reconcile.
	ActiveSince time.Time
	Job         Job
	Namespace   Namespace
	Lock        Lock
	// Request is set until the checkpoint exists.
	Request    *Request
	Checkpoint *Checkpoint
	Gates      Gates
	Recovery   Recovery
	Safety     Safety
	// Quorum is that of the cluster to be replaced.
	Quorum  quorum.Verdict
	Volumes Volumes
	// Partial reports that only the job, its checkpoint and its lock could be read.
	Partial bool
	// Working reports that a step of the job runs in the background.
	Working bool
	// Refusal is the result of the checks that need a verified snapshot.
	Refusal *observed.Problem
	Release *observed.Release // nil if it does not exist
	Cluster *observed.Cluster // nil if it does not exist
	// Leftovers names the remaining objects of a deleted cluster, with their finalizers.
	Leftovers []string
	// Members, MemberProblems and Read describe the recreated cluster.
	Members        []observed.Member
	MemberProblems string // as the Pods report them, or else the operator
	Read           ReadCheck
	// Reported reports that the report is written, or cannot be.
	Reported   bool
	APIServers APIServers
	Live       Live
}

// Job is the state of the RestoreJob itself.
type Job struct {
	Deleting  bool
	Finalizer bool // ours
	// CozystackFinalizer is one of the built-in driver. This controller removes it, since that driver is off.
	CozystackFinalizer bool
	// CopyOf is the UID of a job that has run and that this one was copied from.
	CopyOf string
	// Phase may have been set by another client: see Terminal.
	Phase       backupsv1alpha1.RestoreJobPhase
	Reconciling bool
	// LastMessage is the message of the Ready condition while Reconciling is true.
	LastMessage string
	// Succeeded, EndReason and EndMessage are the Ready condition of a job that has ended.
	Succeeded             bool
	EndReason, EndMessage string
	// Ran reports that the restore began and has since removed its finalizer. It has ended, whatever the status says.
	Ran       bool
	CreatedAt time.Time
	StartedAt time.Time // zero before the start
	// CapturedDigest is the checkpoint's digest if the Captured condition is up to date, and empty otherwise.
	CapturedDigest string
	// Deleted and RollbackShown report that the conditions Deleted and RolledBack exist.
	Deleted, RollbackShown bool
	// Reported and Serving report that these conditions are true.
	Reported, Serving bool
}

// Namespace is the state of the job's namespace.
type Namespace struct{ Terminating bool }

// Request is the resolved spec of the job.
type Request struct {
	BackupName string
	Timeout    time.Duration
	Live       bool              // the method
	Options    *observed.Problem // why the options are invalid
	Backup     *Backup
	Target     string // spec.targetApplicationRef as group/kind/name, if set
	Source     *observed.Problem
	// LacksRunAs reports that the job still lacks the annotation by which a copy of it is recognized.
	LacksRunAs bool
	// RestoredAt is when a job of this name restored the same Backup into the live cluster, if one did.
	RestoredAt time.Time
	// SpecFrom is where the spec to recreate comes from; empty if none was found.
	SpecFrom string
	Replicas int64
	Version  string
	// Restorable lists the etcd minor versions that the running operator can restore.
	Restorable []string
}

// Backup is the state of the Backup to restore.
type Backup struct {
	Deleting     bool
	Phase        backupsv1alpha1.BackupPhase
	Application  string // group/kind/name
	Etcd         bool   // the application is a Cozystack Etcd
	Verification string // the value of the label cozy-etcd.io/proof
	// Retryable reports that the Backup failed only checks that a restore repeats before it changes anything.
	Retryable bool
}

// Usable reports whether a restore may read the Backup.
func (f *Backup) Usable() bool { return f.Phase == backupsv1alpha1.BackupReady || f.Retryable }

// Checkpoint is the content of the restore's checkpoint. An intent is saved before the change that it announces.
type Checkpoint struct {
	checkpoint.Options
	Backup      string // the name of the restored Backup
	Timeout     time.Duration
	Waited      time.Duration // for other restores, which extends the deadline
	UnsavedWait time.Duration // the part of Waited that is not saved yet
	GraceUntil  time.Time     // the deadline set by a controller that took over late

	SHA256       string // of the captured cluster
	OldUID       string
	OldClusterID string
	ZeroReplicas bool // spec.replicas of the captured cluster is 0
	FromLive     bool // the captured cluster existed when the restore began
	HasRelease   bool
	WasSuspended bool // by a user, before the restore

	Revision  int64    // the lowest that the restored cluster may have; 0 if unknown
	Keys      int64    // in the snapshot
	StagedKey string   // of the planned or stored staged snapshot, until it is deleted
	Warnings  []string // of the report
	// Incomplete is true if an undelete does not bring back all of its deletion.
	Incomplete bool
	// FromMirror says from which mirror the snapshot or its change log was read, and why. It is empty if only the primary store was used.
	FromMirror string
	// Target is the time and revision of the resolved recovery target, or empty.
	Target string

	SuspendIntended, DeleteIntended, ScaleDownIntended, WriteIntended bool
	// DeleteAt, ScaleDownAt, WriteAt and RollbackAt are the times of the intents.
	DeleteAt, ScaleDownAt, WriteAt, RollbackAt time.Time
	Cause                                      string // of the rollback

	Written         *checkpoint.WriteResult
	StoppedAt       time.Time     // when all API servers had stopped
	StoppedFor      time.Duration // how long they were kept from starting; 0 until they may
	DowntimeSeconds int64         // 0 until they serve again

	// WritesPlanned reports that the written objects are read again. ReadBack is the result, or nil until then.
	WritesPlanned bool
	ReadBack      *checkpoint.ReadBack

	Outcome *Outcome
	// Superseded names the checkpoint of an earlier restore that this one's success has made obsolete.
	Superseded string
	// UninstallNote says what is left after an uninstall timed out.
	UninstallNote string
	// CleanupOnly reports that the checkpoint only remains until its staged snapshots are deleted.
	CleanupOnly bool
}

// WarningsNote returns the report's warnings as sentences to append to a message.
func (f *Checkpoint) WarningsNote() string {
	if len(f.Warnings) == 0 {
		return ""
	}
	return ". Warning: " + strings.Join(f.Warnings, ". Warning: ")
}

// Outcome is how the restore ends.
type Outcome = checkpoint.Outcome

// Gates are the conditions that must hold before the deletion.
type Gates struct{ Verified, Staged, SafetyCopied, Fenced bool }

// ReadCheck is the result of reading a key as the DataStores' clients do, once the members agree.
type ReadCheck struct {
	Asked bool
	Error string
}

// Lock is the state of the application's lock and fence.
type Lock struct {
	Namespace, Name string // of the Lease
	Limit           time.Duration
	Mine            bool   // this job holds it
	Ahead           string // describes the holder or the next in the queue; empty if this job may take it
	Fence           bool   // any restore has set a fence
	FenceMine       bool   // this restore has
	Fenced          bool   // the fence admits exactly the snapshot that this restore's cluster starts from
	FencedAt        time.Time
	FenceError      string // why the fence could not be probed
}

// Volumes is the state of the option keepOldVolumes.
type Volumes struct {
	Wanted   bool
	Intended bool
	Pending  []string // not retained yet
	Kept     []string // retained by this restore
}

// APIServers is the state of the restart of tenant API servers.
type APIServers struct {
	Listed   bool   // the checkpoint lists their Pods
	Changed  bool   // the Pods have changed since the checkpoint was saved
	Reported bool   // the report matches the checkpoint, or there is no report
	Next     string // namespace/name of the Pod to evict now, if any
	Waiting  string // what the next eviction waits for; empty when all are done
	// NotReady names the control planes in which the replacement of an evicted Pod did not become ready.
	NotReady []string
}

// Live is the state of the control planes and keys of a live restore.
type Live struct {
	// Loaded reports that the snapshot is downloaded and compared, and Writing that the write has begun.
	Loaded, Writing bool
	// Rechecking reports that the last check of a partial restore has begun, and Rechecked that it has passed.
	Rechecking, Rechecked bool
	// ControlPlanes are the existing ones whose keys are restored.
	ControlPlanes []observed.ControlPlane
	// LastError is the etcd error that is being retried.
	LastError string
	// FinalSafety reports that the safety snapshot of the stopped control planes is planned or taken.
	FinalSafety bool
	// ScaledBy is a field manager that has set the replicas of a control plane back.
	ScaledBy string
	// HalfInBackup names the control planes that are half restored in the Backup.
	HalfInBackup []string
}

// Safety is the state of the safety snapshot.
type Safety struct {
	Off     bool   // by option
	Decided bool   // it is planned or skipped
	Skipped string // why there is none
	Name    string // of the EtcdSnapshot
	Backup  string // the name of its Backup
	Key     string // of the staged safety snapshot, until it is deleted

	Problem  string // why it has failed
	Exists   bool   // the EtcdSnapshot exists
	Complete bool
	Detail   string // the operator's message
	Stored   bool   // the Backup is Ready
	Verified bool
	Staged   bool
}

// SafetyCopied reports whether a safety snapshot is staged, or is omitted for a reason that still holds.
func (f Safety) SafetyCopied() bool {
	return f.Off || (f.Decided && (f.Skipped != "" || f.Staged && f.Problem == ""))
}
