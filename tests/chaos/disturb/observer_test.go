package disturb

import (
	"context"
	"crypto/tls"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/grpc"
	"google.golang.org/grpc/connectivity"
	"google.golang.org/grpc/credentials"
	"sigs.k8s.io/controller-runtime/pkg/client"

	etcdv1alpha2 "github.com/cozy-etcd/cozy-etcd/controller/api/etcdoperator/v1alpha2"
	"github.com/cozy-etcd/cozy-etcd/tests/env/kamaji"
	"github.com/cozy-etcd/cozy-etcd/tests/harness"
)

// observer asks members itself, with no code of the controller. It speaks plain gRPC: etcd's client would wait for a member that is down.
type observer struct {
	t           *testing.T
	namespace   string
	tls         *tls.Config
	mu          sync.Mutex
	connections map[string]*grpc.ClientConn
}

// view is the cluster at one moment.
type view struct {
	voters []string                                // by etcd's own list
	up     map[string]*etcdserverpb.StatusResponse // those of them that answer
	leader string
}

func (v view) whole() bool { return v.leader != "" && len(v.up) == len(v.voters) }

func observe(t *testing.T, tenant *harness.Tenant) *observer {
	config, _, err := kamaji.TLSFromDataStore(t.Context(), tenant.Client, tenant.Namespace, kamaji.RootUser)
	require.NoError(t, err)
	o := &observer{t: t, namespace: tenant.Namespace, tls: config, connections: map[string]*grpc.ClientConn{}}
	t.Cleanup(func() {
		o.mu.Lock()
		defer o.mu.Unlock()
		for _, c := range o.connections {
			_ = c.Close()
		}
	})
	return o
}

// watch looks ten times a second, whether or not the look before has its answers, until count is called.
func (o *observer) watch() (count func() (looks, withoutQuorum int64)) {
	ctx, cancel := context.WithCancel(o.t.Context())
	var all sync.WaitGroup
	var looks, without atomic.Int64
	all.Go(func() {
		for tick := time.Tick(100 * time.Millisecond); ctx.Err() == nil; <-tick {
			all.Go(func() {
				looks.Add(1)
				if now := o.look(); len(now.up) <= len(now.voters)/2 {
					without.Add(1)
				}
			})
		}
	})
	return func() (int64, int64) { cancel(); all.Wait(); return looks.Load(), without.Load() }
}

// look takes only the names from Kubernetes. Who votes is told by the member that is furthest ahead.
func (o *observer) look() view {
	ctx, cancel := context.WithTimeout(o.t.Context(), 15*time.Second)
	defer cancel()
	now, members := view{up: map[string]*etcdserverpb.StatusResponse{}}, &etcdv1alpha2.EtcdMemberList{}
	if platform.Client.List(ctx, members, client.InNamespace(o.namespace)) != nil {
		return now
	}
	answers := make([]answer, len(members.Items))
	var all sync.WaitGroup
	for i, m := range members.Items {
		all.Go(func() { answers[i] = o.ask(ctx, m.Name) })
	}
	all.Wait()
	var furthest uint64
	for _, a := range answers {
		if applied := a.status.GetRaftAppliedIndex(); applied > furthest && a.voters != nil {
			furthest, now.voters = applied, a.voters
		}
	}
	for i, m := range members.Items {
		if status := answers[i].status; status != nil && slices.Contains(now.voters, m.Name) {
			if now.up[m.Name] = status; status.Leader == status.Header.MemberId {
				now.leader = m.Name
			}
		}
	}
	return now
}

// answer is empty where the member gives none.
type answer struct {
	status *etcdserverpb.StatusResponse
	voters []string
}

func (o *observer) ask(ctx context.Context, member string) (a answer) {
	c, err := o.dial(member)
	if err != nil {
		return a
	}
	if a.status, err = etcdserverpb.NewMaintenanceClient(c).Status(ctx, &etcdserverpb.StatusRequest{}); err != nil {
		return answer{}
	}
	list, _ := etcdserverpb.NewClusterClient(c).MemberList(ctx, &etcdserverpb.MemberListRequest{}) // a learner tells none
	for _, m := range list.GetMembers() {
		if !m.IsLearner {
			a.voters = append(a.voters, m.Name)
		}
	}
	return a
}

// dial begins anew where a connection has failed: its back-off would hide that the member is back.
func (o *observer) dial(member string) (*grpc.ClientConn, error) {
	o.mu.Lock()
	defer o.mu.Unlock()
	if c := o.connections[member]; c != nil {
		if c.GetState() != connectivity.TransientFailure {
			return c, nil
		}
		_ = c.Close()
	}
	config := o.tls.Clone()
	config.ServerName = member + "." + harness.ReleaseName + "." + o.namespace + ".svc"
	c, err := grpc.NewClient("passthrough:///"+platform.Front.Addr(), grpc.WithTransportCredentials(credentials.NewTLS(config)))
	if err == nil {
		o.connections[member] = c
	}
	return c, err
}
