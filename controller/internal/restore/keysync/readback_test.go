package keysync

import (
	"fmt"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	clientv3 "go.etcd.io/etcd/client/v3"
	batchv1 "k8s.io/api/batch/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/serializer/protobuf"
	"k8s.io/client-go/kubernetes/scheme"

	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/checkpoint"
	"github.com/cozy-etcd/cozy-etcd/tests/env/snapshots"
)

func TestTheReadBackOfManyLongKeysIsBounded(t *testing.T) {
	const objects = 400
	ctx := t.Context()
	server := snapshots.Start(t, snapshots.V36, filepath.Join(t.TempDir(), "data"))
	for from := 0; from < objects; from += 100 {
		var puts []clientv3.Op
		for i := from; i < from+100; i++ {
			puts = append(puts, clientv3.OpPut(fmt.Sprintf("%sconfigmaps/shop/%03d\xff%s", prefix, i, strings.Repeat("x", 1000)), "value"))
		}
		_, err := server.Txn(ctx).Then(puts...).Commit()
		require.NoError(t, err)
	}
	snapshot := open(t, server)
	space := dial(t, server)
	_, err := server.Delete(ctx, prefix, clientv3.WithPrefix())
	require.NoError(t, err)

	planned, err := New(space, snapshot, prefix).planWrites(ctx)
	require.NoError(t, err)
	require.Equal(t, objects, planned.Count())
	require.Len(t, planned.Objects, maxPlannedBytes/len(planned.Objects[0].Key))

	result, err := readBack(ctx, space, prefix, planned)
	require.NoError(t, err)
	require.Equal(t, len(planned.Objects), result.Deleted.Count)
	require.Equal(t, planned.Unlisted, result.Unread)
	require.NotEmpty(t, result.Deleted.Names)
	require.LessOrEqual(t, len(strings.Join(result.Deleted.Names, ", ")), maxNamedBytes)
}

func TestWhatKubernetesRemovesAnywayIsNotReadBack(t *testing.T) {
	ctx := t.Context()
	server := snapshots.Start(t, snapshots.V36, filepath.Join(t.TempDir(), "data"))
	codec := protobuf.NewSerializer(scheme.Scheme, scheme.Scheme)
	job := func(ttl *int32, conditions ...batchv1.JobCondition) string {
		return runtime.EncodeOrDie(codec, &batchv1.Job{
			UID:    "job",
			Spec:   batchv1.JobSpec{TTLSecondsAfterFinished: ttl},
			Status: batchv1.JobStatus{Conditions: conditions},
		})
	}
	complete := batchv1.JobCondition{Type: batchv1.JobComplete, Status: "True"}
	const controlled = `{"metadata":{"uid":"a","ownerReferences":[{"uid":"owner","controller":true}]}}`
	for key, value := range map[string]string{
		"endpointslices/shop/web": controlled,
		"jobs/shop/expires":       job(new(int32(0)), complete),
		"jobs/shop/finished":      job(nil, complete),
		"jobs/shop/running":       job(new(int32(0))),
		"namespaces/shop":         `{"metadata":{"uid":"n"}}`,
		"pods/shop/bare":          `{"metadata":{"uid":"b"}}`,
		"pods/shop/controlled":    controlled,
		"pods/shop/terminating":   `{"metadata":{"uid":"t","deletionTimestamp":"2026-12-24T14:02:30Z"}}`,
		"secrets/shop/controlled": controlled,
	} {
		_, err := server.Put(ctx, prefix+key, value)
		require.NoError(t, err)
	}
	snapshot := open(t, server)
	_, err := server.Delete(ctx, prefix, clientv3.WithPrefix())
	require.NoError(t, err)
	plannedKeys := func(selected checkpoint.Selection) (keys []string) {
		syncer := New(dial(t, server), snapshot, prefix)
		require.NoError(t, syncer.limitTo(selected))
		planned, err := syncer.planWrites(ctx)
		require.NoError(t, err)
		for _, object := range planned.Objects {
			keys = append(keys, string(object.Key))
		}
		return keys
	}

	require.Equal(t, []string{"jobs/shop/finished", "jobs/shop/running", "namespaces/shop", "pods/shop/bare", "secrets/shop/controlled"},
		plannedKeys(checkpoint.Selection{}))
	pod := checkpoint.Object{Type: "pods", Namespace: "shop", Name: "controlled"}
	require.Contains(t, plannedKeys(checkpoint.Selection{Undelete: pod, AddOnly: true}), "pods/shop/controlled", "the user has asked for it")
}
