package jobcache

import (
	"context"
	"sync/atomic"
	"time"

	"golang.org/x/sync/errgroup"
	"k8s.io/apimachinery/pkg/api/meta"
	"k8s.io/apimachinery/pkg/selection"
	ctrl "sigs.k8s.io/controller-runtime"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/log"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy"
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
)

const (
	pageSize = 500
	// writers leave the API server time for the jobs that run meanwhile.
	writers = 4
	// afterFailure is the pause before the next attempt.
	afterFailure = 10 * time.Second
)

// Clearing puts away what ended under an earlier version, beside the work. Until it has, the first lists of the caches leave that out: with years of backups it would take more
// memory than the process has.
type Clearing struct {
	started time.Time // what ended well before is left out, and put away: both go by the same time
	reader  client.Reader
	writer  client.Client
	pause   time.Duration
	done    atomic.Bool
}

// NewClearing is made before the manager, whose caches are to use its informers.
func NewClearing(now time.Time) *Clearing { return &Clearing{started: now, pause: afterFailure} }

// SetupWithManager lets it run with whoever leads.
func (c *Clearing) SetupWithManager(mgr ctrl.Manager) error {
	c.reader, c.writer = mgr.GetAPIReader(), mgr.GetClient()
	return mgr.Add(c)
}

// Start implements manager.Runnable. What one attempt has not put away stays for the next.
func (c *Clearing) Start(ctx context.Context) error {
	for began, count := time.Now(), 0; ; {
		n, err := c.clear(ctx)
		count += n
		if err == nil || meta.IsNoMatchError(err) { // where a kind is not served, nothing is left of it
			c.done.Store(true)
			if count > 0 {
				log.FromContext(ctx).Info("put BackupJobs of an earlier version away", "count", count, "took", time.Since(began).Round(time.Millisecond).String())
			}
			return nil
		}
		if ctx.Err() == nil {
			log.FromContext(ctx).Error(err, "BackupJobs of an earlier version are not put away yet; trying again", "done", count)
		}
		select {
		case <-ctx.Done():
			return nil
		case <-time.After(c.pause):
		}
	}
}

// clear puts away the jobs that succeeded, with their snapshots. Failed ones are few, and may have something left to remove.
func (c *Clearing) clear(ctx context.Context) (int, error) {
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
			if job := &page.Items[i]; c.over(job) {
				count++
				group.Go(func() error { return put(groupCtx, c.writer, job, true) })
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

func (c *Clearing) over(job *backupsv1alpha1.BackupJob) bool {
	return backupstrategy.IsEtcdApplication(job.Spec.ApplicationRef) && job.Status.Phase == backupsv1alpha1.BackupJobSucceeded && left(job, c.started) <= 0
}
