package backuprestore

import (
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"path/filepath"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"filippo.io/age"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy/mirror"
	"github.com/cozy-etcd/cozy-etcd/backupstrategy/store/s3"
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	etcdv1alpha2 "github.com/cozy-etcd/cozy-etcd/controller/api/etcdoperator/v1alpha2"
	mirrorv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/mirror/v1alpha1"
	envs3 "github.com/cozy-etcd/cozy-etcd/tests/env/s3"
	"github.com/cozy-etcd/cozy-etcd/tests/harness"
)

// mirrorStore is a second store with Object Lock, behind a private CA. The controller's credentials cannot delete.
type mirrorStore struct {
	t       *testing.T
	tenant  *harness.Tenant
	server  *envs3.Server
	front   *envs3.Proxy
	bucket  mirror.Bucket // with the administrator's credentials
	dataDir string        // the files of the current versions
	uploads sync.RWMutex  // while it is locked, uploads hang
}

const offsiteName = "offsite"

func newMirrorStore(t *testing.T, tenant *harness.Tenant) *mirrorStore {
	t.Helper()
	dir := t.TempDir()
	server, err := envs3.Start(t.Context(), envs3.Options{
		Dir: dir, Binary: filepath.Join(platform.Bin, "versitygw"), Locks: true, Users: true,
	})
	require.NoError(t, err)
	t.Cleanup(server.Stop)
	o := &mirrorStore{t: t, tenant: tenant, server: server, dataDir: filepath.Join(dir, "s3-data", server.Bucket)}
	o.bucket = mirror.Bucket{Prefix: "cluster", Store: s3.New(s3.Config{
		Endpoint: server.Endpoint, Bucket: server.Bucket, ForcePathStyle: true, AccessKeyID: server.AccessKey, SecretAccessKey: server.SecretKey,
	})}
	target, err := url.Parse(server.Endpoint)
	require.NoError(t, err)
	forward := httputil.NewSingleHostReverseProxy(target)
	gate := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.Method == http.MethodPut {
			o.uploads.RLock()
			defer o.uploads.RUnlock()
		}
		forward.ServeHTTP(w, r)
	}))
	t.Cleanup(gate.Close)
	o.front, err = envs3.StartTLSProxy(gate.URL)
	require.NoError(t, err)
	t.Cleanup(o.front.Stop)
	accessKey, secretKey, err := server.WithoutDelete(t.Context())
	require.NoError(t, err)
	createForTest(t, systemSecret(offsiteName, map[string]string{
		etcdv1alpha2.AccessKeyIDKey: accessKey, etcdv1alpha2.SecretAccessKeyKey: secretKey,
	}))
	return o
}

// mirrorFor returns a BackupMirror that selects the tenant, and does not trust the store's CA yet.
func (o *mirrorStore) mirrorFor(key *age.X25519Identity) *mirrorv1alpha1.BackupMirror {
	return &mirrorv1alpha1.BackupMirror{Name: offsiteName, Spec: mirrorv1alpha1.BackupMirrorSpec{
		BackupClassNames:  []string{"etcd-s3"},
		NamespaceSelector: &metav1.LabelSelector{MatchLabels: map[string]string{corev1.LabelMetadataName: o.tenant.Namespace}},
		Encryption:        mirrorv1alpha1.Encryption{Recipients: []mirrorv1alpha1.Recipient{mirrorv1alpha1.Recipient(key.Recipient().String())}},
		Retention:         &mirrorv1alpha1.Retention{MaxAge: "30d"}, ObjectLock: &mirrorv1alpha1.ObjectLock{Period: "1h"},
		Destination: mirrorv1alpha1.Destination{S3: mirrorv1alpha1.S3{
			Endpoint: o.front.Endpoint, Bucket: o.server.Bucket, Key: o.bucket.Prefix, ForcePathStyle: true,
			CredentialsSecretRef: mirrorv1alpha1.SecretRef{Name: offsiteName},
		}},
	}}
}

func (o *mirrorStore) edit(spec string, args ...any) {
	o.t.Helper()
	m := &mirrorv1alpha1.BackupMirror{Name: offsiteName}
	patch := client.RawPatch(types.MergePatchType, fmt.Appendf(nil, `{"spec":`+spec+`}`, args...))
	require.NoError(o.t, platform.Client.Patch(o.t.Context(), m, patch))
}

// await waits until the status of the BackupMirror passes the assertions.
func (o *mirrorStore) await(check func(*assert.CollectT, *mirrorv1alpha1.BackupMirror)) {
	o.t.Helper()
	require.EventuallyWithT(o.t, func(c *assert.CollectT) {
		m := &mirrorv1alpha1.BackupMirror{}
		require.NoError(c, platform.Client.Get(o.t.Context(), client.ObjectKey{Name: offsiteName}, m))
		check(c, m)
	}, time.Minute, harness.Poll)
}

// awaitCondition waits for a condition that describes the current spec. want is its status and its reason.
func (o *mirrorStore) awaitCondition(condition, want, message string) {
	o.t.Helper()
	o.await(func(c *assert.CollectT, m *mirrorv1alpha1.BackupMirror) {
		got := meta.FindStatusCondition(m.Status.Conditions, condition)
		require.NotNil(c, got, "%+v", m.Status)
		assert.Equal(c, want, string(got.Status)+" "+got.Reason, got.Message)
		assert.Equal(c, m.Generation, got.ObservedGeneration)
		assert.Contains(c, got.Message, message)
	})
}

// awaitBackup waits until a Backup is verified and its copy has this state.
func (o *mirrorStore) awaitBackup(name, proof, state string) *backupsv1alpha1.Backup {
	o.t.Helper()
	b := &backupsv1alpha1.Backup{}
	require.EventuallyWithT(o.t, func(c *assert.CollectT) {
		require.NoError(c, platform.Client.Get(o.t.Context(), client.ObjectKey{Namespace: o.tenant.Namespace, Name: name}, b))
		assert.Equal(c, proof+" "+state, b.Labels[backupsv1alpha1.LabelVerification]+" "+b.Labels[mirrorv1alpha1.LabelMirror],
			"%+v", b.Status.Conditions)
	}, time.Minute, harness.Poll)
	require.Equal(o.t, state == mirrorv1alpha1.StateCopied, meta.IsStatusConditionTrue(b.Status.Conditions, mirrorv1alpha1.ConditionMirrored))
	return b
}

func (o *mirrorStore) backUp(name, state string) {
	o.t.Helper()
	_, err := o.tenant.Backup(o.t.Context(), name)
	require.NoError(o.t, err)
	o.awaitBackup(name, backupsv1alpha1.VerificationVerified, state)
}

// sample returns the value of a series of the controller, or -1.
func sample(t require.TestingT, c *harness.Controller, series string) float64 {
	response, err := http.Get(c.Metrics + "/metrics")
	require.NoError(t, err)
	defer func() { _ = response.Body.Close() }()
	text, err := io.ReadAll(response.Body)
	require.NoError(t, err)
	for line := range strings.Lines(string(text)) {
		if rest, found := strings.CutPrefix(line, series+" "); found {
			value, err := strconv.ParseFloat(strings.TrimSpace(rest), 64)
			require.NoError(t, err)
			return value
		}
	}
	return -1
}
