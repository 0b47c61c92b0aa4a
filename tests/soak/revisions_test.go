package soak

import (
	"context"
	"fmt"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"go.etcd.io/etcd/api/v3/etcdserverpb"
	clientv3 "go.etcd.io/etcd/client/v3"
	"google.golang.org/grpc"
)

// revisionRecord has the highest revision that a tenant's clients have seen. It outlives the tenant's clusters and its
// namespace, as the caches of API servers and controllers can.
type revisionRecord struct {
	mu      sync.Mutex
	highest int64
	err     error
}

// beginRequest is called before a linearizable request is sent. The caller passes the revision of the response to the
// returned function. Responses can overtake each other, so it is compared only with those from before the request.
func (s *revisionRecord) beginRequest() (recordRevision func(int64)) {
	s.mu.Lock()
	defer s.mu.Unlock()
	seenBefore := s.highest

	return func(revision int64) {
		s.mu.Lock()
		defer s.mu.Unlock()
		s.highest = max(s.highest, revision)
		if revision < seenBefore && s.err == nil {
			s.err = fmt.Errorf("etcd has answered with revision %d, after a client had seen %d", revision, seenBefore)
		}
	}
}

// lowered returns an error once a response has had a lower revision than an earlier one.
func (s *revisionRecord) lowered() error {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.err
}

// fakeKV answers every transaction and every read with the same revision.
type fakeKV struct {
	etcdserverpb.KVClient
	revision int64
}

func (f *fakeKV) Txn(
	context.Context, *etcdserverpb.TxnRequest, ...grpc.CallOption,
) (*etcdserverpb.TxnResponse, error) {
	return &etcdserverpb.TxnResponse{Header: &etcdserverpb.ResponseHeader{Revision: f.revision}, Succeeded: true}, nil
}

func (f *fakeKV) Range(
	context.Context, *etcdserverpb.RangeRequest, ...grpc.CallOption,
) (*etcdserverpb.RangeResponse, error) {
	return &etcdserverpb.RangeResponse{Header: &etcdserverpb.ResponseHeader{Revision: f.revision}}, nil
}

func TestClientsNoticeALoweredRevision(t *testing.T) {
	r := &run{T: t, ctx: t.Context()}
	write := func(c *controlPlane) {
		c.data.begin(time.Now(), c.next())
		c.write(t.Context())
	}
	read := func(c *controlPlane) { r.read(c) }

	for name, request := range map[string]func(*controlPlane){"write": write, "read": read} {
		etcd := &fakeKV{revision: 100}
		c := &controlPlane{tenant: &tenant{}}
		c.tenant.etcd.Store(&clientv3.Client{KV: clientv3.NewKVFromKVClient(etcd, nil)})

		write(c)
		etcd.revision = 101
		request(c)
		require.NoError(t, c.tenant.revisions.lowered(), name)

		etcd.revision = 40
		request(c)
		etcd.revision = 200
		request(c)
		require.ErrorContains(t, c.tenant.revisions.lowered(), "revision 40, after a client had seen 101", name)
	}
}

func TestAnOvertakenResponseIsNoLoweredRevision(t *testing.T) {
	var revisions revisionRecord
	slow := revisions.beginRequest()
	fast := revisions.beginRequest()
	fast(8)
	slow(7)
	require.NoError(t, revisions.lowered())

	revisions.beginRequest()(7)
	require.Error(t, revisions.lowered())
}
