package changelogs

import (
	"context"
	"slices"
	"time"

	"k8s.io/apimachinery/pkg/util/wait"
	"sigs.k8s.io/controller-runtime/pkg/log"
	"sigs.k8s.io/controller-runtime/pkg/reconcile"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy/changelog"
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/logstate"
)

const (
	// listInterval is how often the segments of an etcd are listed, and listRetry follows a listing that failed or found a hole.
	listInterval = 12 * time.Hour
	listRetry    = time.Hour
	listTimeout  = 2 * time.Minute
	// holeAlarm is how long a new hole is reported on the Plan. It is longer than the period of a lifecycle rule.
	holeAlarm = 48 * time.Hour
	// maxHoles bounds the holes of one log in the ledger.
	maxHoles = 8
)

// +kubebuilder:rbac:groups=backups.cozystack.io,resources=restorejobs,verbs=list;watch

// findHoles lists the segments that the bases of an etcd need, and saves the missing ranges in the ledger.
func (r *Reconciler) findHoles(ctx context.Context, req reconcile.Request) (reconcile.Result, error) {
	s, found, err := logstate.Get(ctx, r.Client, r.Namespace, req.Namespace, req.Name)
	if !found {
		return reconcile.Result{}, err
	}
	backups, err := logstate.Backups(ctx, r.Metadata, req.NamespacedName)
	if err != nil {
		return reconcile.Result{}, err
	}
	usable, again := bases(backups, logstate.UsableBase), listInterval
	var holes []logstate.Hole
	for _, l := range s.All() {
		oldest := slices.IndexFunc(usable, func(b logstate.Base) bool { return b.LogID == l.ID() })
		if oldest < 0 || usable[oldest].Revision >= l.Head.Stored {
			continue
		}
		ofLog, err := r.holesOf(ctx, s, l, usable[oldest].Revision)
		if err != nil { // a store that does not answer says nothing about its segments
			log.FromContext(ctx).Info("cannot list the segments of a change log", "log", l.ID(), "cause", err.Error())
			ofLog = slices.DeleteFunc(slices.Clone(s.Ledger.Holes), func(h logstate.Hole) bool { return h.LogID != l.ID() })
		}
		if holes = append(holes, ofLog...); err != nil || len(ofLog) > 0 {
			again = listRetry
		}
	}
	if len(holes)+len(s.Ledger.Holes) > 0 {
		err = r.updateLedger(ctx, req.NamespacedName, func(s *logstate.State) bool {
			changed := !slices.Equal(holes, s.Ledger.Holes)
			s.Ledger.Holes = holes
			return changed
		})
	}
	if err != nil {
		return reconcile.Result{}, err
	}
	return reconcile.Result{RequeueAfter: wait.Jitter(again, 0.5)}, nil
}

func (r *Reconciler) holesOf(ctx context.Context, s logstate.State, l logstate.Log, after int64) (holes []logstate.Hole, _ error) {
	ctx, cancel := context.WithTimeout(ctx, listTimeout)
	defer cancel()
	keys, err := logstate.TrustedKeys(ctx, r.Reader, r.Namespace)
	if err != nil {
		return nil, err
	}
	dir, err := r.Store.LogDirectory(ctx, s.Namespace, l.Source())
	if err != nil {
		return nil, err
	}
	missing, err := changelog.Holes(ctx, dir, keys, l.Head, after)
	if n := len(missing); n > maxHoles {
		missing[maxHoles-1].To = missing[n-1].To
		missing = missing[:maxHoles]
	}
	for _, m := range missing {
		hole := logstate.Hole{LogID: l.ID(), Hole: m, Found: r.Now().UTC()}
		for _, known := range s.Ledger.Holes {
			if known.LogID == hole.LogID && known.After <= m.After && m.To <= known.To {
				hole.Found = known.Found
			}
		}
		holes = append(holes, hole)
	}
	return holes, err
}

// holeAfter returns the first hole that a restore from a base would meet.
func holeAfter(b logstate.Base, s logstate.State) (logstate.Hole, bool) {
	for _, h := range s.Ledger.Holes {
		if h.LogID == b.LogID && h.To > b.Revision {
			return h, true
		}
	}
	return logstate.Hole{}, false
}

// recentHole returns a hole that was found lately, after a base that still exists.
func (e *etcd) recentHole() (logstate.Hole, bool) {
	for _, h := range slices.Backward(e.state.Ledger.Holes) {
		before := func(b logstate.Base) bool { return b.LogID == h.LogID && b.Revision < h.To }
		if e.now.Sub(h.Found) < holeAlarm && slices.ContainsFunc(bases(e.backups, logstate.UsableBase), before) {
			return h, true
		}
	}
	return logstate.Hole{}, false
}

// restoreEnded also accepts a restore that has succeeded, because it may have read the log from a mirror.
func restoreEnded(before, after *backupsv1alpha1.RestoreJob) bool {
	return !before.Status.Phase.Terminal() && after.Status.Phase.Terminal()
}
