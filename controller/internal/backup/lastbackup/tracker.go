// Package lastbackup maintains the metrics with the time and size of each application's last successful backup.
//
// The values have two origins. The controller of BackupJobs reports each job that succeeds. A load lists the stored
// Backups, at startup and after Backups were deleted or imported.
package lastbackup

import (
	"context"
	"errors"
	"sync"
	"time"

	"sigs.k8s.io/controller-runtime/pkg/client"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	etcdv1alpha2 "github.com/cozy-etcd/cozy-etcd/controller/api/etcdoperator/v1alpha2"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/inventory"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/domain/metrics"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/platform/cozystack"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/deps"
)

// +kubebuilder:rbac:groups="",resources=namespaces,verbs=get;list;watch

// Tracker records the last backups of each application, and exports them for the applications that are in use. The
// zero value supports only the method Succeeded.
type Tracker struct {
	deps.Common
	// Inventory lists the Backups.
	Inventory *inventory.Inventory
	// Flux is true if the API server serves HelmReleases.
	Flux bool

	listings *inventory.View[listing]

	mu           sync.Mutex
	applications map[client.ObjectKey]application
	// latestLoad is the number of the load that was started last.
	latestLoad int
}

// application is what the Tracker knows of one etcd.
type application struct {
	history
	// idle is true if the etcd was deleted or is scaled to zero, so that no backups are expected.
	idle bool
	// loadAtLastSuccess is what Tracker.latestLoad was when the last job succeeded. The loads up to that number may have
	// listed the Backups before that job's Backup existed.
	loadAtLastSuccess int
}

// setIdle records whether an application is idle. When the application comes back into use, the age of its last backup
// restarts at zero. The old age would raise an alert at once, although the data has not changed meanwhile.
func (app *application) setIdle(idle bool, now time.Time) {
	if app.idle && !idle {
		app.lastCompleted = now
	}
	app.idle = idle
}

// applyListed updates an application with the history that a load has read from the stored Backups. The time of the
// last backup only moves forward, and the sizes are replaced.
func (app *application) applyListed(listed history, loadNumber int) {
	app.addCompletion(listed.lastCompleted)
	if app.loadAtLastSuccess >= loadNumber {
		// A job has succeeded since the load began, so the list may lack its Backup. The known sizes still count.
		listed.addSize(app.previous)
		listed.addSize(app.newest)
	}
	app.newest = listed.newest
	app.previous = listed.previous
}

// Succeeded records a successful BackupJob and the size of its snapshot. The snapshot may be nil.
func (t *Tracker) Succeeded(job *backupsv1alpha1.BackupJob, snapshot *etcdv1alpha2.EtcdSnapshot) {
	if snapshot == nil || snapshot.Status.Artifact == nil {
		t.SucceededWith(job, time.Time{}, 0)
		return
	}
	t.SucceededWith(job, snapshot.CreationTimestamp.Time, snapshot.Status.Artifact.SizeBytes)
}

// SucceededWith is Succeeded for a job without an EtcdSnapshot. A size of 0 is unknown.
func (t *Tracker) SucceededWith(job *backupsv1alpha1.BackupJob, takenAt time.Time, bytes int64) {
	key := client.ObjectKey{Namespace: job.Namespace, Name: job.Spec.ApplicationRef.Name}
	t.update(key, func(app *application) {
		completed := job.Status.CompletedAt.Time
		app.setIdle(false, completed)
		app.addCompletion(completed)
		app.loadAtLastSuccess = t.latestLoad

		if bytes > 0 && job.Status.BackupRef != nil {
			app.addSize(backupSize{backup: job.Status.BackupRef.Name, takenAt: takenAt, bytes: bytes})
		}
	})
}

// update changes the state of an application, and exports the result. It calls change with the mutex held.
func (t *Tracker) update(key client.ObjectKey, change func(*application)) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.applications == nil {
		t.applications = map[client.ObjectKey]application{}
	}

	app := t.applications[key]
	change(&app)
	t.applications[key] = app

	if app.idle {
		deleteMetrics(key)
		return
	}
	app.export(key)
}

// updateWithUsage is like update, but first finds out whether the application is in use or idle.
func (t *Tracker) updateWithUsage(ctx context.Context, key client.ObjectKey, change func(*application)) error {
	state, err := cozystack.StateOf(ctx, t.Client, key, t.Flux)
	if err != nil {
		return err
	}
	t.update(key, func(app *application) {
		app.setIdle(state != cozystack.InUse, t.Now())
		change(app)
	})
	return nil
}

// isTracked reports whether the Tracker has a state for an application.
func (t *Tracker) isTracked(key client.ObjectKey) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	_, tracked := t.applications[key]
	return tracked
}

// startLoad numbers a new load, and returns its collector.
func (t *Tracker) startLoad(context.Context, string) (inventory.Collector[listing], error) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.latestLoad++
	listed := listing{loadNumber: t.latestLoad, histories: map[client.ObjectKey]history{}}
	return inventory.Collector[listing]{Add: listed.add, Summary: func() listing { return listed }}, nil
}

// loadAll updates the metrics from the Backups of all namespaces. It reads Backups because jobs get deleted. If an
// application's backups have stopped, its metrics must survive a restart of the controller.
func (t *Tracker) loadAll(ctx context.Context) error {
	namespaces, err := t.Inventory.Namespaces(ctx)
	if err != nil {
		return err
	}
	// A namespace that keeps failing must not leave the others without metrics.
	var errs []error
	for _, namespace := range namespaces {
		listed, err := t.listings.Get(ctx, namespace)
		if err == nil {
			err = t.apply(ctx, namespace, listed)
		}
		errs = append(errs, err)
	}
	return errors.Join(errs...)
}

// apply updates the metrics of a namespace with the result of a load.
func (t *Tracker) apply(ctx context.Context, namespace string, loaded listing) error {
	t.forgetApplicationsWithoutBackups(namespace, loaded.histories, loaded.loadNumber)

	for key, listed := range loaded.histories {
		hasUsableBackup := !listed.lastCompleted.IsZero()
		if !hasUsableBackup && !t.isTracked(key) {
			continue
		}
		err := t.updateWithUsage(ctx, key, func(app *application) { app.applyListed(listed, loaded.loadNumber) })
		if err != nil {
			return err
		}
	}
	return nil
}

// forgetApplicationsWithoutBackups deletes the metrics of each application in a namespace that has no Backup left, for
// example after an uninstall. These metrics would otherwise raise an alert forever.
func (t *Tracker) forgetApplicationsWithoutBackups(
	namespace string, listed map[client.ObjectKey]history, loadNumber int,
) {
	t.mu.Lock()
	defer t.mu.Unlock()
	for key, app := range t.applications {
		if key.Namespace != namespace {
			continue
		}
		_, hasBackups := listed[key]
		succeededSinceLoad := app.loadAtLastSuccess >= loadNumber
		if !hasBackups && !succeededSinceLoad {
			delete(t.applications, key)
			deleteMetrics(key)
		}
	}
}

// refresh updates the metrics of a namespace after Backups were deleted or imported, or the namespace was deleted.
func (t *Tracker) refresh(ctx context.Context, namespace string) error {
	// If the namespace is deleted or terminating, this drops its counters.
	metrics.ForgetTenant(ctx, t.Uncached, namespace)
	listed, err := t.listings.Read(ctx, namespace)
	if err != nil {
		return err
	}
	return t.apply(ctx, namespace, listed)
}
