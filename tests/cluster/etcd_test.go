package cluster

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"net"
	"slices"
	"strings"

	"github.com/stretchr/testify/require"
	clientv3 "go.etcd.io/etcd/client/v3"
	"go.uber.org/zap"
	"google.golang.org/grpc"
	corev1 "k8s.io/api/core/v1"

	"github.com/cozy-etcd/cozy-etcd/tests/env/portforward"
)

// onMember calls one member with the chart's client certificate.
func (tn *tenant) onMember(ctx context.Context, member string, call func(*clientv3.Client) error) error {
	forward := func(ctx context.Context, _ string) (net.Conn, error) {
		return portforward.Dial(ctx, tn.config, tn.key(member), 2379)
	}
	return tn.onMemberThrough(ctx, forward, member, call)
}

func (tn *tenant) onMemberThrough(
	ctx context.Context, dial func(context.Context, string) (net.Conn, error), member string,
	call func(*clientv3.Client) error,
) error {
	secret := &corev1.Secret{}
	if err := tn.Get(ctx, tn.key(tn.etcdName()+"-client-tls"), secret); err != nil {
		return err
	}
	pair, err := tls.X509KeyPair(secret.Data["tls.crt"], secret.Data["tls.key"])
	if err != nil {
		return err
	}
	c, err := tn.memberClient(dial, member, pair, secret.Data["ca.crt"])
	if err != nil {
		return err
	}
	defer func() { _ = c.Close() }()
	return call(c)
}

func (tn *tenant) memberClient(
	dial func(context.Context, string) (net.Conn, error), member string, pair tls.Certificate, ca []byte,
) (*clientv3.Client, error) {
	roots := x509.NewCertPool()
	roots.AppendCertsFromPEM(ca)
	return clientv3.New(clientv3.Config{
		Endpoints:   []string{fmt.Sprintf("https://%s.%s.%s.svc:2379", member, tn.etcdName(), tn.namespace)},
		TLS:         &tls.Config{RootCAs: roots, Certificates: []tls.Certificate{pair}, MinVersion: tls.VersionTLS12},
		Logger:      zap.NewNop(),
		DialOptions: []grpc.DialOption{grpc.WithContextDialer(dial)},
	})
}

// etcd calls a ready member, as a client of the Service would, until the call succeeds.
func (tn *tenant) etcd(what string, call func(context.Context, *clientv3.Client) error) {
	tn.t.Helper()
	eventually(tn.t, what, func(ctx context.Context) error {
		pods, err := tn.memberPods(ctx)
		if err != nil {
			return err
		}
		i := slices.IndexFunc(pods, ready)
		if i < 0 {
			return errors.New("no member is ready")
		}
		return tn.onMember(ctx, pods[i].Name, func(c *clientv3.Client) error { return call(ctx, c) })
	})
}

func (tn *tenant) status(member string) (status *clientv3.StatusResponse) {
	tn.t.Helper()
	eventually(tn.t, "the status of member "+member, func(ctx context.Context) error {
		return tn.onMember(ctx, member, func(c *clientv3.Client) (err error) {
			status, err = c.Status(ctx, c.Endpoints()[0])
			return err
		})
	})
	return status
}

// follower returns a member that is not the leader, or the only member.
func (tn *tenant) follower() string {
	tn.t.Helper()
	pods := tn.members()
	for _, pod := range pods {
		if s := tn.status(pod.Name); s.Leader != s.Header.MemberId {
			return pod.Name
		}
	}
	return pods[0].Name
}

// fragment leaves 4 MiB of free pages in each member's database file.
func (tn *tenant) fragment() {
	tn.t.Helper()
	tn.etcd("free pages", func(ctx context.Context, c *clientv3.Client) error {
		for range 16 {
			if _, err := c.Put(ctx, "garbage", strings.Repeat("x", 256<<10)); err != nil {
				return err
			}
		}
		deleted, err := c.Delete(ctx, "garbage")
		if err != nil {
			return err
		}
		_, err = c.Compact(ctx, deleted.Header.Revision, clientv3.WithCompactPhysical())
		return err
	})
}

// store holds the data that a test writes: etcd itself, or a control plane on it. Both methods retry until they get an answer.
type store interface {
	put(name, value string)
	// get returns the empty string for a name that does not exist.
	get(name string) string
}

func (tn *tenant) put(name, value string) {
	tn.t.Helper()
	tn.etcd("a write", func(ctx context.Context, c *clientv3.Client) error {
		_, err := c.Put(ctx, name, value)
		return err
	})
}

func (tn *tenant) get(name string) (value string) {
	tn.t.Helper()
	tn.etcd("a read", func(ctx context.Context, c *clientv3.Client) error {
		got, err := c.Get(ctx, name)
		if err == nil && len(got.Kvs) > 0 {
			value = string(got.Kvs[0].Value)
		}
		return err
	})
	return value
}

// backUpThenChange takes a Backup, and then changes one entry and adds another.
func (tn *tenant) backUpThenChange(data store) (backup string) {
	tn.t.Helper()
	data.put("changed", "before")
	job := tn.backUp()
	tn.mustSucceed(job)
	data.put("changed", "after")
	data.put("added", "after")
	return job.name
}

// checkData checks that the store has the data from the Backup or from after it, and that it accepts a write.
func (tn *tenant) checkData(data store, restored bool) {
	tn.t.Helper()
	want := []string{"after", "after"}
	if restored {
		want = []string{"before", ""}
	}
	require.Equal(tn.t, want, []string{data.get("changed"), data.get("added")})
	data.put("probe", tn.t.Name())
	require.Equal(tn.t, tn.t.Name(), data.get("probe"))
}
