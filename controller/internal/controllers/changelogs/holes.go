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

	"github.com/cozy-etcd/cozy-etcd/backupstrategy"
	"github.com/cozy-etcd/cozy-etcd/backupstrategy/changelog"
	strategyv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/strategy/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/changelogstate"
)

const (
	// listInterval is how often the segments of an etcd are listed.
	listInterval = 12 * time.Hour
	// listRetry replaces listInterval after a listing that failed or found a hole.
	listRetry = time.Hour
	// listJitter lengthens these intervals by up to half, so that the etcds are not all listed at the same time.
	listJitter = 0.5
	// listTimeout bounds the listing of one log.
	listTimeout = 2 * time.Minute
	// sampleSpan is the length of each of the three samples that a routine listing of a long log covers.
	sampleSpan = 7 * 24 * time.Hour
	// holeAlarm is how long a new hole is reported on the Plan. A bucket's lifecycle rule runs more often than that, so
	// the report stays for as long as such a rule keeps deleting segments.
	holeAlarm = 48 * time.Hour
	// maxHoles is the number of holes that the ledger holds at most for one log.
	maxHoles = 8
)

// +kubebuilder:rbac:groups=backups.cozystack.io,resources=restorejobs,verbs=list;watch

// findHoles is the reconciler of the controller change-log-segments. It lists the segments that the bases of an etcd
// need, and saves the missing ranges, which are called holes, in the ledger.
func (r *Reconciler) findHoles(ctx context.Context, req reconcile.Request) (reconcile.Result, error) {
	key := req.NamespacedName
	_, requested := r.fullListingDue.LoadAndDelete(key)

	state, found, err := r.readState(ctx, r.Client, key)
	if err != nil {
		return reconcile.Result{}, err
	}
	if !found {
		return reconcile.Result{}, nil
	}
	backups, err := changelogstate.Backups(ctx, r.Cached, key)
	if err != nil {
		return reconcile.Result{}, err
	}
	usable := sortedBases(backups, changelogstate.UsableBase)

	interval := listInterval
	var holes []changelogstate.Hole
	for _, l := range state.All() {
		// Only the segments after the oldest usable base are needed.
		oldest, hasBase := oldestBaseOf(l, usable)
		if !hasBase || oldest.Revision >= l.Head.Stored {
			continue
		}

		known := knownHolesOf(l, state)
		listAll := requested || len(known) > 0
		current, err := r.listHoles(ctx, state, l, oldest.Revision, listAll)
		if err != nil {
			// A store that does not answer says nothing about its segments, so the known holes stay.
			log.FromContext(ctx).Info("cannot list the segments of a change log", "log", l.ID(), "cause", err.Error())
			holes = append(holes, known...)
			interval = listRetry
			continue
		}
		if len(current) > 0 {
			holes = append(holes, current...)
			interval = listRetry
		}
	}

	if len(holes) > 0 || len(state.Ledger.Holes) > 0 {
		if err := r.saveHoles(ctx, key, holes); err != nil {
			return reconcile.Result{}, err
		}
	}
	return reconcile.Result{RequeueAfter: wait.Jitter(interval, listJitter)}, nil
}

// oldestBaseOf returns the first base of a log. The bases must be sorted from the oldest to the newest.
func oldestBaseOf(l changelogstate.Log, bases []changelogstate.Base) (changelogstate.Base, bool) {
	for _, base := range bases {
		if base.LogID == l.ID() {
			return base, true
		}
	}
	return changelogstate.Base{}, false
}

// knownHolesOf returns the holes that the ledger has for a log.
func knownHolesOf(l changelogstate.Log, state changelogstate.State) []changelogstate.Hole {
	var holes []changelogstate.Hole
	for _, hole := range state.Ledger.Holes {
		if hole.LogID == l.ID() {
			holes = append(holes, hole)
		}
	}
	return holes
}

func (r *Reconciler) saveHoles(ctx context.Context, key client.ObjectKey, holes []changelogstate.Hole) error {
	return r.updateLedger(ctx, key, func(state *changelogstate.State) bool {
		changed := !slices.Equal(holes, state.Ledger.Holes)
		state.Ledger.Holes = holes
		return changed
	})
}

