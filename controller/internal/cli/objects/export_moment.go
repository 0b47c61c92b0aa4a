package objects

import (
	"bytes"
	"context"
	"slices"
	"time"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy"
	"github.com/cozy-etcd/cozy-etcd/backupstrategy/artifact/keyspace"
	"github.com/cozy-etcd/cozy-etcd/backupstrategy/changelog"
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/changelogstate"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/command"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/domain/lock"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/platform/kamaji"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/text"
)

// This file finds the control plane that export writes at a time of the change log. Since the last Backup, a control
// plane may have been created or deleted, or have moved in or out.

const (
	// freezeKey is the webhook with which Kamaji blocks a control plane's writes during a migration. Kamaji deletes it
	// on the new etcd, so the keys on the old one have it forever.
	freezeKey = "/validatingwebhookconfigurations/kamaji-freeze"
	// copyPause is more than the time between two keys of a migration that is in progress.
	copyPause = time.Second
)

// prefixTrace is what the change log shows of the keys below one prefix, since the base or their last deletion.
type prefixTrace struct {
	deletion *changelogstate.Deletion
	// first is the time of the first write, and last that of the last write before a freeze.
	first, last time.Time
	frozen      bool
	// Kamaji's migration copies the keys in ascending order. Any other client soon sets unordered.
	lastKey   []byte
	unordered bool
	// mayHaveNewOwner means that the namespace kube-system was created or deleted, or that a freeze has ended.
	mayHaveNewOwner bool
}

// prefixTraces has the traces by schema.
type prefixTraces map[backupstrategy.Schema]*prefixTrace

func (traces prefixTraces) of(schema backupstrategy.Schema) *prefixTrace {
	if traces[schema] == nil {
		traces[schema] = &prefixTrace{}
	}
	return traces[schema]
}

// observe records a revision, for the schemas that already have a trace.
func (traces prefixTraces) observe(revision changelog.Revision) {
	for _, event := range revision.Events {
		schema, rest := changelogstate.SplitKey(event.Key)
		t := traces[backupstrategy.Schema(schema)]
		if t == nil {
			continue
		}
		if t.first.IsZero() {
			t.first = revision.Received
		}
		if string(rest) == freezeKey {
			t.frozen = !event.Deleted
		}
		createsSystemNamespace := string(rest) == changelogstate.SystemNamespaceKey && event.Version == 1
		endsFreeze := string(rest) == freezeKey && event.Deleted
		t.mayHaveNewOwner = t.mayHaveNewOwner || createsSystemNamespace || endsFreeze
		if !t.frozen {
			t.last = revision.Received
		}
		t.unordered = t.unordered || event.Deleted || bytes.Compare(rest, t.lastKey) <= 0
		t.lastKey = append(t.lastKey[:0], rest...)
	}
	for _, deletion := range changelogstate.DeletionsIn(revision) {
		*traces.of(deletion.Schema) = prefixTrace{deletion: &deletion, mayHaveNewOwner: true}
	}
}

// dropRestoresWipes forgets each last deletion that was a restore's, after which the keys have the same owner.
func (traces prefixTraces) dropRestoresWipes(wipes *changelogstate.Wipes) {
	for schema, t := range traces {
		rewrite := wipes.Rewrite(schema)
		if rewrite == nil || !rewrite.Certain {
			continue
		}
		t.deletion = nil
		t.unordered = true
		if deletions := wipes.Deletions(schema); len(deletions) > 0 && !rewrite.Includes(deletions[0]) {
			t.deletion = &deletions[0]
		}
	}
}

