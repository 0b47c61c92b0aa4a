package moment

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

// written matches DAY CLOCK ZONE YEAR, of which only the clock is required. The year comes last in the output of date(1).
var written = regexp.MustCompile(`^(?:(.*?),?[ Tt_])?(\d{1,2}:\d\d(?::\d\d(?:[.,]\d+)?)?) ?([+-]\d{4} [A-Z]+|\S*)( \d{4})?$`)

// dayLayouts are those of ISO 8601, kubectl describe and date(1). Those with the month and day as bare numbers are ambiguous.
var dayLayouts = []string{time.DateOnly, "2006/01/02", "Mon, 2 Jan 2006", "2 Jan 2006", "Mon Jan 2 2006", "Jan 2 2006", "Jan 2, 2006"}

func parseAbsolute(s string, now time.Time) (time.Time, error) {
	if seconds, err := strconv.ParseInt(strings.TrimPrefix(s, "@"), 10, 64); err == nil && s[0] == '@' {
		return time.Unix(seconds, 0), nil
	}
	m := written.FindStringSubmatch(s)
	if m == nil {
		return time.Time{}, errSyntax
	}
	clock, err := time.Parse(time.TimeOnly, m[2])
	if err != nil {
		clock, err = time.Parse("15:04", m[2])
	}
	zone, zoneErr := parseZone(m[3], now)
	day, ok := parseDay(m[1]+m[4], now.In(cmp.Or(zone, time.UTC)))
	switch {
	case err != nil || !ok:
		return time.Time{}, errSyntax
	case zoneErr != nil:
		return time.Time{}, zoneErr
	case zone == nil:
		return time.Time{}, fmt.Errorf("has no time zone. Write %q, %q, or add an offset such as +01:00", s+" UTC", s+" local")
	}
	return inZone(clock.AddDate(day.Year(), int(day.Month())-1, day.Day()-1), zone) // the clock is on January 1 of year 0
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
func parseZone(s string, now time.Time) (*time.Location, error) {
	switch strings.ToLower(s) {
	case "":
		return nil, nil
	case "z", "utc", "gmt":
		return time.UTC, nil
	case "local":
		return now.Location(), nil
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
	return nil, fmt.Errorf("has the unknown or ambiguous time zone %q. Use UTC, local, an offset such as +01:00, "+
		"or a name such as Europe/Berlin", s)
}

// inZone returns the only instant at which the zone's clocks show what wall shows in UTC.
func inZone(wall time.Time, zone *time.Location) (time.Time, error) {
	var found time.Time
	for _, days := range []int{-1, 1} { // the offsets before and after a change
		_, offset := wall.AddDate(0, 0, days).In(zone).Zone()
		t := wall.Add(-time.Duration(offset) * time.Second)
		if _, actual := t.In(zone).Zone(); actual != offset {
			continue
		}
		if !found.IsZero() && !found.Equal(t) {
			return time.Time{}, fmt.Errorf("occurred twice, because the clocks were set back. Write %s or %s", Format(found), Format(t))
		}
		found = t
	}
	if found.IsZero() {
		return found, errors.New("did not occur, because the clocks were set forward. Write the time in UTC")
	}
	return found, nil
}
