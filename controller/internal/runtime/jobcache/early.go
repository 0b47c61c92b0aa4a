package jobcache

import (
	"net/http"
	"sync/atomic"

	"k8s.io/apimachinery/pkg/api/meta"
	"k8s.io/apimachinery/pkg/runtime/schema"
	restclient "k8s.io/client-go/rest"
	"sigs.k8s.io/controller-runtime/pkg/client/apiutil"
)

// EarlyMapper lets a cache with selectors be made before their kinds are served: it asks then whether they have namespaces, and all of ours have. Once it is made,
// those who watch are told the truth, and wait.
type EarlyMapper struct {
	meta.RESTMapper
	made atomic.Bool
}

// Provide is the MapperProvider of the cache's options.
func (m *EarlyMapper) Provide(config *restclient.Config, client *http.Client) (meta.RESTMapper, error) {
	var err error
	m.RESTMapper, err = apiutil.NewDynamicRESTMapper(config, client)
	return m, err
}

// Made tells that the cache is there.
func (m *EarlyMapper) Made() { m.made.Store(true) }

// RESTMapping implements meta.RESTMapper.
func (m *EarlyMapper) RESTMapping(kind schema.GroupKind, versions ...string) (*meta.RESTMapping, error) {
	mapping, err := m.RESTMapper.RESTMapping(kind, versions...)
	if meta.IsNoMatchError(err) && !m.made.Load() {
		return &meta.RESTMapping{Scope: meta.RESTScopeNamespace}, nil
	}
	return mapping, err
}
