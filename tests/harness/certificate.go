package harness

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/util/wait"
	"sigs.k8s.io/controller-runtime/pkg/client"
)

// SnapshotHost is the name that the operator's snapshot Jobs dial.
func (t *Tenant) SnapshotHost() string { return ReleaseName + "-client." + t.Namespace + ".svc" }

// serverCertificate returns the server Certificate of the tenant's etcd and its DNS names.
func (t *Tenant) serverCertificate(ctx context.Context) (*unstructured.Unstructured, []string, error) {
	c := &unstructured.Unstructured{}
	c.SetAPIVersion("cert-manager.io/v1")
	c.SetKind("Certificate")
	if err := t.Client.Get(ctx, key(t.Namespace, "etcd-server"), c); err != nil {
		return nil, nil, err
	}
	names, _, err := unstructured.NestedStringSlice(c.Object, "spec", "dnsNames")
	return c, names, err
}

// ServerNames returns the DNS names in the tenant's server Certificate.
func (t *Tenant) ServerNames(ctx context.Context) ([]string, error) {
	_, names, err := t.serverCertificate(ctx)
	return names, err
}

// DropSnapshotHost removes that name from the server certificate, as every upgrade of Cozystack's own chart does, and
// waits until the certificate is reissued.
func (t *Tenant) DropSnapshotHost(ctx context.Context) error {
	live, names, err := t.serverCertificate(ctx)
	if err != nil {
		return err
	}
	names = slices.DeleteFunc(names, func(n string) bool { return n == t.SnapshotHost() })
	if err := unstructured.SetNestedStringSlice(live.Object, names, "spec", "dnsNames"); err != nil {
		return err
	}

	applied := &unstructured.Unstructured{Object: map[string]any{
		"apiVersion": live.GetAPIVersion(),
		"kind":       live.GetKind(),
		"metadata":   map[string]any{"namespace": live.GetNamespace(), "name": live.GetName()},
		"spec":       live.Object["spec"],
	}}
	configuration := client.ApplyConfigurationFromUnstructured(applied)
	owner := client.FieldOwner("helm-controller")
	if err := t.Client.Apply(ctx, configuration, owner, client.ForceOwnership); err != nil {
		return fmt.Errorf("remove %s from the server certificate: %w", t.SnapshotHost(), err)
	}

	isReissued := func(ctx context.Context) (bool, error) {
		secret := &corev1.Secret{}
		err := t.Client.Get(ctx, key(t.Namespace, "etcd-server-tls"), secret)
		altNames := strings.Split(secret.Annotations["cert-manager.io/alt-names"], ",")
		return !slices.Contains(altNames, t.SnapshotHost()), err
	}
	return wait.PollUntilContextTimeout(ctx, 100*time.Millisecond, time.Minute, true, isReissued)
}
