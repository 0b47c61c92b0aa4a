package recovery

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/types"
	utiljson "k8s.io/apimachinery/pkg/util/json"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy/sealing"
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/tenancy"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/command"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/platform/cozystack"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/platform/kamaji"
)

// Tenants write the stored values, even in a trusted mirror. So --full only passes values to Cozystack's API, as the
// tenant could. It takes no kind, chart or Pod setting from a document.

// etcdModule is the value of a Tenant that gives it an etcd, and also the name of that Etcd application.
const etcdModule = "etcd"

func newApplication(kind, namespace, name string) *unstructured.Unstructured {
	application := &unstructured.Unstructured{}
	application.SetAPIVersion(backupsv1alpha1.DefaultApplicationGroup + "/" + backupsv1alpha1.DefaultApplicationVersion)
	application.SetKind(kind)
	application.SetNamespace(namespace)
	application.SetName(name)
	return application
}

func tenantApplication(namespace string) *unstructured.Unstructured {
	parent, name := tenancy.TenantOf(namespace)
	return newApplication(tenancy.KindTenant, parent, name)
}

// valuesOf returns the values in a stored HelmRelease. They are empty if it has none, or cannot be decoded.
func valuesOf(release *sealing.Object) json.RawMessage {
	spec := struct{ Values json.RawMessage }{Values: json.RawMessage("{}")}
	_ = json.Unmarshal(release.Spec, &spec)
	return spec.Values
}

// createApplication creates an application with stored values, of which overrides replaces some.
func (s *session) createApplication(
	ctx context.Context, t *tenant, application *unstructured.Unstructured, stored []byte, overrides map[string]any,
) error {
	var values map[string]any
	if err := utiljson.Unmarshal(stored, &values); err != nil || values == nil {
		return fmt.Errorf("the copy has no usable values of %s %s: create it yourself",
			application.GetKind(), client.ObjectKeyFromObject(application))
	}
	maps.Copy(values, overrides)
	// These values are the platform's. One of them selects the etcd.
	maps.DeleteFunc(values, func(name string, _ any) bool { return strings.HasPrefix(name, "_") })

	application.Object["spec"] = values
	return s.createIfMissing(ctx, t, application.GetKind(), application)
}

// isEtcdModule reports whether the etcd was the one that a Tenant gets with "etcd: true".
func (t *tenant) isEtcdModule() bool {
	if !t.ofCozystack() || t.name.Name != etcdModule {
		return false
	}
	return t.Document.HelmRelease.Labels[cozystack.LabelApplicationKind] == tenancy.KindEtcd
}

// planEtcdModule notes whether "etcd: true" must be set in the Tenant.
func (p *planner) planEtcdModule(ctx context.Context, t *tenant) error {
	if !t.isEtcdModule() || !t.startsRestore() {
		return nil
	}
	live := tenantApplication(t.name.Namespace)
	if _, err := p.getIfExists(ctx, client.ObjectKeyFromObject(live), live); err != nil {
		return err
	}
	enabled, _, _ := unstructured.NestedBool(live.Object, "spec", etcdModule)
	t.enablesEtcd = !enabled
	return nil
}

// planEtcdApplication plans to install the etcd through Cozystack's API.
func (p *planner) planEtcdApplication(t *tenant) error {
	if !t.isEtcdModule() {
		return errors.New("it was not the Etcd application of its Tenant: " +
			"install it yourself, and run this command again")
	}
	stored := valuesOf(t.Document.HelmRelease)
	checked, err := p.valuesFor(t, stored)
	if err != nil {
		return err
	}
	t.installer = installer{
		description: "create its Etcd application",
		run: func(ctx context.Context, s *session) error {
			application := newApplication(tenancy.KindEtcd, t.name.Namespace, t.name.Name)
			return s.createApplication(ctx, t, application, stored, checked)
		},
	}
	return nil
}

