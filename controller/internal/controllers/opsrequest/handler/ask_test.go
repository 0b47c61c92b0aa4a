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
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"

	etcdv1alpha2 "github.com/cozy-etcd/cozy-etcd/controller/api/etcdoperator/v1alpha2"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/etcd"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/etcd/members"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/etcd/specdiff"
)

// election is a double of etcd: the member that answers is elected while another is waited for.
type election struct {
	etcd.Dialer // nil: methods that the fake does not override must not be called
	etcd.Reader
	waits atomic.Uint64
}

func (e *election) Dial(t etcd.Target) (etcd.Reader, error) {
	if strings.HasPrefix(t.Host, "answers") {
		return e, nil
	}
	<-time.After(2 * fresh)
	e.waits.Add(1)
	return nil, errors.New("no answer")
}

func (*election) Close() error { return nil }

func (e *election) Status(context.Context) (etcd.Status, error) {
	return etcd.Status{MemberID: 1, Leader: min(1, e.waits.Load())}, nil
}

func TestAnswersAreNotOlderThanTheWaitForASilentMember(t *testing.T) {
	e, w := &election{}, &Context{Whole: etcdv1alpha2.WholeCluster()}
	w.Ask = &members.Asker{Dialer: e, TLS: func(context.Context, *unstructured.Unstructured) (*tls.Config, error) { return nil, nil }}
	for _, name := range []string{"answers", "silent", "crashed"} {
		w.Members = append(w.Members, &Member{Member: specdiff.Member{EtcdMember: &etcdv1alpha2.EtcdMember{ObjectMeta: metav1.ObjectMeta{Name: name}}, Pod: &corev1.Pod{}}})
	}
	w.Named("crashed").Pod.Status.ContainerStatuses = []corev1.ContainerStatus{{Name: "etcd", State: corev1.ContainerState{Terminated: &corev1.ContainerStateTerminated{}}}}
	w.AskMembers(t.Context())
	require.True(t, w.Named("answers").Answer.Leads)
	require.NotEmpty(t, w.Named("crashed").Answer.Error)
	require.EqualValues(t, 1, e.waits.Load(), "the silent one is waited for once, and the crashed one never")
}
