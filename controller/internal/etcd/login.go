package etcd

import (
	"context"

	clientv3 "go.etcd.io/etcd/client/v3"
)

// Login tests the target's credentials: its user and password, or else its certificate's common name.
type Login interface {
	// ReadOne reads the first key, if there is one, without its value. It needs quorum. If auth is enabled, it also
	// needs the permission to read all keys.
	ReadOne(ctx context.Context) error
	Close() error
}

// DialLogin implements Dialer.
func (d NetDialer) DialLogin(target Target) (Login, error) {
	return dialAs[Login](d, target)
}

func (c *conn) ReadOne(ctx context.Context) error {
	// The range is open-ended, because a denied read of one fixed key would not show whether the user exists.
	_, err := c.client.Get(ctx, lowestKey, clientv3.WithFromKey(), clientv3.WithLimit(1), clientv3.WithKeysOnly())
	return c.wrapError("read of a key", err)
}
