// Package bases finds the Backup from which the change log reaches a target. Its choice is only a proposal: the reader of the log checks
// the signatures.
package bases

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/api/meta"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy"
	"github.com/cozy-etcd/cozy-etcd/backupstrategy/changelog"
	"github.com/cozy-etcd/cozy-etcd/backupstrategy/goodstate"
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/deletionmark"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/lineage"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/logstate"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/command"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/hint"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/moment"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/text"
)

// Set has the usable Backups of one etcd.
type Set struct {
	Client          client.Client
	Namespace, Etcd string
	// Backups are sorted by age, oldest first.
	Backups []*backupsv1alpha1.Backup

	cluster *unstructured.Unstructured // nil if there is none, or the user may not read it
	hints   hint.Scope
}

// Load reads the Backups of an etcd. Its name may be empty if the namespace has only one.
func Load(ctx context.Context, env *command.Env, etcd string) (*Set, error) {
	c, namespace, err := env.Connect()
	if err != nil {
		return nil, err
	}
	s := &Set{Client: c, Namespace: namespace, hints: hint.NewScope(env.Flags, namespace)}
	if s.Etcd, err = command.FindEtcd(ctx, c, namespace, etcd); err != nil {
		return nil, err
	}
	return s, s.read(ctx, c)
}

func (s *Set) read(ctx context.Context, c client.Client) error {
	err := command.Each(ctx, c, &backupsv1alpha1.BackupList{}, func(b *backupsv1alpha1.Backup) {
		if command.RefersTo(b.Spec.ApplicationRef, s.Etcd) && deletionmark.IsUsable(b) {
			s.Backups = append(s.Backups, b.DeepCopy())
		}
	}, client.InNamespace(s.Namespace))
	if err != nil {
		return fmt.Errorf("list Backups: %w", err)
	}
	slices.SortStableFunc(s.Backups, func(a, b *backupsv1alpha1.Backup) int { return a.Spec.TakenAt.Compare(b.Spec.TakenAt.Time) })
	s.cluster, err = lineage.RunningCluster(ctx, c, s.Namespace, s.Etcd)
	if err != nil && !apierrors.IsForbidden(err) && !meta.IsNoMatchError(err) {
		return err
	}
	return nil
}

// Backup returns the Backup with this name, or nil.
func (s *Set) Backup(name string) *backupsv1alpha1.Backup {
	if i := slices.IndexFunc(s.Backups, func(b *backupsv1alpha1.Backup) bool { return b.Name == name }); i >= 0 {
		return s.Backups[i]
	}
	return nil
}

// Recorded returns the bases that the controller has annotated.
func (s *Set) Recorded() (all []logstate.Base) {
	for _, b := range s.Backups {
		if base, ok := logstate.UsableBase(b); ok {
			all = append(all, base)
		}
	}
	return all
}

// Imported returns the imported Backups of which only the store knows whether they are bases, oldest first.
func (s *Set) Imported() []*backupsv1alpha1.Backup {
	return slices.DeleteFunc(slices.Clone(s.Backups), func(b *backupsv1alpha1.Backup) bool { return !isUnrecorded(b) })
}

func isUnrecorded(b *backupsv1alpha1.Backup) bool {
	_, annotated := logstate.BaseOf(b)
	return !annotated && backupsv1alpha1.IsImported(b) && goodstate.OfBackup(b).Flaw == ""
}

// windows returns the restorable windows, whose open one has no known end here: a restore waits for the log, or refuses. A half-restored
// base is left out if an earlier one reaches the same times. Otherwise the other control planes still need it.
func (s *Set) windows() []logstate.Window {
	windows := logstate.Windows(s.Recorded(), time.Time{})
	for i := range windows {
		covered := false
		windows[i].Bases = slices.DeleteFunc(windows[i].Bases, func(b logstate.Base) bool {
			state := goodstate.OfBackup(s.Backup(b.Backup))
			flawed := state.Flaw != "" || len(state.HalfRestored) > 0
			covered = covered || !flawed
			return flawed && covered
		})
	}
	return windows
}

// Lineage returns the lineage of a Backup, and whether it is known to differ from that of the running cluster.
func (s *Set) Lineage(b *backupsv1alpha1.Backup) (id string, earlier bool) {
	id = lineage.OfBackup(b, s.cluster)
	return id, s.cluster != nil && id != lineage.OfCluster(s.cluster)
}

// Choose returns the base for a target. suggest returns the user's command with a Backup as its base, for the errors that offer a choice.
func (s *Set) Choose(target changelog.Target, suggest func(backup string) string) (*backupsv1alpha1.Backup, error) {
	windows, imported := s.windows(), s.Imported()
	if len(windows)+len(imported) == 0 {
		return nil, s.NoLog()
	}
	b, err := s.pick(windows, imported, target)
	if err != nil {
		return nil, command.Errorf(command.ExitFailed, "%w", err)
	}
	if target.Time.IsZero() { // only a time identifies a lineage
		if err := s.checkLineage(b, suggest); err != nil {
			return nil, err
		}
	}
	if target.Latest {
		return b, s.checkNewest(b, suggest)
	}
	return b, nil
}

