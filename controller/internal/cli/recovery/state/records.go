package state

import (
	"maps"
	"slices"
	"time"

	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy"
	"github.com/cozy-etcd/cozy-etcd/backupstrategy/goodstate"
	"github.com/cozy-etcd/cozy-etcd/backupstrategy/sealing"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/importer"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/text"
)

// dyingTime is how long an API server may continue to write after its control plane is gone.
const dyingTime = 5 * time.Minute

// Record is what is known of one control plane of an etcd.
type Record struct {
	// Listed is its entry in the snapshot of ListedAt.
	Listed   backupstrategy.ManifestControlPlane
	ListedAt time.Time
	// Unnamed means that only the change log has it. Listed then has the etcd's namespace, and its schema as the name.
	Unnamed bool
	// MayLackData means that it is listed only before the restored snapshot, which has no list.
	MayLackData bool
	// Deleted is nil if its data are in the etcd's state.
	Deleted *Deleted
	// Obstacle is set if its right state is unknown or out of reach. It says what the user can do.
	Obstacle string

	// Own is the state of a deleted control plane, if that may return.
	Own *State
	// Options are the choices that remove the obstacle.
	Options []Option
	// Chosen means that --state or an earlier run has asked for it from this etcd. LiveJob names that run's RestoreJob.
	Chosen  bool
	LiveJob string

	// Document has the keys and the spec that it had at the time of its state, as far as they are stored.
	Document sealing.Secrets
	// describedBy is the snapshot with its keys or its application, if the nearest one lacks them.
	describedBy *importer.Item
	// LoggedVersion is the version of Kubernetes that the change log or the snapshot last shows, or "".
	LoggedVersion string
}

// Deleted describes the deletion of a control plane. Kamaji has deleted its data with it.
type Deleted struct {
	// Restorable means that a snapshot has all its data.
	Restorable bool
	// Intended means that the deletion no longer counts as a possible accident.
	Intended bool
	// WithTenant means that it was deleted together with the child that the user asks for.
	WithTenant bool

	// logged is the deletion in the change log, or nil if only the snapshots show it.
	logged *loggedDeletion
}

// Name returns the control plane's namespace and name.
func (c *Record) Name() client.ObjectKey {
	return NameOf(c.Listed)
}

// DescribeDeletion says when a deleted control plane was lost.
func (c *Record) DescribeDeletion() string {
	if logged := c.Deleted.logged; logged != nil {
		if logged.byRestore {
			return "a restore deleted its keys at " + FormatSecond(logged.At) + ", and did not finish writing them again"
		}
		if afterOutage := logged.At.Sub(logged.Before) > time.Second; afterOutage {
			return "it was deleted between " + FormatSecond(logged.Before) + " and " + FormatSecond(logged.At)
		}
		return "it was deleted at " + FormatSecond(logged.At)
	}
	return "it was deleted or moved after the snapshot of " + FormatSecond(c.ListedAt)
}

// record returns the record of a control plane, or nil.
func (s *State) record(name client.ObjectKey) *Record {
	index := slices.IndexFunc(s.Records, func(c *Record) bool { return c.Name() == name })
	if index < 0 {
		return nil
	}
	return s.Records[index]
}

// collectRecords finds every control plane that the etcd has had up to the recovered state.
func (s *State) collectRecords() {
	until, after := s.splitSnapshots()
	last := s.lastSnapshotWithList(until)
	listIsOlder := last.TakenAt.Before(s.Snapshot.TakenAt)
	if listIsOlder {
		s.Warnf("Backup %s does not record its control planes, so those of Backup %s return",
			s.Snapshot.Backup, last.Backup)
	}
	s.addListed(last)
	for _, c := range s.Records {
		c.MayLackData = listIsOlder
	}
	s.addCreated(last, after)
	good := goodstate.Choose(statesOf(until))
	s.addDeleted(until, good)
	s.addUnnamed(until, last)
	s.rules = s.rulesOfEtcd()

	if s.OfEarlierRun() {
		return
	}
	for _, fallback := range good.HalfRestored {
		complete := snapshotOfState(until, fallback.Last)
		flaw := "half restored"
		if fallback.NotWhole {
			flaw = "not whole"
		}
		s.Warnf("control plane %s is %s in this state. Its last complete state is Backup %s of %s: "+
			"import that afterwards, and restore only this control plane",
			fallback.ControlPlane, flaw, complete.Backup, text.ExactTime(complete.TakenAt))
	}
}

// lastSnapshotWithList returns the last snapshot up to the recovered state that has recorded its control planes.
// It returns the restored snapshot if no snapshot has such a record.
func (s *State) lastSnapshotWithList(until []*importer.Item) *importer.Item {
	if s.Position == nil && s.Snapshot.ControlPlanes != nil {
		return s.Snapshot
	}
	for _, snapshot := range until {
		if snapshot.ControlPlanes != nil {
			return snapshot
		}
	}
	return s.Snapshot
}

