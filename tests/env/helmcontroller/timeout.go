package helmcontroller

import (
	"context"
	"time"

	"k8s.io/apimachinery/pkg/types"
)

// timeout returns the limit for each wait of a Helm action.
func (r *run) timeout() time.Duration {
	if r.hr.Spec.Timeout != nil {
		return r.hr.Spec.Timeout.Duration
	}
	return 5 * time.Minute
}

// strike runs the injected faults, limited by the timeout. A blocked action then fails like one that waits too long for
// the cluster.
func (r *run) strike(ctx context.Context, s step, at Stage) error {
	ctx, cancel := context.WithTimeout(ctx, r.timeout())
	defer cancel()
	key := types.NamespacedName{Namespace: r.hr.Namespace, Name: r.hr.Name}
	return r.c.faults.Strike(ctx, Point{NamespacedName: key, Action: string(s), Stage: at})
}
