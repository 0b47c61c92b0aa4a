package changelogs

import (
	"context"
	"math/rand/v2"
	"slices"
	"time"

	"k8s.io/apimachinery/pkg/util/wait"
	"sigs.k8s.io/controller-runtime/pkg/client"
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
	// sampleSpan is the length of each part that a routine listing covers.
	sampleSpan = 7 * 24 * time.Hour
	// holeAlarm is how long a new hole is reported on the Plan. It is longer than the period of a lifecycle rule.
	holeAlarm = 48 * time.Hour
	// maxHoles bounds the holes of one log in the ledger.
	maxHoles = 8
)

// +kubebuilder:rbac:groups=backups.cozystack.io,resources=restorejobs,verbs=list;watch

// findHoles lists the segments that the bases of an etcd need, and saves the missing ranges in the ledger.
func (r *Reconciler) findHoles(ctx context.Context, req reconcile.Request) (reconcile.Result, error) {
	_, restored := r.restored.LoadAndDelete(req.NamespacedName)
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
		damaged := slices.ContainsFunc(s.Ledger.Holes, func(h logstate.Hole) bool { return h.LogID == l.ID() })
		ofLog, err := r.holesOf(ctx, s, l, usable[oldest].Revision, restored || damaged)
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

// holesOf lists all of a log only if that is asked for, or if its samples show that segments are missing.
func (r *Reconciler) holesOf(
	ctx context.Context, s logstate.State, l logstate.Log, after int64, all bool,
) (holes []logstate.Hole, _ error) {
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
	if samples := samplesOf(l.Head, after, rand.Int64N); !all && len(samples) > 0 {
		if intact, err := complete(ctx, dir, keys, l.Head, samples); intact || err != nil {
			return nil, err
		}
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

// revisions are those after a first one, up to a last one.
type revisions struct{ after, to int64 }

// samplesOf returns three parts of a long log, each with the revisions of an average sampleSpan: the oldest, which a lifecycle rule deletes
// first, the newest, and one between them that pick chooses. For a log that is no longer than those, it returns nil.
func samplesOf(h changelog.Head, after int64, pick func(n int64) int64) []revisions {
	spans := max(h.Through.Sub(h.Started).Hours()/sampleSpan.Hours(), 1)
	size := max(int64(float64(h.Stored-h.Start)/spans), 1)
	between := h.Stored - after - 2*size
	if between <= size {
		return nil
	}
	middle := after + size + pick((between+size-1)/size)*size
	return []revisions{{after, after + size}, {middle, middle + size}, {h.Stored - size, h.Stored}}
}

// complete reports whether the store has all segments of some parts of a log.
func complete(ctx context.Context, a changelog.Archive, keys changelog.Keys, h changelog.Head, parts []revisions) (bool, error) {
	for _, p := range parts {
		if _, covered, err := changelog.SegmentsBetween(ctx, a, keys, h.LogID, p.after, p.to); !covered {
			return false, err
		}
	}
	return true, nil
}

// afterRestore enqueues the etcds of a RestoreJob's namespace for a full listing.
func (r *Reconciler) afterRestore(ctx context.Context, job client.Object) []reconcile.Request {
	requests := r.planned(ctx, job)
	for _, request := range requests {
		r.restored.Store(request.NamespacedName, true)
	}
	return requests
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
		if e.now.Sub(h.Found) < holeAlarm && slices.ContainsFunc(bases(e.backups, logstate.OfferedBase), before) {
			return h, true
		}
	}
	return logstate.Hole{}, false
}

// restoreEnded also accepts a restore that has succeeded, because it may have read the log from a mirror.
func restoreEnded(before, after *backupsv1alpha1.RestoreJob) bool {
	return !before.Status.Phase.Terminal() && after.Status.Phase.Terminal()
}
