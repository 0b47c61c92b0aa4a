package etcd

import (
	"context"

	clientv3 "go.etcd.io/etcd/client/v3"
	"golang.org/x/sync/errgroup"
)

// parallelCounts hides the latency of a port-forward.
const parallelCounts = 32

// CountPrefixes counts one member's keys under each prefix. The empty prefix counts all keys. The call reads no values,
// and needs no quorum.
func (d NetDialer) CountPrefixes(ctx context.Context, target Target, prefixes []string) ([]int64, error) {
	c, err := d.dial(target)
	if err != nil {
		return nil, err
	}
	defer func() { _ = c.Close() }()

	counts := make([]int64, len(prefixes))
	var group errgroup.Group
	group.SetLimit(parallelCounts)
	for i, prefix := range prefixes {
		group.Go(func() error {
			response, err := c.client.Get(ctx, prefix,
				clientv3.WithPrefix(), clientv3.WithCountOnly(), clientv3.WithSerializable())
			if err != nil {
				return c.wrapError("key count", err)
			}
			counts[i] = response.Count
			return nil
		})
	}
	return counts, group.Wait()
}

// OldestKey returns the lowest create revision of the keys below a prefix, or 0 if there are none. etcd reads all those
// keys to sort them. If the key likelyOldest exists, its create revision is therefore returned instead.
func (d NetDialer) OldestKey(ctx context.Context, target Target, prefix, likelyOldest string) (int64, error) {
	c, err := d.dial(target)
	if err != nil {
		return 0, err
	}
	defer func() { _ = c.Close() }()

	response, err := c.client.Get(ctx, likelyOldest, clientv3.WithKeysOnly())
	if err == nil && len(response.Kvs) == 0 {
		response, err = c.client.Get(ctx, prefix, append(clientv3.WithFirstCreate(), clientv3.WithKeysOnly())...)
	}
	if err != nil {
		return 0, c.wrapError("oldest key", err)
	}
	if len(response.Kvs) == 0 {
		return 0, nil
	}
	return response.Kvs[0].CreateRevision, nil
}
