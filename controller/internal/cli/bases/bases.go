// Package bases finds the Backup from which the change log reaches a target. Its choice is only a proposal: whatever
// reads the log afterwards checks the signatures.
//
// A target is a time, a revision, or the latest state. An etcd that is reinstalled empty starts a new lineage.
package bases

import (
	"context"
	"fmt"
	"slices"
	"strings"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/api/meta"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy"
	"github.com/cozy-etcd/cozy-etcd/backupstrategy/changelog"
	"github.com/cozy-etcd/cozy-etcd/backupstrategy/goodstate"
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/changelogstate"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/deletionmark"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/lineage"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/command"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/hint"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/terminal"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/domain/manual"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/text"
)

// Set has the usable Backups of one etcd.
type Set struct {
	Client    client.Client
	Namespace string
	Etcd      string
	// Backups are those of the whole etcd. They are sorted by age, oldest first.
	Backups []*backupsv1alpha1.Backup
	// ofControlPlanes are the Backups of one control plane each.
	ofControlPlanes []*backupsv1alpha1.Backup

	// cluster is the running EtcdCluster. It is nil if there is none, or the user may not read it.
	cluster *unstructured.Unstructured
	hints   hint.Scope
}

// Load reads the Backups of an etcd. The etcd's name may be empty if the namespace has only one etcd.
func Load(ctx context.Context, env *command.Env, etcd string) (*Set, error) {
	c, namespace, err := env.Connect()
	if err != nil {
		return nil, err
	}

	s := &Set{Client: c, Namespace: namespace, hints: hint.NewScope(env.Flags, namespace)}
	s.Etcd, err = command.FindEtcd(ctx, c, namespace, etcd)
	if err != nil {
		return nil, err
	}
	return s, s.read(ctx, c)
}

// read fills in the Backups and the running cluster.
func (s *Set) read(ctx context.Context, c client.Client) error {
	err := command.Each(ctx, c, &backupsv1alpha1.BackupList{}, func(b *backupsv1alpha1.Backup) {
		switch kind := backupstrategy.KindOf(b); {
		case !command.RefersTo(b.Spec.ApplicationRef, s.Etcd) || !deletionmark.IsUsable(b):
		case kind == backupstrategy.FromFile: // It is used only where it is named.
		case kind.OfOneControlPlane():
			s.ofControlPlanes = append(s.ofControlPlanes, b.DeepCopy())
		default:
			s.Backups = append(s.Backups, b.DeepCopy())
		}
	}, client.InNamespace(s.Namespace))
	if err != nil {
		return fmt.Errorf("list Backups: %w", err)
	}
	slices.SortStableFunc(s.Backups, oldestFirst)

	s.cluster, err = lineage.RunningCluster(ctx, c, s.Namespace, s.Etcd)
	// The cluster only tells which lineage is running, so the Set is usable without it.
	if apierrors.IsForbidden(err) || meta.IsNoMatchError(err) {
		return nil
	}
	return err
}

func oldestFirst(a, b *backupsv1alpha1.Backup) int {
	return a.Spec.TakenAt.Compare(b.Spec.TakenAt.Time)
}

// Newest returns the newest Backup of the running cluster's lineage, or nil. Beside those of the whole etcd, it considers
// the Backups of one control plane, which is named as NAMESPACE/NAME.
func (s *Set) Newest(controlPlane string) *backupsv1alpha1.Backup {
	all := slices.Clone(s.Backups)
	for _, b := range s.ofControlPlanes {
		if _, has := goodstate.OfBackup(b).ControlPlanes[controlPlane]; has {
			all = append(all, b)
		}
	}
	slices.SortStableFunc(all, oldestFirst)
	for _, b := range slices.Backward(all) {
		if _, ofOtherLineage := s.Lineage(b); !ofOtherLineage {
			return b
		}
	}
	return nil
}

// Backup returns the Backup with this name, or nil.
func (s *Set) Backup(name string) *backupsv1alpha1.Backup {
	for _, b := range s.Backups {
		if b.Name == name {
			return b
		}
	}
	return nil
}

// Recorded returns the usable bases that are known without the store. The controller records each base in an annotation
// of its Backup.
func (s *Set) Recorded() []changelogstate.Base {
	var recorded []changelogstate.Base
	for _, b := range s.Backups {
		if base, ok := changelogstate.UsableBase(b); ok {
			recorded = append(recorded, base)
		}
	}
	return recorded
}

// Imported returns the imported Backups that may be bases, oldest first. An imported Backup lacks the annotation of a
// base, so only the store knows whether a log follows it.
func (s *Set) Imported() []*backupsv1alpha1.Backup {
	var imported []*backupsv1alpha1.Backup
	for _, b := range s.Backups {
		if snapshot, ok := changelogstate.SnapshotOf(b); ok && snapshot.Unconfirmed {
			imported = append(imported, b)
		}
	}
	return imported
}

// mayBeBase reports whether a Backup is a usable base, or is an imported Backup that may be one.
func mayBeBase(b *backupsv1alpha1.Backup) bool {
	_, ok := changelogstate.SnapshotOf(b)
	return ok
}

// Lineage returns the lineage of a Backup, and whether it is known to differ from that of the running cluster.
func (s *Set) Lineage(b *backupsv1alpha1.Backup) (id string, earlier bool) {
	id = lineage.OfBackup(b, s.cluster)
	earlier = s.cluster != nil && id != lineage.OfCluster(s.cluster)
	return id, earlier
}

