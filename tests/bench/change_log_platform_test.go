package bench

import (
	"context"
	"crypto/sha256"
	"crypto/tls"
	"encoding/json"
	"fmt"
	"io"
	"math/rand/v2"
	"net"
	"path/filepath"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/util/cert"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy/changelog"
	"github.com/cozy-etcd/cozy-etcd/backupstrategy/changelog/changelogtest"
	etcdv1alpha2 "github.com/cozy-etcd/cozy-etcd/controller/api/etcdoperator/v1alpha2"
	"github.com/cozy-etcd/cozy-etcd/tests/env"
	"github.com/cozy-etcd/cozy-etcd/tests/env/etcdserver"
	"github.com/cozy-etcd/cozy-etcd/tests/env/s3"
	"github.com/cozy-etcd/cozy-etcd/tests/harness"
	"github.com/cozy-etcd/cozy-etcd/tests/harness/stage"
)

const loggedNamespace = "logged"

// loggedPlatform has a real API server and store, and EtcdClusters that are assigned to the writer. One real etcd behind a TLS proxy
// answers for all of them, so each has its own connection, watch and log, but all get the same events. No controller runs.
type loggedPlatform struct {
	largePlatform
	etcd     *etcdserver.Server
	interval time.Duration
	pair     tls.Certificate
	// proxied is false if the writer connects to etcd directly, without TLS.
	proxied bool
}

func newLoggedPlatform(b *testing.B, etcds int, interval time.Duration, proxied bool) *loggedPlatform {
	b.Helper()
	stage.Silence()
	ctx := b.Context()
	e, err := env.Start(ctx, env.Options{Name: "change-log", NoOperator: true, NoFlux: true, NoKamaji: true, NoCertManager: true})
	require.NoError(b, err)
	b.Cleanup(e.Stop)
	g := &loggedPlatform{interval: interval, proxied: proxied}
	g.applications = etcds
	g.Platform, err = harness.Prepare(ctx, e)
	require.NoError(b, err)

	chain, key, err := cert.GenerateSelfSignedCertKey("etcd", nil, []string{"*.etcd." + loggedNamespace + ".svc"})
	require.NoError(b, err)
	g.pair, err = tls.X509KeyPair(chain, key)
	require.NoError(b, err)
	require.NoError(b, e.Namespace(ctx, loggedNamespace))
	require.NoError(b, g.Client.Create(ctx, &corev1.Secret{
		Namespace: loggedNamespace, Name: "tls",
		Data: map[string][]byte{"ca.crt": chain, corev1.TLSCertKey: chain, corev1.TLSPrivateKeyKey: key},
	}))
	require.NoError(b, g.Client.Create(ctx, &corev1.Secret{
		Namespace: harness.SystemNamespace, Name: "cozy-etcd-change-log-key",
		Data: map[string][]byte{"key.pem": changelogtest.PrivatePEM()},
	}))
	require.NoError(b, g.Client.Create(ctx, &corev1.ConfigMap{
		Namespace: harness.SystemNamespace, Name: "cozy-etcd-change-log-keys",
		Data: map[string]string{"keys.pem": string(changelogtest.Signer().PublicPEM())},
	}))
	g.each(b, etcds, g.assign)
	return g
}

func (g *loggedPlatform) startEtcd(b *testing.B, flags ...string) *etcdserver.Server {
	b.Helper()
	s, err := etcdserver.Start(b.Context(), filepath.Join(g.Bin, "etcd-3.6.11"), filepath.Join(b.TempDir(), "data"), flags...)
	require.NoError(b, err)
	b.Cleanup(s.Stop)
	return s
}

// watch makes the next writer start new logs of an etcd.
func (g *loggedPlatform) watch(b *testing.B, etcd *etcdserver.Server) {
	b.Helper()
	address := etcd.Address
	if g.proxied {
		address = terminateTLS(b, g.pair, address)
	}
	g.etcd = etcd
	g.resolve = "--etcd-resolve=*=" + address
	states := &corev1.ConfigMapList{}
	require.NoError(b, g.Client.List(b.Context(), states, client.HasLabels{"cozy-etcd.io/change-log"}))
	for _, state := range states.Items {
		if state.Data["logs"] != "" {
			delete(state.Data, "logs")
			require.NoError(b, g.Client.Update(b.Context(), &state))
		}
	}
}

// terminateTLS forwards connections to a plaintext address, and returns its own.
func terminateTLS(b *testing.B, pair tls.Certificate, to string) string {
	b.Helper()
	listener, err := tls.Listen("tcp", "127.0.0.1:0", &tls.Config{
		Certificates: []tls.Certificate{pair}, NextProtos: []string{"h2"}, ClientAuth: tls.RequestClientCert,
	})
	require.NoError(b, err)
	b.Cleanup(func() { _ = listener.Close() })
	pipe := func(from, to net.Conn) {
		_, _ = io.Copy(to, from)
		_ = to.Close()
	}
	go func() {
		for {
			front, err := listener.Accept()
			if err != nil {
				return
			}
			back, err := net.Dial("tcp", to)
			if err != nil {
				_ = front.Close()
				continue
			}
			go pipe(front, back)
			go pipe(back, front)
		}
	}()
	return listener.Addr().String()
}

