// Package state is what a restore decides from: facts, and what follows from them. It reads nothing and knows no client.
package state

import (
	"time"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/etcd/quorum"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/checkpoint"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/observed"
)

// Observed is everything that a decision is made from. It holds facts; time is one of them.
type Observed struct {
	Now time.Time
	// Awake is when this controller made its first pass.
	Awake     time.Time
	Job       JobFacts
	Namespace NamespaceFacts
	Lock      LockFacts
	// Request is read until the record exists: from then on the record says what was asked for.
	Request    *RequestFacts
	Checkpoint *RecordFacts
	Gates      Gates
	// Safety is the copy of the live cluster, and Quorum whether that one can serve.
	Safety SafetyFacts
	Quorum quorum.Verdict
	// Volumes of the live cluster that are to outlive it.
	Volumes VolumeFacts
	// Partial reports that only the job, its checkpoint and its lock could be read.
	Partial bool
	// Working tells that a step of the job is under way in the background.
	Working bool
	// Unfit tells why the proven snapshot cannot be restored into the captured cluster, or why members of it could not start.
	Unfit *observed.Problem
	// Release is nil where no HelmRelease is there.
	Release *observed.Release
	// Cluster is nil where no EtcdCluster of that name is there.
	Cluster *observed.Cluster
	// Leftovers names what is left of a former cluster, with what holds it.
	Leftovers []string
	// Members of the recreated cluster.
	Members []observed.Member
	// Read is whether a client can read from the recreated cluster.
	Read ReadFacts
	// Reported tells that the report is written, or that it cannot be.
	Reported bool
	// Consumers are the tenants' API servers, while they are being restarted.
	Consumers ConsumersFacts
	// Live is about a restore into the running etcd.
	Live LiveFacts
	// SeedTrouble is what the Pods of the recreated cluster complain about, or else the operator.
	SeedTrouble string
}

// JobFacts is the RestoreJob itself.
type JobFacts struct {
	Deleting  bool
	Finalizer bool // ours
	// CopyOf is the UID of the job that this one is a copy of, which has run; empty for an original.
	CopyOf string
	// StockFinalizer is one of Cozystack's own driver. It is ours to remove, as that driver is off while this one runs.
	StockFinalizer bool
	// Phase may be somebody else's word: see terminal.
	Phase backupsv1alpha1.RestoreJobPhase
	// Busy tells that the conditions show work under way, and Verdict is the reason that they give for an end; empty while there is none.
	Busy    bool
	Verdict string
	// Well tells that this is a success, and Told is its message.
	Well bool
	Told string
	// Ran tells that the restore had begun, and has let go of the job since: it has ended, whatever the status says.
	Ran       bool
	CreatedAt time.Time
	StartedAt time.Time // zero before the start
	// Announced is the digest of the captured cluster that the Captured condition shows.
	Announced string
	// Deleted tells that the Deleted condition is there: the job has begun to delete the former cluster.
	Deleted bool
	// Reported tells that the Reported condition is true already.
	Reported bool
	// Serving tells that the Serving condition is true already.
	Serving bool
	// RollbackShown tells that the RolledBack condition is there already.
	RollbackShown bool
	// Trouble is what the job waited for at last, or the error that the last pass ended with.
	Trouble string
}

// NamespaceFacts is the job's namespace.
type NamespaceFacts struct{ Terminating bool }

// RequestFacts is what the job asks for.
type RequestFacts struct {
	BackupName string
	Timeout    time.Duration
	Live       bool              // into the running etcd
	Options    *observed.Problem // an option that is unknown or out of range
	Backup     *BackupFacts
	Target     string // spec.targetApplicationRef as group/kind/name; empty when absent
	Source     *observed.Problem
	// Unmarked reports that the job still lacks the annotation by which a copy of it is recognized.
	Unmarked bool
	// RestoredAt is when the live cluster was restored for a job of this name from the same Backup; zero where it was not.
	RestoredAt time.Time
	// SpecFrom tells where the spec to recreate comes from; empty when it was found nowhere.
	SpecFrom string
	Replicas int64
	Version  string
	// Restorable lists the etcd minors that the running operator can restore.
	Restorable []string
}

// BackupFacts is the Backup that is asked for.
type BackupFacts struct {
	Deleting    bool
	Phase       backupsv1alpha1.BackupPhase
	Application string // group/kind/name
	Etcd        bool   // the application is an Etcd of Cozystack's group
	Proof       string // how far it is proven
	// Retryable reports that the Backup failed only checks that a restore repeats before it changes anything.
	Retryable bool
}

