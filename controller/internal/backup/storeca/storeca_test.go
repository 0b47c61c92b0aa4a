package storeca

import (
	"context"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"io"
	"log"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	nss "golang.org/x/crypto/x509roots/fallback/bundle"
	admissionv1beta1 "k8s.io/api/admissionregistration/v1beta1"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/client/fake"
	"sigs.k8s.io/controller-runtime/pkg/client/interceptor"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy"
	"github.com/cozy-etcd/cozy-etcd/controller/api"
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	etcdv1alpha2 "github.com/cozy-etcd/cozy-etcd/controller/api/etcdoperator/v1alpha2"
	"github.com/cozy-etcd/cozy-etcd/controller/fault"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/location"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/deps"
	envkube "github.com/cozy-etcd/cozy-etcd/tests/env/kube"
	"github.com/cozy-etcd/cozy-etcd/tests/env/servers"
)

// startStore returns an HTTPS server that, like S3, denies a request without credentials. Its certificate is its own CA.
func startStore(t *testing.T) *httptest.Server {
	server := httptest.NewUnstartedServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		w.WriteHeader(http.StatusForbidden)
	}))
	server.Config.ErrorLog = log.New(io.Discard, "", 0)
	server.StartTLS()
	t.Cleanup(server.Close)
	return server
}

func encode(kind string, der []byte) string {
	return string(pem.EncodeToMemory(&pem.Block{Type: kind, Bytes: der}))
}

func writeFile(t *testing.T, text string) string {
	file := filepath.Join(t.TempDir(), "ca.crt")
	require.NoError(t, os.WriteFile(file, []byte(text), 0o600))
	return file
}

func TestTheMountedBundleHasThePrivateCAAndAllPublicRoots(t *testing.T) {
	ca := startStore(t).Certificate()
	b, err := Load(writeFile(t, "# a comment\n"+encode(certificateType, ca.Raw)))
	require.NoError(t, err)
	assert.True(t, strings.HasPrefix(b.mounted, encode(certificateType, ca.Raw)))
	count := 0
	for root := range nss.Roots() {
		count++
		require.True(t, strings.Contains(b.mounted, encode(certificateType, root.Certificate)))
	}
	assert.Greater(t, count, 50)
	assert.Less(t, len(b.mounted)+maxBundleBytes, 1<<20, "the largest bundle fits into a ConfigMap")
	assert.Equal(t, encode(certificateType, ca.Raw), string(b.PEM()), "the controller trusts the CA")
}

func TestInvalidBundlesAreRefused(t *testing.T) {
	good := encode(certificateType, startStore(t).Certificate().Raw)
	for want, text := range map[string]string{
		"no PEM certificate":             "",
		"block 2 of the CA bundle":       good + encode("EC PRIVATE KEY", []byte("secret")),
		"and at most 524288 are allowed": strings.Repeat(good, maxBundleBytes/len(good)+1),
	} {
		_, err := Load(writeFile(t, text))
		assert.ErrorContains(t, err, want)
	}
	_, err := ReadRoots(filepath.Join(t.TempDir(), "missing"))
	assert.ErrorIs(t, err, os.ErrNotExist)
}

func TestTheProbeUsesTheHostOfTheSDK(t *testing.T) {
	for want, store := range map[string]backupstrategy.Destination{
		"https://b.s3.example:9000":  {Endpoint: "https://s3.example:9000", Bucket: "b"},
		"https://s3.example/b":       {Endpoint: "https://s3.example", Bucket: "b", ForcePathStyle: true},
		"https://s3.example/b.c":     {Endpoint: "https://s3.example", Bucket: "b.c"},
		"https://[2001:db8::1]:90/b": {Endpoint: "https://[2001:db8::1]:90", Bucket: "b"},
	} {
		assert.Equal(t, want, bucketURL(store))
	}
}

// fakeCluster is a fake API server that serves the policy API in v1beta1 only. tests/e2e/backuprestore tests the real policy.
type fakeCluster struct {
	noAPI, noPolicy bool
	unbound         bool
	overridden      bool     // a webhook changes AWS_CA_BUNDLE afterwards
	refusePods      []string // namespaces
	refuseConfigMap bool
}

var errQuota = apierrors.NewForbidden(corev1.Resource("objects"), "x", errors.New("exceeded quota"))

