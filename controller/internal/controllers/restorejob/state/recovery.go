package state

import (
	"encoding/json"
	"errors"
	"fmt"
	"strconv"
	"strings"
	"time"

	"github.com/cozy-etcd/cozy-etcd/controller/api/spelling"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/checkpoint"
)

// maxTimeBytes bounds a time, which messages repeat.
const maxTimeBytes = 200

// Recovery is the state of the recovery target.
type Recovery struct {
	// Unresolved reports that there is a target, and that the checkpoint does not have its point yet.
	Unresolved bool
	// FlushBy is until when the restore waits for the change log to reach the target. It is zero if there is nothing to wait for.
	FlushBy time.Time
	// FlushRequested reports that the writer has been asked for that flush.
	FlushRequested bool
	// LookUpFirst reports that an undelete has yet to look up its object in the running etcd, which it does before it waits.
	LookUpFirst bool
}

// RestoredState names the state that is restored, after "as".
func (f *Checkpoint) RestoredState() string {
	if f.HasRecoveryTarget() {
		return "at the recovery target"
	}
	return "in the Backup"
}

// decodeRecoveryTime knows no local zone, since the controller's is not the user's. It stores the time in UTC.
func decodeRecoveryTime(o *decoded, value json.RawMessage) error {
	if strings.EqualFold(scalar(value), checkpoint.RecoveryLatest) {
		o.RecoveryTime = checkpoint.RecoveryLatest
		return nil
	}
	t, err := spelling.Clock{Now: o.created}.Time(scalar(value))
	switch {
	case errors.Is(err, spelling.ErrNotATime) || len(value) > maxTimeBytes:
		return invalid(value, `"latest", or a time like `+spelling.TimeExamples)
	case err != nil:
		return fmt.Errorf("is %s, which %w", value, err)
	case t.Unix() <= 0 || t.Year() > 9999:
		return invalid(value, "a time after the Backup was taken")
	}
	o.RecoveryTime = checkpoint.FormatTime(t)
	return nil
}

func decodeRecoveryRevision(o *decoded, value json.RawMessage) error {
	revision, err := strconv.ParseInt(scalar(value), 10, 64)
	if err != nil || revision < 1 {
		return invalid(value, "an etcd revision, which is a positive whole number")
	}
	o.RecoveryRevision = revision
	return nil
}

// checkRecovery refuses the options that contradict a recovery target.
func (o *decoded) checkRecovery() error {
	switch {
	case o.RecoveryTime != "" && o.RecoveryRevision > 0:
		return errors.New("spec.options.recoveryTime and spec.options.recoveryRevision are both set: set only one of them")
	case o.HasRecoveryTarget() && o.RequireUnmodified:
		return errors.New("spec.options.unwritten requires that nothing was written after the Backup, so there is no later state to recover: " +
			"leave out either it or the recovery target")
	}
	return nil
}
