// Package checkpoint persists the state of a restore: facts that are lost when its cluster is deleted, and the intent
// to take steps that must not run twice.
//
// A checkpoint is one ConfigMap per RestoreJob UID in the controller's namespace. It has no owner and tenants cannot
// access it, so neither a foreground deletion nor an edit of their objects affects it. An EtcdCluster holds no secret
// data but only refers to Secrets, so a ConfigMap is enough. S3 credentials go into a separate Secret. The captured
// cluster is compressed, because managed fields are large and repetitive and a ConfigMap is limited to 1 MiB.
//
// The package uses these terms:
//
//   - The captured cluster is the copy of the EtcdCluster from which a restore recreates the cluster.
//   - A staged snapshot is a copy of a snapshot with a higher revision. The recreated cluster starts from it, so that
//     clients never see the revision go backwards.
//   - The safety snapshot holds the data from just before the restore, for a rollback.
//   - A control plane is half restored if a restore has written some of its keys, but not all.
package checkpoint

import (
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/location"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/snapshotinfo"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/domain/observed"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/platform/kamaji"
)

// Checkpoints are written with FormatVersion, and read from oldestFormatVersion on. Any other version is refused.
const (
	FormatVersion       = 3
	oldestFormatVersion = 1
)

// Step is an intent, saved before the change that it announces.
type Step string

// Steps of a restore, in order.
const (
	// StepSuspend means that the HelmRelease is about to be suspended.
	StepSuspend Step = "Suspend"
	// StepRetainVolumes means that the cluster's volumes are about to be retained.
	StepRetainVolumes Step = "KeepVolumes"
	// StepDelete means that the cluster is about to be deleted. Deleting the RestoreJob no longer cancels the restore.
	StepDelete Step = "Delete"
	// StepRollback means that the restored cluster has failed, and is about to be replaced from the safety snapshot.
	StepRollback Step = "Rollback"
)

// The places that a captured cluster can come from. They are the values of Checkpoint.SpecFrom.
const (
	FromLive       = "LiveCluster"
	FromCheckpoint = "OlderRecord"
	FromBackup     = "Backup"
	FromRelease    = "HelmRelease"
)

