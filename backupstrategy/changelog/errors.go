package changelog

import (
	"errors"
	"fmt"
	"time"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/fault"
)

// Sentinel errors for errors.Is. Their texts appear in messages.
var (
	ErrUnreachable = errors.New("the recovery target is unreachable")
	ErrDamaged     = errors.New("the change log is damaged")
	ErrNoLog       = errors.New("the snapshot has no change log")
	ErrUntrusted   = errors.New("the change log is signed with an unknown key")
	ErrTooLarge    = errors.New("the revision is too large for the change log")
)

func unreachable(format string, args ...any) error {
	return terminalError(backupsv1alpha1.ReasonRecoveryTargetUnreachable, ErrUnreachable, format, args...)
}

func damaged(format string, args ...any) error {
	return terminalError(backupsv1alpha1.ReasonChangeLogDamaged, ErrDamaged, format, args...)
}

func noLog(format string, args ...any) error {
	return terminalError(backupsv1alpha1.ReasonChangeLogNotFound, ErrNoLog, format, args...)
}

func untrusted(name signedName) error {
	return terminalError(backupsv1alpha1.ReasonChangeLogUntrusted, ErrUntrusted,
		"%s names key %s, which is not among the trusted public keys", name, name.keyID)
}

// terminalError returns an error that wraps a sentinel, and that a retry cannot resolve.
func terminalError(reason string, sentinel error, format string, args ...any) error {
	return fault.Terminalf(reason, "%w: %s", sentinel, fmt.Sprintf(format, args...))
}

// RangeError says why Read did not reach a target, and which targets Read can reach from the same base.
type RangeError struct {
	Err error
	// Earliest and First are the base's time and revision.
	Earliest time.Time
	First    int64
	// Latest and Last are the last reachable time and revision. They are zero if the target is before the base.
	Latest time.Time
	Last   int64
}

// Error implements error. It rounds times to whole seconds, towards the inside of the reachable range, so that a user
// can copy them as targets.
func (e *RangeError) Error() string {
	targetBeforeBase := e.Latest.IsZero()
	if targetBeforeBase {
		roundedUp := e.Earliest.Add(time.Second - time.Nanosecond).Truncate(time.Second)
		return fmt.Sprintf("%v; the earliest reachable time from this Backup is %s (revision %d)",
			e.Err, formatTime(roundedUp), e.First)
	}

	latest := e.Latest.Truncate(time.Second)
	if latest.Before(e.Earliest) {
		// The range contains no whole second.
		latest = e.Latest
	}
	return fmt.Sprintf("%v; the last reachable time from this Backup is %s, and the last revision %d",
		e.Err, formatTime(latest), e.Last)
}

// Unwrap returns the cause.
func (e *RangeError) Unwrap() error { return e.Err }

func formatTime(t time.Time) string { return t.UTC().Format(time.RFC3339Nano) }