// addListed adds the control planes of the last snapshot, and notes which of them the log deletes afterwards.
func (s *State) addListed(last *importer.Item) {
	for _, cp := range last.ControlPlanes {
		if cp.Deleting {
			continue
		}
		record := &Record{Listed: cp, ListedAt: last.TakenAt}
		s.Records = append(s.Records, record)

		logged := s.deletionAfter(last, cp.DataStoreSchema)
		// The note counts too, because the log of an earlier run may have become unreadable.
		if logged != nil || slices.Contains(s.note().Returning, record.Name().String()) {
			record.Deleted = &Deleted{logged: logged}
		} else if cp.HalfRestored && last != s.Snapshot {
			s.Warnf("control plane %s was half restored when Backup %s was taken. "+
				"Start it only if a restore has completed since", NameOf(cp), last.Backup)
		} else if s.mayBeWithinRewrite(cp.DataStoreSchema) {
			s.Warnf("a restore of control plane %s may not have finished in this state, so objects may be missing. "+
				"For the state before that restore, use --to with an earlier time", NameOf(cp))
		}
	}
}

// mayBeWithinRewrite reports whether the change log ends among the last keys of a restore that has wiped a schema.
func (s *State) mayBeWithinRewrite(schema backupstrategy.Schema) bool {
	p := s.Position
	return p != nil && isRestoring(p.wipes, schema) && !p.wipes.Rewrite(schema).FinishedBy(p.Time)
}

// addCreated adds the control planes that the log creates after the last snapshot. The log shows only their schemas, so
// only the next snapshot can name them. after is sorted newest first.
func (s *State) addCreated(last *importer.Item, after []*importer.Item) {
	if len(after) == 0 {
		return
	}
	next := after[len(after)-1]
	for _, cp := range next.ControlPlanes {
		change := s.changeOf(cp.DataStoreSchema)
		mayBeDying := !Later(change.created, change.published).After(change.lastDeleted().Add(dyingTime))
		if cp.Deleting || mayBeDying || !change.created.After(last.TakenAt) {
			continue
		}
		s.Records = slices.DeleteFunc(s.Records, func(other *Record) bool { return other.Name() == NameOf(cp) })
		s.Records = append(s.Records, &Record{Listed: cp, ListedAt: last.TakenAt})
	}
}

// addDeleted adds the control planes that only earlier snapshots have. until is sorted newest first.
func (s *State) addDeleted(until []*importer.Item, good goodstate.Choice) {
	for _, snapshot := range until {
		for _, cp := range snapshot.ControlPlanes {
			name := NameOf(cp)
			if s.record(name) != nil || !goodstate.Intact(cp) || !snapshot.Usable() {
				continue
			}
			isLost := func(loss goodstate.Loss) bool { return loss.ControlPlane == name.String() }
			// A deletion that only a flawed snapshot shows is no loss yet, and is not settled either.
			intended := !slices.ContainsFunc(good.Lost, isLost) && !snapshot.TakenAt.After(good.Settled)
			s.Records = append(s.Records, &Record{
				Listed:   cp,
				ListedAt: snapshot.TakenAt,
				Deleted:  &Deleted{Intended: intended},
			})
		}
	}
}

// addUnnamed adds the control planes that the log creates, and that no snapshot names.
func (s *State) addUnnamed(until []*importer.Item, last *importer.Item) {
	if s.Position == nil {
		return
	}
	for _, schema := range slices.Sorted(maps.Keys(s.Position.changes)) {
		change := s.changeOf(schema)
		isInState := func(c *Record) bool { return c.Deleted == nil && c.Listed.DataStoreSchema == schema }
		if listsSchema(schema, last) || slices.ContainsFunc(s.Records, isInState) {
			continue
		}

		record := s.newUnnamed(schema, last)
		switch {
		case listsSchema(schema, until...):
			mayBeDying := !change.created.After(last.TakenAt.Add(dyingTime))
			if mayBeDying || change.lastDeleted().After(last.TakenAt) {
				continue
			}
		case len(change.deletions) > 0:
			record.Deleted = &Deleted{logged: &change.deletions[0]}
		case !change.created.After(last.TakenAt):
			continue
		}
		s.Records = append(s.Records, record)
	}
}

func (s *State) newUnnamed(schema backupstrategy.Schema, last *importer.Item) *Record {
	listed := backupstrategy.ManifestControlPlane{
		Namespace:       s.request.Etcd.Namespace,
		Name:            string(schema),
		DataStoreSchema: schema,
	}
	return &Record{Listed: listed, ListedAt: last.TakenAt, Unnamed: true}
}

// listsSchema reports whether any of some snapshots lists a control plane with a schema.
func listsSchema(schema backupstrategy.Schema, snapshots ...*importer.Item) bool {
	return slices.ContainsFunc(snapshots, func(snapshot *importer.Item) bool {
		return snapshot.ControlPlanes.HasSchema(schema)
	})
}
