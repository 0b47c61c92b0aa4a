package objects

import (
	"slices"
	"strings"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy"
	"github.com/cozy-etcd/cozy-etcd/backupstrategy/goodstate"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/life"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/command"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/text"
)

// Kamaji lets any control plane choose any schema, and one may come and go without appearing in a Backup. The change
// log does not say who has written a key, so this file requires evidence that the prefix was still or already the owner's.

// checkReuse refuses a time of the change log at which the owner's prefix may have had another control plane's keys.
func (e *exportRun) checkReuse() error {
	if isBackup := e.trace == nil; isBackup {
		return nil
	}
	isOwners := e.owner.HasDerivedSchema() || e.keptKeysOfBase() || e.hasStayedSince()
	if isOwners && !slices.ContainsFunc(e.nextUsers, e.mayHaveSharedPrefix) {
		return nil
	}
	return command.Errorf(command.ExitFailed,
		"at %s, the keys below %s may have been those of another control plane with the same schema as %s. %s",
		text.ExactTime(e.at), e.owner.Prefix(), e.owner.QualifiedName(), e.backupAdvice())
}

// keptKeysOfBase reports whether the base has the owner's keys, and the log shows no change of their owner.
func (e *exportRun) keptKeysOfBase() bool {
	isTraced := !strings.Contains(string(e.owner.DataStoreSchema), "/")
	isInBase := !e.arrived && !e.owner.Deleting
	return isTraced && isInBase && !e.trace.mayHaveNewOwner
}

// hasStayedSince reports whether the owner has used this etcd from the exported time until now.
func (e *exportRun) hasStayedSince() bool {
	now := e.ownerNow()
	isHere := now != nil && now.DeletionTimestamp.IsZero() && slices.Contains(e.dataStores, now.Status.Storage.DataStoreName)
	setUpAt := e.storageSetUpAt()
	return isHere && !setUpAt.IsZero() && !setUpAt.After(e.at)
}

// mayHaveSharedPrefix reports whether another control plane has the owner's schema, and may have existed at the exported time.
func (e *exportRun) mayHaveSharedPrefix(other backupstrategy.ManifestControlPlane) bool {
	return other.DataStoreSchema == e.owner.DataStoreSchema && other.QualifiedName() != e.owner.QualifiedName() && !e.wasCreatedLater(other)
}

// backupAdvice names the last Backup with the owner up to the exported time, or else the first one after it.
func (e *exportRun) backupAdvice() string {
	hasOwner := func(p backupstrategy.ManifestControlPlane) bool {
		return life.OfEntry(p).Is(life.OfEntry(e.owner)) && goodstate.Intact(p)
	}
	name := ""
	for _, b := range e.log.Backups {
		listed := backupstrategy.ControlPlanesIn(b)
		isBetter := name == "" || !b.Spec.TakenAt.After(e.at)
		if isBetter && slices.ContainsFunc(listed, hasOwner) {
			name = b.Name
		}
	}
	if name == "" {
		return "No Backup of this etcd has it. If it still exists, back up the etcd that it uses now, and export that Backup"
	}
	e.repeatedArgs = nil
	return "A Backup records whose keys it has, so export this one instead:\n  " + e.commandWithBase(name)
}
