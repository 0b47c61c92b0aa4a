package harness

import (
	"context"
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"time"

	apiextensionsv1 "k8s.io/apiextensions-apiserver/pkg/apis/apiextensions/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"sigs.k8s.io/controller-runtime/pkg/client"

	etcdv1alpha2 "github.com/cozy-etcd/cozy-etcd/controller/api/etcdoperator/v1alpha2"
	fluxv2 "github.com/cozy-etcd/cozy-etcd/controller/api/flux/v2"
	kamajiv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/kamaji/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/tests/env/poll"
)

// ReleaseName is the only name that the tenant chart accepts; the EtcdCluster has it too.
const ReleaseName = "etcd"

// Tenant is a namespace with an etcd installed by Flux.
type Tenant struct {
	*Platform
	Namespace string
	// Application is the Kubernetes application whose own etcd that is. If it is empty, the etcd is of charts/etcd.
	Application string
}

// InstallTenant creates a namespace with S3 credentials and a HelmRelease of charts/etcd. It does not wait.
func (p *Platform) InstallTenant(
	ctx context.Context, namespace string, interval time.Duration, values map[string]any,
) (*Tenant, error) {
	if err := p.Env.Namespace(ctx, namespace); err != nil {
		return nil, err
	}
	if err := p.CredentialsSecret(ctx, namespace, exampleCredentials); err != nil {
		return nil, err
	}
	if err := p.issueAhead(ctx, namespace, values); err != nil {
		return nil, err
	}
	t := &Tenant{Platform: p, Namespace: namespace}
	release, err := exampleObject[fluxv2.HelmRelease](p.Root, "flux", "helmrelease.yaml")
	if err != nil {
		return nil, err
	}
	release.Namespace = namespace
	release.Spec.Interval = metav1.Duration{Duration: interval}
	if release.Spec.Values, err = rawValues(values); err != nil {
		return nil, err
	}
	if err := p.Client.Create(ctx, release); err != nil {
		return nil, fmt.Errorf("install the tenant %s: %w", namespace, err)
	}
	return t, nil
}

// Uninstall deletes the release and the objects that it keeps, without waiting. An unused etcd would slow down the next
// test.
func (t *Tenant) Uninstall(ctx context.Context) error {
	last, notInstalled := t.Helm.Get(t.Namespace, t.Release())
	if err := t.DeleteRelease(ctx); err != nil {
		return err
	}
	if notInstalled == nil {
		// The in-use policy may refuse this, which Flux would not report to the test either.
		if err := t.Helm.DeleteKept(t.Namespace, last.Manifest); apierrors.IsForbidden(err) {
			return t.deleteClusterOnceUnused(ctx)
		}
	}
	return nil
}

// deleteClusterOnceUnused repeats the EtcdCluster's deletion in the background, as Flux repeats an uninstall. The
// test's control planes are still being deleted, or its cleanup has yet to delete them.
func (t *Tenant) deleteClusterOnceUnused(ctx context.Context) error {
	cluster, err := t.Cluster(ctx)
	if err != nil {
		return client.IgnoreNotFound(err)
	}
	deleteCluster := func() error {
		err := t.Client.Delete(context.Background(), cluster, client.Preconditions{UID: &cluster.UID})
		if err != nil && !apierrors.IsForbidden(err) {
			return poll.PermanentError{Err: err} // The cluster is gone, or the environment has stopped.
		}
		return err
	}
	go func() { _ = poll.Within(context.Background(), deleteCluster, 10*time.Minute, 2*time.Second) }()
	return nil
}

// DeleteRelease deletes the HelmRelease without waiting.
func (t *Tenant) DeleteRelease(ctx context.Context) error {
	release := &fluxv2.HelmRelease{Namespace: t.Namespace, Name: t.Release()}
	return client.IgnoreNotFound(t.Client.Delete(ctx, release))
}

// Quick returns values that make a tenant start fast: ECDSA keys instead of the default RSA 4096, which take seconds
// each to generate. Changes need approval, so no member restarts unless a test asks for it.
func Quick(replicas int) map[string]any {
	return map[string]any{
		"replicas":     replicas,
		"changes":      "Manual",
		"certificates": map[string]any{"privateKey": map[string]any{"algorithm": "ECDSA", "size": 256}},
	}
}