// Checkpoint is the persisted state of a restore.
type Checkpoint struct {
	FormatVersion int `json:"formatVersion"`
	Job           Job `json:"job"`
	// Application is the name of the application and of its EtcdCluster, in the job's namespace.
	Application string      `json:"application"`
	CreatedAt   metav1.Time `json:"createdAt"`
	// BeganAt is CreatedAt with its fraction of a second.
	BeganAt metav1.MicroTime `json:"beganAt,omitzero"`

	Options
	LiveState
	// Guards is empty in a live restore.
	Guards Guards `json:"guards,omitzero"`

	// BackupUID identifies the restored Backup. A stored checkpoint may lack it.
	BackupUID types.UID `json:"backupUID,omitempty"`
	// FoundBackup is the Backup that an undelete has chosen in place of the one that the job names. If it is set,
	// Source and the fields that describe the snapshot refer to FoundBackup.
	FoundBackup string `json:"foundBackup,omitempty"`
	// AwaitsFlush means that an undelete has looked up its object in the running etcd. The undelete searches the
	// change log after the log's next flush.
	AwaitsFlush bool `json:"awaitsFlush,omitempty"`
	// Lineage is the lineage of the restored Backup. PreviousLineage is the lineage of the replaced cluster, which a
	// rollback continues. A stored checkpoint may lack both.
	Lineage         string `json:"lineage,omitempty"`
	PreviousLineage string `json:"previousLineage,omitempty"`
	// Source is the object in S3 that is restored.
	Source location.Source `json:"source"`
	// Revision is a lower bound of the snapshot's revision, or 0 if unknown.
	Revision int64 `json:"revision,omitempty"`
	// TargetWarnings are the warnings about the recovery target. They are saved together with Source.Log.
	TargetWarnings []Note `json:"targetWarnings,omitempty"`
	// Remainder is the part of the deletion that an undelete does not bring back, according to the change log.
	Remainder Remainder `json:"remainder,omitzero"`
	// SearchRefusal is set if the search in the change log has refused an undelete during a dry run. The dry run then
	// continues, but only to report what the suggested restore would create.
	SearchRefusal *Refusal `json:"searchRefusal,omitempty"`
	// EtcdVersion is the version that took the snapshot, if the Backup has it.
	EtcdVersion string `json:"etcdVersion,omitempty"`
	// TakenAt is the Backup's spec.takenAt.
	TakenAt metav1.Time `json:"takenAt,omitzero"`
	// Origin describes the control planes at the time of the backup. A stored checkpoint may lack it.
	Origin Origin `json:"origin,omitzero"`
	// HighWater is the highest revision that the previous restore or the change log knew of, or 0.
	HighWater int64 `json:"highWater,omitempty"`
	// Verified is the result of verifying Source. It is nil until verification has passed.
	Verified *snapshotinfo.Verified `json:"proof,omitempty"`
	// Staged is the staged snapshot that the cluster starts from. It is nil until it is planned.
	Staged *snapshotinfo.StagedSnapshot `json:"prepared,omitempty"`
	// DownloadCheck is empty in a live restore, and until the check has begun.
	DownloadCheck DownloadCheck `json:"downloadCheck,omitzero"`
	// Obstacles are those that a dry run had found when it began its download check.
	Obstacles []observed.Obstacle `json:"obstacles,omitempty"`
	// Findings are the inputs of the report. They are nil until verification has passed.
	Findings *Findings `json:"findings,omitempty"`
	// ReportError explains why there is no report.
	ReportError string `json:"unreported,omitempty"`
	// APIServerRestart is the progress of restarting the tenant API servers. It is nil until their Pods are listed.
	APIServerRestart *kamaji.Restart `json:"consumers,omitempty"`
	// Strategy and Parameters are those of the restored Backup.
	Strategy   string            `json:"strategy,omitempty"`
	Parameters map[string]string `json:"parameters,omitempty"`
	// Safety is the safety snapshot of the live cluster. It is nil until the restore has decided whether to take one.
	Safety *SafetySnapshot `json:"safety,omitempty"`
	// MemberConfig is what the previous members ran with, for a rollback. It is nil if there were none.
	MemberConfig *MemberConfig `json:"ran,omitempty"`
	// PlannedRollback is set once the restored cluster has failed. Rollback replaces it if the failure lasts until the
	// safety snapshot is staged.
	PlannedRollback *Rollback `json:"plannedRollback,omitempty"`
	// Rollback is set once the restore rolls back to the safety snapshot.
	Rollback *Rollback `json:"rollback,omitempty"`
	// Volumes are retained until RetainedUntil. Both are set together with StepRetainVolumes.
	Volumes       []Volume     `json:"volumes,omitempty"`
	RetainedUntil *metav1.Time `json:"keptUntil,omitempty"`
	// WaitedSeconds is the time spent waiting for other jobs to unpack their snapshots. It does not count against the
	// timeout.
	WaitedSeconds int64 `json:"waitedSeconds,omitempty"`
	// GraceUntil is the new deadline if a controller took over after the original deadline had passed. It is set once,
	// and once more each for a rollback and its staging.
	GraceUntil *metav1.Time `json:"graceUntil,omitempty"`

	// Written is set after the last write of a live restore.
	Written *WriteResult `json:"written,omitempty"`
	// DowntimeSeconds is how long the control plane had no API server. It is 0 until one is ready again.
	DowntimeSeconds int64 `json:"sleptSeconds,omitempty"`
	// StoppedAt is when all API servers had stopped. StoppedMilliseconds is how long the restore then kept them
	// stopped, or 0 until it scales them up. The rest of the downtime is their own shutdown and startup.
	StoppedAt           metav1.MicroTime `json:"asleepAt,omitzero"`
	StoppedMilliseconds int64            `json:"keptMilliseconds,omitempty"`

	// SpecFrom says where Cluster came from, such as FromLive.
	SpecFrom string `json:"specFrom"`
	// SpecWarning says which settings Cluster may lack, if it came from a Backup, or which of its settings the
	// members do not run yet.
	SpecWarning string `json:"specWarning,omitempty"`
	// SHA256 is the digest of the JSON form of Cluster, in hex.
	SHA256 string `json:"sha256"`
	// PreviousUID and PreviousClusterID identify the replaced cluster, if there was one.
	PreviousUID       types.UID `json:"oldUID,omitempty"`
	PreviousClusterID string    `json:"oldClusterID,omitempty"`
	// Supersedes is the name of the older checkpoint that Cluster came from.
	Supersedes string `json:"supersedes,omitempty"`

	// Release is the HelmRelease before the restore, if there was one.
	Release *Release `json:"release,omitempty"`
	// Steps holds the saved intents with their times.
	Steps map[Step]metav1.Time `json:"steps,omitempty"`
	// Defragmented names the members whose databases this restore has defragmented.
	Defragmented []string `json:"defragmented,omitempty"`
	// HashMismatch is set once the hashes of the recreated cluster's members have differed. A rollback clears it.
	HashMismatch *HashMismatch `json:"hashMismatch,omitempty"`
	// Outcome is set once the result of the restore is decided.
	Outcome *Outcome `json:"outcome,omitempty"`

	// NewestStatePending is set with a successful Outcome, until the restored state has been made the newest good one.
	NewestStatePending bool `json:"newestStatePending,omitempty"`
	// UninstallLeftovers describes the objects that remained when the wait for an uninstall timed out.
	UninstallLeftovers string `json:"left,omitempty"`
	// CleanupOnly means that the checkpoint is only needed to delete its staged snapshots. It is deleted after them.
	CleanupOnly bool `json:"copiesOnly,omitempty"`

	// Cluster is the captured EtcdCluster without the fields that the API server sets.
	Cluster map[string]any `json:"-"`

	// resourceVersion and configMapUID come from the ConfigMap. They are empty until it is saved or read.
	resourceVersion string
	configMapUID    types.UID
}

