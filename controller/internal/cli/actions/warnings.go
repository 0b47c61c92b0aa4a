package actions

import (
	"fmt"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/restoreflags"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/terminal"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/report"
)

// This file only lays out the controller's messages for a terminal. Text that it does not recognize is printed as it
// is, and no decision depends on it.

// printWarnings prints each warning on its own line.
func (s *session) printWarnings(warnings []string) {
	for _, warning := range warnings {
		s.printField(terminal.Yellow("Warning:"), shortenTimes(warning)+".")
	}
}

// warningsOf returns the warnings of a report, and the risks that the full report shows in its other sections.
func warningsOf(findings *report.Report) []string {
	warnings := slices.Clone(findings.Warnings)
	planes := findings.ControlPlanes
	if planes.Error != "" {
		warnings = append(warnings, "the affected control planes are unknown: "+planes.Error)
	}
	// A live restore skips the control planes that the snapshot lacks. A refused one does nothing.
	if isLiveRestore(findings) || !findings.Compatibility.Compatible {
		return warnings
	}

	if planes.Lost.Count > 0 {
		warnings = append(warnings,
			"these control planes lose all their data, because the snapshot has none of their keys: "+
				planes.Lost.Join(maxSummaryNames))
	}
	if planes.Unknown.Count > 0 {
		warnings = append(warnings, "the snapshot may lack the data of "+planes.Unknown.Join(maxSummaryNames))
	}
	return warnings
}

// withoutRepetitions splits the final message of a restore into its result and its warnings. It leaves out the
// recovery target and the warnings that the summary of a report has already shown.
func withoutRepetitions(message string, summarized report.Report) (result string, newWarnings []string) {
	parts := strings.Split(message, ". Warning: ")
	for _, warning := range parts[1:] {
		if !slices.Contains(summarized.Warnings, warning) {
			newWarnings = append(newWarnings, warning)
		}
	}

	result = parts[0]
	if target := summarized.Recovery; target != nil {
		sameTarget := regexp.MustCompile(fmt.Sprintf(`\. Recovery target: \S+, revision %d$`, target.Revision))
		result = sameTarget.ReplaceAllString(result, "")
	}
	return shortenTimes(result), newWarnings
}

var timeMention = regexp.MustCompile(`\d{4}-\d\d-\d\dT[\d:.]+Z`)

// shortenTimes shows the times in a message to the second. A message that proposes a recovery time keeps all digits,
// because the user copies that time.
func shortenTimes(message string) string {
	if strings.Contains(message, restoreflags.RecoveryTime) {
		return message
	}
	return timeMention.ReplaceAllStringFunc(message, func(mention string) string {
		if parsed, err := time.Parse(time.RFC3339Nano, mention); err == nil {
			return parsed.Format(secondsLayout)
		}
		return mention
	})
}
