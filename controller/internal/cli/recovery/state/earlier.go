package state

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy/changelog"
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/fault"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/importer"
)

// AnnotationRecovery on a RestoreJob holds a Note, as JSON.
const AnnotationRecovery = backupsv1alpha1.AnnotationRecovery

// Note is what a later run must know about a restore. A finished job may have none.
type Note struct {
	// SourceEnd is where the source ended when the user confirmed the state. It is zero if that is not known.
	SourceEnd time.Time `json:"sourceEnd,omitzero"`
	// Newest means that the job restores that end.
	Newest    bool `json:"newest,omitempty"`
	Rehearsal bool `json:"rehearsal,omitempty"`
	// Accepted means that a real recovery has kept the rehearsal's data.
	Accepted bool `json:"accepted,omitempty"`
	// Returning names the deleted control planes that the user wants back, and LeftOut those that stay out.
	Returning []string `json:"returning,omitempty"`
	LeftOut   []string `json:"leftOut,omitempty"`
	// Child is the only field of a job that restores a deleted control plane.
	Child ChildNote `json:"child,omitzero"`
}

// ChildNote is the state that the user has chosen for one TenantControlPlane.
type ChildNote struct {
	UID    types.UID `json:"uid"`
	To     string    `json:"to,omitempty"`
	Backup string    `json:"backup,omitempty"`
	// Time is what To meant in that run, if it is a time.
	Time time.Time `json:"time,omitzero"`
}

// Choice returns the choice that the note records.
func (n ChildNote) Choice() (Choice, error) {
	if n.Time.IsZero() {
		return NewChoice(n.To, n.Backup, n.Time)
	}
	return Choice{To: n.To, Backup: n.Backup, Target: changelog.Target{Time: n.Time}}, nil
}

// OnlyRehearsed reports whether the job is a rehearsal's, and no real recovery has accepted it.
func (n Note) OnlyRehearsed() bool {
	return n.Rehearsal && !n.Accepted
}

// NoteOf returns the note of a job. An invalid one counts as empty.
func NoteOf(job *backupsv1alpha1.RestoreJob) Note {
	var note Note
	if json.Unmarshal([]byte(job.Annotations[AnnotationRecovery]), &note) != nil {
		return Note{}
	}
	return note
}

// note returns the note of the earlier run whose restore is kept. It is empty if there is none.
func (s *State) note() Note {
	if !s.OfEarlierRun() {
		return Note{}
	}
	return NoteOf(s.request.EarlierJob)
}

// endsRehearsal reports whether this is a real recovery, and only a rehearsal has restored the etcd so far.
func (s *State) endsRehearsal() bool {
	return s.note().OnlyRehearsed() && !s.request.Rehearsal
}

// continuesEarlierRun reports whether the decisions of the run that has restored the etcd still hold.
func (s *State) continuesEarlierRun() bool {
	return s.OfEarlierRun() && !s.endsRehearsal()
}

// lastLiveJob returns the job that has last restored a TenantControlPlane, if its data stay in the etcd, or nil.
func (s *State) lastLiveJob(controlPlane types.UID) *backupsv1alpha1.RestoreJob {
	var last *backupsv1alpha1.RestoreJob
	for _, job := range s.request.LiveJobs {
		matches := controlPlane != "" && NoteOf(job).Child.UID == controlPlane
		stays := s.request.KeepsRunning
		if etcdJob := s.request.EarlierJob; s.continuesEarlierRun() {
			// Such a job may have no note, and is then recognized by its name.
			matches = matches || strings.HasPrefix(job.Name, SuccessorJobPrefix(string(etcdJob.UID), controlPlane))
			stays = !job.CreationTimestamp.Before(&etcdJob.CreationTimestamp)
		}
		isLater := last == nil || last.CreationTimestamp.Before(&job.CreationTimestamp)
		if matches && stays && isLater {
			last = job
		}
	}
	return last
}

