package changelog

import (
	"errors"
	"fmt"
	"strconv"
	"strings"
	"time"

	"github.com/cozy-etcd/cozy-etcd/controller/api/spelling"
)

// Target selects a state in a log. Exactly one field is set.
type Target struct {
	// Time selects the last revision that was received by then.
	Time     time.Time `json:"time,omitzero"`
	Revision int64     `json:"revision,omitempty"`
	Latest   bool      `json:"latest,omitempty"`
	// Pinned selects the result of an earlier Read from the same base, whatever has been written or merged since.
	Pinned *Point `json:"pinned,omitempty"`
}

// ParseTarget parses the options recoveryTime and recoveryRevision. If both are empty, the Target is zero. It has no clock, so
// it refuses ages and times without a date.
func ParseTarget(recoveryTime, recoveryRevision string) (Target, error) {
	switch {
	case recoveryTime != "" && recoveryRevision != "":
		return Target{}, errors.New("recoveryTime and recoveryRevision are both set: keep one")
	case recoveryRevision != "":
		n, err := strconv.ParseInt(strings.TrimSpace(recoveryRevision), 10, 64)
		if err != nil || n < 1 {
			return Target{}, fmt.Errorf("recoveryRevision is %.60q: write a positive whole number", recoveryRevision)
		}
		return Target{Revision: n}, nil
	case recoveryTime == "":
		return Target{}, nil
	case strings.EqualFold(strings.TrimSpace(recoveryTime), "latest"):
		return Target{Latest: true}, nil
	}
	t, err := spelling.Clock{}.Time(recoveryTime)
	if err != nil || t.Unix() <= 0 || t.Year() > 9999 {
		return Target{}, fmt.Errorf("recoveryTime is %.60q: write an RFC 3339 time with its zone, such as 2026-12-24T14:02:00Z, or latest",
			recoveryTime)
	}
	return Target{Time: t}, nil
}

// IsZero reports whether no target is set.
func (t Target) IsZero() bool { return t.fieldsSet() == 0 }

func (t Target) fieldsSet() (n int) {
	for _, set := range []bool{!t.Time.IsZero(), t.Revision != 0, t.Latest, t.Pinned != nil} {
		if set {
			n++
		}
	}
	return n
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
	// Recorded is the last revision up to Revision that the log records, and Chain the chain's value there. If there is none after the
	// base, they are the base's revision and zero.
	Recorded int64 `json:"recorded"`
	Chain    Chain `json:"chain"`
	// Time is the moment that the state stands for: the target's time, the end of the log for the latest state, and otherwise the time
	// at which Recorded was received.
	Time time.Time `json:"time"`
	// Uncertain means that later revisions may also have happened by the target's time.
	Uncertain bool `json:"uncertain,omitempty"`
	// EndUnverified means that the latest state was read without the head, so later segments may have been deleted.
	EndUnverified bool `json:"endUnverified,omitempty"`
}
