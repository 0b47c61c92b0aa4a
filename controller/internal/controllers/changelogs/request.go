package changelogs

import (
	"context"
	"fmt"
	"slices"
	"time"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/changelogstate"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/cron"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/retentionpolicy"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/backoff"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/text"
)

// A log without a base gets a request for its first base. These constants set the backoff of such requests, so that a
// log that keeps ending does not cause a snapshot each time.
const (
	// requestMemory is how long a request counts towards the backoff.
	requestMemory = 24 * time.Hour
	// freeRequests is the number of requests that are made without a backoff.
	freeRequests = 3
	// The pause between further requests doubles, from firstPause up to longestPause.
	firstPause   = 5 * time.Minute
	longestPause = 6 * time.Hour
	// retryPause is the shortest time between two requests for the same log.
	retryPause = time.Minute
)

// A refresh is a request that replaces an outdated base, after the keys of a control plane or etcd's users have
// changed. These constants set the pace of refreshes.
const (
	// settleTime is the wait for further changes, which often come together, as when Kamaji creates a control plane.
	settleTime = 30 * time.Second
	// freeRefreshes is the number of refreshes within requestMemory after which refreshPause applies.
	freeRefreshes = 12
	// refreshPause keeps the number of refreshes well below a mirror's default dailyLimit. The scheduled Backups count
	// against that limit too.
	refreshPause = 30 * time.Minute
)

// catchUpTime is how long the controllers and their caches may take to reflect that a BackupJob was created or has
// succeeded.
const catchUpTime = time.Minute

// maxQueued limits, for each BackupClass, how many namespaces may have a base that waits for a snapshot slot.
//
// An outage ends all logs at once. Without this limit, scheduled BackupJobs would wait behind all the new bases, and
// their deadline runs while they wait.
const maxQueued = 50

// +kubebuilder:rbac:groups=backups.cozystack.io,resources=backupjobs,verbs=create
// +kubebuilder:rbac:groups=backups.cozystack.io,resources=plans/finalizers,verbs=update

// requestBase creates a BackupJob if the open log needs a base, and no base is on its way. It sets e.baseOutdated and
// e.queueFull for the report.
func (r *Reconciler) requestBase(ctx context.Context, e *observedEtcd) error {
	l := e.openLog()
	if l == nil || !e.logEnabled() {
		return nil
	}
	if e.lagging() || e.scaledToZero() {
		return nil
	}

	if awaits, err := r.awaitsData(ctx, e.key); err != nil || awaits {
		return err
	}

	var jobs backupsv1alpha1.BackupJobList
	if err := r.List(ctx, &jobs, client.InNamespace(e.key.Namespace)); err != nil {
		return fmt.Errorf("list BackupJobs: %w", err)
	}

	var notBefore time.Time
	if e.hasBase(l.ID()) {
		changed := e.lastKeyOrUserChange(l)
		e.baseOutdated = !e.hasBaseBegunAfter(changed, l, jobs.Items)
		if !e.baseOutdated {
			return nil
		}
		notBefore = nextRefresh(e.countedRefreshes(l), changed, e.now)
	} else {
		notBefore = nextRequest(e.countedFirstBases(l), l.ID(), e.now)
	}

	if e.baseExpected(l, jobs.Items) {
		return nil
	}
	if e.now.Before(notBefore) {
		return r.finishLastRequest(ctx, e, l.ID(), jobs.Items)
	}
	return r.newRequest(ctx, e, l.ID())
}

// lastRequest returns the newest request in the ledger.
func (e *observedEtcd) lastRequest() (request changelogstate.Request, found bool) {
	requests := e.state.Ledger.Requests
	if len(requests) == 0 {
		return changelogstate.Request{}, false
	}
	return requests[len(requests)-1], true
}

// newRequest saves a request in the ledger, and then creates its BackupJob. In this order, a controller that is killed
// in between neither loses nor repeats the request. If too many bases wait for a snapshot slot, newRequest only sets
// e.queueFull.
func (r *Reconciler) newRequest(ctx context.Context, e *observedEtcd, logID string) error {
	plan := e.plans[0].plan

	var allJobs backupsv1alpha1.BackupJobList
	// The jobs are only read, so they need not be copied from the cache.
	if err := r.List(ctx, &allJobs, client.UnsafeDisableDeepCopy); err != nil {
		return fmt.Errorf("list BackupJobs: %w", err)
	}
	e.queueFull = countQueuedNamespaces(allJobs.Items, plan.Spec.BackupClassName, e.now) >= maxQueued
	if e.queueFull {
		return nil
	}

	last, _ := e.lastRequest()
	request := changelogstate.Request{
		LogID:   logID,
		Job:     retentionpolicy.NextBaseName(plan.Name, last.Job, e.now),
		At:      e.now.UTC(),
		Refresh: e.baseOutdated,
	}
	state := e.state
	state.Ledger.Requests = append(recentRequests(state.Ledger.Requests, e.now), request)
	if err := r.saveState(ctx, e, state); err != nil {
		return err
	}

	// A gap is reported once, with the request for the first base after it.
	isFirstForLog := last.LogID != logID && !request.Refresh
	if ended := state.Logs.Ended; len(ended) > 0 && isFirstForLog {
		previous := ended[len(ended)-1]
		r.Events.Eventf(plan, nil, corev1.EventTypeWarning, backupsv1alpha1.ReasonChangeLogGap, "ChangeLog",
			"The change log ended at %s (%s). BackupJob %q takes the base of the next one",
			text.Time(previous.Head.Through), previous.Cause, request.Job)
	}
	return r.createJob(ctx, plan, request.Job)
}

