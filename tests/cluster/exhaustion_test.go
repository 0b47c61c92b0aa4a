package cluster

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"
	"golang.org/x/sync/errgroup"
)

// The only member runs out of memory or space.
func TestExhaustion(t *testing.T) {
	if setting("DISK_CLASS", "") == "" {
		t.Skip("needs DISK_CLASS")
	}
	t.Run("memory", testAdviceOnOOMKills)
	t.Run("volume", testDefaultQuotaFitsTheVolume)
}

func testAdviceOnOOMKills(t *testing.T) {
	owner := connect(t).installLight(t, map[string]any{
		"replicas": 1, "storageClass": setting("DISK_CLASS", ""), "resources": map[string]any{"memory": "128Mi"},
	}).newPlugin()
	owner.protect()
	owner.put("after-the-backup", "kept")
	member := owner.members()[0].Name

	// etcd holds all keys in memory, so long keys make every start fail.
	longKey := strings.Repeat("k", 64<<10)
	written := 0
	eventually(t, "repeated OOM kills", func(ctx context.Context) error {
		if owner.members()[0].Status.ContainerStatuses[0].RestartCount >= 2 {
			return nil
		}
		return owner.onMember(ctx, member, func(etcd *clientv3.Client) error {
			for ; ; written++ {
				if _, err := etcd.Put(ctx, fmt.Sprint(written, longKey), ""); err != nil {
					return err
				}
			}
		})
	})

	require.Contains(t, owner.awaitAdvice("restore ", "status"), "--keep-old-volumes")
	_, status := owner.runForExit("status")
	require.Regexp(t, `(?s)OOM-killed.*resources.memory.*allowDowntime`, status)
	require.NotContains(t, status, "NOSPACE")

	owner.values["allowDowntime"] = true
	owner.upgrade("resources", map[string]any{"memory": "1Gi"})
	owner.awaitAllWell()
	require.Equal(t, "kept", owner.get("after-the-backup"))
}

func testDefaultQuotaFitsTheVolume(t *testing.T) {
	values := map[string]any{"replicas": 1, "storageClass": setting("DISK_CLASS", "")}
	owner := connect(t).installLight(t, values).newPlugin()
	member := owner.members()[0].Name

	// A port-forward to a member that has died would hang.
	ctx, cancel := context.WithTimeout(t.Context(), 30*time.Minute)
	defer cancel()
	require.NoError(t, owner.onMember(ctx, member, func(etcd *clientv3.Client) error {
		if err := writeUntilRefused(ctx, etcd); !errors.Is(err, rpctypes.ErrNoSpace) {
			return err
		}
		read, err := etcd.Get(ctx, "filler-000000-00")
		if err != nil {
			return err
		}
		return unless(read.Count == 1, "the first key is missing")
	}))

	owner.awaitExit(exitFailed, "Alarm NOSPACE", "status")
	require.Zero(t, owner.members()[0].Status.ContainerStatuses[0].RestartCount)
}

// writeUntilRefused writes values as large as big Kubernetes objects, about 1 MiB in each round. It slows down near the
// default quota, because etcd deletes old files of its log only every 30 seconds.
func writeUntilRefused(ctx context.Context, etcd *clientv3.Client) error {
	value := strings.Repeat("x", 15<<10)
	pace := time.NewTicker(time.Second / 16)
	defer pace.Stop()
	for round := 0; ; round++ {
		<-pace.C
		var writes errgroup.Group
		for i := range 64 {
			writes.Go(func() error {
				_, err := etcd.Put(ctx, fmt.Sprintf("filler-%06d-%02d", round, i), value)
				return err
			})
		}
		if err := writes.Wait(); err != nil {
			return err
		}

		status, err := etcd.Status(ctx, etcd.Endpoints()[0])
		if err != nil {
			return err
		}
		if status.DbSize > 2800<<20 {
			pace.Reset(time.Second / 3)
		}
	}
}
