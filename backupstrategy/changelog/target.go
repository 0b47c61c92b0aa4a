package changelog

import (
	"errors"
	"fmt"
	"strconv"
	"strings"
	"time"

	"github.com/cozy-etcd/cozy-etcd/controller/api/spelling"
)

// maxTargetYear is the last year that RFC 3339 can express.
const maxTargetYear = 9999

// Target selects a state in a log. Exactly one field is set.
type Target struct {
	// Time selects the last revision that was received by then.
	Time     time.Time `json:"time,omitzero"`
	Revision int64     `json:"revision,omitempty"`
	Latest   bool      `json:"latest,omitempty"`
	// Pinned selects the result of an earlier Read from the same base, whatever has been written or merged since.
	Pinned *Point `json:"pinned,omitempty"`
}

// ParseTarget parses the options recoveryTime and recoveryRevision. If both are empty, the Target is zero. ParseTarget
// has no clock, so it refuses ages, and times without a date.
func ParseTarget(recoveryTime, recoveryRevision string) (Target, error) {
	switch {
	case recoveryTime != "" && recoveryRevision != "":
		return Target{}, errors.New("recoveryTime and recoveryRevision are both set: keep one")
	case recoveryRevision != "":
		return parseRevisionTarget(recoveryRevision)
	case recoveryTime != "":
		return parseTimeTarget(recoveryTime)
	}
	return Target{}, nil
}

func parseRevisionTarget(text string) (Target, error) {
	revision, err := strconv.ParseInt(strings.TrimSpace(text), 10, 64)
	isPositiveNumber := err == nil && revision >= 1
	if !isPositiveNumber {
		return Target{}, fmt.Errorf("recoveryRevision is %.60q: write a positive whole number", text)
	}
	return Target{Revision: revision}, nil
}

func parseTimeTarget(text string) (Target, error) {
	if strings.EqualFold(strings.TrimSpace(text), "latest") {
		return Target{Latest: true}, nil
	}

	// A zero Clock has no current time, so it accepts only absolute times.
	parsed, err := spelling.Clock{}.Time(text)
	if err != nil {
		return Target{}, invalidRecoveryTime(text)
	}
	if parsed.Unix() <= 0 || parsed.Year() > maxTargetYear {
		return Target{}, invalidRecoveryTime(text)
	}
	return Target{Time: parsed}, nil
}

func invalidRecoveryTime(text string) error {
	return fmt.Errorf("recoveryTime is %.60q: "+
		"write an RFC 3339 time with its zone, such as 2026-12-24T14:02:00Z, or latest", text)
}

// IsZero reports whether no target is set.
func (t Target) IsZero() bool { return t.fieldsSet() == 0 }

// fieldsSet returns how many of the target's fields are set.
func (t Target) fieldsSet() int {
	count := 0
	for _, isSet := range []bool{!t.Time.IsZero(), t.Revision != 0, t.Latest, t.Pinned != nil} {
		if isSet {
			count++
		}
	}
	return count
}

// String describes the target for messages.
func (t Target) String() string {
	switch {
	case t.Pinned != nil:
		return fmt.Sprintf("revision %d", t.Pinned.Revision)
	case t.Revision != 0:
		return fmt.Sprintf("revision %d", t.Revision)
	case t.Latest:
		return "latest"
	case t.Time.IsZero():
		return "no target"
	}
	return formatTime(t.Time)
}

// Point is the state that a Target resolved to.
type Point struct {
	LogID string `json:"logID"`
	// Revision is a revision at which etcd had this state.
	Revision int64 `json:"revision"`
	// Recorded is the last revision up to Revision that the log records, and Chain is the chain's value at Recorded.
	// If the log records no such revision after the base, Recorded is the base's revision, and Chain is zero.
	Recorded int64 `json:"recorded"`
	Chain    Chain `json:"chain"`
	// Time is the moment that the state stands for. For a target time it is that time, and for the latest state it is
	// the end of the log. Otherwise it is the time at which the revision Recorded was received.
	Time time.Time `json:"time"`
	// Uncertain means that later revisions may also have happened by the target's time.
	Uncertain bool `json:"uncertain,omitempty"`
	// EndUnverified means that the latest state was read without the head, so later segments may have been deleted.
	EndUnverified bool `json:"endUnverified,omitempty"`
}
