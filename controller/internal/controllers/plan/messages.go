package plan

import (
	"strings"
	"time"
)

// The messages in this file are stored formats: the controller reads them back from a Plan's status, also after an upgrade.

// ConditionLastRun reports the last tick that was handled, and its outcome. No tick up to that one is run again.
const ConditionLastRun = "LastRun"

// nextRunLayout is the message of the Ready condition of a healthy Plan.
const nextRunLayout = "next run at " + time.RFC3339

func formatNextRun(t time.Time) string { return t.UTC().Format(nextRunLayout) }

func parseNextRun(message string) (time.Time, error) { return time.Parse(nextRunLayout, message) }

// formatLastRun returns the message of the LastRun condition. Only the tick is read back.
func formatLastRun(tick time.Time, outcome string) string {
	return tick.UTC().Format(time.RFC3339) + " " + outcome
}

func parseLastRun(message string) (time.Time, error) {
	tick, _, _ := strings.Cut(message, " ")
	return time.Parse(time.RFC3339, tick)
}
