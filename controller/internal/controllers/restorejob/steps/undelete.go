package steps

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy/changelog"
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/fault"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/deletionmark"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/location"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/logstate"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/checkpoint"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/keysync"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/selection"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/status"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/text"
)

// maxSearched bounds the snapshots that one undelete downloads, because it holds the lock meanwhile.
const maxSearched = 30

// period is a Backup, and the part of the change log that is read with it.
type period struct {
	backup *backupsv1alpha1.Backup
	// end is zero if the Backup is not a base. continued is true if the next period starts exactly there.
	end       changelog.Target
	continued bool
}

// periodsOf divides the past among the usable Backups up to a time, newest first. It leaves out those that a window makes redundant.
func periodsOf(backups []backupsv1alpha1.Backup, windows []logstate.Window, until time.Time) (periods []period) {
	byName := map[string]*backupsv1alpha1.Backup{}
	for i := range backups {
		if b := &backups[i]; deletionmark.IsUsable(b) && !b.Spec.TakenAt.After(until) {
			byName[b.Name] = b
		}
	}
	for _, w := range windows {
		periods = append(periods, takeWindow(w, until, byName)...)
	}
	for i := range backups {
		if b := byName[backups[i].Name]; b != nil {
			periods = append(periods, period{backup: b})
		}
	}
	slices.SortStableFunc(periods, func(a, b period) int { return b.backup.Spec.TakenAt.Compare(a.backup.Spec.TakenAt.Time) })
	return periods
}

// takeWindow returns the periods of a window's bases, and removes all Backups that these cover.
func takeWindow(w logstate.Window, until time.Time, backups map[string]*backupsv1alpha1.Backup) (periods []period) {
	end := changelog.Target{Latest: true}
	if logstate.Interrupted(w.Cause) {
		end = changelog.Target{Revision: w.EndRevision}
	}
	for _, base := range slices.Backward(w.Bases) {
		if b := backups[base.Backup]; b != nil {
			periods, end = append(periods, period{b, end, len(periods) > 0}), changelog.Target{Revision: base.Revision}
			delete(backups, base.Backup)
		} else if base.Start.After(until) {
			end = changelog.Target{Revision: base.Revision}
		}
	}
	for name, b := range backups {
		if n := len(periods); n > 0 && !b.Spec.TakenAt.Before(&periods[n-1].backup.Spec.TakenAt) && b.Spec.TakenAt.Time.Before(w.End) {
			delete(backups, name)
		}
	}
	return periods
}

// candidate is a state that may be the last one with the deleted object.
type candidate struct {
	backup *backupsv1alpha1.Backup
	source location.Source
	// revision is in the change log, or 0 for the Backup itself.
	revision int64
	// deletion begins after the revision. It is nil if no change log has it.
	deletion *selection.Deletion
}

// deletionSearch goes back from the job's Backup to the last state in which an object was not being deleted.
type deletionSearch struct {
	resolver

	object   *selection.Deleted
	searched int
	warning  string
	// emptied is the state before the latest deletion inside a Namespace that exists, or nil.
	emptied *candidate
}

// run replaces the checkpoint's source with the state before the deletion.
func (s *deletionSearch) run(ctx context.Context) (_ func(*checkpoint.Checkpoint), err error) {
	request := keysync.Request{Members: s.Members(), Cluster: s.cluster, Prefix: s.cp.Prefix, Selection: s.cp.Selection}
	if s.object, err = s.KeySync.LookUp(ctx, request); err != nil {
		return nil, err
	}
	backups, err := s.backups(ctx)
	if err != nil {
		return nil, err
	}
	s.searched = 0
	s.emptied = nil
	since, remedy := s.cp.TakenAt, ""
	for _, p := range periodsOf(backups, s.windows(backups), s.cp.TakenAt.Time) {
		if s.searched >= maxSearched {
			remedy = fmt.Sprintf(". The search ends after %s: to continue it, start from Backup %q",
				text.Count(s.searched, "snapshot"), p.backup.Name)
			if s.cp.ControlPlaneUID != "" { // an application's search always starts from the newest Backup
				remedy = ". The search ends there: restore it from an older Backup, with spec.options.addOnly and a selection"
			}
			break
		}
		if apply, err := s.search(ctx, p); apply != nil || err != nil {
			return apply, err
		}
		since = p.backup.Spec.TakenAt
	}
	if s.emptied != nil {
		return s.refuseEmptied(ctx)
	}
	if s.warning != "" {
		remedy += ". Note that " + s.warning
	}
	if s.object.Exists() {
		return nil, fault.Terminalf(backupsv1alpha1.ReasonNotDeleted, "%s exists, and no deletion of it is recorded since %s. "+
			"For what a Backup has and it lacks, use 'kubectl cozy-etcd restore BACKUP --add-only --only-namespace %s'%s",
			s.cp.Undelete, checkpoint.FormatTime(since.Time), s.cp.Undelete.Name, remedy)
	}
	return nil, fault.Terminalf(backupsv1alpha1.ReasonSelectionNotFound,
		"no Backup or change log since %s has %s in %s. Check its name and namespace%s",
		checkpoint.FormatTime(since.Time), s.cp.Undelete, s.cp.Subject(), remedy)
}

