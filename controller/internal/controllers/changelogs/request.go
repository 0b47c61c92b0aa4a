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
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/cron"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/expiry"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/logstate"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/backoff"
)

// The backoff of new bases, which counts the requests of the last day.
const (
	requestMemory = 24 * time.Hour
	freeRequests  = 3
	firstPause    = 5 * time.Minute
	longestPause  = 6 * time.Hour
	// retryPause is the shortest time between two requests for the same log.
	retryPause = time.Minute
)

// The pace of bases that replace an outdated one.
const (
	// settleTime collects the changes that come together, as when Kamaji creates a control plane.
	settleTime    = 30 * time.Second
	freeRefreshes = 12
	// refreshPause keeps these bases well below a mirror's default dailyLimit, which scheduled Backups share.
	refreshPause = 30 * time.Minute
)

// maxQueued is the number of namespaces whose bases of one BackupClass may wait for a snapshot slot. An outage ends all logs at once, and
// the deadline of a BackupJob, also of a scheduled one, runs while it waits behind the others.
const maxQueued = 50

// +kubebuilder:rbac:groups=backups.cozystack.io,resources=backupjobs,verbs=create
// +kubebuilder:rbac:groups=backups.cozystack.io,resources=plans/finalizers,verbs=update

// requestBase creates a BackupJob for an open log that needs a base and has none on its way. The request is saved first, so that a kill
// neither loses nor repeats it.
func (r *Reconciler) requestBase(ctx context.Context, e *etcd) error {
	l := e.openLog()
	if l == nil || len(e.plans) == 0 || !e.plans[0].Enabled || e.lagging() || e.scaledToZero() {
		return nil
	}
	var jobs backupsv1alpha1.BackupJobList
	if err := r.List(ctx, &jobs, client.InNamespace(e.key.Namespace)); err != nil {
		return fmt.Errorf("list BackupJobs: %w", err)
	}
	next := nextRequest(e.countedRequests(l, false), l.ID(), e.now)
	if e.hasBase(l.ID()) {
		changed := e.lastChange(l)
		if e.outdated = !e.hasBaseAfter(changed, l, jobs.Items); !e.outdated {
			return nil
		}
		next = nextRefresh(e.countedRequests(l, true), changed, e.now)
	}
	if e.baseExpected(l, jobs.Items) {
		return nil
	}
	var last logstate.Request
	if requests := e.state.Ledger.Requests; len(requests) > 0 {
		last = requests[len(requests)-1]
	}
	created := slices.ContainsFunc(jobs.Items, func(j backupsv1alpha1.BackupJob) bool { return j.Name == last.Job })
	switch {
	case !e.now.Before(next):
		return r.newRequest(ctx, e, l.ID(), last)
	case created || last.LogID != l.ID() || e.now.Sub(last.At) >= retryPause:
		return nil
	}
	return r.createJob(ctx, e.plans[0].plan, last.Job)
}

// lastChange returns when something last changed that only a base stores: the keys of control planes, or etcd's users.
func (e *etcd) lastChange(l *logstate.Log) time.Time {
	changed := e.state.Ledger.KeysChanged
	if n := len(l.AuthChanges); n > 0 && l.AuthChanges[n-1].To.After(changed) {
		return l.AuthChanges[n-1].To
	}
	return changed
}

// hasBaseAfter reports whether a base was begun after a change. A job lists the control planes when it starts, not when it ends.
func (e *etcd) hasBaseAfter(changed time.Time, l *logstate.Log, jobs []backupsv1alpha1.BackupJob) bool {
	return slices.ContainsFunc(bases(e.backups, logstate.OfferedBase), func(b logstate.Base) bool {
		return b.LogID == l.ID() && b.Start.After(changed) && !slices.ContainsFunc(jobs, func(j backupsv1alpha1.BackupJob) bool {
			ofBase := j.Name == b.Backup || j.Status.BackupRef != nil && j.Status.BackupRef.Name == b.Backup
			return ofBase && j.Status.StartedAt != nil && !j.Status.StartedAt.After(changed)
		})
	})
}

// countedRequests returns the requests that delay the next one of a kind. Those for previous EtcdClusters do not, because a restore is
// deliberate.
func (e *etcd) countedRequests(open *logstate.Log, refresh bool) []logstate.Request {
	return slices.DeleteFunc(slices.Clone(e.state.Ledger.Requests), func(r logstate.Request) bool {
		l, known := e.state.Log(r.LogID)
		return r.Refresh != refresh || known && l.ClusterUID != open.ClusterUID
	})
}

// nextRefresh returns the earliest time to replace a base that is outdated since a change.
func nextRefresh(requests []logstate.Request, changed, now time.Time) time.Time {
	// Rounding down keeps changes that never stop from postponing the base for good.
	next := changed.Truncate(2 * settleTime).Add(settleTime)
	if requests = recent(requests, now); len(requests) == 0 {
		return next
	}
	pause := retryPause
	if len(requests) >= freeRefreshes {
		pause = refreshPause
	}
	return slices.MaxFunc([]time.Time{next, requests[len(requests)-1].At.Add(pause)}, time.Time.Compare)
}

