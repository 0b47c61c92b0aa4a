package report

import (
	"cmp"
	"context"
	"slices"
	"strings"

	kamajiv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/kamaji/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/platform/kamaji"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/checkpoint"
)

// relation is how a control plane relates to the snapshot.
type relation int

const (
	same      relation = iota // the snapshot holds its data
	absent                    // the snapshot holds nothing below its prefix
	unlisted                  // the snapshot has more prefixes than the findings list
	recreated                 // the snapshot holds the data of another control plane below its prefix
	deleted                   // the snapshot holds its data, and no TenantControlPlane has its prefix
	moved                     // the snapshot holds its data, and it uses another etcd now
)

// defaultRoot is the default prefix of an API server that Kamaji does not run.
const defaultRoot = "registry"

// controlPlane is a control plane that uses the etcd now, or whose data are in the snapshot.
type controlPlane struct {
	root  string
	state relation
	// current is nil if it was deleted. atBackup is empty if the Backup does not list it.
	current  *kamajiv1alpha1.TenantControlPlane
	atBackup checkpoint.OriginControlPlane
}

func prefixOf(root string) string { return "/" + root + "/" }

// name is namespace/name if that is known, and otherwise the prefix.
func (p controlPlane) name() string {
	if p.current != nil {
		return kamaji.QualifiedName(p.current)
	}
	return cmp.Or(p.atBackup.Name, prefixOf(p.root))
}

// uses reports whether the control plane reads its data from this etcd now.
func (p controlPlane) uses() bool { return p.state != deleted && p.state != moved }

// migrating reports whether Kamaji is copying its keys to another DataStore, or is about to.
func (p controlPlane) migrating() bool {
	if !p.uses() {
		return false
	}
	from, to := p.current.Status.Storage.DataStoreName, p.current.Spec.DataStore
	return p.current.Status.Kubernetes.Version.Status == kamajiv1alpha1.VersionMigrating || (from != "" && to != "" && from != to)
}

func (p controlPlane) version() string {
	return cmp.Or(p.current.Status.Kubernetes.Version.Version, p.current.Spec.Kubernetes.Version)
}

// Survey matches the prefixes in a snapshot with the control planes that exist now.
type Survey struct {
	cp            *checkpoint.Checkpoint
	findings      *checkpoint.Findings
	stores        []string
	controlPlanes []controlPlane
	skipped       []string
	// original is the control plane that still uses the prefix in the option fromPrefix, if any.
	original string
}

// NewSurvey takes the names of the DataStores on the etcd, and the TenantControlPlanes of all DataStores.
func NewSurvey(cp *checkpoint.Checkpoint, found *checkpoint.Findings, stores []string, all []kamajiv1alpha1.TenantControlPlane) Survey {
	s := Survey{cp: cp, findings: found, stores: stores, original: userOf(all, cp.FromPrefix)}
	used := map[string]bool{}
	users := kamaji.UsersOf(all, stores)
	for i := range users {
		p := controlPlane{root: kamaji.SchemaOf(&users[i]), current: &users[i]}
		p.atBackup = s.backupEntry(cmp.Or(strings.Trim(cp.FromPrefix, "/"), p.root), kamaji.QualifiedName(p.current))
		p.atBackup = s.atTarget(p)
		p.state, used[p.root] = s.stateOf(p), true
		s.controlPlanes = append(s.controlPlanes, p)
	}
	for _, root := range s.clusterRoots() {
		if used[root] {
			continue
		}
		p := controlPlane{root: root, state: deleted, atBackup: s.backupEntry(root, "")}
		if i := slices.IndexFunc(all, func(t kamajiv1alpha1.TenantControlPlane) bool { return p.is(&t) }); i >= 0 {
			p.state, p.current = moved, &all[i]
		}
		s.controlPlanes = append(s.controlPlanes, p)
	}
	s.controlPlanes = slices.DeleteFunc(s.controlPlanes, func(p controlPlane) bool { return !s.covers(p.root) })
	s.skipped = s.findSkipped()
	return s
}

// is reports whether a TenantControlPlane on another DataStore is this control plane.
func (p controlPlane) is(t *kamajiv1alpha1.TenantControlPlane) bool {
	return kamaji.SchemaOf(t) == p.root && (p.atBackup.UID == "" || p.atBackup.UID == string(t.UID))
}

// covers reports whether the restore's scope includes keys below a root.
func (s Survey) covers(root string) bool {
	return !s.named() || strings.HasPrefix(s.cp.Prefix, prefixOf(root))
}

// named reports whether the options name one control plane or prefix.
func (s Survey) named() bool { return s.cp.Live() && !s.cp.AllControlPlanes() }

// backupEntry returns the Backup's entry for a root. If several control planes shared the root, it prefers the one of that name.
func (s Survey) backupEntry(root, name string) (then checkpoint.OriginControlPlane) {
	for _, p := range s.cp.Origin.ControlPlanes {
		if p.Schema == root && (then.Name == "" || p.Name == name) {
			then = p
		}
	}
	return then
}

