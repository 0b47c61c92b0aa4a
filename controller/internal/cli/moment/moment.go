// Package moment parses the times that users type, and prints times that they can type back. It never guesses a time zone.
package moment

import (
	"errors"
	"fmt"
	"regexp"
	"strconv"
	"strings"
	"time"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy/changelog"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/terminal"
)

// Latest is the end of the change log.
const Latest = "latest"

// Examples lists spellings for help texts and errors.
const Examples = `2026-12-24T14:02:00Z, "2026-12-24 15:02 Europe/Berlin", "14:02 UTC" or "10m ago"`

// clockSkew is how far the user's clock may be behind that of the cluster.
const clockSkew = time.Minute

// Parse parses a time in the past, or "latest". The local zone is that of now. An error reads well after the name of a flag.
func Parse(s string, now time.Time) (changelog.Target, error) {
	if strings.EqualFold(strings.TrimSpace(s), Latest) {
		return changelog.Target{Latest: true}, nil
	}
	t, err := ParseTime(s, now)
	if errors.Is(err, errSyntax) {
		err = fmt.Errorf("%w, or %s", err, Latest)
	}
	return changelog.Target{Time: t}, err
}

var errSyntax = errors.New("is not a time. Write it like " + Examples)

// ParseTime is Parse without "latest".
func ParseTime(s string, now time.Time) (time.Time, error) {
	words := strings.Join(strings.Fields(s), " ")
	if d, ok := parseAge(strings.ToLower(words)); ok {
		return now.Add(-d).Truncate(time.Second).UTC(), nil
	}
	t, err := parseAbsolute(words, now)
	switch {
	case err != nil:
		return time.Time{}, fmt.Errorf("%q %w", s, err)
	case t.After(now.Add(clockSkew)):
		return time.Time{}, fmt.Errorf("%q is in the future: that is %s, and it is now %s", s, Format(t), Format(now.Truncate(time.Second)))
	case t.Unix() <= 0:
		return time.Time{}, fmt.Errorf("%q is before any Backup", s)
	}
	return t.UTC(), nil
}

var (
	agePart = regexp.MustCompile(`^(\d+(?:\.\d+)? ?|an? )([a-z]+),? ?(?:and )?`)
	units   = map[string]time.Duration{
		"s": time.Second, "sec": time.Second, "second": time.Second, "m": time.Minute, "min": time.Minute, "minute": time.Minute,
		"h": time.Hour, "hr": time.Hour, "hour": time.Hour, "d": 24 * time.Hour, "day": 24 * time.Hour,
		"w": 7 * 24 * time.Hour, "week": 7 * 24 * time.Hour,
	}
)

// parseAge parses "10m ago", "1 hour 30 minutes ago", "-10m" and "10m".
func parseAge(s string) (age time.Duration, ok bool) {
	const limit = 50 * 365 * 24 * time.Hour
	s = strings.TrimPrefix(strings.TrimSuffix(s, " ago"), "-")
	for ok = s != ""; s != ""; {
		part := agePart.FindStringSubmatch(s)
		if part == nil {
			return 0, false
		}
		count, err := strconv.ParseFloat(strings.TrimSpace(part[1]), 64)
		if err != nil {
			count = 1 // "an hour"
		}
		name := part[2]
		if len(name) > 2 { // "ms" is not a plural
			name = strings.TrimSuffix(name, "s")
		}
		unit, known := units[name]
		if !known || count*float64(unit) > float64(limit-age) {
			return 0, false
		}
		age, s = age+time.Duration(count*float64(unit)), s[len(part[0]):]
	}
	return age, ok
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