// finishLastRequest creates the BackupJob of a request that was just saved, if that job is missing. The controller may
// have been killed before it created the job.
func (r *Reconciler) finishLastRequest(
	ctx context.Context, e *observedEtcd, logID string, jobs []backupsv1alpha1.BackupJob,
) error {
	last, _ := e.lastRequest()
	justRequested := last.LogID == logID && e.now.Sub(last.At) < retryPause
	jobExists := slices.ContainsFunc(jobs, func(job backupsv1alpha1.BackupJob) bool { return job.Name == last.Job })
	if !justRequested || jobExists {
		return nil
	}
	return r.createJob(ctx, e.plans[0].plan, last.Job)
}

func (r *Reconciler) createJob(ctx context.Context, plan *backupsv1alpha1.Plan, name string) error {
	if err := r.Create(ctx, cron.NewJob(plan, name)); client.IgnoreAlreadyExists(err) != nil {
		return fmt.Errorf("create BackupJob %q: %w", name, err)
	}
	return nil
}

// lastKeyOrUserChange returns when the keys of a control plane or etcd's users last changed. The log does not record
// such changes, so only a later base has them.
func (e *observedEtcd) lastKeyOrUserChange(l *changelogstate.Log) time.Time {
	keysChanged := e.state.Ledger.KeysChanged
	if len(l.AuthChanges) == 0 {
		return keysChanged
	}
	usersChanged := l.AuthChanges[len(l.AuthChanges)-1].To
	if usersChanged.After(keysChanged) {
		return usersChanged
	}
	return keysChanged
}

// hasBaseBegunAfter reports whether a log has a base whose BackupJob began after a change. It is not enough that the
// job ended after the change, because a job lists the control planes when it starts.
func (e *observedEtcd) hasBaseBegunAfter(changed time.Time, l *changelogstate.Log, jobs []backupsv1alpha1.BackupJob) bool {
	for _, base := range sortedBases(e.backups, changelogstate.OfferedBase) {
		endedAfterChange := base.LogID == l.ID() && base.Start.After(changed)
		if endedAfterChange && !jobStartedAtOrBefore(changed, base.Backup, jobs) {
			return true
		}
	}
	return false
}

// jobStartedAtOrBefore reports whether the BackupJob of a Backup is known to have started at or before a time.
func jobStartedAtOrBefore(t time.Time, backup string, jobs []backupsv1alpha1.BackupJob) bool {
	for i := range jobs {
		job := &jobs[i]
		refersToBackup := job.Status.BackupRef != nil && job.Status.BackupRef.Name == backup
		if job.Name != backup && !refersToBackup {
			continue
		}
		if job.Status.StartedAt != nil && !job.Status.StartedAt.After(t) {
			return true
		}
	}
	return false
}

// baseExpected reports whether an existing Backup or BackupJob may still give a log its base.
func (e *observedEtcd) baseExpected(l *changelogstate.Log, jobs []backupsv1alpha1.BackupJob) bool {
	for i := range e.backups {
		backup := &e.backups[i]
		if changelogstate.Undecided(backup, e.now) && takenBy(backup).After(l.Head.Started) {
			return true
		}
	}
	for i := range jobs {
		if e.jobGivesBaseSoon(&jobs[i]) {
			return true
		}
	}
	return false
}

// jobGivesBaseSoon reports whether a BackupJob is about to produce a Backup that can become a base.
func (e *observedEtcd) jobGivesBaseSoon(job *backupsv1alpha1.BackupJob) bool {
	planEnablesLog := job.Spec.PlanRef != nil && slices.Contains(e.state.Ledger.Plans, job.Spec.PlanRef.Name)
	if !planEnablesLog || !job.DeletionTimestamp.IsZero() {
		return false
	}

	switch {
	case job.Status.Phase == backupsv1alpha1.BackupJobSucceeded:
		// The Backup of a job that has just succeeded may not have reached the cache yet.
		justCompleted := job.Status.CompletedAt != nil && e.now.Sub(job.Status.CompletedAt.Time) < catchUpTime
		return justCompleted && !e.hasBackup(job.Name)
	case job.Status.Phase.Terminal():
		return false
	default:
		// A scheduled run that has not started does not count, because it may wait for hours within schedule.window. A run
		// that follows a restore may wait as long for its interval.
		start, followsRestore := retentionpolicy.StartOfRestoredRun(job.Name, job.Spec.PlanRef.Name)
		awaitsInterval := followsRestore && e.now.Before(start)
		startsSoon := retentionpolicy.IsBaseName(job.Name) && !awaitsInterval
		return job.Status.StartedAt != nil || startsSoon
	}
}

