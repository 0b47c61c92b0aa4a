package handler

import (
	"context"
	"crypto/tls"
	"errors"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"

	etcdv1alpha2 "github.com/cozy-etcd/cozy-etcd/controller/api/etcdoperator/v1alpha2"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/etcd"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/etcd/members"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/etcd/rolloutdiff"
)

// fakeElection simulates a member that is elected while the call to another one times out.
type fakeElection struct {
	etcd.Dialer // nil: methods that the fake does not override must not be called
	etcd.Reader
	waits atomic.Uint64
}

func (e *fakeElection) Dial(t etcd.Target) (etcd.Reader, error) {
	if strings.HasPrefix(t.Host, "answers") {
		return e, nil
	}
	<-time.After(2 * maxAnswerAge)
	e.waits.Add(1)
	return nil, errors.New("no answer")
}

func (*fakeElection) Close() error { return nil }

func (e *fakeElection) Status(context.Context) (etcd.Status, error) {
	return etcd.Status{MemberID: 1, Leader: min(1, e.waits.Load())}, nil
}

func TestAnswersAreNotOlderThanTheWaitForASilentMember(t *testing.T) {
	e := &fakeElection{}
	h := &Context{RawCluster: etcdv1alpha2.WholeCluster()}
	plaintext := func(context.Context, *unstructured.Unstructured) (*tls.Config, error) { return nil, nil }
	h.MemberClient = &members.Connector{Dialer: e, TLS: plaintext}
	for _, name := range []string{"answers", "silent", "crashed"} {
		h.Members = append(h.Members, &Member{
			Member: rolloutdiff.MemberOf(&etcdv1alpha2.EtcdMember{Name: name}, &corev1.Pod{}),
		})
	}
	h.Member("crashed").Pod.Status.ContainerStatuses = []corev1.ContainerStatus{
		{Name: "etcd", State: corev1.ContainerState{Terminated: &corev1.ContainerStateTerminated{}}},
	}
	h.QueryMembers(t.Context())
	require.True(t, h.Member("answers").Answer.IsLeader)
	require.NotEmpty(t, h.Member("crashed").Answer.Error)
	require.EqualValues(t, 1, e.waits.Load(), "the silent one is waited for once, and the crashed one never")
}
