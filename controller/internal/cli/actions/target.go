package actions

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy/changelog"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/lineage"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/bases"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/command"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/kinds"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/moment"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/restoreflags"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/terminal"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/report"
)

// resolveTarget parses --to or --to-revision. It makes the option absolute, so that the dry run and the restore get the same one.
func resolveTarget(options restoreflags.Options, now time.Time) (target changelog.Target, err error) {
	to, hasTime := options[restoreflags.RecoveryTime].(string)
	revision, hasRevision := options[restoreflags.RecoveryRevision].(string)
	switch {
	case hasTime && hasRevision:
		return target, command.Errorf(command.ExitUsage, "--to and --to-revision contradict each other: use only one of them")
	case hasRevision:
		if target.Revision, err = strconv.ParseInt(revision, 10, 64); err != nil || target.Revision <= 0 {
			return target, command.Errorf(command.ExitUsage, "--to-revision %q is not a revision: must be a positive integer", revision)
		}
	case hasTime:
		if target, err = moment.Parse(to, now); err != nil {
			return target, command.Errorf(command.ExitUsage, "--to %w", err)
		}
		options[restoreflags.RecoveryTime] = moment.Latest
		if !target.Latest {
			options[restoreflags.RecoveryTime] = moment.Format(target.Time)
		}
	}
	return target, nil
}

// chooseBase sets the Backup from which the change log reaches the target.
func (r *restoration) chooseBase(ctx context.Context) error {
	application, err := r.application.Find(ctx, r.client, r.namespace)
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
		return r.chooseNewest(set)
	}
	flags, _ := r.jobOptions.Flags() // they were flags
	r.backup, err = set.Choose(r.target, func(backup string) string {
		return r.hints.Plugin(slices.Concat([]string{"restore", backup}, flags)...)
	})
	if err != nil {
		return err
	}
	if id, earlier := set.Lineage(r.backup); earlier {
		r.Notef("%s the target is in lineage %s, and not in that of the running cluster.\n", terminal.Yellow("Note:"), lineage.Short(id))
	}
	return nil
}

func (r *restoration) chooseReference(ctx context.Context, application command.Target) error {
	references, err := application.References(ctx, r.client, r.namespace)
	if err != nil || len(references) == 0 {
		return cmp.Or(err, command.Errorf(command.ExitNotFound, "Kubernetes application %s/%s has no Backup. With one, it can also "+
			"reach the earlier states that its etcd has recorded: %s", r.namespace, application.Kubernetes,
			r.hints.Plugin("backup", "--wait", application.Flag())))
	}
	r.backup = references[0]
	return nil
}

func (r *restoration) printTarget() {
	target := "the end of the change log"
	switch {
	case r.target.IsZero():
		return
	case r.target.Revision > 0:
		target = fmt.Sprint("revision ", r.target.Revision)
	case !r.target.Latest:
		target = moment.Describe(r.target.Time, r.Now())
	}
	if r.say("Target: %s\n", terminal.Bold(target)); !r.delegated() {
		r.say("Base:   Backup %s of %s\n\n", r.backup.Name, moment.Format(r.backup.Spec.TakenAt.Time))
	}
}

// pin replaces "latest", or the search for a deletion, with what the dry run found, so that the restore does what the user has confirmed.
func (r *restoration) pin(ctx context.Context, findings *report.Report) error {
	if findings == nil || !r.target.Latest && !r.undeletes() {
		return nil
	}
	if findings.Recovery != nil {
		r.target = changelog.Target{Revision: findings.Recovery.Revision}
		delete(r.jobOptions, restoreflags.RecoveryTime)
		r.jobOptions[restoreflags.RecoveryRevision] = strconv.FormatInt(r.target.Revision, 10)
	}
	if !r.undeletes() || r.delegated() {
		return nil
	}
	return r.readBackup(ctx, kinds.Ref{Kind: kinds.Backup, Name: findings.Backup})
}

// restoredState describes the moment of the restored data. findings may be nil.
func (r *restoration) restoredState(findings *report.Report) string {
	taken := r.backup.Spec.TakenAt.Time
	if findings != nil && r.delegated() {
		taken = findings.Snapshot.TakenAt.Time
	}
	switch {
	case r.target.IsZero():
		return fmt.Sprintf("%s UTC (%s ago)", taken.UTC().Format(time.DateTime), terminal.Age(r.Now(), taken))
	case findings != nil && findings.Recovery != nil:
		return fmt.Sprintf("revision %d of %s", findings.Recovery.Revision, moment.Describe(findings.Recovery.Time, r.Now()))
	case r.target.Latest:
		return "the end of the change log"
	case r.target.Revision > 0:
		return fmt.Sprint("revision ", r.target.Revision)
	}
	return moment.Describe(r.target.Time, r.Now())
}

// chooseControlPlane names the etcd's only control plane, if the flags need one and name none.
func (r *restoration) chooseControlPlane(ctx context.Context) error {
	o := r.jobOptions
	method, _ := o[restoreflags.Method].(string)
	needed := len(o.Names(restoreflags.OnlyNamespaces))+len(o.Names(restoreflags.OnlyResources)) > 0 ||
		o[restoreflags.AddOnly] == true || o[restoreflags.PauseControlPlane] == false || r.undeletes()
	if !needed || r.delegated() || o[restoreflags.ControlPlane] != nil || o[restoreflags.Prefix] != nil || strings.EqualFold(method, "Replace") {
		return nil
	}
	switch names, complete := command.ControlPlanesOf(ctx, r.client, r.backup); {
	case len(names) == 1 && complete:
		o[restoreflags.ControlPlane] = names[0]
		r.Notef("Using control plane %s, the only one on %s.\n", names[0], r.cluster())
	case len(names) > 0:
		return command.Errorf(command.ExitUsage, "these flags apply to a single control plane. Set --control-plane to one of: %s",
			strings.Join(names, ", "))
	}
	return nil
}
