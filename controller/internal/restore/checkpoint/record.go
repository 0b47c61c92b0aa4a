// Package checkpoint keeps what a restore must not forget: facts that vanish with the cluster it deletes, and the intents behind steps that must not be taken
// twice.
//
// A record is one ConfigMap per RestoreJob UID in the controller's own namespace. Nobody owns it and no tenant can reach it, so neither a foreground
// deletion of the tenant's objects nor an edit of theirs can take it away. It is no Secret, since an EtcdCluster's spec names Secrets and holds none. What does
// hold one, the credentials with which the restore's copies in S3 are removed, is a Secret beside it. The captured object is stored compressed, because managed fields make it large and repetitive and a
// ConfigMap ends at 1 MiB.
package checkpoint

import (
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"

	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/location"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/verifier"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/platform/kamaji"
)

// FormatVersion of the records that this code writes. A record of a newer version is refused, not guessed at.
const FormatVersion = 1

// Step is an intent, recorded before the change it announces.
type Step string

// Steps of a restore, in their order.
const (
	StepSuspend  Step = "Suspend"     // the HelmRelease is about to be suspended
	StepKeep     Step = "KeepVolumes" // the volumes of the cluster are about to be kept beyond it
	StepDelete   Step = "Delete"      // the cluster is about to be deleted: the deletion of the RestoreJob changes nothing from here on
	StepRollback Step = "Rollback"    // the restored cluster has failed, and is about to be deleted for the safety copy
)

// Where a captured spec came from.
const (
	FromLive    = "LiveCluster"
	FromRecord  = "OlderRecord"
	FromBackup  = "Backup"
	FromRelease = "HelmRelease"
)

// Checkpoint is what a restore remembers.
type Checkpoint struct {
	FormatVersion int         `json:"formatVersion"`
	Job           Job         `json:"job"`
	Application   string      `json:"application"` // name of the application and of its EtcdCluster, in the job's namespace
	CreatedAt     metav1.Time `json:"createdAt"`

	Options
	LiveState

	// BackupUID is that of the Backup that is restored; empty in records of earlier versions.
	BackupUID types.UID `json:"backupUID,omitempty"`
	// Lineage is that of the restored Backup, and PreviousLineage that of the replaced cluster, which a rollback continues.
	// Both are empty in records of earlier versions.
	Lineage         string `json:"lineage,omitempty"`
	PreviousLineage string `json:"previousLineage,omitempty"`
	// Source is the object in S3 that is restored.
	Source location.Source `json:"source"`
	// Revision that the snapshot holds at least; 0 means that nobody recorded it.
	Revision int64 `json:"revision,omitempty"`
	// EtcdVersion that the snapshot was taken with, where the Backup says so; empty otherwise.
	EtcdVersion string `json:"etcdVersion,omitempty"`
	// TakenAt is the moment whose data the snapshot holds, as the Backup says.
	TakenAt metav1.Time `json:"takenAt,omitzero"`
	// Origin is what the Backup says about its control planes; empty in records of earlier releases.
	Origin Origin `json:"origin,omitzero"`
	// HighWater is the highest revision that the restore before this one knew of; 0 where there was none.
	HighWater int64 `json:"highWater,omitempty"`
	// Proof is what the source turned out to be; nil until it has passed.
	Proof *verifier.Verified `json:"proof,omitempty"`
	// Prepared is the copy that the cluster starts from; nil until it is planned.
	Prepared *verifier.Prepared `json:"prepared,omitempty"`
	// Findings is what the report says of the data; nil until the source has passed.
	Findings *Findings `json:"findings,omitempty"`
	// Unreported tells why there is no report; empty otherwise.
	Unreported string `json:"unreported,omitempty"`
	// Consumers are what is restarted after the restore; nil until they are listed.
	Consumers *kamaji.Consumers `json:"consumers,omitempty"`
	// Strategy and Parameters are the source Backup's; a Backup of the safety copy has the same.
	Strategy   string            `json:"strategy,omitempty"`
	Parameters map[string]string `json:"parameters,omitempty"`
	// Safety is the copy of the live cluster that was taken first; nil until it is decided on.
	Safety *Safety `json:"safety,omitempty"`
	// Ran is what a rollback goes back to beside the data; nil where no member was there.
	Ran *Ran `json:"ran,omitempty"`
	// Rollback is set once the restore goes back to the safety copy.
	Rollback *Rollback `json:"rollback,omitempty"`
	// Volumes are those that are kept, and KeptUntil when that ends; known once StepKeep is recorded.
	Volumes   []Volume     `json:"volumes,omitempty"`
	KeptUntil *metav1.Time `json:"keptUntil,omitempty"`
	// WaitedSeconds is how long the restore has waited for others to unpack their snapshots, which does not count against its timeout.
	WaitedSeconds int64 `json:"waitedSeconds,omitempty"`
	// GraceUntil is the deadline that a controller set which took over after it had passed; nil until then. It is set once, and once more for a rollback.
	GraceUntil *metav1.Time `json:"graceUntil,omitempty"`

	// Written is what a restore into the running etcd has done; nil before its last write.
	Written *Written `json:"written,omitempty"`
	// SleptSeconds is how long the control plane had no API server for that; 0 until it has one again.
	SleptSeconds int64 `json:"sleptSeconds,omitempty"`
	// AsleepAt is when all of its API servers had stopped, and KeptMilliseconds how long they were kept from starting again: the rest is their own stop and start. It is 0
	// until they may.
	AsleepAt         metav1.MicroTime `json:"asleepAt,omitzero"`
	KeptMilliseconds int64            `json:"keptMilliseconds,omitempty"`

	// SpecFrom tells where Cluster came from.
	SpecFrom string `json:"specFrom"`
	// SHA256 of Cluster as stored, in hex.
	SHA256 string `json:"sha256"`
	// OldUID and OldClusterID identify the cluster that is replaced; empty where none was there.
	OldUID       types.UID `json:"oldUID,omitempty"`
	OldClusterID string    `json:"oldClusterID,omitempty"`
	// Supersedes is the name of the older record that Cluster came from.
	Supersedes string `json:"supersedes,omitempty"`

	// Release is the HelmRelease as it was before; nil where none was there.
	Release *Release `json:"release,omitempty"`
	// Steps holds the intents and when they were recorded.
	Steps map[Step]metav1.Time `json:"steps,omitempty"`
	// Defragmented names the members whose databases this restore has defragmented.
	Defragmented []string `json:"defragmented,omitempty"`
	// Outcome is set once it is decided how the restore ends.
	Outcome *Outcome `json:"outcome,omitempty"`

	// Left names what an uninstall left behind that was waited for in vain.
	Left string `json:"left,omitempty"`
	// CopiesOnly tells that nobody needs the record any more but the sweep that removes its prepared copies, and then the record.
	CopiesOnly bool `json:"copiesOnly,omitempty"`

	// Cluster is the captured object without what the API server owns.
	Cluster map[string]any `json:"-"`

	resourceVersion string
	uid             types.UID // of the ConfigMap
}

