package state

import (
	"encoding/json"
	"errors"
	"strconv"
	"strings"
	"time"

	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/checkpoint"
)

// decodeRecoveryTime requires a zone, since the controller's is not the user's. It stores the time in UTC.
func decodeRecoveryTime(o *decoded, value json.RawMessage) error {
	if strings.EqualFold(scalar(value), checkpoint.RecoveryLatest) {
		o.RecoveryTime = checkpoint.RecoveryLatest
		return nil
	}
	at, err := time.Parse(time.RFC3339, strings.ToUpper(scalar(value)))
	if year := at.UTC().Year(); err != nil || year < 1970 || year > 9999 {
		return invalid(value, `an RFC 3339 time with its zone, such as "2026-12-24T14:02:00Z", or "latest"`)
	}
	o.RecoveryTime = at.UTC().Format(time.RFC3339Nano)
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
		return errors.New("spec.options.recoveryTime and spec.options.recoveryRevision are both set: give one of them")
	case o.HasRecoveryTarget() && o.RequireUnmodified:
		return errors.New("spec.options.unwritten requires that nothing was written after the Backup, so there is no later state to recover: " +
			"leave out either it or the recovery target")
	}
	return nil
}
