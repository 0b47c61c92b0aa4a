package soak

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
)

// line is one step of a run. Its own seed makes its choices, so removing other lines does not change them.
type line struct {
	step, tenant string
	seed         uint64
}

// script is a file of steps. broken names the rule that they broke, if any.
type script struct {
	broken string
	lines  []line
}

const brokenPrefix = "# broken: "

func (l line) String() string { return fmt.Sprintf("%s %s %d", l.step, l.tenant, l.seed) }

func (s script) String() string {
	var text strings.Builder
	if s.broken != "" {
		fmt.Fprintln(&text, brokenPrefix+s.broken)
	}
	for _, l := range s.lines {
		fmt.Fprintln(&text, l)
	}
	return text.String()
}

// parseScript reads lines of the form "STEP TENANT SEED". It ignores empty lines and comments.
func parseScript(text string) (s script, err error) {
	for n, raw := range strings.Split(text, "\n") {
		if rule, found := strings.CutPrefix(raw, brokenPrefix); found {
			s.broken = strings.TrimSpace(rule)
		}
		raw, _, _ = strings.Cut(raw, "#")
		fields := strings.Fields(raw)
		if len(fields) == 0 {
			continue
		}
		if len(fields) != 3 {
			return s, fmt.Errorf("line %d: want STEP TENANT SEED, got %q", n+1, raw)
		}
		l := line{step: fields[0], tenant: fields[1]}
		if l.seed, err = strconv.ParseUint(fields[2], 10, 64); err != nil {
			return s, fmt.Errorf("line %d: %w", n+1, err)
		}
		s.lines = append(s.lines, l)
	}
	return s, nil
}

// shorten removes ever smaller groups of lines, and keeps each removal after which the rest still fails.
func shorten(lines []line, fails func([]line) bool) []line {
	for size := max(len(lines)/2, 1); size > 0; size /= 2 {
		for start := 0; start < len(lines); {
			rest := slices.Concat(lines[:start], lines[min(start+size, len(lines)):])
			if fails(rest) {
				lines = rest
			} else {
				start += size
			}
		}
	}
	return lines
}
