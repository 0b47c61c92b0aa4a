package delegation

import (
	"cmp"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"

	"k8s.io/apimachinery/pkg/util/sets"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy/changelog"
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/checkpoint"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/joboptions"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/report"
)

// reasonsWithSafeMessages are the reasons whose messages a descendant may see. A descendant is a tenant on another
// tenant's etcd. These messages concern only the restored control plane. Other messages may describe the store, the
// members, or another application on the same etcd.
var reasonsWithSafeMessages = sets.New(
	backupsv1alpha1.ReasonSucceeded,
	backupsv1alpha1.ReasonDryRun,
	backupsv1alpha1.ReasonOptionsInvalid,
	backupsv1alpha1.ReasonAlreadyRestored,
	backupsv1alpha1.ReasonSelectionNotFound,
	backupsv1alpha1.ReasonSelectionUnchecked,
	backupsv1alpha1.ReasonNotDeleted,
	backupsv1alpha1.ReasonNamespaceTerminating,
	backupsv1alpha1.ReasonStoredVersionMissing,
	backupsv1alpha1.ReasonVolumeAtRisk,
	backupsv1alpha1.ReasonPauseNeeded,
	backupsv1alpha1.ReasonEncryptionKeyUnknown,
	backupsv1alpha1.ReasonControlPlaneHalfRestored,
	backupsv1alpha1.ReasonBackupHalfRestored,
	backupsv1alpha1.ReasonControlPlaneNotReady,
	backupsv1alpha1.ReasonTargetLost,
	backupsv1alpha1.ReasonNetworkMismatch,
	backupsv1alpha1.ReasonControlPlaneNotInBackup,
	backupsv1alpha1.ReasonConcurrentRestore,
)

const membersDownSummary = "the etcd is unavailable: ask its owner to bring the members back. "

// descendantSummaries replace the messages that a descendant has to act on, but may not see. The keys are reasons.
var descendantSummaries = map[string]string{
	backupsv1alpha1.ReasonWriteUnfinished: "the control plane may be half restored and stopped: " +
		"repeat the restore. ",
	backupsv1alpha1.ReasonUndeleteUnfinished: "only some objects may be back: repeat the undelete. ",
	backupsv1alpha1.ReasonChangeLogNotFound: "the etcd has no change log for that time: " +
		"restore a Backup without a target. ",
	backupsv1alpha1.ReasonRecoveryTargetUnreachable: "the change log does not reach the target: " +
		"choose an earlier one. ",
	backupsv1alpha1.ReasonQuotaTooSmall: "the etcd has too little free space: " +
		"ask its owner to raise the quota. Nothing was changed. ",
	backupsv1alpha1.ReasonNotRunning: membersDownSummary,
	backupsv1alpha1.ReasonQuorumLost: membersDownSummary,
	backupsv1alpha1.ReasonWaitingForQuorum: "the etcd has no quorum or is full: " +
		"if that lasts, ask its owner to repair it. ",
	backupsv1alpha1.ReasonCorruptAlarm: "the etcd has a CORRUPT alarm: " +
		"ask its owner to replace the corrupt member. ",
}

// delegateView reduces the messages and the report of a delegate to what the application may see. The delegate is the
// RestoreJob of the etcd that works for the application's job.
type delegateView struct {
	job      *backupsv1alpha1.RestoreJob
	delegate *backupsv1alpha1.RestoreJob
	// referenceNames maps the names of the etcd's Backups to the names of the application's references, or to "". The
	// etcd's names must not be shown, because they may contain the name of another application.
	referenceNames map[string]string
	// ownWords are the names that the application knows already. Hiding one would garble a message about its own
	// objects, and reveal that the etcd has a Backup of that name.
	ownWords sets.Set[string]
}

func newDelegateView(job, delegate *backupsv1alpha1.RestoreJob) delegateView {
	view := delegateView{job: job, delegate: delegate, referenceNames: map[string]string{}}
	// The delegate's safety Backup has the delegate's name. Its options have the selection and the control plane.
	view.ownWords = sets.New(delegate.Name, job.Namespace)
	if options := delegate.Spec.Options; options != nil {
		view.ownWords.Insert(checkpoint.ObjectName.FindAllString(string(options.Raw), -1)...)
	}
	view.hide(delegate.Spec.BackupRef.Name)
	return view
}

// hide adds Backups of the etcd to those whose names are replaced.
func (v delegateView) hide(backups ...string) {
	for _, name := range backups {
		if _, known := v.referenceNames[name]; !known {
			v.referenceNames[name] = ""
		}
	}
}

// onOwnEtcd reports whether the job and its delegate belong to the same tenant.
func (v delegateView) onOwnEtcd() bool {
	return v.job.Namespace == v.delegate.Namespace
}

var backupMention = regexp.MustCompile(`Backup "[^"]*"|` + checkpoint.ObjectName.String())

// renameBackups replaces the name of each Backup that the view knows, whatever the words around it. As a second
// safeguard, it also replaces any other name that a message calls a Backup.
func (v delegateView) renameBackups(message string) string {
	return backupMention.ReplaceAllStringFunc(message, func(mention string) string {
		quoted, calledBackup := strings.CutPrefix(mention, "Backup ")
		if !calledBackup {
			return v.renameWord(mention)
		}
		if name := v.referenceNames[strings.Trim(quoted, `"`)]; name != "" {
			return fmt.Sprintf("Backup %q", name)
		}
		return "the etcd's Backup"
	})
}

