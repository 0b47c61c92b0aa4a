package keysync

import (
	"context"
	"errors"
	"fmt"
	"iter"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	clientv3 "go.etcd.io/etcd/client/v3"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/serializer/protobuf"

	"github.com/cozy-etcd/cozy-etcd/controller/internal/etcd"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/checkpoint"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/selection"
	"github.com/cozy-etcd/cozy-etcd/tests/env/snapshots"
)

// interceptedSpace calls a function before each transaction.
type interceptedSpace struct {
	etcd.KeySpace
	before func(key string) error
}

func (s interceptedSpace) Write(ctx context.Context, writes []etcd.Write) (int64, error) {
	if err := s.before(string(writes[0].Key[len(prefix):])); err != nil {
		return 0, err
	}
	return s.KeySpace.Write(ctx, writes)
}

// The undelete is killed after each key, and an API server takes the Service's port just before it is written.
func TestAnUndeleteKeepsItsOrderAndLosesNoAllocation(t *testing.T) {
	ctx := t.Context()
	server := snapshots.Start(t, snapshots.V36, filepath.Join(t.TempDir(), "data"))
	put := func(key, value string) {
		_, err := server.Put(ctx, prefix+key, value)
		require.NoError(t, err)
	}
	encode := func(o runtime.Object) string { return runtime.EncodeOrDie(protobuf.NewSerializer(nil, nil), o) }
	ports := func(bits byte) string {
		return encode(&corev1.RangeAllocation{Range: "30000-30003", Data: []byte{bits}})
	}
	service := func(port int32) string {
		return encode(&corev1.Service{UID: "s", Spec: corev1.ServiceSpec{Ports: []corev1.ServicePort{{NodePort: port}}}})
	}
	const web, allocator = "services/specs/shop/web", "ranges/servicenodeports"
	put("namespaces/shop", `{"metadata":{"uid":"n"}}`)
	put("serviceaccounts/shop/robot", `{"metadata":{"uid":"a"}}`)
	put("secrets/shop/robot", `{"metadata":{"uid":"t"}}`)
	put("deployments/shop/web", `{"metadata":{"uid":"d","ownerReferences":[{"uid":"w"}]}}`)
	put("z.io/widgets/shop/web", `{"metadata":{"uid":"w"}}`)
	put(web, service(30000))
	snapshot := open(t, server)
	space := dial(t, server)
	_, err := server.Delete(ctx, prefix, clientv3.WithPrefix())
	require.NoError(t, err)
	put(allocator, ports(0))

	var order []string
	errKilled := errors.New("killed")
	for err = errKilled; errors.Is(err, errKilled); {
		first := ""
		s := New(interceptedSpace{space, func(key string) error {
			if first == "" {
				if first, order = key, append(order, key); key == web {
					put(allocator, ports(0b0001))
				}
			} else if key != first {
				return errKilled
			}
			return nil
		}}, snapshot, prefix)
		require.NoError(t, s.limitTo(checkpoint.Selection{AddOnly: true, Undelete: checkpoint.Object{Type: "ns", Name: "shop"}}))
		_, err = s.Compare(ctx)
		require.NoError(t, err)
		_, err = s.Write(ctx, true)
	}
	require.NoError(t, err)
	require.Equal(t, []string{
		"serviceaccounts/shop/robot", web, "secrets/shop/robot", "z.io/widgets/shop/web", "deployments/shop/web", "namespaces/shop",
	}, order)
	values, _ := dump(t, server)
	require.Equal(t, service(30003), values[prefix+web])
	require.Equal(t, ports(0b1001), values[prefix+allocator])
}

// countingSpace counts the keys that are read from etcd.
type countingSpace struct {
	etcd.KeySpace
	keysRead int
}

func (s *countingSpace) Range(ctx context.Context, from, to []byte) iter.Seq2[etcd.KeyValue, error] {
	return func(yield func(etcd.KeyValue, error) bool) {
		for kv, err := range s.KeySpace.Range(ctx, from, to) {
			s.keysRead++
			if !yield(kv, err) {
				return
			}
		}
	}
}

func TestTheUndeleteOfAConfigMapReadsNoOtherConfigMap(t *testing.T) {
	const deleted, value = prefix + "configmaps/shop/settings", `{"metadata":{"uid":"s"}}`
	ctx := t.Context()
	server := snapshots.Start(t, snapshots.V36, filepath.Join(t.TempDir(), "data"))
	putAll(t, server, `{"metadata":{"uid":"n"}}`, prefix+"namespaces/shop")
	putAll(t, server, value, deleted)
	for i := range 40 {
		other := fmt.Sprintf(`{"metadata":{"uid":"%d"},"data":%q}`, i, strings.Repeat("x", 10_000))
		putAll(t, server, other, fmt.Sprintf("%sconfigmaps/shop/other-%d", prefix, i))
	}
	snapshot := open(t, server)
	_, err := server.Delete(ctx, deleted)
	require.NoError(t, err)

	space := &countingSpace{KeySpace: dial(t, server)}
	s := New(space, snapshot, prefix)
	wanted := checkpoint.Object{Type: "cm", Namespace: "shop", Name: "settings"}
	assertKeysRead := func(want int, step string) {
		t.Helper()
		assert.Equal(t, want, space.keysRead, step)
		space.keysRead = 0
	}

	_, refusal, err := selection.LookUp(wanted, s.liveKeys(ctx), prefix)
	require.NoError(t, err)
	require.Nil(t, refusal)
	assertKeysRead(1, "the lookup reads the Namespace")

	require.NoError(t, s.limitTo(checkpoint.Selection{AddOnly: true, Undelete: wanted}))
	findings, err := s.inspectControlPlane(ctx, prefix)
	require.NoError(t, err)
	require.Nil(t, findings.Refusal)
	assertKeysRead(1, "the inspection")

	_, err = s.Compare(ctx)
	require.NoError(t, err)
	assertKeysRead(1, "the comparison")

	_, err = s.planWrites(ctx)
	require.NoError(t, err)
	assertKeysRead(1, "the list of writes")

	_, err = s.Write(ctx, true)
	require.NoError(t, err)
	assertKeysRead(1, "the write")
	values, _ := dump(t, server)
	require.Equal(t, value, values[deleted])
}
