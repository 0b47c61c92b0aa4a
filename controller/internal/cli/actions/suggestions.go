package actions

import (
	"slices"
	"strconv"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/command"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/hint"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/restoreflags"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/terminal"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/checkpoint"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/report"
)

// inheritedOptions name the control plane, or accept a risk of its data. A suggested command repeats them.
var inheritedOptions = []string{
	restoreflags.ControlPlane, restoreflags.Prefix, restoreflags.FromPrefix, restoreflags.IncludeControlPlanes,
	"controlPlaneUID", "allowUnknownEncryptionKeys",
}

const (
	titleInPlace    = "This undelete does not bring back the whole deletion. In its place, or afterwards:"
	titleAfterwards = "The undelete does not cover the whole deletion. Next:"
)

// suggestionTime is when the user would run a suggested command.
type suggestionTime int

const (
	// inPlaceOfUndelete leaves a pause to the command's own dry run.
	inPlaceOfUndelete suggestionTime = iota
	// afterUndelete asks for the pause that an existing namespace needs.
	afterUndelete
)

// suggestsAfterRefusal reports whether the suggestions of a report can help although its checks have failed.
func suggestsAfterRefusal(reason string) bool {
	return reason == backupsv1alpha1.ReasonNotDeleted || reason == backupsv1alpha1.ReasonPauseNeeded
}

// withSuggestions puts the suggestions in place of the general remedy for NotDeleted, and after that for other reasons.
func withSuggestions(remedy, suggestions []hint.Step, reason string) []hint.Step {
	if reason == backupsv1alpha1.ReasonNotDeleted && len(suggestions) > 0 {
		return suggestions
	}
	return append(remedy, suggestions...)
}

// suggestions returns the commands that bring back what an undelete does not. findings may be nil.
func (r *restoration) suggestions(findings *report.Report, when suggestionTime) []hint.Step {
	if findings == nil || findings.Scope == nil {
		return nil
	}
	var steps []hint.Step
	for _, s := range findings.Scope.Suggestions {
		args := r.suggestedArgs(s, findings.Backup, when)
		if args == nil {
			steps = append(steps, hint.Step{Text: s.Purpose + ", ask the etcd's owner for a restore with the options " + s.Options() + "."})
			continue
		}
		steps = append(steps, hint.Step{Text: s.Purpose + ":", Command: r.hints.Plugin(args...)})
	}
	return steps
}

func (s *session) printSteps(title string, steps []hint.Step) {
	if len(steps) == 0 {
		return
	}
	s.Notef("\n%s\n", terminal.Yellow(title))
	for _, step := range steps {
		step.Print(s.Notef, "  ")
	}
}

// suggestedArgs returns nil if the suggestion needs a Backup that a Kubernetes application has no name for.
func (r *restoration) suggestedArgs(s checkpoint.Suggestion, backup string, when suggestionTime) []string {
	options := r.suggestedOptions(s)
	object := s.Selection.Undelete
	undeletesNamespace := object.Type == "namespaces"
	if undeletesNamespace && when == afterUndelete {
		options[restoreflags.PauseControlPlane] = true
	}
	hasTarget := s.Moment != checkpoint.Moment{}
	searches := s.Selection.Undeletes() && !hasTarget

	args := []string{"restore"}
	switch {
	case s.Selection.Undeletes() && undeleteHasFlags(options):
		args = []string{"undelete", object.Type + "/" + object.Name}
		if object.Namespace != "" {
			args = append(args, "-N", object.Namespace)
		}
	case searches:
		args = append(args, r.backup.Name, "--undelete="+object.String())
	case hasTarget && r.delegated():
		args = append(args, undeleteFlag(object)...)
	case backup != "":
		args = slices.Concat(args, []string{backup}, undeleteFlag(object))
	default:
		return nil
	}
	flags, ok := options.Flags()
	if !ok {
		return nil
	}
	return slices.Concat(args, flags, []string{command.TargetOf(r.backup.Spec.ApplicationRef).Flag()})
}

func undeleteFlag(object checkpoint.Object) []string {
	if object.Name == "" {
		return nil
	}
	return []string{"--undelete=" + object.String()}
}

// undeleteHasFlags reports whether the command undelete can express the options. Otherwise restore --undelete does.
func undeleteHasFlags(options restoreflags.Options) bool {
	onlyOfRestore := []string{restoreflags.RecoveryRevision, restoreflags.Prefix, restoreflags.FromPrefix, "controlPlaneUID"}
	return !slices.ContainsFunc(onlyOfRestore, func(name string) bool { return options[name] != nil })
}

func (r *restoration) suggestedOptions(s checkpoint.Suggestion) restoreflags.Options {
	options := restoreflags.Options{}
	for _, name := range inheritedOptions {
		if value, isSet := r.jobOptions[name]; isSet {
			options[name] = value
		}
	}
	if s.RecoveryTime != "" {
		options[restoreflags.RecoveryTime] = s.RecoveryTime
	}
	if s.RecoveryRevision > 0 {
		options[restoreflags.RecoveryRevision] = strconv.FormatInt(s.RecoveryRevision, 10)
	}
	if len(s.Selection.OnlyNamespaces) > 0 {
		options[restoreflags.OnlyNamespaces] = s.Selection.OnlyNamespaces
	}
	if len(s.Selection.OnlyResources) > 0 {
		options[restoreflags.OnlyResources] = s.Selection.OnlyResources
	}
	if s.Selection.AddOnly {
		options[restoreflags.AddOnly] = true
	}
	return options
}
