package verification

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"time"

	"k8s.io/apimachinery/pkg/api/equality"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	ctrl "sigs.k8s.io/controller-runtime"
	"sigs.k8s.io/controller-runtime/pkg/builder"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/controller"
	"sigs.k8s.io/controller-runtime/pkg/event"
	"sigs.k8s.io/controller-runtime/pkg/handler"
	"sigs.k8s.io/controller-runtime/pkg/log"
	"sigs.k8s.io/controller-runtime/pkg/predicate"
	"sigs.k8s.io/controller-runtime/pkg/reconcile"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy"
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	protectionv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/protection/v1alpha1"
	strategyv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/strategy/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/mirroring"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/deps"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/ratelimit"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/statemachine"
)

// This file decides when the controller looks for the object of each Backup again, and probe.go looks for one object.
//
// Each namespace is probed in rounds. Every round probes the newest Backup of each etcd. An older Backup has its turn
// in one round a day. A failed probe is repeated between the rounds. An edit of a strategy or a BackupClass may change
// where any Backup is read from, so all of them are probed at once.

const (
	// roundInterval is how often the newest Backup of each etcd is probed.
	roundInterval = 5 * time.Minute
	// roundsPerDay is the number of rounds over which the older Backups are spread.
	roundsPerDay = int64(24 * time.Hour / roundInterval)
	// firstRetryPause is the pause after the first failure of a probe or another check.
	firstRetryPause = 30 * time.Second
	// confirmAfter is how long a probe has to keep failing before the Backup's status shows the failure.
	confirmAfter = time.Minute
	// probesAtOnce lets a round of 2,000 namespaces end in eight minutes, even if every request runs into probeTimeout.
	probesAtOnce = 64
)

// probeState is what the controller remembers about the probes of a namespace. Only one reconcile uses it at a time. It
// is kept only in memory, so that a probe that finds nothing new writes nothing.
type probeState struct {
	lastRound int64
	// failingSince has the Backups whose last probe failed or was not saved, and the time of their first failure in a row.
	failingSince map[types.UID]time.Time
	// retryAt is when the failed probes are repeated.
	retryAt time.Time
	// dueAtOnce has the Backups that do not wait for their turn, because their location may have changed.
	dueAtOnce map[types.UID]bool
}

// setupProbes adds the controller that looks for the objects of existing Backups. Its requests name only a namespace.
func (r *Reconciler) setupProbes(mgr ctrl.Manager, guard deps.Guard) error {
	enqueue := handler.EnqueueRequestsFromMapFunc(func(_ context.Context, backup client.Object) []reconcile.Request {
		return []reconcile.Request{namespaceRequest(backup.GetNamespace())}
	})
	// A namespace requeues itself from the creation of its first Backup until the deletion of its last Backup, so
	// updates need not trigger a reconcile.
	noUpdates := builder.WithPredicates(predicate.Funcs{UpdateFunc: func(event.UpdateEvent) bool { return false }})

	probeAll := handler.EnqueueRequestsFromMapFunc(func(context.Context, client.Object) []reconcile.Request {
		return r.requestAllProbes()
	})
	edited := builder.WithPredicates(predicate.Funcs{
		CreateFunc: func(e event.CreateEvent) bool { return !e.IsInInitialList && len(locationsOf(e.Object)) > 0 },
		UpdateFunc: locationsMayHaveChanged,
		DeleteFunc: func(e event.DeleteEvent) bool { return len(locationsOf(e.Object)) > 0 },
	})

	b := ctrl.NewControllerManagedBy(mgr).
		Named("verify-presence").
		WatchesMetadata(&backupsv1alpha1.Backup{}, enqueue, noUpdates).
		Watches(&strategyv1alpha1.Etcd{}, probeAll, edited).
		Watches(&backupsv1alpha1.BackupClass{}, probeAll, edited)
	options := controller.Options{MaxConcurrentReconciles: probesAtOnce}
	return ratelimit.Complete(b, options, reconcile.Func(r.probeNamespace), guard)
}

// locationsMayHaveChanged reports whether an update of a strategy or a BackupClass may affect where Backups are read.
func locationsMayHaveChanged(e event.UpdateEvent) bool {
	return !equality.Semantic.DeepEqual(locationsOf(e.ObjectOld), locationsOf(e.ObjectNew))
}

