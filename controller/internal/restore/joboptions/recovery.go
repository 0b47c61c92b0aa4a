package joboptions

import (
	"encoding/json"
	"errors"
	"fmt"
	"strconv"
	"strings"

	"github.com/cozy-etcd/cozy-etcd/controller/api/spelling"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/checkpoint"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/text"
)

const (
	// maxTimeBytes bounds the length of the option recoveryTime, because messages repeat its value.
	maxTimeBytes = 200
	// maxYear is the last year that RFC 3339 can express.
	maxYear = 9999
)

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

	o.RecoveryTime = text.ExactTime(target)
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