// Job identifies the RestoreJob.
type Job struct {
	Namespace string    `json:"namespace"`
	Name      string    `json:"name"`
	UID       types.UID `json:"uid"`
}

// Release is the state of a HelmRelease before a restore.
type Release struct {
	Name string    `json:"name"`
	UID  types.UID `json:"uid"`
	// Suspend is the previous value of spec.suspend. It is nil if that field was not set.
	Suspend *bool `json:"suspend,omitempty"`
}

// WasSuspended reports whether the release was already suspended before the restore.
func (r *Release) WasSuspended() bool { return r != nil && r.Suspend != nil && *r.Suspend }

// HashMismatch names two members whose hashes have differed at the same revision.
type HashMismatch struct {
	Member string `json:"member"`
	Other  string `json:"other"`
	// AskedAt is when the members were last asked for their hashes.
	AskedAt metav1.Time `json:"askedAt"`
}

// Outcome is the result of a restore.
type Outcome struct {
	Succeeded bool   `json:"succeeded"`
	Reason    string `json:"reason"`
	Message   string `json:"message"`
	// KeepSecret is a sentence that names a Secret which the restored cluster still needs.
	KeepSecret string `json:"keepSecret,omitempty"`
	// Resume is true if the HelmRelease is to be resumed.
	Resume bool `json:"resume"`
	// Serving is set only with the reason Incomplete. It is true if a quorum answered, and the clients could read.
	Serving bool `json:"serving,omitempty"`
	// KeepCheckpoint is true if the checkpoint holds the only copy of the cluster's spec, which a later restore needs.
	KeepCheckpoint bool        `json:"keep,omitempty"`
	At             metav1.Time `json:"at"`
}

// CallsForRestart reports whether the restore has succeeded, is incomplete but serves, or was rolled back. With the
// method Replace, these outcomes leave a new cluster, whose API servers need a restart. The result is also true for a
// successful dry run or live restore, although these recreate nothing.
func (o *Outcome) CallsForRestart() bool {
	return o.Succeeded || o.Serving || o.Reason == backupsv1alpha1.ReasonRolledBack
}

// HoldsSpecSince returns the time from which the checkpoint may hold the only copy of the cluster's spec. It returns
// the zero time if the spec is not at risk, or is no longer needed.
func (cp *Checkpoint) HoldsSpecSince() time.Time {
	if cp.CleanupOnly {
		return time.Time{}
	}
	if cp.Outcome == nil {
		// The time is zero until the restore saves the intent to delete the cluster.
		return cp.IntentAt(StepDelete)
	}
	if cp.Outcome.KeepCheckpoint {
		return cp.Outcome.At.Time
	}
	return time.Time{}
}

// HasIntent reports whether the intent to take a step was saved.
func (cp *Checkpoint) HasIntent(step Step) bool {
	_, ok := cp.Steps[step]
	return ok
}

// IntentAt returns when the intent to take a step was saved, or the zero time.
func (cp *Checkpoint) IntentAt(step Step) time.Time { return cp.Steps[step].Time }

// SetIntent notes the intent to take a step. The caller saves the checkpoint.
func (cp *Checkpoint) SetIntent(step Step, at time.Time) {
	if cp.Steps == nil {
		cp.Steps = map[Step]metav1.Time{}
	}
	cp.Steps[step] = metav1.NewTime(at)
}

// Name returns the name of a RestoreJob's checkpoint.
func Name(job types.UID) string { return "restore-" + string(job) }
