package objects

import (
	"context"
	"os"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy/changelog"
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/changelogstate"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/command"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/hint"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/moment"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/objects/source"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/terminal"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/text"
)

const atHelp = `

--at takes the place of a source, and reads the state at that time from the change log. Write a time like
` + moment.Examples + `, or latest.`

// awaitingFlush is the remark on the end of a log that is still being written.
const awaitingFlush = "Later changes appear with the next flush of the change log, by default within a minute. " +
	"If one is missing, run the command again."

// input is a state that a command reads. It is a source or a moment. A source is a Backup or snapshot file among the
// arguments. A moment is a time given with --at. Its state is built by applying the change log to a Backup, which is
// called the base.
type input struct {
	// arg is the source. For a moment, it is the base if the user has named one.
	arg string
	// target is the moment. It is zero for a source.
	target changelog.Target
}

func (in input) isMoment() bool { return !in.target.IsZero() }

// String names the input in messages.
func (in input) String() string {
	switch {
	case in.target.Latest:
		return moment.Latest
	case in.isMoment():
		return text.ExactTime(in.target.Time)
	}
	return in.arg
}

// needsSources requires sourceCount sources and otherCount further arguments. With --at, the sources are optional. The
// parameter what describes the required arguments in the error.
func (s *session) needsSources(sourceCount, otherCount int, what string) cobra.PositionalArgs {
	return func(cmd *cobra.Command, args []string) error {
		if len(s.at) > 0 {
			return needsArgs(otherCount, what)(cmd, args)
		}
		return needsArgs(sourceCount+otherCount, what)(cmd, args)
	}
}

// parseInputs returns the command's count inputs, and the arguments after them. With --at, it also opens the change
// log, and saves the arguments for commandWithBase.
func (s *session) parseInputs(
	ctx context.Context, args []string, count int,
) (inputs []input, rest []string, err error) {
	if len(s.at) == 0 {
		for _, arg := range args[:count] {
			inputs = append(inputs, input{arg: arg})
		}
		return inputs, args[count:], nil
	}

	moments, err := s.parseMoments(count)
	if err != nil {
		return nil, nil, err
	}
	s.repeatedArgs = slices.Clone(args)
	for _, in := range moments {
		s.repeatedArgs = append(s.repeatedArgs, "--at="+in.String())
	}

	if err := s.refuseApplicationsBase(ctx, args); err != nil {
		return nil, nil, err
	}
	s.log, err = s.sourceOptions.OpenLog(ctx, s.env, s.controlPlane)
	if err != nil {
		return nil, nil, err
	}
	return s.completeMoments(moments, args, count)
}

// refuseApplicationsBase returns an error if the first argument names a Backup of a Kubernetes application.
func (s *session) refuseApplicationsBase(ctx context.Context, args []string) error {
	// OpenLog reports a failure to connect.
	if c, namespace, err := s.env.Connect(); err == nil && len(args) > 0 {
		return command.RefuseApplicationsBackupNamed(ctx, c, source.BackupName(args[0]), hint.NewScope(s.env.Flags, namespace))
	}
	return nil
}

// completeMoments turns the moments of --at into count inputs. It also uses the first argument, if that is a source.
//
// If there are count moments, the source is their base. Only diff can have fewer moments than inputs. "diff SOURCE --at
// TIME" compares the source with the moment, whose base may follow the source. "diff --at TIME" compares the moment
// with the end of the log.
func (s *session) completeMoments(
	moments []input, args []string, count int,
) (inputs []input, rest []string, err error) {
	lacksInput := len(moments) < count
	hasSource := len(args) > 0 && s.isSource(args[0])
	if !hasSource {
		if lacksInput {
			moments = append(moments, input{target: changelog.Target{Latest: true}})
			s.repeatedArgs = append(s.repeatedArgs, "--at="+moment.Latest)
		}
		return moments, args, nil
	}

	sourceArg := args[0]
	if lacksInput {
		// In a suggested command, the base follows this source.
		s.argsBeforeBase = []string{sourceArg}
		s.repeatedArgs = s.repeatedArgs[1:]

		rest = args[1:]
		if len(rest) > 0 && s.backupNamed(rest[0]) != nil {
			moments[0].arg = rest[0]
			rest = rest[1:]
		}
		return slices.Insert(moments, 0, input{arg: sourceArg}), rest, nil
	}

	if isSnapshotFile(sourceArg) {
		return nil, nil, command.Errorf(command.ExitUsage,
			"%s is a file, and --at needs the change log of a Backup: leave out one", sourceArg)
	}

	// A base that is named to settle which end of a log is meant need not reach the other moment too.
	namesLatest := slices.ContainsFunc(moments, func(in input) bool { return in.target.Latest })
	for i := range moments {
		getsOwnBase := namesLatest && isOutsideWindow(moments[i].target, s.backupNamed(sourceArg))
		if !getsOwnBase {
			moments[i].arg = sourceArg
		}
	}
	return moments, args[1:], nil
}

