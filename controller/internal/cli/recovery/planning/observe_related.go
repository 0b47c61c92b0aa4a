package planning

import (
	"context"
	"fmt"
	"time"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/util/sets"
	"sigs.k8s.io/controller-runtime/pkg/client"

	kamajiv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/kamaji/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/importer"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/tenancy"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/recovery/install"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/recovery/state"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/platform/kamaji"
)

// relatedObjects are what the cluster has besides the etcd itself.
type relatedObjects struct {
	// readErr refuses the etcd, but only after the plan has asked about its control planes.
	readErr error
	// users are the control planes that use the etcd. usersErr counts only for the checks that must know all of them.
	users    []kamajiv1alpha1.TenantControlPlane
	usersErr error
	// stopCommands has a command for each of those whose API servers would connect to a new, empty etcd.
	stopCommands []string
	// candidates are the control planes that return, unless another etcd has later data of them.
	candidates []*ControlPlane
	// runElsewhere are the records of the control planes that have survived on another etcd.
	runElsewhere []*state.Record

	// applicationDeletedAt is when this cluster saw the deletion of an own etcd's application begin, or zero.
	applicationDeletedAt time.Time

	release install.Observed
	// hasStagingSecret means that its namespace has the S3 credentials that stagingStrategy names.
	hasStagingSecret bool
	stagingStrategy  string
	// NewCredentials are those of --credentials that its namespace gets. They have no data if it gets none.
	NewCredentials importer.Credentials
	// otherKeyHolder is another tenant's namespace that has the same key, or would get it.
	otherKeyHolder string
	// ownKeyErr says why its namespace would not get an S3 key of its own, although each is meant to.
	ownKeyErr error
	// ReleasesKey means that the controller's key for its namespace is bound to an earlier namespace of that name.
	ReleasesKey bool
	// InheritsFolder means that its existing namespace gets access to an earlier folder of a private store.
	InheritsFolder bool

	// These are read only for --full. liveNamespaces has those of the stored namespaces and their ancestors that exist.
	liveNamespaces map[string]metav1.ObjectMeta
	missingClasses []string
	// lacksEtcdModule means that its Tenant had "etcd: true", and lacks that now.
	lacksEtcdModule bool
}

// observeRelated reads what the restores and the installation depend on.
func (p *Planner) observeRelated(ctx context.Context, t *EtcdPlan) error {
	if err := t.findCandidates(); err != nil {
		return err
	}
	steps := []func(context.Context, *EtcdPlan) error{
		p.observeMoves,
		p.prepareStaging,
		p.observeCandidates,
		p.observeClasses,
		p.observeRelease,
	}
	for _, run := range steps {
		if t.readErr == nil {
			t.readErr = run(ctx, t)
		}
	}
	return nil
}

func (t *EtcdPlan) findCandidates() error {
	for _, record := range t.Records {
		if !t.VerdictOf(record).Returns() {
			continue
		}
		cp, err := newControlPlane(record)
		if err != nil {
			return err
		}
		t.candidates = append(t.candidates, cp)
	}
	return nil
}

// observeUsers lists Kamaji's objects once for all etcds.
func (p *Planner) observeUsers(ctx context.Context, etcds []*EtcdPlan) {
	dataStores, controlPlanes, err := p.listKamajiObjects(ctx)
	for _, t := range etcds {
		own := kamaji.DataStoresOf(dataStores, t.Name.Namespace, t.Name.Name)
		t.users = kamaji.UsersOf(controlPlanes, kamaji.DataStoreNames(own))
		t.usersErr = err
	}
}

func (p *Planner) listKamajiObjects(
	ctx context.Context,
) ([]kamajiv1alpha1.DataStore, []kamajiv1alpha1.TenantControlPlane, error) {
	dataStores := &kamajiv1alpha1.DataStoreList{}
	err := client.IgnoreNotFound(p.Reader.List(ctx, dataStores))
	if err != nil && !meta.IsNoMatchError(err) {
		return nil, nil, fmt.Errorf("list DataStores: %w", err)
	}
	finder := &kamaji.Finder{Reader: p.Reader}
	controlPlanes, err := finder.AllControlPlanes(ctx)
	return dataStores.Items, controlPlanes, err
}

// observeNamespaces reads the namespaces that --full may bring back, and the etcd's Tenant.
func (p *Planner) observeNamespaces(ctx context.Context, t *EtcdPlan) error {
	if !p.Full {
		return nil
	}
	names := sets.New(t.Name.Namespace).Insert(tenancy.Ancestors(t.Name.Namespace)...)
	for _, n := range t.StoredNamespaces {
		names.Insert(n.Name).Insert(tenancy.Ancestors(n.Name)...)
	}
	t.liveNamespaces = map[string]metav1.ObjectMeta{}
	for _, name := range sets.List(names) {
		live := &corev1.Namespace{}
		exists, err := p.GetIfExists(ctx, client.ObjectKey{Name: name}, live)
		if err != nil {
			return err
		}
		if exists {
			t.liveNamespaces[name] = live.ObjectMeta
		}
	}
	return p.observeEtcdModule(ctx, t)
}

func (p *Planner) observeEtcdModule(ctx context.Context, t *EtcdPlan) error {
	if !t.Lost().IsEtcdModule() || t.Action != Restore {
		return nil
	}
	live := TenantApplication(t.Name.Namespace)
	_, err := p.GetIfExists(ctx, client.ObjectKeyFromObject(live), live)
	enabled, _, _ := unstructured.NestedBool(live.Object, "spec", install.EtcdModule)
	t.lacksEtcdModule = !enabled
	return err
}
