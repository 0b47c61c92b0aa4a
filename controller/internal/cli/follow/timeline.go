package follow

import (
	"cmp"
	"fmt"
	"time"
)

// printMessageAfter is how long a message must last before it is printed. Such a message usually says what blocks the
// operation.
const printMessageAfter = 10 * time.Second

// shortPhase is the time below which a phase counts as short.
const shortPhase = 10 * time.Second

// timeline prints each phase when it is over. It does not mark phases as successful, because the next phase may be the
// rollback after a failure.
type timeline struct {
	printf          func(format string, args ...any)
	omitShortPhases bool

	phase      string
	phaseSince time.Time

	message      string
	messageSince time.Time
	// printedMessage is the message that was printed last.
	printedMessage string
}

// observe records the current phase and message. An empty phase continues the previous phase.
func (t *timeline) observe(now time.Time, phase, message string) {
	phase = cmp.Or(phase, t.phase, phaseRunning)
	if phase != t.phase {
		t.finishPhase(now)
		t.phase = phase
		t.phaseSince = now
	}
	if message != t.message {
		t.message = message
		t.messageSince = now
	}
}

// printLastingMessage prints the current message once, when it has lasted for printMessageAfter.
func (t *timeline) printLastingMessage(now time.Time) {
	hasLasted := now.Sub(t.messageSince) >= printMessageAfter
	if hasLasted && t.message != t.printedMessage {
		t.printedMessage = t.message
		t.printf("%8s  %s: %s\n", "...", t.phase, t.message)
	}
}

// finishPhase prints the current phase with the time that it took.
func (t *timeline) finishPhase(now time.Time) {
	elapsed := now.Sub(t.phaseSince)
	omitted := t.omitShortPhases && elapsed < shortPhase
	if t.phase != "" && !omitted {
		t.printf("%8s  %s\n", formatElapsed(elapsed), t.phase)
	}
}

// progress returns the line that a terminal shows for the current phase.
func (t *timeline) progress(now time.Time) string {
	return fmt.Sprintf("%8s  %s: %s", now.Sub(t.phaseSince).Round(time.Second), t.phase, t.message)
}

// formatElapsed formats the time that a phase took.
func formatElapsed(d time.Duration) string {
	if d < time.Minute {
		return fmt.Sprintf("%.1fs", max(d, 0).Seconds())
	}
	return d.Round(time.Second).String()
}