// restoreCozystackTenant creates a Tenant, and waits until Cozystack has prepared its namespace.
//
// A Tenant starts without an etcd. Otherwise Cozystack would install one with default values, and its StorageClass
// could not be changed. The Etcd application comes next, and the Tenant's release then adopts it.
func (s *session) restoreCozystackTenant(ctx context.Context, t *tenant, n *namespacePlan) error {
	if n.missing {
		postponed := map[string]any{etcdModule: false}
		if n.hadComputePlane() {
			postponed[computePlaneModule] = false
		}
		if err := s.createApplication(ctx, t, tenantApplication(n.Name), n.Tenant, postponed); err != nil {
			return err
		}
		const anyEtcd = ""
		if err := s.awaitNamespace(ctx, n.Name, anyEtcd); err != nil {
			return err
		}
	}
	if err := s.addLabels(ctx, n); err != nil {
		return err
	}
	if n == t.home() {
		if err := s.enableEtcd(ctx, t); err != nil {
			return err
		}
	}

	// An application uses the etcd in its namespace's label. The root has no such label, and always uses its own.
	if !n.usesEtcd || !t.isEtcdModule() || n.Name == tenancy.RootNamespace {
		return nil
	}
	return s.awaitNamespace(ctx, n.Name, t.name.Namespace)
}

func (s *session) enableEtcd(ctx context.Context, t *tenant) error {
	if err := s.install(ctx, t); err != nil {
		return err
	}
	if !t.enablesEtcd {
		return nil
	}
	patch := client.RawPatch(types.MergePatchType, []byte(`{"spec":{"etcd":true}}`))
	if err := s.client.Patch(ctx, tenantApplication(t.name.Namespace), patch); err != nil {
		return fmt.Errorf("set etcd: true in its Tenant: %w", err)
	}
	return nil
}

// awaitNamespace waits until a Tenant's namespace exists. If etcdNamespace is set, it must also use that etcd.
func (s *session) awaitNamespace(ctx context.Context, name, etcdNamespace string) error {
	remaining, err := s.await(ctx, func(ctx context.Context) (string, error) {
		namespace := &corev1.Namespace{}
		if exists, err := s.getIfExists(ctx, client.ObjectKey{Name: name}, namespace); !exists {
			return "created the namespace", err
		}
		if etcdNamespace != "" && namespace.Labels[cozystack.LabelNamespaceEtcd] != etcdNamespace {
			return "assigned the namespace to the etcd of " + etcdNamespace, nil
		}
		return "", nil
	})
	if remaining != "" {
		return fmt.Errorf("Cozystack has not %s after %s: check the status of Tenant %s",
			remaining, s.timeout, client.ObjectKeyFromObject(tenantApplication(name)))
	}
	return err
}

// isApplication reports whether the control plane belonged to a Kubernetes application, or to a Tenant's module.
func (cp *controlPlane) isApplication() bool {
	if cp.isComputePlane() {
		return true
	}
	if !cp.ofCozystack() || !strings.HasPrefix(cp.name.Name, tenancy.KubernetesPrefix) {
		return false
	}
	return cp.stored.HelmRelease.Labels[cozystack.LabelApplicationKind] == tenancy.KindKubernetes
}

