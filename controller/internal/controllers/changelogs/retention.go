package changelogs

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/prometheus/common/model"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/log"
	"sigs.k8s.io/controller-runtime/pkg/reconcile"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/deletionmark"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/expiry"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/lineage"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/logstate"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/statemachine"
)

// retention applies changeLog.retention to the bases of one etcd. Everything but the Plans is read without a cache.
type retention struct {
	*etcd
	scope expiry.Scope
	// cutoff is the oldest moment that must stay restorable. It is zero if no Plan sets a retention.
	cutoff time.Time
	all    []backupsv1alpha1.Backup
	bases  []recorded // oldest first
	// anchor is the index of the newest good base at or before the cutoff, or -1. No moment since then needs an older one.
	anchor int
}

// recorded is a base and its Backup.
type recorded struct {
	logstate.Base
	backup *backupsv1alpha1.Backup
}

// applyRetention marks the bases that changeLog.retention needs and those that it expires, and deletes the log of the latter.
func (r *Reconciler) applyRetention(ctx context.Context, req reconcile.Request) (reconcile.Result, error) {
	t, err := r.observeRetention(ctx, req.NamespacedName)
	if err != nil || t == nil {
		return reconcile.Result{}, err
	}
	for i, marked := range t.marks() {
		if b := &t.bases[i]; marked.Annotation() != b.Annotation() {
			if err := r.mark(ctx, b, &marked); err != nil {
				return reconcile.Result{}, err
			}
		}
	}
	waiting, err := r.trim(ctx, t)
	if apierrors.IsConflict(err) {
		return reconcile.Result{}, err
	}
	if err != nil { // a store that fails must not keep a worker busy
		log.FromContext(ctx).Info("cannot finish deleting an expired change log yet", "cause", err.Error())
		if len(t.plans) > 0 {
			r.Events.Eventf(t.plans[0].plan, nil, corev1.EventTypeWarning, backupsv1alpha1.ReasonRetrying, "ChangeLog", "%s",
				statemachine.EventNote(fmt.Sprintf("The log before changeLog.retention is not deleted yet: %v", err)))
		}
	}
	return reconcile.Result{RequeueAfter: t.next(waiting || err != nil)}, nil
}

// observeRetention returns nil, and reads only caches, for an etcd that has neither the setting nor anything left of it.
func (r *Reconciler) observeRetention(ctx context.Context, key client.ObjectKey) (*retention, error) {
	cached, found, err := logstate.Get(ctx, r.Client, r.Namespace, key.Namespace, key.Name)
	if err != nil {
		return nil, err
	}
	backups, err := logstate.Backups(ctx, r.Metadata, key)
	marked := slices.ContainsFunc(bases(backups, logstate.BaseOf), func(b logstate.Base) bool { return b.Retained || !b.Expires.IsZero() })
	if err != nil || !marked && (!found || cached.Ledger.Retention.Duration == 0) {
		return nil, err
	}
	e := &etcd{key: key, now: r.Now(), memory: &memory{destinations: map[string]rendered{}}}
	if e.state, e.stored, err = logstate.Get(ctx, r.Reader, r.Namespace, key.Namespace, key.Name); err != nil {
		return nil, err
	}
	if e.cluster, err = lineage.RunningCluster(ctx, r.Reader, key.Namespace, key.Name); err != nil {
		return nil, err
	}
	if err := r.observePlans(ctx, e); err != nil {
		return nil, fmt.Errorf("read the Plans of %s: %w", key, err)
	}
	var list backupsv1alpha1.BackupList
	err = r.Reader.List(ctx, &list, client.InNamespace(key.Namespace), client.MatchingLabels{backupsv1alpha1.LabelApplication: key.Name})
	if err != nil {
		return nil, fmt.Errorf("list the Backups of %s: %w", key, err)
	}
	return newRetention(e, list.Items), nil
}

func newRetention(e *etcd, backups []backupsv1alpha1.Backup) *retention {
	t := &retention{etcd: e, scope: expiry.Scope{Cluster: e.cluster}, all: backups, anchor: -1}
	for _, p := range e.plans {
		t.scope.Plans = append(t.scope.Plans, *p.plan)
	}
	if period := e.desired().Ledger.Retention.Duration; period > 0 {
		t.cutoff = e.now.Add(-period)
	}
	for i := range backups {
		if b, ok := logstate.BaseOf(&backups[i]); ok {
			t.bases = append(t.bases, recorded{b, &backups[i]})
		}
	}
	slices.SortFunc(t.bases, func(a, b recorded) int { return logstate.CompareBases(a.Base, b.Base) })
	for i, b := range t.bases {
		if !t.cutoff.IsZero() && !b.Start.After(t.cutoff) && t.replacesOlder(b) {
			t.anchor = i
		}
	}
	return t
}

