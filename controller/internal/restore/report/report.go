// Package report builds the report of a RestoreJob, which describes what the restore changes, as JSON and as text.
// A report is limited in size, so that it fits into a ConfigMap. It holds key prefixes, the names of Nodes and of
// some deleted objects, and the needs of a partial restore, but no other keys and no values.
package report

import (
	"crypto/sha256"
	"encoding/hex"
	"slices"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/cozy-etcd/cozy-etcd/controller/internal/domain/observed"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/checkpoint"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/text"
)

// FormatVersion is the version of the format of report.json.
const FormatVersion = 1

// These are the keys of the report's ConfigMap.
const (
	KeyJSON = "report.json"
	KeyText = "report.txt"
)

// maxList limits each list of names in a report.
const maxList = 200

// Report is what report.json holds.
type Report struct {
	FormatVersion int    `json:"formatVersion"`
	Namespace     string `json:"namespace"`
	RestoreJob    string `json:"restoreJob"`
	Application   string `json:"application"`
	// ControlPlaneOnly is true in the report for a Kubernetes application, which says nothing about the rest of its
	// etcd.
	ControlPlaneOnly bool        `json:"controlPlaneOnly,omitempty"`
	Backup           string      `json:"backup"`
	DryRun           bool        `json:"dryRun"`
	WrittenAt        metav1.Time `json:"writtenAt"`

	Snapshot Snapshot `json:"snapshot"`
	// Recovery is absent without a recovery target. If it is present, the revision, keys and bytes of Snapshot
	// describe the state at that target.
	Recovery *Recovery `json:"recovery,omitempty"`
	// Later is set if the change log has a later state than the restored one.
	Later *LaterState `json:"later,omitempty"`
	Live  Live        `json:"live"`
	// RevisionDistance is how many revisions the live cluster is ahead. It is absent if no member answered, or if the
	// live cluster is another cluster than the one in the Backup.
	RevisionDistance *int64 `json:"revisionDistance,omitempty"`
	// Deleted and Created count the keys that the restore deletes and creates. They are absent if nothing was
	// compared.
	Deleted *checkpoint.KeyCounts `json:"vanish,omitempty"`
	Created *checkpoint.KeyCounts `json:"appear,omitempty"`

	// Scope is what a live restore changes. It is absent if the cluster is replaced.
	Scope *Scope `json:"scope,omitempty"`

	ControlPlanes ControlPlanes `json:"controlPlanes"`
	Nodes         Nodes         `json:"nodes,omitzero"`
	Warnings      []string      `json:"warnings,omitempty"`
	Compatibility Compatibility `json:"fit"`
	Downtime      Downtime      `json:"downtime"`
	// Obstacles are all refusals that a dry run has found. Compatibility has the first one too.
	Obstacles []observed.Obstacle `json:"obstacles,omitempty"`
	// CanRestoreLive means that the method Live would restore the same keys as this Replace.
	CanRestoreLive bool `json:"canRestoreLive,omitempty"`
	// CanKeepVolumes means that a Replace lacks the option keepOldVolumes, and would not be refused for it.
	CanKeepVolumes bool `json:"canKeepVolumes,omitempty"`
	// NoSafetySnapshot is set if a Replace that passes its checks expects to take no safety snapshot.
	NoSafetySnapshot *NoSafetySnapshot `json:"noSafetySnapshot,omitempty"`
	// APIServerRestart is absent until the restart has begun.
	APIServerRestart *RestartSummary `json:"consumers,omitempty"`

	// Result has the sentences of the job's final message, up to its warnings. It is absent until the job succeeds.
	Result []checkpoint.Note `json:"result,omitempty"`
	// Notes are the warnings of that message. Unlike Warnings, they include those that arise while keys are written.
	Notes []checkpoint.Note `json:"notes,omitempty"`
	// Undo is absent until a restore has written all its data and has ended.
	Undo *Undo `json:"undo,omitempty"`
}

// Warn adds a warning that has no code of its own and names no Backup, unless the report has it.
func (r *Report) Warn(warning string) {
	if !slices.Contains(r.Warnings, warning) {
		r.Warnings = append(r.Warnings, warning)
		r.Notes = append(r.Notes, checkpoint.PlainWarnings(warning)...)
	}
}

// Snapshot is what would be restored.
type Snapshot struct {
	TakenAt metav1.Time `json:"takenAt,omitzero"`
	// EtcdVersion is X.Y.Z if the Backup has the full version, and otherwise X.Y.
	EtcdVersion string `json:"etcdVersion,omitempty"`
	Revision    int64  `json:"revision"`
	Keys        int64  `json:"keys"`
	// Bytes is the size of the snapshot's current keys and their values.
	Bytes int64 `json:"bytes"`
	// ObjectBytes is the size of the snapshot in S3.
	ObjectBytes int64 `json:"objectBytes"`
}

// Live is the cluster as it was when the report was written.
type Live struct {
	// Member is the member that was queried.
	Member   string `json:"member,omitempty"`
	Revision int64  `json:"revision,omitempty"`
	Keys     int64  `json:"keys,omitempty"`
	// Error says why nothing was compared.
	Error string `json:"error,omitempty"`
	// OtherCluster is true if the cluster was created after the backup. The revisions cannot be compared then, because
	// a restore raises the revision by a million or more.
	OtherCluster bool `json:"otherCluster,omitempty"`
}

