package members

import (
	"context"
	"errors"

	"github.com/cozy-etcd/cozy-etcd/controller/internal/etcd"
)

// DisarmNoSpace clears the cluster's NOSPACE alarms through the first target that accepts the request. Each target gets
// RequestTimeout. Repeating the call is harmless.
//
// If verifyWrite is true, DisarmNoSpace then tests that etcd accepts a write, which any other alarm would reject.
func (c *Connector) DisarmNoSpace(ctx context.Context, verifyWrite bool, targets ...etcd.Target) error {
	var failures error
	for _, target := range targets {
		disarmed := false
		disarm := func(ctx context.Context, member etcd.Maintenance) error {
			if err := member.DisarmNoSpace(ctx); err != nil {
				return err
			}
			disarmed = true
			if !verifyWrite {
				return nil
			}
			return member.ProbeWrite(ctx)
		}

		err := Call(ctx, c.Dialer.DialMaintenance, target, disarm)
		if disarmed {
			// The alarms are cleared, so no other target is tried. An error can only come from the test write.
			return err
		}
		failures = errors.Join(failures, err)
	}
	return failures
}
