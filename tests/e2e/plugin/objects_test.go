package plugin

import (
	"encoding/json"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/spf13/cobra"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/cli-runtime/pkg/genericclioptions"
	"k8s.io/cli-runtime/pkg/genericiooptions"
	"k8s.io/client-go/discovery"
	"k8s.io/kubectl/pkg/cmd/apply"
	"k8s.io/kubectl/pkg/cmd/replace"
	cmdutil "k8s.io/kubectl/pkg/cmd/util"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/yaml"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/tests/env/kube"
	"github.com/cozy-etcd/cozy-etcd/tests/harness"
	"github.com/cozy-etcd/cozy-etcd/tests/harness/stage"
)

// kubectlApply runs the code of "kubectl apply --validate=strict -f" on a control plane.
func kubectlApply(t *testing.T, cluster *kube.Cluster, manifest string) error {
	t.Helper()
	dir := t.TempDir()
	file := filepath.Join(dir, "manifest")
	require.NoError(t, os.WriteFile(file, []byte(manifest), 0o600))
	connection := genericclioptions.NewConfigFlags(true)
	connection.KubeConfig = &cluster.Kubeconfig
	connection.CacheDir = &dir
	flags := apply.NewApplyFlags(genericiooptions.IOStreams{Out: io.Discard, ErrOut: io.Discard})
	cmd := &cobra.Command{}
	flags.AddFlags(cmd)
	require.NoError(t, cmd.ParseFlags([]string{"--validate=strict", "-f", file}))
	options, err := flags.ToOptions(cmdutil.NewFactory(connection), cmd, "kubectl", nil)
	require.NoError(t, err)
	require.NoError(t, options.Validate())
	return options.Run()
}

// kubectlReplace runs the code of "kubectl replace -f" on a control plane.
func kubectlReplace(t *testing.T, cluster *kube.Cluster, manifest string) {
	t.Helper()
	dir := t.TempDir()
	file := filepath.Join(dir, "manifest")
	require.NoError(t, os.WriteFile(file, []byte(manifest), 0o600))
	connection := genericclioptions.NewConfigFlags(true)
	connection.KubeConfig = &cluster.Kubeconfig
	connection.CacheDir = &dir
	options := replace.NewReplaceOptions(genericiooptions.IOStreams{Out: io.Discard, ErrOut: io.Discard})
	cmd := &cobra.Command{}
	options.DeleteFlags.AddFlags(cmd)
	cmdutil.AddValidateFlags(cmd)
	cmdutil.AddApplyAnnotationFlags(cmd)
	cmdutil.AddDryRunFlag(cmd)
	require.NoError(t, cmd.ParseFlags([]string{"-f", file}))
	factory := cmdutil.NewFactory(connection)
	require.NoError(t, options.Complete(factory, cmd, nil))
	require.NoError(t, options.Run(factory))
}

// withoutServerFields reads an object, without what differs when it is created again.
func withoutServerFields(t *testing.T, c client.Client, like *unstructured.Unstructured) map[string]any {
	t.Helper()
	o := like.DeepCopy()
	require.NoError(t, c.Get(t.Context(), client.ObjectKeyFromObject(o), o))
	o.Object["metadata"] = map[string]any{"name": o.GetName(), "namespace": o.GetNamespace(), "app": o.GetLabels()["app"]}
	delete(o.Object, "status")
	switch o.GetKind() {
	case "Service":
		unstructured.RemoveNestedField(o.Object, "spec", "clusterIP")
		unstructured.RemoveNestedField(o.Object, "spec", "clusterIPs")
	case "Job":
		unstructured.RemoveNestedField(o.Object, "spec", "selector")
		unstructured.RemoveNestedField(o.Object, "spec", "template", "metadata")
	}
	return o.Object
}

