package planning

import (
	"maps"
	"slices"
	"strings"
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
func claimsOf(tenants []*Tenant) map[client.ObjectKey][]claim {
	claims := map[client.ObjectKey][]claim{}
	for _, t := range tenants {
		for _, cp := range t.ControlPlanes {
			claims[cp.Name] = append(claims[cp.Name], claim{etcd: t.Name, uid: cp.Listed.UID, at: t.ListedAt})
		}
		if t.Recoverable() || t.Deleted != nil {
			continue
		}
		for name, snapshot := range recordedControlPlanes(t.newest) {
			uid := snapshot.State().ControlPlanes[name.String()]
			claims[name] = append(claims[name], claim{etcd: t.Name, uid: uid, at: snapshot.TakenAt})
		}
	}
	return claims
}

// assignMoved leaves a control plane that several etcds have to the one that had it last. The others have old data.
func assignMoved(tenants []*Tenant) {
	claims := claimsOf(tenants)
	for _, t := range tenants {
		t.ControlPlanes = slices.DeleteFunc(t.ControlPlanes, func(cp *ControlPlane) bool {
			for _, other := range claims[cp.Name] {
				// A tenant can edit its Backups, so a name alone must not take away another tenant's control plane.
				sameObject := other.uid != "" && other.uid == cp.Listed.UID
				credible := sameObject || other.etcd.Namespace == cp.Name.Namespace
				if credible && other.at.After(t.ListedAt) {
					t.Warnf("control plane %s has moved to etcd %s, and returns with that", cp.Name, other.etcd)
					t.ceded = append(t.ceded, cp.Name.Namespace)
					return true
				}
			}
			return false
		})
		t.ceded = slices.DeleteFunc(t.ceded, func(namespace string) bool {
			stays := func(cp *ControlPlane) bool { return cp.Name.Namespace == namespace }
			return slices.ContainsFunc(t.ControlPlanes, stays)
		})
	}
}

// Omission is a control plane in the source's newest records that the run does not try to bring back.
type Omission struct {
	Name client.ObjectKey
	Why  string
}

// Omissions returns them sorted by name.
func (p *Planner) Omissions(tenants []*Tenant) []Omission {
	remaining := maps.Clone(p.recorded)
	refused := map[client.ObjectKey]bool{}
	for _, t := range tenants {
		if t.Deleted != nil && !t.Recoverable() {
			// The refusal names it.
			delete(remaining, t.Subject())
		}
		if !t.Recoverable() {
			refused[t.Name] = true
			continue
		}
		for _, cp := range t.ControlPlanes {
			delete(remaining, cp.Name)
		}
	}

	var omitted []Omission
	for name, snapshot := range remaining {
		etcd := etcdOf(snapshot)
		why := "it has left " + etcd.String() + ", or is newer than the chosen state"
		switch {
		case slices.Contains(p.Exclude, name.Namespace), namesEtcd(p.Exclude, etcd):
			why = "it is excluded"
		case tenants[0].Deleted != nil:
			why = "it was deleted earlier. To get it back too, add --include-control-planes=" + name.String()
		case refused[etcd]:
			why = etcd.String() + " is not recovered"
		}
		omitted = append(omitted, Omission{Name: name, Why: why})
	}
	slices.SortFunc(omitted, func(a, b Omission) int { return strings.Compare(a.Name.String(), b.Name.String()) })
	return omitted
}
