package harness

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"
)

const (
	fillPrefix    = "/filler/"
	fillValueSize = 32 << 10
)

// Filler writes new keys at a steady rate. After an interruption it catches up, so the average rate holds.
type Filler struct {
	BytesPerSecond int64
	// Keys is the number of acknowledged writes, and NoSpace that of the writes that etcd refused with NOSPACE.
	Keys, NoSpace int64

	began time.Time
}

// Bytes returns how much was written.
func (f *Filler) Bytes() int64 { return f.Keys * fillValueSize }

// Put waits until the next key is due, and writes it. After an error, the next call repeats that key.
func (f *Filler) Put(ctx context.Context, c *clientv3.Client) error {
	if f.began.IsZero() {
		f.began = time.Now()
	}
	nextWrite := f.began.Add(time.Duration(f.Bytes()) * time.Second / time.Duration(f.BytesPerSecond))
	select {
	case <-time.After(time.Until(nextWrite)):
	case <-ctx.Done():
		return ctx.Err()
	}
	ctx, cancel := context.WithTimeout(ctx, 5*time.Second)
	defer cancel()
	_, err := c.Put(ctx, fmt.Sprintf("%s%08d", fillPrefix, f.Keys), strings.Repeat("x", fillValueSize))
	switch {
	case err == nil:
		f.Keys++
	case errors.Is(err, rpctypes.ErrNoSpace):
		f.NoSpace++
	}
	return err
}

// Verify returns an error unless etcd has as many keys as were acknowledged.
func (f *Filler) Verify(ctx context.Context, c *clientv3.Client) error {
	got, err := c.Get(ctx, fillPrefix,
		clientv3.WithRange(fmt.Sprintf("%s%08d", fillPrefix, f.Keys)), clientv3.WithCountOnly())
	if err == nil && got.Count != f.Keys {
		err = fmt.Errorf("etcd has %d of %d acknowledged keys", got.Count, f.Keys)
	}
	return err
}
