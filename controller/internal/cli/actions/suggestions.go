package actions

import (
	"maps"
	"slices"
	"strconv"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/command"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/hint"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/restoreflags"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/terminal"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/checkpoint"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/joboptions"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/report"
)

// inheritedOptions are the options that a suggested command takes over from the user's command. They name the control
// plane, or accept a risk that comes with its data.
var inheritedOptions = []string{
	restoreflags.ControlPlane,
	restoreflags.Prefix,
	restoreflags.FromPrefix,
	restoreflags.IncludeControlPlanes,
	joboptions.ControlPlaneUID,
	joboptions.AllowUnknownEncryptionKeys,
}

// The headings above the suggested commands, before and after the undelete has run.
const (
	titleInPlace    = "This undelete does not bring back the whole deletion. Run this instead, or afterwards:"
	titleAtPrompt   = "This undelete does not bring back the whole deletion. Press Enter to cancel it, and run this:"
	titleNotInPlace = "This undelete does not bring back the whole deletion. Let it run, and then:"
	titleAfterwards = "Next:"
)

// suggestionTime is when the user would run a suggested command.
type suggestionTime int

const (
	// inPlaceOfUndelete means that the undelete has not run. The dry run of the suggested command then finds out
	// whether the control plane must be paused.
	inPlaceOfUndelete suggestionTime = iota
	// afterUndelete means that the namespace already exists. An undelete into an existing namespace needs a pause, so
	// the suggested command asks for it.
	afterUndelete
)

// suggestsAfterRefusal reports whether the suggestions of a dry run can still help after it has failed for this reason.
func suggestsAfterRefusal(reason string) bool {
	return reason == backupsv1alpha1.ReasonNotDeleted || reason == backupsv1alpha1.ReasonPauseNeeded
}

// withSuggestions adds suggestions to the general remedy for a reason. For NotDeleted, they replace that remedy.
func withSuggestions(remedy, suggestions []hint.Step, reason string) []hint.Step {
	if reason == backupsv1alpha1.ReasonNotDeleted && len(suggestions) > 0 {
		return suggestions
	}
	return append(remedy, suggestions...)
}

// suggestions returns the commands that bring back what an undelete does not. findings may be nil.
func (r *restoration) suggestions(findings *report.Report, when suggestionTime) []hint.Step {
	if !isLiveRestore(findings) {
		return nil
	}

	var steps []hint.Step
	for _, suggestion := range findings.Scope.Suggestions {
		args := r.suggestedArgs(suggestion, findings.Backup, when)
		if args == nil {
			advice := ", the etcd itself needs a RestoreJob with the options " + suggestion.Options() + "."
			steps = append(steps, hint.Step{Text: suggestion.Purpose + advice})
			continue
		}
		text := suggestion.Purpose + pauseNote(suggestion, when) + ":"
		steps = append(steps, hint.Step{Text: text, Command: r.hints.Plugin(args...)})
	}
	return steps
}

// pauseNote tells the user that a suggested undelete of a namespace can stop the API servers. It is empty for all other
// suggestions.
func pauseNote(suggestion checkpoint.Suggestion, when suggestionTime) string {
	if suggestion.Selection.Undelete.Type != "namespaces" {
		return ""
	}
	if followsUndelete(suggestion, when) {
		return " (this stops the API servers)"
	}
	return " (if the namespace exists, this stops the API servers, and --yes needs --pause-control-plane)"
}

// followsUndelete reports whether a suggested command runs after the user's undelete, so that the namespace exists.
func followsUndelete(suggestion checkpoint.Suggestion, when suggestionTime) bool {
	return when == afterUndelete || suggestion.Afterwards
}

// printSuggestionsBeforeUndelete prints the suggestions of an undelete that has not run yet. findings may be nil.
func (r *restoration) printSuggestionsBeforeUndelete(findings *report.Report) {
	steps := r.suggestions(findings, inPlaceOfUndelete)
	if len(steps) == 0 {
		return
	}

	title := titleInPlace
	if findings.Scope.Suggestions[0].Afterwards {
		title = titleNotInPlace
	} else if r.brief && !r.yes {
		title = titleAtPrompt
	}
	r.printSteps(title, steps)
}

// offerRestoreWithoutPause prints the command that restores without downtime, if the dry run has found that it would be
// accepted, and the user has not decided on the pause. findings may be nil.
func (r *restoration) offerRestoreWithoutPause(findings *report.Report) {
	pausesNeedlessly := isLiveRestore(findings) && findings.Scope.PauseOptional && !findings.Scope.KeepsRunning
	if !pausesNeedlessly || r.jobOptions[restoreflags.PauseControlPlane] != nil {
		return
	}

	options := maps.Clone(r.jobOptions)
	options[restoreflags.PauseControlPlane] = false
	r.printSteps("This restore can also run without downtime. For that, press Enter to cancel it.", []hint.Step{{
		Text:    "Running controllers then see a half-restored state for seconds, and may overwrite restored objects:",
		Command: r.restoreCommandWith(options),
	}})
}

