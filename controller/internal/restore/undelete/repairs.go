package undelete

import (
	"github.com/cozy-etcd/cozy-etcd/backupstrategy/changelog"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/kube"
)

// repairs records the writes that may have undone a part of a deletion.
//
// A History covers only the part of the change log around a deletion, and a repair can come much later. But a search
// reads the newer parts first, so all of its Histories share one value of this type.
type repairs struct {
	// created and removed have the last revision at which each name was created, and removed.
	created lastRevisions
	removed lastRevisions
	// superseded has, for the record of a Helm release, the last revision at which that record or the next one was
	// written without Helm's mark of an uninstall. Both helm rollback and helm install --replace do that.
	superseded lastRevisions
}

func newRepairs() repairs {
	return repairs{created: lastRevisions{}, removed: lastRevisions{}, superseded: lastRevisions{}}
}

// observe adds the change of one object. It leaves out generated objects, because they would soon fill the list.
func (rs repairs) observe(r kube.Ref, event changelog.Event, revision int64) {
	if kube.IsGenerated(r.Resource) {
		return
	}
	if event.Deleted {
		rs.removed.add(r, revision)
		return
	}
	if isCreation(event) {
		rs.created.add(r, revision)
	}

	if kube.IsHelmRelease(r) && !kube.MarkedByHelm(event.Value) {
		rs.superseded.add(r, revision)
		if previous, found := kube.PreviousHelmRecord(r); found {
			rs.superseded.add(previous, revision)
		}
	}
}

// isRecreated reports whether a later object has taken the name of a deleted object.
func (rs repairs) isRecreated(l *lifetime) bool {
	created := rs.created[l.Ref]
	existsAgain := created > l.deletionBegan.revision && created > rs.removed[l.Ref]
	return l.recreated || existsAgain
}

// isSuperseded reports whether a Helm release was installed again or rolled back after Helm had marked this record.
func (rs repairs) isSuperseded(l *lifetime) bool {
	return l.uninstalled && rs.superseded[l.Ref] > l.deletionBegan.revision
}

// lastRevisions has a revision for each of at most maxLifetimes objects.
type lastRevisions map[kube.Ref]int64

func (last lastRevisions) add(r kube.Ref, revision int64) {
	known, isKnown := last[r]
	if isKnown || len(last) < maxLifetimes {
		last[r] = max(known, revision)
	}
}