// remember notes a verdict for later runs. --exclude holds only for its own run, and an intended deletion needs no note.
func (s *State) remember(c *Record) {
	name := c.Name()
	intended := c.Deleted != nil && c.Deleted.Intended
	withNamespace := slices.Contains(s.request.Wishes.ExcludedNamespaces, name.Namespace)
	verdict := s.VerdictOf(c)
	switch {
	case verdict == Alone:
		s.decisions.Returning = append(s.decisions.Returning, name.String())
	case verdict == LeftOut && !intended && !withNamespace:
		s.decisions.LeftOut = append(s.decisions.LeftOut, name.String())
	}
}

// ChangesDecisions reports whether this run decides otherwise about a control plane than the earlier run has.
func (s *State) ChangesDecisions() bool {
	now := s.decisions
	return !slices.Equal(now.Returning, s.note().Returning) || !slices.Equal(now.LeftOut, s.note().LeftOut)
}

// Annotate notes in a job that the user has confirmed the state, and which control planes return.
func (s *State) Annotate(job *backupsv1alpha1.RestoreJob, rehearsal bool) error {
	note := s.decisions
	// The job of an own etcd restores the state that the user has chosen for its control plane.
	choseForControlPlane := s.request.isOwnEtcd() && slices.ContainsFunc(s.Records, func(c *Record) bool {
		return c.Own != nil && c.Own.Fixed()
	})
	note.Newest = !s.SourceIsNewer() && !choseForControlPlane
	note.Rehearsal = rehearsal
	if s.OfEarlierRun() {
		earlier := NoteOf(job)
		note.Rehearsal = earlier.Rehearsal
		acceptsRehearsal := earlier.Rehearsal && !rehearsal
		note.Accepted = earlier.Accepted || acceptsRehearsal
	}
	// Without an end, the job's creation stands for the confirmation. That is wrong for a job that exists already.
	if s.End.logErr == nil || s.OfEarlierRun() {
		// The state and an earlier end can come from the primary store, which the mirror has yet to catch up with.
		note.SourceEnd = Later(Later(s.End.Time, s.RecoveredTime()), s.note().SourceEnd)
	}
	return note.setOn(job)
}

// AnnotateLiveRestore notes in a job which state the user has chosen for a deleted control plane.
func (s *State) AnnotateLiveRestore(job *backupsv1alpha1.RestoreJob, controlPlane types.UID) error {
	chosen := s.request.Choice
	child := ChildNote{UID: controlPlane, To: chosen.To, Backup: chosen.Backup, Time: chosen.Target.Time}
	return Note{Child: child}.setOn(job)
}

func (n Note) setOn(job *backupsv1alpha1.RestoreJob) error {
	encoded, err := json.Marshal(n)
	if err != nil {
		return err
	}
	metav1.SetMetaDataAnnotation(&job.ObjectMeta, AnnotationRecovery, string(encoded))
	return nil
}

// snapshotOfJob returns the snapshot that a job restores, or nil.
func snapshotOfJob(snapshots []*importer.Item, jobName string) *importer.Item {
	for _, snapshot := range snapshots {
		if snapshot.Outcome != importer.Refused && strings.HasPrefix(jobName, snapshotJobPrefix(snapshot)) {
			return snapshot
		}
	}
	return nil
}

// earlierRestore is what an earlier run's job restores.
type earlierRestore struct {
	// snapshot is nil if the source no longer has it.
	snapshot *importer.Item
	// time is that of the restored state. It is read only if the source has gained data since.
	time time.Time
}

// readEarlierRun reads what the request's job restores, and where the source ends now.
func (r Reader) readEarlierRun(ctx context.Context, s *State) error {
	job := s.request.EarlierJob
	if job == nil {
		return nil
	}
	s.earlier.snapshot = snapshotOfJob(s.snapshots, job.Name)
	s.End = r.findEnd(ctx, s.foreignSnapshots())
	if !s.sourceHasGained() {
		return nil
	}

	s.earlier.time = s.confirmedEnd()
	restored := &State{request: s.request, logs: s.logs, Snapshot: s.earlier.snapshot}
	if restored.Snapshot != nil && r.resumePosition(ctx, restored) == nil {
		s.earlier.time = restored.RecoveredTime()
	}
	return ctx.Err()
}

