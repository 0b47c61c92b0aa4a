// Package full has the steps that --full adds to a recovery. They bring back Tenants, applications and Plans, wait
// until each etcd is protected, and make the mirror writable.
package full

import (
	"context"
	"slices"

	"k8s.io/client-go/util/workqueue"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/mirroring"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/recovery/execution"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/recovery/planning"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/recovery/report"
)

// Steps is the part of one run that --full adds.
type Steps struct {
	*planning.Planner
	client  client.Client
	printer report.Printer

	mirrorReadOnly  bool
	mirrorSelection mirroring.Selection
	mirrorAtStart   mirrorContent
	// mirrorErr is why the mirror was not made writable.
	mirrorErr error
}

// New returns the steps. Call ObserveMirror before the plan is made.
func New(p *planning.Planner, c client.Client, out report.Printer) *Steps {
	return &Steps{Planner: p, client: c, printer: out}
}

// Around adds to the steps that recover one etcd.
func (s *Steps) Around(steps []execution.Step) []execution.Step {
	before := []execution.Step{s.restoreNamespaces}
	after := []execution.Step{s.createApplications, s.enableComputePlanes}
	return slices.Concat(before, steps, after)
}

// StartBackups begins the second half of --full for one etcd. The control planes come first, because a Backup has the
// keys only of those that Kamaji has set up.
func (s *Steps) StartBackups(ctx context.Context, t *execution.Etcd) {
	s.awaitControlPlanes(ctx, t)
	if ctx.Err() == nil {
		noteUnprotected(t, s.resumeBackups(ctx, t))
	}
}

// Finish ends --full, once all etcds have started their backups.
func (s *Steps) Finish(ctx context.Context, etcds []*execution.Etcd) {
	if ctx.Err() != nil {
		return
	}
	if s.takesOverMirror() {
		s.mirrorErr = s.takeOverMirror(ctx, etcds)
	}
	workqueue.ParallelizeUntil(ctx, s.Parallel, len(etcds), func(i int) {
		noteUnprotected(etcds[i], s.awaitProtection(ctx, etcds[i]))
	})
}
