package actions

import (
	"cmp"
	"fmt"
	"maps"
	"path"
	"slices"
	"strings"
	"time"

	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/restoreflags"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/terminal"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/checkpoint"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/report"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/text"
)

const (
	detailsUsage = "Print the full report and every phase, also on a terminal"
	detailsHelp  = "A terminal shows a summary. " +
		"With --details, --dry-run or redirected output, the command prints the full report."
)

const (
	// maxSummaryNames limits the lists of names in the summary.
	maxSummaryNames = 8
	// maxSummaryCounts limits the lists of counts. A small Helm release with its namespace has about ten types.
	maxSummaryCounts = 14
)

// wantsFullReport reports whether a flag rules out the summary.
func (r *restoration) wantsFullReport() bool {
	return r.details || r.dryRunOnly() || r.output != ""
}

// printSummary prints what a user must know before confirming. findings may be nil.
func (r *restoration) printSummary(findings *report.Report) {
	if r.undeletes() {
		r.say("\nThis undeletes %s in %s.\n", r.jobOptions[restoreflags.Undelete], r.describeScope(findings))
	} else {
		r.say("\n%s\n", r.describeRestore(findings))
	}
	r.printField("As of:", r.summarizeMoment(findings))

	if isLiveRestore(findings) {
		r.printObjectChanges(findings.Scope)
	} else if findings != nil {
		r.printKeyChanges(findings)
	}
	r.printLoss(findings)
	r.printLaterState(findings)
	r.printDowntime(findings)

	if findings != nil {
		r.printWarnings(warningsOf(findings))
		r.shown = *findings
	}
}

// printLaterState says that the change log has more than the Backup. A user who has given a target knows that.
func (r *restoration) printLaterState(findings *report.Report) {
	if findings == nil || findings.Later == nil || !r.target.IsZero() {
		return
	}
	r.printField("Later:", "the change log has later changes, up to "+r.describeTime(findings.Later.Time))
}

func (s *session) printField(label, value any) {
	s.say("%-10s %s\n", label, value)
}

// summarizeMoment says to which moment the data return. findings may be nil.
func (r *restoration) summarizeMoment(findings *report.Report) string {
	switch {
	case findings != nil && findings.Recovery != nil:
		return r.describeTime(findings.Recovery.Time)
	case !r.target.Time.IsZero():
		return r.describeTime(r.target.Time)
	case findings == nil && r.undeletes() && r.target.IsZero():
		return "the last recorded state before the deletion"
	}
	return r.describeRestoredMoment(findings)
}

// describeTime returns a time to the second, with its age.
func (s *session) describeTime(t time.Time) string {
	return fmt.Sprintf("%s (%s ago)", text.ReadableTime(t), terminal.Age(s.Now(), t))
}

// printObjectChanges prints what a live restore creates, updates and deletes.
func (r *restoration) printObjectChanges(scope *report.Scope) {
	namespaceIsImplied := r.undeletes() || len(scope.Selection.OnlyNamespaces) == 1
	created := map[string]int64{}
	updated := map[string]int64{}
	deleted := map[string]int64{}
	for _, group := range scope.Groups {
		name := group.Prefix + group.Resource
		if group.Namespace != "" && !namespaceIsImplied {
			name += " in " + group.Namespace
		}
		created[name] += group.Created
		updated[name] += group.Updated
		deleted[name] += group.Deleted
	}

	r.printField("Returns:", describeCounts(scope.Created, "object", created))
	if scope.Incomplete {
		r.printField("Missing:", terminal.Yellow("some deleted objects do not return. See the warnings"))
	}
	if scope.Updated > 0 {
		r.printField("Reverts:", describeCounts(scope.Updated, "object", updated))
	}
	if scope.Deleted > 0 {
		r.printField("Deletes:", describeCounts(scope.Deleted, "object", deleted))
		r.printDeletedNames(scope.DeletedNames, scope.Deleted)
	}
}

// printDeletedNames continues the field "Deletes:" with the names that the report has.
func (r *restoration) printDeletedNames(names []string, total int64) {
	if len(names) > 0 {
		r.printField("", text.SomeOf(names, int(total)))
	}
}

// printKeyChanges prints what the method Replace creates and deletes, if the dry run could compare the keys.
func (r *restoration) printKeyChanges(findings *report.Report) {
	if findings.Created == nil || findings.Deleted == nil {
		r.printField("Returns:", text.Count(findings.Snapshot.Keys, "key"))
		return
	}
	r.printField("Returns:", describeKeys(findings.Created))
	r.printField("Reverts:", "every key that has changed")
	r.printField("Deletes:", describeKeys(findings.Deleted))
	r.printDeletedNames(findings.Deleted.Names, findings.Deleted.Keys)
}

