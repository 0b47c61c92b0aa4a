package follow

import (
	"cmp"
	"fmt"
	"time"
)

// noteAfter is how long a message must last before it is printed. Such a message usually says what blocks the operation.
const noteAfter = 10 * time.Second

// timeline prints each phase when it is over. It does not mark phases as successful, because a rollback follows a failed one.
type timeline struct {
	printf func(format string, args ...any)

	phase, message           string
	phaseSince, messageSince time.Time
	noted                    string
}

// observe records the current phase and message. An empty phase continues the previous one.
func (t *timeline) observe(now time.Time, phase, message string) {
	if phase = cmp.Or(phase, t.phase, phaseRunning); phase != t.phase {
		t.finish(now)
		t.phase, t.phaseSince = phase, now
	}
	if message != t.message {
		t.message, t.messageSince = message, now
	}
}

// tick prints a message that has lasted.
func (t *timeline) tick(now time.Time) {
	if t.message != t.noted && now.Sub(t.messageSince) >= noteAfter {
		t.noted = t.message
		t.printf("%8s  %s: %s\n", "...", t.phase, t.message)
	}
}

// finish prints the current phase with its time.
func (t *timeline) finish(now time.Time) {
	if t.phase != "" {
		t.printf("%8s  %s\n", elapsed(now.Sub(t.phaseSince)), t.phase)
	}
}

// progress returns the line that a terminal shows for the current phase.
func (t *timeline) progress(now time.Time) string {
	return fmt.Sprintf("%8s  %s: %s", now.Sub(t.phaseSince).Round(time.Second), t.phase, t.message)
}

// elapsed formats the time that a phase took.
func elapsed(d time.Duration) string {
	if d < time.Minute {
		return fmt.Sprintf("%.1fs", max(d, 0).Seconds())
	}
	return d.Round(time.Second).String()
}
