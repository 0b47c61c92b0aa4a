package liverestore

import (
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/client-go/rest"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/yaml"

	"github.com/cozy-etcd/cozy-etcd/tests/env/helm"
	"github.com/cozy-etcd/cozy-etcd/tests/harness"
)

// manifest is an object of an accident. NAME stands for the accident's name.
type manifest struct {
	resource, name string
	// fields are those besides the metadata, and metadata those besides the name, both as the inside of a YAML mapping.
	fields, metadata string
}

// collections has the URL of each resource that accidents involve.
var collections = map[string]string{
	"namespaces":             "/api/v1/namespaces",
	"persistentvolumes":      "/api/v1/persistentvolumes",
	"clusterroles":           "/apis/rbac.authorization.k8s.io/v1/clusterroles",
	"crds":                   "/apis/apiextensions.k8s.io/v1/customresourcedefinitions",
	"configmaps":             "/api/v1/namespaces/NAME/configmaps",
	"secrets":                "/api/v1/namespaces/NAME/secrets",
	"serviceaccounts":        "/api/v1/namespaces/NAME/serviceaccounts",
	"services":               "/api/v1/namespaces/NAME/services",
	"endpoints":              "/api/v1/namespaces/NAME/endpoints",
	"pods":                   "/api/v1/namespaces/NAME/pods",
	"persistentvolumeclaims": "/api/v1/namespaces/NAME/persistentvolumeclaims",
	"deployments":            "/apis/apps/v1/namespaces/NAME/deployments",
	"replicasets":            "/apis/apps/v1/namespaces/NAME/replicasets",
	"widgets":                "/apis/NAME.example.com/v1/namespaces/NAME/widgets",
}

const (
	claimSpec  = `storageClassName: "", accessModes: [ReadWriteOnce], resources: {requests: {storage: 1Gi}}`
	widgetType = `apiVersion: NAME.example.com/v1, kind: Widget`
)

var (
	namespace      = manifest{resource: "namespaces", name: "NAME"}
	rootCA         = manifest{resource: "configmaps", name: "kube-root-ca.crt"}
	defaultAccount = manifest{resource: "serviceaccounts", name: "default"}
	clusterRole    = manifest{resource: "clusterroles", name: "NAME"}
	settings       = manifest{resource: "configmaps", name: "settings", fields: `data: {color: blue}`}
	finalized      = manifest{resource: "configmaps", name: "finalized", metadata: `finalizers: [example.com/cleanup]`}
	password       = manifest{resource: "secrets", name: "password", fields: `stringData: {value: old}`}
	newPassword    = manifest{resource: "secrets", name: "password", fields: `stringData: {value: new}`}
	service        = manifest{resource: "services", name: "web", fields: `spec: {ports: [{port: 80}]}`}
	addresses      = manifest{resource: "endpoints", name: "web", fields: `subsets: [{addresses: [{ip: 192.0.2.1}]}]`}
	barePod        = manifest{resource: "pods", name: "bare", fields: `spec: {containers: [{name: web, image: web}]}`}
	deployment     = manifest{resource: "deployments", name: "web", fields: `spec: {selector: {matchLabels: {app: web}},
		template: {metadata: {labels: {app: web}}, spec: {containers: [{name: web, image: web}]}}}`}
	retainedVolume = manifest{resource: "persistentvolumes", name: "NAME", fields: `spec: {capacity: {storage: 1Gi},
		accessModes: [ReadWriteOnce], persistentVolumeReclaimPolicy: Retain, hostPath: {path: /NAME}}`}
	dataClaim  = manifest{resource: "persistentvolumeclaims", name: "data", fields: `spec: {volumeName: NAME, ` + claimSpec + `}`}
	newClaim   = manifest{resource: "persistentvolumeclaims", name: "data", fields: `spec: {` + claimSpec + `}`}
	definition = manifest{resource: "crds", name: "widgets.NAME.example.com", fields: `spec: {group: NAME.example.com, scope: Namespaced,
		names: {plural: widgets, kind: Widget}, versions: [{name: v1, served: true, storage: true, schema: {openAPIV3Schema: {type: object}}}]}`}
	customObject      = manifest{resource: "widgets", name: "blue", fields: widgetType}
	otherCustomObject = manifest{resource: "widgets", name: "red", fields: widgetType}
)

