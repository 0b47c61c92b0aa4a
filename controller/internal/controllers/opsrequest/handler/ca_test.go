package handler

import (
	"context"
	"crypto/tls"
	"testing"

	"github.com/stretchr/testify/require"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"

	etcdv1alpha2 "github.com/cozy-etcd/cozy-etcd/controller/api/etcdoperator/v1alpha2"
	opsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/ops/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/etcd"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/etcd/members"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/etcd/rolloutdiff"
)

// fakeCADialer simulates one member that has loaded the previous CA. Package etcd tests the behaviour of a real member.
type fakeCADialer struct {
	etcd.Dialer
	host string
}

func (s fakeCADialer) RejectsCA(_ context.Context, t etcd.Target) bool { return t.Host == s.host }

func TestOneMemberWithThePreviousCACausesARefusal(t *testing.T) {
	h := &Context{Cluster: &etcdv1alpha2.EtcdCluster{}, RawCluster: &unstructured.Unstructured{}}
	h.MemberClient = &members.Connector{TLS: func(context.Context, *unstructured.Unstructured) (*tls.Config, error) {
		return &tls.Config{MinVersion: tls.VersionTLS12}, nil
	}}
	for _, name := range []string{"etcd-a", "etcd-b"} {
		h.Members = append(h.Members, &Member{
			Member: rolloutdiff.MemberOf(&etcdv1alpha2.EtcdMember{Name: name, Namespace: "tenant"}, nil),
		})
	}
	h.Dialer = fakeCADialer{host: h.Members[1].Host()}
	refusal, err := h.CheckCA(t.Context())
	require.NoError(t, err)
	require.Equal(t, opsv1alpha1.ReasonAuthorityUnknown, refusal.Reason)
	require.Contains(t, refusal.Message, "etcd-b")
	h.Dialer = fakeCADialer{}
	refusal, err = h.CheckCA(t.Context())
	require.NoError(t, err)
	require.Nil(t, refusal)
}