// isOutsideWindow reports whether a target is a time that a base is known not to reach.
func isOutsideWindow(target changelog.Target, base *backupsv1alpha1.Backup) bool {
	recorded, isBase := changelogstate.BaseOf(base)
	if !isBase || target.Time.IsZero() {
		return false
	}
	isAfterEnd := !recorded.End.IsZero() && target.Time.After(recorded.End)
	return isAfterEnd || target.Time.Before(recorded.Start)
}

// isSource reports whether an argument is an existing snapshot file or Backup, and not the start of the query.
func (s *session) isSource(arg string) bool {
	return isSnapshotFile(arg) || s.backupNamed(arg) != nil
}

// parseMoments returns an input for each value of --at.
func (s *session) parseMoments(limit int) ([]input, error) {
	if len(s.at) > limit {
		return nil, command.Errorf(command.ExitUsage,
			"--at is given %d times, and this command takes at most %d", len(s.at), limit)
	}

	now := s.env.Now()
	var moments []input
	for _, at := range s.at {
		target, err := moment.Parse(at, now)
		if err != nil {
			return nil, command.Errorf(command.ExitUsage, "--at %w", err)
		}
		moments = append(moments, input{target: target})
	}
	return moments, nil
}

// isSnapshotFile reports whether an argument is an existing file with a dot or a slash in its path. It is stricter than
// source.IsFile, which would take TYPE/NAME for a path.
func isSnapshotFile(arg string) bool {
	info, err := os.Stat(arg)
	if err != nil {
		return false
	}
	return info.Mode().IsRegular() && strings.ContainsAny(arg, "./")
}

// backupNamed returns the etcd's Backup that an argument names, or nil.
func (s *session) backupNamed(arg string) *backupsv1alpha1.Backup {
	return s.log.Backup(source.BackupName(arg))
}

// commandWithBase returns the user's command with a Backup as its base.
func (s *session) commandWithBase(backup string) string {
	args := slices.Concat([]string{s.commandName}, s.argsBeforeBase, []string{backup}, s.repeatedArgs)
	s.flags.Visit(func(flag *pflag.Flag) {
		switch {
		case flag.Name == "object-namespace":
			args = append(args, "-N", strings.Join(s.namespaces, ","))
		case slices.Contains(repeatedFlags, flag.Name):
			args = append(args, "--"+flag.Name+"="+flag.Value.String())
		}
	})
	return hint.NewScope(s.env.Flags, s.log.Namespace).Plugin(args...)
}

// repeatedFlags are the flags that a suggested command takes over unchanged.
var repeatedFlags = []string{
	"control-plane", "etcd", "names", "show-secrets", "output", "file",
	"endpoint", "ca-bundle", "download-dir", "controller-namespace",
}

// snapshotOf opens a source, or builds the snapshot of a moment.
func (s *session) snapshotOf(ctx context.Context, in input) (*source.Snapshot, error) {
	if !in.isMoment() {
		return s.sourceOptions.Open(ctx, s.env, in.arg)
	}

	base, err := s.baseFor(in)
	if err != nil {
		return nil, err
	}
	reader, err := s.log.From(ctx, base)
	if err != nil {
		return nil, err
	}
	snapshot, point, err := reader.At(ctx, in.target)
	if err != nil {
		return nil, err
	}
	s.printReachedPoint(in.target, base, point)
	return snapshot, nil
}

// baseFor returns the base that the user has named for a moment, or else chooses one.
func (s *session) baseFor(in input) (*backupsv1alpha1.Backup, error) {
	if named := s.backupNamed(in.arg); named != nil {
		return named, nil
	}
	return s.log.Choose(in.target, s.commandWithBase)
}

// printReachedPoint tells the user which state a target has led to, and how far that state can be relied on.
func (s *session) printReachedPoint(target changelog.Target, base *backupsv1alpha1.Backup, point changelog.Point) {
	s.env.Notef("Reading revision %d of %s, from Backup %s and its change log.\n",
		point.Revision, moment.Describe(point.Time, s.env.Now()), base.Name)

	recorded, _ := changelogstate.BaseOf(base)
	logIsOpen := recorded.Cause == "" // Cause says why the log has ended.
	if target.Latest && logIsOpen {
		s.env.Notef("%s\n", awaitingFlush)
	}
	if point.Uncertain {
		s.warn("The time",
			"is uncertain, because the change log was catching up then. It was rounded to the earlier revision")
	}
	if point.EndUnverified {
		s.env.Notef("%s %s\n", terminal.Yellow("Warning:"), source.EndUnverified)
	}
}