func (f fakeCluster) client(t *testing.T) client.Client {
	b := fake.NewClientBuilder().WithScheme(api.NewScheme())
	if !f.noPolicy {
		b.WithObjects(&admissionv1beta1.MutatingAdmissionPolicy{Name: PolicyName, UID: "policy"})
	}
	return b.WithInterceptorFuncs(interceptor.Funcs{
		Get: func(ctx context.Context, c client.WithWatch, key client.ObjectKey, o client.Object, _ ...client.GetOption) error {
			kind := o.GetObjectKind().GroupVersionKind()
			served := !f.noAPI && kind.Version == "v1beta1"
			if kind.Kind == policyKind && !served {
				return &meta.NoKindMatchError{GroupKind: kind.GroupKind()}
			}
			return c.Get(ctx, key, o)
		},
		Apply: func(ctx context.Context, c client.WithWatch, o runtime.ApplyConfiguration, options ...client.ApplyOption) error {
			if f.refuseConfigMap {
				return errQuota
			}
			if len(new(client.ApplyOptions).ApplyOptions(options).DryRun) > 0 {
				return nil
			}
			return c.Apply(ctx, o, options...)
		},
		Create: func(_ context.Context, _ client.WithWatch, o client.Object, options ...client.CreateOption) error {
			require.Contains(t, options, client.DryRunAll)
			return f.admit(o.(*corev1.Pod))
		},
	}).Build()
}

func (f fakeCluster) admit(pod *corev1.Pod) error {
	if slices.Contains(f.refusePods, pod.Namespace) {
		return errQuota
	}
	if f.unbound {
		return nil
	}
	c := &pod.Spec.Containers[0]
	if len(pod.Spec.InitContainers) > 0 {
		c = &pod.Spec.InitContainers[0]
	}
	c.Env = append(c.Env, corev1.EnvVar{Name: "AWS_CA_BUNDLE", Value: "/ca/" + ConfigMapKey})
	if f.overridden {
		c.Env = append(c.Env, corev1.EnvVar{Name: "AWS_CA_BUNDLE", Value: "/other.crt"})
	}
	c.VolumeMounts = []corev1.VolumeMount{{Name: "ca", MountPath: "/ca"}}
	source := &corev1.ConfigMapVolumeSource{Name: ConfigMapName}
	pod.Spec.Volumes = []corev1.Volume{{Name: "ca", ConfigMap: source}}
	return nil
}

func TestJobsAreRefusedOnlyIfTheirPodWouldNotTrustTheStore(t *testing.T) {
	secure := startStore(t)
	plain := httptest.NewServer(http.NotFoundHandler())
	defer plain.Close()
	redirect := httptest.NewServer(http.RedirectHandler(secure.URL, http.StatusTemporaryRedirect))
	defer redirect.Close()
	broken := httptest.NewTLSServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) { panic(http.ErrAbortHandler) }))
	defer broken.Close()
	ca := secure.Certificate()
	private, _ := newBundle([]*x509.Certificate{ca}, nil)
	public, _ := newBundle([]*x509.Certificate{ca}, [][]byte{ca.Raw})
	other, _ := newBundle(nil, nil)
	for name, c := range map[string]struct {
		cluster  fakeCluster
		bundle   *Bundle
		endpoint string
		refusal  string // of both jobs
		retried  string // by a restore; a snapshot is taken anyway
	}{
		"private":                {fakeCluster{}, private, secure.URL, "", ""},
		"private, no API":        {fakeCluster{noAPI: true}, private, secure.URL, "private CA, but the cluster does not serve Mutating", ""},
		"private, no policy":     {fakeCluster{noPolicy: true}, private, secure.URL, "is missing", ""},
		"private, no binding":    {fakeCluster{unbound: true}, private, secure.URL, "did not mount", ""},
		"private, overridden":    {fakeCluster{overridden: true}, private, secure.URL, "did not mount", ""},
		"private, redirected":    {fakeCluster{}, private, redirect.URL, "Write the endpoint with https://", ""},
		"public, no API":         {fakeCluster{noAPI: true}, public, secure.URL, "", ""},
		"public, no binding":     {fakeCluster{unbound: true}, public, secure.URL, "", ""},
		"plain, no API":          {fakeCluster{noAPI: true}, private, plain.URL, "", ""},
		"plain, no ConfigMap":    {fakeCluster{refuseConfigMap: true}, private, plain.URL, "", ""},
		"another CA":             {fakeCluster{}, other, secure.URL, "add its CA to store.caBundle", ""},
		"ConfigMap is refused":   {fakeCluster{refuseConfigMap: true}, private, secure.URL, "exceeded quota", ""},
		"Pod quota is used up":   {fakeCluster{refusePods: []string{"tenant"}}, private, secure.URL, "", ""},
		"Pod quota, no binding":  {fakeCluster{refusePods: []string{"tenant"}, unbound: true}, private, secure.URL, "did not mount", ""},
		"no dry run is possible": {fakeCluster{refusePods: []string{"tenant", "system"}}, private, secure.URL, "", "dry run of a Pod"},
		"store does not answer":  {fakeCluster{}, private, broken.URL, "", "check the store's certificate"},
	} {
		t.Run(name, func(t *testing.T) {
			kube := c.cluster.client(t)
			trust := &Trust{Client: kube, Reader: deps.Uncached{Reader: kube}, Bundle: c.bundle, Namespace: "system"}
			snapshot := &etcdv1alpha2.EtcdSnapshot{Namespace: "tenant"}
			snapshot.Spec.Destination.S3 = &etcdv1alpha2.S3Location{Endpoint: c.endpoint, Bucket: "b"}
			backup := trust.PrepareSnapshot(t.Context(), snapshot)
			restore := trust.PrepareRestore(t.Context(), "tenant", objectAt(c.endpoint), false)
			switch {
			case c.refusal != "":
				for _, err := range []error{backup, restore} {
					require.ErrorContains(t, err, c.refusal)
					assert.Equal(t, fault.Terminal, fault.ClassOf(err))
					assert.Equal(t, backupsv1alpha1.ReasonStoreUntrusted, fault.ReasonOf(err, ""))
				}
			case c.retried != "":
				require.NoError(t, backup)
				require.ErrorContains(t, restore, c.retried)
				assert.Equal(t, fault.Transient, fault.ClassOf(restore))
			default:
				require.NoError(t, errors.Join(backup, restore))
			}
		})
	}
}

