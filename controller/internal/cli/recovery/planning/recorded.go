package planning

import (
	"slices"
	"time"

	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/importer"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/recovery/state"
)

// recordedControlPlanes returns the control planes in each etcd's newest usable snapshot, with the newest of those
// snapshots that lists them. The snapshots of an etcd must be sorted oldest first.
func recordedControlPlanes(snapshots []*importer.Item) map[client.ObjectKey]*importer.Item {
	recorded := map[client.ObjectKey]*importer.Item{}
	seen := map[client.ObjectKey]bool{}
	for _, snapshot := range slices.Backward(snapshots) {
		if !snapshot.Usable() || seen[etcdOf(snapshot)] {
			continue
		}
		seen[etcdOf(snapshot)] = true
		for _, cp := range snapshot.ControlPlanes {
			name := state.NameOf(cp)
			if other := recorded[name]; other == nil || snapshot.TakenAt.After(other.TakenAt) {
				recorded[name] = snapshot
			}
		}
	}
	return recorded
}

func etcdOf(snapshot *importer.Item) client.ObjectKey {
	return client.ObjectKey{Namespace: snapshot.Namespace, Name: snapshot.Application}
}

// claim says that an etcd had a control plane at some time.
type claim struct {
	etcd client.ObjectKey
	uid  string
	at   time.Time
}

// claimsOf returns the claims by control plane. A refused etcd claims what its newest snapshot lists.
func claimsOf(tenants []*EtcdPlan) map[client.ObjectKey][]claim {
	claims := map[client.ObjectKey][]claim{}
	for _, t := range tenants {
		for _, record := range t.Records {
			name := record.Name()
			claims[name] = append(claims[name], claim{etcd: t.Name, uid: record.Listed.UID, at: record.ListedAt})
		}
		if !t.Refused() || t.OnlyChild() {
			continue
		}
		for name, snapshot := range recordedControlPlanes(t.newest) {
			uid := snapshot.State().ControlPlanes[name.String()]
			claims[name] = append(claims[name], claim{etcd: t.Name, uid: uid, at: snapshot.TakenAt})
		}
	}
	return claims
}

// assignMoved leaves a control plane that several etcds have had to the one that had it last. The others have old data.
func assignMoved(tenants []*EtcdPlan) {
	claims := claimsOf(tenants)
	for _, t := range tenants {
		t.Records = slices.DeleteFunc(t.Records, func(record *state.Record) bool {
			name := record.Name()
			for _, other := range claims[name] {
				// A tenant can edit its Backups, so a name alone must not take away another tenant's control plane.
				sameObject := other.uid != "" && other.uid == record.Listed.UID
				credible := sameObject || other.etcd.Namespace == name.Namespace
				isLater := other.etcd != t.Name && other.at.After(record.ListedAt)
				if !credible || !isLater {
					continue
				}
				if record.Deleted == nil {
					t.Warnf("control plane %s has moved to etcd %s, which has its later data", name, other.etcd)
					t.ceded = append(t.ceded, name.Namespace)
				}
				return true
			}
			return false
		})
		t.ceded = slices.DeleteFunc(t.ceded, func(namespace string) bool {
			return slices.ContainsFunc(t.Records, func(record *state.Record) bool {
				return record.Listed.Namespace == namespace && t.VerdictOf(record).Returns()
			})
		})
	}
}

// holdBackPossiblyMoved keeps a control plane from starting on another namespace's etcd while an etcd of its own
// namespace has later snapshots that cannot be read. Only those would show that it has moved there.
func holdBackPossiblyMoved(tenants []*EtcdPlan) {
	unread := map[string]*importer.Item{}
	for _, t := range tenants {
		unsettled := t.Refused() || t.HasQuestion()
		for _, snapshot := range t.newest {
			if unsettled && snapshot.Outcome == importer.Refused {
				unread[t.Name.Namespace] = snapshot
			}
		}
	}

	for _, t := range tenants {
		for _, record := range t.Records {
			snapshot := unread[record.Listed.Namespace]
			if snapshot == nil || etcdOf(snapshot) == t.Name {
				continue
			}
			if t.VerdictOf(record).Returns() && snapshot.TakenAt.After(record.ListedAt) {
				record.Obstacle = "it may have moved to etcd " + etcdOf(snapshot).String() +
					", whose newer snapshots cannot be read. Decide about that etcd first"
			}
		}
	}
}

// holdBackMovedInLog keeps a control plane from starting with old data if another etcd's change log has gained its
// schema. Kamaji leaves the keys behind when it moves a control plane.
func holdBackMovedInLog(tenants []*EtcdPlan) {
	gainedBy := map[string]client.ObjectKey{}
	for _, t := range tenants {
		for _, record := range t.Records {
			isOpen := record.Unnamed && t.VerdictOf(record) == state.Undecided
			if isOpen && record.Deleted == nil {
				gainedBy[record.Listed.DataStoreSchema] = t.Name
			}
		}
	}

	for _, t := range tenants {
		for _, record := range t.Records {
			other, gained := gainedBy[record.Listed.DataStoreSchema]
			if gained && other != t.Name && t.VerdictOf(record).Returns() {
				record.Obstacle = "it may have moved to etcd " + other.String() +
					", whose change log has its key prefix. " +
					"Leave that one out to get its data from before the move. " +
					"Or import its keys, create it there, and exclude it here"
				t.Moved = append(t.Moved, record.Name())
			}
		}
	}
}
