// Package backupmirror copies Backups to the stores that BackupMirrors name. It has five controllers, so that none
// waits for another:
//
//   - selection.go marks each Backup with the mirrors that select it. It never contacts a store.
//   - reconciler.go reports a mirror's availability and lag, and chooses the next Backups to copy.
//   - copy.go has a worker download, verify and copy each chosen Backup.
//   - logs.go copies the change logs of the copied Backups, with logcopy.go.
//   - maintenance.go lists a mirror and applies its retention, and check.go checks its copies.
//     notice.go delays a new retention by an hour.
//
// A Backup has one record (mirroring.Record) for each mirror that selects it, with the state of its copy there. The head
// of a change log says how far the log reaches. A hold keeps retention from deleting data in the primary store while
// that data waits to be copied.
//
// The store is the source of truth. Tenants can edit their Backups, so nothing in a mirror is deleted or overwritten
// only because a Backup says so.
package backupmirror

import (
	"cmp"
	"context"
	"fmt"
	"time"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/util/retry"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/reconcile"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	mirrorv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/mirror/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/fault"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/mirroring"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/apis"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/status"
)

// +kubebuilder:rbac:groups=mirror.cozy-etcd.io,resources=backupmirrors,verbs=get;list;watch
// +kubebuilder:rbac:groups=mirror.cozy-etcd.io,resources=backupmirrors/status,verbs=patch

const (
	// refresh is how often the lag is recomputed, and how often a step that cannot run yet is tried again.
	refresh = 30 * time.Second
	// probeTimeout bounds the request that shows whether a store answers.
	probeTimeout = 20 * time.Second
	// probeNamespace is not a valid namespace, so its listing is empty.
	probeNamespace = "cozy-etcd.probe"
)

// Reconcile reports the state of one BackupMirror, and chooses the next Backups to copy.
func (r *Reconciler) Reconcile(ctx context.Context, request reconcile.Request) (reconcile.Result, error) {
	m := &mirrorv1alpha1.BackupMirror{}
	err := r.Get(ctx, request.NamespacedName, m)
	if apierrors.IsNotFound(err) {
		r.trackers.forget(request.Name)
		r.exported.forget(request.Name)
		return reconcile.Result{}, nil
	}
	if err != nil {
		return reconcile.Result{}, err
	}

	t := r.trackers.of(m)
	if t.probeDue(r.Now()) {
		err := r.probe(ctx, m)
		if ctx.Err() != nil {
			return reconcile.Result{}, ctx.Err()
		}
		t.probed(err, r.Now())
	}

	backups, err := apis.CachedMetadata(ctx, r.Cached, backupKind)
	if err != nil {
		return reconcile.Result{}, err
	}
	q := queueOf(backups, m.Name)
	r.exported.set(m, q, r.Now())
	if err := r.report(ctx, m, q, t.problem(len(q.waiting) > 0, q.logsWait)); err != nil {
		return reconcile.Result{}, err
	}

	if !r.copies.started() {
		return reconcile.Result{RequeueAfter: debounce}, nil
	}
	if !m.Spec.ReadOnly {
		for _, namespace := range t.choose(q.waiting, r.Now()) {
			r.copies.send(namespace, m.Name)
		}
	}
	return reconcile.Result{RequeueAfter: t.nextAttempt(r.Now())}, nil
}

// probe checks the spec, the credentials, the certificate and the bucket with one request that writes nothing.
func (r *Reconciler) probe(ctx context.Context, m *mirrorv1alpha1.BackupMirror) error {
	open, err := r.open(ctx, m)
	if err != nil {
		return err
	}
	return probeStore(ctx, open)
}

// probeStore returns an error unless the store accepts a listing.
func probeStore(ctx context.Context, open *mirroring.Mirror) error {
	ctx, cancel := context.WithTimeout(ctx, probeTimeout)
	defer cancel()
	_, err := open.Bucket.List(ctx, probeNamespace)
	if err != nil && ctx.Err() != nil {
		return fault.Transientf(backupsv1alpha1.ReasonStoreUnavailable,
			"%s did not answer within %s", open.Destination, probeTimeout)
	}
	return err
}

