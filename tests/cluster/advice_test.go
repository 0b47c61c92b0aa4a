package cluster

import (
	"context"
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/client-go/kubernetes"

	etcdv1alpha2 "github.com/cozy-etcd/cozy-etcd/controller/api/etcdoperator/v1alpha2"
)

// Each case does only what the plugin prints.
func TestAdvice(t *testing.T) {
	t.Run("reinstall", testAdviceAfterAReinstall)
	t.Run("deleted-cluster", testAdviceOnADeletedCluster)
	t.Run("stored-version", func(t *testing.T) { testAdviceOnAStoredVersion(t, 1, func(*tenant) {}) })
	t.Run("member-down", func(t *testing.T) {
		testAdviceOnAStoredVersion(t, 3, func(tn *tenant) { makePending(&cell{tenant: tn, member: tn.follower()}) })
	})
}

// The restore that status advises for a reinstalled etcd has the write that only the change log has.
func testAdviceAfterAReinstall(t *testing.T) {
	owner := connectParallel(t).installLight(t, map[string]any{"replicas": 1}).newPlugin()
	owner.planWithChangeLog()
	base := owner.awaitBaseOtherThan("")
	owner.put("after-the-backup", "logged")
	// The report of a plain restore names the later state as soon as the log has it.
	owner.awaitExit(0, "Later:", "restore", base, "--dry-run")

	require.NoError(t, owner.helm.Purge(owner.namespace, release))
	owner.removeDataStore()
	eventually(t, "the etcd to be gone", func(ctx context.Context) error {
		err := owner.Get(ctx, owner.key(release), &etcdv1alpha2.EtcdCluster{})
		if !apierrors.IsNotFound(err) {
			return unless(false, "the EtcdCluster still exists (%v)", err)
		}
		pods, err := owner.memberPods(ctx)
		if err != nil {
			return err
		}
		return unless(len(pods) == 0, "%d Pods are left", len(pods))
	})
	_, err := owner.helm.Install(t.Context(), owner.namespace, release, chart, owner.values)
	require.NoError(t, err)
	owner.awaitHealthy()

	advice := owner.awaitAdvice("restore ", "status")
	_, status := owner.runForExit("status")
	require.NotContains(t, status, "backup --wait")
	owner.mustRun(advice...)

	owner.awaitHealthy()
	require.Equal(t, "logged", owner.get("after-the-backup"))
}

// The EtcdCluster is deleted under a running control plane, which gets its last write back.
func testAdviceOnADeletedCluster(t *testing.T) {
	c := connectParallel(t)
	c.needKamaji(t)
	owner := c.installLight(t, map[string]any{"replicas": 1}).newPlugin()
	plane := owner.startControlPlane()
	plane.put("note", "in the base")
	owner.planWithChangeLog()
	base := owner.awaitBaseOtherThan("")
	plane.put("note", "logged")
	// A dry run to the present makes the writer flush.
	owner.mustSucceed(owner.restore(base, map[string]any{"recoveryTime": quietMoment(), "dryRun": true}))

	cluster := &etcdv1alpha2.EtcdCluster{ObjectMeta: owner.meta(release)}
	owner.patch(cluster, `{"metadata":{"annotations":{"cozy-etcd.io/allow-deletion":"true"}}}`)
	require.NoError(t, owner.Delete(t.Context(), cluster))
	owner.mustRun(owner.awaitAdvice("restore ", "status")...)

	require.Equal(t, "logged", plane.get("note"))
}

