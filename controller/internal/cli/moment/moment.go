// Package moment parses the times that users type, and prints times in a form that they can type again. It never
// guesses a time zone.
package moment

import (
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy/changelog"
	"github.com/cozy-etcd/cozy-etcd/controller/api/spelling"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/terminal"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/text"
)

// Latest is the word for the end of the change log.
const Latest = "latest"

// Examples lists ways to write a time, for help texts and errors.
const Examples = spelling.TimeExamples

// clockSkew is how far the user's clock may be behind that of the cluster.
const clockSkew = time.Minute

// Parse parses a time in the past, or "latest". It takes the local time zone from now. Its errors are worded to follow
// the name of a flag.
func Parse(s string, now time.Time) (changelog.Target, error) {
	if strings.EqualFold(strings.TrimSpace(s), Latest) {
		return changelog.Target{Latest: true}, nil
	}
	t, err := ParseTime(s, now)
	if errors.Is(err, spelling.ErrNotATime) {
		err = fmt.Errorf("%w, or %s", err, Latest)
	}
	return changelog.Target{Time: t}, err
}

// ParseTime is like Parse, but does not accept "latest".
func ParseTime(s string, now time.Time) (time.Time, error) {
	t, err := spelling.Clock{Now: now, Local: now.Location()}.Time(s)
	if err != nil {
		return time.Time{}, fmt.Errorf("%q %w", s, err)
	}
	if t.After(now.Add(clockSkew)) {
		return time.Time{}, fmt.Errorf("%q is in the future: that is %s, and it is now %s",
			s, text.ExactTime(t), text.ExactTime(now.Truncate(time.Second)))
	}
	if t.Unix() <= 0 {
		return time.Time{}, fmt.Errorf("%q is before any Backup", s)
	}
	return t, nil
}

// Describe returns a time in UTC and with its age. It adds the time in the zone of now, unless that is the same as UTC.
func Describe(t, now time.Time) string {
	age := terminal.Age(now, t)
	local := t.In(now.Location())
	if _, offset := local.Zone(); offset == 0 {
		return fmt.Sprintf("%s (UTC, %s ago)", text.ExactTime(t), age)
	}
	return fmt.Sprintf("%s (UTC; %s local time, %s ago)", text.ExactTime(t), local.Format(time.DateTime+" -07:00"), age)
}
