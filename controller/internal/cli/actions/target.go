package actions

import (
	"context"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy/changelog"
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/lineage"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/bases"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/command"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/kinds"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/moment"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/restoreflags"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/terminal"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/platform/cozystack"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/joboptions"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/report"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/text"
)

// The target is the time or revision in the change log that a restore goes back to. A delegated restore is the restore
// of a Kubernetes application. findings is the report of the dry run.

// resolveTarget parses --to or --to-revision, and returns the zero target if neither is set. It replaces a relative
// time in options with an absolute time, so that the dry run and the restore get the same target.
func resolveTarget(options restoreflags.Options, now time.Time) (changelog.Target, error) {
	timeText, hasTime := options[restoreflags.RecoveryTime].(string)
	revisionText, hasRevision := options[restoreflags.RecoveryRevision].(string)
	if hasTime && hasRevision {
		return changelog.Target{}, command.Errorf(command.ExitUsage,
			"--to and --to-revision contradict each other: use only one of them")
	}
	if hasRevision {
		return parseRevisionTarget(revisionText)
	}
	if !hasTime {
		return changelog.Target{}, nil
	}

	target, err := moment.Parse(timeText, now)
	if err != nil {
		return changelog.Target{}, command.Errorf(command.ExitUsage, "--to %w", err)
	}
	if target.Latest {
		options[restoreflags.RecoveryTime] = moment.Latest
	} else {
		options[restoreflags.RecoveryTime] = text.ExactTime(target.Time)
	}
	return target, nil
}

// parseRevisionTarget parses the value of --to-revision.
func parseRevisionTarget(text string) (changelog.Target, error) {
	revision, err := strconv.ParseInt(text, 10, 64)
	isPositiveInteger := err == nil && revision > 0
	if !isPositiveInteger {
		return changelog.Target{}, command.Errorf(command.ExitUsage,
			"--to-revision %q is not a revision: must be a positive integer", text)
	}
	return changelog.Target{Revision: revision}, nil
}

// findApplication returns the etcd or the Kubernetes application to restore if the user has named no Backup.
func (r *restoration) findApplication(ctx context.Context) (command.Target, error) {
	forApplications := joboptions.NamesForApplications()
	for name := range r.jobOptions {
		if !slices.Contains(forApplications, name) {
			controlPlane, _ := r.jobOptions[restoreflags.ControlPlane].(string)
			return r.application.FindPreferringEtcd(ctx, r.client, r.namespace, controlPlane)
		}
	}
	return r.application.Find(ctx, r.client, r.namespace)
}

// chooseBackup sets r.backup if the user has named no Backup. For a Kubernetes application, and for an undelete without
// a target, it takes the newest Backup. Otherwise it takes the base from which the change log reaches the target.
func (r *restoration) chooseBackup(ctx context.Context) error {
	application, err := r.findApplication(ctx)
	if err != nil {
		return err
	}
	if application.Kubernetes != "" {
		return r.chooseReference(ctx, application)
	}

	set, err := bases.Load(ctx, r.Env, application.Etcd)
	if err != nil {
		return err
	}
	if r.target.IsZero() {
		return r.chooseNewest(ctx, set)
	}

	// The options came from flags, so flags can express them.
	flags, _ := r.jobOptions.Flags()
	commandWithBackup := func(backup string) string {
		return r.hints.Plugin(slices.Concat([]string{"restore", backup}, flags)...)
	}
	r.backup, err = set.Choose(r.target, commandWithBackup)
	if command.ExitCode(err) == command.ExitNotFound {
		// The code must not depend on whether the plugin or the controller refuses the target.
		return command.Errorf(command.ExitFailed, "%w", err)
	}
	if err != nil {
		return err
	}

	if id, ofOtherLineage := set.Lineage(r.backup); ofOtherLineage {
		r.Notef("%s the target is in lineage %s, and not in that of the running cluster.\n",
			terminal.Yellow("Note:"), lineage.Short(id))
	}
	return nil
}

// chooseReference selects the newest Backup of a Kubernetes application, or of the deleted one that the target means.
// Any of its Backups would identify the control plane, and the controller finds the base for the target.
func (r *restoration) chooseReference(ctx context.Context, application command.Target) error {
	clusters, err := r.readNamesakes(ctx, application)
	if err != nil {
		return err
	}
	if r.backup, err = r.chooseAmong(clusters); r.backup != nil || err != nil {
		return err
	}

	// A broken etcd can take no Backup.
	if err := r.requireOwnEtcdServes(ctx, application); err != nil {
		return err
	}
	name := r.namespace + "/" + application.Kubernetes
	backUp := r.hints.Plugin("backup", "--wait", application.Flag())
	ofCozystack, err := application.NewestCozystackBackup(ctx, r.client, r.namespace)
	if err != nil {
		return err
	}
	if ofCozystack != nil {
		return command.Errorf(command.ExitNotFound,
			"Kubernetes application %s has only Cozystack's Backups. To have one for this command next time: %s\n%s",
			name, backUp, command.RefuseCozystackBackup(ofCozystack, r.hints).Error())
	}
	return command.Errorf(command.ExitNotFound,
		"Kubernetes application %s has no Backup. "+
			"With one, it can also reach the earlier states that its etcd has recorded: %s%s",
		name, backUp, r.offerBackupsOfOwnEtcd(ctx, application))
}

// offerBackupsOfOwnEtcd returns a line for the user who has not chosen the application, and whose BackupClass may back up
// only its own etcd. It names --control-plane, because --etcd alone would make the restore a Replace.
func (r *restoration) offerBackupsOfOwnEtcd(ctx context.Context, application command.Target) string {
	// An error only shortens the advice.
	etcd, _ := command.OwnEtcdOf(ctx, r.client, r.namespace, application.Kubernetes)
	if etcd == "" || r.application.Kubernetes != "" {
		return ""
	}
	return fmt.Sprintf("\nIf its etcd %s has Backups, set --control-plane=%s to use them",
		etcd, cozystack.KubernetesReleasePrefix+application.Kubernetes)
}

