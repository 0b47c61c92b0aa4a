package actions

import (
	"fmt"
	"strings"

	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/restoreflags"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/terminal"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/checkpoint"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/report"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/text"
)

// In this file, findings is the report of the dry run. A delegated restore is the restore of a Kubernetes application:
// the controller passes it on to a job of the application's etcd.

// printConsequences tells the user what the restore will change and destroy. It writes to stderr, like the prompt that
// follows. findings may be nil.
func (r *restoration) printConsequences(findings *report.Report) {
	if r.undeletes() {
		r.printUndeleteConsequences(findings)
		return
	}

	r.Notef("\n%s\n", r.describeRestore(findings))

	restoredMoment := r.describeRestoredMoment(findings)
	if r.jobOptions[restoreflags.AddOnly] == true {
		r.Notef("Missing objects are created as of %s. No object is updated or deleted.\n", restoredMoment)
	} else {
		r.Notef("%s\n", terminal.Yellow("Everything written there since "+restoredMoment+" is lost."))
	}

	if warning := r.whyIrreversible(findings); warning != "" {
		r.Notef("%s\n", terminal.Yellow(warning))
	}
}

// describeRestore says what is restored, from where, and what is stopped meanwhile.
func (r *restoration) describeRestore(findings *report.Report) string {
	return fmt.Sprintf("This restores %s%s from %s.%s",
		r.describeSelection(), r.describeScope(findings), r.describeSource(), r.describeDowntime(findings))
}

// whyIrreversible says why no restore can undo this one. It is empty if a safety snapshot is expected.
func (r *restoration) whyIrreversible(findings *report.Report) string {
	if findings != nil && findings.NoSafetySnapshot != nil {
		return findings.NoSafetySnapshot.String()
	}

	currentDataUnreadable := findings != nil && findings.Live.Error != ""
	consequence := "this cannot be undone."
	if r.jobOptions[restoreflags.KeepOldVolumes] != nil {
		consequence = "only the old volumes keep the current data."
	}
	switch {
	case r.jobOptions[restoreflags.SafetySnapshot] == false:
		return "No safety snapshot is taken, so " + consequence
	case currentDataUnreadable:
		return "The current data could not be read. Without a safety snapshot of it, " + consequence
	}
	return ""
}

// describeSelection names the selected part of a control plane as the start of a phrase, such as "configmaps in
// namespace shop of ". It is empty if the user has selected no namespaces or types.
func (r *restoration) describeSelection() string {
	var parts []string
	if resources := r.jobOptions.Names(restoreflags.OnlyResources); len(resources) > 0 {
		parts = append(parts, strings.Join(resources, ", "))
	}
	if namespaces := r.jobOptions.Names(restoreflags.OnlyNamespaces); len(namespaces) > 0 {
		parts = append(parts, text.Form(len(namespaces), "namespace ", "namespaces ")+strings.Join(namespaces, ", "))
	}
	if len(parts) == 0 {
		return ""
	}
	return strings.Join(parts, " in ") + " of "
}

// isLiveRestore reports whether the dry run has shown that the restore uses the method Live. Only the report of that
// method has a scope.
func isLiveRestore(findings *report.Report) bool {
	return findings != nil && findings.Scope != nil
}

// describeScope names the data that the restore overwrites.
func (r *restoration) describeScope(findings *report.Report) string {
	controlPlane := r.jobOptions[restoreflags.ControlPlane]
	prefix := r.jobOptions[restoreflags.Prefix]
	switch {
	case r.delegated():
		return "Kubernetes application " + r.clusterName()
	case controlPlane != nil:
		return fmt.Sprintf("control plane %s on %s", controlPlane, r.clusterName())
	case prefix != nil:
		return fmt.Sprintf("the keys below %s in %s", prefix, r.clusterName())
	case isLiveRestore(findings) && findings.ControlPlanes.Skipped.Count > 0:
		return fmt.Sprintf("the control planes on %s, except %s,",
			r.clusterName(), findings.ControlPlanes.Skipped.Join(maxSummaryNames))
	case isLiveRestore(findings):
		return "all control planes on " + r.clusterName()
	}
	return "all of " + r.clusterName()
}

// describeSource names where the restored data comes from.
func (r *restoration) describeSource() string {
	switch {
	case r.target.IsZero():
		return "Backup " + r.backup.Name
	case r.delegated():
		return "the change log"
	}
	return "Backup " + r.backup.Name + " and its change log"
}

// describeDowntime returns a sentence on the downtime, with a leading space. It is empty if the report is missing, or
// does not show which method the restore uses.
func (r *restoration) describeDowntime(findings *report.Report) string {
	if findings == nil {
		return ""
	}

	if isLiveRestore(findings) {
		pauseDeclined := r.jobOptions[restoreflags.PauseControlPlane] == false
		prefixOfNoControlPlane := findings.Scope.ControlPlane == "" && findings.Scope.Prefix != checkpoint.RootPrefix
		if pauseDeclined || prefixOfNoControlPlane || findings.Scope.KeepsRunning {
			return " No client is stopped."
		}
		return " The affected API servers are stopped meanwhile."
	}

	if r.delegated() || r.namesControlPlaneOrPrefix() {
		return ""
	}
	return " The cluster is recreated, and is unavailable meanwhile."
}

// printUndeleteConsequences tells the user what an undelete will create. It writes to stderr, like the prompt that
// follows. findings may be nil.
func (r *restoration) printUndeleteConsequences(findings *report.Report) {
	r.Notef("\nThis undeletes %s", r.jobOptions[restoreflags.Undelete])
	if isLiveRestore(findings) {
		r.Notef(": %s, as of %s", text.Count(findings.Scope.Created, "object"), r.describeRestoredMoment(findings))
	}

	r.Notef(".\nNo object is updated or deleted. ")
	switch {
	case r.jobOptions[restoreflags.PauseControlPlane] != true:
		r.Notef("The control plane keeps running.\n")
	case isLiveRestore(findings) && findings.Scope.KeepsRunning:
		r.Notef("No client is stopped.\n")
	default:
		r.Notef("%s\n", terminal.Yellow("The API servers of the control plane are stopped meanwhile."))
	}
}
