package state

import "time"

// Recovery is the state of the recovery target: the time or revision up to which the change log is applied.
type Recovery struct {
	// Unresolved reports that there is a target, and that the checkpoint does not have its point in the change log yet.
	Unresolved bool
	// SearchesDeletion reports that an undelete has no target, and searches for the state before the deletion.
	SearchesDeletion bool
	// FlushBy is until when the restore waits for the change log to reach the target. It is zero if there is nothing to
	// wait for.
	FlushBy time.Time
	// FlushRequested reports that the change log's writer has been asked to flush up to the target.
	FlushRequested bool
	// LookUpFirst reports that an undelete has yet to look up its object in the running etcd. It does so before it
	// waits for the flush.
	LookUpFirst bool
}