// locationsOf returns the parts of a strategy or a BackupClass that decide where the Backups of etcds are read.
func locationsOf(object client.Object) []any {
	var parts []any
	switch object := object.(type) {
	case *strategyv1alpha1.Etcd:
		parts = append(parts,
			object.Spec.Template.Destination,
			object.Annotations[backupstrategy.AnnotationPrivateStore],
			object.Annotations[backupstrategy.AnnotationMovedEndpoints],
			object.Annotations[backupstrategy.AnnotationFormerDestinations])
	case *backupsv1alpha1.BackupClass:
		for _, entry := range object.Spec.Strategies {
			if backupstrategy.IsEtcdStrategy(entry.StrategyRef) {
				parts = append(parts, entry)
			}
		}
	}
	return parts
}

// requestAllProbes makes all Backups due for a probe, and returns a request for each namespace that has any.
func (r *Reconciler) requestAllProbes() []reconcile.Request {
	var requests []reconcile.Request
	for key := range r.probeStates.Range {
		namespace, _ := key.(string)
		r.relocated.Store(namespace, true)
		requests = append(requests, namespaceRequest(namespace))
	}
	return requests
}

// roundOf returns the number of a namespace's current round, and when its next round begins. Each namespace has a fixed
// offset, so that the rounds of all namespaces are spread evenly, also after a restart.
func roundOf(namespace string, now time.Time) (number int64, next time.Time) {
	intervalMillis := roundInterval.Milliseconds()
	offset := time.Duration(stableHash(namespace)%intervalMillis) * time.Millisecond
	number = now.Add(-offset).UnixMilli() / intervalMillis
	next = time.UnixMilli((number + 1) * intervalMillis).Add(offset)
	return number, next
}

// probeNamespace runs the probes of a namespace if a new round has begun, if failed probes are due to be repeated, or
// if the locations of its Backups may have changed.
func (r *Reconciler) probeNamespace(ctx context.Context, request reconcile.Request) (reconcile.Result, error) {
	r.initOnce.Do(r.initOperations)
	namespace := request.Namespace
	all, err := r.listMetadata(ctx, client.InNamespace(namespace))
	if err != nil {
		return reconcile.Result{}, err
	}
	_, relocated := r.relocated.LoadAndDelete(namespace)
	if len(all) == 0 {
		r.probeStates.Delete(namespace)
		return reconcile.Result{}, nil
	}

	now := r.Now()
	round, nextRoundAt := roundOf(namespace, now)
	state := r.probeStateOf(namespace, round)
	if relocated {
		state.dueAtOnce = map[types.UID]bool{}
		for i := range all {
			state.dueAtOnce[all[i].UID] = true
		}
	}
	roundHasBegun := round != state.lastRound
	retryDue := len(state.failingSince) > 0 && !now.Before(state.retryAt)
	if roundHasBegun || retryDue || relocated {
		if err := r.runRound(ctx, namespace, probeTargets(all), state, round); err != nil {
			return reconcile.Result{}, err
		}
	}

	wakeAt := nextRoundAt
	if len(state.failingSince) > 0 && state.retryAt.Before(wakeAt) {
		wakeAt = state.retryAt
	}
	return reconcile.Result{RequeueAfter: max(wakeAt.Sub(r.Now()), time.Millisecond)}, nil
}

// probeStateOf returns the state of a namespace. For a new namespace, the current round counts as done.
func (r *Reconciler) probeStateOf(namespace string, currentRound int64) *probeState {
	initial := &probeState{lastRound: currentRound, failingSince: map[types.UID]time.Time{}}
	value, _ := r.probeStates.LoadOrStore(namespace, initial)
	state, _ := value.(*probeState)
	return state
}

// probeTargets returns the Backups that are offered for a restore from the primary store, oldest first.
func probeTargets(all []metav1.PartialObjectMetadata) []backupSummary {
	var targets []backupSummary
	for i := range all {
		backup := &all[i]
		summary, tracked := summarize(backup)
		probed := tracked || predatesVerification(backup)
		if !probed {
			continue
		}
		// The other two controllers repeat their own checks of new and failed Backups.
		if summary.level == backupsv1alpha1.VerificationPending || summary.level == backupsv1alpha1.VerificationFailed {
			continue
		}
		// A Backup that was imported from a mirror need not have an object in the primary store.
		if mirroring.OnlyInMirror(backup) {
			continue
		}
		targets = append(targets, summary)
	}
	slices.SortFunc(targets, func(a, b backupSummary) int { return a.created.Compare(b.created) })
	return targets
}

