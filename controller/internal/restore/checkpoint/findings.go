package checkpoint

import (
	"slices"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/life"
)

// Findings are the changes that a restore would make. They are collected during verification, while the snapshot is on
// disk.
type Findings struct {
	// DatabaseBytes is the size of the snapshot's current keys and their values, without their history.
	DatabaseBytes int64 `json:"databaseBytes"`

	// LiveMember is the member that was queried. If none responded it is empty, and LiveError has the cause.
	LiveMember   string `json:"liveMember,omitempty"`
	LiveRevision int64  `json:"liveRevision,omitempty"`
	LiveKeys     int64  `json:"liveKeys,omitempty"`
	LiveError    string `json:"liveError,omitempty"`
	// LiveAuth is whether the running etcd has authentication enabled. It is nil if that is unknown, and for Live.
	LiveAuth *bool `json:"liveAuth,omitempty"`
	// VacantRoots are the roots of the Backup's control planes below which the running etcd had at most the remains of
	// a deletion. They are empty unless all of its keys were read.
	VacantRoots []string `json:"vacantRoots,omitempty"`
	// DeletedUIDs are control planes of the Backup whose deletion the controller's record, a Backup or the change log shows.
	DeletedUIDs []string `json:"deletedUIDs,omitempty"`
	// MachineNodes are some of the Nodes of Cluster API that only the running etcd had, as root/name.
	MachineNodes []string `json:"machineNodes,omitempty"`

	// Deleted and Created count the keys that the restore deletes and creates. They are nil if nothing was compared.
	Deleted *KeyCounts `json:"vanish,omitempty"`
	Created *KeyCounts `json:"appear,omitempty"`

	// Scope is what a live restore changes. It is nil for the method Replace.
	Scope *Scope `json:"scope,omitempty"`

	// Remainder is what an undelete does not bring back, although the snapshot has it.
	Remainder Remainder `json:"remainder,omitzero"`

	// Roots are the first path segments of the snapshot's keys. MoreRoots is true if the list is truncated.
	Roots     []string `json:"tenants,omitempty"`
	MoreRoots bool     `json:"moreTenants,omitempty"`
	// OtherRoots are the Roots that do not hold a Kubernetes cluster.
	OtherRoots []string `json:"otherRoots,omitempty"`
	// NotWholeRoots are the Roots that have a whole control plane in the running etcd, but not in the snapshot. If etcd
	// cannot be read, the Backup's record stands in for it. The restore of a single prefix sets none.
	NotWholeRoots []string `json:"notWholeRoots,omitempty"`
	// RootlessKeys is true if the snapshot may have keys below no root.
	RootlessKeys bool `json:"rootlessKeys,omitempty"`

	Review

	// Lost names the control planes that lose their data, in case no report can be written.
	Lost string `json:"lost,omitempty"`
}

// KeyCounts counts keys by prefix, largest first. Unlisted counts the keys of all other prefixes.
type KeyCounts struct {
	Keys     int64         `json:"keys"`
	Prefixes []PrefixCount `json:"prefixes,omitempty"`
	Unlisted int64         `json:"rest,omitempty"`
	// Names names some of the deleted Kubernetes objects.
	Names []string `json:"names,omitempty"`
}

// PrefixCount is a number of keys below a prefix.
type PrefixCount struct {
	Prefix string `json:"prefix"`
	Keys   int64  `json:"keys"`
}

// Overrides are the options with which a user accepts a risk. Without them, the restore would be refused.
type Overrides struct {
	// AllowUnknownEncryptionKeys accepts values that the API servers may be unable to decrypt.
	AllowUnknownEncryptionKeys bool `json:"allowUnknownEncryptionKeys,omitempty"`
	// AllowVolumeDeletion accepts a state in which Kubernetes deletes an existing disk.
	AllowVolumeDeletion bool `json:"allowVolumeDeletion,omitempty"`
	// AllowNodeRemoval accepts that a Replace removes Nodes whose machines Cluster API then deletes.
	AllowNodeRemoval bool `json:"allowNodeRemoval,omitempty"`
	// IncludeControlPlanes names recreated or deleted control planes that are restored too, as namespace/name or name.
	IncludeControlPlanes []string `json:"includeControlPlanes,omitempty"`
	// EmptyControlPlanes names the control planes that a Replace may empty, as namespace/name.
	EmptyControlPlanes []string `json:"emptyControlPlanes,omitempty"`
}

// Origin is what the Backup says about the source of its snapshot. It is copied because the Backup may be deleted
// during the restore.
type Origin struct {
	// ControlPlanes used the etcd at the time of the backup. Nil means that the Backup does not list them.
	ControlPlanes []OriginControlPlane `json:"controlPlanes,omitzero"`
	// SameLineage is true if the running cluster continues the history of the Backup. It is false in a disaster
	// recovery.
	SameLineage bool `json:"sameLineage,omitempty"`
	// SafetySnapshot is true if restoring the Backup rolls an earlier restore back.
	SafetySnapshot bool `json:"safetySnapshot,omitempty"`
	// OtherCluster is true if the running cluster was created after the backup. The revisions of that cluster cannot
	// be compared with those of the Backup.
	OtherCluster bool `json:"otherCluster,omitempty"`
}