// openMoment builds the state at a time, and finds the owner.
func (e *exportRun) openMoment(ctx context.Context, in input) error {
	base, err := e.baseFor(in)
	if err != nil {
		return err
	}
	if err := e.readKamaji(ctx, e.log.Client, base); err != nil {
		return err
	}
	locks := lock.Store{Leases: e.log.Client}
	restores, err := locks.Get(ctx, e.log.Namespace, e.log.Etcd)
	if err != nil {
		return err
	}
	reader, err := e.log.From(ctx, base)
	if err != nil {
		return err
	}

	traces := e.emptyTraces()
	wipes := &changelogstate.Wipes{}
	observe := func(revision changelog.Revision) {
		traces.observe(revision)
		wipes.Observe(revision)
	}
	var point changelog.Point
	if e.snapshot, point, err = reader.Observing(ctx, in.target, observe); err != nil {
		return err
	}
	traces.dropRestoresWipes(wipes)
	e.opened = append(e.opened, e.snapshot.File)
	e.printReachedPoint(in.target, base, point)
	e.at = point.Time
	e.backup = base.Name

	last, users := e.usersAt(base, traces)
	if err := e.selectOwner(users); err != nil {
		return err
	}
	e.trace = traces.of(e.owner.DataStoreSchema)

	inBase, hasNamesake := backupstrategy.ControlPlanesIn(base).Named(e.owner.QualifiedName())
	isInBase := hasNamesake && inBase.UID == e.owner.UID
	isHalfInBase := isInBase && inBase.HalfRestored
	if rewrite := wipes.Rewrite(e.owner.DataStoreSchema); rewrite != nil && rewrite.Certain {
		period := rewrite.Period(e.owner.QualifiedName(), rewrite.FinishedBy(e.at))
		restores = restores.WithWrites([]lock.LiveWrite{period}, base.Spec.TakenAt.Time, e.at)
	}
	isBeingRestored := restores.HalfWritten(e.owner.QualifiedName(), base.Spec.TakenAt.Time, e.at, point.Revision)
	if isHalfInBase || isBeingRestored {
		return e.refuseHalfRestored()
	}
	e.arrived = !isInBase
	e.left = e.hadLeft(last, in.target)
	return nil
}

// emptyTraces has a trace for each known schema. Other clients of etcd may use any number of prefixes.
func (e *exportRun) emptyTraces() prefixTraces {
	traces := prefixTraces{}
	for _, b := range e.log.Backups {
		for _, p := range backupstrategy.ControlPlanesIn(b) {
			traces.of(p.DataStoreSchema)
		}
	}
	for i := range e.current {
		traces.of(kamaji.SchemaOf(&e.current[i]))
	}
	return traces
}

// usersAt returns the time of the last Backup up to the exported time, and the control planes that had keys then. They
// are those of that Backup, unless the log shows their deletion. A prefix that was newly written belongs to the first
// to claim it: a later Backup, a control plane of this etcd, or one that has moved away. It also sets nextUsers.
func (e *exportRun) usersAt(
	base *backupsv1alpha1.Backup, traces prefixTraces,
) (last time.Time, users backupstrategy.ControlPlanes) {
	var later []backupstrategy.ControlPlanes
	baseLineage, _ := e.log.Lineage(base)
	for _, b := range e.log.Backups {
		listed := backupstrategy.ControlPlanesIn(b)
		if lineage, _ := e.log.Lineage(b); !listed.Recorded() || lineage != baseLineage {
			continue
		}
		if b.Spec.TakenAt.After(e.at) {
			later = append(later, listed)
		} else {
			last, users = b.Spec.TakenAt.Time, listed
		}
	}
	users = slices.DeleteFunc(users, func(p backupstrategy.ManifestControlPlane) bool {
		const unknownRevision = 0
		deletion := traces.of(p.DataStoreSchema).deletion
		return deletion != nil && deletion.Follows(last, unknownRevision)
	})

	here, elsewhere := e.describeCurrent()
	later = append(later, here, elsewhere)
	e.nextUsers = slices.Clone(later[0])
	for _, claims := range later {
		users = append(users, slices.DeleteFunc(claims, func(p backupstrategy.ManifestControlPlane) bool {
			newlyWritten := traces.of(p.DataStoreSchema).last.After(last)
			return users.HasSchema(p.DataStoreSchema) || e.wasCreatedLater(p) || !newlyWritten
		})...)
	}
	return last, users
}

