package staging

import (
	"context"
	"errors"
	"fmt"
	"time"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/log"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/verifier"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/checkpoint"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/clusterspec"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/metrics"
)

// RemovalLimit is how long the removal of a copy is tried. Credentials that did not help for so long are not kept any longer; record and metric stay.
const RemovalLimit = 7 * 24 * time.Hour

// removalInterval is how late a left-over copy is removed at most.
const removalInterval = 5 * time.Minute

// Start implements manager.Runnable.
func (c *Copies) Start(ctx context.Context) error {
	tick := time.NewTicker(removalInterval)
	defer tick.Stop()
	for {
		if err := c.Sweep(ctx); err != nil {
			log.FromContext(ctx).Error(err, "remove prepared copies of restores that have ended")
		}
		select {
		case <-ctx.Done():
			return nil
		case <-tick.C:
		}
	}
}

// Sweep looks once at all records. One that cannot be dealt with does not keep the others.
func (c *Copies) Sweep(ctx context.Context) error {
	records, err := c.Records.List(ctx, client.MatchingLabels{checkpoint.LabelKind: checkpoint.KindRestore})
	if err != nil {
		return err
	}
	left, failures := 0, []error(nil)
	for _, rec := range records {
		working, err := c.working(ctx, rec)
		switch {
		case err != nil:
		case working:
			err = c.renew(ctx, rec)
		default:
			err = c.sweep(ctx, rec)
			left += len(rec.Copies())
		}
		if err != nil {
			failures = append(failures, fmt.Errorf("record %s: %w", checkpoint.Name(rec.Job.UID), err))
		}
	}
	metrics.PreparedCopies.Set(float64(left))
	return errors.Join(failures...)
}

// working tells that the RestoreJob is there and has not let go of what it did: its copies are its own.
func (c *Copies) working(ctx context.Context, rec *checkpoint.Checkpoint) (bool, error) {
	job := &backupsv1alpha1.RestoreJob{}
	err := c.Reader.Get(ctx, types.NamespacedName{Namespace: rec.Job.Namespace, Name: rec.Job.Name}, job)
	if apierrors.IsNotFound(err) {
		return false, nil
	}
	return job.UID == rec.Job.UID && !c.Over(job), err
}

// renew follows a rotation of the tenant's credentials for as long as there are copies.
func (c *Copies) renew(ctx context.Context, rec *checkpoint.Checkpoint) error {
	if len(rec.Copies()) == 0 {
		return nil
	}
	return c.Keep(ctx, rec)
}

// sweep removes the copies of a restore that has ended, but for one that a cluster may still start from. The record goes after them if they were all that it was kept for.
func (c *Copies) sweep(ctx context.Context, rec *checkpoint.Checkpoint) error {
	c.Background.Stop(rec.Job.UID) // of a job that was removed by force: it could still store one
	reads, err := c.startsFrom(ctx, rec)
	if err != nil {
		return err
	}
	changed, needed := false, false
	for _, p := range rec.Copies() {
		switch {
		case p.Key == reads:
			needed = true
		case p.FailedAt == nil || c.Now().Before(p.FailedAt.Add(RemovalLimit)):
			needed = !c.retry(ctx, rec, p) || needed
			changed = true
		default:
			log.FromContext(ctx).Info("a prepared copy is left in the bucket: delete it by hand, then its record", "bucket", rec.Source.Bucket, "key", p.Key,
				"record", c.Records.Namespace+"/"+checkpoint.Name(rec.Job.UID))
		}
	}
	if changed {
		if err := c.Records.Save(ctx, rec); err != nil {
			return err
		}
	}
	switch {
	case needed:
		return c.Keep(ctx, rec)
	case rec.CopiesOnly && len(rec.Copies()) == 0:
		return c.Records.Delete(ctx, checkpoint.Name(rec.Job.UID))
	}
	return c.Records.DropCredentials(ctx, rec)
}

// retry tells whether the copy is gone. The event is on the record, as the tenant's namespace may be gone.
func (c *Copies) retry(ctx context.Context, rec *checkpoint.Checkpoint, p *verifier.Prepared) bool {
	err := c.Remove(ctx, rec, p.Key)
	if err == nil {
		p.Discarded = true
		return true
	}
	log.FromContext(ctx).Error(err, "a prepared copy could not be removed", "bucket", rec.Source.Bucket, "key", p.Key)
	if p.FailedAt == nil {
		p.FailedAt = new(metav1.NewTime(c.Now()))
		on := &corev1.ConfigMap{ObjectMeta: metav1.ObjectMeta{Namespace: c.Records.Namespace, Name: checkpoint.Name(rec.Job.UID)}}
		c.Events.Eventf(on, nil, corev1.EventTypeWarning, backupsv1alpha1.ReasonPreparedObjectLeft, "Restore", "%s", LeftNote(rec, p, err))
	}
	return false
}

// startsFrom is the key that the application's cluster may still have to read: it names one, and has no cluster ID yet.
func (c *Copies) startsFrom(ctx context.Context, rec *checkpoint.Checkpoint) (string, error) {
	u := &unstructured.Unstructured{}
	u.SetGroupVersionKind(clusterspec.Kind)
	err := c.Reader.Get(ctx, types.NamespacedName{Namespace: rec.Job.Namespace, Name: rec.Application}, u)
	if apierrors.IsNotFound(err) {
		return "", nil
	}
	if err != nil {
		return "", fmt.Errorf("read the EtcdCluster: %w", err)
	}
	return clusterspec.StartsFrom(u), nil
}