// compareEarlierRun compares what an earlier run has restored with the source. If another cluster has added data since,
// that restore no longer counts, unless the flags ask for its very state.
func (s *State) compareEarlierRun() error {
	job := s.request.EarlierJob
	restored := s.earlier.snapshot
	if s.request.Current && restored == nil {
		return fmt.Errorf("no earlier run has restored it from a snapshot that the source still has: leave out %s",
			s.spell(s.request.Choice))
	}
	if job == nil {
		return nil
	}

	if err := s.End.logErr; err != nil {
		if fault.ClassOf(err) != fault.Terminal {
			return fmt.Errorf("compare it with the source's change log: %w", err)
		}
		if s.keepsRehearsalUnasked() {
			return &refusal{
				cause:  fmt.Errorf("only a rehearsal has restored it, and its change log may have later data: %w", err),
				remedy: "To give those up, use " + s.offer(KeepCurrent, Choice{Current: true}),
			}
		}
		s.Warnf("only the source's snapshots were checked for newer data, and not its change log: %v", err)
	}
	if !s.sourceHasGained() {
		return nil
	}

	s.Outdated = s.earlier.time
	// A time such as "10m ago" meant something else in the rehearsal.
	sameChoice := s.request.fixed() && !s.endsRehearsal()
	if s.request.Current || sameChoice {
		return nil
	}
	if restored != nil && s.request.HasData {
		s.offer(KeepCurrent, Choice{Current: true})
	}
	s.request.EarlierJob = nil
	s.snapshots = s.foreignSnapshots()
	return nil
}

// keepsRehearsalUnasked reports whether a real recovery would keep a rehearsal's data, although no flag names them.
func (s *State) keepsRehearsalUnasked() bool {
	resumesRehearsal := s.endsRehearsal() && s.resumedSnapshot() != nil
	return resumesRehearsal && !s.sourceHasGained() && !s.acceptsUnreadLog()
}

// foreignSnapshots returns the snapshots that this cluster did not take of recovered data.
func (s *State) foreignSnapshots() []*importer.Item {
	restored := s.earlier.snapshot
	return filterSnapshots(s.snapshots, func(snapshot *importer.Item) bool {
		uid := snapshot.State().ClusterUID
		ofLostCluster := restored != nil && uid == restored.State().ClusterUID
		return uid == "" || ofLostCluster || !slices.Contains(s.request.OwnClusters, uid)
	})
}

// sourceHasGained reports whether the source has data that it lacked when the user confirmed the earlier restore.
func (s *State) sourceHasGained() bool {
	restored := s.earlier.snapshot
	if !s.End.Time.After(s.confirmedEnd()) {
		return false
	}
	if restored == nil {
		return true
	}
	// An idle etcd gets new snapshots of the same data. An empty one is restored again for its new Tenants and Plans.
	sameData := s.End.holds(restored.Lineage, cmp.Or(recoveryRevisionOf(s.request.EarlierJob), restored.Revision()))
	return !sameData || s.End.revision == initialRevision
}

// confirmedEnd returns where the source ended when the user confirmed the earlier restore.
func (s *State) confirmedEnd() time.Time {
	return cmp.Or(NoteOf(s.request.EarlierJob).SourceEnd, s.request.EarlierJob.CreationTimestamp.Time)
}

// Origin identifies the state across runs. A time counts as it was typed, because one such as "10m ago" moves.
func (s *State) Origin() string {
	if !s.request.Target.Time.IsZero() {
		return s.request.Backup + "@" + s.request.To
	}
	return fmt.Sprint(s.Snapshot.Key, s.Revision())
}

// Fixed reports whether the user has named the state's time or Backup.
func (s *State) Fixed() bool {
	return s.request.fixed()
}
