package actions

import (
	"slices"

	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/follow"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/terminal"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/report"
)

// printWarnings prints each warning on its own line.
func (s *session) printWarnings(warnings []string) {
	for _, warning := range warnings {
		s.printField(terminal.Yellow("Warning:"), follow.ShortenTimes(warning)+".")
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

// withoutRepetitions returns the text and the warnings of a result. It leaves out the warnings that a report has
// already shown. A summary also leaves out the recovery target that it has shown.
func (s *session) withoutRepetitions(result follow.Result) (message string, newWarnings []string) {
	for _, warning := range result.Warnings {
		if !slices.Contains(s.shown.Warnings, warning.Text) {
			newWarnings = append(newWarnings, warning.Text)
		}
	}
	if !s.brief {
		return result.Text(), newWarnings
	}

	var shownRevision int64
	if s.shown.Recovery != nil {
		shownRevision = s.shown.Recovery.Revision
	}
	return result.Summary(shownRevision), newWarnings
}