// assign creates an EtcdCluster, its member, and the state that the controller would write.
func (g *loggedPlatform) assign(ctx context.Context, i int) error {
	name := fmt.Sprint("etcd-", i)
	secret := &corev1.LocalObjectReference{Name: "tls"}
	cluster := &etcdv1alpha2.EtcdCluster{Namespace: loggedNamespace, Name: name}
	cluster.Spec.Version = "3.6.11"
	if g.proxied {
		cluster.Spec.TLS = &etcdv1alpha2.TLSSpec{Client: &etcdv1alpha2.ClientTLS{ServerSecretRef: secret, OperatorClientSecretRef: secret}}
	}
	if err := g.Client.Create(ctx, cluster); err != nil {
		return err
	}
	if err := g.Client.Create(ctx, &etcdv1alpha2.EtcdMember{
		Namespace: loggedNamespace, Name: name + "-0", Labels: map[string]string{etcdv1alpha2.LabelCluster: name},
		Annotations:     map[string]string{etcdv1alpha2.AnnotationHeadlessService: "etcd"},
		OwnerReferences: []metav1.OwnerReference{*metav1.NewControllerRef(cluster, etcdv1alpha2.GroupVersion.WithKind("EtcdCluster"))},
		Spec:            etcdv1alpha2.EtcdMemberSpec{ClusterName: name, ClusterToken: "t", InitialCluster: "x", Version: "3.6.11"},
	}); err != nil {
		return err
	}
	assignment, err := json.Marshal(map[string]any{
		"clusterUID": cluster.UID, "lineage": cluster.UID, "flushInterval": g.interval.String(),
		"destination": map[string]any{
			"endpoint": g.S3.Endpoint, "bucket": g.S3.Bucket, "prefix": name + "/", "forcePathStyle": true,
			"credentialsSecretName": s3.SecretName,
		},
	})
	if err != nil {
		return err
	}
	sum := sha256.Sum256([]byte(loggedNamespace + "/" + name))
	return g.Client.Create(ctx, &corev1.ConfigMap{
		Namespace: harness.SystemNamespace, Name: fmt.Sprintf("change-log-%s-%x", loggedNamespace, sum[:8]),
		Labels: map[string]string{"cozy-etcd.io/change-log": "true"},
		Data:   map[string]string{"namespace": loggedNamespace, "application": name, "assignment": string(assignment)},
	})
}

// startWriter waits until all logs have reached etcd's revision.
func (g *loggedPlatform) startWriter(b *testing.B) *harness.Controller {
	b.Helper()
	w, err := g.StartWriter(b.Context(), g.resolve)
	require.NoError(b, err)
	b.Cleanup(w.Kill)

	deadline := time.Now().Add(3 * time.Minute)
	pollInterval := 100*time.Millisecond + time.Duration(g.applications)*time.Millisecond
	for g.revisionsBehind(b) > 0 {
		require.True(b, time.Now().Before(deadline), "the logs do not catch up:\n%s", w.LogTail(4096))
		time.Sleep(pollInterval)
	}
	return w
}

// revisionsInFlight is how many revisions may be on their way to a writer that keeps up.
const revisionsInFlight = 10

func stopWriter(b *testing.B, w *harness.Controller) {
	b.Helper()
	w.Stop(time.Minute)
	require.NoError(b, w.Err(), w.LogTail(4096))
}

// revisionsBehind returns how many of etcd's revisions the slowest log lacks. It fails if a log has ended, so that a
// writer cannot save memory by giving up.
func (g *loggedPlatform) revisionsBehind(b *testing.B) int {
	b.Helper()
	current, err := g.etcd.Get(b.Context(), "x")
	require.NoError(b, err)
	states := &corev1.ConfigMapList{}
	require.NoError(b, g.Client.List(b.Context(), states, client.HasLabels{"cozy-etcd.io/change-log"}))
	require.Len(b, states.Items, g.applications)

	slowest := current.Header.Revision
	for _, state := range states.Items {
		var logs struct {
			Open  struct{ Head changelog.Head }
			Ended []any
		}
		if stored := state.Data["logs"]; stored != "" {
			require.NoError(b, json.Unmarshal([]byte(stored), &logs))
		}
		require.Empty(b, logs.Ended)
		slowest = min(slowest, logs.Open.Head.Revision)
	}
	return int(current.Header.Revision - slowest)
}

// object returns a value of 1.8 kB of which a fifth does not compress.
func object() string {
	text := make([]byte, 0, 1800)
	for len(text) < 1800 {
		text = append(text, `"kubernetes.io/some-field-name":`...)
		for range 8 {
			text = append(text, byte(rand.Uint32()))
		}
	}
	return string(text)
}
