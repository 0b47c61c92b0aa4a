// Package spelling reads user input. It accepts unambiguous spellings of values, and finds misspelled names of class parameters and
// annotations, which no schema can check.
package spelling

import (
	"errors"
	"math"
	"regexp"
	"strconv"
	"strings"
	"time"
	"unicode"
)

const day = 24 * time.Hour

// units leaves out months, which have no fixed length.
var units = map[string]time.Duration{
	"ns": time.Nanosecond, "us": time.Microsecond, "µs": time.Microsecond, "μs": time.Microsecond, "ms": time.Millisecond,
	"s": time.Second, "sec": time.Second, "secs": time.Second, "second": time.Second, "seconds": time.Second,
	"m": time.Minute, "min": time.Minute, "mins": time.Minute, "minute": time.Minute, "minutes": time.Minute,
	"h": time.Hour, "hr": time.Hour, "hrs": time.Hour, "hour": time.Hour, "hours": time.Hour,
	"d": day, "day": day, "days": day,
	"w": 7 * day, "wk": 7 * day, "wks": 7 * day, "week": 7 * day, "weeks": 7 * day,
	"y": 365 * day, "yr": 365 * day, "yrs": 365 * day, "year": 365 * day, "years": 365 * day,
}

var durationPart = regexp.MustCompile(`(?i)^\s*([0-9]+\.?[0-9]*|\.[0-9]+|an?\s)\s*([a-zµ]+),?\s*(?:and\s)?`)

// Duration parses a non-negative duration such as 30d, 1h30m, 1.5D, "2 weeks" or "an hour and 5 minutes", and so all that Go and
// Kubernetes accept. Only 0 needs no unit. The unit M is refused, because it may mean months or minutes.
//
// The CRDs repeat this grammar as a regular expression. A test compares the two.
func Duration(text string) (time.Duration, bool) {
	text = strings.TrimPrefix(strings.TrimSpace(text), "+")
	if text == "0" || text == "" {
		return 0, text == "0"
	}
	var total time.Duration
	for text != "" {
		part := durationPart.FindStringSubmatch(text)
		if part == nil {
			return 0, false
		}
		n, err := strconv.ParseFloat(part[1], 64)
		if errors.Is(err, strconv.ErrSyntax) {
			n, err = 1, nil // "an hour"
		}
		unit, known := units[strings.ToLower(part[2])]
		if err != nil || !known || part[2] == "M" || n*float64(unit)+float64(total) >= math.MaxInt64 {
			return 0, false
		}
		total += time.Duration(math.Round(n * float64(unit)))
		text = text[len(part[0]):]
	}
	return total, true
}

// Bool parses true, yes, on and 1 and their opposites, in any case.
func Bool(text string) (value, ok bool) {
	switch strings.ToLower(strings.TrimSpace(text)) {
	case "true", "t", "yes", "y", "on", "1":
		return true, true
	case "false", "f", "no", "n", "off", "0":
		return false, true
	}
	return false, false
}

// List splits texts at commas and white space. It returns each name once, in the order given.
func List(texts ...string) []string {
	var names []string
	seen := map[string]bool{}
	for name := range strings.FieldsFuncSeq(strings.Join(texts, ","), func(r rune) bool { return r == ',' || unicode.IsSpace(r) }) {
		if !seen[name] {
			names, seen[name] = append(names, name), true
		}
	}
	return names
}
