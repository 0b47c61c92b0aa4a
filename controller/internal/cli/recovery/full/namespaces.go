package full

import (
	"context"
	"fmt"
	"path"
	"time"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/apimachinery/pkg/util/wait"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/command"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/recovery/execution"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/recovery/planning"
)

// restoreNamespaces creates the Tenants or namespaces of --full, parents first. A child that fails does not stop the
// etcd's recovery.
func (s *Steps) restoreNamespaces(ctx context.Context, t *execution.Etcd) error {
	for _, n := range t.Namespaces {
		err := s.restoreNamespace(ctx, t, n)
		t.Ready[n.Name] = err == nil
		if t.Ready[n.Name] {
			continue
		}
		if !t.Ready[t.Name.Namespace] {
			return fmt.Errorf("namespace %s: %w", n.Name, err)
		}
		t.Problemf(n, "%s", command.Explain(err))
	}
	var err error
	t.EtcdPlan, err = s.Replan(ctx, t.EtcdPlan)
	return err
}

func (s *Steps) restoreNamespace(ctx context.Context, t *execution.Etcd, n *planning.NamespacePlan) error {
	if t.HasTenants() {
		return s.restoreCozystackTenant(ctx, t, n)
	}
	if !n.Missing {
		return s.addLabels(ctx, n)
	}
	namespace := &corev1.Namespace{Name: n.Name, Labels: n.NewLabels}
	return s.createIfMissing(ctx, t, "Namespace", namespace)
}

func (s *Steps) addLabels(ctx context.Context, n *planning.NamespacePlan) error {
	if len(n.NewLabels) == 0 {
		return nil
	}
	namespace := &corev1.Namespace{}
	if err := s.client.Get(ctx, client.ObjectKey{Name: n.Name}, namespace); err != nil {
		return err
	}
	before := namespace.DeepCopy()
	namespace.Labels = labels.Merge(n.NewLabels, namespace.Labels)
	return s.client.Patch(ctx, namespace, client.MergeFrom(before))
}

// createIfMissing creates an object, and leaves an existing one as it is.
func (s *Steps) createIfMissing(ctx context.Context, t *execution.Etcd, kind string, object client.Object) error {
	name := client.ObjectKeyFromObject(object)
	description := kind + " " + path.Join(name.Namespace, name.Name)
	createErr := s.client.Create(ctx, object)
	if createErr == nil {
		s.printer.Reportf(t, "created %s", description)
		return nil
	}

	// The error need not be AlreadyExists. Admission comes first, and Cozystack's API reports an internal error.
	// That API also reads from a cache, which can lack a Tenant that another etcd's recovery has just created.
	const cacheLag = 5 * time.Second
	const immediately = true
	exists := func(ctx context.Context) (bool, error) { return s.GetIfExists(ctx, name, object) }
	if wait.PollUntilContextTimeout(ctx, time.Second, min(cacheLag, s.Timeout), immediately, exists) != nil {
		return fmt.Errorf("create %s: %w", description, createErr)
	}
	return nil
}
