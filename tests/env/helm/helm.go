// Package helm provides the helm commands for one environment through the Helm SDK. It returns Helm's errors unchanged.
package helm

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"strings"

	"helm.sh/helm/v3/pkg/action"
	"helm.sh/helm/v3/pkg/chart/loader"
	"helm.sh/helm/v3/pkg/kube"
	"helm.sh/helm/v3/pkg/release"
	"k8s.io/apimachinery/pkg/api/meta"
	"k8s.io/cli-runtime/pkg/resource"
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

// DeleteKept deletes the objects of a release's manifest that an uninstall keeps.
func (c *Client) DeleteKept(namespace, manifest string) error {
	cfg, err := c.configuration(namespace)
	if err != nil {
		return err
	}
	objects, err := cfg.KubeClient.Build(strings.NewReader(manifest), false)
	if err != nil {
		return err
	}
	kept := objects.Filter(func(info *resource.Info) bool {
		annotations, _ := meta.NewAccessor().Annotations(info.Object)
		return annotations[kube.ResourcePolicyAnno] == kube.KeepPolicy
	})
	if len(kept) == 0 {
		return nil
	}
	_, errs := cfg.KubeClient.Delete(kept)
	return errors.Join(errs...)
}

// Purge uninstalls a release, and deletes the objects that it keeps.
func (c *Client) Purge(namespace, name string) error {
	last, err := c.Get(namespace, name)
	if err != nil {
		return err
	}
	if err := c.Uninstall(namespace, name); err != nil {
		return err
	}
	return c.DeleteKept(namespace, last.Manifest)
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
