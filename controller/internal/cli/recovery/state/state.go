// Package state reads what is known of an etcd and of each of its control planes, and decides which of them return. It
// changes nothing. A state is a snapshot, a position in its change log, and the recovery documents of that time.
//
// Only a Reader has clients. It looks up the state that the flags name, and collects a Record for each control plane.
// The verdicts follow from those records and the flags, in decide.go.
package state

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"filippo.io/age"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy/changelog"
	"github.com/cozy-etcd/cozy-etcd/backupstrategy/sealing"
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/changelogstate"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/importer"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/tenancy"
)

// Reader reads the source, and what the cluster still has of an etcd.
type Reader struct {
	Client client.Reader
	Source *importer.Inventory
	// Identities decrypt the recovery documents, and LogKeys verify the change logs.
	Identities          []age.Identity
	LogKeys             changelog.Keys
	ControllerNamespace string
	// PrimaryLog opens the change log that follows a snapshot in the primary store. It is nil if that store cannot
	// continue the source.
	PrimaryLog func(context.Context, *importer.Item) (changelog.Log, error)
	// Patience is how long to wait for a mirror that is behind. Progressf reports that wait.
	Patience  time.Duration
	Progressf func(format string, args ...any)
	// Full means that the namespaces are read too. Those of an own etcd always are.
	Full bool
	// Seen gets each snapshot that is listed.
	Seen *Sightings
}

// Request is what the flags and the cluster say about one etcd.
type Request struct {
	Etcd client.ObjectKey
	Choice
	// Choices has the values of --state, by their subject.
	Choices map[string]Choice
	// Lineages is the value of --lineage.
	Lineages  []string
	Wishes    Wishes
	Rehearsal bool
	// Scoped means that a suggested flag must name the etcd, because the command covers others too.
	Scoped bool
	// EarlierJob is the RestoreJob of an earlier run, if that is running or has created the current cluster.
	EarlierJob *backupsv1alpha1.RestoreJob
	// LiveJobs are the earlier runs' RestoreJobs of single control planes, without the failed ones.
	LiveJobs []*backupsv1alpha1.RestoreJob
	// FailedJobs has the names of the earlier runs' failed RestoreJobs, by the name of their Backup.
	FailedJobs map[string]string
	// Running means that the EtcdCluster exists.
	Running bool
	// KeepsRunning means that only deleted control planes return. ForChild means that all of a child's are wanted.
	KeepsRunning bool
	ForChild     bool
	// HasData means that the running etcd has data, or may have.
	HasData bool
	// OwnClusters are the UIDs of the EtcdClusters that the etcd has had in this Kubernetes cluster.
	OwnClusters []string
}

// State is what an etcd, or one deleted control plane, is recovered to.
type State struct {
	request Request
	rules   rules
	// snapshots are the etcd's snapshots, oldest first.
	snapshots []*importer.Item
	// logs is this cluster's record of the etcd's change logs. It is empty in a new cluster.
	logs changelogstate.State
	// earlier is what has been read of the request's EarlierJob.
	earlier earlierRestore
	// writtenInLog has the empty snapshots to which a change log adds data, or may do so.
	writtenInLog []*importer.Item
	// lastSegment is the last revision in the change logs of all lineages. It is read only for an empty state.
	lastSegment int64
	// primaryErr is why the primary store's change log could not continue the mirror's.
	primaryErr error
	// controlPlane is set if this is the state of one deleted control plane.
	controlPlane *client.ObjectKey
	// lineageChosen means that --lineage has selected the state's lineage.
	lineageChosen bool
	// continued has the lineages whose data a later lineage has received.
	continued []string
	// deletion follows the last state of a control plane in the change log. It is nil for any other state.
	deletion *changelogstate.Deletion

	// Snapshot is the snapshot to restore.
	Snapshot *importer.Item
	// Position is where in the change log the state is. It is nil if no change log is used.
	Position *Position
	// WhyNoLog is set if a change log was looked for, but is not used.
	WhyNoLog string

	// Document is the recovery document, and ClusterSpec the EtcdCluster's spec as JSON.
	Document    sealing.Secrets
	ClusterSpec string
	// DocumentSource is the snapshot with that document.
	DocumentSource *importer.Item

	// StoredNamespaces describes the namespaces, for --full and for an own etcd. It is empty if the copies do not record them.
	StoredNamespaces []tenancy.Namespace

	// Records has the etcd's control planes, including the deleted ones.
	Records []*Record
	// decisions has the verdicts that a later run must keep.
	decisions Note

	// End is the source's newest state of the etcd, apart from what this cluster has written since a recovery.
	End End
	// RecordEnd is the last moment that the source has of the etcd, including flawed snapshots.
	RecordEnd time.Time
	// Outdated is set if the source has gained data since an earlier run. It is the time that the run has restored.
	Outdated time.Time

	Warnings []string
	// Question is set if the state may lack newer data, so that the user has to accept it.
	Question error
	// Options are the decisions that lift a refusal, or answer that question.
	Options []Option
}