// RecordFacts is what the record says.
type RecordFacts struct {
	checkpoint.Options
	Timeout         time.Duration
	Waited          time.Duration // for others, which does not count against the deadline
	Unnoted         time.Duration // the part of it that is not recorded yet
	SHA256          string
	OldUID          string
	OldClusterID    string
	Revision        int64  // that the restored cluster has at least; 0 where nobody knows
	Keys            int64  // live ones in the snapshot; meaningful where a member's count is known
	PreparedKey     string // of the copy that was planned or made; empty where there is none, or no longer
	SuspendIntended bool
	DeleteIntended  bool
	SleepIntended   bool      // control planes are, or were, put to sleep by this restore
	SleepAt         time.Time // of that intent
	WriteIntended   bool      // into the running etcd
	WriteAt         time.Time // of that intent
	Written         *checkpoint.Written
	SleptSeconds    int64         // that the control plane had no API server; 0 until it has one again
	AsleepAt        time.Time     // when all of them had stopped; zero where nobody has noted it
	Kept            time.Duration // how long they were kept from starting again; 0 until they may
	DecidedAt       time.Time     // when the outcome was recorded
	DeleteAt        time.Time     // of that intent
	GraceUntil      time.Time     // the deadline of a controller that took over after it; zero without one
	Backup          string        // that is restored
	RollbackAt      time.Time     // of the intent to roll back; zero without one
	Cause           string        // of the rollback
	HasRelease      bool
	WasSuspended    bool // by somebody else
	Parked          bool // spec.replicas of the captured cluster is 0
	FromLive        bool // the captured cluster was there when the restore began
	// Warnings are those of the report.
	Warnings []string
	// Superseded names a record that an earlier restore kept, and that this one's success has made out of date.
	Superseded string
	Outcome    *OutcomeFacts
	// Left names what an uninstall left behind that was waited for in vain.
	Left string
	// CopiesOnly tells that the record only waits for its prepared copies to be removed.
	CopiesOnly bool
}

// OutcomeFacts is how the restore ends.
type OutcomeFacts struct {
	Succeeded, Resume, Keep bool
	Reason, Message         string
}

// Returned tells that a cluster is back whose revisions its clients have not followed.
func (o *OutcomeFacts) Returned() bool {
	return o.Succeeded || o.Reason == backupsv1alpha1.ReasonRolledBack
}

// Gates are the conditions that must hold before the deletion.
type Gates struct{ Proven, Prepared, SafetyCopied, Fenced bool }

// ReadFacts is the outcome of reading a key as the DataStores' clients do, once the members agree.
type ReadFacts struct {
	Asked bool
	Error string
}

// LockFacts is the lock of the application, and the fence on it.
type LockFacts struct {
	Namespace, Name string // of the Lease
	Limit           time.Duration
	Mine            bool   // this job holds it
	Ahead           string // who holds it, or goes first; empty if this job may take it
	Fence           bool   // something is fenced, by whichever restore
	FenceMine       bool   // by this one
	Fenced          bool   // all but the object that this restore starts from is fenced off
	FencedAt        time.Time
	// Trouble is why the fence could not be tried; empty where it was, or need not be.
	Trouble string
}

// VolumeFacts are the volumes of the live cluster that are to outlive it, by name.
type VolumeFacts struct {
	Wanted   bool
	Intended bool
	Loose    []string // not kept yet
	Kept     []string // by this restore
}

// ConsumersFacts are the Pods of tenants' API servers on the restored etcd.
type ConsumersFacts struct {
	// Listed tells that the record holds them.
	Listed bool
	// Changed tells that the record is behind what the Pods show.
	Changed bool
	// Told tells that the report shows what the record holds, or that there is none.
	Told bool
	// Next is the Pod that is to be evicted now, as namespace/name; empty where it is not the time, or where none is left.
	Next string
	// Waiting says what is waited for before the next one; empty where all is done.
	Waiting string
}

// SafetyFacts is the copy of the live cluster: what the record says of it, and the objects that are there.
type SafetyFacts struct {
	Off     bool   // it is not wanted
	Decided bool   // whether there is one
	Skipped string // why there is none
	Name    string // of the EtcdSnapshot
	Backup  string // of the Backup
	Key     string // of the prepared copy; empty where there is none, or no longer

	Problem  string // why it cannot come about
	Exists   bool   // the EtcdSnapshot
	Complete bool
	Detail   string // the operator's words
	Stored   bool   // the Backup is there and Ready
	Proven   bool
	Prepared bool
}

// SafetyCopied is the gate: a copy is prepared, or there is a reason why there is none that still holds.
func (f SafetyFacts) SafetyCopied() bool {
	return f.Off || (f.Decided && (f.Skipped != "" || f.Prepared && f.Problem == ""))
}

// Usable reports whether a restore may read the Backup.
func (f *BackupFacts) Usable() bool { return f.Phase == backupsv1alpha1.BackupReady || f.Retryable }
