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
	// pageSize bounds the memory for listing jobs and snapshots.
	pageSize = 500
	// concurrentWrites is low, to leave API server capacity for running jobs.
	concurrentWrites = 4
	// retryDelay is the delay after a failed attempt.
	retryDelay = 10 * time.Second
)

// Backfill labels old finished jobs that lack the label, such as those of Cozystack's driver, in the background.
// Until the backfill is done, the informers drop those jobs from their lists. Years of jobs would not fit in memory.
type Backfill struct {
	// started is when the controller started. A job is old if its grace period was over by then. The informers and the
	// backfill both use this time, so exactly the dropped jobs get labelled.
	started    time.Time
	reader     client.Reader
	writer     client.Client
	retryDelay time.Duration
	done       atomic.Bool
}

// NewBackfill returns a Backfill. Call it before creating the manager, whose cache must use NewInformer.
func NewBackfill(now time.Time) *Backfill {
	return &Backfill{started: now, retryDelay: retryDelay}
}

// SetupWithManager runs the backfill on the leader.
func (b *Backfill) SetupWithManager(mgr ctrl.Manager) error {
	b.reader = mgr.GetAPIReader()
	b.writer = mgr.GetClient()
	return mgr.Add(b)
}

// Start implements manager.Runnable. It retries until all jobs are labelled.
func (b *Backfill) Start(ctx context.Context) error {
	logger := log.FromContext(ctx)
	began := time.Now()
	total := 0

	attempt := func(ctx context.Context) (done bool, _ error) {
		count, err := b.labelOldJobs(ctx)
		total += count
		// If the CRD is not installed, there is nothing to label.
		if err != nil && !meta.IsNoMatchError(err) {
			if ctx.Err() == nil {
				logger.Error(err, "cannot label old BackupJobs as finished; retrying", "done", total)
			}
			return false, nil
		}

		b.done.Store(true)
		if total > 0 {
			took := time.Since(began).Round(time.Millisecond)
			logger.Info("labelled old BackupJobs as finished", "count", total, "took", took.String())
		}
		return true, nil
	}

	const (
		startImmediately  = true
		delayAfterAttempt = true // the delay counts from the end of an attempt
	)
	// The only possible error is the cancellation at shutdown.
	_ = wait.Backoff{Duration: b.retryDelay}.DelayFunc().Until(ctx, startImmediately, delayAfterAttempt, attempt)
	return nil
}

// labelOldJobs labels the old jobs and their snapshots. It returns how many jobs it has tried to label.
func (b *Backfill) labelOldJobs(ctx context.Context) (int, error) {
	unlabelled := client.MatchingLabelsSelector{Selector: finishedLabelSelector(selection.DoesNotExist)}
	count := 0
	nextPage := ""
	for {
		page := &backupsv1alpha1.BackupJobList{}
		if err := b.reader.List(ctx, page, unlabelled, client.Limit(pageSize), client.Continue(nextPage)); err != nil {
			return count, err
		}

		group, groupCtx := errgroup.WithContext(ctx)
		group.SetLimit(concurrentWrites)
		for i := range page.Items {
			if job := &page.Items[i]; b.isOldJob(job) {
				count++
				group.Go(func() error { return labelJobAndSnapshot(groupCtx, b.writer, job) })
			}
		}
		if err := group.Wait(); err != nil {
			return count, err
		}

		nextPage = page.Continue
		if nextPage == "" {
			return count, nil
		}
	}
}

// isOldJob reports whether the backfill labels a job: it is a succeeded job of an etcd, and its grace period was over
// when the controller started. Failed jobs are left to the Reconciler, because they are few and may need cleanup.
func (b *Backfill) isOldJob(job *backupsv1alpha1.BackupJob) bool {
	if !backupstrategy.IsEtcdApplication(job.Spec.ApplicationRef) {
		return false
	}
	return job.Status.Phase == backupsv1alpha1.BackupJobSucceeded && remainingGrace(job, b.started) <= 0
}
