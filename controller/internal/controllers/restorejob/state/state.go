// Package state defines the observed state of a restore, and the predicates that several steps share. It also decodes
// the options of a RestoreJob. It uses no clients, so the rules can be tested without a cluster.
//
// STATES.md in package restorejob defines the terms, such as checkpoint, intent, fence, staged and half restored.
package state

import (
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

	Job       Job
	Namespace Namespace
	Lock      Lock
	Marks     Marks
	// Request is set until the checkpoint exists.
	Request *Request
	// Checkpoint is a copy of the checkpoint as it was read, which actions do not change. It is nil until the cluster
	// is captured.
	Checkpoint *checkpoint.Checkpoint
	// BackupName names the restored Backup. It is set together with Checkpoint.
	BackupName string
	// UnsavedWait is the time of waiting for a worker that the checkpoint does not have yet.
	UnsavedWait time.Duration
	// Superseded names a checkpoint that an earlier restore has kept. The success of this restore has made that
	// checkpoint obsolete.
	Superseded string

	Gates    Gates
	Recovery Recovery
	Safety   Safety
	Download Download
	// Quorum counts the voters of the cluster that the restore found running.
	Quorum  quorum.Verdict
	Volumes Volumes

	// Partial reports that only the job, its checkpoint and its lock could be read.
	Partial bool
	// Working reports that a step of the job runs in the background.
	Working bool
	// Obstacles are the refusals of the checks that need a verified snapshot. The first gives the job its reason.
	Obstacles []observed.Obstacle

	// Release is the HelmRelease, or nil if it does not exist.
	Release *observed.Release
	// Cluster is the EtcdCluster, or nil if it does not exist.
	Cluster *observed.Cluster
	// Leftovers names the remaining objects of a deleted cluster, with their finalizers.
	Leftovers []string

	// Members are the members of the recreated cluster.
	Members []observed.Member
	// MemberProblems describes the problems of these members as their Pods report them, or else as the operator does.
	MemberProblems string
	// Read is the result of a test read from the recreated cluster.
	Read ReadCheck
	// KeysAsked and HashesAsked report that the members were asked for their key counts or hashes in this reconcile.
	KeysAsked   bool
	HashesAsked bool

	// Reported is true if the report is written, or if the API server has refused it.
	Reported   bool
	APIServers APIServers
	Live       Live
	Undo       Undo
	Target     Target
}

// Undo is the state of the change log from which a live restore is undone.
type Undo struct {
	// AwaitsLog reports that the log has yet to store the revision before the first write, and still has time for that.
	AwaitsLog bool
	// FlushRequested reports that the log's writer was asked to store that revision now.
	FlushRequested bool
}

// Target says what has become of the etcd and the control planes that got the data. It is read only just before a job
// reports its success.
type Target struct {
	// Lost says why nothing serves the restored data. It is empty if they are in use.
	Lost string
	// Note is a sentence about the control planes that a restore of a whole etcd no longer reaches, or is empty.
	Note string
}

// Job is the state of the RestoreJob itself.
type Job struct {
	Deleting bool
	// Finalizer reports that the job has the finalizer of this controller.
	Finalizer bool
	// CozystackFinalizer reports that the job has a finalizer of Cozystack's built-in driver. This controller removes
	// such a finalizer, since that driver is turned off.
	CozystackFinalizer bool
	// CopyOf is set if this job was copied from a job that has already run. It is the UID of the original.
	CopyOf string

	// Phase may have been set by another client: see Terminal.
	Phase backupsv1alpha1.RestoreJobPhase
	// Reconciling reports that the condition Reconciling is true.
	Reconciling bool
	// LastMessage is the message of the Ready condition while Reconciling is true.
	LastMessage string
	// LastError is LastMessage if that reports an error which is being retried.
	LastError string
	// Succeeded, EndReason and EndMessage are the Ready condition of a job that has ended.
	Succeeded  bool
	EndReason  string
	EndMessage string
	// Ran reports that the restore began and has since removed its finalizer. It has ended, whatever the status says.
	Ran bool

	CreatedAt time.Time
	// StartedAt is zero before the start.
	StartedAt time.Time

	// HadCheckpoint reports that this very job has saved a checkpoint, and is no dry run.
	HadCheckpoint bool
	// CapturedDigest is the checkpoint's digest if the Captured condition is up to date, and empty otherwise.
	CapturedDigest string
	// Deleted reports that the condition Deleted exists, whatever its status. It does not mean that the job is deleted.
	Deleted bool
	// RollbackShown reports that the condition RolledBack exists, whatever its status.
	RollbackShown bool
	// Reported reports that the condition Reported is true.
	Reported bool
	// Serving reports that the condition Serving is true.
	Serving bool
}