// Choose returns the base for a target. It refuses to guess between lineages, and refuses the latest state if a Backup
// is newer than the end of the log. Those errors offer the user another command. suggest builds it: it returns the
// user's command with the given Backup as the base.
func (s *Set) Choose(target changelog.Target, suggest func(backup string) string) (*backupsv1alpha1.Backup, error) {
	var snapshots []changelogstate.Snapshot
	for _, b := range s.Backups {
		if snapshot, ok := changelogstate.SnapshotOf(b); ok {
			snapshots = append(snapshots, snapshot)
		}
	}
	if len(snapshots) == 0 {
		return nil, s.NoLog()
	}

	// All lineages count, because a user may want the data from before the etcd was recreated. TryUnconfirmed also
	// admits imported Backups, which may turn out not to be bases.
	chosen, err := changelogstate.ChooseBase(snapshots, target, changelogstate.Rules{TryUnconfirmed: true})
	if err != nil {
		return nil, command.Errorf(command.ExitNotFound, "%w", err)
	}
	base := s.Backup(chosen.Backup)

	// Only a time identifies a lineage. Any lineage has a latest state, and several can have the same revision.
	if target.Time.IsZero() {
		if err := s.checkLineage(base, suggest); err != nil {
			return nil, err
		}
	}
	if target.Latest {
		return base, s.checkNewest(base, suggest)
	}
	return base, nil
}

// NoLog returns the error for an etcd without bases.
func (s *Set) NoLog() error {
	return command.Errorf(command.ExitNotFound,
		"no Backup of %s/%s is the base of a change log, so only the Backups themselves can be read or restored. "+
			"List them with: %s\nTo record changes from now on, see %s",
		s.Namespace, s.Etcd, s.hints.Plugin("backups", "--etcd="+s.Etcd), manual.ChangeLog)
}

// checkLineage refuses to guess between several lineages, and lists them in its error. There is nothing to guess if a
// user has already chosen the base's lineage, by restoring it into the running cluster.
func (s *Set) checkLineage(base *backupsv1alpha1.Backup, suggest func(backup string) string) error {
	if s.runsRestoredLineageOf(base) {
		return nil
	}
	candidates := s.candidateOfEachLineage()
	if len(candidates) == 1 {
		return nil
	}

	var choices strings.Builder
	for _, b := range candidates {
		fmt.Fprintf(&choices, "\n  %s", s.describeCandidate(b))
		if mayBeBase(b) {
			fmt.Fprintf(&choices, ":\n    %s", suggest(b.Name))
		} else {
			choices.WriteString(", without a change log")
		}
	}
	return command.Errorf(command.ExitUsage,
		"%s/%s has Backups of several lineages, and the newest may be that of an etcd that was recreated empty. "+
			"Give a time, or name the base:%s",
		s.Namespace, s.Etcd, terminal.Lines(choices.String()))
}

// runsRestoredLineageOf reports whether the running cluster was restored, and has the same lineage as the Backup.
func (s *Set) runsRestoredLineageOf(b *backupsv1alpha1.Backup) bool {
	id, earlier := s.Lineage(b)
	isRunningLineage := s.cluster != nil && !earlier
	if !isRunningLineage {
		return false
	}
	return !lineage.BeganOn(id, string(s.cluster.GetUID()))
}

// candidateOfEachLineage returns one Backup of each lineage: the newest that may be a base, or else the newest of all.
// The lineage with the newest Backup comes first.
func (s *Set) candidateOfEachLineage() []*backupsv1alpha1.Backup {
	var candidates []*backupsv1alpha1.Backup
	indexOfLineage := map[string]int{}
	for _, b := range slices.Backward(s.Backups) {
		id, _ := s.Lineage(b)
		index, seen := indexOfLineage[id]
		if !seen {
			indexOfLineage[id] = len(candidates)
			candidates = append(candidates, b)
			continue
		}
		if !mayBeBase(candidates[index]) && mayBeBase(b) {
			candidates[index] = b
		}
	}
	return candidates
}

// describeCandidate says enough about a Backup for a user to recognize its lineage.
func (s *Set) describeCandidate(b *backupsv1alpha1.Backup) string {
	id, earlier := s.Lineage(b)
	name := "lineage " + lineage.Short(id)
	if s.cluster != nil && !earlier {
		name += " (running)"
	}

	var sizeBytes int64
	if b.Status.Artifact != nil {
		sizeBytes = b.Status.Artifact.SizeBytes
	}
	return fmt.Sprintf("%s, Backup %s of %s, %s, %s", name, b.Name, text.ExactTime(b.Spec.TakenAt.Time),
		text.Size(sizeBytes), text.Count(len(backupstrategy.ControlPlanesIn(b)), "control plane"))
}

// checkNewest refuses the target "latest" if a Backup of the base's lineage has later data than the log. That happens
// after the log was switched off.
func (s *Set) checkNewest(base *backupsv1alpha1.Backup, suggest func(backup string) string) error {
	baseLineage, _ := s.Lineage(base)
	var states, asRestored []goodstate.State
	for _, b := range s.Backups {
		if id, _ := s.Lineage(b); id == baseLineage {
			states = append(states, goodstate.OfBackup(b))
			asRestored = append(asRestored, goodstate.OfEtcd(b))
		}
	}
	// A flawed Backup, such as a safety snapshot, does not count as the newest.
	newest := goodstate.Choose(states).Newest
	recorded, _ := changelogstate.BaseOf(base)
	if !changelogstate.EndsBefore(recorded.End, base.Name, newest) {
		return nil
	}
	newest = goodstate.Choose(asRestored).Newest
	dated := "of "
	if newest.Restored {
		dated = "as restored at "
	}
	return command.Errorf(command.ExitNotFound, "the change log ends at %s (%s), but Backup %s %s is newer. "+
		"Use that Backup without a target. For the end of the log, run: %s",
		text.ExactTime(recorded.End), recorded.Cause, newest.Name, dated+text.ExactTime(newest.Time), suggest(base.Name))
}
