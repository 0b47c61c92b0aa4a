package identities

import (
	"context"
	"errors"
	"fmt"
	"time"

	"sigs.k8s.io/controller-runtime/pkg/log"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/changelogstate"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/identity"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/platform/cozystack"
)

// saveDeleted records in the identity of a deleted control plane when its deletion began, when its data expire, and
// whether they have returned. Each is recorded once.
func (r *Reconciler) saveDeleted(ctx context.Context, cp *controlPlane) error {
	id := cp.identity
	if id == nil {
		return nil
	}

	if id.Deletion == nil {
		id.Deletion = &identity.Deletion{}
		if cp.release.UID == id.Release && !cp.release.DeletionTimestamp.IsZero() {
			id.Deletion = r.observeDeletion(ctx, cp)
			// The keys are not read again. Kamaji or a namesake may have replaced them by now.
			retention, err := r.readRetention(ctx, cp)
			if err != nil {
				return err
			}
			id.Retention = retentionInEffect(retention, id.Retention, id.Deletion.BeganAt)
		}
	}
	if id.Deletion.ExpiresAt.IsZero() {
		id.Deletion.ExpiresAt = cp.expiryDate()
	}

	hasReturned := !cp.exists() && cp.current.Annotations[backupsv1alpha1.AnnotationRestoredFrom] == string(cp.uid)
	if hasReturned && id.Deletion.ReturnedAs != cp.current.UID {
		id.Deletion.ReturnedAs = cp.current.UID
		id.Deletion.ReturnedAt = cp.now
	}

	if err := identity.Write(ctx, r.Client, id); err != nil {
		return err
	}
	return r.flushChangeLog(ctx, cp)
}

// observeDeletion describes the deletion of a release. A detail that cannot be read is left out, because the deletion
// may be over before a retry.
func (r *Reconciler) observeDeletion(ctx context.Context, cp *controlPlane) *identity.Deletion {
	deletion := &identity.Deletion{BeganAt: cp.release.DeletionTimestamp.UTC()}
	state, _, stateErr := changelogstate.Get(ctx, r.Uncached, r.Namespace, cp.Namespace, cp.etcd().Name)
	deletion.WriterAhead.Duration = state.WriterAhead()

	// Cozystack deletes the disks after the control plane.
	var claimsErr error
	if cp.lives() {
		deletion.Claims, claimsErr = cozystack.Claims(ctx, r.Uncached, cp.Namespace)
	}
	if err := errors.Join(stateErr, claimsErr); err != nil {
		log.FromContext(ctx).Error(err, "the deletion of the application is recorded without some details")
	}
	return deletion
}

// expiryDate returns until when the data of a deleted control plane stay, or zero if they stay for ever.
func (cp *controlPlane) expiryDate() time.Time {
	from, maxAge := cp.identity.DeletedAt(), cp.identity.Retention.MaxAge.Duration
	if from.IsZero() || maxAge == 0 {
		return time.Time{}
	}
	// A deletion can hang for days, while the cluster serves and is backed up.
	if newest := cp.sources[0].Spec.TakenAt; newest.After(from) {
		from = newest.UTC()
	}
	return from.Add(max(maxAge, identity.MinimumKeep))
}

// flushChangeLog asks the writer to store the log up to the last moment of a deleted application. The writer flushes
// when it loses etcd too. But it may not have confirmed by then that the log is complete up to that moment, and the
// deletion of a Tenant takes its S3 credentials away.
func (r *Reconciler) flushChangeLog(ctx context.Context, cp *controlPlane) error {
	moment := cp.identity.LastMoment()
	if moment.IsZero() {
		return nil
	}
	state, _, err := changelogstate.Get(ctx, r.Client, r.Namespace, cp.Namespace, cp.etcd().Name)
	if err != nil {
		return err
	}
	open := state.Logs.Open
	if open == nil || !open.Head.Through.Before(moment) || !state.FlushRequest.Before(moment) {
		return nil
	}
	if err := changelogstate.RequestFlush(ctx, r.Client, state, moment); err != nil {
		return fmt.Errorf("ask for a flush of the change log: %w", err)
	}
	return nil
}
