package handler

import (
	"context"
	"crypto/tls"
	"testing"

	"github.com/stretchr/testify/require"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"

	etcdv1alpha2 "github.com/cozy-etcd/cozy-etcd/controller/api/etcdoperator/v1alpha2"
	opsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/ops/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/etcd"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/etcd/members"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/etcd/specdiff"
)

// stranger is a double of members of which one has read a former authority; what a real etcd says is tried in package etcd.
type stranger struct {
	etcd.Dialer
	host string
}

func (s stranger) Distrusts(_ context.Context, t etcd.Target) bool { return t.Host == s.host }

func TestOneMemberWithAFormerAuthorityIsEnough(t *testing.T) {
	w := &Context{Cluster: &etcdv1alpha2.EtcdCluster{}, Whole: &unstructured.Unstructured{}}
	w.Ask = &members.Asker{TLS: func(context.Context, *unstructured.Unstructured) (*tls.Config, error) {
		return &tls.Config{MinVersion: tls.VersionTLS12}, nil
	}}
	for _, name := range []string{"etcd-a", "etcd-b"} {
		w.Members = append(w.Members, &Member{Member: specdiff.Member{EtcdMember: &etcdv1alpha2.EtcdMember{ObjectMeta: metav1.ObjectMeta{Name: name, Namespace: "tenant"}}}})
	}
	w.Dialer = stranger{host: w.Members[1].Host()}
	refusal, err := w.AuthorityRefused(t.Context())
	require.NoError(t, err)
	require.Equal(t, opsv1alpha1.ReasonAuthorityUnknown, refusal.Reason)
	require.Contains(t, refusal.Message, "etcd-b")
	w.Dialer = stranger{}
	refusal, err = w.AuthorityRefused(t.Context())
	require.NoError(t, err)
	require.Nil(t, refusal)
}
