// Package cozystack sets up an environment like a running Cozystack: a tenant with an etcd installed by Cozystack's own
// chart, the BackupClass with its credentials, and the fake backup driver. The manifests have the facts of v1.8.1. The
// folder application has a fake of its chart for Kubernetes applications.
package cozystack

import (
	"context"
	"embed"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"

	apiextensionsv1 "k8s.io/apiextensions-apiserver/pkg/apis/apiextensions/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/util/yaml"

	etcdv1alpha2 "github.com/cozy-etcd/cozy-etcd/controller/api/etcdoperator/v1alpha2"
	"github.com/cozy-etcd/cozy-etcd/tests/env"
	"github.com/cozy-etcd/cozy-etcd/tests/env/etcdoperator"
	"github.com/cozy-etcd/cozy-etcd/tests/env/kube"
	"github.com/cozy-etcd/cozy-etcd/tests/env/stockdriver"
)

// Tenant is the recorded tenant's namespace.
const Tenant = "tenant-r"

// FormerService is the chart's headless Service, which gives the tenant's members their DNS names until a restore
// replaces them. It simulates an upgraded platform, where etcd-migrate adopted the members from the previous generation
// of the etcd-operator.
const FormerService = "etcd-headless"

const (
	cozystackChart = "cozystack-etcd-application-default-etcd"
	ourChart       = "cozy-etcd-tenant" // of examples/cozystack
)

//go:embed recorded
var recorded embed.FS

func read(file string) string {
	raw, err := recorded.ReadFile("recorded/" + file)
	if err != nil {
		panic(err) // the file is embedded
	}
	return string(raw)
}

// CRDDirs returns the CRD directories that cover all kinds in the recorded manifests.
func CRDDirs(root string) []string {
	return append(kube.CRDDirs(root), filepath.Join(root, "tests", "env", "cozystack", "crds"))
}

// Release returns the tenant's HelmRelease, as its parent chart renders it on each platform upgrade.
func Release() string { return read("helmrelease.yaml") }

// WriteChart writes a chart that renders the recorded tenant objects, and returns their manifest. It uses small keys
// for speed.
func WriteChart(dir string) (manifest string, err error) {
	manifest = read("tenant.yaml")
	for _, rotation := range []string{"Never", "Always"} {
		manifest = strings.ReplaceAll(manifest, "algorithm: RSA, rotationPolicy: "+rotation+", size: 4096",
			"algorithm: ECDSA, rotationPolicy: "+rotation+", size: 256")
	}
	if err := os.MkdirAll(filepath.Join(dir, "templates"), 0o700); err != nil {
		return "", err
	}
	metadata := []byte("{apiVersion: v2, name: etcd, version: 0.0.0}")
	if err := os.WriteFile(filepath.Join(dir, "Chart.yaml"), metadata, 0o600); err != nil {
		return "", err
	}
	return manifest, os.WriteFile(filepath.Join(dir, "templates", "tenant.yaml"), []byte(manifest), 0o600)
}

// Platform is an environment with a fake of Cozystack's built-in driver.
type Platform struct {
	*env.Env
	Driver *stockdriver.Driver
}

// Start starts an environment, installs the platform objects and has Flux install the tenant's etcd. It does not wait
// for that etcd.
func Start(ctx context.Context, o env.Options) (*Platform, error) {
	root, err := env.Root()
	if err != nil {
		return nil, err
	}
	o.CRDDirs = CRDDirs(root)
	e, err := env.Start(ctx, o)
	if err != nil {
		return nil, err
	}

	p := &Platform{Env: e}
	// only our controller's chart installs these
	for _, name := range []string{
		"etcdopsrequests.ops.cozy-etcd.io",
		"etcds.gitops.cozy-etcd.io",
		"etcdautoscalers.autoscaling.cozy-etcd.io",
		"backupmirrors.mirror.cozy-etcd.io",
		"etcdprotections.protection.cozy-etcd.io",
		"etcdrestorereports.protection.cozy-etcd.io",
		"kubernetesprotections.protection.cozy-etcd.io",
	} {
		crd := &apiextensionsv1.CustomResourceDefinition{Name: name}
		if err := e.Client.Delete(ctx, crd); err != nil {
			e.Stop()
			return nil, err
		}
	}
	if err := p.install(ctx, root); err != nil {
		e.Stop()
		return nil, fmt.Errorf("set up Cozystack in environment %s: %w", e.Name, err)
	}
	return p, nil
}

// Stop stops the driver, even in the middle of a job, and then the environment.
func (p *Platform) Stop() {
	p.Driver.Stop()
	p.Env.Stop()
}

func (p *Platform) install(ctx context.Context, root string) error {
	chart := filepath.Join(p.Dir, cozystackChart)
	if _, err := WriteChart(chart); err != nil {
		return err
	}
	p.Flux.SetChart(cozystackChart, chart)
	p.Flux.SetChart(ourChart, filepath.Join(root, "charts", "etcd"))
	p.Flux.SetChart("etcd-controller", filepath.Join(root, "charts", "etcd-controller"))
	for _, namespace := range []string{stockdriver.SourceNamespace, Tenant} {
		if err := p.Namespace(ctx, namespace); err != nil {
			return err
		}
	}
	p.Operator.Faults.Update(func(plan *etcdoperator.Plan) {
		plan.Adopts = func(cluster *etcdv1alpha2.EtcdCluster) string {
			if cluster.Namespace != Tenant || cluster.Spec.Bootstrap != nil {
				return ""
			}
			return FormerService
		}
	})

	filled := strings.NewReplacer("ENDPOINT", p.S3.Endpoint, "BUCKET", p.S3.Bucket, "ACCESS", p.S3.AccessKey, "SECRET",
		p.S3.SecretKey).Replace(read("platform.yaml"))
	if err := p.create(ctx, filled+"\n---\n"+Release()); err != nil {
		return err
	}
	var err error
	p.Driver, err = stockdriver.Start(ctx, stockdriver.Options{Config: p.Config})
	return err
}

func (p *Platform) create(ctx context.Context, manifest string) error {
	documents := yaml.NewYAMLOrJSONDecoder(strings.NewReader(manifest), 4096)
	for {
		o := &unstructured.Unstructured{}
		switch err := documents.Decode(&o.Object); {
		case errors.Is(err, io.EOF):
			return nil
		case err != nil:
			return err
		}
		if err := p.Client.Create(ctx, o); err != nil {
			return err
		}
	}
}
