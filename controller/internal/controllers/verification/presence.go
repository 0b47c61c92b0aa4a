package verification

import (
	"context"
	"fmt"
	"hash/fnv"
	"maps"
	"slices"
	"time"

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

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	protectionv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/protection/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/offsite"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/apis"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/ratelimit"
)

// This file decides when the object of each Backup is looked for again. probe.go looks for one.

const (
	// roundInterval is how often the newest Backup of each etcd is probed.
	roundInterval = 5 * time.Minute
	// roundsPerDay spreads the older Backups, each of which is probed in one of these rounds.
	roundsPerDay = int64(24 * time.Hour / roundInterval)
	// secondAttempt is the pause after the first failure.
	secondAttempt = 30 * time.Second
	// confirmAfter is how long a probe has to keep failing before the Backup's status says so.
	confirmAfter = time.Minute
	// probesAtOnce lets a round of 2,000 namespaces end in eight minutes if every request runs into probeTimeout.
	probesAtOnce = 64
)

// rounds is what the controller remembers about the probes of a namespace. One reconcile uses it at a time. It is never stored, so
// a probe that finds nothing new writes nothing.
type rounds struct {
	last int64 // the number of the last round
	// failingSince has the Backups whose last probe failed.
	failingSince map[types.UID]time.Time
	retryAt      time.Time
}

// setupProbes adds the controller that looks for the objects of existing Backups. Its requests name a namespace.
func (r *Reconciler) setupProbes(mgr ctrl.Manager) error {
	enqueue := handler.EnqueueRequestsFromMapFunc(func(_ context.Context, o client.Object) []reconcile.Request {
		return []reconcile.Request{{NamespacedName: client.ObjectKey{Namespace: o.GetNamespace()}}}
	})
	// A namespace's timer runs from its first Backup to its last.
	noUpdates := builder.WithPredicates(predicate.Funcs{UpdateFunc: func(event.UpdateEvent) bool { return false }})
	b := ctrl.NewControllerManagedBy(mgr).Named("verify-presence").WatchesMetadata(&backupsv1alpha1.Backup{}, enqueue, noUpdates)
	return ratelimit.Complete(b, controller.Options{MaxConcurrentReconciles: probesAtOnce}, reconcile.Func(r.probeNamespace), r.Wrap)
}

// roundOf returns the number of a namespace's current round, and when the next begins. Each namespace has a fixed offset, so the rounds
// are spread evenly, also after a restart.
func roundOf(namespace string, now time.Time) (number int64, next time.Time) {
	offset := time.Duration(hash(namespace)%roundInterval.Milliseconds()) * time.Millisecond
	number = now.Add(-offset).UnixMilli() / roundInterval.Milliseconds()
	return number, time.UnixMilli((number + 1) * roundInterval.Milliseconds()).Add(offset)
}

func hash(text string) int64 {
	sum := fnv.New32a()
	_, _ = sum.Write([]byte(text))
	return int64(sum.Sum32())
}

// probeNamespace runs a round of probes if one has begun, and otherwise repeats the failed ones if that is due.
func (r *Reconciler) probeNamespace(ctx context.Context, request reconcile.Request) (reconcile.Result, error) {
	r.once.Do(r.initOperations)
	namespace := request.Namespace
	all, err := apis.CachedMetadata(ctx, r.Backups, backupsv1alpha1.GroupVersion.WithKind("Backup"), client.InNamespace(namespace))
	if err != nil {
		return reconcile.Result{}, err
	}
	if len(all) == 0 {
		r.rounds.Delete(namespace)
		return reconcile.Result{}, nil
	}
	now := r.Now()
	round, next := roundOf(namespace, now)
	known, _ := r.rounds.LoadOrStore(namespace, &rounds{last: round, failingSince: map[types.UID]time.Time{}})
	memory, _ := known.(*rounds)
	retryDue := len(memory.failingSince) > 0 && !now.Before(memory.retryAt)
	if round != memory.last || retryDue {
		if err := r.runRound(ctx, namespace, probeTargets(all), memory, round); err != nil {
			return reconcile.Result{}, err
		}
	}
	if len(memory.failingSince) > 0 && memory.retryAt.Before(next) {
		next = memory.retryAt
	}
	return reconcile.Result{RequeueAfter: max(next.Sub(r.Now()), time.Millisecond)}, nil
}

// probeTargets returns the Backups that are offered for a restore from the primary store, oldest first. New and failed ones are left to
// the other two controllers, which repeat their own checks.
func probeTargets(all []metav1.PartialObjectMetadata) []entry {
	var targets []entry
	for i := range all {
		o := &all[i]
		k, tracked := entryOf(o)
		predatesVerification := k.level == "" && o.Labels[backupsv1alpha1.LabelBackupJobNamespace] != ""
		if !tracked && !predatesVerification {
			continue
		}
		if k.level != backupsv1alpha1.ProofPending && k.level != backupsv1alpha1.ProofFailed && !offsite.OnlyInMirror(o) {
			targets = append(targets, k)
		}
	}
	slices.SortFunc(targets, func(a, b entry) int { return a.created.Compare(b.created) })
	return targets
}