// wasCreatedLater reports whether a control plane is known to have been created after the exported time.
func (e *exportRun) wasCreatedLater(p backupstrategy.ManifestControlPlane) bool {
	now := e.findCurrent(p)
	return now != nil && now.CreationTimestamp.After(e.at)
}

// mayBeCopying reports whether the log shows only a migration's copy of the keys, and that copy may be unfinished.
func (e *exportRun) mayBeCopying() bool {
	if e.trace.unordered {
		return false
	}
	now := e.ownerNow()
	isNotHere := now != nil && !slices.Contains(e.dataStores, now.Status.Storage.DataStoreName)
	isTooEarly := e.storageSetUpAt().After(e.at) || e.at.Sub(e.trace.last) < copyPause
	return e.owner.HalfRestored || isNotHere || isTooEarly
}

// storageSetUpAt returns when Kamaji last set up the owner's storage, which it does at the end of each migration. The
// result is zero if that is unknown.
func (e *exportRun) storageSetUpAt() time.Time {
	if now := e.ownerNow(); now != nil && now.Status.Storage.Setup.LastUpdate != nil {
		return now.Status.Storage.Setup.LastUpdate.Time
	}
	return time.Time{}
}

// runsElsewhere reports whether the owner now has its keys on another etcd.
func (e *exportRun) runsElsewhere() bool {
	now := e.ownerNow()
	if now == nil {
		return false
	}
	dataStore := now.Status.Storage.DataStoreName
	return dataStore != e.owner.DataStore && !slices.Contains(e.dataStores, dataStore)
}

// hadLeft reports whether the owner's status shows that it had moved away by the exported time. last is the time of the
// last Backup before that.
func (e *exportRun) hadLeft(last time.Time, target changelog.Target) bool {
	setUpAt := e.storageSetUpAt()
	// A setup from before the owner is known to have been here is not that of the move.
	isOfMove := setUpAt.After(last) && setUpAt.After(e.trace.first)
	wasDone := e.at.Sub(setUpAt) >= time.Second // The status has whole seconds.
	hadMoved := isOfMove && wasDone
	isAfterMove := target.Latest || hadMoved
	return e.runsElsewhere() && isAfterMove
}

// checkMoves refuses a time of the change log during a move to this etcd, and during or after a move away from it.
// A Backup lists only a control plane that had yet to leave, so its keys are current even if they are frozen.
func (e *exportRun) checkMoves(keys *keyspace.Snapshot) error {
	if e.arrived && e.mayBeCopying() {
		return e.refuseHalfRestored()
	}
	frozen := false
	key := "/" + string(e.owner.DataStoreSchema) + freezeKey
	for _, err := range keys.Range([]byte(key), []byte(key+"\x00")) {
		if err != nil {
			return err
		}
		frozen = true
	}
	if !frozen && !e.left {
		return nil
	}
	if isBackup := e.trace == nil; isBackup {
		e.warn("Backup "+e.backup, "is from during a move, when the ValidatingWebhookConfiguration kamaji-freeze "+
			"blocked all writes. Delete that object if you serve the file without Kamaji")
		return nil
	}

	advice := "Choose a time before the move on the old etcd, or after it on the new one"
	if e.runsElsewhere() && frozen == e.trace.frozen {
		e.repeatedArgs = nil
		if !e.trace.last.IsZero() {
			e.repeatedArgs = []string{"--at=" + text.ExactTime(e.trace.last)}
		}
		advice += ". For its last state on this etcd, run:\n  " + e.commandWithBase(e.backup)
	}
	return command.Errorf(command.ExitFailed,
		"at %s, Kamaji was moving %s between etcds, or had moved it away and left stale keys here. %s",
		text.ExactTime(e.at), e.owner.QualifiedName(), advice)
}
