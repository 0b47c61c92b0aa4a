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
	mirrorv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/mirror/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/fault"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/location"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/offsite"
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

// knownMissing reports whether the Backup already says that only a mirror has it.
func (r probeResult) knownMissing() bool { return r.finding == missing && !r.changed }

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
	// The message is not compared, because it may differ with each attempt.
	recorded := stored.Status == metav1.ConditionUnknown && stored.Reason == fault.ReasonOf(err, stored.Reason)
	switch result.finding {
	case present:
		result.changed = stored.Status == metav1.ConditionUnknown
		if newest && r.minorsChanged(ctx, b) {
			result.changed = true
		}
	case missing:
		result.changed = !recorded || !hasCopy(b)
	case unreadable:
		result.changed = !recorded
	}
	return result, nil
}

// head asks the store whether it has the object with the recorded size.
func (r *Reconciler) head(ctx context.Context, namespace string, source location.Source) error {
	limited, cancel := context.WithTimeout(ctx, probeTimeout)
	defer cancel()
	err := r.checkExists(limited, namespace, source)
	if errors.Is(err, context.DeadlineExceeded) && ctx.Err() == nil {
		err = store.Failed("HEAD "+source.Key, store.ErrUnavailable, "no answer within "+probeTimeout.String())
	}
	metrics.BackupProbes.WithLabelValues(string(findingOf(err))).Inc()
	return err
}

// checkExists tries again with fresh credentials if the request is refused. After a rotation, the namespace's copy of them is stale until
// its next backup or restore.
func (r *Reconciler) checkExists(ctx context.Context, namespace string, source location.Source) error {
	wanted := verifier.StagedSnapshot{Key: source.Key, SizeBytes: source.SizeBytes}
	err := r.Objects.CheckExists(ctx, namespace, source, wanted)
	refused := findingOf(err) == unreadable && fault.ClassOf(err) == fault.Terminal
	if !refused || r.RefreshCredentials == nil {
		return err
	}
	if err := r.RefreshCredentials(ctx, namespace, source.Folder()); err != nil {
		log.FromContext(ctx).Info("cannot refresh the S3 credentials in a namespace", "cause", err.Error())
	}
	return r.UncachedObjects.CheckExists(ctx, namespace, source, wanted)
}

// hasCopy reports whether a restore can read a Backup from a mirror. The label is absent once all its mirrors have been deleted.
func hasCopy(b *backupsv1alpha1.Backup) bool {
	return b.Labels[mirrorv1alpha1.LabelMirror] != "" && len(offsite.CopiesOf(b)) > 0
}

// observeProbed observes a Backup whose probe has found something new.
func (r *Reconciler) observeProbed(ctx context.Context, b *backupsv1alpha1.Backup) (Observed, *reconcileContext, error) {
	s, p, err := r.observe(ctx, b, true)
	s.Probed = s.Ready && !s.pending()
	return s, p, err
}

// recordProbe looks for the object once more. onActionError records a failure.
func (p *reconcileContext) recordProbe(ctx context.Context) error {
	err := p.head(ctx, p.backup.Namespace, p.source)
	if findingOf(err) == missing && hasCopy(p.backup) {
		// A failed Backup is never chosen for a restore to a time, an undelete or a Kubernetes application, but all can use the copy.
		p.setCondition(backupsv1alpha1.ConditionStored, metav1.ConditionUnknown, fault.ReasonOf(err, backupsv1alpha1.ReasonObjectNotFound),
			err.Error()+". A restore reads the copy in a BackupMirror, and needs its private key")
		return p.retake(ctx)
	}
	if err != nil {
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
