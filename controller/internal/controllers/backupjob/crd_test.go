package backupjob

import (
	"context"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	apiextensionsv1 "k8s.io/apiextensions-apiserver/pkg/apis/apiextensions/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/client-go/rest"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/client/apiutil"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/location"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/apis"
	"github.com/cozy-etcd/cozy-etcd/tests/builder"
)

// setStatusSubresource switches the status subresource of Backup and waits until the API server acts accordingly.
func setStatusSubresource(t *testing.T, on bool) {
	t.Helper()
	ctx := context.Background()
	c := platform(t).Client
	crd := &apiextensionsv1.CustomResourceDefinition{}
	require.NoError(t, c.Get(ctx, client.ObjectKey{Name: "backups.backups.cozystack.io"}, crd))
	crd.Spec.Versions[0].Subresources = nil
	if on {
		crd.Spec.Versions[0].Subresources = &apiextensionsv1.CustomResourceSubresources{
			Status: &apiextensionsv1.CustomResourceSubresourceStatus{},
		}
	}
	require.NoError(t, c.Update(ctx, crd))
	probe := builder.Backup("default", "probe").Build()
	require.NoError(t, client.IgnoreAlreadyExists(c.Create(ctx, probe)))
	require.Eventually(t, func() bool {
		served := c.SubResource("status").Get(ctx, probe, &backupsv1alpha1.Backup{}) == nil
		return served == on
	}, time.Minute, 50*time.Millisecond)
	require.NoError(t, c.Delete(ctx, probe))
}

// serveApplications installs a fake of Cozystack's application API.
func serveApplications(t *testing.T) {
	t.Helper()
	ctx := context.Background()
	c := platform(t).Client
	preserve := true
	crd := &apiextensionsv1.CustomResourceDefinition{
		Name: "etcds.apps.cozystack.io",
		Spec: apiextensionsv1.CustomResourceDefinitionSpec{
			Group: "apps.cozystack.io", Scope: apiextensionsv1.NamespaceScoped,
			Names: apiextensionsv1.CustomResourceDefinitionNames{Plural: "etcds", Singular: "etcd", Kind: "Etcd", ListKind: "EtcdList"},
			Versions: []apiextensionsv1.CustomResourceDefinitionVersion{{
				Name: "v1alpha1", Served: true, Storage: true,
				Schema: &apiextensionsv1.CustomResourceValidation{
					OpenAPIV3Schema: &apiextensionsv1.JSONSchemaProps{Type: "object", XPreserveUnknownFields: &preserve},
				},
			}},
		},
	}
	require.NoError(t, c.Create(ctx, crd))
	t.Cleanup(func() { // other tests expect it to be absent
		require.NoError(t, c.Delete(ctx, crd))
		web, err := rest.HTTPClientFor(platform(t).Config)
		require.NoError(t, err)
		require.Eventually(t, func() bool {
			mapper, err := apiutil.NewDynamicRESTMapper(platform(t).Config, web) // a new one, as it remembers what was served
			return err == nil && apis.Missing(mapper, location.ApplicationKind)
		}, time.Minute, 50*time.Millisecond)
	})
	require.Eventually(t, func() bool {
		list := &unstructured.UnstructuredList{}
		list.SetGroupVersionKind(location.ApplicationKind)
		return c.List(ctx, list) == nil
	}, time.Minute, 50*time.Millisecond)
}

func TestApplicationFromCozystacksAPI(t *testing.T) {
	s := newFixture(t)
	serveApplications(t)
	require.Eventually(t, func() bool { return !apis.Missing(platform(t).Client.RESTMapper(), location.ApplicationKind) }, time.Minute,
		50*time.Millisecond)
	s.r.apps = true
	j := s.jobOf("nothing", "nightly")
	s.converge(j)
	s.requireFailed(j, backupsv1alpha1.ReasonApplicationNotFound, `"nothing"`)

	plain := s.job("plain")
	s.converge(plain)
	s.requireWaiting(plain, backupsv1alpha1.ReasonSnapshotRunning, "")
	require.Equal(t, "prod/"+s.namespace+"/etcd/", s.snapshot(plain).Spec.Destination.S3.Key,
		"installed by Helm, without a Cozystack application")
	s.complete(s.snapshot(plain))
	s.converge(plain)

	odd := &backupsv1alpha1.BackupJob{Namespace: s.namespace, Name: "odd", Spec: j.Spec}
	odd.Spec.ApplicationRef.Name = "a/b"
	s.create(odd)
	s.converge(odd)
	s.requireFailed(odd, backupsv1alpha1.ReasonApplicationNotFound, `"a/b"`)

	strategy := s.strategyObject()
	require.NoError(t, s.Get(t.Context(), client.ObjectKeyFromObject(strategy), strategy))
	strategy.Spec.Template.Destination.S3.Key = "{{ .Application.metadata.namespace }}/{{ .Application.metadata.labels.tier }}"
	require.NoError(t, s.Update(t.Context(), strategy))
	application := &unstructured.Unstructured{Object: map[string]any{"spec": map[string]any{"size": "4Gi"}}}
	application.SetGroupVersionKind(location.ApplicationKind)
	application.SetNamespace(s.namespace)
	application.SetName("etcd")
	application.SetLabels(map[string]string{"tier": "gold"})
	s.create(application)
	other := s.job("other")
	s.converge(other)
	require.Equal(t, s.namespace+"/gold/", s.snapshot(other).Spec.Destination.S3.Key)
}

func TestServed(t *testing.T) {
	mapper := platform(t).Client.RESTMapper()
	require.False(t, apis.Missing(mapper, backupsv1alpha1.GroupVersion.WithKind("BackupJob")))
	require.True(t, apis.Missing(mapper, backupsv1alpha1.GroupVersion.WithKind("Nothing")))
}
