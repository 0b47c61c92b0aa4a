package helmcontroller

import (
	"fmt"
	"net/http"

	"helm.sh/helm/v3/pkg/action"
	"helm.sh/helm/v3/pkg/chartutil"
	"helm.sh/helm/v3/pkg/kube"
	"k8s.io/apimachinery/pkg/api/meta"
	"k8s.io/client-go/discovery"
	"k8s.io/client-go/discovery/cached/memory"
	"k8s.io/client-go/rest"
	"k8s.io/client-go/tools/clientcmd"
	clientcmdapi "k8s.io/client-go/tools/clientcmd/api"
	"sigs.k8s.io/controller-runtime/pkg/client/apiutil"
)

// FieldManager is the name under which Flux's helm-controller owns fields, in either apply method.
const FieldManager = "helm-controller"

// sdk connects Helm's SDK to one API server. The mapper discovers kinds on first use and caches them, which keeps
// actions cheap.
type sdk struct {
	config    *rest.Config
	mapper    meta.RESTMapper
	discovery discovery.CachedDiscoveryInterface
}

func newSDK(config *rest.Config) (*sdk, error) {
	cfg := rest.CopyConfig(config)
	cfg.QPS = -1 // the client-side limit of five requests a second would dominate every action
	cfg.UserAgent = FieldManager
	cfg.Wrap(func(next http.RoundTripper) http.RoundTripper { return managerName{next} })
	http, err := rest.HTTPClientFor(cfg)
	if err != nil {
		return nil, fmt.Errorf("HTTP client of the Helm SDK: %w", err)
	}
	mapper, err := apiutil.NewDynamicRESTMapper(cfg, http)
	if err != nil {
		return nil, fmt.Errorf("REST mapper of the Helm SDK: %w", err)
	}
	dc, err := discovery.NewDiscoveryClientForConfigAndClient(cfg, http)
	if err != nil {
		return nil, fmt.Errorf("discovery client of the Helm SDK: %w", err)
	}
	return &sdk{config: cfg, mapper: mapper, discovery: memory.NewMemCacheClient(dc)}, nil
}

// configuration returns the configuration for one Helm action. Release records are Secrets in storageNamespace, and
// namespace is the default for rendered objects.
func (s *sdk) configuration(storageNamespace, namespace string, o clientOptions) (*action.Configuration, error) {
	getter := &clientGetter{sdk: s, namespace: namespace}
	cfg := &action.Configuration{}
	if err := cfg.Init(getter, storageNamespace, "secret", o.log); err != nil {
		return nil, fmt.Errorf("start Helm: %w", err)
	}
	inner := kube.New(getter)
	inner.Namespace = namespace
	inner.Log = o.log
	cfg.KubeClient = &helmClient{Client: inner, opts: o}
	if o.serverSide {
		var err error
		if cfg.Capabilities, err = s.helm4Capabilities(); err != nil {
			return nil, fmt.Errorf("discover the API: %w", err)
		}
	}
	return cfg, nil
}

// helm4Capabilities returns what charts see of the Helm 4 in helm-controller, which is the one that applies server-side.
func (s *sdk) helm4Capabilities() (*chartutil.Capabilities, error) {
	s.discovery.Invalidate()
	server, err := s.discovery.ServerVersion()
	if err != nil {
		return nil, err
	}
	capabilities := chartutil.DefaultCapabilities.Copy()
	capabilities.HelmVersion.Version = "v4.2"
	capabilities.KubeVersion = chartutil.KubeVersion{Version: server.GitVersion, Major: server.Major, Minor: server.Minor}
	capabilities.APIVersions, err = action.GetVersionSet(s.discovery)
	return capabilities, err
}

// clientGetter gives Helm the cached clients.
type clientGetter struct {
	*sdk
	namespace string
}

// ToRESTConfig returns a copy, because kubectl's factory modifies it.
func (g *clientGetter) ToRESTConfig() (*rest.Config, error) { return rest.CopyConfig(g.config), nil }

// ToDiscoveryClient returns the cached client. Helm invalidates it before it computes the capabilities.
func (g *clientGetter) ToDiscoveryClient() (discovery.CachedDiscoveryInterface, error) {
	return g.discovery, nil
}

// ToRESTMapper returns a mapper that looks an unknown kind up again, so CRDs installed later are found.
func (g *clientGetter) ToRESTMapper() (meta.RESTMapper, error) { return g.mapper, nil }

// ToRawKubeConfigLoader provides the default namespace. There is no kubeconfig file.
func (g *clientGetter) ToRawKubeConfigLoader() clientcmd.ClientConfig {
	overrides := &clientcmd.ConfigOverrides{Context: clientcmdapi.Context{Namespace: g.namespace}}
	return clientcmd.NewDefaultClientConfig(*clientcmdapi.NewConfig(), overrides)
}

// managerName sets the field manager to helm-controller's. Helm 3 defaults to the program name, and its package
// variable would affect every Helm client in this process.
type managerName struct{ next http.RoundTripper }

// RoundTrip implements http.RoundTripper.
func (m managerName) RoundTrip(r *http.Request) (*http.Response, error) {
	q := r.URL.Query()
	if !q.Has("fieldManager") || q.Get("fieldManager") == FieldManager {
		return m.next.RoundTrip(r)
	}
	q.Set("fieldManager", FieldManager)
	r = r.Clone(r.Context())
	r.URL.RawQuery = q.Encode()
	return m.next.RoundTrip(r)
}
