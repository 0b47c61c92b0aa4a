package check

import (
	"context"
	"crypto/ed25519"
	"crypto/rand"
	"crypto/x509"
	"encoding/pem"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	admissionv1 "k8s.io/api/admissionregistration/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/client/interceptor"

	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/storeca"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/fleet/fleettest"
)

func caValidFor(t *testing.T, days int) string {
	public, private, err := ed25519.GenerateKey(rand.Reader)
	require.NoError(t, err)
	template := &x509.Certificate{NotAfter: fleettest.Now.AddDate(0, 0, days)}
	der, err := x509.CreateCertificate(rand.Reader, template, template, public, private)
	require.NoError(t, err)
	return string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der}))
}

// fakeMount does what the chart's admission policy does.
func fakeMount(pod *corev1.Pod) {
	for _, containers := range [][]corev1.Container{pod.Spec.Containers, pod.Spec.InitContainers} {
		for i := range containers {
			containers[i].Env = []corev1.EnvVar{{Name: "AWS_CA_BUNDLE", Value: "/ca/" + storeca.ConfigMapKey}}
			containers[i].VolumeMounts = []corev1.VolumeMount{{Name: "ca", MountPath: "/ca"}}
		}
	}
	source := &corev1.ConfigMapVolumeSource{Name: storeca.ConfigMapName}
	pod.Spec.Volumes = []corev1.Volume{{Name: "ca", ConfigMap: source}}
}

func TestABrokenPrivateCASetupIsFound(t *testing.T) {
	valid := caValidFor(t, 365)
	for _, c := range []struct{ outcome, finding, bundle, missing string }{
		{passed, "1 private CA and the public roots", valid, ""},
		{warning, "is valid until", valid + caValidFor(t, 5), ""},
		{failed, "Every CA in the bundle has expired", caValidFor(t, -1), ""},
		{failed, "no PEM certificate", "ca.crt", ""},
		{failed, "system/etcd-controller-ca is missing", valid, "etcd-controller-ca"},
		{failed, "Pods, is missing", valid, storeca.PolicyName},
		{failed, "did not mount", valid, "binding"},
		{failed, "has not written ConfigMap a/cozy-etcd-store-ca", valid, storeca.ConfigMapName},
	} {
		tenant := fleettest.NewTenant("a")
		tenant.Others = slices.DeleteFunc([]client.Object{
			deployment(controllerName, "etcd-controller:v1", "--store-ca-bundle=/ca.crt"),
			&corev1.ConfigMap{Namespace: "system", Name: "etcd-controller-ca",
				Data: map[string]string{"ca.crt": c.bundle}},
			&admissionv1.MutatingAdmissionPolicy{Name: storeca.PolicyName},
			&corev1.ConfigMap{
				Namespace: "a", Name: storeca.ConfigMapName, OwnerReferences: []metav1.OwnerReference{{Name: storeca.PolicyName}}},
		}, func(o client.Object) bool { return o.GetName() == c.missing })
		admit := func(_ context.Context, _ client.WithWatch, o client.Object, _ ...client.CreateOption) error {
			if c.missing != "binding" {
				fakeMount(o.(*corev1.Pod))
			}
			return nil
		}
		copies := &metav1.PartialObjectMetadata{APIVersion: "v1", Kind: "ConfigMap"}
		kube := fleettest.Builder(tenant).WithInterceptorFuncs(interceptor.Funcs{Create: admit}).
			WithIndex(copies, "metadata.name", func(o client.Object) []string { return []string{o.GetName()} }).Build()
		var r result
		r.conclude(newChecker(t.Context(), kube, fleettest.Source(kube), "").checkStoreCA(t.Context(), &r))
		require.Equal(t, c.outcome, r.Outcome, "%s: %+v", c.finding, r)
		require.Contains(t, r.Summary+strings.Join(slices.Concat(r.Failures, r.Warnings), "\n"), c.finding)
	}
}
