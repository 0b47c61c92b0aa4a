package cluster

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	clientv3 "go.etcd.io/etcd/client/v3"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/client-go/kubernetes"

	kamajiv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/kamaji/v1alpha1"
	opsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/ops/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/tests/env/portforward"
)

// TestIsolation puts two control planes on an etcd with the chart's defaults. Neither may read the other's data, also after each kind
// of restore.
func TestIsolation(t *testing.T) {
	c := connect(t)
	c.needKamaji(t)
	needMirror(t)
	tn := c.install(t, nil)
	recovery := tn.newRecovery(tn.createBackupMirror())
	prod := tn.startNamedControlPlane("prod")
	prod.put("note", "before the isolation")
	tn.planWithChangeLog()
	beforeIsolation := tn.awaitBaseOtherThan("")
	for way, answer := range prod.tryToRead(prod) {
		require.NoError(t, answer, "%s must work without the isolation, or its refusal would prove nothing", way)
	}

	t.Log("A second control plane")
	undisturbed := prod.fingerprint()
	stopLoad := prod.load("default")
	neighbour := tn.startNamedControlPlane("neighbour")
	neighbour.put("note", "of the neighbour")
	shared := sharedEtcd{tn.newPlugin(), prod, neighbour}
	shared.requireIsolated()
	_, failures := stopLoad()
	require.Empty(t, failures)
	require.Equal(t, undisturbed, prod.fingerprint())
	require.Contains(t, neighbour.fingerprint(), ", 0 restarts")

	for _, step := range []struct {
		name string
		run  func()
	}{
		{"A third control plane", shared.addAndRemoveThird},
		{"An undelete", shared.undelete},
		{"A test restore and a live restore", shared.restoreLive},
		{"A Replace to a time", shared.replaceToTime},
		{"A quorum recovery", shared.recoverQuorum},
		{"A Replace from before the isolation", func() { shared.replaceFromBefore(beforeIsolation) }},
		{"A recovery from the mirror", func() { shared.recoverFrom(recovery) }},
	} {
		t.Log(step.name)
		step.run()
		shared.requireIsolated()
	}
}

// sharedEtcd is an etcd with two control planes.
type sharedEtcd struct {
	pluginUser
	prod, neighbour controlPlane
}

// requireIsolated waits for etcd's authentication. Each control plane must then serve, and be refused the other's data.
func (s sharedEtcd) requireIsolated() {
	s.t.Helper()
	s.etcd("authentication to be enabled", func(ctx context.Context, c *clientv3.Client) error {
		auth, err := c.AuthStatus(ctx)
		if err != nil {
			return err
		}
		return unless(auth.Enabled, "it is not")
	})
	s.prod.requireLimitedToItself(s.neighbour)
	s.neighbour.requireLimitedToItself(s.prod)
}

func (s sharedEtcd) addAndRemoveThird() {
	third := s.startNamedControlPlane("third")
	third.requireLimitedToItself(s.prod)
	s.prod.requireLimitedToItself(third)
	eventually(s.t, "the third control plane to be deleted", func(ctx context.Context) error {
		err := s.Delete(ctx, &kamajiv1alpha1.TenantControlPlane{ObjectMeta: s.meta(third.name)})
		return unless(apierrors.IsNotFound(err), "it still exists (%v)", err)
	})
}

func (s sharedEtcd) undelete() {
	s.prod.set("shop", "settings", "before the deletion")
	s.deleteAndUndelete(s.prod, "shop")
}

func (s sharedEtcd) restoreLive() {
	backup := s.backUpThenChange(s.prod)
	s.testRestore(backup)
	s.mustSucceed(s.restore(backup, map[string]any{"controlPlane": s.prod.name}))
	s.checkData(s.prod, true)
}

func (s sharedEtcd) replaceToTime() {
	base := s.backUp()
	s.mustSucceed(base)
	s.neighbour.put("note", "only in the log")
	moment := quietMoment()
	s.neighbour.put("note", "too late")
	s.mustRun("restore", "--method=Replace", "--to="+moment, "--yes")
	require.Equal(s.t, "only in the log", s.neighbour.get("note"))
	s.awaitHealthy()
}

func (s sharedEtcd) recoverQuorum() {
	s.prod.put("note", "before the quorum loss")
	s.setChanges(opsv1alpha1.ChangesOff) // Otherwise the controller corrects the affinity that destroyVolume sets.
	members := s.members()
	for _, lost := range members[1:] {
		s.destroyVolume(lost.Name)
	}
	(&cell{tenant: s.tenant}).awaitNoneReady()
	s.mustSucceed(s.request(opsv1alpha1.EtcdOpsRequestSpec{
		Type: opsv1alpha1.RecoverFromQuorumLoss, Member: members[0].Name, BackupClassName: setting("BACKUP_CLASS", "etcd-s3"),
	}))
	s.awaitHealthy()
	s.setChanges(opsv1alpha1.ChangesAutomatic)
	require.Equal(s.t, "before the quorum loss", s.prod.get("note"))
}

