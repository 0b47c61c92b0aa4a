package faults

import (
	"errors"
	"sync/atomic"

	"sigs.k8s.io/controller-runtime/pkg/client"
)

// ErrDead is returned for the last write of a Mortal client and for all later ones.
var ErrDead = errors.New("the process is dead")

// Mortal returns a client that simulates a process killed after the given number of writes. The last write is applied,
// but returns ErrDead.
func Mortal(c client.WithWatch, writes int) client.WithWatch {
	var left atomic.Int64
	left.Store(int64(writes))
	return InterceptWrites(c, func(_ Write, send func() error) error {
		now := left.Add(-1)
		if now < 0 {
			return ErrDead
		}
		if err := send(); err != nil || now > 0 {
			return err
		}
		return ErrDead
	})
}
