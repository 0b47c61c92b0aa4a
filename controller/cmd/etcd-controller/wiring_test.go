package main

import (
	"net/http"
	"net/http/httptest"
	"testing"

	"github.com/stretchr/testify/require"
	"k8s.io/apimachinery/pkg/api/meta"
	"k8s.io/client-go/rest"
	ctrl "sigs.k8s.io/controller-runtime"
	"sigs.k8s.io/controller-runtime/pkg/config"

	"github.com/cozy-etcd/cozy-etcd/controller/api"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/controllers/memberhealth"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/controllers/restorecleanup"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/deps"
)

// The process does not restart when a required kind is installed, so a controller that is left out would never run.
func TestControllersOfMembersAreAddedBeforeTheOperatorsCRDsExist(t *testing.T) {
	fakeAPI := httptest.NewServer(http.NotFoundHandler())
	defer fakeAPI.Close()
	noKinds := func(*rest.Config, *http.Client) (meta.RESTMapper, error) { return meta.NewDefaultRESTMapper(nil), nil }
	mgr, err := ctrl.NewManager(&rest.Config{Host: fakeAPI.URL}, ctrl.Options{
		MapperProvider: noKinds,
		Scheme:         api.NewScheme(),
		Controller:     config.Controller{SkipNameValidation: new(true)},
	})
	require.NoError(t, err)

	counted := &counting{Manager: mgr}
	require.NoError(t, (&memberhealth.MemberGuard{}).SetupWithManager(counted, deps.Unguarded))
	require.NoError(t, (&restorecleanup.Seeds{}).SetupWithManager(counted, deps.Unguarded))
	require.Equal(t, 2, counted.added)
}