// replacesOlder reports whether a base can take over from the older ones. A run that descendants share cannot, because it expires early.
func (t *retention) replacesOlder(b recorded) bool {
	return logstate.Intact(b.backup) && b.Audit != logstate.AuditMismatch && !t.trimmed(b) && !isSharedRun(b.backup) &&
		deletionmark.CanReplaceOlder(b.backup) && lineage.OfBackup(b.backup, t.cluster) == lineage.OfCluster(t.cluster)
}

func isSharedRun(b *backupsv1alpha1.Backup) bool {
	return b.Spec.PlanRef != nil && expiry.IsSharedRun(b.Name, b.Spec.PlanRef.Name)
}

// trimmed reports whether the deletion of a base's log has begun, so that no setting can bring it back.
func (t *retention) trimmed(b recorded) bool { return b.Revision < t.state.Ledger.Trimmed[b.LogID] }

// expired reports whether only moments before the cutoff need the log of a base.
func (t *retention) expired(i int) bool {
	if i >= t.anchor || t.paused() != "" {
		return false
	}
	b, anchor := t.bases[i], t.bases[t.anchor]
	l, known := t.state.Log(b.LogID) // without its head, nothing shows that the log is this etcd's
	switch exempt := t.scope.ExemptionOf(b.backup).Reason; {
	case !known, exempt == backupsv1alpha1.ReasonEarlierLineage, exempt == backupsv1alpha1.ReasonNotAdopted:
		return false
	case b.LogID == anchor.LogID:
		return b.Revision < anchor.Revision
	}
	return l.Cause != "" && !l.Head.Through.After(t.cutoff)
}

// marks returns the annotation that each base should have. An expired base stays retained for the notice period, so that a mistake in the
// setting can be corrected.
func (t *retention) marks() []logstate.Base {
	marks := make([]logstate.Base, len(t.bases))
	var intact []logstate.Base
	for i, b := range t.bases {
		if marks[i] = b.Base; logstate.Intact(b.backup) && b.Audit != logstate.AuditMismatch {
			intact = append(intact, b.Base)
		}
	}
	windows := logstate.Windows(intact, time.Time{})
	for i, b := range t.bases {
		opens := slices.ContainsFunc(windows, func(w logstate.Window) bool { return w.Bases[0].Backup == b.Backup })
		switch m := &marks[i]; {
		case t.trimmed(b), t.expired(i):
			if latest := t.now.Add(expiry.NoticePeriod); m.Expires.IsZero() || m.Expires.After(latest) {
				m.Expires = latest.UTC().Truncate(time.Second)
			}
		case t.cluster == nil && !t.cutoff.IsZero(): // nothing is deleted meanwhile, and a restore is about to recreate it
		default:
			m.Retained, m.Expires = !t.cutoff.IsZero() && i >= t.anchor && (opens || !isSharedRun(b.backup)), time.Time{}
		}
	}
	return marks
}

// mark sets or, for nil, removes the annotation of a base.
func (r *Reconciler) mark(ctx context.Context, b *recorded, value *logstate.Base) error {
	o := &metav1.PartialObjectMetadata{ObjectMeta: b.backup.ObjectMeta}
	if err := r.annotate(ctx, o, value); err != nil {
		return err
	}
	if b.backup.ObjectMeta = o.ObjectMeta; value != nil {
		b.Base = *value
	}
	return nil
}

// next returns how long it is until a base passes the cutoff or the end of its notice, or 0 if none will.
func (t *retention) next(waiting bool) time.Duration {
	var waits []time.Duration
	if waiting {
		waits = append(waits, trimRetry)
	}
	for _, b := range t.bases {
		if b.Expires.After(t.now) {
			waits = append(waits, b.Expires.Sub(t.now))
		}
		if !t.cutoff.IsZero() && b.Start.After(t.cutoff) {
			waits = append(waits, b.Start.Sub(t.cutoff))
		}
	}
	if len(waits) == 0 {
		return 0
	}
	return slices.Min(waits)
}

// paused returns why no part of the log may be deleted although a Plan sets changeLog.retention, or "".
func (e *etcd) paused() string {
	for _, p := range e.plans {
		switch {
		case p.problem != "":
			return fmt.Sprintf("the settings of Plan %q are invalid", p.plan.Name)
		case p.Enabled && p.Retention == 0:
			return fmt.Sprintf("Plan %q enables the log without it", p.plan.Name)
		case p.Enabled && p.keepsAll:
			return fmt.Sprintf("the retention rules of Plan %q are a dry run or invalid", p.plan.Name)
		}
	}
	if e.cluster == nil {
		return "the etcd does not exist"
	}
	return ""
}

// describeRetention continues the message of the ChangeLog condition.
func (e *etcd) describeRetention() string {
	period := e.state.Ledger.Retention.Duration
	if period == 0 {
		return ""
	}
	message := fmt.Sprintf(". changeLog.retention is %s", model.Duration(period))
	if why := e.paused(); why != "" {
		message += ", but the older log is kept, because " + why
	}
	return message
}
