package full

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/tenancy"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/command"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/recovery/execution"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/recovery/install"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/recovery/planning"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/recovery/state"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/platform/cozystack"
)

// Tenants write the stored values, even in a trusted mirror. So --full only passes values to Cozystack's API, as the
// tenant could. It takes no kind, chart or Pod setting from a document.

// createApplication creates an application with stored values, of which overrides replaces some.
func (s *Steps) createApplication(
	ctx context.Context, t *execution.Etcd, application *unstructured.Unstructured,
	stored []byte, overrides map[string]any,
) error {
	if err := cozystack.SetValues(application, stored, overrides); err != nil {
		return fmt.Errorf("the copy has %w: create it yourself", err)
	}
	return s.createIfMissing(ctx, t, application.GetKind(), application)
}

// restoreCozystackTenant creates a Tenant, and waits until Cozystack has prepared its namespace.
//
// A Tenant starts without an etcd. Otherwise Cozystack would install one with default values, and its StorageClass
// could not be changed. The Etcd application comes next, and the Tenant's release then adopts it.
func (s *Steps) restoreCozystackTenant(ctx context.Context, t *execution.Etcd, n *planning.NamespacePlan) error {
	if n.Missing {
		postponed := map[string]any{install.EtcdModule: false}
		if n.HadComputePlane() {
			postponed[planning.ComputePlaneModule] = false
		}
		if err := s.createApplication(ctx, t, planning.TenantApplication(n.Name), n.Tenant, postponed); err != nil {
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
	if n == t.Home() {
		if err := s.enableEtcd(ctx, t); err != nil {
			return err
		}
	}

	// An application uses the etcd in its namespace's label. The root has no such label, and always uses its own.
	if !n.UsesEtcd || !t.Lost().IsEtcdModule() || n.Name == tenancy.RootNamespace {
		return nil
	}
	return s.awaitNamespace(ctx, n.Name, t.Name.Namespace)
}

func (s *Steps) enableEtcd(ctx context.Context, t *execution.Etcd) error {
	if values := t.Installer.Application; values != nil {
		application := cozystack.NewApplication(cozystack.KindEtcd, t.Name.Namespace, t.Name.Name)
		if err := s.createApplication(ctx, t, application, values.Stored, values.Overrides); err != nil {
			return err
		}
		s.printer.Reportf(t, "installed, and waiting for it to start")
	}
	if !t.EnablesEtcd {
		return nil
	}
	patch := client.RawPatch(types.MergePatchType, []byte(`{"spec":{"etcd":true}}`))
	if err := s.client.Patch(ctx, planning.TenantApplication(t.Name.Namespace), patch); err != nil {
		return fmt.Errorf("set etcd: true in its Tenant: %w", err)
	}
	return nil
}

// awaitNamespace waits until a Tenant's namespace exists. If etcdNamespace is set, it must also use that etcd.
func (s *Steps) awaitNamespace(ctx context.Context, name, etcdNamespace string) error {
	remaining, err := s.Await(ctx, func(ctx context.Context) (string, error) {
		namespace := &corev1.Namespace{}
		if exists, err := s.GetIfExists(ctx, client.ObjectKey{Name: name}, namespace); !exists {
			return "created the namespace", err
		}
		if etcdNamespace != "" && namespace.Labels[cozystack.LabelNamespaceEtcd] != etcdNamespace {
			return "assigned the namespace to the etcd of " + etcdNamespace, nil
		}
		return "", nil
	})
	if remaining != "" {
		return fmt.Errorf("Cozystack has not %s after %s: check the status of Tenant %s",
			remaining, s.Timeout, client.ObjectKeyFromObject(planning.TenantApplication(name)))
	}
	return err
}

// createApplications creates the Kubernetes applications of --full, once their placeholders exist.
func (s *Steps) createApplications(ctx context.Context, t *execution.Etcd) error {
	for _, cp := range t.ControlPlanes {
		if cp.Rebuilt || !s.ReturnsAsApplication(cp) || !t.InPlace(cp) {
			continue
		}
		if err := s.createKubernetes(ctx, t, cp); err != nil {
			t.Outcome(cp).WhyNotCreated = command.Explain(err)
		}
	}
	return ctx.Err()
}

// createKubernetes creates an application on a shared etcd. Its Talos Secrets and its KamajiControlPlane come first, or
// the chart would generate new Secrets and an empty etcd.
func (s *Steps) createKubernetes(ctx context.Context, t *execution.Etcd, cp *planning.ControlPlane) error {
	namespace := cp.Name.Namespace
	if obstacle := s.CreationObstacle(cp); obstacle != "" && !cp.Survived {
		return errors.New(obstacle)
	}
	n := t.Namespace(namespace)
	if n == nil {
		// An older document describes no namespaces.
		n = &planning.NamespacePlan{}
	}

	for _, stored := range n.Secrets {
		if !slices.Contains(cozystack.TalosSecrets(cp.Name.Name), stored.Name) {
			continue
		}
		secret := &corev1.Secret{
			Namespace: namespace, Name: stored.Name,
			Type: stored.Type,
			Data: stored.Data,
		}
		if err := s.createIfMissing(ctx, t, "Secret", secret); err != nil {
			return err
		}
	}

	if err := s.createIfMissing(ctx, t, "KamajiControlPlane", cp.SharedEtcdClaim()); err != nil {
		return err
	}
	if cp.IsComputePlane() {
		// enableComputePlanes has the Tenant create the rest.
		return nil
	}

	name := strings.TrimPrefix(cp.Name.Name, cozystack.KubernetesReleasePrefix)
	application := cozystack.NewApplication(cozystack.KindKubernetes, namespace, name)
	if err := s.createApplication(ctx, t, application, state.ValuesOf(cp.Stored.HelmRelease), nil); err != nil {
		return err
	}

	for _, pool := range n.Pools {
		if pool.ControlPlane() != cp.Name.Name {
			continue
		}
		workers := cozystack.NewApplication(cozystack.KindPool, namespace, pool.Name)
		if err := s.createApplication(ctx, t, workers, pool.Values, nil); err != nil {
			t.Problemf(n, "%s", command.Explain(err))
		}
	}
	return nil
}
