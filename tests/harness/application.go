package harness

import (
	"context"
	"fmt"
	"path/filepath"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	fluxv2 "github.com/cozy-etcd/cozy-etcd/controller/api/flux/v2"
)

// applicationChart is the name under which Cozystack publishes the chart of its Kubernetes application.
const applicationChart = "cozystack-kubernetes-application-kubevirt-kubernetes"

// InstallApplication creates a namespace with S3 credentials, and the HelmRelease of a Kubernetes application with its
// own etcd. The chart is a fake without a control plane. It does not wait.
func (p *Platform) InstallApplication(ctx context.Context, namespace, name string, members int) (*Tenant, error) {
	t, err := p.PrepareApplication(ctx, namespace, name)
	if err != nil {
		return nil, err
	}
	release, err := t.ApplicationRelease(map[string]any{"etcd": map[string]any{"replicas": members}})
	if err != nil {
		return nil, err
	}
	if err := p.Client.Create(ctx, release); err != nil {
		return nil, fmt.Errorf("install the application %s/%s: %w", namespace, name, err)
	}
	return t, nil
}

// PrepareApplication is InstallApplication without the HelmRelease.
func (p *Platform) PrepareApplication(ctx context.Context, namespace, name string) (*Tenant, error) {
	if err := p.Env.Namespace(ctx, namespace); err != nil {
		return nil, err
	}
	if err := p.CredentialsSecret(ctx, namespace, exampleCredentials); err != nil {
		return nil, err
	}
	p.Flux.SetChart(applicationChart, filepath.Join(p.Root, "tests", "env", "cozystack", "application"))
	return &Tenant{Platform: p, Namespace: namespace, Application: name}, nil
}

// ApplicationRelease returns the HelmRelease in which Cozystack stores the tenant's application with some values.
func (t *Tenant) ApplicationRelease(values map[string]any) (*fluxv2.HelmRelease, error) {
	release, err := exampleObject[fluxv2.HelmRelease](t.Root, "flux", "helmrelease.yaml")
	if err != nil {
		return nil, err
	}
	release.ObjectMeta = metav1.ObjectMeta{Namespace: t.Namespace, Name: t.Release(), Labels: map[string]string{
		"apps.cozystack.io/application.group": "apps.cozystack.io",
		"apps.cozystack.io/application.kind":  "Kubernetes",
		"apps.cozystack.io/application.name":  t.Application,
	}}
	release.Spec.ReleaseName = ""
	release.Spec.Chart.Spec.Chart = applicationChart
	release.Spec.Interval = metav1.Duration{Duration: 5 * time.Minute}
	release.Spec.Values, err = rawValues(values)
	return release, err
}

// Release returns the name of the tenant's HelmRelease.
func (t *Tenant) Release() string {
	if t.Application == "" {
		return ReleaseName
	}
	return "kubernetes-" + t.Application
}

// EtcdName returns the name of the tenant's EtcdCluster.
func (t *Tenant) EtcdName() string {
	if t.Application == "" {
		return ReleaseName
	}
	return t.Release() + "-etcd"
}

// DataStore returns the name of the DataStore of the tenant's etcd.
func (t *Tenant) DataStore() string {
	if t.Application == "" {
		return t.Namespace
	}
	return t.Namespace + "." + t.Release()
}