// offerLiveRestore prints the command that restores the same keys as a Replace with the method Live, unless the user has
// chosen the method, or one of its options. findings may be nil.
func (r *restoration) offerLiveRestore(findings *report.Report) {
	if findings == nil || !findings.CanRestoreLive || findings.NoSafetySnapshot != nil {
		return
	}
	options := maps.Clone(r.jobOptions)
	options[restoreflags.Method] = "Live"
	if r.jobOptions[restoreflags.Method] != nil || !isValid(options) {
		return
	}

	title := "All keys belong to control planes, so a live restore can bring them back sooner. " +
		"For that, press Enter to cancel this one."
	r.printSteps(title, []hint.Step{{
		Text:    "It stops the API servers instead of etcd, and leaves Events, existing Nodes and etcd's users as they are:",
		Command: r.restoreCommandWith(options),
	}})
}

func isValid(options restoreflags.Options) bool {
	raw, err := options.Raw()
	_, problem := joboptions.Parse(raw, "")
	return err == nil && problem == nil
}

// restoreCommandWith returns the command that restores the same Backup with other options, which all have flags.
func (r *restoration) restoreCommandWith(options restoreflags.Options) string {
	flags, _ := options.Flags()
	return r.hints.Plugin(slices.Concat([]string{"restore", r.backup.Name}, flags)...)
}

// printSteps prints steps under a title to stderr. Without steps, it prints nothing.
func (s *session) printSteps(title string, steps []hint.Step) {
	if len(steps) == 0 {
		return
	}
	s.Notef("\n%s\n", terminal.Yellow(title))
	for _, step := range steps {
		step.Print(s.Notef, "  ")
	}
}

// suggestedArgs returns the plugin's arguments that run a suggestion. reportedBackup is the Backup that the dry run's
// report names. It may be empty for a Kubernetes application. The result is nil if the command needs that name and it
// is empty, or if flags cannot express the suggestion's options.
func (r *restoration) suggestedArgs(
	suggestion checkpoint.Suggestion, reportedBackup string, when suggestionTime,
) []string {
	options := r.suggestedOptions(suggestion)
	object := suggestion.Selection.Undelete
	undeletesNamespace := object.Type == "namespaces"
	if undeletesNamespace && followsUndelete(suggestion, when) {
		options[restoreflags.PauseControlPlane] = true
	}

	undeletes := suggestion.Selection.Undeletes()
	hasTarget := suggestion.Moment != checkpoint.Moment{}
	searchesForDeletion := undeletes && !hasTarget

	var args []string
	switch {
	case undeletes && undeleteHasFlags(options):
		args = []string{"undelete", object.Type + "/" + object.Name}
		if object.Namespace != "" {
			args = append(args, "-N", object.Namespace)
		}
	case searchesForDeletion:
		args = []string{"restore", r.backup.Name, "--undelete=" + object.String()}
	case hasTarget && r.delegated():
		// The controller picks the base for the target, so the command needs no Backup.
		args = append([]string{"restore"}, undeleteFlag(object)...)
	case reportedBackup != "":
		args = append([]string{"restore", reportedBackup}, undeleteFlag(object)...)
	default:
		return nil
	}

	flags, ok := options.Flags()
	if !ok {
		return nil
	}
	applicationFlag := command.TargetOf(r.backup.Spec.ApplicationRef).Flag()
	return slices.Concat(args, flags, []string{applicationFlag})
}

// undeleteFlag returns the flag --undelete for an object, or nothing if the object is empty.
func undeleteFlag(object checkpoint.Object) []string {
	if object.Name == "" {
		return nil
	}
	return []string{"--undelete=" + object.String()}
}

// undeleteHasFlags reports whether "undelete" has a flag for each of the options. If not, the user needs "restore
// --undelete".
func undeleteHasFlags(options restoreflags.Options) bool {
	onlyOfRestore := []string{
		restoreflags.RecoveryRevision, restoreflags.Prefix, restoreflags.FromPrefix, "controlPlaneUID",
	}
	for _, name := range onlyOfRestore {
		if options[name] != nil {
			return false
		}
	}
	return true
}

// suggestedOptions returns the options of a suggested restore, except for the object to undelete.
func (r *restoration) suggestedOptions(suggestion checkpoint.Suggestion) restoreflags.Options {
	options := restoreflags.Options{}
	for _, name := range inheritedOptions {
		if value, isSet := r.jobOptions[name]; isSet {
			options[name] = value
		}
	}

	if suggestion.RecoveryTime != "" {
		options[restoreflags.RecoveryTime] = suggestion.RecoveryTime
	}
	if suggestion.RecoveryRevision > 0 {
		options[restoreflags.RecoveryRevision] = strconv.FormatInt(suggestion.RecoveryRevision, 10)
	}

	selection := suggestion.Selection
	if len(selection.OnlyNamespaces) > 0 {
		options[restoreflags.OnlyNamespaces] = selection.OnlyNamespaces
	}
	if len(selection.OnlyResources) > 0 {
		options[restoreflags.OnlyResources] = selection.OnlyResources
	}
	if selection.AddOnly {
		options[restoreflags.AddOnly] = true
	}
	return options
}