// +kubebuilder:rbac:groups=protection.cozy-etcd.io,resources=etcdprotections,verbs=list;watch

// NewestInProtections returns a function for Reconciler.NewestBackups. The cached metadata of Backups does not show
// which good Backup is the newest. So the function reads that name from the status of each EtcdProtection.
func NewestInProtections(cache client.Reader) func(context.Context, string) ([]string, error) {
	return func(ctx context.Context, namespace string) ([]string, error) {
		var list protectionv1alpha1.EtcdProtectionList
		// The objects are only read, so they need not be copied.
		if err := cache.List(ctx, &list, client.InNamespace(namespace), client.UnsafeDisableDeepCopy); err != nil {
			return nil, fmt.Errorf("list EtcdProtections: %w", err)
		}

		var names []string
		for i := range list.Items {
			if newest := list.Items[i].Status.NewestBackup; newest != nil {
				names = append(names, newest.Name)
			}
		}
		return names, nil
	}
}

// newestBackupUIDs returns the Backups that count as the newest of their etcd. First, these are the Backups that the
// EtcdProtections name. Second, it is the last created Backup of each etcd, in case an EtcdProtection names no Backup,
// or a Backup that has not had its first check.
func (r *Reconciler) newestBackupUIDs(
	ctx context.Context, namespace string, oldestFirst []backupSummary,
) (map[types.UID]bool, error) {
	var namedByProtections []string
	if r.NewestBackups != nil {
		names, err := r.NewestBackups(ctx, namespace)
		if err != nil {
			return nil, err
		}
		namedByProtections = names
	}

	newest := map[types.UID]bool{}
	createdLast := map[client.ObjectKey]types.UID{} // by application
	for _, backup := range oldestFirst {
		if subjectToVerification := backup.level != ""; subjectToVerification && !backup.fromFile {
			createdLast[backup.application] = backup.uid
		}
		if slices.Contains(namedByProtections, backup.key.Name) {
			newest[backup.uid] = true
		}
	}
	for _, uid := range createdLast {
		newest[uid] = true
	}
	return newest, nil
}

// runRound probes the Backups that are due, saves the confirmed changes in their status, and updates the state.
func (r *Reconciler) runRound(
	ctx context.Context, namespace string, oldestFirst []backupSummary, state *probeState, round int64,
) error {
	newest, err := r.newestBackupUIDs(ctx, namespace, oldestFirst)
	if err != nil {
		return err
	}
	now := r.Now()
	results := r.probeDueBackups(ctx, oldestFirst, newest, state, round)

	// The results are saved oldest first, because a failure of the newest good Backup triggers a new backup. In the
	// opposite order, each missing Backup in turn would be the newest good Backup, and would trigger its own.
	failingSince := map[types.UID]time.Time{}
	for _, backup := range undecryptableFirst(oldestFirst, results) {
		result, probed := results[backup.uid]
		if !probed || result.knownMissing() {
			continue
		}
		since, failedBefore := state.failingSince[backup.uid]
		if !failedBefore {
			since = now
		}
		watchedClosely := newest[backup.uid] || failedBefore
		save, repeat := result.nextSteps(watchedClosely, now.Sub(since))
		if save && !r.saveProbeResult(ctx, backup.key) {
			repeat = true
		}
		if repeat {
			failingSince[backup.uid] = since
		}
	}

	state.lastRound = round
	state.failingSince = failingSince
	if len(failingSince) > 0 {
		// The pause is as long as the most recent failure has lasted, so it doubles with each retry.
		mostRecent := slices.MaxFunc(slices.Collect(maps.Values(failingSince)), time.Time.Compare)
		state.retryAt = now.Add(max(now.Sub(mostRecent), firstRetryPause))
	}
	return nil
}

// undecryptableFirst moves the undecryptable Backups to the front. Retention must stop counting them before an older
// Backup, whose identity has returned, can expire again.
func undecryptableFirst(backups []backupSummary, results map[types.UID]probeResult) []backupSummary {
	var first, others []backupSummary
	for _, backup := range backups {
		if results[backup.uid].undecryptable {
			first = append(first, backup)
		} else {
			others = append(others, backup)
		}
	}
	return append(first, others...)
}