// +kubebuilder:rbac:groups=protection.cozy-etcd.io,resources=etcdprotections,verbs=list;watch

// NewestInProtections returns a function for Reconciler.NewestBackups. Only the assessment knows which Backup is the newest good one,
// because the cache has no more than their metadata.
func NewestInProtections(cache client.Reader) func(context.Context, string) ([]string, error) {
	return func(ctx context.Context, namespace string) (names []string, _ error) {
		var list protectionv1alpha1.EtcdProtectionList
		if err := cache.List(ctx, &list, client.InNamespace(namespace), client.UnsafeDisableDeepCopy); err != nil { // they are only read
			return nil, fmt.Errorf("list EtcdProtections: %w", err)
		}
		for i := range list.Items {
			if b := list.Items[i].Status.NewestBackup; b != nil {
				names = append(names, b.Name)
			}
		}
		return names, nil
	}
}

// newestOf returns the Backups on which the protection of a namespace's etcds rests. The one that was created last stands in where no
// EtcdProtection names one, or that is not checked yet.
func (r *Reconciler) newestOf(ctx context.Context, namespace string, oldestFirst []entry) (map[types.UID]bool, error) {
	var assessed []string
	if r.NewestBackups != nil {
		var err error
		if assessed, err = r.NewestBackups(ctx, namespace); err != nil {
			return nil, err
		}
	}
	newest := map[types.UID]bool{}
	createdLast := map[client.ObjectKey]types.UID{}
	for _, k := range oldestFirst {
		if k.level != "" {
			createdLast[k.application] = k.uid
		}
		if slices.Contains(assessed, k.key.Name) {
			newest[k.uid] = true
		}
	}
	for _, uid := range createdLast {
		newest[uid] = true
	}
	return newest, nil
}

// runRound probes the newest Backups, those that failed last time, and the older ones whose turn has come since the last round.
func (r *Reconciler) runRound(ctx context.Context, namespace string, oldestFirst []entry, memory *rounds, round int64) error {
	newest, err := r.newestOf(ctx, namespace, oldestFirst)
	if err != nil {
		return err
	}
	now := r.Now()
	results := r.probeDue(ctx, oldestFirst, newest, memory, round)
	failingSince := map[types.UID]time.Time{}
	// The oldest is recorded first. Otherwise each missing Backup in turn would be the newest good one, and be retaken.
	for _, k := range oldestFirst {
		result, probed := results[k.uid]
		since, failedBefore := memory.failingSince[k.uid]
		if !failedBefore {
			since = now
		}
		// A store that cannot be read says nothing about an older Backup, and the newest one reports it.
		relevant := newest[k.uid] || failedBefore || result.finding != unreadable
		if !probed || !relevant || result.knownMissing() {
			continue
		}
		if result.finding != present {
			failingSince[k.uid] = since
		}
		confirmed := result.finding == present || now.Sub(since) >= confirmAfter
		if result.changed && confirmed {
			r.record(ctx, k.key)
		}
	}
	memory.last = round
	memory.failingSince = failingSince
	if len(failingSince) > 0 {
		latest := slices.MaxFunc(slices.Collect(maps.Values(failingSince)), time.Time.Compare)
		memory.retryAt = now.Add(max(now.Sub(latest), secondAttempt))
	}
	return nil
}

// probeDue returns the results of the Backups that it has probed.
func (r *Reconciler) probeDue(
	ctx context.Context, oldestFirst []entry, newest map[types.UID]bool, memory *rounds, round int64,
) map[types.UID]probeResult {
	results := map[types.UID]probeResult{}
	found := map[finding]bool{}
	probe := func(k entry) finding {
		result, err := r.probe(ctx, k.key, newest[k.uid])
		if err != nil {
			log.FromContext(ctx).Info("cannot look for the object of a Backup", "backup", k.key, "cause", err.Error())
			return unreadable
		}
		results[k.uid] = result
		return result.finding
	}
	for _, k := range oldestFirst {
		if !newest[k.uid] {
			continue
		}
		if result := probe(k); !results[k.uid].knownMissing() {
			found[result] = true
		}
	}
	for _, k := range oldestFirst {
		_, failedBefore := memory.failingSince[k.uid]
		// If the newest is missing, an older one is about to take its place, and may be missing too.
		due := found[missing] || hasTurn(k.uid, memory.last, round)
		if newest[k.uid] {
			continue
		}
		if failedBefore {
			probe(k)
		} else if due && !found[unreadable] {
			found[unreadable] = probe(k) == unreadable
		}
	}
	return results
}

// hasTurn reports whether the daily probe of an older Backup falls into a round after the last one, up to the current one.
func hasTurn(uid types.UID, last, current int64) bool {
	roundsSinceTurn := (current + hash(string(uid))) % roundsPerDay
	return roundsSinceTurn < current-last
}

// record has the rules probe a Backup once more, and store the result. If that fails, the next probe finds the same difference.
func (r *Reconciler) record(ctx context.Context, key client.ObjectKey) {
	if _, err := r.recording.Reconcile(ctx, reconcile.Request{NamespacedName: key}); err != nil {
		log.FromContext(ctx).Info("cannot record the probe of a Backup", "backup", key, "cause", err.Error())
	}
}