// listHoles returns the holes of a log after a revision. Unless listAll is set, it first lists only samples of a long
// log, and lists the whole log only if a sample lacks segments.
func (r *Reconciler) listHoles(
	ctx context.Context, state changelogstate.State, l changelogstate.Log, after int64, listAll bool,
) ([]changelogstate.Hole, error) {
	ctx, cancel := context.WithTimeout(ctx, listTimeout)
	defer cancel()

	keys, err := changelogstate.TrustedKeys(ctx, r.Uncached, r.Namespace)
	if err != nil {
		return nil, err
	}
	dir, err := r.openDirectory(ctx, state.Namespace, l)
	if err != nil {
		return nil, err
	}

	samples := samplesOf(l.Head, after, rand.Int64N)
	if !listAll && len(samples) > 0 {
		complete, err := samplesComplete(ctx, dir, keys, l.Head, samples)
		if err != nil {
			return nil, err
		}
		if complete {
			return nil, nil
		}
	}

	missing, err := changelog.Holes(ctx, dir, keys, l.Head, after)
	if err != nil {
		return nil, err
	}

	known := knownHolesOf(l, state)
	var holes []changelogstate.Hole
	for _, hole := range joinExcessHoles(missing) {
		holes = append(holes, changelogstate.Hole{LogID: l.ID(), Hole: hole, Found: firstFound(hole, known, r.Now())})
	}
	return holes, nil
}

// joinExcessHoles returns at most maxHoles holes. The last of them is extended to cover the holes that are left out.
func joinExcessHoles(holes []changelog.Hole) []changelog.Hole {
	if len(holes) <= maxHoles {
		return holes
	}
	holes[maxHoles-1].To = holes[len(holes)-1].To
	return holes[:maxHoles]
}

// firstFound returns when a hole was first noticed. A hole that lies within a known hole is not new. A hole that has
// grown counts as new.
func firstFound(hole changelog.Hole, known []changelogstate.Hole, now time.Time) time.Time {
	for _, earlier := range slices.Backward(known) {
		if earlier.After <= hole.After && hole.To <= earlier.To {
			return earlier.Found
		}
	}
	return now.UTC()
}

// revisionRange is the revisions above after, up to and including to.
type revisionRange struct{ after, to int64 }

// samplesOf returns three samples of the part of a log that follows a revision: the oldest revisions, a range in the
// middle, and the newest revisions. The oldest matter because a lifecycle rule deletes them first. Each sample has as
// many revisions as the log gets in an average sampleSpan. pick chooses the middle range, and returns a number from 0
// to n-1.
//
// samplesOf returns nil if the log is not longer than three samples.
func samplesOf(head changelog.Head, after int64, pick func(n int64) int64) []revisionRange {
	spansInLog := max(head.Through.Sub(head.Started).Hours()/sampleSpan.Hours(), 1)
	size := max(int64(float64(head.Stored-head.Start)/spansInLog), 1)

	oldest := revisionRange{after: after, to: after + size}
	newest := revisionRange{after: head.Stored - size, to: head.Stored}
	between := newest.after - oldest.to
	if between <= size {
		return nil
	}

	// The division rounds up, so that every revision is in one of the possible samples.
	choices := (between + size - 1) / size
	middleStart := oldest.to + pick(choices)*size
	middle := revisionRange{after: middleStart, to: middleStart + size}
	return []revisionRange{oldest, middle, newest}
}

// samplesComplete reports whether the store has all segments of the samples of a log.
func samplesComplete(
	ctx context.Context, archive changelog.Archive, keys changelog.Keys, head changelog.Head, samples []revisionRange,
) (bool, error) {
	for _, sample := range samples {
		_, covered, err := changelog.SegmentsBetween(ctx, archive, keys, head.LogID, sample.after, sample.to)
		if err != nil {
			return false, err
		}
		if !covered {
			return false, nil
		}
	}
	return true, nil
}

// storeHasMoved reports whether a strategy declares other moves than before. The new address may lack segments.
func storeHasMoved(before, after *strategyv1alpha1.Etcd) bool {
	const moves = backupstrategy.AnnotationMovedEndpoints
	return before.Annotations[moves] != after.Annotations[moves]
}

// requestFullListing has all segments of some etcds listed: of those in a RestoreJob's namespace, or of all for a
// strategy.
func (r *Reconciler) requestFullListing(ctx context.Context, cause client.Object) []reconcile.Request {
	requests := r.etcdsWithPlans(ctx, cause)
	for _, request := range requests {
		r.fullListingDue.Store(request.NamespacedName, true)
	}
	return requests
}

// recentHole returns the last hole that is worth an alarm. Such a hole was found within holeAlarm, and lies in the way
// of a restore from an existing base.
func (e *observedEtcd) recentHole() (changelogstate.Hole, bool) {
	for _, hole := range slices.Backward(e.state.Ledger.Holes) {
		if e.now.Sub(hole.Found) >= holeAlarm {
			continue
		}
		for _, base := range sortedBases(e.backups, changelogstate.OfferedBase) {
			if base.LogID == hole.LogID && base.Revision < hole.To {
				return hole, true
			}
		}
	}
	return changelogstate.Hole{}, false
}
