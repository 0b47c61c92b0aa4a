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
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/logstate"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/command"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/hint"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/moment"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/objects/source"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/terminal"
)

const atHelp = `

--at takes the place of a source, and reads the state at that time from the change log. Write a time like
` + moment.Examples + `, or latest.`

// awaitingFlush applies to the end of every open log.
const awaitingFlush = "Later changes appear with the next flush of the change log, by default within a minute. " +
	"If one is missing, run the command again."

// input is a source among the arguments, or a moment in the change log.
type input struct {
	// arg is the source. For a moment, it is the base if the user has named one.
	arg    string
	target changelog.Target
}

// String names the input in messages.
func (in input) String() string {
	switch {
	case in.target.Latest:
		return moment.Latest
	case !in.target.IsZero():
		return moment.Format(in.target.Time)
	}
	return in.arg
}

// needsSources is needs for a command whose sources --at can replace.
func (s *selection) needsSources(sources, others int, what string) cobra.PositionalArgs {
	return func(cmd *cobra.Command, args []string) error {
		if len(s.at) > 0 {
			return needs(others, what)(cmd, args)
		}
		return needs(sources+others, what)(cmd, args)
	}
}

// inputs returns a command's sources, and the arguments after them.
//
// With --at, a source is optional. A command with one input takes it as the base. One with two compares it with the moment, and
// compares a single moment with the end of the log.
func (s *selection) inputs(ctx context.Context, args []string, count int) (all []input, rest []string, err error) {
	if len(s.at) == 0 {
		for _, arg := range args[:count] {
			all = append(all, input{arg: arg})
		}
		return all, args[count:], nil
	}
	if all, err = s.moments(count); err != nil {
		return nil, nil, err
	}
	s.again = slices.Clone(args)
	for _, in := range all {
		s.again = append(s.again, "--at="+in.String())
	}
	if s.log, err = s.source.OpenLog(ctx, s.env); err != nil {
		return nil, nil, err
	}
	isFile := len(args) > 0 && isSnapshotFile(args[0])
	switch named := isFile || len(args) > 0 && s.backupNamed(args[0]) != nil; {
	case named && len(all) < count:
		s.again = s.again[1:]
		return slices.Insert(all, 0, input{arg: args[0]}), args[1:], nil
	case isFile:
		return nil, nil, command.Errorf(command.ExitUsage, "%s is a file, and --at needs the change log of a Backup: leave out one", args[0])
	case named:
		for i := range all {
			all[i].arg = args[0]
		}
		return all, args[1:], nil
	case len(all) < count:
		all, s.again = append(all, input{target: changelog.Target{Latest: true}}), append(s.again, "--at="+moment.Latest)
	}
	return all, args, nil
}

func (s *selection) moments(limit int) (all []input, err error) {
	if len(s.at) > limit {
		return nil, command.Errorf(command.ExitUsage, "--at is given %d times, and this command takes at most %d", len(s.at), limit)
	}
	now := s.env.Now()
	for _, at := range s.at {
		target, err := moment.Parse(at, now)
		if err != nil {
			return nil, command.Errorf(command.ExitUsage, "--at %w", err)
		}
		all = append(all, input{target: target})
	}
	return all, nil
}

// isSnapshotFile is stricter than source.IsFile, which would take TYPE/NAME for a path.
func isSnapshotFile(arg string) bool {
	info, err := os.Stat(arg)
	return err == nil && info.Mode().IsRegular() && strings.ContainsAny(arg, "./")
}

func (s *selection) backupNamed(arg string) *backupsv1alpha1.Backup {
	return s.log.Backup(source.BackupName(arg))
}

func (s *selection) close() {
	for _, c := range slices.Backward(s.opened) {
		_ = c.Close()
	}
	if s.log != nil {
		s.log.Close()
	}
}

// commandWith returns the user's command with a base.
func (s *selection) commandWith(backup string) string {
	args := append([]string{s.verb, backup}, s.again...)
	s.flags.Visit(func(f *pflag.Flag) {
		switch {
		case f.Name == "object-namespace":
			args = append(args, "-N", strings.Join(s.namespaces, ","))
		case slices.Contains(repeatedFlags, f.Name):
			args = append(args, "--"+f.Name+"="+f.Value.String())
		}
	})
	return hint.NewScope(s.env.Flags, s.log.Namespace).Plugin(args...)
}

// repeatedFlags are those that a suggested command takes over unchanged.
var repeatedFlags = []string{
	"control-plane", "etcd", "names", "show-secrets", "output", "endpoint", "ca-bundle", "download-dir", "controller-namespace",
}

// snapshotOf opens a source, or builds the snapshot of a moment.
func (s *selection) snapshotOf(ctx context.Context, in input) (*source.Snapshot, error) {
	if in.target.IsZero() {
		return s.source.Open(ctx, s.env, in.arg)
	}
	base := s.backupNamed(in.arg)
	if base == nil {
		var err error
		if base, err = s.log.Choose(in.target, s.commandWith); err != nil {
			return nil, err
		}
	}
	reader, err := s.log.From(ctx, base)
	if err != nil {
		return nil, err
	}
	snapshot, point, err := reader.At(ctx, in.target)
	if err != nil {
		return nil, err
	}
	s.env.Notef("Reading revision %d of %s, from Backup %s and its change log.\n",
		point.Revision, moment.Describe(point.Time, s.env.Now()), base.Name)
	if recorded, _ := logstate.BaseOf(base); in.target.Latest && recorded.Cause == "" {
		s.env.Notef("%s\n", awaitingFlush)
	}
	if point.Uncertain {
		s.warn("The time", "is uncertain, because the change log was catching up then. It was rounded to the earlier revision")
	}
	if point.EndUnverified {
		s.env.Notef("%s %s\n", terminal.Yellow("Warning:"), source.EndUnverified)
	}
	return snapshot, nil
}