func (r *Reconciler) newRequest(ctx context.Context, e *etcd, logID string, last logstate.Request) error {
	s, plan := e.state, e.plans[0].plan
	var jobs backupsv1alpha1.BackupJobList
	if err := r.List(ctx, &jobs, client.UnsafeDisableDeepCopy); err != nil { // read-only
		return fmt.Errorf("list BackupJobs: %w", err)
	}
	if e.crowded = queued(jobs.Items, plan.Spec.BackupClassName, e.now) >= maxQueued; e.crowded {
		return nil
	}
	request := logstate.Request{LogID: logID, Job: expiry.NextBaseName(plan.Name, last.Job, e.now), At: e.now.UTC(), Refresh: e.outdated}
	s.Ledger.Requests = append(recent(s.Ledger.Requests, e.now), request)
	if err := r.save(ctx, e, s); err != nil {
		return err
	}
	if ended := s.Logs.Ended; len(ended) > 0 && last.LogID != logID && !e.outdated {
		previous := ended[len(ended)-1]
		r.Events.Eventf(plan, nil, corev1.EventTypeWarning, backupsv1alpha1.ReasonChangeLogGap, "ChangeLog",
			"The change log ended at %s (%s). BackupJob %q takes the base of the next one", formatTime(previous.Head.Through), previous.Cause,
			request.Job)
	}
	return r.createJob(ctx, plan, request.Job)
}

// queued counts the namespaces with a base that waits for a slot, or is too new to say. A job that waits for anything else does not
// count, so that a tenant's stuck jobs delay no other tenant.
func queued(jobs []backupsv1alpha1.BackupJob, class string, now time.Time) int {
	namespaces := map[string]bool{}
	for i := range jobs {
		j := &jobs[i]
		if j.Status.Phase.Terminal() || j.Spec.BackupClassName != class || !expiry.IsBaseName(j.Name) {
			continue
		}
		ready := meta.FindStatusCondition(j.Status.Conditions, backupsv1alpha1.ConditionReady)
		unseen := (ready == nil || ready.Reason == backupsv1alpha1.ReasonProgressing) && now.Sub(j.CreationTimestamp.Time) < retryPause
		if unseen || ready != nil && ready.Reason == backupsv1alpha1.ReasonWaitingForSlot {
			namespaces[j.Namespace] = true
		}
	}
	return len(namespaces)
}

// baseExpected reports whether a job or a Backup that exists may still give the log its base.
func (e *etcd) baseExpected(l *logstate.Log, jobs []backupsv1alpha1.BackupJob) bool {
	for i := range e.backups {
		if o := &e.backups[i]; logstate.Undecided(o, e.now) && takenBy(o).After(l.Head.Started) {
			return true
		}
	}
	return slices.ContainsFunc(jobs, func(j backupsv1alpha1.BackupJob) bool {
		if j.Spec.PlanRef == nil || !slices.Contains(e.state.Ledger.Plans, j.Spec.PlanRef.Name) || !j.DeletionTimestamp.IsZero() {
			return false
		}
		if j.Status.Phase != backupsv1alpha1.BackupJobSucceeded {
			// A scheduled run that has not started may wait for hours within schedule.window.
			return !j.Status.Phase.Terminal() && (j.Status.StartedAt != nil || expiry.IsBaseName(j.Name))
		}
		cached := slices.ContainsFunc(e.backups, func(o metav1.PartialObjectMetadata) bool { return o.Name == j.Name })
		return !cached && j.Status.CompletedAt != nil && e.now.Sub(j.Status.CompletedAt.Time) < retryPause
	})
}

func recent(requests []logstate.Request, now time.Time) []logstate.Request {
	return slices.DeleteFunc(slices.Clone(requests), func(r logstate.Request) bool { return now.Sub(r.At).Abs() >= requestMemory })
}

// nextRequest returns the earliest time for another request.
func nextRequest(requests []logstate.Request, logID string, now time.Time) time.Time {
	requests = recent(requests, now)
	if len(requests) == 0 {
		return time.Time{}
	}
	last := requests[len(requests)-1]
	switch {
	case len(requests) >= freeRequests:
		return last.At.Add(backoff.Delay(firstPause, longestPause, len(requests)-freeRequests))
	case last.LogID == logID:
		return last.At.Add(retryPause)
	}
	return time.Time{}
}

func (r *Reconciler) createJob(ctx context.Context, plan *backupsv1alpha1.Plan, name string) error {
	if err := r.Create(ctx, cron.NewJob(plan, name)); client.IgnoreAlreadyExists(err) != nil {
		return fmt.Errorf("create BackupJob %q: %w", name, err)
	}
	return nil
}