// Namespace is the state of the job's namespace.
type Namespace struct {
	Name        string
	Terminating bool
}

// Request is the resolved spec of the job.
type Request struct {
	BackupName string
	Timeout    time.Duration
	// Live reports that the method is Live, and not Replace.
	Live bool
	// Options says why the options are invalid. It is nil if they are valid.
	Options *observed.Problem
	// Backup is nil if the Backup does not exist.
	Backup *Backup
	// Target is spec.targetApplicationRef as group/kind/name, if that is set.
	Target string
	// Source says why the Backup's snapshot must not be read. It is nil if there is no such problem.
	Source *observed.Problem
	// LacksRunAs reports that the job still lacks the annotation by which a copy of the job is recognized.
	LacksRunAs bool
	// RestoredAt is when a job of this name restored the same Backup into the live cluster. It is zero if no job did.
	RestoredAt time.Time

	// SpecFrom says where the spec of the cluster to recreate comes from. It is empty if no spec was found.
	SpecFrom string
	// Replicas and Version are taken from that spec.
	Replicas int64
	Version  string
	// Restorable lists the etcd minor versions for which the controller's image has an etcdutl.
	Restorable []string
}

// Backup is the state of the Backup to restore.
type Backup struct {
	// Deleting reports that the Backup is being deleted, or is marked for deletion.
	Deleting bool
	Phase    backupsv1alpha1.BackupPhase
	// Application is the Backup's application as group/kind/name.
	Application string
	// Etcd reports that the application is a Cozystack Etcd.
	Etcd bool
	// Verification is the value of the label cozy-etcd.io/proof.
	Verification string
	// Retryable reports that the Backup failed only checks that a restore repeats before it changes anything.
	Retryable bool
}

// Usable reports whether a restore may read the Backup.
func (b *Backup) Usable() bool {
	if b.Verification == backupsv1alpha1.VerificationDeletionBegun {
		return false
	}
	return b.Phase == backupsv1alpha1.BackupReady || b.Retryable
}

// Outcome is how the restore ends.
type Outcome = checkpoint.Outcome

// Gates are the conditions that must hold before the cluster is deleted. A staged snapshot is the copy in S3 from
// which the recreated cluster starts.
type Gates struct {
	// Verified reports that the snapshot has passed verification.
	Verified bool
	// Staged reports that the staged snapshot is stored. It is always true for a live restore, which stages nothing.
	Staged bool
	// SafetyCopied is the result of Safety.SafetyCopied.
	SafetyCopied bool
	// Fenced reports that the fence is confirmed to work.
	Fenced bool
}

// Download is the state of the check that a new member can download its snapshot.
type Download struct {
	// Pending reports that the restore needs the check, and has not saved its result.
	Pending bool
	// PodExists, PodDeleting and PodFinished describe the Pod of the check. A Pod that is out of time is finished too.
	PodExists   bool
	PodDeleting bool
	PodFinished bool
	// PodOutdated reports that the Pod downloads the snapshot to restore, but the check now needs the safety snapshot.
	PodOutdated bool
}

// ReadCheck is the result of reading a key as the DataStores' clients do.
type ReadCheck struct {
	// Asked reports that the read was attempted.
	Asked bool
	Error string
}

// Lock is the state of the application's lock and fence. One Lease stores both. While the fence is set, an admission
// policy admits only an EtcdCluster that starts from the restore's snapshot.
type Lock struct {
	// Namespace and Name identify the Lease.
	Namespace string
	Name      string
	// Limit is how long after its creation a job may wait for the lock.
	Limit time.Duration
	// Mine reports that this job holds the lock.
	Mine bool
	// Ahead describes the holder, or the job that is next in the queue. It is empty if this job may take the lock.
	Ahead string

	// Fence reports that some restore has set a fence.
	Fence bool
	// FenceMine reports that this restore has set the fence.
	FenceMine bool
	// Fenced reports that the fence admits exactly the snapshot that this restore's cluster starts from.
	Fenced   bool
	FencedAt time.Time
	// FenceError says why the fence could not be probed.
	FenceError string
}

