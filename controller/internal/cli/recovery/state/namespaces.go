package state

import (
	"cmp"
	"context"
	"slices"

	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/importer"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/tenancy"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/platform/cozystack"
)

// readNamespaces reads what --full or an own etcd needs of the namespaces. The state's own document comes first. It can lack a
// namespace that was being deleted, and it lacks what belonged to a deleted control plane. Other copies have those.
func (r Reader) readNamespaces(ctx context.Context, s *State) error {
	needed := r.Full || s.request.isOwnEtcd()
	if !needed || s.Snapshot == nil {
		return nil
	}
	var err error
	if s.StoredNamespaces, err = r.Source.Namespaces(ctx, s.DocumentSource); err != nil {
		return err
	}
	incomplete := []string{s.request.Etcd.Namespace}
	for _, n := range s.StoredNamespaces {
		if n.Deleting && n.Name != s.request.Etcd.Namespace {
			incomplete = append(incomplete, n.Name)
		}
	}
	for _, name := range slices.DeleteFunc(incomplete, s.describesFully) {
		if err := r.addNamespace(ctx, s, s.nearbyDocuments().snapshots, client.ObjectKey{Namespace: name}); err != nil {
			return err
		}
	}

	for _, c := range s.Records {
		verdict := s.VerdictOf(c)
		if !verdict.Returns() {
			continue
		}
		described := verdict == WithEtcd && s.describesFully(c.Listed.Namespace)
		if !described {
			nearby := cmp.Or(c.Own, s).nearbyDocuments().snapshots
			lists := func(snapshot *importer.Item) bool { return listsControlPlane(snapshot, c.Listed) }
			if err := r.addNamespace(ctx, s, filterSnapshots(nearby, lists), c.Name()); err != nil {
				return err
			}
		}
		// A copy that was made after an application's deletion lacks its Secrets, worker pools and Plans too.
		if c.describedBy != nil {
			if err := r.addNamespace(ctx, s, []*importer.Item{c.describedBy}, c.Name()); err != nil {
				return err
			}
		}
	}
	return nil
}

// addNamespace takes a control plane's namespace and its ancestors from the first of some snapshots that describes it.
// It reads on while the namespace was being deleted, because objects may be missing from it then.
func (r Reader) addNamespace(ctx context.Context, s *State, snapshots []*importer.Item, cp client.ObjectKey) error {
	for _, snapshot := range snapshots {
		stored, err := r.Source.Namespaces(ctx, snapshot)
		if err != nil {
			return err
		}
		earlier := s.findNamespace(stored, cp.Namespace)
		if earlier == nil {
			continue
		}

		for _, n := range stored {
			isAncestor := slices.Contains(tenancy.Ancestors(cp.Namespace), n.Name)
			sameName := func(other tenancy.Namespace) bool { return other.Name == n.Name }
			if isAncestor && !slices.ContainsFunc(s.StoredNamespaces, sameName) {
				s.StoredNamespaces = append(s.StoredNamespaces, tenancy.Namespace{Name: n.Name, Tenant: n.Tenant})
			}
		}
		s.mergeNamespace(*earlier, cp.Name)
		if !earlier.Deleting {
			return nil
		}
	}
	return nil
}

// findNamespace returns the description of a namespace that uses the etcd, or nil. A mere ancestor has no labels.
func (s *State) findNamespace(stored []tenancy.Namespace, name string) *tenancy.Namespace {
	for i, n := range stored {
		usesEtcd := n.Name == s.request.Etcd.Namespace || len(n.Labels) > 0
		if n.Name == name && usesEtcd {
			return &stored[i]
		}
	}
	return nil
}

// describesFully reports whether the state has a description of a namespace from before any deletion.
func (s *State) describesFully(name string) bool {
	n := s.findNamespace(s.StoredNamespaces, name)
	return n != nil && !n.Deleting
}

// mergeNamespace adds an earlier description of a namespace. If there is a complete later one, it adds only what that
// lacks of one control plane.
func (s *State) mergeNamespace(earlier tenancy.Namespace, controlPlane string) {
	n := s.findNamespace(s.StoredNamespaces, earlier.Name)
	isBetter := n != nil && n.Deleting && !earlier.Deleting
	if isBetter {
		earlier = withLaterObjects(earlier, *n)
	}
	if n == nil || isBetter {
		sameName := func(other tenancy.Namespace) bool { return other.Name == earlier.Name }
		s.StoredNamespaces = append(slices.DeleteFunc(s.StoredNamespaces, sameName), earlier)
		return
	}
	for _, pool := range earlier.Pools {
		known := slices.ContainsFunc(n.Pools, func(other cozystack.Pool) bool { return other.Name == pool.Name })
		if !known && pool.ControlPlane() == controlPlane {
			n.Pools = append(n.Pools, pool)
		}
	}
	for _, plan := range earlier.Plans {
		known := slices.ContainsFunc(n.Plans, func(other tenancy.Plan) bool { return other.Name == plan.Name })
		if !known && plan.Covers(controlPlane) {
			n.Plans = append(n.Plans, plan)
		}
	}
	for _, secret := range earlier.Secrets {
		known := slices.ContainsFunc(n.Secrets, func(other cozystack.Secret) bool { return other.Name == secret.Name })
		if !known && slices.Contains(cozystack.TalosSecrets(controlPlane), secret.Name) {
			n.Secrets = append(n.Secrets, secret)
		}
	}
}

// withLaterObjects updates a complete description with what one from during the deletion still has.
func withLaterObjects(complete, later tenancy.Namespace) tenancy.Namespace {
	complete.Pools = overlay(complete.Pools, later.Pools, func(pool cozystack.Pool) string { return pool.Name })
	complete.Plans = overlay(complete.Plans, later.Plans, func(plan tenancy.Plan) string { return plan.Name })
	complete.Secrets = overlay(complete.Secrets, later.Secrets, func(s cozystack.Secret) string { return s.Name })
	if later.Tenant != nil {
		complete.Tenant = later.Tenant
	}
	return complete
}

// overlay returns the later objects, and the earlier ones that have other names.
func overlay[T any](earlier, later []T, nameOf func(T) string) []T {
	all := slices.Clone(later)
	for _, object := range earlier {
		if !slices.ContainsFunc(later, func(other T) bool { return nameOf(other) == nameOf(object) }) {
			all = append(all, object)
		}
	}
	return all
}
