package actions

import (
	"context"
	"maps"
	"slices"
	"strings"
	"time"

	"sigs.k8s.io/controller-runtime/pkg/client"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/command"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/hint"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/moves"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/restoreflags"
)

// missingStateReasons mean that an etcd does not have the state or the object that a restore asks for.
var missingStateReasons = []string{
	backupsv1alpha1.ReasonSelectionNotFound,
	backupsv1alpha1.ReasonPrefixNotFound,
	backupsv1alpha1.ReasonRecoveryTargetUnreachable,
	backupsv1alpha1.ReasonChangeLogNotFound,
}

// selectionOptions still apply to a state that was imported from another etcd.
var selectionOptions = []string{
	restoreflags.OnlyNamespaces,
	restoreflags.OnlyResources,
	restoreflags.AddOnly,
	restoreflags.PauseControlPlane,
	restoreflags.DryRun,
}

// explainMove adds the commands that work to the error of a restore, if the control plane has moved from or to this
// etcd. named is the Backup that the user has named, or "".
func (r *restoration) explainMove(ctx context.Context, named string, err error) error {
	refusals := []int{command.ExitUsage, command.ExitFailed, command.ExitNotFound}
	if !slices.Contains(refusals, command.ExitCode(err)) {
		return err
	}
	etcd := client.ObjectKey{Namespace: r.namespace, Name: r.restoredEtcd(ctx, named)}
	if etcd.Name == "" || r.jobOptions[restoreflags.Prefix] != nil {
		return err
	}

	selector, _ := r.jobOptions[restoreflags.ControlPlane].(string)
	if move := moves.Departure(ctx, r.client, etcd, selector); move != nil {
		if move.Deleted() {
			return move.Explain(err)
		}
		// export takes no revision, so the base stands in for one.
		var source *backupsv1alpha1.Backup
		restoresNamedBackup := named != "" && r.target.IsZero()
		if restoresNamedBackup || r.target.Revision > 0 {
			source = r.backup
		}
		later := hint.Step{
			Text:    "For a state from after the move, choose among the Backups of the current etcd:",
			Command: r.hints.In(move.To.Namespace).Plugin("backups", "--etcd", move.To.Name),
		}
		return move.Explain(err, append(r.stepsAfterMove(move, source, r.target.Time), later)...)
	}

	// The plugin itself refuses a time outside the windows, before there is a job with a reason.
	foundNoBackup := r.backup == nil && command.ExitCode(err) != command.ExitUsage
	lacksState := foundNoBackup || slices.Contains(missingStateReasons, r.failureReason)
	at := r.target.Time
	if r.target.IsZero() && !r.undeletes() {
		at = r.backup.Spec.TakenAt.Time
	}
	// A revision and "latest" mean this etcd's own log.
	mayPrecedeMove := r.target.Revision == 0 && !r.target.Latest
	if lacksState && mayPrecedeMove {
		if move := moves.Arrival(ctx, r.client, etcd, selector, at); move != nil {
			return move.Explain(err, r.stepsAfterMove(move, nil, at)...)
		}
	}
	return err
}

// restoredEtcd returns the name of the etcd to restore. It is empty for a Kubernetes application, and if the named
// Backup could not be read.
func (r *restoration) restoredEtcd(ctx context.Context, named string) string {
	if r.backup != nil {
		return command.TargetOf(r.backup.Spec.ApplicationRef).Etcd
	}
	if named != "" {
		return ""
	}
	application, _ := r.findApplication(ctx)
	return application.Etcd
}

// stepsAfterMove returns the steps that repeat this restore with a state from the previous etcd.
func (r *restoration) stepsAfterMove(move *moves.Move, source *backupsv1alpha1.Backup, at time.Time) []hint.Step {
	steps := move.Transfer(r.hints, source, at)
	if len(steps) == 0 {
		return nil
	}
	options := maps.Clone(r.jobOptions)
	maps.DeleteFunc(options, func(name string, _ any) bool { return !slices.Contains(selectionOptions, name) })
	flags, _ := options.Flags()
	if !r.undeletes() {
		restore := move.Command(r.hints, move.To, slices.Concat([]string{"restore", moves.Imported}, flags)...)
		return append(steps, hint.Step{Text: "Restore it:", Command: restore})
	}

	undeleted, _ := r.jobOptions[restoreflags.Undelete].(string)
	object := []string{undeleted}
	if parts := strings.Split(undeleted, "/"); len(parts) == 3 {
		object = []string{parts[0] + "/" + parts[2], "-N", parts[1]}
	}
	undelete := slices.Concat([]string{"undelete"}, object, []string{"--backup", moves.Imported}, flags)
	steps = append(steps, hint.Step{Text: "Undelete from it:", Command: move.Command(r.hints, move.To, undelete...)})

	switch {
	case !at.IsZero():
		return steps
	case move.HasLog():
		return append(steps, hint.Step{
			Text:    "That Backup may lack the object, or its last changes. For the last moment before the deletion, start with:",
			Command: move.Command(r.hints, move.From, append([]string{"history"}, object...)...),
		})
	}
	return append(steps, hint.Step{
		Text:    "If the object was deleted before that Backup, export an earlier one:",
		Command: r.hints.In(move.From.Namespace).Plugin("backups", "--etcd", move.From.Name),
	})
}
