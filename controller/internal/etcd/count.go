package etcd

import (
	"context"

	clientv3 "go.etcd.io/etcd/client/v3"
)

// CountPrefixes counts one member's keys under each prefix. The empty prefix counts all keys. The call reads no values,
// and needs no quorum.
func (d NetDialer) CountPrefixes(ctx context.Context, target Target, prefixes []string) ([]int64, error) {
	c, err := d.dial(target)
	if err != nil {
		return nil, err
	}
	defer func() { _ = c.Close() }()

	counts := make([]int64, len(prefixes))
	for i, prefix := range prefixes {
		response, err := c.client.Get(ctx, prefix,
			clientv3.WithPrefix(), clientv3.WithCountOnly(), clientv3.WithSerializable())
		if err != nil {
			return nil, c.wrapError("key count", err)
		}
		counts[i] = response.Count
	}
	return counts, nil
}
