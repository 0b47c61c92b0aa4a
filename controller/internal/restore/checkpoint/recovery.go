package checkpoint

import (
	"strconv"
	"time"
)

// RecoveryLatest is the RecoveryTime that stands for the end of the change log.
const RecoveryLatest = "latest"

// HasRecoveryTarget reports whether the restore applies the Backup's change log.
func (o Options) HasRecoveryTarget() bool { return o.RecoveryTime != "" || o.RecoveryRevision > 0 }

// RecoveryTarget describes the requested target for messages.
func (o Options) RecoveryTarget() string {
	if o.RecoveryRevision > 0 {
		return "revision " + strconv.FormatInt(o.RecoveryRevision, 10)
	}
	return o.RecoveryTime
}

// DataAt returns when etcd had the data that are restored.
func (cp *Checkpoint) DataAt() time.Time {
	if cp.Source.Log != nil {
		return cp.Source.Log.Time
	}
	return cp.TakenAt.Time
}