// describeKeys names a parent that all prefixes share only once. That of a control plane can be as long as a UID.
func describeKeys(keys *checkpoint.KeyCounts) string {
	parent := sharedParent(keys)
	byPrefix := map[string]int64{}
	for _, count := range keys.Prefixes {
		byPrefix[strings.TrimPrefix(count.Prefix, parent)] += count.Keys
	}

	counts := describeCounts(keys.Keys, "key", byPrefix)
	if parent == "" {
		return counts
	}
	return counts + ", all below " + parent
}

// sharedParent returns the parent of all prefixes, such as "/prod/", or "" if some keys may be elsewhere.
func sharedParent(keys *checkpoint.KeyCounts) string {
	byParent := map[string]int64{}
	for _, count := range keys.Prefixes {
		parent, name := path.Split(count.Prefix)
		if parent == "/" || name == "" {
			return ""
		}
		byParent[parent] += count.Keys
		if byParent[parent] == keys.Keys {
			return parent
		}
	}
	return ""
}

// describeCounts returns a total with its largest parts, such as "9 objects: pods (5), secrets (2), 2 others".
func describeCounts(total int64, noun string, parts map[string]int64) string {
	largestFirst := func(a, b string) int {
		return cmp.Or(cmp.Compare(parts[b], parts[a]), cmp.Compare(a, b))
	}

	var listed []string
	unlisted := total
	for _, name := range slices.SortedFunc(maps.Keys(parts), largestFirst) {
		if parts[name] == 0 || len(listed) == maxSummaryCounts {
			break
		}
		listed = append(listed, fmt.Sprintf("%s (%d)", name, parts[name]))
		unlisted -= parts[name]
	}

	if len(listed) == 0 {
		return text.Count(total, noun)
	}
	if unlisted > 0 {
		listed = append(listed, text.Count(unlisted, "other"))
	}
	return text.Count(total, noun) + ": " + strings.Join(listed, ", ")
}

// printLoss says which of the current data the restore discards. findings may be nil.
func (r *restoration) printLoss(findings *report.Report) {
	if r.undeletes() || r.jobOptions[restoreflags.AddOnly] == true {
		r.printField("Lost:", "nothing, because no existing object is updated or deleted")
		return
	}
	r.printField("Lost:", terminal.Yellow("everything written there since that time"))
	if warning := r.whyIrreversible(findings); warning != "" {
		r.printField(terminal.Yellow("Warning:"), warning)
	}
}

// printDowntime says what is stopped, and for how long. findings may be nil.
func (r *restoration) printDowntime(findings *report.Report) {
	pauseRequested := r.jobOptions[restoreflags.PauseControlPlane] == true
	undeletesWithoutPause := r.undeletes() && !pauseRequested
	stopsNothing := isLiveRestore(findings) && findings.Scope.KeepsRunning
	switch {
	case undeletesWithoutPause || stopsNothing:
		r.printField("Downtime:", "none")
	case r.undeletes():
		r.printField("Downtime:", terminal.Yellow(estimateDowntime(findings)+". The API servers are stopped meanwhile"))
	default:
		r.printField("Downtime:", terminal.Yellow(estimateDowntime(findings)))
	}

	if findings == nil || r.namesControlPlaneOrPrefix() {
		return
	}
	if affected := findings.ControlPlanes.Affected; affected.Count > 0 {
		noun := text.Form(affected.Count, "control plane ", "control planes ")
		r.printField("Affects:", noun+affected.Join(maxSummaryNames))
	}
}

// estimateDowntime returns the likely length of the downtime. findings may be nil.
func estimateDowntime(findings *report.Report) string {
	if findings == nil {
		return "not estimated"
	}

	var write, startup int64
	if isLiveRestore(findings) {
		write = findings.Scope.WriteSeconds
		startup = findings.Scope.StartupSeconds
	}
	about := func(seconds int64) string { return "about " + terminal.Duration(time.Duration(seconds)*time.Second) }
	switch {
	case findings.Downtime.Restores > 0:
		return about(write + findings.Downtime.MedianSeconds)
	case startup > 0:
		return about(report.ShutdownSeconds + write + startup)
	}
	return "of unknown length"
}