// search returns nil if the state is not in this period.
func (s *deletionSearch) search(ctx context.Context, p period) (func(*checkpoint.Checkpoint), error) {
	source, err := s.SourceOf(ctx, p.backup)
	if err != nil {
		return nil, err
	}
	candidates, err := s.candidates(ctx, p, source)
	if err != nil {
		return nil, err
	}
	for _, c := range candidates {
		apply, err := s.choose(ctx, c)
		if err != nil {
			return nil, err
		}
		trial := s.cp
		apply(&trial)
		presence, assessment, err := s.examine(ctx, trial.Source, c)
		if err != nil {
			return nil, fmt.Errorf("search Backup %q: %w", p.backup.Name, err)
		}
		neverDeleted := presence.Current && c.deletion == nil
		if !presence.Intact || neverDeleted {
			continue
		}
		if presence.Current && s.emptied != nil {
			// The deletion of the Namespace was undone, so the user means the later one inside it.
			return s.refuseEmptied(ctx)
		}
		if s.emptied != nil {
			assessment.Warnings = append(assessment.Warnings, s.emptied.deletion.WarnAsLater())
		}
		return withAssessment(apply, assessment), nil
	}
	return nil, nil
}

// refuseEmptied refuses to undelete a Namespace that has only lost objects. A dry run continues with the state before that, so that its
// report shows what the suggested restore creates.
func (s *deletionSearch) refuseEmptied(ctx context.Context) (func(*checkpoint.Checkpoint), error) {
	assessment := s.emptied.deletion.Refuse()
	if !s.cp.DryRun {
		return nil, fault.Terminalf(assessment.Refusal.Reason, "%s", assessment.Refusal.Message)
	}
	apply, err := s.choose(ctx, *s.emptied)
	if err != nil {
		return nil, err
	}
	return withAssessment(apply, assessment), nil
}

func withAssessment(apply func(*checkpoint.Checkpoint), a selection.Assessment) func(*checkpoint.Checkpoint) {
	return func(cp *checkpoint.Checkpoint) {
		apply(cp)
		cp.Remainder = a.Remainder
		cp.SearchRefusal = a.Refusal
		cp.RecoveryWarnings = append(cp.RecoveryWarnings, a.Warnings...)
	}
}

// candidates reads the change log of a period, and returns its candidates, newest first.
func (s *deletionSearch) candidates(ctx context.Context, p period, source location.Source) (all []candidate, _ error) {
	at := func(revision int64, deletion *selection.Deletion) candidate {
		return candidate{backup: p.backup, source: source, revision: revision, deletion: deletion}
	}
	if p.end.IsZero() {
		return []candidate{at(0, nil)}, nil
	}
	base, _ := logstate.BaseOf(p.backup) // A period with an end is that of a base.
	history := s.object.History(base.Start)
	end, err := s.ChangeLogs.Resolve(ctx, s.cp.Job.Namespace, source, p.end, s.head, history.Add)
	switch {
	case errors.Is(err, changelog.ErrDamaged), errors.Is(err, changelog.ErrNoLog), errors.Is(err, changelog.ErrUntrusted):
		s.warning = fmt.Sprintf("the change log of Backup %q was not searched", p.backup.Name)
		if s.cp.ControlPlaneUID == "" {
			s.warning += ": " + status.Brief(err.Error())
		}
		return []candidate{at(0, nil)}, nil
	case err != nil:
		return nil, err
	case !p.continued && !history.EndsDeleted():
		all = append(all, at(end.Revision, nil))
	}
	if deletion := history.Deletion(); deletion != nil {
		all = append(all, at(deletion.Revision, deletion))
	}
	if emptying := history.Emptying(); emptying != nil && s.emptied == nil && s.object.Exists() {
		s.emptied = new(at(emptying.Revision, emptying))
	}
	return all, nil
}

// choose returns the change that makes a checkpoint restore a candidate.
func (s *deletionSearch) choose(ctx context.Context, c candidate) (_ func(*checkpoint.Checkpoint), err error) {
	pin := func(*checkpoint.Checkpoint) {}
	if c.revision > 0 {
		r := s.resolver
		r.backup = c.backup.Name
		r.target = changelog.Target{Revision: c.revision}
		setBackup(&r.cp, c.backup, c.source, s.cluster)
		if pin, err = r.resolve(ctx); err != nil {
			return nil, err
		}
	}
	return func(cp *checkpoint.Checkpoint) {
		setBackup(cp, c.backup, c.source, s.cluster)
		cp.FoundBackup = c.backup.Name
		cp.RecoveryRevision = c.revision
		pin(cp)
		if s.warning != "" {
			cp.RecoveryWarnings = append(cp.RecoveryWarnings, s.warning)
		}
		if c.deletion == nil {
			cp.RecoveryWarnings = append(cp.RecoveryWarnings, fmt.Sprintf(
				"no change log has the deletion, so changes between %s and the deletion are not restored", checkpoint.FormatTime(cp.DataAt())))
		}
	}, nil
}

// examine looks for the object in the state of a candidate, and for the parts of the deletion that an undelete of that state leaves out.
func (s *deletionSearch) examine(ctx context.Context, source location.Source, c candidate) (
	presence selection.Presence, assessment selection.Assessment, err error,
) {
	s.searched++
	opened, err := s.KeySync.Opener.Open(ctx, s.cp.Job.Namespace, source, s.cp.Prefix)
	if err != nil {
		return presence, assessment, err
	}
	defer func() { err = errors.Join(err, opened.Close()) }()
	presence, err = s.object.In(opened.Keys)
	if err != nil {
		return presence, assessment, err
	}
	if presence.Intact && c.deletion != nil {
		assessment, err = c.deletion.Assess(opened.Keys, presence)
	}
	return presence, assessment, err
}