// site is the namespace of one accident, together with the cluster-scoped objects that are named after it.
type site struct {
	t            *testing.T
	name         string
	controlPlane *controlPlane
	user         operator
	// expected are the objects that must exist after the recovery, as awaitSettled returns them.
	expected map[string]any
}

func (s site) expand(text string) string { return strings.ReplaceAll(text, "NAME", s.name) }

func (s site) rest() rest.Interface { return s.controlPlane.client.Discovery().RESTClient() }

func (s site) url(m manifest) string { return s.expand(collections[m.resource] + "/" + m.name) }

func (s site) retry(attempt func() error) {
	s.t.Helper()
	require.EventuallyWithT(s.t, func(t *assert.CollectT) { assert.NoError(t, attempt()) }, stepTimeout, harness.Poll)
}

// create retries, because a CRD is not served at once.
func (s site) create(all ...manifest) {
	for _, m := range all {
		text := fmt.Sprintf("{metadata: {name: %s, %s}, %s}", m.name, m.metadata, strings.ReplaceAll(m.fields, "\t", " "))
		body, err := yaml.YAMLToJSON([]byte(s.expand(text)))
		require.NoError(s.t, err)
		s.retry(func() error {
			request := s.rest().Post().AbsPath(s.expand(collections[m.resource])).SetHeader("Content-Type", "application/json")
			return request.Body(body).Do(s.t.Context()).Error()
		})
	}
}

func (s site) get(m manifest) error {
	return s.rest().Get().AbsPath(s.url(m)).Do(s.t.Context()).Error()
}

// awaitDefaults waits for the objects that Kubernetes puts into every namespace.
func (s site) awaitDefaults() {
	s.retry(func() error { return s.get(rootCA) })
	s.retry(func() error { return s.get(defaultAccount) })
}

func (s site) patch(m manifest, patch string) {
	require.NoError(s.t, s.rest().Patch(types.MergePatchType).AbsPath(s.url(m)).Body([]byte(patch)).Do(s.t.Context()).Error())
}

func (s site) delete(m manifest, policy metav1.DeletionPropagation) {
	err := s.rest().Delete().AbsPath(s.url(m)).Param("propagationPolicy", string(policy)).Do(s.t.Context()).Error()
	require.NoError(s.t, client.IgnoreNotFound(err))
}

func (s site) awaitGone(m manifest) {
	require.Eventually(s.t, func() bool { return apierrors.IsNotFound(s.get(m)) }, stepTimeout, harness.Poll, s.url(m)+" is gone")
}

// createAndExpect creates an object in the middle of an accident. It has to return like those from before.
func (s site) createAndExpect(m manifest) {
	s.create(m)
	maps.Copy(s.expected, s.awaitSettled())
}

// deleteAndWait deletes in the background, and sends all requests before it waits. Those are the defaults of kubectl
// delete, and Flux prunes in the same way.
func (s site) deleteAndWait(all ...manifest) {
	for _, m := range all {
		s.delete(m, metav1.DeletePropagationBackground)
	}
	for _, m := range all {
		s.awaitGone(m)
	}
}

func (s site) deleteNamespace() { s.deleteAndWait(namespace) }

// deleteDirectory is a fake kubectl delete -f DIR, for files with one object each. kubectl goes through the files in
// the lexical order of their names, and does not sort the objects by their kinds.
func (s site) deleteDirectory(files map[string]manifest) {
	var ordered []manifest
	for _, name := range slices.Sorted(maps.Keys(files)) {
		ordered = append(ordered, files[name])
	}
	s.deleteAndWait(ordered...)
}