// nextSteps decides whether a probe's result is saved in the Backup's status now, and whether the probe is repeated.
func (r probeResult) nextSteps(watchedClosely bool, failingFor time.Duration) (save, repeat bool) {
	isOrWasMisplaced := r.misplaced || r.wasMisplaced
	switch {
	case r.finding == present:
		return r.changed, false
	case r.undecryptable:
		return r.changed, watchedClosely
	case r.finding == unreadable && isOrWasMisplaced:
		// That state follows from the strategy, so neither its start nor its end needs a confirmation.
		return r.changed, false
	case r.finding == unreadable && !watchedClosely:
		// An unreadable store says nothing about an older Backup. The problem is reported on the newest Backup instead.
		return false, false
	default:
		return r.changed && failingFor >= confirmAfter, true
	}
}

// probeDueBackups probes the newest Backups, the Backups whose last probe failed, and the older Backups whose turn has
// come since the last round. It returns the result of each probe that could be run.
func (r *Reconciler) probeDueBackups(
	ctx context.Context, oldestFirst []backupSummary, newest map[types.UID]bool, state *probeState, round int64,
) map[types.UID]probeResult {
	results := map[types.UID]probeResult{}
	probe := func(backup backupSummary) probeResult {
		delete(state.dueAtOnce, backup.uid)
		result, err := r.probeBackup(ctx, backup.key, newest[backup.uid])
		if err != nil {
			log.FromContext(ctx).Info("cannot look for the object of a Backup",
				"backup", backup.key, "cause", err.Error())
			return probeResult{finding: unreadable}
		}
		results[backup.uid] = result
		return result
	}

	var newestIsMissing, newestWasRelocated, storeIsUnreadable bool
	for _, backup := range oldestFirst {
		if !newest[backup.uid] {
			continue
		}
		result := probe(backup)
		if result.finding == missing && !result.knownMissing() {
			newestIsMissing = true
		}
		// This notices a strategy that was changed while the controller was down.
		if result.misplaced != result.wasMisplaced {
			newestWasRelocated = true
		}
		if result.finding == unreadable && !result.misplaced && !result.undecryptable {
			storeIsUnreadable = true
		}
	}

	for _, backup := range oldestFirst {
		if newest[backup.uid] {
			continue
		}
		if _, failedBefore := state.failingSince[backup.uid]; failedBefore {
			probe(backup)
			continue
		}
		// If the newest Backup is missing, an older Backup is about to take its place, and may be missing too.
		urgent := newestIsMissing || newestWasRelocated || state.dueAtOnce[backup.uid]
		due := urgent || hasTurn(backup.uid, state.lastRound, round)
		if due && !storeIsUnreadable {
			result := probe(backup)
			concernsOneBackup := result.refused || result.misplaced || result.undecryptable
			storeIsUnreadable = result.finding == unreadable && !concernsOneBackup
		}
	}

	// An edit of the identities may concern any other Backup.
	if slices.ContainsFunc(slices.Collect(maps.Values(results)), probeResult.identitiesChanged) {
		for _, backup := range oldestFirst {
			if _, probed := results[backup.uid]; !probed {
				probe(backup)
			}
		}
	}
	return results
}

// hasTurn reports whether the daily probe of an older Backup falls into a round after lastRound, up to currentRound.
func hasTurn(uid types.UID, lastRound, currentRound int64) bool {
	// The hash gives each Backup a fixed round of the day. In that round, roundsSinceTurn is 0.
	roundsSinceTurn := (currentRound + stableHash(string(uid))) % roundsPerDay
	return roundsSinceTurn < currentRound-lastRound
}

// saveProbeResult runs the rules on a Backup. They probe it once more, and save the result in its status. It returns
// false if the probe has to be repeated, as after a conflict with another controller's write.
func (r *Reconciler) saveProbeResult(ctx context.Context, key client.ObjectKey) bool {
	result, err := r.probeRecording.Reconcile(ctx, reconcile.Request{NamespacedName: key})
	if err != nil {
		log.FromContext(ctx).Info("cannot record the probe of a Backup", "backup", key, "cause", err.Error())
		return false
	}
	return result.RequeueAfter != statemachine.AfterConflict
}
