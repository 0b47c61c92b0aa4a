package jobcache

import (
	"context"
	"sync/atomic"
	"time"

	"golang.org/x/sync/errgroup"
	"k8s.io/apimachinery/pkg/api/meta"
	"k8s.io/apimachinery/pkg/selection"
	"k8s.io/apimachinery/pkg/util/wait"
	ctrl "sigs.k8s.io/controller-runtime"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/log"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy"
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
)

const (
	pageSize = 500
	// writers is low, to leave API server capacity for running jobs.
	writers = 4
	// retryDelay is the delay after a failed attempt.
	retryDelay = 10 * time.Second
)

// Backfill labels, in the background, the jobs that finished under a controller version that did not label them. Until it is done, the
// informers drop those jobs from their lists, because years of backups would not fit in memory.
type Backfill struct {
	started    time.Time // the common cutoff for dropping and for labelling
	reader     client.Reader
	writer     client.Client
	retryDelay time.Duration
	done       atomic.Bool
}

// NewBackfill returns a Backfill. Call it before creating the manager, whose cache must use NewInformer.
func NewBackfill(now time.Time) *Backfill { return &Backfill{started: now, retryDelay: retryDelay} }

// SetupWithManager runs the backfill on the leader.
func (c *Backfill) SetupWithManager(mgr ctrl.Manager) error {
	c.reader, c.writer = mgr.GetAPIReader(), mgr.GetClient()
	return mgr.Add(c)
}

// Start implements manager.Runnable. It retries until all jobs are labelled.
func (c *Backfill) Start(ctx context.Context) error {
	began, count, logger := time.Now(), 0, log.FromContext(ctx)
	// The only possible error is the cancellation at shutdown.
	_ = wait.Backoff{Duration: c.retryDelay}.DelayFunc().Until(ctx, true, true, func(ctx context.Context) (bool, error) {
		n, err := c.labelAll(ctx)
		count += n
		if err == nil || meta.IsNoMatchError(err) { // without the CRD there is nothing to label
			c.done.Store(true)
			if count > 0 {
				logger.Info("labelled old BackupJobs as finished", "count", count, "took", time.Since(began).Round(time.Millisecond).String())
			}
		} else if ctx.Err() == nil {
			logger.Error(err, "cannot label old BackupJobs as finished; retrying", "done", count)
		}
		return c.done.Load(), nil
	})
	return nil
}

// labelAll labels the succeeded jobs and their snapshots. Failed jobs are left to the Reconciler: they are few, and may need cleanup.
func (c *Backfill) labelAll(ctx context.Context) (int, error) {
	count := 0
	for next := ""; ; {
		page := &backupsv1alpha1.BackupJobList{}
		selected := client.MatchingLabelsSelector{Selector: selector(selection.DoesNotExist)}
		if err := c.reader.List(ctx, page, selected, client.Limit(pageSize), client.Continue(next)); err != nil {
			return count, err
		}
		group, groupCtx := errgroup.WithContext(ctx)
		group.SetLimit(writers)
		for i := range page.Items {
			if job := &page.Items[i]; c.oldJob(job) {
				count++
				group.Go(func() error { return markFinished(groupCtx, c.writer, job, true) })
			}
		}
		if err := group.Wait(); err != nil {
			return count, err
		}
		if next = page.Continue; next == "" {
			return count, nil
		}
	}
}

func (c *Backfill) oldJob(job *backupsv1alpha1.BackupJob) bool {
	return backupstrategy.IsEtcdApplication(job.Spec.ApplicationRef) &&
		job.Status.Phase == backupsv1alpha1.BackupJobSucceeded && remainingGrace(job, c.started) <= 0
}
