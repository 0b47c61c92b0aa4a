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

const (
	// maxTimeBytes bounds the length of the option recoveryTime, because messages repeat its value.
	maxTimeBytes = 200
	// maxYear is the last year that RFC 3339 can express.
	maxYear = 9999
)

// Recovery is the state of the recovery target: the time or revision up to which the change log is applied.
type Recovery struct {
	// Unresolved reports that there is a target, and that the checkpoint does not have its point in the change log yet.
	Unresolved bool
	// FlushBy is until when the restore waits for the change log to reach the target. It is zero if there is nothing to
	// wait for.
	FlushBy time.Time
	// FlushRequested reports that the change log's writer has been asked to flush up to the target.
	FlushRequested bool
	// LookUpFirst reports that an undelete has yet to look up its object in the running etcd. It does so before it
	// waits for the flush.
	LookUpFirst bool
}

// RestoredState names the restored state for a message, as in "the object is back as in the Backup".
func (cp *Checkpoint) RestoredState() string {
	if cp.HasRecoveryTarget() {
		return "at the recovery target"
	}
	return "in the Backup"
}

// decodeRecoveryTime accepts "latest" or a time, which it stores in UTC. It assumes no local time zone, since the
// controller's zone is not the user's.
func decodeRecoveryTime(o *decodedOptions, value json.RawMessage) error {
	given := scalarText(value)
	if strings.EqualFold(given, checkpoint.RecoveryLatest) {
		o.RecoveryTime = checkpoint.RecoveryLatest
		return nil
	}

	const want = `"latest", or a time like ` + spelling.TimeExamples
	if len(value) > maxTimeBytes {
		return invalidValue(value, want)
	}
	target, err := spelling.Clock{Now: o.jobCreatedAt}.Time(given)
	if errors.Is(err, spelling.ErrNotATime) {
		return invalidValue(value, want)
	}
	if err != nil {
		return fmt.Errorf("is %s, which %w", value, err)
	}
	if target.Unix() <= 0 || target.Year() > maxYear {
		return invalidValue(value, "a time after the Backup was taken")
	}

	o.RecoveryTime = checkpoint.FormatTime(target)
	return nil
}

func decodeRecoveryRevision(o *decodedOptions, value json.RawMessage) error {
	const want = "an etcd revision, which is a positive whole number"
	revision, err := strconv.ParseInt(scalarText(value), 10, 64)
	if err != nil {
		return invalidValue(value, want)
	}
	if revision < 1 {
		return invalidValue(value, want)
	}

	o.RecoveryRevision = revision
	return nil
}

// checkRecovery refuses the options that contradict a recovery target.
func (o *decodedOptions) checkRecovery() error {
	if o.RecoveryTime != "" && o.RecoveryRevision > 0 {
		return errors.New("spec.options.recoveryTime and spec.options.recoveryRevision are both set: " +
			"set only one of them")
	}
	if o.HasRecoveryTarget() && o.RequireUnmodified {
		return errors.New("spec.options.unwritten requires that nothing was written after the Backup, " +
			"so there is no later state to recover: leave out either it or the recovery target")
	}
	return nil
}