func TestARestoreWritesTheConfigMapUnlessItIsADryRun(t *testing.T) {
	server := startStore(t)
	kube := fakeCluster{}.client(t)
	bundle, err := newBundle([]*x509.Certificate{server.Certificate()}, nil)
	require.NoError(t, err)
	trust := &Trust{Client: kube, Reader: deps.Uncached{Reader: kube}, Bundle: bundle}
	from := objectAt(server.URL)
	key := client.ObjectKey{Namespace: "tenant", Name: ConfigMapName}
	written := &corev1.ConfigMap{}

	require.NoError(t, trust.PrepareRestore(t.Context(), "tenant", from, true))
	require.True(t, apierrors.IsNotFound(kube.Get(t.Context(), key, written)))

	require.NoError(t, trust.PrepareRestore(t.Context(), "tenant", from, false))
	require.NoError(t, kube.Get(t.Context(), key, written))
	assert.Equal(t, bundle.mounted, written.Data[ConfigMapKey])
	assert.Equal(t, []metav1.OwnerReference{
		{APIVersion: "admissionregistration.k8s.io/v1beta1", Kind: policyKind, Name: PolicyName, UID: "policy"},
	}, written.OwnerReferences)
}

func TestARealAPIServerWithoutThePolicyAPIIsRecognized(t *testing.T) {
	servers.Need(t)
	bin := servers.Dir()
	const resource = "admissionregistration.k8s.io/v1/mutatingadmission"
	cluster, err := envkube.Start(t.Context(), envkube.Options{Dir: t.TempDir(), Bin: bin, APIServerArgs: []string{
		"--feature-gates=MutatingAdmissionPolicy=false", "--runtime-config=" + resource + "policies=false," + resource + "policybindings=false",
	}})
	require.NoError(t, err)
	defer cluster.Stop()
	kube, err := client.New(cluster.Config, client.Options{Scheme: api.NewScheme()})
	require.NoError(t, err)
	server := startStore(t)
	bundle, err := newBundle([]*x509.Certificate{server.Certificate()}, nil)
	require.NoError(t, err)
	trust := &Trust{Client: kube, Reader: deps.Uncached{Reader: kube}, Bundle: bundle}
	err = trust.PrepareRestore(t.Context(), "default", objectAt(server.URL), false)
	require.ErrorIs(t, err, ErrNoPolicyAPI)
}

func objectAt(endpoint string) location.Source {
	return location.Snapshot(backupstrategy.Destination{Endpoint: endpoint, Bucket: "b"}, "x")
}
