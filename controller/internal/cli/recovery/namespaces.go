package recovery

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"path"
	"slices"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/apimachinery/pkg/util/wait"
	"sigs.k8s.io/controller-runtime/pkg/client"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/tenancy"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/command"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/platform/cozystack"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/text"
)

// namespacePlan is what --full does for one namespace.
type namespacePlan struct {
	tenancy.Namespace
	// usesEtcd is false for an ancestor, of which only the Tenant returns.
	usesEtcd bool
	// missing means that the namespace did not exist at the time of the plan.
	missing bool
	// newLabels are the labels that the namespace gets.
	newLabels map[string]string
	// ready means that this run has found the namespace in place.
	ready bool
	// problems are what this run has not brought back, each with its remedy.
	problems []string
}

func (n *namespacePlan) problemf(format string, args ...any) {
	n.problems = append(n.problems, fmt.Sprintf(format, args...))
}

// namespace returns the plan of a namespace, or nil.
func (t *tenant) namespace(name string) *namespacePlan {
	for _, n := range t.namespaces {
		if n.Name == name {
			return n
		}
	}
	return nil
}

// home returns the plan of the etcd's own namespace. planNamespaces always makes one.
func (t *tenant) home() *namespacePlan {
	return t.namespace(t.name.Namespace)
}

// hasTenants reports whether the namespaces were made by Cozystack.
func (t *tenant) hasTenants() bool {
	hasTenant := func(n *namespacePlan) bool { return n.Tenant != nil }
	return t.ofCozystack() || slices.ContainsFunc(t.namespaces, hasTenant)
}

// planNamespaces decides which namespaces return with --full.
func (p *planner) planNamespaces(ctx context.Context, t *tenant) error {
	if !p.full {
		return nil
	}
	stored, err := p.source.Namespaces(ctx, t.DocumentSource)
	if err != nil {
		return err
	}
	t.olderDocument = len(stored) == 0
	if t.olderDocument {
		t.Warnf("its copy is of an earlier release, and lacks Tenants, labels, Talos Secrets, worker pools and Plans")
	}

	t.selectNamespaces(stored, slices.Concat(p.exclude, t.ceded))
	t.narrowToChild()
	t.controlPlanes = slices.DeleteFunc(t.controlPlanes, func(cp *controlPlane) bool {
		return slices.Contains(p.exclude, cp.name.Namespace)
	})
	for _, n := range t.namespaces {
		if err := p.compareNamespace(ctx, t, n); err != nil {
			return err
		}
	}
	return p.planEtcdModule(ctx, t)
}

// selectNamespaces takes the etcd's namespace and those that used the etcd. On Cozystack, the latter must be its
// descendants by name, and each namespace is preceded by its ancestors.
func (t *tenant) selectNamespaces(stored []tenancy.Namespace, exclude []string) {
	byName := map[string]tenancy.Namespace{}
	for _, n := range stored {
		byName[n.Name] = n
	}
	nested := t.ofCozystack() || byName[t.name.Namespace].Tenant != nil

	users := []string{t.name.Namespace}
	for _, n := range stored {
		labelled := n.Labels[cozystack.LabelNamespaceEtcd] == t.name.Namespace
		canInherit := !nested || slices.Contains(tenancy.Ancestors(n.Name), t.name.Namespace)
		if labelled && canInherit && !slices.Contains(exclude, n.Name) {
			users = append(users, n.Name)
		}
	}

	add := func(name string) {
		if t.namespace(name) == nil {
			n := &namespacePlan{Namespace: byName[name], usesEtcd: slices.Contains(users, name)}
			n.Name = name
			t.namespaces = append(t.namespaces, n)
		}
	}
	for _, user := range users {
		if nested {
			for _, ancestor := range tenancy.Ancestors(user) {
				add(ancestor)
			}
		}
		add(user)
	}
}

// compareNamespace notes what the cluster lacks of a namespace. No existing label is changed.
func (p *planner) compareNamespace(ctx context.Context, t *tenant, n *namespacePlan) error {
	live := &corev1.Namespace{}
	exists, err := p.getIfExists(ctx, client.ObjectKey{Name: n.Name}, live)
	if err != nil {
		return err
	}
	n.missing = !exists
	if n.missing && n.Name == tenancy.RootNamespace && t.hasTenants() {
		return errors.New("it ran on Cozystack, but namespace tenant-root is missing: install Cozystack first")
	}
	if !n.usesEtcd {
		return nil
	}
	if n.Omitted > 0 {
		n.problemf("the copy lacks %s, too large or unreadable at the time: "+
			"compare its worker pools and Plans with your records", text.Count(n.Omitted, "object"))
	}

	// An existing namespace may be another tenant's by now. And after the restore, its labels are the administrator's.
	isOwn := n == t.home() || live.Labels[cozystack.LabelNamespaceEtcd] == t.name.Namespace
	mayChange := isOwn && !t.resumed()
	if exists && !mayChange {
		return nil
	}
	n.newLabels = tenancy.ReturningLabels(n.Labels)
	maps.DeleteFunc(n.newLabels, func(name, _ string) bool { return metav1.HasLabel(live.ObjectMeta, name) })
	if t.hasTenants() {
		// Cozystack sets this label itself.
		delete(n.newLabels, cozystack.LabelNamespaceEtcd)
	}
	if n.newLabels[labelPodSecurity] == levelPrivileged {
		// With this label, later runs too know that no administrator has chosen the level.
		n.newLabels[backupsv1alpha1.LabelImported] = "true"
	}
	return nil
}

