package moves

import (
	"context"
	"slices"
	"time"

	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy/goodstate"
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/deletionmark"
)

// searchTimeout limits the search in the Backups of all namespaces, which only improves an error.
const searchTimeout = 15 * time.Second

// Move says where a control plane ran, and where it runs now.
type Move struct {
	// ControlPlane has the form NAMESPACE/NAME.
	ControlPlane string
	// From and To are etcds. To is empty if the control plane was deleted.
	From, To client.ObjectKey
	// backups are the usable Backups of From that have the control plane, newest first.
	backups []*backupsv1alpha1.Backup
}

// Deleted reports whether the control plane runs nowhere.
func (m *Move) Deleted() bool { return m.To.Name == "" }

// Departure returns where a control plane went after it ran on an etcd, or nil. The selector is NAME or NAMESPACE/NAME.
func Departure(ctx context.Context, reader client.Reader, etcd client.ObjectKey, selector string) *Move {
	m, err := Load(ctx, reader, etcd)
	if err != nil || len(m.stores) == 0 || len(m.residents(selector)) > 0 {
		return nil
	}
	seen, err := m.sightings(ctx, etcd.Namespace, func(s sighting) bool {
		return s.etcd() == etcd && selects(selector, s.Namespace, s.Name) && m.ranThere(s)
	})
	if err != nil || len(seen) == 0 {
		return nil
	}
	last := seen[0]
	if ambiguous := slices.ContainsFunc(seen, func(s sighting) bool { return s.Namespace != last.Namespace }); ambiguous {
		return nil
	}

	i := slices.IndexFunc(m.all, func(p controlPlane) bool { return p.Namespace == last.Namespace && p.Name == last.Name })
	if i < 0 {
		return newMove(seen, client.ObjectKey{})
	}
	current := m.etcdOf(&m.all[i])
	if last.UID != string(m.all[i].UID) || !m.isAnotherEtcd(ctx, current) {
		return nil
	}
	return newMove(seen, current)
}

// Arrival returns where a control plane of an etcd ran at a time, if that was another etcd, and otherwise nil. A zero
// time stands for its last stay elsewhere. The selector may be empty if the etcd has only one control plane.
func Arrival(ctx context.Context, reader client.Reader, etcd client.ObjectKey, selector string, at time.Time) *Move {
	ctx, cancel := context.WithTimeout(ctx, searchTimeout)
	defer cancel()

	m, err := Load(ctx, reader, etcd)
	residents := m.residents(selector)
	if selector == "" {
		residents = m.Users
	}
	if err != nil || len(residents) != 1 || m.etcdOf(&residents[0]) != etcd {
		return nil
	}
	const allNamespaces = ""
	seen, err := m.sightings(ctx, allNamespaces, func(s sighting) bool {
		if s.UID != string(residents[0].UID) || !m.ranThere(s) {
			return false
		}
		if at.IsZero() {
			return s.etcd() != etcd
		}
		return !s.backup.Spec.TakenAt.After(at)
	})
	if err != nil || len(seen) == 0 || seen[0].etcd() == etcd {
		return nil
	}
	return newMove(seen, etcd)
}

// newMove returns the move from the place of the first sighting.
func newMove(seen []sighting, to client.ObjectKey) *Move {
	last := seen[0]
	move := &Move{ControlPlane: last.Namespace + "/" + last.Name, From: last.etcd(), To: to}
	for _, s := range seen {
		isComplete := goodstate.Intact(s.ManifestControlPlane)
		isBeforeMove := s.etcd() == move.From && s.UID == last.UID
		if isBeforeMove && isComplete && deletionmark.IsUsable(s.backup) {
			move.backups = append(move.backups, s.backup)
		}
	}
	return move
}

func selects(selector, namespace, name string) bool {
	return selector == name || selector == namespace+"/"+name
}

// residents returns the selected control planes that run on this etcd, or may do so.
func (m *Map) residents(selector string) []controlPlane {
	return slices.DeleteFunc(slices.Clone(m.Users), func(p controlPlane) bool {
		return !selects(selector, p.Namespace, p.Name) || isElsewhere(m.etcdOf(&p), m.here)
	})
}

// ranThere reports whether a Backup lists a control plane for more than its dataStoreOverrides. The DataStore may have
// been deleted since.
func (m *Map) ranThere(s sighting) bool { return !isElsewhere(m.etcdOfStore(s.DataStore), s.etcd()) }

// isElsewhere reports whether an etcd is known, and is not the given one.
func isElsewhere(etcd, than client.ObjectKey) bool { return etcd.Name != "" && etcd != than }
