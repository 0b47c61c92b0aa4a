package report

import (
	"cmp"
	"slices"
	"strings"

	kamajiv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/kamaji/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/platform/kamaji"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/checkpoint"
)

// state is how a control plane relates to the snapshot.
type state int

const (
	same      state = iota // the snapshot holds its data
	absent                 // the snapshot holds nothing below its prefix
	unlisted               // the snapshot has more prefixes than the findings list
	recreated              // the snapshot holds the data of another control plane below its prefix
	deleted                // the snapshot holds its data, and no TenantControlPlane has its prefix
	moved                  // the snapshot holds its data, and it uses another etcd now
)

// defaultRoot is the default prefix of an API server that Kamaji does not run.
const defaultRoot = "registry"

// plane is a control plane that uses the etcd now, or whose data are in the snapshot.
type plane struct {
	root  string
	state state
	// now is nil if it was deleted. Then is empty if the Backup does not list it.
	now  *kamajiv1alpha1.TenantControlPlane
	then checkpoint.OriginControlPlane
}

func prefixOf(root string) string { return "/" + root + "/" }

// name is namespace/name if that is known, and otherwise the prefix.
func (p plane) name() string {
	if p.now != nil {
		return kamaji.QualifiedName(p.now)
	}
	return cmp.Or(p.then.Name, prefixOf(p.root))
}

// uses reports whether the control plane reads its data from this etcd now.
func (p plane) uses() bool { return p.state != deleted && p.state != moved }

// migrating reports whether Kamaji is copying its keys to another DataStore, or is about to.
func (p plane) migrating() bool {
	if !p.uses() {
		return false
	}
	from, to := p.now.Status.Storage.DataStoreName, p.now.Spec.DataStore
	return p.now.Status.Kubernetes.Version.Status == kamajiv1alpha1.VersionMigrating || (from != "" && to != "" && from != to)
}

func (p plane) version() string {
	return cmp.Or(p.now.Status.Kubernetes.Version.Version, p.now.Spec.Kubernetes.Version)
}

// Survey matches the prefixes in a snapshot with the control planes that exist now.
type Survey struct {
	rec     *checkpoint.Checkpoint
	found   *checkpoint.Findings
	stores  []string
	planes  []plane
	skipped []string
}

// NewSurvey takes the names of the DataStores on the etcd, and the TenantControlPlanes of all DataStores.
func NewSurvey(rec *checkpoint.Checkpoint, found *checkpoint.Findings, stores []string, all []kamajiv1alpha1.TenantControlPlane) Survey {
	s := Survey{rec: rec, found: found, stores: stores}
	used := map[string]bool{}
	users := kamaji.UsersOf(all, stores)
	for i := range users {
		p := plane{root: kamaji.SchemaOf(&users[i]), now: &users[i]}
		p.then = s.recorded(p.root, kamaji.QualifiedName(p.now))
		p.state, used[p.root] = s.stateOf(p), true
		s.planes = append(s.planes, p)
	}
	for _, root := range s.clusterRoots() {
		if used[root] {
			continue
		}
		p := plane{root: root, state: deleted, then: s.recorded(root, "")}
		if i := slices.IndexFunc(all, func(t kamajiv1alpha1.TenantControlPlane) bool { return p.is(&t) }); i >= 0 {
			p.state, p.now = moved, &all[i]
		}
		s.planes = append(s.planes, p)
	}
	s.planes = slices.DeleteFunc(s.planes, func(p plane) bool { return !s.covers(p.root) })
	s.skipped = s.findSkipped()
	return s
}

// is reports whether a TenantControlPlane on another DataStore is this control plane.
func (p plane) is(t *kamajiv1alpha1.TenantControlPlane) bool {
	return kamaji.SchemaOf(t) == p.root && (p.then.UID == "" || p.then.UID == string(t.UID))
}

// covers reports whether the restore's scope includes keys below a root.
func (s Survey) covers(root string) bool {
	return !s.named() || strings.HasPrefix(s.rec.Prefix, prefixOf(root))
}

// named reports whether the options name one control plane or prefix.
func (s Survey) named() bool { return s.rec.Live() && !s.rec.Whole() }

// recorded returns the Backup's entry for a root. If several control planes shared the root, it prefers the one of that name.
func (s Survey) recorded(root, name string) (then checkpoint.OriginControlPlane) {
	for _, p := range s.rec.Origin.ControlPlanes {
		if p.Schema == root && (then.Name == "" || p.Name == name) {
			then = p
		}
	}
	return then
}