// An object whose version was migrated away returns only once Kubernetes would keep that version. disturb runs before
// the undelete.
func testAdviceOnAStoredVersion(t *testing.T, replicas int, disturb func(*tenant)) {
	const (
		definitions = "/apis/apiextensions.k8s.io/v1/customresourcedefinitions"
		definition  = definitions + "/widgets.example.com"
		allWidgets  = "/apis/example.com/v1/widgets"
		served      = `"served":true,"schema":{"openAPIV3Schema":{"type":"object"}}`
	)
	c := connectParallel(t)
	c.needKamaji(t)
	owner := c.installLight(t, map[string]any{"replicas": replicas, "changes": "Off"}).newPlugin()
	plane := owner.startControlPlane()

	plane.post("/api/v1/namespaces", `{"metadata":{"name":"shop"}}`)
	plane.post(definitions, `{"metadata":{"name":"widgets.example.com"},"spec":{"group":"example.com","scope":"Namespaced",
		"names":{"plural":"widgets","kind":"Widget"},
		"versions":[{"name":"v1beta1","storage":true,`+served+`},{"name":"v1","storage":false,`+served+`}]}}`)
	plane.post("/apis/example.com/v1beta1/namespaces/shop/widgets",
		`{"apiVersion":"example.com/v1beta1","kind":"Widget","metadata":{"name":"blue"}}`)
	owner.mustSucceed(owner.backUp())

	plane.do("the namespace to be deleted", func(ctx context.Context, clients kubernetes.Interface) error {
		err := clients.CoreV1().Namespaces().Delete(ctx, "shop", metav1.DeleteOptions{})
		return unless(apierrors.IsNotFound(err), "it still exists (%v)", err)
	})
	require.NoError(t, plane.jsonPatch(definition, `[{"op":"replace","path":"/spec/versions/0/storage","value":false},
		{"op":"replace","path":"/spec/versions/1/storage","value":true}]`))
	require.NoError(t, plane.jsonPatch(definition+"/status", `[{"op":"replace","path":"/status/storedVersions","value":["v1"]}]`))
	disturb(owner.tenant)

	output := owner.mustRun("undelete", "namespace/shop")
	require.Contains(t, output, "widgets.example.com shop/blue (v1beta1)")
	require.NotContains(t, plane.read(allWidgets), `"blue"`)

	patch := regexp.MustCompile(`kubectl patch crd TYPE --subresource=status --type=json -p '([^']+)'`).FindStringSubmatch(output)
	require.NotNil(t, patch, output)
	require.NoError(t, plane.jsonPatch(definition+"/status", strings.ReplaceAll(patch[1], "VERSION", "v1beta1")))
	owner.mustRun("undelete", "widgets.example.com/blue", "-N", "shop")

	require.Contains(t, plane.read(allWidgets), `"blue"`)
	require.ErrorContains(t, plane.jsonPatch(definition, `[{"op":"remove","path":"/spec/versions/0"}]`), "storedVersions")
}

// post creates an object. It retries, because a CRD is not served at once.
func (p controlPlane) post(path, body string) {
	p.do("a POST to "+path, func(ctx context.Context, clients kubernetes.Interface) error {
		request := clients.Discovery().RESTClient().Post().AbsPath(path).SetHeader("Content-Type", "application/json")
		err := request.Body([]byte(body)).Do(ctx).Error()
		if apierrors.IsAlreadyExists(err) {
			return nil
		}
		return err
	})
}

// jsonPatch returns an error only if the API server finds the result invalid. It retries after any other.
func (p controlPlane) jsonPatch(path, operations string) (refusal error) {
	p.do("a patch of "+path, func(ctx context.Context, clients kubernetes.Interface) error {
		request := clients.Discovery().RESTClient().Patch(types.JSONPatchType).AbsPath(path)
		err := request.Body([]byte(operations)).Do(ctx).Error()
		if apierrors.IsInvalid(err) {
			refusal = err
			return nil
		}
		return err
	})
	return refusal
}

func (p controlPlane) read(path string) string {
	var body []byte
	p.do("a GET of "+path, func(ctx context.Context, clients kubernetes.Interface) (err error) {
		body, err = clients.Discovery().RESTClient().Get().AbsPath(path).DoRaw(ctx)
		return err
	})
	return string(body)
}
