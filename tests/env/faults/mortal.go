package faults

import (
	"context"
	"errors"
	"sync/atomic"

	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/client/interceptor"
)

// ErrDead is returned for the last write of a Mortal client and for all later ones.
var ErrDead = errors.New("the process is dead")

// Mortal returns a client that simulates a process killed after the given number of writes. The last write is applied,
// but returns ErrDead.
func Mortal(c client.WithWatch, writes int) client.WithWatch {
	var left atomic.Int64
	left.Store(int64(writes))
	write := func(do func() error) error {
		now := left.Add(-1)
		if now < 0 {
			return ErrDead
		}
		if err := do(); err != nil || now > 0 {
			return err
		}
		return ErrDead
	}
	return interceptor.NewClient(c, interceptor.Funcs{
		Create: func(ctx context.Context, c client.WithWatch, o client.Object, options ...client.CreateOption) error {
			return write(func() error { return c.Create(ctx, o, options...) })
		},
		Patch: func(
			ctx context.Context, c client.WithWatch, o client.Object, patch client.Patch, options ...client.PatchOption,
		) error {
			return write(func() error { return c.Patch(ctx, o, patch, options...) })
		},
		Delete: func(ctx context.Context, c client.WithWatch, o client.Object, options ...client.DeleteOption) error {
			return write(func() error { return c.Delete(ctx, o, options...) })
		},
		SubResourcePatch: func(
			ctx context.Context,
			c client.Client,
			sub string,
			o client.Object,
			patch client.Patch,
			options ...client.SubResourcePatchOption,
		) error {
			return write(func() error { return c.SubResource(sub).Patch(ctx, o, patch, options...) })
		},
	})
}