// replaceFromBefore restores a snapshot that has neither authentication nor the neighbour's user.
func (s sharedEtcd) replaceFromBefore(backup string) {
	emptied := []string{s.namespace + "/" + s.neighbour.name}
	s.mustSucceed(s.restore(backup, map[string]any{"method": "Replace", "emptyControlPlanes": emptied}))
	require.Equal(s.t, "before the isolation", s.prod.get("note"))
	s.awaitHealthy()
}

func (s sharedEtcd) recoverFrom(mirror recovery) {
	s.prod.put("note", "before the disaster")
	s.neighbour.put("note", "before the neighbour's disaster")
	s.awaitAllWell()
	mirror.awaitLog()
	s.deleteNamespace(s.prod.name, s.neighbour.name)
	mirror.mustFollow([]string{"--apply", "--yes"}, "recover .* without its newer data", bringBackDeleted)
	require.Equal(s.t, "before the disaster", s.prod.get("note"))
	require.Equal(s.t, "before the neighbour's disaster", s.neighbour.get("note"))
}

// requireLimitedToItself checks that the control plane serves without being denied, and that its certificate cannot read the other's data.
func (p controlPlane) requireLimitedToItself(other controlPlane) {
	p.t.Helper()
	p.put("probe", "accepted")
	answers := p.tryToRead(other)
	require.ErrorContains(p.t, answers["a read"], "permission denied")
	require.ErrorContains(p.t, answers["a snapshot"], "permission denied")
	require.ErrorContains(p.t, answers["a read through the gateway"], "CommonName")
	require.ErrorContains(p.t, answers["a snapshot through the gateway"], "CommonName")

	pod, err := p.apiServer(p.t.Context())
	require.NoError(p.t, err)
	pods := kubernetes.NewForConfigOrDie(p.config).CoreV1().Pods(p.namespace)
	log, err := pods.GetLogs(pod.Name, &corev1.PodLogOptions{Container: "kube-apiserver"}).DoRaw(p.t.Context())
	require.NoError(p.t, err)
	require.NotEmpty(p.t, log)
	for line := range strings.Lines(string(log)) {
		require.NotContains(p.t, line, "permission denied", "in the log of %s", pod.Name)
	}
}

// tryToRead uses the control plane's certificate on each way to the keys of another, and returns etcd's answers.
func (p controlPlane) tryToRead(other controlPlane) map[string]error {
	p.t.Helper()
	ctx, cancel := context.WithTimeout(p.t.Context(), patience)
	defer cancel()
	secret := &corev1.Secret{}
	require.NoError(p.t, p.Get(ctx, p.key(p.name+"-datastore-certificate"), secret))
	certificate, err := tls.X509KeyPair(secret.Data["server.crt"], secret.Data["server.key"])
	require.NoError(p.t, err)
	member := p.members()[0].Name
	forward := func(ctx context.Context, _ string) (net.Conn, error) {
		return portforward.Dial(ctx, p.config, p.key(member), 2379)
	}
	etcd, err := p.memberClient(forward, member, certificate, secret.Data["ca.crt"])
	require.NoError(p.t, err)
	defer func() { _ = etcd.Close() }()

	roots := x509.NewCertPool()
	roots.AppendCertsFromPEM(secret.Data["ca.crt"])
	gateway := &http.Client{Transport: &http.Transport{
		DialContext:       func(ctx context.Context, _, address string) (net.Conn, error) { return forward(ctx, address) },
		TLSClientConfig:   &tls.Config{RootCAs: roots, Certificates: []tls.Certificate{certificate}, MinVersion: tls.VersionTLS12},
		DisableKeepAlives: true,
	}}
	key := "/" + other.schema() + "/namespaces/default"
	_, readErr := etcd.Get(ctx, key)
	return map[string]error{
		"a read":                         readErr,
		"a snapshot":                     takeSnapshot(ctx, etcd),
		"a read through the gateway":     postJSON(gateway, etcd.Endpoints()[0]+"/v3/kv/range", map[string][]byte{"key": []byte(key)}),
		"a snapshot through the gateway": postJSON(gateway, etcd.Endpoints()[0]+"/v3/maintenance/snapshot", struct{}{}),
	}
}

func takeSnapshot(ctx context.Context, etcd *clientv3.Client) error {
	snapshot, err := etcd.Snapshot(ctx)
	if err != nil {
		return err
	}
	_, err = io.Copy(io.Discard, snapshot)
	return errors.Join(err, snapshot.Close())
}

// postJSON returns the body of any answer but 200 as an error.
func postJSON(c *http.Client, url string, request any) error {
	body, err := json.Marshal(request)
	if err != nil {
		return err
	}
	response, err := c.Post(url, "application/json", strings.NewReader(string(body)))
	if err != nil {
		return err
	}
	defer func() { _ = response.Body.Close() }()
	answer, err := io.ReadAll(response.Body)
	if response.StatusCode != http.StatusOK {
		return fmt.Errorf("%s: %s", response.Status, answer)
	}
	return err
}