// fluxApplyOrder has the resources that Flux applies first, in its order. All others follow, such as claims.
var fluxApplyOrder = []string{"crds", "namespaces", "clusterroles", "configmaps", "secrets", "services", "deployments"}

// prune is a fake garbage collection of a Flux Kustomization. Flux deletes in the reverse of the order in which it
// applies, so a Namespace is deleted after its contents.
func (s site) prune(all ...manifest) {
	rank := func(m manifest) int {
		if i := slices.Index(fluxApplyOrder, m.resource); i >= 0 {
			return i
		}
		return len(fluxApplyOrder)
	}
	slices.SortStableFunc(all, func(a, b manifest) int { return rank(b) - rank(a) })
	s.deleteAndWait(all...)
}

// deleteAll is kubectl delete --all.
func (s site) deleteAll(resources ...string) {
	for _, resource := range resources {
		objects, err := s.list(resource)
		require.NoError(s.t, err)
		for _, o := range objects {
			s.delete(manifest{resource: resource, name: o.GetName()}, metav1.DeletePropagationBackground)
		}
	}
	s.awaitDefaults()
}

// list returns the site's objects of a resource. There are none if the resource is not served.
func (s site) list(resource string) ([]unstructured.Unstructured, error) {
	body, err := s.rest().Get().AbsPath(s.expand(collections[resource])).DoRaw(s.t.Context())
	if err != nil {
		return nil, client.IgnoreNotFound(err)
	}
	var list struct{ Items []map[string]any }
	if err := json.Unmarshal(body, &list); err != nil {
		return nil, err
	}
	var objects []unstructured.Unstructured
	for _, item := range list.Items {
		o := unstructured.Unstructured{Object: item}
		if o.GetNamespace() == s.name || o.GetName() == s.name || o.GetName() == s.expand(definition.name) {
			objects = append(objects, o)
		}
	}
	return objects, nil
}

// awaitSettled waits for the controllers, and returns the objects that users declared, without their status and versions.
func (s site) awaitSettled() (declared map[string]any) {
	s.retry(func() error {
		declared = map[string]any{}
		for resource := range collections {
			objects, err := s.list(resource)
			if err != nil {
				return err
			}
			for _, o := range objects {
				if err := checkSettled(resource, o); err != nil {
					return err
				}
				if len(o.GetOwnerReferences()) > 0 || o.GetName() == rootCA.name {
					continue
				}
				o.SetResourceVersion("")
				o.SetManagedFields(nil)
				delete(o.Object, "status")
				unstructured.RemoveNestedField(o.Object, "spec", "claimRef", "resourceVersion")
				declared[resource+"/"+o.GetName()] = o.Object
			}
		}
		return nil
	})
	return declared
}

func checkSettled(resource string, o unstructured.Unstructured) error {
	status, _ := o.Object["status"].(map[string]any)
	isStorage := resource == dataClaim.resource || resource == retainedVolume.resource
	if isStorage && status["phase"] != "Bound" {
		return fmt.Errorf("%s %s is %v", resource, o.GetName(), status["phase"])
	}
	if resource == deployment.resource && status["replicas"] == nil {
		return fmt.Errorf("Deployment %s has no Pod", o.GetName())
	}
	return nil
}

const siteChart = "testdata/shop"

func (s site) helm() *helm.Client {
	c, err := helm.New(s.controlPlane.server.Config)
	require.NoError(s.t, err)
	return c
}

func (s site) helmInstall(values map[string]any) {
	_, err := s.helm().Install(s.t.Context(), s.name, "shop", siteChart, values)
	require.NoError(s.t, err)
}

func (s site) helmUninstall() { require.NoError(s.t, s.helm().Uninstall(s.name, "shop")) }

func (s site) helmUpgrade() {
	_, err := s.helm().Upgrade(s.t.Context(), s.name, "shop", siteChart, nil)
	require.NoError(s.t, err)
}