// renameWord returns the replacement for a word of a message, which is the word itself unless it names a Backup.
func (v delegateView) renameWord(word string) string {
	reference, isBackup := v.referenceNames[word]
	// Each name that is derived from an application has a hyphen. A name without one may be an ordinary word.
	if !isBackup || !strings.Contains(word, "-") || v.ownWords.Has(word) {
		return word
	}
	return cmp.Or(reference, "(hidden)")
}

// filterNotes returns notes that name only the application's references.
func (v delegateView) filterNotes(notes []checkpoint.Note) []checkpoint.Note {
	references := slices.Collect(maps.Values(v.referenceNames))
	var filtered []checkpoint.Note
	for _, note := range notes {
		filtered = append(filtered, checkpoint.NewNote(note.Code, v.renameBackups(note.Text), references...))
	}
	return filtered
}

// resultMessage returns what the application may see of a message about the delegate's outcome.
func (v delegateView) resultMessage(reason, message string) string {
	if v.onOwnEtcd() || reasonsWithSafeMessages.Has(reason) {
		return v.renameBackups(message)
	}
	return fmt.Sprintf("%sThe etcd's owner can see the details in the Events of RestoreJob %s",
		descendantSummaries[reason], client.ObjectKeyFromObject(v.delegate))
}

// progressMessage describes a delegate that is still running. A descendant gets only a summary.
func (v delegateView) progressMessage(reason string) string {
	if v.onOwnEtcd() && v.delegate.Status.Message != "" {
		return v.renameBackups(v.delegate.Status.Message)
	}
	if reason == backupsv1alpha1.ReasonWaitingForChangeLog {
		return "the change log does not have the latest changes yet: waiting for its next flush"
	}
	if options, err := optionsOf(v.job); err == nil && options.isDryRun() {
		return "the dry run is in progress"
	}
	return "the restore is in progress"
}

// filterReport returns the parts of the delegate's report that are about the application's control plane.
func (v delegateView) filterReport(full report.Report, app application) report.Report {
	filtered := report.Report{
		FormatVersion:    full.FormatVersion,
		Namespace:        app.Namespace,
		RestoreJob:       v.job.Name,
		Application:      app.Name,
		ControlPlaneOnly: true,
		Backup:           v.referenceNames[full.Backup],
		DryRun:           full.DryRun,
		WrittenAt:        full.WrittenAt,
		Recovery:         full.Recovery,
		Scope:            full.Scope,
		Snapshot:         report.Snapshot{TakenAt: full.Snapshot.TakenAt},
		Compatibility:    report.Compatibility{Compatible: true},
		Result:           v.filterNotes(full.Result),
	}
	// The notes belong to the message of a success. After a failure, they could describe the store or a mirror.
	if len(full.Result) > 0 {
		filtered.Notes = v.filterNotes(full.Notes)
	}
	// The reason and the message of a refusal reach the application only through Compatibility, which is filtered.
	filtered.Scope.Reason = ""
	filtered.Scope.Message = ""
	if !full.Compatibility.Compatible {
		filtered.Compatibility = report.Compatibility{
			Reason:  full.Compatibility.Reason,
			Message: v.resultMessage(full.Compatibility.Reason, full.Compatibility.Message),
		}
	}
	if later := full.Later; later != nil {
		// The delegate's command names a Backup of the etcd, so the application gets a command of its own.
		filtered.Later = &report.LaterState{Time: later.Time, Revision: later.Revision}
		target := later.Target(changelog.Target{Latest: true}, full.DryRun)
		if flags, ok := joboptions.FlagsWithTarget(v.job, target); ok {
			filtered.Later.Command = append([]string{"restore", "--kubernetes=" + app.Name}, flags...)
		}
	}
	for _, warning := range full.Warnings {
		filtered.Warnings = append(filtered.Warnings, v.renameBackups(warning))
	}
	filtered.Undo = v.filterUndo(full.Undo, app)
	return filtered
}

// filterUndo returns the undo that the application's tenant may run. It names the control plane and a Backup of the etcd
// only if the application has no such Backup, and the tenant owns the etcd.
func (v delegateView) filterUndo(undo *report.Undo, app application) *report.Undo {
	if undo == nil || undo.Advice != "" {
		return undo
	}
	scopes := []string{"--kubernetes=" + app.Name}
	if undo.Revision > 0 {
		return &report.Undo{Revision: undo.Revision, Scopes: scopes, Selection: undo.Selection}
	}
	if reference := v.referenceNames[undo.Backup]; reference != "" {
		return &report.Undo{Backup: reference, Scopes: scopes, Selection: undo.Selection}
	}
	if tenantOwnsEtcd := app.etcd.Name != "" && app.etcd.Namespace == app.Namespace; tenantOwnsEtcd {
		return undo
	}
	return &report.Undo{Advice: "The application has no Backup of the previous state. To undo the restore, ask the etcd's owner"}
}
