package installation

import (
	"net/http"
	"net/http/httptest"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	rbacv1 "k8s.io/api/rbac/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apiserver/pkg/admission/plugin/policy/validating"
	"k8s.io/apiserver/pkg/authorization/authorizerfactory"
	"k8s.io/apiserver/pkg/server"
	"k8s.io/apiserver/pkg/util/compatibility"
	"k8s.io/client-go/dynamic"
	"k8s.io/client-go/informers"
	"k8s.io/client-go/kubernetes"
	"k8s.io/client-go/kubernetes/scheme"
	"k8s.io/client-go/rest"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/cozy-etcd/cozy-etcd/tests/env"
	"github.com/cozy-etcd/cozy-etcd/tests/harness"
)

const otherServer = "aggregated-apiserver"

// grantUsualPermissions gives an aggregated API server what its admission plugins need.
func grantUsualPermissions(t *testing.T, e *env.Env) {
	read := []string{"get", "list", "watch"}
	name := metav1.ObjectMeta{Name: otherServer}
	role := &rbacv1.ClusterRole{ObjectMeta: name, Rules: []rbacv1.PolicyRule{
		{APIGroups: []string{""}, Resources: []string{"namespaces"}, Verbs: read},
		{APIGroups: []string{"admissionregistration.k8s.io"}, Resources: []string{"*"}, Verbs: read},
	}}
	binding := &rbacv1.ClusterRoleBinding{
		ObjectMeta: name,
		RoleRef:    rbacv1.RoleRef{Kind: "ClusterRole", Name: otherServer},
		Subjects:   []rbacv1.Subject{{Kind: rbacv1.UserKind, Name: otherServer}},
	}
	require.NoError(t, client.IgnoreAlreadyExists(e.Client.Create(t.Context(), role)))
	require.NoError(t, client.IgnoreAlreadyExists(e.Client.Create(t.Context(), binding)))
}

// startOtherServer starts a server built on k8s.io/apiserver, and waits until it has loaded the cluster's policies.
func startOtherServer(t *testing.T, e *env.Env) http.Handler {
	grantUsualPermissions(t, e)
	asServer := rest.CopyConfig(e.Config)
	asServer.Impersonate.UserName = otherServer
	clients := kubernetes.NewForConfigOrDie(asServer)
	factory := informers.NewSharedInformerFactory(clients, 0)

	plugin, err := validating.NewPlugin(nil)
	require.NoError(t, err)
	plugin.SetExternalKubeClientSet(clients)
	plugin.SetExternalKubeInformerFactory(factory)
	plugin.SetDynamicClient(dynamic.NewForConfigOrDie(asServer))
	plugin.SetRESTMapper(e.Client.RESTMapper())
	plugin.SetUnconditionalAuthorizer(authorizerfactory.NewAlwaysDenyAuthorizer())
	plugin.SetDrainedNotification(t.Context().Done())
	require.NoError(t, plugin.ValidateInitialization())

	config := server.NewConfig(scheme.Codecs)
	config.AdmissionControl = plugin
	config.EffectiveVersion = compatibility.DefaultBuildEffectiveVersion()
	// The test calls the handler directly, so neither of these is used.
	config.ExternalAddress = "aggregated.invalid:443"
	config.LoopbackClientConfig = &rest.Config{Host: config.ExternalAddress}
	other, err := config.Complete(factory).New(otherServer, server.NewEmptyDelegate())
	require.NoError(t, err)
	other.PrepareRun()
	other.RunPostStartHooks(t.Context())

	require.Eventually(t, plugin.WaitForReady, time.Minute, harness.Poll)
	return other.Handler
}

// awaitReadyz waits until the response of a server's /readyz contains a text.
func awaitReadyz(t *testing.T, other http.Handler, want string) {
	t.Helper()
	require.EventuallyWithT(t, func(t *assert.CollectT) {
		response := httptest.NewRecorder()
		other.ServeHTTP(response, httptest.NewRequest(http.MethodGet, "/readyz?verbose", nil))
		require.Contains(t, response.Body.String(), want)
	}, time.Minute, harness.Poll)
}