// inSnapshot reports whether the snapshot has keys below a root, as far as the findings list them.
func (s Survey) inSnapshot(root string) bool {
	_, there := slices.BinarySearch(s.found.Tenants, root)
	return there
}

// clusterRoots returns the roots in the snapshot that belonged to a control plane. Keys of other programs are not among them.
func (s Survey) clusterRoots() []string {
	var roots []string
	for _, p := range s.rec.Origin.ControlPlanes {
		if s.inSnapshot(p.Schema) || s.found.MoreTenants {
			roots = append(roots, p.Schema)
		}
	}
	for _, root := range s.found.Tenants {
		if len(s.stores) > 0 && root != defaultRoot && !slices.Contains(s.found.OtherRoots, root) {
			roots = append(roots, root)
		}
	}
	slices.Sort(roots)
	return slices.Compact(roots)
}

// stateOf classifies a control plane that refers to a DataStore on this etcd.
func (s Survey) stateOf(p plane) state {
	there, main := s.inSnapshot(p.root), cmp.Or(p.now.Status.Storage.DataStoreName, p.now.Spec.DataStore)
	switch {
	case !there && !s.found.MoreTenants:
		return absent
	case (there || p.then.Name != "") && s.succeeds(p):
		return recreated
	case !there:
		return unlisted
	case slices.Contains(s.stores, p.then.DataStore) && !slices.Contains(s.stores, main) && !p.migrating():
		return moved // only its overrides are still here
	}
	return same
}

// succeeds reports whether the keys below a control plane's prefix in the snapshot were written by another one.
// Without a recorded UID the creation time decides: a control plane that is younger than the snapshot cannot have written to it.
func (s Survey) succeeds(p plane) bool {
	switch {
	case p.then.UID != "":
		return p.then.UID != string(p.now.UID)
	case p.then.Name == "" && s.rec.Origin.ControlPlanes != nil: // it may have had no prefix yet
		return !slices.ContainsFunc(s.rec.Origin.ControlPlanes, func(o checkpoint.OriginControlPlane) bool { return o.UID == string(p.now.UID) })
	}
	return !s.rec.TakenAt.IsZero() && p.now.CreationTimestamp.After(s.rec.TakenAt.Time)
}

// Users returns the control planes that use the etcd and get data from the snapshot, by the root of their keys.
func (s Survey) Users() map[string]*kamajiv1alpha1.TenantControlPlane {
	users := map[string]*kamajiv1alpha1.TenantControlPlane{}
	for _, p := range s.planes {
		if p.uses() && s.restores(p) {
			users[p.root] = p.now
		}
	}
	return users
}

// NameOf returns the control plane that uses a root, or else the prefix.
func (s Survey) NameOf(root string) string {
	if i := slices.IndexFunc(s.planes, func(p plane) bool { return p.root == root }); i >= 0 {
		return s.planes[i].name()
	}
	return prefixOf(root)
}

// ControlPlanes returns the lists of the report.
func (s Survey) ControlPlanes() ControlPlanes {
	c := ControlPlanes{DataStores: s.stores}
	add := func(to *Names, applies bool, name string) {
		if applies {
			to.Add(name)
		}
	}
	for _, p := range s.planes {
		replaces, restored := !s.rec.Live(), s.restores(p)
		add(&c.Affected, p.uses() && (replaces || restored), p.name())
		add(&c.Skipped, s.rec.Whole() && !restored, p.name())
		add(&c.Lost, replaces && p.state == absent, p.name())
		add(&c.Replaced, p.state == recreated, p.name())
		add(&c.Unknown, p.state == unlisted, p.name())
		add(&c.Deleted, p.state == deleted, p.root)
		add(&c.Moved, p.state == moved || p.migrating(), p.name())
		add(&c.HalfRestored, p.halfRestored(), p.name())
		if p.uses() && restored {
			add(&c.VersionUnknown, p.then.Version == "", p.name())
			add(&c.VersionChanged, p.then.Version != "" && p.then.Version != p.version(), p.versions())
		}
	}
	return c
}

func (p plane) halfRestored() bool { return p.then.HalfRestored && p.state != absent }

func (p plane) versions() string {
	return p.name() + " (" + p.then.Version + " in the Backup, " + p.version() + " now)"
}