// placeholder returns a TenantControlPlane without Pods that has the previous key prefix. An application has no value
// for the prefix, but Cluster API's provider adopts this object and keeps its prefix. It must never be deleted as a
// cleanup, because Kamaji would delete the data.
func (cp *controlPlane) placeholder() *unstructured.Unstructured {
	object := kamaji.WholeControlPlane()
	object.SetNamespace(cp.name.Namespace)
	object.SetName(cp.name.Name)
	object.SetLabels(map[string]string{backupsv1alpha1.LabelImported: "true"})
	object.Object["spec"] = map[string]any{
		// The application enables Konnectivity. Kamaji refuses that update unless it has set up the add-on already.
		"addons": map[string]any{"konnectivity": map[string]any{}},
		"controlPlane": map[string]any{
			"deployment": map[string]any{"replicas": int64(0)},
			"service":    map[string]any{"serviceType": string(corev1.ServiceTypeClusterIP)},
		},
		"kubernetes":     map[string]any{"kubelet": map[string]any{}},
		"networkProfile": map[string]any{},
	}

	// These fields are required or immutable, or go into the first certificates.
	for _, field := range []string{
		"dataStore", "dataStoreSchema", "dataStoreUsername", "kubernetes.version",
		"networkProfile.clusterDomain", "networkProfile.serviceCidr", "networkProfile.podCidr",
	} {
		path := strings.Split("spec."+field, ".")
		if value, _, _ := unstructured.NestedString(cp.object.Object, path...); value != "" {
			// This cannot fail, because all parents are maps.
			_ = unstructured.SetNestedField(object.Object, value, path...)
		}
	}
	return object
}

// createApplications creates the Kubernetes applications of --full, once their placeholders exist.
func (s *session) createApplications(ctx context.Context, t *tenant) error {
	for _, cp := range t.controlPlanes {
		if !s.returnsAsApplication(cp) || !cp.inPlace() {
			continue
		}
		if err := s.createKubernetes(ctx, t, cp); err != nil {
			cp.whyNotCreated = command.Explain(err)
		}
	}
	return ctx.Err()
}

func (s *session) returnsAsApplication(cp *controlPlane) bool {
	return s.full && cp.isApplication()
}

// createKubernetes creates an application. Its Talos Secrets come first, or the chart would generate new ones.
func (s *session) createKubernetes(ctx context.Context, t *tenant, cp *controlPlane) error {
	namespace := cp.name.Namespace
	if obstacle := s.creationObstacle(cp); obstacle != "" && !cp.survived {
		return errors.New(obstacle)
	}
	n := t.namespace(namespace)
	if n == nil {
		// An older document describes no namespaces.
		n = &namespacePlan{}
	}

	for _, stored := range n.Secrets {
		if !slices.Contains(tenancy.TalosSecrets(cp.name.Name), stored.Name) {
			continue
		}
		secret := &corev1.Secret{
			ObjectMeta: metav1.ObjectMeta{Namespace: namespace, Name: stored.Name},
			Type:       stored.Type,
			Data:       stored.Data,
		}
		if err := s.createIfMissing(ctx, t, "Secret", secret); err != nil {
			return err
		}
	}

	if cp.isComputePlane() {
		// enableComputePlanes has the Tenant create the rest.
		return nil
	}

	name := strings.TrimPrefix(cp.name.Name, tenancy.KubernetesPrefix)
	application := newApplication(tenancy.KindKubernetes, namespace, name)
	if err := s.createApplication(ctx, t, application, valuesOf(cp.stored.HelmRelease), nil); err != nil {
		return err
	}

	for _, pool := range n.Pools {
		if pool.ControlPlane() != cp.name.Name {
			continue
		}
		workers := newApplication(tenancy.KindPool, namespace, pool.Name)
		if err := s.createApplication(ctx, t, workers, pool.Values, nil); err != nil {
			n.problemf("%s", command.Explain(err))
		}
	}
	return nil
}

// warnOfNodeGroups warns of workers that a later Cozystack would not create.
func (p *planner) warnOfNodeGroups(t *tenant, cp *controlPlane) {
	if !p.full || !cp.ofCozystack() || cp.exists {
		return
	}
	var values struct{ NodeGroups map[string]any }
	if json.Unmarshal(valuesOf(cp.stored.HelmRelease), &values) == nil && len(values.NodeGroups) > 0 {
		t.Warnf("its applications have workers in nodeGroups, which Cozystack ignores from v1.7 on. " +
			"Recover on the lost cluster's version of Cozystack, or create KubernetesNodes for them afterwards")
	}
}