// inSnapshot reports whether the snapshot has keys below a root, as far as the findings list them.
func (s Survey) inSnapshot(root string) bool {
	_, present := slices.BinarySearch(s.findings.Roots, root)
	return present
}

// clusterRoots returns the roots in the snapshot that belonged to a control plane. Keys of other programs are not among them.
func (s Survey) clusterRoots() []string {
	var roots []string
	for _, p := range s.cp.Origin.ControlPlanes {
		if s.inSnapshot(p.Schema) || s.findings.MoreRoots {
			roots = append(roots, p.Schema)
		}
	}
	for _, root := range s.findings.Roots {
		if len(s.stores) > 0 && root != defaultRoot && !slices.Contains(s.findings.OtherRoots, root) {
			roots = append(roots, root)
		}
	}
	slices.Sort(roots)
	return slices.Compact(roots)
}

// stateOf classifies a control plane that refers to a DataStore on this etcd.
func (s Survey) stateOf(p controlPlane) relation {
	present, main := s.inSnapshot(p.root), cmp.Or(p.current.Status.Storage.DataStoreName, p.current.Spec.DataStore)
	switch {
	case !present && !s.findings.MoreRoots:
		return absent
	case (present || p.atBackup.Name != "") && s.isSuccessor(p):
		return recreated
	case !present:
		return unlisted
	case slices.Contains(s.stores, p.atBackup.DataStore) && !slices.Contains(s.stores, main) && !p.migrating():
		return moved // only its overrides are still here
	}
	return same
}

// isSuccessor reports whether the keys below a control plane's prefix in the snapshot were written by another one.
// If the Backup has no UID, the creation time decides: a control plane that is newer than the snapshot cannot have written to it.
func (s Survey) isSuccessor(p controlPlane) bool {
	switch {
	case p.atBackup.UID != "":
		return p.atBackup.UID != string(p.current.UID)
	case p.atBackup.Name == "" && s.cp.Origin.ControlPlanes != nil: // it may have had no prefix yet
		sameUID := func(o checkpoint.OriginControlPlane) bool { return o.UID == string(p.current.UID) }
		return !slices.ContainsFunc(s.cp.Origin.ControlPlanes, sameUID)
	}
	return !s.cp.TakenAt.IsZero() && p.current.CreationTimestamp.After(s.cp.TakenAt.Time)
}

// Users returns the control planes that use the etcd and get data from the snapshot, by the root of their keys.
func (s Survey) Users() map[string]*kamajiv1alpha1.TenantControlPlane {
	users := map[string]*kamajiv1alpha1.TenantControlPlane{}
	for _, p := range s.controlPlanes {
		if p.uses() && s.restores(p) {
			users[p.root] = p.current
		}
	}
	return users
}

// NameOf returns the control plane that uses a root, or else the prefix.
func (s Survey) NameOf(root string) string {
	if i := slices.IndexFunc(s.controlPlanes, func(p controlPlane) bool { return p.root == root }); i >= 0 {
		return s.controlPlanes[i].name()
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
	for _, p := range s.controlPlanes {
		replaces, restored := !s.cp.Live(), s.restores(p)
		add(&c.Affected, p.uses() && (replaces || restored), p.name())
		add(&c.Skipped, s.cp.AllControlPlanes() && !restored, p.name())
		add(&c.Lost, replaces && p.state == absent, p.name())
		add(&c.Replaced, p.state == recreated, p.name())
		add(&c.Unknown, p.state == unlisted, p.name())
		add(&c.Deleted, p.state == deleted, p.root)
		add(&c.Moved, p.state == moved || p.migrating(), p.name())
		add(&c.HalfRestored, p.halfRestored(), p.name())
		if p.uses() && restored {
			add(&c.VersionUnknown, p.atBackup.Version == "", p.name())
			add(&c.VersionChanged, p.atBackup.Version != "" && p.atBackup.Version != p.version(), p.versions())
		}
	}
	return c
}

func (p controlPlane) halfRestored() bool { return p.atBackup.HalfRestored && p.state != absent }

func (p controlPlane) versions() string {
	return p.name() + " (" + p.atBackup.Version + " in the Backup, " + p.version() + " now)"
}

// ReadSurvey matches the prefixes in a restore's snapshot with the control planes that exist now.
func ReadSurvey(ctx context.Context, f *kamaji.Finder, cp *checkpoint.Checkpoint, found *checkpoint.Findings) (Survey, error) {
	stores, err := f.DataStores(ctx, cp.Job.Namespace, cp.Application)
	var all []kamajiv1alpha1.TenantControlPlane
	if err == nil && len(stores)+len(cp.Origin.ControlPlanes) > 0 {
		all, err = f.AllControlPlanes(ctx)
	}
	if err != nil {
		return Survey{}, err
	}
	return NewSurvey(cp, found, kamaji.DataStoreNames(stores), all), nil
}