// Job identifies the RestoreJob.
type Job struct {
	Namespace string    `json:"namespace"`
	Name      string    `json:"name"`
	UID       types.UID `json:"uid"`
}

// Release is a HelmRelease before a restore touched it.
type Release struct {
	Name string    `json:"name"`
	UID  types.UID `json:"uid"`
	// Suspend is the prior spec.suspend; nil means absent.
	Suspend *bool `json:"suspend,omitempty"`
}

// WasSuspended tells whether somebody else had suspended the release.
func (r *Release) WasSuspended() bool { return r != nil && r.Suspend != nil && *r.Suspend }

// Outcome is how a restore ends.
type Outcome struct {
	Succeeded bool   `json:"succeeded"`
	Reason    string `json:"reason"`
	Message   string `json:"message"`
	// Resume tells whether the HelmRelease goes back to work.
	Resume bool `json:"resume"`
	// Keep tells that the record is the last place of the cluster's spec and stays for a later restore.
	Keep bool        `json:"keep,omitempty"`
	At   metav1.Time `json:"at"`
}

// LeftAt is since when the record may be the last place of the cluster's spec; zero where it is not.
func (r *Checkpoint) LeftAt() time.Time {
	switch {
	case r.CopiesOnly:
	case r.Outcome == nil:
		return r.Steps[StepDelete].Time
	case r.Outcome.Keep:
		return r.Outcome.At.Time
	}
	return time.Time{}
}

// Intended tells whether a step was recorded.
func (r *Checkpoint) Intended(s Step) bool {
	_, ok := r.Steps[s]
	return ok
}

// Intend records a step; the caller saves the record.
func (r *Checkpoint) Intend(s Step, at time.Time) {
	if r.Steps == nil {
		r.Steps = map[Step]metav1.Time{}
	}
	r.Steps[s] = metav1.NewTime(at)
}

// Name of the record of a RestoreJob.
func Name(job types.UID) string { return "restore-" + string(job) }
