package planning

import (
	"fmt"
	"slices"

	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/importer"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/tenancy"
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
	etcd *EtcdPlan
	*state.Record
}

// claimsOf returns the claims by control plane. A refused etcd claims what its newest snapshot lists.
func claimsOf(etcds []*EtcdPlan) map[client.ObjectKey][]claim {
	claims := map[client.ObjectKey][]claim{}
	for _, t := range etcds {
		for _, record := range t.Records {
			claims[record.Name()] = append(claims[record.Name()], claim{t, record})
		}
		if !t.Refused() || t.Action == KeepRunning {
			continue
		}
		for name, snapshot := range recordedControlPlanes(t.newest) {
			record := &state.Record{ListedAt: snapshot.TakenAt}
			record.Listed.UID = snapshot.State().ControlPlanes[name.String()]
			claims[name] = append(claims[name], claim{t, record})
		}
	}
	for _, t := range etcds {
		if t.Action == KeepRunning {
			t.claimRunning(claims)
		}
	}
	return claims
}

// claimRunning adds the control planes that have moved to a running etcd. Its records have only the deleted ones.
func (t *EtcdPlan) claimRunning(claims map[client.ObjectKey][]claim) {
	for name, snapshot := range recordedControlPlanes(t.newest) {
		ownOrLater := func(c claim) bool { return c.etcd == t || c.ListedAt.After(snapshot.TakenAt) }
		if hasName(t.users, name) && !slices.ContainsFunc(claims[name], ownOrLater) {
			claims[name] = append(claims[name], claim{t, &state.Record{ListedAt: snapshot.TakenAt}})
		}
	}
}

// assignMoved leaves a control plane that several etcds have had to the one that had it last, or that the user has
// chosen. The others have old data.
func (o *Options) assignMoved(etcds []*EtcdPlan) {
	for name, claims := range claimsOf(etcds) {
		slices.SortStableFunc(claims, func(a, b claim) int { return b.ListedAt.Compare(a.ListedAt) })
		chosen := slices.IndexFunc(claims, func(c claim) bool { return c.Chosen })
		last := claims[max(chosen, 0)]
		for _, other := range claims {
			switch {
			case other.etcd == last.etcd, other.etcd.Refused():
			case other.isLeftOut() || o.isCredible(name, last, other):
				other.cedeTo(last)
			case last.isLeftOut() || last.etcd.Refused():
				// The other etcd keeps it, and checkStates asks about the later snapshot.
				last.withdraw()
			default:
				last.askAbout(other)
				other.cedeTo(last)
			}
		}
	}
	for _, t := range etcds {
		t.vacatedNamespaces = slices.DeleteFunc(t.vacatedNamespaces, func(namespace string) bool {
			return slices.ContainsFunc(t.Records, func(record *state.Record) bool {
				return record.Listed.Namespace == namespace && t.VerdictOf(record).Returns()
			})
		})
	}
}

// isCredible reports whether the last claim may replace another. A tenant can edit its Backups, so a name alone must
// not take away another tenant's control plane.
func (o *Options) isCredible(name client.ObjectKey, last, other claim) bool {
	sameObject := last.Listed.UID != "" && last.Listed.UID == other.Listed.UID
	ofAncestor := slices.Contains(tenancy.Ancestors(name.Namespace), last.etcd.Name.Namespace)
	includedFromAncestor := ofAncestor && o.wishes().Includes(name)
	confirmed := last.Chosen || hasName(last.etcd.users, name) || includedFromAncestor
	return sameObject || confirmed || last.etcd.Name.Namespace == name.Namespace
}

func (c claim) isLeftOut() bool {
	return c.etcd.VerdictOf(c.Record) == state.LeftOut
}

func (c claim) withdraw() {
	c.etcd.Records = slices.DeleteFunc(c.etcd.Records, func(record *state.Record) bool { return record == c.Record })
}

func (c claim) cedeTo(last claim) {
	c.withdraw()
	c.etcd.superseded = c.etcd.superseded || last.ListedAt.After(c.etcd.RecordEnd)
	if c.Deleted == nil {
		c.etcd.Warnf("control plane %s has moved to etcd %s", c.Name(), last.etcd.Name)
		c.etcd.vacatedNamespaces = append(c.etcd.vacatedNamespaces, c.Listed.Namespace)
	}
}

// askAbout holds up both etcds until the user has chosen between their claims.
func (c claim) askAbout(earlier claim) {
	if c.Obstacle == "" {
		c.Obstacle = fmt.Sprintf("etcd %s had it last, but etcd %s had another control plane of this name at %s",
			c.etcd.Name, earlier.etcd.Name, state.FormatSecond(earlier.ListedAt))
		c.Options = append(c.Options, c.etcd.OptionFor(c.Record, state.UseLastEtcd))
	}
	c.Options = append(c.Options, earlier.etcd.OptionFor(earlier.Record, state.UseEarlierEtcd))
	earlier.etcd.Questions = append(earlier.etcd.Questions, "it waits for the decision about "+c.Name().String())
}

// dropFormerEtcd leaves out a child's own etcd if all its control planes were later on an ancestor's. Its recovery
// would assign the child's namespace to it again.
func dropFormerEtcd(etcds []*EtcdPlan) []*EtcdPlan {
	index := slices.IndexFunc(etcds, func(t *EtcdPlan) bool { return t.child != "" })
	if index < 0 {
		return etcds
	}
	return slices.DeleteFunc(slices.Clone(etcds), func(t *EtcdPlan) bool {
		mayReturn := func(record *state.Record) bool { return t.VerdictOf(record) != state.LeftOut }
		isFormer := t.superseded && t.Action == Restore && !slices.ContainsFunc(t.Records, mayReturn)
		if isFormer {
			etcds[index].Warnf("etcd %s is not recovered, because its control planes were later on this one", t.Name)
		}
		return isFormer
	})
}

// holdBackPossiblyMoved keeps a control plane from starting on another namespace's etcd while an etcd of its own
// namespace has later snapshots that cannot be read. Only those would show that it has moved there.
func holdBackPossiblyMoved(etcds []*EtcdPlan) {
	unread := map[string]*importer.Item{}
	for _, t := range etcds {
		unsettled := t.Refused() || t.HasQuestion()
		for _, snapshot := range t.newest {
			if unsettled && snapshot.Outcome == importer.Refused {
				unread[t.Name.Namespace] = snapshot
			}
		}
	}

	for _, t := range etcds {
		for _, record := range t.Records {
			snapshot := unread[record.Listed.Namespace]
			if snapshot == nil || etcdOf(snapshot) == t.Name {
				continue
			}
			if name, isOwn := ownControlPlane(etcdOf(snapshot)); isOwn && name != record.Name() {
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
func holdBackMovedInLog(etcds []*EtcdPlan) {
	gainedBy := map[backupstrategy.Schema]client.ObjectKey{}
	for _, t := range etcds {
		for _, record := range t.Records {
			isOpen := record.Unnamed && t.VerdictOf(record) == state.Undecided
			if isOpen && record.Deleted == nil {
				gainedBy[record.Listed.DataStoreSchema] = t.Name
			}
		}
	}

	for _, t := range etcds {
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
