package members

import (
	"context"
	"errors"

	"github.com/cozy-etcd/cozy-etcd/controller/internal/etcd"
)

// DisarmNoSpace clears the cluster's NOSPACE alarms through the first target that accepts the request. Each target gets RequestTimeout.
// Repeating the call is harmless. With probe, it then verifies that etcd accepts a write, which any other active alarm would reject.
func (a *Connector) DisarmNoSpace(ctx context.Context, probe bool, targets ...etcd.Target) error {
	var failures error
	for _, target := range targets {
		disarmed := false
		err := Call(ctx, a.Dialer.DialMaintenance, target, func(ctx context.Context, c etcd.Maintenance) error {
			err := c.DisarmNoSpace(ctx)
			if disarmed = err == nil; disarmed && probe {
				return c.ProbeWrite(ctx)
			}
			return err
		})
		if disarmed {
			return err
		}
		failures = errors.Join(failures, err)
	}
	return failures
}
