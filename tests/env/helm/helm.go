// Package helm provides the helm commands for one environment through the Helm SDK. It returns Helm's errors unchanged.
package helm

import (
	"context"
	"fmt"
	"net/http"

	"helm.sh/helm/v3/pkg/action"
	"helm.sh/helm/v3/pkg/chart/loader"
	"helm.sh/helm/v3/pkg/release"
	"k8s.io/apimachinery/pkg/api/meta"
	"k8s.io/client-go/discovery"
	"k8s.io/client-go/discovery/cached/memory"
	"k8s.io/client-go/rest"
	"sigs.k8s.io/controller-runtime/pkg/client/apiutil"
)

// FieldManager is the field manager of the helm command.
const FieldManager = "helm"

// Client runs Helm against one API server. It may be used from several goroutines.
type Client struct {
	config    *rest.Config
	mapper    meta.RESTMapper
	discovery discovery.CachedDiscoveryInterface
}

// New returns a client. Kinds are discovered on first use, so charts that install CRDs work too.
func New(config *rest.Config) (*Client, error) {
	cfg := rest.CopyConfig(config)
	cfg.QPS = -1
	cfg.UserAgent = "Helm"
	cfg.Wrap(func(next http.RoundTripper) http.RoundTripper { return fieldManager{next} })
	hc, err := rest.HTTPClientFor(cfg)
	if err != nil {
		return nil, fmt.Errorf("helm client: %w", err)
	}
	mapper, err := apiutil.NewDynamicRESTMapper(cfg, hc)
	if err != nil {
		return nil, fmt.Errorf("helm client: %w", err)
	}
	dc, err := discovery.NewDiscoveryClientForConfigAndClient(cfg, hc)
	if err != nil {
		return nil, fmt.Errorf("helm client: %w", err)
	}
	return &Client{config: cfg, mapper: mapper, discovery: memory.NewMemCacheClient(dc)}, nil
}

// Install is helm install without --wait. chart is a directory or an archive.
func (c *Client) Install(
	ctx context.Context, namespace, name, chart string, values map[string]any,
) (*release.Release, error) {
	cfg, err := c.configuration(namespace)
	if err != nil {
		return nil, err
	}
	ch, err := loader.Load(chart)
	if err != nil {
		return nil, err
	}
	install := action.NewInstall(cfg)
	install.ReleaseName = name
	install.Namespace = namespace
	install.DisableOpenAPIValidation = true
	return install.RunWithContext(ctx, ch, values)
}

// Upgrade is helm upgrade with exactly these values. Previous values are not reused.
func (c *Client) Upgrade(
	ctx context.Context, namespace, name, chart string, values map[string]any,
) (*release.Release, error) {
	cfg, err := c.configuration(namespace)
	if err != nil {
		return nil, err
	}
	ch, err := loader.Load(chart)
	if err != nil {
		return nil, err
	}
	upgrade := action.NewUpgrade(cfg)
	upgrade.Namespace = namespace
	upgrade.ResetValues = true
	upgrade.DisableOpenAPIValidation = true
	return upgrade.RunWithContext(ctx, name, ch, values)
}

// Rollback is helm rollback to a revision.
func (c *Client) Rollback(namespace, name string, revision int) error {
	cfg, err := c.configuration(namespace)
	if err != nil {
		return err
	}
	rollback := action.NewRollback(cfg)
	rollback.Version = revision
	return rollback.Run(name)
}

// Uninstall is helm uninstall --no-hooks: nothing runs a hook's Job here, and Helm would wait for it.
func (c *Client) Uninstall(namespace, name string) error {
	cfg, err := c.configuration(namespace)
	if err != nil {
		return err
	}
	uninstall := action.NewUninstall(cfg)
	uninstall.DisableHooks = true
	_, err = uninstall.Run(name)
	return err
}

// Get returns the latest revision of a release, with its manifest and values.
func (c *Client) Get(namespace, name string) (*release.Release, error) {
	cfg, err := c.configuration(namespace)
	if err != nil {
		return nil, err
	}
	return action.NewGet(cfg).Run(name)
}

func (c *Client) configuration(namespace string) (*action.Configuration, error) {
	cfg := &action.Configuration{}
	quiet := func(string, ...any) {}
	if err := cfg.Init(&getter{Client: c, namespace: namespace}, namespace, "secret", quiet); err != nil {
		return nil, err
	}
	return cfg, nil
}
