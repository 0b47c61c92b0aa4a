package conformance

import (
	"os"
	"path/filepath"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"
	"k8s.io/apimachinery/pkg/api/meta"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"sigs.k8s.io/controller-runtime/pkg/client"

	autoscalingv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/autoscaling/v1alpha1"
	gitopsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/gitops/v1alpha1"
	mirrorv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/mirror/v1alpha1"
	opsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/ops/v1alpha1"
)

func TestOurCRDsRefuseBadEdits(t *testing.T)      { refusesBadEdits(t, shared(t, ourCRDs()...)) }
func TestOurCRDsAcceptGoodEdits(t *testing.T)     { acceptsGoodEdits(t, shared(t, ourCRDs()...)) }
func TestOurCRDsAcceptWhatWeWrite(t *testing.T)   { acceptsWhatWeWrite(t, shared(t, ourCRDs()...)) }
func TestOurCRDsSelectByApplication(t *testing.T) { selectsByApplication(t, shared(t, ourCRDs()...)) }

func TestOurCRDsAcceptOurReasons(t *testing.T) { acceptsOurReasons(t, shared(t, ourCRDs()...)) }

func TestUpstreamRefusesBadEdits(t *testing.T)  { refusesBadEdits(t, shared(t, upstreamCRDs(t))) }
func TestUpstreamAcceptsGoodEdits(t *testing.T) { acceptsGoodEdits(t, shared(t, upstreamCRDs(t))) }

func TestUpstreamAcceptsWhatWeWrite(t *testing.T) {
	acceptsWhatWeWrite(t, shared(t, upstreamCRDs(t)))
}

func TestUpstreamAcceptsOurReasons(t *testing.T) { acceptsOurReasons(t, shared(t, upstreamCRDs(t))) }

func TestUpstreamSelectsByApplication(t *testing.T) {
	selectsByApplication(t, shared(t, upstreamCRDs(t)))
}

func TestUpstreamAcceptsThePackage(t *testing.T) {
	dir := upstreamCRDs(t)
	content, err := os.ReadFile(filepath.Join(root(), "examples", "cozystack", "package.yaml"))
	require.NoError(t, err)
	objects := decode(t, content)
	s := shared(t, dir)
	require.Len(t, objects, 3)
	for _, obj := range objects {
		t.Run(obj.GetKind(), func(t *testing.T) {
			if _, err := s.client.IsObjectNamespaced(obj); meta.IsNoMatchError(err) {
				t.Skipf("%s lacks the CRDs of Cozystack's packages: see controller/conformance/README.md", upstreamVariable)
			}
			require.NoError(t, s.client.Create(t.Context(), s.fresh(t, obj), client.DryRunAll))
		})
	}
}

func refusesBadEdits(t *testing.T, s *server) {
	require.GreaterOrEqual(t, len(badEdits), 30)
	for _, e := range badEdits {
		t.Run(e.name, func(t *testing.T) {
			_, err := s.apply(t, e)
			require.Error(t, err, "accepted")
			require.True(t, refused(err), "%v", err)
		})
	}
}

func acceptsGoodEdits(t *testing.T, s *server) {
	for _, e := range goodEdits {
		t.Run(e.name, func(t *testing.T) {
			_, err := s.apply(t, e)
			require.NoError(t, err)
		})
	}
}

// uncheckedGroups are the API groups whose CRDs are missing on one or both sides of the comparison.
var uncheckedGroups = []string{
	"cert-manager.io", "monitoring.coreos.com", "operator.victoriametrics.com", "autoscaling.k8s.io", "argoproj.io", opsv1alpha1.Group,
	gitopsv1alpha1.Group, autoscalingv1alpha1.Group, mirrorv1alpha1.Group, "cilium.io",
}

func acceptsWhatWeWrite(t *testing.T, s *server) {
	for _, w := range written(t) {
		t.Run(w.from, func(t *testing.T) {
			obj := w.obj.DeepCopy()
			namespaced, err := s.client.IsObjectNamespaced(obj)
			if meta.IsNoMatchError(err) {
				require.Contains(t, uncheckedGroups, obj.GroupVersionKind().Group)
				return
			}
			require.NoError(t, err)
			if obj.GetKind() == "CustomResourceDefinition" {
				return
			}
			if namespaced {
				obj.SetNamespace("default")
			}
			require.NoError(t, s.client.Create(t.Context(), obj, client.DryRunAll))
		})
	}
}

func selectsByApplication(t *testing.T, s *server) {
	for _, base := range []string{"job", "backup", "plan"} {
		t.Run(base, func(t *testing.T) {
			obj := s.fresh(t, bases(t)[base])
			app := "app-" + obj.GetName()
			require.NoError(t, unstructured.SetNestedField(obj.Object, app, "spec", "applicationRef", "name"))
			require.NoError(t, s.client.Create(t.Context(), obj))
			list := &unstructured.UnstructuredList{}
			list.SetGroupVersionKind(obj.GroupVersionKind())
			require.NoError(t, s.client.List(t.Context(), list, client.MatchingFields{
				"spec.applicationRef.apiGroup": "apps.cozystack.io", "spec.applicationRef.kind": "Etcd", "spec.applicationRef.name": app,
			}))
			require.Len(t, list.Items, 1)
			require.Equal(t, obj.GetName(), list.Items[0].GetName())
		})
	}
}

// TestBothStoreTheSame compares the stored objects after each good edit, to detect different defaults and dropped fields.
func TestBothStoreTheSame(t *testing.T) {
	theirs := shared(t, upstreamCRDs(t))
	ours := shared(t, ourCRDs()...)
	for _, e := range goodEdits {
		if partial(bases(t)[e.base].GetKind()) {
			continue
		}
		t.Run(e.name, func(t *testing.T) {
			want, err := theirs.apply(t, e)
			require.NoError(t, err)
			got, err := ours.apply(t, e)
			require.NoError(t, err)
			require.Equal(t, content(want), content(got))
		})
	}
}

// partial reports whether our type for the kind has only the fields that we read. Upstream adds its own defaults to those kinds.
func partial(kind string) bool {
	return slices.Contains([]string{"HelmRelease", "TenantControlPlane", "EtcdDefrag"}, kind)
}

// content returns an object without its server-generated metadata.
func content(obj *unstructured.Unstructured) map[string]any {
	return map[string]any{
		"spec": obj.Object["spec"], "status": obj.Object["status"], "labels": obj.GetLabels(), "generation": obj.GetGeneration(),
	}
}
