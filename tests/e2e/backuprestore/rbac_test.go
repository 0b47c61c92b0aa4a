package backuprestore

import (
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"
	authorizationv1 "k8s.io/api/authorization/v1"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/cozy-etcd/cozy-etcd/tests/harness"
)

// The chart's ServiceAccount has only the permissions that the controller needs. In particular, it cannot list Secrets.
func TestLeastPrivilege(t *testing.T) {
	for _, c := range []struct {
		verb, group, resource, namespace string
		allowed                          bool
	}{
		{"get", "", "secrets", "tenant-x", true},
		{"list", "", "secrets", "tenant-x", false},
		{"watch", "", "secrets", "", false},
		{"create", "", "secrets", "tenant-x", true}, // a deleted application's, as the policy on writes allows
		{"patch", "", "secrets", "tenant-x", false},
		{"create", "", "secrets", harness.SystemNamespace, true}, // next to the checkpoints
		{"list", "", "secrets", harness.SystemNamespace, false},
		{"create", "", "events", harness.SystemNamespace, true}, // for leader election
		{"create", "", "events", "tenant-x", false},
		{"list", "", "events", "tenant-x", false},
		{"create", "batch", "jobs", harness.SystemNamespace, true}, // workers
		{"patch", "batch", "jobs", harness.SystemNamespace, false},
		{"create", "batch", "jobs", "tenant-x", false},
		{"delete", "batch", "jobs", "tenant-x", true}, // a returning pool's, likewise
		{"delete", "", "pods", "tenant-x", true},      // a single member, whose eviction no disruption budget allows
		{"create", "", "configmaps", "tenant-x", true},
		{"delete", "", "configmaps", "tenant-x", false},
		{"list", "", "configmaps", "tenant-x", false},
		{"list", "kamaji.clastix.io", "tenantcontrolplanes", "", true},
		{"patch", "kamaji.clastix.io", "tenantcontrolplanes", "tenant-x", true}, // to scale one to zero during a restore
		{"patch", "apps", "deployments", "tenant-x", false},
		{"delete", "", "persistentvolumeclaims", "tenant-x", true}, // only a restore's temporary ones, as a policy ensures
		{"patch", "", "persistentvolumes", "", true},
		{"delete", "", "persistentvolumes", "", false},
		{"delete", "etcd-operator.cozystack.io", "etcdclusters", "tenant-x", true},
		{"delete", "etcd-operator.cozystack.io", "etcdmembers", "tenant-x", true}, // to replace a member
		{"delete", "backups.cozystack.io", "backups", "tenant-x", true},
		{"delete", "backups.cozystack.io", "plans", "tenant-x", true}, // the delegate of a Kubernetes application's Plan
		{"delete", "helm.toolkit.fluxcd.io", "helmreleases", "tenant-x", false},
		{"patch", "helm.toolkit.fluxcd.io", "helmreleases", "tenant-x", true},
		{"patch", "cert-manager.io", "certificates", "tenant-x", false}, // only those named etcd-server
		{"list", "cert-manager.io", "certificates", "tenant-x", false},
		{"*", "*", "*", "", false},
	} {
		review := &authorizationv1.SubjectAccessReview{Spec: authorizationv1.SubjectAccessReviewSpec{
			User:               "system:serviceaccount:" + harness.SystemNamespace + ":etcd-controller",
			Groups:             []string{"system:serviceaccounts", "system:authenticated"},
			ResourceAttributes: &authorizationv1.ResourceAttributes{Verb: c.verb, Group: c.group, Resource: c.resource, Namespace: c.namespace},
		}}
		require.NoError(t, platform.Client.Create(t.Context(), review))
		require.Equal(t, c.allowed, review.Status.Allowed, "%s %s.%s in %q", c.verb, c.resource, c.group, c.namespace)
	}
}

// Every object in examples/ is accepted unchanged, with strict field validation.
func TestExamplesApply(t *testing.T) {
	require.NoError(t, platform.Env.Namespace(t.Context(), "examples"))
	files, err := filepath.Glob(filepath.Join(platform.Root, "examples", "*", "*.yaml"))
	require.NoError(t, err)
	for _, file := range files {
		folder := filepath.Base(filepath.Dir(file))
		name := filepath.Base(file)
		if folder == "values" {
			continue // chart values, which controller/conformance renders
		}
		if name == "allow-etcd-to-store.yaml" {
			continue // needs Cilium's CRDs
		}
		if name == "package.yaml" {
			continue // needs Cozystack's CRDs, against which controller/conformance checks it
		}
		objects, err := harness.Example(platform.Root, folder, name)
		require.NoError(t, err)
		require.NotEmpty(t, objects, file)
		for _, o := range objects {
			require.NoError(t, create(t, o), file)
		}
	}
	require.Greater(t, len(files), 8)
}

func create(t *testing.T, o *unstructured.Unstructured) error {
	t.Helper()
	mapping, err := platform.Client.RESTMapper().RESTMapping(o.GroupVersionKind().GroupKind(), o.GroupVersionKind().Version)
	if err != nil {
		return err
	}
	o = o.DeepCopy()
	o.SetName("example-" + o.GetName()) // the shared environment already has some of these names
	if mapping.Scope.Name() == meta.RESTScopeNameNamespace {
		o.SetNamespace("examples")
	}
	return platform.Client.Create(t.Context(), o, client.DryRunAll, client.FieldValidation(metav1.FieldValidationStrict))
}