// open opens a mirror's store. It refuses to write to a primary bucket. It also refuses a destination that an older
// BackupMirror writes to. Otherwise each mirror would adopt the other's copies, although they are encrypted for other
// recipients, and would apply its own retention to them.
func (r *Reconciler) open(ctx context.Context, m *mirrorv1alpha1.BackupMirror) (*mirroring.Mirror, error) {
	open, err := r.Opener.OpenObject(ctx, m)
	if err != nil {
		return open, err
	}
	if open.ReadOnly {
		return open, nil
	}

	if err := open.CheckSeparate(ctx); err != nil {
		return nil, err
	}
	all, err := r.mirrors(ctx)
	if err != nil {
		return nil, err
	}
	for i := range all {
		other := &all[i]
		if !isOlder(other, m) || other.Spec.ReadOnly {
			continue
		}
		settings, err := mirroring.SettingsOf(other)
		if err != nil {
			continue // an invalid mirror writes nothing
		}
		if settings.Destination.String() == open.Destination.String() {
			return nil, fault.Terminalf(mirrorv1alpha1.ReasonMirrorInvalid,
				"BackupMirror %q already writes to %s: set another spec.destination.s3.key",
				other.Name, open.Destination)
		}
	}
	return open, nil
}

// isOlder reports whether mirror a was created before mirror b. Their names break a tie.
func isOlder(a, b *mirrorv1alpha1.BackupMirror) bool {
	return cmp.Or(a.CreationTimestamp.Compare(b.CreationTimestamp.Time), cmp.Compare(a.Name, b.Name)) < 0
}

// report saves the mirror's lag and its Ready condition.
func (r *Reconciler) report(ctx context.Context, m *mirrorv1alpha1.BackupMirror, q *queue, problem error) error {
	return r.updateStatus(ctx, m, func(s *mirrorv1alpha1.BackupMirrorStatus, c status.Conditions) {
		s.ObservedGeneration = m.Generation
		s.PendingBackups = new(int32(len(q.waiting)))
		s.LaggingSince = nil
		if since := q.laggingSince(); !since.IsZero() {
			s.LaggingSince = new(metav1.NewTime(since.Truncate(time.Second)))
		}

		switch {
		case fault.ClassOf(problem) == fault.Terminal:
			c.Failed(fault.ReasonOf(problem, mirrorv1alpha1.ReasonMirrorInvalid), "%s", problem)
		case problem != nil:
			c.Progressing(fault.ReasonOf(problem, backupsv1alpha1.ReasonRetrying), "%s", problem)
		case m.Spec.ReadOnly:
			c.Done(mirrorv1alpha1.ReasonMirrorAvailable,
				"the store answers. The mirror is read-only, so nothing is copied or deleted")
		default:
			c.Done(mirrorv1alpha1.ReasonMirrorAvailable, "the store answers, and selected Backups are copied")
		}
	})
}

// updateStatus reads the status from the API server and edits it. It retries after a conflict, because several
// goroutines write the status. It does nothing if the BackupMirror was deleted or replaced.
func (r *Reconciler) updateStatus(
	ctx context.Context, m *mirrorv1alpha1.BackupMirror,
	edit func(*mirrorv1alpha1.BackupMirrorStatus, status.Conditions),
) error {
	return client.IgnoreNotFound(retry.RetryOnConflict(retry.DefaultBackoff, func() error {
		before := &mirrorv1alpha1.BackupMirror{}
		if err := r.Uncached.Get(ctx, client.ObjectKeyFromObject(m), before); err != nil {
			return err
		}
		if before.UID != m.UID {
			return nil
		}

		after := before.DeepCopy()
		edit(&after.Status, status.Conditions{List: &after.Status.Conditions, Generation: m.Generation})
		_, err := status.Patch(ctx, r.Client, before, after)
		return err
	}))
}

// mirrors returns the cache's own objects, which must not be modified.
func (r *Reconciler) mirrors(ctx context.Context) ([]mirrorv1alpha1.BackupMirror, error) {
	list := &mirrorv1alpha1.BackupMirrorList{}
	if err := r.List(ctx, list, client.UnsafeDisableDeepCopy); err != nil {
		return nil, fmt.Errorf("list BackupMirrors: %w", err)
	}
	return list.Items, nil
}