// Volumes is the state of the retention of the previous volumes.
type Volumes struct {
	// Wanted reports that the previous volumes are to be retained.
	Wanted bool
	// Intended reports that the intent to retain them is saved.
	Intended bool
	// Pending names the volumes that are not retained yet.
	Pending []string
	// Kept names the volumes that this restore has retained, until the time Until.
	Kept  []string
	Until time.Time
}

// APIServers is the state of the restart of tenant API servers.
type APIServers struct {
	// Listed reports that the checkpoint lists the Pods of the API servers.
	Listed bool
	// Changed reports that the Pods have changed since the checkpoint was saved.
	Changed bool
	// Reported is true if the report matches the checkpoint, or if there is no report.
	Reported bool
	// Next is the namespace/name of the Pod to restart now, if any.
	Next string
	// HandOver reports that Next is to be handed to its Deployment, so that its replacement starts first.
	HandOver bool
	// HandBack is the namespace/name of a Pod that must return to its ReplicaSet, if any.
	HandBack string
	// Waiting says what the next eviction waits for. It is empty when all evictions are done.
	Waiting string
	// NotReady names the control planes in which the replacement of an evicted Pod did not become ready.
	NotReady []string
}

// Live is the state of the control planes and keys of a live restore.
type Live struct {
	// Loaded reports that the snapshot is downloaded and compared.
	Loaded bool
	// Writing reports that the write has begun.
	Writing bool
	// Rechecking reports that the last check of a partial restore has begun.
	Rechecking bool
	// Rechecked reports that this check has passed.
	Rechecked bool
	// CriticalRevision is the highest revision of the volumes, claims and namespaces that the write deletes or changes,
	// as that check has found them.
	CriticalRevision int64
	// ControlPlanes are the existing control planes whose keys are restored.
	ControlPlanes []observed.ControlPlane
	// LastError is the etcd error that is being retried.
	LastError string
	// ScaledBy is a field manager that has set the replicas of a control plane back.
	ScaledBy string
	// HalfInBackup names the control planes that are half restored in the Backup, which has only some of their keys.
	HalfInBackup []string
}

// Safety is the state of the safety snapshot, which holds the data from before the restore.
type Safety struct {
	// Off reports that an option turns the safety snapshot off.
	Off bool
	// Decided reports that the safety snapshot is either planned or skipped.
	Decided bool
	// Skipped says why no safety snapshot is taken.
	Skipped string
	// Name is the name of the EtcdSnapshot.
	Name string
	// Backup is the name of the Backup that records the snapshot.
	Backup string
	// Key is the S3 key of the staged safety snapshot, until that object is deleted.
	Key string

	// Problem says why the safety snapshot has failed.
	Problem string
	// Exists reports that the EtcdSnapshot exists, or that the controller takes or has taken the snapshot itself.
	Exists bool
	// Complete reports that the snapshot is uploaded.
	Complete bool
	// Detail is the operator's message.
	Detail string
	// Orphaned reports that the restore has ended before the snapshot got its Backup. The rule SettleSafety has yet to
	// deal with the snapshot.
	Orphaned bool
	// MayUpload reports that the Pod of an orphaned snapshot may still finish its upload.
	MayUpload bool
	// Stored reports that the Backup is Ready.
	Stored   bool
	Verified bool
	// Staged reports that the copy for a rollback is stored.
	Staged bool
	// ControlPlaneDeleted reports that the control plane in the options is gone, is being deleted or was recreated. It
	// is set only for a live restore that has failed early.
	ControlPlaneDeleted bool
}

// SafetyCopied reports whether a safety snapshot is verified, or is omitted for a reason that still holds.
func (s Safety) SafetyCopied() bool {
	if s.Off {
		return true
	}
	if !s.Decided {
		return false
	}
	if s.Skipped != "" {
		return true
	}
	return s.Verified && s.Problem == ""
}