// SetValues edits the release's values, as a tenant's commit does.
func (t *Tenant) SetValues(ctx context.Context, values map[string]any) error {
	release := &fluxv2.HelmRelease{}
	if err := t.Client.Get(ctx, key(t.Namespace, t.Release()), release); err != nil {
		return err
	}
	before := release.DeepCopy()
	var err error
	if release.Spec.Values, err = rawValues(values); err != nil {
		return err
	}
	return t.Client.Patch(ctx, release, client.MergeFrom(before))
}

func rawValues(values map[string]any) (*apiextensionsv1.JSON, error) {
	raw, err := json.Marshal(values)
	if err != nil {
		return nil, err
	}
	return &apiextensionsv1.JSON{Raw: raw}, nil
}

// CreateControlPlane creates a TenantControlPlane with the prefix /schema/, and waits until its storage is set up.
func (t *Tenant) CreateControlPlane(
	ctx context.Context, name, schema string,
) (*kamajiv1alpha1.TenantControlPlane, error) {
	return t.CreateControlPlaneOn(ctx, t.DataStore(), name, schema)
}

// CreateControlPlaneOn is CreateControlPlane with the DataStore of another tenant.
func (t *Tenant) CreateControlPlaneOn(
	ctx context.Context, dataStore, name, schema string,
) (*kamajiv1alpha1.TenantControlPlane, error) {
	tcp := NewControlPlane(t.Namespace, name, dataStore)
	tcp.Spec.DataStoreSchema = schema
	if err := t.Client.Create(ctx, tcp); err != nil {
		return nil, err
	}
	return tcp, t.Await(ctx, name, tcp, time.Minute, func() bool { return tcp.Status.Storage.Setup.Schema != "" })
}

// NewControlPlane returns a TenantControlPlane with one replica and Kamaji's default prefix.
func NewControlPlane(namespace, name, dataStore string) *kamajiv1alpha1.TenantControlPlane {
	tcp := &kamajiv1alpha1.TenantControlPlane{Namespace: namespace, Name: name}
	tcp.Spec.DataStore = dataStore
	tcp.Spec.Kubernetes.Version = "v1.34.0"
	tcp.Spec.NetworkProfile = &kamajiv1alpha1.NetworkProfile{}
	tcp.Spec.ControlPlane.Service.ServiceType = "ClusterIP"
	tcp.Spec.ControlPlane.Deployment.Replicas = new(int32(1))
	return tcp
}

// Cluster reads the tenant's EtcdCluster.
func (t *Tenant) Cluster(ctx context.Context) (*etcdv1alpha2.EtcdCluster, error) {
	c := &etcdv1alpha2.EtcdCluster{}
	return c, t.Client.Get(ctx, key(t.Namespace, t.EtcdName()), c)
}

// AwaitWhole waits until the operator reports every member of the current generation ready.
func (t *Tenant) AwaitWhole(
	ctx context.Context, replicas int32, timeout time.Duration,
) (*etcdv1alpha2.EtcdCluster, error) {
	c := &etcdv1alpha2.EtcdCluster{}
	err := t.Await(ctx, t.EtcdName(), c, timeout, func() bool {
		p := meta.FindStatusCondition(c.Status.Conditions, etcdv1alpha2.ConditionProgressing)
		if p == nil || p.ObservedGeneration != c.Generation {
			return false
		}
		reconciled := p.Status == metav1.ConditionFalse && p.Reason == etcdv1alpha2.ReasonReconciled
		return reconciled && c.Status.ReadyMembers == replicas
	})
	if err != nil {
		return nil, fmt.Errorf("the etcd of %s does not have %d healthy members after %s: %w; last seen: %s",
			t.Namespace, replicas, timeout, err, describe(c))
	}
	return c, nil
}

func describe(c *etcdv1alpha2.EtcdCluster) string {
	if c.Name == "" {
		return "no EtcdCluster"
	}
	var s strings.Builder
	fmt.Fprintf(&s, "readyMembers=%d", c.Status.ReadyMembers)
	for _, cond := range c.Status.Conditions {
		fmt.Fprintf(&s, " %s=%s/%s", cond.Type, cond.Status, cond.Reason)
	}
	return s.String()
}

// exampleCredentials is the Secret that examples/backup/strategy.yaml names.
const exampleCredentials = "etcd-backup-credentials"

// Example reads a file of examples/ as objects.
func Example(root string, path ...string) ([]*unstructured.Unstructured, error) {
	raw, err := os.ReadFile(filepath.Join(append([]string{root, "examples"}, path...)...))
	if err != nil {
		return nil, err
	}
	return Parse(string(raw))
}