// OriginControlPlane is a control plane at the time of the backup. Older Backups have neither UID nor version.
type OriginControlPlane struct {
	Name         string                `json:"name"` // namespace/name
	UID          string                `json:"uid,omitempty"`
	Schema       backupstrategy.Schema `json:"schema"`
	DataStore    string                `json:"dataStore,omitempty"`
	Overrides    map[string]string     `json:"overrides,omitempty"`
	Version      string                `json:"version,omitempty"`
	HalfRestored bool                  `json:"halfRestored,omitempty"`
	NotWhole     bool                  `json:"notWhole,omitempty"`
}

// Identity returns who the control plane was.
func (p OriginControlPlane) Identity() life.Identity {
	return life.Identity{Name: p.Name, UID: p.UID, Schema: p.Schema}
}

// Identities returns who the control planes were.
func (o Origin) Identities() []life.Identity {
	identities := make([]life.Identity, len(o.ControlPlanes))
	for i, p := range o.ControlPlanes {
		identities[i] = p.Identity()
	}
	return identities
}

// Review is the result of comparing a snapshot with the control planes that exist now. A stored checkpoint may
// lack it.
type Review struct {
	// Refusal is set if the snapshot must not be restored.
	Refusal *Refusal `json:"refusal,omitempty"`
	// Warnings are complete sentences for the report and the RestoreJob's message.
	Warnings []Note `json:"reviewWarnings,omitempty"`

	// Skipped are the prefixes, with both slashes, that a live restore of all control planes leaves unchanged.
	Skipped []string `json:"skipped,omitempty"`
	// Recreated are the prefixes, with both slashes, of the control planes that get the data of a predecessor.
	Recreated []string `json:"recreated,omitempty"`
	// ControlPlaneUID identifies the control plane that the options name.
	ControlPlaneUID string `json:"controlPlaneUID,omitempty"`
	// Users has the UIDs of the control planes that get data, by namespace/name, unless the options name one.
	Users map[string]string `json:"users,omitempty"`

	// RemovedNodes joined after the backup, and ReturningNodes were deleted after it. Both are set only for Replace.
	RemovedNodes   Names `json:"removedNodes,omitzero"`
	ReturningNodes Names `json:"returningNodes,omitzero"`

	// Purge lists the deleted control planes whose keys a Replace has yet to delete from the restored etcd.
	Purge []DeletedControlPlane `json:"purge,omitempty"`
	// Unowned lists the control planes that do not exist, and whose keys a Replace leaves in etcd unasked.
	Unowned []DeletedControlPlane `json:"unowned,omitempty"`
	// Emptied are the control planes of which the snapshot of a Replace has no keys.
	Emptied Names `json:"emptied,omitzero"`
}

// DeletedControlPlane is a control plane that was deleted after the backup.
type DeletedControlPlane struct {
	Name   string `json:"name"`   // namespace/name
	Prefix string `json:"prefix"` // with both slashes
}

// String returns the prefix, and the name if that is known.
func (d DeletedControlPlane) String() string {
	if d.Name == d.Prefix {
		return d.Prefix
	}
	return d.Prefix + " (" + d.Name + ")"
}

// Guards are the protections of control planes that apply to a Replace. They are chosen when the restore begins.
type Guards struct {
	// Neighbors refuses to empty a control plane or to remove its Nodes, and deletes the keys of deleted ones.
	Neighbors bool `json:"neighbors,omitempty"`
	// SharedKey refuses a safety snapshot under the platform's key, if the etcd's Plans do not use that key.
	SharedKey bool `json:"sharedKey,omitempty"`
}

// Refusal is the reason and message that a restore fails with.
type Refusal struct {
	Reason  string `json:"reason"`
	Message string `json:"message"`
}

// Names is a truncated list with its full length.
type Names struct {
	Count int      `json:"count"`
	Names []string `json:"names,omitempty"`
}

// AcceptsVolumeDeletion reports whether the restore may continue although Kubernetes would delete a disk afterwards.
// The risk is then only a warning.
func (cp *Checkpoint) AcceptsVolumeDeletion() bool {
	undoesEarlierRestore := cp.Origin.SafetySnapshot && !cp.Partial()
	disasterRecovery := !cp.Live() && !cp.Origin.SameLineage
	return cp.AllowVolumeDeletion || undoesEarlierRestore || disasterRecovery
}

// Skips reports whether a live restore leaves the keys below a prefix unchanged. The receiver may be nil.
func (f *Findings) Skips(prefix string) bool { return f != nil && slices.Contains(f.Skipped, prefix) }

// HasWarning reports whether the review has a warning with this code. The receiver may be nil.
func (f *Findings) HasWarning(code string) bool {
	return f != nil && slices.ContainsFunc(f.Warnings, func(note Note) bool { return note.Code == code })
}
