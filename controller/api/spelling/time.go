package spelling

import (
	"cmp"
	"errors"
	"fmt"
	"regexp"
	"strconv"
	"strings"
	"time"
	_ "time/tzdata" // Windows has no time zone database
)

// TimeExamples lists spellings of a time for help texts and errors.
const TimeExamples = `2026-12-24T14:02:00Z, "2026-12-24 15:02 Europe/Berlin", "14:02 UTC" or "10m ago"`

var (
	// ErrNotATime is the error for a text that has none of the forms of a time.
	ErrNotATime = errors.New("is not a time. Write it like " + TimeExamples)
	errRelative = errors.New("depends on when it is read. Write the date too, as in 2026-12-24T14:02:00Z")
)

// Clock is what is known about the author of a time. The zero value reads only times that mean the same everywhere and
// on any day.
type Clock struct {
	// Now is when the time was written. Ages and times without a date need it.
	Now time.Time
	// Local is the author's zone, which "local" needs.
	Local *time.Location
}

// Time parses a time or an age, and returns it in UTC. It never guesses a zone. An error reads well after the quoted
// text.
func (c Clock) Time(text string) (time.Time, error) {
	t, err := c.parse(strings.Join(strings.Fields(text), " "))
	return t.UTC(), err
}

// parseAge parses "10m ago", "1 hour 30 minutes ago", "-10m" and "10m". It rejects "+10m", which would be in the
// future, and "0", which may be a revision.
func parseAge(s string) (time.Duration, bool) {
	s = strings.TrimPrefix(strings.TrimSuffix(strings.ToLower(s), " ago"), "-")
	age, ok := Duration(s)
	return age, ok && s != "0" && !strings.Contains(s, "+")
}

// writtenTime matches DAY CLOCK ZONE YEAR, of which only the clock is required. The year comes last in the output of
// date(1).
var writtenTime = regexp.MustCompile(
	`^(?:(.*?),?[ Tt_])?(\d{1,2}:\d\d(?::\d\d(?:[.,]\d+)?)?) ?([+-]\d{4} [A-Z]+|\S*)( \d{4})?$`)

// dayLayouts are the date formats of ISO 8601, kubectl describe and date(1). Formats such as 01/02/2006 are left out,
// because the order of month and day is ambiguous.
var dayLayouts = []string{
	time.DateOnly, "2006/01/02", "Mon, 2 Jan 2006", "2 Jan 2006", "Mon Jan 2 2006", "Jan 2 2006", "Jan 2, 2006",
}

func (c Clock) parse(s string) (time.Time, error) {
	if t, err := time.Parse(time.RFC3339, strings.ToUpper(s)); err == nil {
		return t, nil
	}
	if age, ok := parseAge(s); ok {
		if c.Now.IsZero() {
			return time.Time{}, errRelative
		}
		return c.Now.Add(-age).Truncate(time.Second), nil
	}
	if number, isUnixTime := strings.CutPrefix(s, "@"); isUnixTime {
		if seconds, err := strconv.ParseInt(number, 10, 64); err == nil {
			return time.Unix(seconds, 0), nil
		}
	}
	return c.parseWritten(s)
}

// parseWritten parses a time of the form that writtenTime matches.
func (c Clock) parseWritten(s string) (time.Time, error) {
	match := writtenTime.FindStringSubmatch(s)
	if match == nil {
		return time.Time{}, ErrNotATime
	}
	dayText := match[1] + match[4] // The fourth group is the trailing year.
	clockText := match[2]
	zoneText := match[3]

	clock, err := time.Parse(time.TimeOnly, clockText)
	if err != nil {
		clock, err = time.Parse("15:04", clockText)
	}
	if err != nil {
		return time.Time{}, ErrNotATime
	}

	// The zone decides which day "today" is. An invalid day is reported before an invalid zone.
	zone, zoneErr := c.parseZone(zoneText)
	day, ok := parseDay(dayText, c.Now.In(cmp.Or(zone, time.UTC)))
	if !ok {
		return time.Time{}, ErrNotATime
	}
	if zoneErr != nil {
		return time.Time{}, zoneErr
	}
	if zone == nil {
		return time.Time{}, fmt.Errorf("has no time zone. Write %q, or add %s", s+" UTC", c.otherZones())
	}
	// Without Now, "today" and "yesterday" count from the zero time, which is in year 1.
	relativeToUnknownNow := c.Now.IsZero() && day.Year() <= 1
	if relativeToUnknownNow {
		return time.Time{}, errRelative
	}

	// clock is on January 1 of year 0, so adding the date moves it to the day.
	wall := clock.AddDate(day.Year(), int(day.Month())-1, day.Day()-1)
	return inZone(wall, zone)
}

func parseDay(s string, now time.Time) (time.Time, bool) {
	switch strings.ToLower(s) {
	case "", "today":
		return now, true
	case "yesterday":
		return now.AddDate(0, 0, -1), true
	}
	for _, layout := range dayLayouts {
		if day, err := time.Parse(layout, s); err == nil {
			return day, true
		}
	}
	return time.Time{}, false
}

// parseZone returns nil for the empty string. It rejects abbreviations: CST and IST each name several zones.
func (c Clock) parseZone(s string) (*time.Location, error) {
	switch strings.ToLower(s) {
	case "":
		return nil, nil
	case "z", "utc", "gmt":
		return time.UTC, nil
	case "local":
		if c.Local != nil {
			return c.Local, nil
		}
	}

	number, _, _ := strings.Cut(s, " ") // Go prints "+0100 CET"
	for _, layout := range []string{"-07:00", "-0700", "-07"} {
		if t, err := time.Parse(layout, number); err == nil {
			_, offset := t.Zone()
			return time.FixedZone(s, offset), nil
		}
	}

	if zone, err := time.LoadLocation(s); err == nil && strings.Contains(s, "/") {
		return zone, nil
	}
	return nil, fmt.Errorf("has the unknown or ambiguous time zone %.40q. Use UTC, %s", s, c.otherZones())
}

func (c Clock) otherZones() string {
	const zones = "an offset such as +01:00, or a name such as Europe/Berlin"
	if c.Local == nil {
		return zones
	}
	return `"local", ` + zones
}

// inZone reads the date and time of wall, which is in UTC, as a local time of the zone. It fails if a change of the
// clocks makes that local time occur twice or never.
func inZone(wall time.Time, zone *time.Location) (time.Time, error) {
	var found time.Time
	for _, days := range []int{-1, 1} { // the offsets before and after a change
		_, offset := wall.AddDate(0, 0, days).In(zone).Zone()
		t := wall.Add(-time.Duration(offset) * time.Second)
		if _, actual := t.In(zone).Zone(); actual != offset {
			continue
		}
		if !found.IsZero() && !found.Equal(t) {
			return time.Time{}, fmt.Errorf("occurred twice, because the clocks were set back. Write %s or %s",
				found.Format(time.RFC3339Nano), t.Format(time.RFC3339Nano))
		}
		found = t
	}
	if found.IsZero() {
		return found, errors.New("did not occur, because the clocks were set forward. Write the time in UTC")
	}
	return found, nil
}
