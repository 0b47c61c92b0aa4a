package planning

import (
	"errors"
	"fmt"
	"maps"
	"slices"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/labels"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/tenancy"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/platform/cozystack"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/text"
)

// NamespacePlan is what --full does for one namespace.
type NamespacePlan struct {
	tenancy.Namespace
	// UsesEtcd is false for an ancestor, of which only the Tenant returns.
	UsesEtcd bool
	// Missing means that the namespace did not exist at the time of the plan.
	Missing bool
	// NewLabels are the labels that the namespace gets.
	NewLabels map[string]string
	// Problem is what cannot return, with its remedy.
	Problem string
}

// Namespace returns the plan of a namespace, or nil.
func (t *EtcdPlan) Namespace(name string) *NamespacePlan {
	for _, n := range t.Namespaces {
		if n.Name == name {
			return n
		}
	}
	return nil
}

// Home returns the plan of the etcd's own namespace. planNamespaces always makes one.
func (t *EtcdPlan) Home() *NamespacePlan {
	return t.Namespace(t.Name.Namespace)
}

// storedHome returns the stored description of the etcd's own namespace, which is empty if the source has none.
func (t *EtcdPlan) storedHome() tenancy.Namespace {
	for _, n := range t.StoredNamespaces {
		if n.Name == t.Name.Namespace {
			return n
		}
	}
	return tenancy.Namespace{}
}

// HasTenants reports whether the namespaces were made by Cozystack.
func (t *EtcdPlan) HasTenants() bool {
	hasTenant := func(n *NamespacePlan) bool { return n.Tenant != nil }
	return t.Lost().OfCozystack() || slices.ContainsFunc(t.Namespaces, hasTenant)
}

// planNamespaces decides which namespaces return with --full.
func (o *Options) planNamespaces(t *EtcdPlan) error {
	if !o.Full {
		return nil
	}
	t.OlderDocument = len(t.StoredNamespaces) == 0
	if t.OlderDocument {
		t.Warnf("its copy is of an earlier release, and lacks Tenants, labels, Talos Secrets, worker pools and Plans")
	}

	t.selectNamespaces(t.StoredNamespaces, slices.Concat(o.Exclude, t.vacatedNamespaces))
	t.narrowToControlPlanes()
	for _, n := range t.Namespaces {
		if err := t.compareNamespace(n); err != nil {
			return err
		}
	}
	t.EnablesEtcd = t.lacksEtcdModule
	return nil
}

// selectNamespaces takes the etcd's namespace and those that used the etcd. On Cozystack, the latter must be its
// descendants by name, and each namespace is preceded by its ancestors.
func (t *EtcdPlan) selectNamespaces(stored []tenancy.Namespace, exclude []string) {
	byName := map[string]tenancy.Namespace{}
	for _, n := range stored {
		byName[n.Name] = n
	}
	nested := t.Lost().OfCozystack() || byName[t.Name.Namespace].Tenant != nil

	users := []string{t.Name.Namespace}
	for _, n := range stored {
		// The label names the namespace of a shared etcd, which can have own etcds too.
		labelled := n.Labels[cozystack.LabelNamespaceEtcd] == t.Name.Namespace && t.ownRecord == nil
		canInherit := !nested || slices.Contains(tenancy.Ancestors(n.Name), t.Name.Namespace)
		if labelled && canInherit && !slices.Contains(exclude, n.Name) {
			users = append(users, n.Name)
		}
	}

	add := func(name string) {
		if t.Namespace(name) == nil {
			n := &NamespacePlan{Namespace: byName[name], UsesEtcd: slices.Contains(users, name)}
			n.Name = name
			t.Namespaces = append(t.Namespaces, n)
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
func (t *EtcdPlan) compareNamespace(n *NamespacePlan) error {
	live, exists := t.liveNamespaces[n.Name]
	n.Missing = !exists
	if n.Missing && n.Name == tenancy.RootNamespace && t.HasTenants() {
		return errors.New("it ran on Cozystack, but namespace tenant-root is missing: install Cozystack first")
	}
	if !n.UsesEtcd {
		return nil
	}
	if n.Omitted > 0 {
		n.Problem = fmt.Sprintf("the copy lacks %s, too large or unreadable at the time: "+
			"compare its worker pools and Plans with your records", text.Count(n.Omitted, "object"))
	}

	// An existing namespace may be another tenant's by now. And after the restore, its labels are the administrator's.
	isOwn := n == t.Home() || live.Labels[cozystack.LabelNamespaceEtcd] == t.Name.Namespace
	hostsRunningEtcd := t.Action == KeepRunning && n == t.Home()
	inUse := t.Resumed() || hostsRunningEtcd
	mayChange := isOwn && !inUse
	if exists && !mayChange {
		return nil
	}
	n.NewLabels = tenancy.ReturningLabels(n.Labels)
	maps.DeleteFunc(n.NewLabels, func(name, _ string) bool { return metav1.HasLabel(live, name) })
	if t.HasTenants() {
		// Cozystack sets this label itself.
		delete(n.NewLabels, cozystack.LabelNamespaceEtcd)
	}
	if n.NewLabels[labelPodSecurity] == levelPrivileged {
		// With this label, later runs too know that no administrator has chosen the level.
		n.NewLabels[backupsv1alpha1.LabelImported] = "true"
	}
	return nil
}

// expectedLabels returns the labels that a namespace is going to have, given those that it has now.
func (t *EtcdPlan) expectedLabels(name string, current map[string]string) map[string]string {
	n := t.Namespace(name)
	if n == nil || !n.UsesEtcd || t.namespacesDone {
		return current
	}
	expected := labels.Merge(n.NewLabels, current)
	if t.HasTenants() {
		expected[cozystack.LabelNamespaceEtcd] = t.Name.Namespace
	}
	return expected
}

// useNewestTenants gives each Tenant the values from the newest document. An ancestor is in those of several etcds.
func useNewestTenants(etcds []*EtcdPlan) {
	withPlans := slices.DeleteFunc(slices.Clone(etcds), func(t *EtcdPlan) bool { return len(t.Namespaces) == 0 })
	slices.SortStableFunc(withPlans, func(a, b *EtcdPlan) int {
		return a.DocumentSource.TakenAt.Compare(b.DocumentSource.TakenAt)
	})

	newest := map[string][]byte{}
	for _, t := range withPlans {
		for _, n := range t.Namespaces {
			if n.Tenant != nil {
				newest[n.Name] = n.Tenant
			}
		}
	}
	for _, t := range withPlans {
		for _, n := range t.Namespaces {
			n.Tenant = newest[n.Name]
		}
	}
}
