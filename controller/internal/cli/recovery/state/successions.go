package state

import (
	"context"
	"slices"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/importer"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/platform/cozystack"
)

// isOwnEtcd reports whether the etcd has the name of a Kubernetes application's own etcd.
func (r Request) isOwnEtcd() bool {
	return cozystack.ApplicationOfEtcdName(r.Etcd.Name) != ""
}

// readSuccessions finds the lineages of an own etcd whose data a later lineage has received. An application that
// returns gets a new etcd, and so a new lineage. The user need not choose between those for the newest state.
func (r Reader) readSuccessions(ctx context.Context, s *State) error {
	lineages := newestOfEachLineage(s.snapshots)
	if !s.request.isOwnEtcd() || len(lineages) < 2 || s.request.fixed() {
		return nil
	}
	for _, newest := range lineages {
		predecessor := r.predecessorIn(ctx, s, newest.Lineage)
		for _, snapshot := range s.snapshots {
			if predecessor != "" && snapshot.ControlPlanes.Holds(predecessor) && snapshot.Lineage != newest.Lineage {
				s.continued = append(s.continued, snapshot.Lineage)
			}
		}
	}
	return ctx.Err()
}

// predecessorIn returns the UID of the control plane whose data a lineage has received, or "". If the documents cannot be
// read, the user is asked about the lineages.
func (r Reader) predecessorIn(ctx context.Context, s *State, lineage string) string {
	copies := filterSnapshots(s.snapshots, func(snapshot *importer.Item) bool {
		hasDocument := snapshot.Sealed && !snapshot.InCluster
		return snapshot.Lineage == lineage && snapshot.Usable() && hasDocument
	})
	// The last copies may be from after the control plane's deletion.
	for _, snapshot := range slices.Backward(copies[max(len(copies)-nearbySnapshots, 0):]) {
		document, err := r.Source.Document(ctx, snapshot, r.Identities)
		if err == nil && len(document.ControlPlanes) == 1 {
			return document.ControlPlanes[0].Annotations[backupsv1alpha1.AnnotationRestoredFrom]
		}
	}
	return ""
}

// withoutContinued drops the snapshots of those lineages, unless the user has chosen a lineage, or no others are left.
func (s *State) withoutContinued(snapshots []*importer.Item) []*importer.Item {
	others := filterSnapshots(snapshots, func(snapshot *importer.Item) bool {
		return !slices.Contains(s.continued, snapshot.Lineage)
	})
	if s.lineageChosen || len(others) == 0 {
		return snapshots
	}
	return others
}