func (e *observedEtcd) hasBackup(name string) bool {
	return slices.ContainsFunc(e.backups, func(b metav1.PartialObjectMetadata) bool { return b.Name == name })
}

// countQueuedNamespaces counts the namespaces in which a base of a BackupClass waits for a snapshot slot.
func countQueuedNamespaces(jobs []backupsv1alpha1.BackupJob, class string, now time.Time) int {
	namespaces := map[string]bool{}
	for i := range jobs {
		job := &jobs[i]
		takesBaseOfClass := job.Spec.BackupClassName == class && retentionpolicy.IsBaseName(job.Name)
		if takesBaseOfClass && mayWaitForSlot(job, now) {
			namespaces[job.Namespace] = true
		}
	}
	return len(namespaces)
}

// mayWaitForSlot reports whether a BackupJob waits for a snapshot slot, or is too new to say. A job that waits for
// anything else does not count, so that one tenant's stuck jobs delay no other tenant.
func mayWaitForSlot(job *backupsv1alpha1.BackupJob, now time.Time) bool {
	if job.Status.Phase.Terminal() {
		return false
	}

	ready := meta.FindStatusCondition(job.Status.Conditions, backupsv1alpha1.ConditionReady)
	if ready == nil || ready.Reason == backupsv1alpha1.ReasonProgressing {
		justCreated := now.Sub(job.CreationTimestamp.Time) < catchUpTime
		return justCreated
	}
	return ready.Reason == backupsv1alpha1.ReasonWaitingForSlot
}

// countedFirstBases returns the requests that delay the next request for a first base.
func (e *observedEtcd) countedFirstBases(open *changelogstate.Log) []changelogstate.Request {
	return slices.DeleteFunc(e.requestsForCluster(open), func(r changelogstate.Request) bool { return r.Refresh })
}

// countedRefreshes returns the requests that delay the next refresh.
func (e *observedEtcd) countedRefreshes(open *changelogstate.Log) []changelogstate.Request {
	return slices.DeleteFunc(e.requestsForCluster(open), func(r changelogstate.Request) bool { return !r.Refresh })
}

// requestsForCluster returns a copy of the ledger's requests, without the requests for previous EtcdClusters. So a
// cluster that a restore has created gets its base without a backoff: that log did not end by accident.
func (e *observedEtcd) requestsForCluster(open *changelogstate.Log) []changelogstate.Request {
	var requests []changelogstate.Request
	for _, request := range e.state.Ledger.Requests {
		l, known := e.state.Log(request.LogID)
		ofPreviousCluster := known && l.ClusterUID != open.ClusterUID
		if !ofPreviousCluster {
			requests = append(requests, request)
		}
	}
	return requests
}

// recentRequests returns a copy of the requests that were made within requestMemory. A request that is dated far in the
// future is left out too.
func recentRequests(requests []changelogstate.Request, now time.Time) []changelogstate.Request {
	var recent []changelogstate.Request
	for _, request := range requests {
		if now.Sub(request.At).Abs() < requestMemory {
			recent = append(recent, request)
		}
	}
	return recent
}

// nextRequest returns the earliest time to request the first base of a log. A zero time means at once.
func nextRequest(requests []changelogstate.Request, logID string, now time.Time) time.Time {
	requests = recentRequests(requests, now)
	if len(requests) == 0 {
		return time.Time{}
	}

	last := requests[len(requests)-1]
	switch {
	case len(requests) >= freeRequests:
		return last.At.Add(backoff.Delay(firstPause, longestPause, len(requests)-freeRequests))
	case last.LogID == logID:
		return last.At.Add(retryPause)
	default:
		return time.Time{}
	}
}

// nextRefresh returns the earliest time to replace a base that a change has made outdated.
func nextRefresh(refreshes []changelogstate.Request, changed, now time.Time) time.Time {
	// If the wait began with the last change, changes that never stop would postpone the base forever. So time is
	// divided into slots, and the wait ends in the middle of the slot that has the change.
	const slot = 2 * settleTime
	settled := changed.Truncate(slot).Add(settleTime)
	refreshes = recentRequests(refreshes, now)
	if len(refreshes) == 0 {
		return settled
	}

	pause := retryPause
	if len(refreshes) >= freeRefreshes {
		pause = refreshPause
	}
	pauseEnds := refreshes[len(refreshes)-1].At.Add(pause)
	if pauseEnds.After(settled) {
		return pauseEnds
	}
	return settled
}
