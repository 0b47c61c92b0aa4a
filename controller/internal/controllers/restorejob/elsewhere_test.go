package restorejob

import (
	"testing"

	"github.com/stretchr/testify/require"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	fluxv2 "github.com/cozy-etcd/cozy-etcd/controller/api/flux/v2"
)

// C75: a release of another namespace is never touched on the word of the tenant's labels. Once a person has suspended it, the restore goes on.
func TestC75AReleaseInAnotherNamespace(t *testing.T) {
	t.Parallel()
	g := newRig(t)
	g.tenant("refused")
	mine := g.helmRelease()
	require.NoError(t, g.admin.Patch(t.Context(), mine, client.RawPatch(types.MergePatchType, []byte(`{"metadata":{"finalizers":null}}`))))
	require.NoError(t, g.admin.Delete(t.Context(), mine))
	g.await(func() bool { return g.helmRelease() == nil })
	release := fluxv2.WholeRelease()
	release.SetNamespace(ownNamespace)
	release.SetName(g.ns)
	release.Object["spec"] = map[string]any{"interval": "5m", "targetNamespace": g.ns, "releaseName": "etcd", "chartRef": map[string]any{"kind": "HelmChart", "name": "etcd"}}
	require.NoError(t, g.admin.Create(t.Context(), release))
	g.patchCluster(`{"metadata":{"labels":{"` + fluxv2.LabelName + `":"` + g.ns + `","` + fluxv2.LabelNamespace + `":"` + ownNamespace + `"}}}`)
	refused := g.finish("refused")
	require.Equal(t, "False/"+backupsv1alpha1.ReasonReleaseUnsafe, condition(refused, "Ready"))
	require.Contains(t, refused.Status.Message, "set spec.suspend to true")

	require.NoError(t, g.admin.Patch(t.Context(), release, client.RawPatch(types.MergePatchType, []byte(`{"spec":{"suspend":true}}`))))
	before := release.GetResourceVersion()
	g.create(newJob("restored"))
	require.Equal(t, okPhase, g.finish("restored").Status.Phase)
	require.NoError(t, g.admin.Get(t.Context(), client.ObjectKeyFromObject(release), release))
	require.Equal(t, before, release.GetResourceVersion())
}