// printTarget prints the target in the change log and its base, if the restore has a target.
func (r *restoration) printTarget() {
	if r.target.IsZero() {
		return
	}
	r.say("Target: %s\n", terminal.Bold(r.describeTarget()))
	if !r.delegated() {
		r.say("Base:   Backup %s of %s\n\n", r.backup.Name, text.ExactTime(r.backup.Spec.TakenAt.Time))
	}
}

// describeTarget describes the target, which must not be zero.
func (r *restoration) describeTarget() string {
	switch {
	case r.target.Latest && r.delegated() && isOfDeletedApplication(r.backup):
		return "the last moment before its deletion"
	case r.target.Latest:
		return "the end of the change log"
	case r.target.Revision > 0:
		return fmt.Sprint("revision ", r.target.Revision)
	}
	return moment.Describe(r.target.Time, r.Now())
}

// timeIsFinal reports whether the target is a time that will select the same state again. That is not so if the change
// log may still receive earlier revisions. The job keeps a final time, because with a revision it would report when
// that revision was written, which is another time than the user has confirmed.
func (r *restoration) timeIsFinal(found report.Recovery) bool {
	return !r.target.Time.IsZero() && !found.Uncertain
}

func (r *restoration) targetCanMove() bool { return r.target.Latest || r.undeletes() }

// pinTarget makes sure that the restore does exactly what the user confirms. The target "latest" and the search for a
// deletion could give another result later, so pinTarget replaces them with what the dry run has found. It also tells
// the job if the undelete covers only a part of the deletion. findings may be nil.
func (r *restoration) pinTarget(ctx context.Context, findings *report.Report) error {
	if findings == nil || !r.targetCanMove() {
		return nil
	}

	if findings.Recovery != nil && !r.timeIsFinal(*findings.Recovery) {
		r.target = changelog.Target{Revision: findings.Recovery.Revision}
		delete(r.jobOptions, restoreflags.RecoveryTime)
		r.jobOptions[restoreflags.RecoveryRevision] = strconv.FormatInt(r.target.Revision, 10)
	}

	// The pinned job does not search the change log, so it cannot see what else the deletion took.
	if r.undeletes() && isLiveRestore(findings) && findings.Scope.Incomplete {
		r.jobOptions[restoreflags.PartOfDeletion] = true
	}

	// The search for a deletion may have ended at an older Backup than it started from.
	if r.undeletes() && !r.delegated() {
		return r.selectBackup(ctx, kinds.Ref{Kind: kinds.Backup, Name: findings.Backup})
	}
	return nil
}

// describeRestoredMoment describes the moment to which the restore takes the data back. findings may be nil.
func (r *restoration) describeRestoredMoment(findings *report.Report) string {
	if r.target.IsZero() {
		taken := r.backup.Spec.TakenAt.Time
		// The last Backup of a deleted application stands for a later moment than the snapshot that it starts from.
		if findings != nil && r.delegated() && backupsv1alpha1.RecoveryTimeOf(r.backup) == "" {
			taken = findings.Snapshot.TakenAt.Time
		}
		return r.describeTime(taken)
	}

	if findings != nil && findings.Recovery != nil {
		reached := findings.Recovery
		return fmt.Sprintf("revision %d of %s", reached.Revision, moment.Describe(reached.Time, r.Now()))
	}
	return r.describeTarget()
}

// chooseControlPlane handles flags that need a control plane when the user has named none. If the etcd has exactly one,
// it sets the option controlPlane. If none is known, it leaves the matter to the controller. Otherwise it returns an
// error that lists the choices.
func (r *restoration) chooseControlPlane(ctx context.Context) error {
	if !r.appliesToOneControlPlane() {
		return nil
	}
	if r.delegated() || r.namesControlPlaneOrPrefix() {
		return nil
	}
	// The method Replace always restores the whole etcd.
	if method, _ := r.jobOptions[restoreflags.Method].(string); strings.EqualFold(method, "Replace") {
		return nil
	}

	names, complete := command.ControlPlanesOf(ctx, r.client, r.backup)
	switch {
	case len(names) == 1 && complete:
		r.jobOptions[restoreflags.ControlPlane] = names[0]
		if !r.brief {
			r.Notef("Using control plane %s, the only one on %s.\n", names[0], r.clusterName())
		}
	case len(names) > 0:
		return command.Errorf(command.ExitUsage,
			"these flags apply to a single control plane. Set --control-plane to one of: %s", strings.Join(names, ", "))
	}
	return nil
}

// appliesToOneControlPlane reports whether an option is set that makes sense only for a single control plane.
func (r *restoration) appliesToOneControlPlane() bool {
	options := r.jobOptions
	namespaces := options.Names(restoreflags.OnlyNamespaces)
	resources := options.Names(restoreflags.OnlyResources)
	filtered := len(namespaces) > 0 || len(resources) > 0
	onlyCreates := options[restoreflags.AddOnly] == true || r.undeletes()
	keepsRunning := options[restoreflags.PauseControlPlane] == false
	return filtered || onlyCreates || keepsRunning
}

// namesControlPlaneOrPrefix reports whether the options limit the restore to one control plane or one prefix of keys.
func (r *restoration) namesControlPlaneOrPrefix() bool {
	return r.jobOptions[restoreflags.ControlPlane] != nil || r.jobOptions[restoreflags.Prefix] != nil
}
