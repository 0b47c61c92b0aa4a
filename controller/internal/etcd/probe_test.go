package etcd

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"net"
	"path/filepath"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/cozy-etcd/cozy-etcd/tests/env/etcdserver"
	"github.com/cozy-etcd/cozy-etcd/tests/env/snapshots"
	"github.com/cozy-etcd/cozy-etcd/tests/env/testca"
)

func TestAProbeTellsTheCausesApart(t *testing.T) {
	const host = "member.etcd.svc"
	now := time.Now()
	valid := func(name string) testca.Request {
		return testca.Request{CommonName: name, DNSNames: []string{host}, From: now.Add(-2 * time.Hour), Until: now.Add(time.Hour)}
	}
	ca := testca.NewCA(t, valid("ca"))
	server, err := etcdserver.StartTLS(t.Context(), snapshots.Tool(t, "etcd-"+version), filepath.Join(t.TempDir(), "data"),
		ca.Issue(t, valid("server")).SecretData())
	require.NoError(t, err)
	t.Cleanup(server.Stop)
	target := func(user *testca.Certificate) Target {
		config := &tls.Config{RootCAs: x509.NewCertPool(), Certificates: []tls.Certificate{{Certificate: [][]byte{user.Raw}, PrivateKey: user.Key}}}
		config.RootCAs.AddCert(ca.Certificate)
		return Target{Host: host, Port: 2379, TLS: config}
	}
	probe := func(address string, target Target, timeout time.Duration) ProbeResult {
		var d NetDialer
		require.NoError(t, d.Resolve.Set("*="+address))
		ctx, cancel := context.WithTimeout(t.Context(), timeout)
		defer cancel()
		return d.Probe(ctx, target)
	}
	expect := func(target Target, outcome ProbeOutcome, cause string) {
		t.Helper()
		result := probe(server.TLSAddress, target, time.Minute)
		require.Equal(t, outcome, result.Outcome, result.Cause)
		require.Contains(t, result.Cause, cause)
	}
	root := ca.Issue(t, valid("root"))
	expect(target(root), ProbeServed, "")

	later := target(root)
	later.TLS.Time = func() time.Time { return now.Add(2 * time.Hour) }
	expect(later, ProbeRefused, `certificate "server" is valid only from`)
	otherName := target(root)
	otherName.Host = "other.etcd.svc"
	expect(otherName, ProbeRefused, "not valid for the member's name")
	otherCA := target(root)
	otherCA.TLS.RootCAs = x509.NewCertPool()
	expect(otherCA, ProbeRefused, "cannot be verified")
	expired := valid("root")
	expired.Until = now.Add(-time.Hour)
	expect(target(ca.Issue(t, expired)), ProbeRefused, "rejects the client certificate")

	silent, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	require.Equal(t, ProbeResult{Outcome: ProbeNoAnswer, Cause: "the member did not answer"},
		probe(silent.Addr().String(), target(root), 100*time.Millisecond))
	require.NoError(t, silent.Close())
	require.Equal(t, ProbeResult{Outcome: ProbeNoAnswer, Cause: "the connection was refused"},
		probe(silent.Addr().String(), target(root), time.Minute))

	_, err = server.UserAdd(t.Context(), "root", "secret")
	require.NoError(t, err)
	_, err = server.UserGrantRole(t.Context(), "root", "root")
	require.NoError(t, err)
	_, err = server.AuthEnable(t.Context())
	require.NoError(t, err)
	expect(target(root), ProbeServed, "")
	stranger := target(ca.Issue(t, valid("stranger")))
	expect(stranger, ProbeUnauthorized, "")
	stranger.User = "root"
	stranger.Password = "wrong"
	expect(stranger, ProbeUnauthorized, "authentication failed")
	stranger.Password = "secret"
	expect(stranger, ProbeServed, "")
}