// Read returns the state of a whole etcd. snapshots has at least its newest snapshot of each lineage. An error
// refuses the etcd, and the state then has what was found until then.
//
// Change logs are large, so Read follows only those that lead to the state, or to a control plane that may return.
func (r Reader) Read(ctx context.Context, request Request, snapshots []*importer.Item) (State, error) {
	s := State{request: request, snapshots: snapshots}
	err := s.run(ctx,
		r.addOlderSnapshots,
		r.addOwnBackups,
		r.readHeads,
		r.readEarlierRun,
		check((*State).compareEarlierRun),
		r.readEmptyLineages,
		r.readSuccessions,
		check((*State).chooseSnapshot),
		asQuestion(r.followLog),
		r.noteEnd,
		r.readLastSegment,
		check((*State).checkNotEmpty),
		asQuestion(check(func(s *State) error { return s.checkNoNewerRefused(s.snapshots) })),
		collectRecords,
		r.readOwnStates,
		r.readDocuments,
		r.readNamespaces,
	)
	s.RecordEnd = Later(NewestTime(s.snapshots), s.End.Time)
	s.dropSnapshots()
	return s, err
}

// HasQuestion reports whether the user has yet to accept the state.
func (s *State) HasQuestion() bool {
	return s.Question != nil
}

type step func(context.Context, *State) error

// check makes a step of a function that reads nothing, and can refuse the etcd.
func check(run func(*State) error) step {
	return func(_ context.Context, s *State) error { return run(s) }
}

func collectRecords(_ context.Context, s *State) error {
	s.collectRecords()
	return nil
}

// asQuestion lets the reading continue after a step has refused the state, so that one run finds all questions.
func asQuestion(run step) step {
	return func(ctx context.Context, s *State) error {
		if s.HasQuestion() {
			return nil
		}
		err := run(ctx, s)
		if _, isRefusal := errors.AsType[*refusal](err); !isRefusal {
			return err
		}
		s.Question = err
		return nil
	}
}

// ReadDeleted returns the states of some deleted control planes, whose etcd still runs. snapshots are all of that
// etcd's, oldest first. The result is the newest of those states, and has no snapshot if none was found.
func (r Reader) ReadDeleted(
	ctx context.Context, request Request, snapshots []*importer.Item, records []*Record,
) (State, error) {
	s := State{request: request, snapshots: snapshots, Records: records}
	// No decision of an earlier run applies, and the choice of a state accepts no other deletion.
	s.rules = rules{wishes: request.Wishes}
	err := s.run(ctx, r.addOwnBackups, r.readHeads, r.readOwnStates, r.addUncopied, r.addUnlisted, r.readNamespaces)
	s.dropSnapshots()
	return s, err
}

func (s *State) run(ctx context.Context, steps ...step) error {
	for _, run := range steps {
		if err := run(ctx, s); err != nil {
			return err
		}
	}
	return nil
}

// dropSnapshots frees the list, because the lists of all etcds together could fill the memory.
func (s *State) dropSnapshots() {
	s.snapshots = nil
	for _, record := range s.Records {
		if record.Own != nil {
			record.Own.snapshots = nil
		}
	}
}

// OfEarlierRun reports whether the state is the one that the request's EarlierJob restores.
func (s *State) OfEarlierRun() bool {
	return s.request.EarlierJob != nil
}

// Revision returns a revision that the state has reached, or 0 if none is recorded.
func (s *State) Revision() int64 {
	if s.Position == nil {
		return s.Snapshot.Revision()
	}
	return s.Position.Revision
}

// Warnf adds a warning to the plan, unless it is there already.
func (s *State) Warnf(format string, args ...any) {
	if warning := fmt.Sprintf(format, args...); !slices.Contains(s.Warnings, warning) {
		s.Warnings = append(s.Warnings, warning)
	}
}
