package checkpoint

import (
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
)

// Steps of a live restore, in order.
const (
	// StepScaleDown means that the control plane is about to be scaled to zero.
	StepScaleDown Step = "Sleep"
	// StepWrite means that the first key is about to be written. Deleting the RestoreJob no longer cancels the restore.
	StepWrite Step = "Write"
)

// LiveState is the part of a checkpoint that tracks the control planes, the step in progress and the written objects.
type LiveState struct {
	// HalfRestored names the control planes that were half restored when the Backup was taken or at the recovery
	// target, as namespace/name.
	HalfRestored []string `json:"halfRestored,omitempty"`
	// Contested names the control planes that the restore writes and that Cozystack could restore too, as
	// namespace/name. It has marked them. A stored checkpoint may lack it, and then has no marks.
	Contested []string `json:"contested,omitempty"`
	// ScaledBy is a field manager that scaled a control plane up again while the restore kept it at zero.
	ScaledBy string `json:"scaledBy,omitempty"`
	// Attempt is the long step that was started and has not succeeded yet.
	Attempt Attempt `json:"attempt,omitzero"`
	// PlannedWrites is nil unless objects are written while the API servers run. ReadBack is set once these objects
	// were read again.
	PlannedWrites *PlannedWrites `json:"plannedWrites,omitempty"`
	ReadBack      *ReadBack      `json:"readBack,omitempty"`
	// UndoRevision is etcd's revision just before the first write, if a change log records it. Otherwise it is 0.
	UndoRevision int64 `json:"undoRevision,omitempty"`
}

// StoppedFor returns how long the restore kept the API servers from starting. It is 0 until they may start.
func (cp *Checkpoint) StoppedFor() time.Duration {
	return time.Duration(cp.StoppedMilliseconds) * time.Millisecond
}

// Attempt records the start of a long step, so that the next controller knows if its predecessor died during the step.
type Attempt struct {
	Step string `json:"step"`
	// Process identifies the controller process by the time of its first reconcile, in nanoseconds. It is 0 after a
	// clean shutdown.
	Process int64 `json:"process"`
	// Interruptions counts the earlier processes that were killed during the step.
	Interruptions int `json:"interruptions,omitempty"`
}

// Scope is what a live restore changes.
type Scope struct {
	Deleted int64 `json:"vanish"`
	Created int64 `json:"appear"`
	Updated int64 `json:"change"`
	// Groups are the largest groups. Unlisted counts the objects of all others.
	Groups   []Group `json:"groups,omitempty"`
	Unlisted int64   `json:"rest,omitempty"`
	// DeletedNames names some of the deleted objects.
	DeletedNames []string `json:"vanishNames,omitempty"`
	// Bytes is the size of the keys and values to write.
	Bytes int64 `json:"bytes"`
	// Needs are what a partial restore needs from outside its selection, with the unmet needs first. UnlistedNeeds
	// counts the needs that the list has no space for.
	Needs         []Need `json:"needs,omitempty"`
	UnlistedNeeds int    `json:"moreNeeds,omitempty"`
	// WasEmpty is true if the running etcd had no key in this scope before the restore.
	WasEmpty bool `json:"wasEmpty,omitempty"`
	// NewlyWhole are the prefixes that had no whole control plane before a restore of all control planes gave them one.
	NewlyWhole []string `json:"newlyWhole,omitempty"`
	// PauseOptional is true if the restore would also be accepted with pauseControlPlane set to false.
	PauseOptional bool `json:"pauseOptional,omitempty"`
	// Reason and Message are set if the restore is refused.
	Reason  string `json:"reason,omitempty"`
	Message string `json:"message,omitempty"`
}

// Group counts the changed objects of one resource in one namespace.
type Group struct {
	// Prefix is the control plane's prefix. It is empty if only one prefix is restored.
	Prefix    string `json:"prefix,omitempty"`
	Resource  string `json:"resource"`
	Namespace string `json:"namespace,omitempty"`
	Deleted   int64  `json:"vanish,omitempty"`
	Created   int64  `json:"appear,omitempty"`
	Updated   int64  `json:"change,omitempty"`
}

// WriteResult is what a live restore has written.
type WriteResult struct {
	Keys int64       `json:"keys"`
	At   metav1.Time `json:"at"`
	// Milliseconds is the time from the first read after the scale-down to the last write.
	Milliseconds int64 `json:"milliseconds"`
	// ChangedSince counts the objects that running controllers have changed again.
	ChangedSince int64 `json:"changedSince,omitempty"`
	// Warnings come from the last check before a partial restore writes. They are stored in the Findings.
	Warnings []string `json:"-"`
}
