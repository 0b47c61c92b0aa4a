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
		disarmed, err := a.disarmThrough(ctx, target, probe)
		if disarmed {
			return err
		}
		failures = errors.Join(failures, err)
	}
	return failures
}

func (a *Connector) disarmThrough(ctx context.Context, target etcd.Target, probe bool) (disarmed bool, err error) {
	c, err := a.Dialer.DialMaintenance(target)
	if err != nil {
		return false, err
	}
	defer func() { _ = c.Close() }()
	ctx, cancel := context.WithTimeout(ctx, RequestTimeout)
	defer cancel()
	if err := c.DisarmNoSpace(ctx); err != nil || !probe {
		return err == nil, err
	}
	return true, c.ProbeWrite(ctx)
}