// NoLog returns the error for an etcd without bases.
func (s *Set) NoLog() error {
	return command.Errorf(command.ExitFailed, "no Backup of %s/%s is the base of a change log, so only the Backups themselves can be "+
		"read or restored. List them with: %s\nTo record changes from now on, see docs/guides/change-log.md",
		s.Namespace, s.Etcd, s.hints.Plugin("backups", "--etcd="+s.Etcd))
}

// pick prefers a window. An imported Backup is chosen by its age, unless a window lies between it and the target.
func (s *Set) pick(windows []logstate.Window, imported []*backupsv1alpha1.Backup, t changelog.Target) (*backupsv1alpha1.Backup, error) {
	var fallback *backupsv1alpha1.Backup
	for _, b := range imported {
		if precedes(b, t) {
			fallback = b
		}
	}
	if len(windows) == 0 && fallback == nil {
		oldest := imported[0]
		return nil, fmt.Errorf("%s is before the oldest Backup. The nearest reachable time is about %s, when Backup %s was taken",
			t, moment.Format(oldest.Spec.TakenAt.Time), oldest.Name)
	}
	base, err := logstate.Pick(windows, t)
	superseded := fallback == nil || slices.ContainsFunc(windows, func(w logstate.Window) bool {
		return w.Start.After(fallback.Spec.TakenAt.Time) && (t.Time.IsZero() || !w.Start.After(t.Time))
	})
	if superseded || err == nil && !t.Latest {
		return s.Backup(base.Backup), err
	}
	return fallback, nil
}

func precedes(b *backupsv1alpha1.Backup, t changelog.Target) bool {
	if t.Revision > 0 {
		revision, err := strconv.ParseInt(b.Spec.DriverMetadata[backupsv1alpha1.MetadataRevision], 10, 64)
		return err == nil && revision <= t.Revision
	}
	return t.Latest || !b.Spec.TakenAt.After(t.Time)
}

// checkLineage refuses to guess between lineages, unless a user has chosen the base's by restoring it into the running cluster.
func (s *Set) checkLineage(base *backupsv1alpha1.Backup, suggest func(backup string) string) error {
	chosen, earlier := s.Lineage(base)
	if s.cluster != nil && !earlier && chosen != string(s.cluster.GetUID()) {
		return nil
	}
	var ids []string
	newest := map[string]*backupsv1alpha1.Backup{}
	for _, b := range slices.Backward(s.Backups) {
		id, _ := s.Lineage(b)
		if newest[id] == nil {
			ids = append(ids, id)
		}
		if newest[id] == nil || !mayBeBase(newest[id]) && mayBeBase(b) {
			newest[id] = b
		}
	}
	if len(ids) == 1 {
		return nil
	}
	var choices strings.Builder
	for _, id := range ids {
		b := newest[id]
		fmt.Fprintf(&choices, "\n  %s", s.describe(b))
		if mayBeBase(b) {
			fmt.Fprintf(&choices, ":\n    %s", suggest(b.Name))
		} else {
			choices.WriteString(", without a change log")
		}
	}
	return command.Errorf(command.ExitUsage, "%s/%s has Backups of several lineages, and the newest may be that of an etcd that was "+
		"recreated empty. Give a time, or name the base:%s", s.Namespace, s.Etcd, choices.String())
}

func mayBeBase(b *backupsv1alpha1.Backup) bool {
	_, ok := logstate.UsableBase(b)
	return ok || isUnrecorded(b)
}

func (s *Set) describe(b *backupsv1alpha1.Backup) string {
	id, earlier := s.Lineage(b)
	name := "lineage " + lineage.Short(id)
	if s.cluster != nil && !earlier {
		name += " (running)"
	}
	controlPlanes, _ := backupstrategy.ControlPlanesOf(b)
	size := cmp.Or(b.Status.Artifact, &backupsv1alpha1.BackupArtifact{}).SizeBytes
	return fmt.Sprintf("%s, Backup %s of %s, %s, %s", name, b.Name, moment.Format(b.Spec.TakenAt.Time), text.Size(size),
		text.Count(len(controlPlanes), "control plane"))
}

// checkNewest refuses "latest" if a Backup has later data than the log, as it has after the log was switched off.
func (s *Set) checkNewest(base *backupsv1alpha1.Backup, suggest func(backup string) string) error {
	recorded, _ := logstate.BaseOf(base)
	chosen, _ := s.Lineage(base)
	var states []goodstate.State
	for _, b := range s.Backups {
		if id, _ := s.Lineage(b); id == chosen {
			states = append(states, goodstate.OfBackup(b))
		}
	}
	newest := goodstate.Choose(states).Newest
	if newest == nil || newest.Name == base.Name || recorded.End.IsZero() || !newest.Time.After(recorded.End) {
		return nil
	}
	return command.Errorf(command.ExitFailed, "the change log ends at %s (%s), but Backup %s of %s is newer. "+
		"Use that Backup without a target. For the end of the log, run: %s",
		moment.Format(recorded.End), recorded.Cause, newest.Name, moment.Format(newest.Time), suggest(base.Name))
}
