package jobcache

import (
	"net/http"
	"sync/atomic"

	"k8s.io/apimachinery/pkg/api/meta"
	"k8s.io/apimachinery/pkg/runtime/schema"
	restclient "k8s.io/client-go/rest"
	"sigs.k8s.io/controller-runtime/pkg/client/apiutil"
)

// StartupMapper allows a cache with per-kind selectors to be created before the CRDs are installed.
//
// While a cache is created, it only asks whether each of these kinds is namespaced. All of them are, so the mapper
// gives that answer for a missing kind too. After CacheCreated, it reports missing kinds as usual, so that watches wait
// for them.
type StartupMapper struct {
	meta.RESTMapper
	created atomic.Bool
}

// Provide is the MapperProvider for the cache's options.
func (m *StartupMapper) Provide(config *restclient.Config, client *http.Client) (meta.RESTMapper, error) {
	var err error
	m.RESTMapper, err = apiutil.NewDynamicRESTMapper(config, client)
	return m, err
}

// CacheCreated makes the mapper report missing kinds from now on.
func (m *StartupMapper) CacheCreated() { m.created.Store(true) }

// RESTMapping implements meta.RESTMapper.
func (m *StartupMapper) RESTMapping(kind schema.GroupKind, versions ...string) (*meta.RESTMapping, error) {
	mapping, err := m.RESTMapper.RESTMapping(kind, versions...)
	if meta.IsNoMatchError(err) && !m.created.Load() {
		return &meta.RESTMapping{Scope: meta.RESTScopeNamespace}, nil
	}
	return mapping, err
}
