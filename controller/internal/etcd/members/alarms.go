package members

import (
	"context"
	"errors"

	"github.com/cozy-etcd/cozy-etcd/controller/internal/etcd"
)

// DisarmNoSpace clears the cluster's NOSPACE alarms through the first target that accepts the request. Each target gets
// RequestTimeout. Repeating the call is harmless.
//
// If probe is true, DisarmNoSpace then verifies that etcd accepts a write, which any other active alarm would reject.
func (c *Connector) DisarmNoSpace(ctx context.Context, probe bool, targets ...etcd.Target) error {
	var failures error
	for _, target := range targets {
		disarmed := false
		disarm := func(ctx context.Context, member etcd.Maintenance) error {
			if err := member.DisarmNoSpace(ctx); err != nil {
				return err
			}
			disarmed = true
			if !probe {
				return nil
			}
			return member.ProbeWrite(ctx)
		}

		err := Call(ctx, c.Dialer.DialMaintenance, target, disarm)
		if disarmed {
			// An error can only be that of the probe, for which no other target is tried.
			return err
		}
		failures = errors.Join(failures, err)
	}
	return failures
}
