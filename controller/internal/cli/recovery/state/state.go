// Package state chooses the state that an etcd is recovered to: a snapshot, a position in its change log, and the
// recovery documents of that time. It only reads. Package recovery defines the terms.
package state

import (
	"context"
	"fmt"
	"slices"
	"time"

	"filippo.io/age"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy"
	"github.com/cozy-etcd/cozy-etcd/backupstrategy/changelog"
	"github.com/cozy-etcd/cozy-etcd/backupstrategy/sealing"
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/importer"
)

// Reader reads the source.
type Reader struct {
	Client client.Reader
	Source *importer.Inventory
	// Identities decrypt the recovery documents, and LogKeys verify the change logs.
	Identities          []age.Identity
	LogKeys             changelog.Keys
	ControllerNamespace string
	// Lineages and Exclude are the values of --lineage and --exclude.
	Lineages  []string
	Exclude   []string
	Rehearsal bool
}

// Request is what the flags and the cluster say about one etcd.
type Request struct {
	Etcd client.ObjectKey
	Choice
	// Scoped means that a suggested flag must name the etcd, because the command covers others too.
	Scoped bool
	// Job is the RestoreJob of an earlier run, if that is running or has created the current cluster.
	Job *backupsv1alpha1.RestoreJob
	// HasData means that the running etcd has data, or may have.
	HasData bool
	// OwnClusters are the UIDs of the EtcdClusters that the etcd has had in this Kubernetes cluster.
	OwnClusters []string
}

// ControlPlane is a control plane whose data is in the state.
type ControlPlane struct {
	Listed backupstrategy.ManifestControlPlane
	// Document has the keys and the spec that it had at the time of the state, as far as they are stored.
	Document sealing.Secrets
}

// State is what an etcd is recovered to.
type State struct {
	request Request
	// chosen is the choice for a deleted control plane, as the user made it.
	chosen Choice
	// snapshots are the etcd's snapshots in the source, oldest first.
	snapshots []*importer.Item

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

	// Stored are the control planes, and ListedAt is the time of the snapshot that lists them.
	Stored   []ControlPlane
	ListedAt time.Time
	// Unnamed are the schemas of the control planes that only the change log has.
	Unnamed []string

	// End is the source's newest state of the etcd, apart from what this cluster has written since a recovery.
	End End
	// RecordEnd is the last moment that the source has of the etcd, including flawed snapshots.
	RecordEnd time.Time
	// Outdated is set if the source has gained data since an earlier run. It is the time that the run has restored.
	Outdated time.Time

	Warnings []string
	// Options are the decisions that lift a refusal.
	Options []Option
}

// Choose returns the state for a request. snapshots has at least the etcd's newest snapshot of each lineage. An error
// refuses the etcd, and the state then has what was found until then.
func (r Reader) Choose(ctx context.Context, request Request, snapshots []*importer.Item) (State, error) {
	s := State{request: request, snapshots: snapshots}
	steps := []func(context.Context, *State) error{
		r.addOlderSnapshots,
		r.compareEarlierRun,
		r.chooseSnapshot,
		r.choosePosition,
		r.noteEnd,
		r.checkNotEmpty,
		r.checkRecoveredState,
		r.readDocuments,
	}
	var err error
	for _, run := range steps {
		if err = run(ctx, &s); err != nil {
			break
		}
	}

	s.RecordEnd = Later(NewestTime(s.snapshots), s.End.Time)
	// Drop the list, because the lists of all etcds together could fill the memory.
	s.snapshots = nil
	return s, err
}

// OfEarlierRun reports whether the state is the one that the request's Job restores.
func (s *State) OfEarlierRun() bool {
	return s.request.Job != nil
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
