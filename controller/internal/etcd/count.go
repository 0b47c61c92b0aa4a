package etcd

import (
	"context"

	clientv3 "go.etcd.io/etcd/client/v3"
)

// CountPrefixes counts one member's keys under each prefix; the empty prefix counts all. It reads no values and needs no quorum.
func (d NetDialer) CountPrefixes(ctx context.Context, t Target, prefixes []string) ([]int64, error) {
	r, err := d.dial(t)
	if err != nil {
		return nil, err
	}
	defer func() { _ = r.Close() }()
	counts := make([]int64, len(prefixes))
	for i, prefix := range prefixes {
		response, err := r.c.Get(ctx, prefix, clientv3.WithPrefix(), clientv3.WithCountOnly(), clientv3.WithSerializable())
		if err != nil {
			return nil, r.wrap("key count", err)
		}
		counts[i] = response.Count
	}
	return counts, nil
}
