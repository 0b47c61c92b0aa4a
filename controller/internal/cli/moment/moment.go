// Package moment parses the times that users type, and prints times that they can type back. It never guesses a time zone.
package moment

import (
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy/changelog"
	"github.com/cozy-etcd/cozy-etcd/controller/api/spelling"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/terminal"
)

// Latest is the end of the change log.
const Latest = "latest"

// Examples lists spellings for help texts and errors.
const Examples = spelling.TimeExamples

// clockSkew is how far the user's clock may be behind that of the cluster.
const clockSkew = time.Minute

// Parse parses a time in the past, or "latest". The local zone is that of now. An error reads well after the name of a flag.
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

// ParseTime is Parse without "latest".
func ParseTime(s string, now time.Time) (time.Time, error) {
	t, err := spelling.Clock{Now: now, Local: now.Location()}.Time(s)
	switch {
	case err != nil:
		return time.Time{}, fmt.Errorf("%q %w", s, err)
	case t.After(now.Add(clockSkew)):
		return time.Time{}, fmt.Errorf("%q is in the future: that is %s, and it is now %s", s, Format(t), Format(now.Truncate(time.Second)))
	case t.Unix() <= 0:
		return time.Time{}, fmt.Errorf("%q is before any Backup", s)
	}
	return t, nil
}

// Format returns a time in RFC 3339 and UTC, with all its digits.
func Format(t time.Time) string { return t.UTC().Format(time.RFC3339Nano) }

// Describe returns Format, the time in the zone of now if that differs, and the age.
func Describe(t, now time.Time) string {
	local := t.In(now.Location())
	if _, offset := local.Zone(); offset == 0 {
		return fmt.Sprintf("%s (UTC, %s ago)", Format(t), terminal.Age(now, t))
	}
	return fmt.Sprintf("%s (UTC; %s local time, %s ago)", Format(t), local.Format(time.DateTime+" -07:00"), terminal.Age(now, t))
}