// expectedLabels returns the labels that a namespace is going to have, given those that it has now.
func (t *tenant) expectedLabels(name string, current map[string]string) map[string]string {
	n := t.namespace(name)
	if n == nil || !n.usesEtcd || t.namespacesDone {
		return current
	}
	expected := labels.Merge(n.newLabels, current)
	if t.hasTenants() {
		expected[cozystack.LabelNamespaceEtcd] = t.name.Namespace
	}
	return expected
}

// useNewestTenants gives each Tenant the values from the newest document. An ancestor is in those of several etcds.
func useNewestTenants(tenants []*tenant) {
	withPlans := slices.DeleteFunc(slices.Clone(tenants), func(t *tenant) bool { return len(t.namespaces) == 0 })
	slices.SortStableFunc(withPlans, func(a, b *tenant) int {
		return a.DocumentSource.TakenAt.Compare(b.DocumentSource.TakenAt)
	})

	newest := map[string][]byte{}
	for _, t := range withPlans {
		for _, n := range t.namespaces {
			if n.Tenant != nil {
				newest[n.Name] = n.Tenant
			}
		}
	}
	for _, t := range withPlans {
		for _, n := range t.namespaces {
			n.Tenant = newest[n.Name]
		}
	}
}

// restoreNamespaces creates the Tenants or namespaces of --full, parents first. A child that fails does not stop the
// etcd's recovery.
func (s *session) restoreNamespaces(ctx context.Context, t *tenant) error {
	if !s.full {
		return nil
	}
	for _, n := range t.namespaces {
		err := s.restoreNamespace(ctx, t, n)
		n.ready = err == nil
		if n.ready {
			continue
		}
		if !t.home().ready {
			return fmt.Errorf("namespace %s: %w", n.Name, err)
		}
		n.problemf("%s", command.Explain(err))
	}
	t.namespaceExists = true
	t.namespacesDone = true

	// The plan has assumed these namespaces. From here on, only what the cluster shows counts.
	return errors.Join(s.planControlPlanes(ctx, t), s.checkCredentials(ctx, t))
}

func (s *session) restoreNamespace(ctx context.Context, t *tenant, n *namespacePlan) error {
	if t.hasTenants() {
		return s.restoreCozystackTenant(ctx, t, n)
	}
	if !n.missing {
		return s.addLabels(ctx, n)
	}
	namespace := &corev1.Namespace{ObjectMeta: metav1.ObjectMeta{Name: n.Name, Labels: n.newLabels}}
	return s.createIfMissing(ctx, t, "Namespace", namespace)
}

func (s *session) addLabels(ctx context.Context, n *namespacePlan) error {
	if len(n.newLabels) == 0 {
		return nil
	}
	namespace := &corev1.Namespace{}
	if err := s.client.Get(ctx, client.ObjectKey{Name: n.Name}, namespace); err != nil {
		return err
	}
	before := namespace.DeepCopy()
	namespace.Labels = labels.Merge(n.newLabels, namespace.Labels)
	return s.client.Patch(ctx, namespace, client.MergeFrom(before))
}

// createIfMissing creates an object, and leaves an existing one as it is.
func (s *session) createIfMissing(ctx context.Context, t *tenant, kind string, object client.Object) error {
	name := client.ObjectKeyFromObject(object)
	description := kind + " " + path.Join(name.Namespace, name.Name)
	createErr := s.client.Create(ctx, object)
	if createErr == nil {
		s.reportf(t, "created %s", description)
		return nil
	}

	// The error need not be AlreadyExists. Admission comes first, and Cozystack's API reports an internal error.
	// That API also reads from a cache, which can lack a Tenant that another etcd's recovery has just created.
	const cacheLag = 5 * time.Second
	const immediately = true
	exists := func(ctx context.Context) (bool, error) { return s.getIfExists(ctx, name, object) }
	if wait.PollUntilContextTimeout(ctx, time.Second, min(cacheLag, s.timeout), immediately, exists) != nil {
		return fmt.Errorf("create %s: %w", description, createErr)
	}
	return nil
}