func TestObjectsOfARealControlPlane(t *testing.T) {
	stage.Parallel(t, platform)
	const namespace = "objects"
	ctx := t.Context()
	tenant := stage.Tenant(t, platform, namespace, time.Hour, map[string]any{"replicas": 1})
	stage.ControlPlane(t, tenant, "prod", "schema1")
	cluster, err := platform.TenantAPIServer(ctx, "schema1", namespace, namespace)
	require.NoError(t, err)
	t.Cleanup(cluster.Stop)
	c, err := client.New(cluster.Config, client.Options{})
	require.NoError(t, err)
	applyEventually := func(manifest string) { // a new CRD is served after a moment
		require.EventuallyWithT(t, func(collect *assert.CollectT) {
			assert.NoError(collect, kubectlApply(t, cluster, manifest))
		}, 2*time.Minute, harness.Poll)
	}

	content, err := os.ReadFile("testdata/objects.yaml")
	require.NoError(t, err)
	documents := strings.Split(string(content), "\n---\n")
	applyEventually(strings.Join(documents[:2], "\n---\n"))
	applyEventually(string(content))
	var objects []*unstructured.Unstructured
	var want []map[string]any
	for _, document := range documents[1:] {
		o := &unstructured.Unstructured{}
		require.NoError(t, yaml.Unmarshal([]byte(document), o))
		objects = append(objects, o)
		want = append(want, withoutServerFields(t, c, o))
	}
	stage.Backup(t, tenant, "before")
	for _, o := range slices.Backward(objects) {
		require.NoError(t, c.Delete(ctx, o, client.PropagationPolicy(metav1.DeletePropagationBackground)))
		require.Eventually(t, func() bool {
			return apierrors.IsNotFound(c.Get(ctx, client.ObjectKeyFromObject(o), o.DeepCopy()))
		}, 2*time.Minute, harness.Poll)
	}
	stage.Backup(t, tenant, "after")
	u := admin(t, namespace)

	assert.Regexp(t, `objects/prod +deployments +shop +web +removed`, u.exits(3, "diff", "before", "after", "-N", "shop").stdout)
	assert.Contains(t, u.exits(3, "diff", "before", "after", "cm/settings").stdout, "\n-kind: ConfigMap\n")
	u.exits(5, "get", "after", "cm/settings")

	applyEventually(u.exits(0, "get", "before", "crd", "widgets.example.com").stdout)
	require.Eventually(t, func() bool {
		return c.Create(ctx, objects[len(objects)-1].DeepCopy(), client.DryRunAll, client.FieldValidation("Ignore")) == nil
	}, 2*time.Minute, harness.Poll, "the CRD is not served again")
	applyEventually(u.exits(0, "get", "before", "cm/settings", "deploy/web", "wd/big", "-N", "shop", "--control-plane", "prod").stdout)
	applyEventually(u.exits(0, "get", "before", "svc,jobs,ing,secrets", "-N", "shop", "-o", "json", "--show-secrets").stdout)
	applyEventually(u.exits(0, "get", "before", "devicetaintrules/broken").stdout)
	require.ErrorContains(t, kubectlApply(t, cluster, u.exits(0, "get", "before", "secret/password").stdout), "base64")
	for i, o := range objects {
		assert.Equal(t, want[i], withoutServerFields(t, c, o), o.GetKind())
	}

	t.Run("replace reverts objects as the manual says", func(t *testing.T) {
		guide, err := os.ReadFile(filepath.Join(platform.Root, "docs", "guides", "undelete.md"))
		require.NoError(t, err)
		require.Regexp(t, `cozy-etcd get .* deploy/web .* replace -f -`, string(guide))
		web := &appsv1.Deployment{}
		require.NoError(t, c.Get(ctx, client.ObjectKey{Namespace: "shop", Name: "web"}, web))
		pod := &web.Spec.Template.Spec
		pod.NodeSelector = map[string]string{"added": "later"}
		pod.Containers[0].Image = "later"
		pod.Containers[0].Env = append(pod.Containers[0].Env, corev1.EnvVar{Name: "ADDED"})
		require.NoError(t, c.Update(ctx, web))

		kubectlReplace(t, cluster, admin(t, namespace).exits(0, "get", "before", "deploy,svc,wd", "-N", "shop").stdout)

		for i, o := range objects {
			assert.Equal(t, want[i], withoutServerFields(t, c, o), o.GetKind())
		}
	})
	t.Run("every stored object can be printed", func(t *testing.T) {
		var counts struct{ Items []struct{ Resource string } }
		require.NoError(t, json.Unmarshal([]byte(admin(t, namespace).exits(0, "ls", "before", "-o", "json").stdout), &counts))
		require.Greater(t, len(counts.Items), 15)
		var resources []string
		for _, row := range counts.Items {
			resources = append(resources, row.Resource)
		}
		r := admin(t, namespace).exits(0, "get", "before", strings.Join(slices.Compact(resources), ","))
		assert.NotContains(t, r.stderr, "protobuf fields")
	})
	t.Run("every spelling in discovery is known", func(t *testing.T) {
		admin(t, namespace).exits(0, "ls", "before", strings.Join(builtInSpellings(t, cluster), ","))
	})
	t.Run("a tenant needs credentials and an endpoint", func(t *testing.T) {
		u := tenantUser(t, namespace)
		assert.Contains(t, u.exits(4, "ls", "before").stderr, "--endpoint")
		assert.Contains(t, u.exits(4, "ls", "before", "--endpoint", platform.S3.Endpoint).stderr, "AWS_ACCESS_KEY_ID")
		u = u.with("AWS_ACCESS_KEY_ID="+platform.S3.AccessKey, "AWS_SECRET_ACCESS_KEY="+platform.S3.SecretKey)
		assert.Contains(t, u.exits(0, "get", "before", "cm/settings", "--endpoint", platform.S3.Endpoint).stdout, "name: settings")
		assert.Contains(t, u.exits(0, "inspect", "before", "--endpoint", platform.S3.Endpoint).stdout, "trailed: true")
	})
	t.Run("import recreates a deleted Backup", func(t *testing.T) {
		backup := &backupsv1alpha1.Backup{Namespace: namespace, Name: "before"}
		require.NoError(t, platform.Client.Delete(ctx, backup))
		require.Eventually(t, func() bool {
			return apierrors.IsNotFound(platform.Client.Get(ctx, client.ObjectKeyFromObject(backup), backup))
		}, time.Minute, harness.Poll)
		u := admin(t, namespace).with("AWS_ACCESS_KEY_ID="+platform.S3.AccessKey, "AWS_SECRET_ACCESS_KEY="+platform.S3.SecretKey)
		assert.Contains(t, u.exits(0, "import", "--class", "etcd-s3", "-n", namespace).stdout, "1 imported, 1 already present")
		u.exits(0, "get", "before", "cm/settings")
	})
}

// builtInSpellings returns the plural, singular, kind and short names of each stable built-in resource that is stored.
func builtInSpellings(t *testing.T, cluster *kube.Cluster) (words []string) {
	lists, err := discovery.NewDiscoveryClientForConfigOrDie(cluster.Config).ServerPreferredResources()
	require.NoError(t, err)
	for _, list := range lists {
		for _, r := range list.APIResources {
			if slices.Contains(r.Verbs, "watch") && !strings.Contains(list.GroupVersion, "beta") {
				words = append(append(words, r.Name, r.SingularName, r.Kind), r.ShortNames...)
			}
		}
	}
	require.Contains(t, words, "cm")
	return words
}