// ControlPlanes are the TenantControlPlanes that refer to a DataStore on this etcd.
type ControlPlanes struct {
	DataStores []string `json:"dataStores,omitempty"`
	// Error explains why the control planes could not be determined.
	Error string `json:"error,omitempty"`
	// Affected are the control planes that use this etcd, and whose keys the restore replaces.
	Affected Names `json:"affected"`
	// Lost have no key in the snapshot, so they are empty after the restore.
	Lost Names `json:"lost"`
	// Replaced get the data that another control plane had below their prefix. The other control plane is usually a
	// predecessor of the same name.
	Replaced Names `json:"replaced"`
	// Unknown could not be classified, because the snapshot has more prefixes than the findings list.
	Unknown Names `json:"unknown"`
	// Deleted are the roots of the Kubernetes clusters in the snapshot that belong to no TenantControlPlane now.
	Deleted Names `json:"deleted"`
	// Moved are moving to or from another DataStore, or have already moved away.
	Moved Names `json:"moved,omitzero"`
	// HalfRestored were half restored when the snapshot was taken.
	HalfRestored Names `json:"halfRestored,omitzero"`
	// Skipped are left unchanged by a live restore of all control planes.
	Skipped Names `json:"skipped,omitzero"`
	// VersionChanged run another Kubernetes version than at the backup. Each entry has both versions.
	VersionChanged Names `json:"versionChanged,omitzero"`
	// VersionUnknown have no Kubernetes version in the Backup.
	VersionUnknown Names `json:"versionUnknown,omitzero"`
}

// lists returns all lists of names.
func (c *ControlPlanes) lists() []*Names {
	return []*Names{
		&c.Affected, &c.Lost, &c.Replaced, &c.Unknown, &c.Deleted, &c.Moved,
		&c.HalfRestored, &c.Skipped, &c.VersionChanged, &c.VersionUnknown,
	}
}

// Nodes are the Kubernetes Nodes that a Replace restore adds or removes, as "node (control plane)".
type Nodes struct {
	// Removed joined after the backup.
	Removed Names `json:"removed"`
	// Returning were deleted after the backup.
	Returning Names `json:"returning"`
}

// Names is a truncated list with its full length.
type Names struct {
	Count int      `json:"count"`
	Names []string `json:"names,omitempty"`
}

// Add counts a name, and lists it unless the list is full.
func (n *Names) Add(name string) {
	n.Count++
	if len(n.Names) < maxList {
		n.Names = append(n.Names, Printable(name))
	}
}

// Join returns at most limit names, and the number of the others.
func (n Names) Join(limit int) string {
	return text.SomeOf(firstItems(n.Names, limit), n.Count)
}

// firstItems returns at most limit items from the start of a list.
func firstItems[T any](items []T, limit int) []T {
	return items[:min(len(items), limit)]
}

// Compatibility describes whether the snapshot can be restored into the captured cluster.
type Compatibility struct {
	Compatible bool   `json:"fits"`
	Reason     string `json:"reason,omitempty"`
	Message    string `json:"message,omitempty"`

	// InUseBytes is the part of the snapshot's database that is in use.
	InUseBytes int64 `json:"inUseBytes"`
	// QuotaBytes is 0 if the cluster has etcd's default quota.
	QuotaBytes      int64  `json:"quotaBytes"`
	VolumeBytes     int64  `json:"volumeBytes"`
	SnapshotVersion string `json:"snapshotVersion,omitempty"`
	ClusterVersion  string `json:"clusterVersion"`
	// SnapshotAuth is absent for a snapshot of one control plane, which does not record it.
	SnapshotAuth *bool `json:"snapshotAuth,omitempty"`
	// ClusterAuth is the setting of the running etcd. It is absent if that is unknown, and for a live restore.
	ClusterAuth *bool `json:"clusterAuth,omitempty"`
}

// Downtime describes the application's earlier restores. It measures the time from the deletion of the previous cluster
// until a member served the restored data. In the report of a live restore, it measures how long the API servers took
// to stop and to start.
type Downtime struct {
	// Restores is the number of measured restores.
	Restores      int   `json:"restores"`
	LastSeconds   int64 `json:"lastSeconds,omitempty"`
	MedianSeconds int64 `json:"medianSeconds,omitempty"`
	MaxSeconds    int64 `json:"maxSeconds,omitempty"`
}

// A ConfigMap in a tenant's namespace is never modified if its owner has another UID.
// +kubebuilder:rbac:groups="",resources=configmaps,verbs=get;create;patch

const reportSuffix = "-report"

// digestBytes is how much of the digest of a job's name is kept in a truncated name.
const digestBytes = 5

// ConfigMapName returns the name of a job's report. A name that would be too long is truncated, and gets a digest to
// keep it unique.
func ConfigMapName(job string) string {
	if len(job)+len(reportSuffix) <= maxName {
		return job + reportSuffix
	}

	// The truncated name may end with a dot or a dash, which must not precede a dot. The x keeps the result valid.
	digest := sha256.Sum256([]byte(job))
	suffix := "x." + hex.EncodeToString(digest[:digestBytes]) + reportSuffix
	return job[:maxName-len(suffix)] + suffix
}
