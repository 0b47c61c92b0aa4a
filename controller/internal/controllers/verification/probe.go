package verification

import (
	"context"
	"errors"
	"strings"
	"sync"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/log"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy"
	"github.com/cozy-etcd/cozy-etcd/backupstrategy/store"
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/fault"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/location"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/verifier"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/domain/metrics"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/status"
)

const (
	// probeTimeout bounds one probe, including the retries of the store's client.
	probeTimeout = 15 * time.Second
	// minorsInterval is how long the versions that the operator can restore are remembered.
	minorsInterval = time.Minute
)

// finding is what a probe has learned about the object of a Backup. The values are those of a metric's label.
type finding string

const (
	present    finding = "present"
	missing    finding = "missing" // or it has another size
	unreadable finding = "unreadable"
)

func findingOf(err error) finding {
	if err == nil {
		return present
	}
	if verifier.IsDamage(err) {
		return missing
	}
	return unreadable
}

type probeResult struct {
	finding finding
	// changed means that the Backup does not say this yet.
	changed bool
}

// probe looks for the object of a Backup, and writes nothing. The error is not the store's: that is a finding.
func (r *Reconciler) probe(ctx context.Context, key client.ObjectKey, newest bool) (probeResult, error) {
	b := &backupsv1alpha1.Backup{}
	if err := r.Get(ctx, key, b); err != nil {
		return probeResult{finding: present}, client.IgnoreNotFound(err)
	}
	if !backupstrategy.HoldsSnapshot(b) || deleting(b) || b.Status.Phase != backupsv1alpha1.BackupReady {
		return probeResult{finding: present}, nil
	}
	source, err := r.Sources.Source(ctx, b)
	if err != nil && fault.ClassOf(err) != fault.Terminal {
		return probeResult{}, err
	}
	if err == nil {
		err = r.head(ctx, b.Namespace, source)
	}
	result := probeResult{finding: findingOf(err)}
	stored := status.Find(b.Status.Conditions, backupsv1alpha1.ConditionStored)
	switch result.finding {
	case present:
		result.changed = stored.Status == metav1.ConditionUnknown
		if newest && r.minorsChanged(ctx, b) {
			result.changed = true
		}
	case missing:
		result.changed = true
	case unreadable:
		// The message is not compared, because it may differ with each attempt.
		sameReason := stored.Reason == fault.ReasonOf(err, stored.Reason)
		result.changed = stored.Status != metav1.ConditionUnknown || !sameReason
	}
	return result, nil
}

// head asks the store whether it has the object with the recorded size.
func (r *Reconciler) head(ctx context.Context, namespace string, source location.Source) error {
	limited, cancel := context.WithTimeout(ctx, probeTimeout)
	defer cancel()
	err := r.Objects.CheckExists(limited, namespace, source, verifier.StagedSnapshot{Key: source.Key, SizeBytes: source.SizeBytes})
	if errors.Is(err, context.DeadlineExceeded) && ctx.Err() == nil {
		err = store.Failed("HEAD "+source.Key, store.ErrUnavailable, "no answer within "+probeTimeout.String())
	}
	metrics.BackupProbes.WithLabelValues(string(findingOf(err))).Inc()
	return err
}

// observeProbed observes a Backup whose probe has found something new.
func (r *Reconciler) observeProbed(ctx context.Context, b *backupsv1alpha1.Backup) (Observed, *reconcileContext, error) {
	s, p, err := r.observe(ctx, b, true)
	s.Probed = s.Ready && !s.pending()
	return s, p, err
}

// recordProbe looks for the object once more. onActionError records a failure.
func (p *reconcileContext) recordProbe(ctx context.Context) error {
	if err := p.head(ctx, p.backup.Namespace, p.source); err != nil {
		return err
	}
	if status.Find(p.backup.Status.Conditions, backupsv1alpha1.ConditionStored).Status == metav1.ConditionUnknown {
		p.setCondition(backupsv1alpha1.ConditionStored, metav1.ConditionTrue, backupsv1alpha1.ReasonSnapshotStored, storedMessage)
	}
	p.recordMinors(ctx)
	return nil
}

// recordMinors notes on the Backup which etcd versions the operator can restore. A tenant may not read the operator's Deployment.
func (p *reconcileContext) recordMinors(ctx context.Context) {
	if minors := p.restorableMinors(ctx); minors != "" {
		p.annotations[backupsv1alpha1.AnnotationRestorableMinors] = minors
	}
}

func (r *Reconciler) minorsChanged(ctx context.Context, b *backupsv1alpha1.Backup) bool {
	minors := r.restorableMinors(ctx)
	return minors != "" && minors != b.Annotations[backupsv1alpha1.AnnotationRestorableMinors]
}

// minorsCache is shared by all Backups.
type minorsCache struct {
	sync.Mutex
	value  string
	readAt time.Time
}

// restorableMinors returns the value for AnnotationRestorableMinors. It is empty if that is not known, and the recorded one then stays.
func (r *Reconciler) restorableMinors(ctx context.Context) string {
	if r.RestorableMinors == nil {
		return ""
	}
	r.minors.Lock()
	defer r.minors.Unlock()
	if r.Now().Sub(r.minors.readAt) < minorsInterval {
		return r.minors.value
	}
	ctx, cancel := context.WithTimeout(ctx, probeTimeout)
	defer cancel()
	minors, err := r.RestorableMinors(ctx)
	if err != nil {
		log.FromContext(ctx).Info("cannot find out which etcd versions the operator restores", "cause", err.Error())
	}
	r.minors.value = strings.Join(minors, ",")
	r.minors.readAt = r.Now()
	return r.minors.value
}
