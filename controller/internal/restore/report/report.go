// Package report builds the report of a RestoreJob, which describes what the restore changes, as JSON and as text. A report is
// bounded to fit a ConfigMap. It holds key prefixes, Node names and what a partial restore needs, but no other keys and no values. The
// package also decides which control planes a restore may touch.
package report

import (
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"strings"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/checkpoint"
)

// FormatVersion of report.json.
const FormatVersion = 1

// Keys of the ConfigMap.
const (
	KeyJSON = "report.json"
	KeyText = "report.txt"
)

// maxList bounds each list of names in a report.
const maxList = 200

// Report is what report.json holds.
type Report struct {
	FormatVersion int    `json:"formatVersion"`
	Namespace     string `json:"namespace"`
	RestoreJob    string `json:"restoreJob"`
	Application   string `json:"application"`
	// ControlPlaneOnly marks the report for a Kubernetes application, which says nothing about the rest of its etcd.
	ControlPlaneOnly bool        `json:"controlPlaneOnly,omitempty"`
	Backup           string      `json:"backup"`
	DryRun           bool        `json:"dryRun"`
	WrittenAt        metav1.Time `json:"writtenAt"`

	Snapshot Snapshot `json:"snapshot"`
	// Recovery is absent without a recovery target. With one, the revision, keys and bytes of Snapshot are those at the target.
	Recovery *Recovery `json:"recovery,omitempty"`
	Live     Live      `json:"live"`
	// RevisionDistance is how many revisions the live cluster is ahead; absent if no member answered, or if it is another cluster.
	RevisionDistance *int64 `json:"revisionDistance,omitempty"`
	// Deleted and Created count the keys that the restore deletes and creates. They are absent if nothing was compared.
	Deleted *checkpoint.KeyCounts `json:"vanish,omitempty"`
	Created *checkpoint.KeyCounts `json:"appear,omitempty"`

	// Scope is what a live restore changes. It is absent if the cluster is replaced.
	Scope *Scope `json:"scope,omitempty"`

	ControlPlanes ControlPlanes `json:"controlPlanes"`
	Nodes         Nodes         `json:"nodes,omitzero"`
	Warnings      []string      `json:"warnings,omitempty"`
	Compatibility Compatibility `json:"fit"`
	Downtime      Downtime      `json:"downtime"`
	// APIServerRestart is absent until the restart has begun.
	APIServerRestart *RestartSummary `json:"consumers,omitempty"`
}

// Snapshot is what would be restored.
type Snapshot struct {
	TakenAt     metav1.Time `json:"takenAt,omitzero"`
	EtcdVersion string      `json:"etcdVersion,omitempty"` // X.Y.Z if the Backup has it, otherwise X.Y
	Revision    int64       `json:"revision"`
	Keys        int64       `json:"keys"`
	Bytes       int64       `json:"bytes"`       // of live keys and their values
	ObjectBytes int64       `json:"objectBytes"` // in S3
}

// Live is the cluster as it was when the report was written.
type Live struct {
	Member   string `json:"member,omitempty"` // the member that was queried
	Revision int64  `json:"revision,omitempty"`
	Keys     int64  `json:"keys,omitempty"`
	Error    string `json:"error,omitempty"` // why nothing was compared
	// OtherCluster is true if the cluster was created after the backup. A restore raises the revision by a million or more.
	OtherCluster bool `json:"otherCluster,omitempty"`
}

// ControlPlanes are the TenantControlPlanes that refer to a DataStore on this etcd.
type ControlPlanes struct {
	DataStores []string `json:"dataStores,omitempty"`
	// Error explains why they could not be determined.
	Error    string `json:"error,omitempty"`
	Affected Names  `json:"affected"` // all of them
	// Lost have no key in the snapshot: they are empty after the restore.
	Lost Names `json:"lost"`
	// Replaced use the prefix of another control plane, usually a predecessor of the same name, whose data are in the snapshot.
	Replaced Names `json:"replaced"`
	// Unknown could not be classified, because the snapshot has more prefixes than the findings list.
	Unknown Names `json:"unknown"`
	// Deleted are the first path segments of Kubernetes clusters in the snapshot that belong to no TenantControlPlane now.
	Deleted Names `json:"deleted"`
	// Moved are moving to or from another DataStore, or have moved to one.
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
		&c.Affected, &c.Lost, &c.Replaced, &c.Unknown, &c.Deleted, &c.Moved, &c.HalfRestored, &c.Skipped, &c.VersionChanged, &c.VersionUnknown,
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
		n.Names = append(n.Names, printable(name))
	}
}

// Join returns at most limit names, and the number of the others.
func (n Names) Join(limit int) string {
	listed := n.Names[:min(len(n.Names), limit)]
	if n.Count > len(listed) {
		return fmt.Sprintf("%s and %d more", strings.Join(listed, ", "), n.Count-len(listed))
	}
	return strings.Join(listed, ", ")
}

// Compatibility describes whether the snapshot can be restored into the captured cluster.
type Compatibility struct {
	Compatible bool   `json:"fits"`
	Reason     string `json:"reason,omitempty"`
	Message    string `json:"message,omitempty"`

	InUseBytes      int64  `json:"inUseBytes"` // of the snapshot's database
	QuotaBytes      int64  `json:"quotaBytes"` // 0 means etcd's own default
	VolumeBytes     int64  `json:"volumeBytes"`
	SnapshotVersion string `json:"snapshotVersion,omitempty"`
	ClusterVersion  string `json:"clusterVersion"`
	SnapshotAuth    bool   `json:"snapshotAuth"`
	ClusterAuth     bool   `json:"clusterAuth"`
}

// Downtime describes the application's earlier restores, from the deletion of the previous cluster until a member served the restored data.
// In the report of a live restore, it describes how long the API servers took to stop and to start.
type Downtime struct {
	Restores      int   `json:"restores"` // the number of measured restores
	LastSeconds   int64 `json:"lastSeconds,omitempty"`
	MedianSeconds int64 `json:"medianSeconds,omitempty"`
	MaxSeconds    int64 `json:"maxSeconds,omitempty"`
}

// PastRestore is one successful restore.
type PastRestore struct {
	EndedAt  time.Time
	Downtime time.Duration
}

// A ConfigMap in a tenant's namespace is never modified if its owner has another UID.
// +kubebuilder:rbac:groups="",resources=configmaps,verbs=get;create;patch
// +kubebuilder:rbac:groups=kamaji.clastix.io,resources=datastores;tenantcontrolplanes,verbs=list

const reportSuffix = "-report"

// ConfigMapName returns the name of a job's report. A name that is too long is truncated and gets a digest to keep it unique.
func ConfigMapName(job string) string {
	if len(job)+len(reportSuffix) <= maxName {
		return job + reportSuffix
	}
	sum := sha256.Sum256([]byte(job))
	digest := "." + hex.EncodeToString(sum[:5])
	return job[:maxName-len(reportSuffix)-len(digest)-1] + "x" + digest + reportSuffix
}
