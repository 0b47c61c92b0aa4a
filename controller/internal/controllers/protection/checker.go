package protection

import (
	"context"
	"fmt"
	"reflect"
	"slices"
	"sync"
	"time"

	"golang.org/x/sync/semaphore"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/reconcile"

	etcdv1alpha2 "github.com/cozy-etcd/cozy-etcd/controller/api/etcdoperator/v1alpha2"
	kamajiv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/kamaji/v1alpha1"
	protectionv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/protection/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/assessment"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/domain/metrics"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/etcd"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/etcd/members"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/etcd/rolloutdiff"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/apis"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/deps"
)

// An outage must show within two minutes. It takes at most checkInterval + confirmDelay + 3*probeTimeout.
const (
	checkInterval = time.Minute
	// confirmDelay is the time until a failed attempt is repeated. Only the second failure changes the result.
	confirmDelay = 15 * time.Second
	probeTimeout = 5 * time.Second
	// maxCheckAge is how long a result counts if the checks fall behind, or cannot read the API.
	maxCheckAge = 3 * time.Minute
)

// checker checks each etcd once a minute, and when one of its Pods changes. A check connects to the members. Less often
// it also reads the certificates, which is called an inspection. The checker keeps the results in memory, and writes
// nothing.
//
// After the controller has started, the etcds that already exist get their first checks one after another. That is
// called the first round.
type checker struct {
	cache  deps.Cached
	reader deps.Uncached
	// dryRuns is used for nothing but dry runs.
	dryRuns client.Client
	// preparing has one slot for each check that is reading what it needs to connect.
	preparing *semaphore.Weighted
	probe     func(context.Context, etcd.Target) etcd.ProbeResult
	now       func() time.Time
	// controlPlanes returns the control planes that use an etcd, from the cache.
	controlPlanes func(context.Context, client.ObjectKey) ([]*kamajiv1alpha1.TenantControlPlane, error)
	// notify is called when the results of an etcd in the namespace have changed.
	notify func(namespace string)

	mu     sync.Mutex
	states map[client.ObjectKey]checkState
	// startedAt is the time of the checker's first use, which is after the leader election.
	startedAt time.Time
	// firstRoundSpacing is the time between two checks of the first round.
	firstRoundSpacing time.Duration
	// firstRoundNext is the next time in the first round that no etcd has taken yet.
	firstRoundNext time.Time
}

// Reconcile implements reconcile.Reconciler. It does nothing unless a check is due, or a Pod or claim has changed.
func (c *checker) Reconcile(ctx context.Context, request reconcile.Request) (reconcile.Result, error) {
	key := request.NamespacedName
	cachedCluster := etcdv1alpha2.WholeCluster()
	err := c.cache.Get(ctx, key, cachedCluster, client.UnsafeDisableDeepCopy)
	if apierrors.IsNotFound(err) {
		c.forget(key)
		return reconcile.Result{}, nil
	}
	if err != nil {
		return reconcile.Result{}, fmt.Errorf("read the EtcdCluster: %w", err)
	}

	owned, err := members.Of(ctx, c.cache, cachedCluster)
	if err != nil {
		return reconcile.Result{}, err
	}
	fingerprint, err := c.fingerprintOf(ctx, key, owned)
	if err != nil {
		return reconcile.Result{}, err
	}
	state, err := c.stateOf(ctx, cachedCluster, fingerprint)
	if err != nil {
		return reconcile.Result{}, err
	}
	terminatingClaims, err := c.terminatingClaimsOf(ctx, key, owned)
	if err != nil {
		return reconcile.Result{}, err
	}

	podsChanged := fingerprint != state.fingerprint
	claimsChanged := !slices.Equal(terminatingClaims, state.terminatingClaims)
	if untilDue := state.checkDue.Sub(c.now()); untilDue > 0 && !podsChanged && !claimsChanged {
		return reconcile.Result{RequeueAfter: untilDue}, nil
	}
	state.terminatingClaims = terminatingClaims

	if err := c.preparing.Acquire(ctx, 1); err != nil {
		return reconcile.Result{}, err
	}
	endPreparation := sync.OnceFunc(func() { c.preparing.Release(1) })
	defer endPreparation()

	// A crash stops counting once etcd has run for a while, which does not change its Pod.
	if podsChanged || state.pods == nil || len(state.crashes) > 0 {
		if err := c.readPods(ctx, key, &state); err != nil {
			return reconcile.Result{}, err
		}
		state.fingerprint = fingerprint
	}
	if podsChanged {
		// The certificates are inspected at once.
		state.inspectionDue = time.Time{}
	}

	cluster, err := readableCluster(cachedCluster)
	if err != nil {
		return reconcile.Result{}, err
	}
	if err := c.checkAndInspect(ctx, key, cluster, owned, &state, endPreparation); err != nil {
		return reconcile.Result{}, err
	}
	return reconcile.Result{RequeueAfter: max(state.checkDue.Sub(c.now()), time.Second)}, nil
}

// checkAndInspect checks a cluster, and inspects its certificates if that is due. It updates and saves the state.
func (c *checker) checkAndInspect(
	ctx context.Context,
	key client.ObjectKey,
	cluster *etcdv1alpha2.EtcdCluster,
	owned []etcdv1alpha2.EtcdMember,
	state *checkState,
	endPreparation func(),
) error {
	began := c.now()
	// A check only reports, so it accepts reads that are a moment old.
	reader := deps.Uncached{Reader: newSecretsOnce(c.reader)}

	if scaledToZero := rolloutdiff.Replicas(cluster.Spec) == 0; scaledToZero {
		state.check = nil
		state.checkDue = began.Add(checkInterval)
	} else {
		voters := votersOf(owned)
		attempt := c.attemptCheck(ctx, reader, cluster, voters, *state, endPreparation)
		if err := ctx.Err(); err != nil {
			// The attempt was cut short, so it says nothing about the etcd.
			return err
		}
		metrics.HealthChecks.WithLabelValues(string(attempt.Result)).Inc()
		state.recordAttempt(attempt, len(voters), began)
	}
	// The result is saved now, so that a slow inspection does not delay it.
	c.saveState(key, *state)

	if state.inspectionIsDue(began) {
		c.inspectCertificates(ctx, reader, cluster, state)
		c.saveState(key, *state)
	}
	return nil
}

// stateOf returns the state of a cluster. A cluster without a state gets a new one, which starts from its
// EtcdProtection. So the stored result stays valid until the cluster's first check.
func (c *checker) stateOf(ctx context.Context, cluster client.Object, fingerprint string) (checkState, error) {
	key := client.ObjectKeyFromObject(cluster)
	c.mu.Lock()
	defer c.mu.Unlock()
	c.noteFirstUse()

	if state, found := c.states[key]; found && state.clusterUID == cluster.GetUID() {
		return state, nil
	}

	stored := &protectionv1alpha1.EtcdProtection{}
	if err := c.cache.Get(ctx, key, stored); client.IgnoreNotFound(err) != nil {
		return checkState{}, fmt.Errorf("read the EtcdProtection: %w", err)
	}
	state := checkState{
		clusterUID:   cluster.GetUID(),
		fingerprint:  fingerprint,
		certificates: stored.Status.Certificates,
	}

	if existedAtStart := cluster.GetCreationTimestamp().Time.Before(c.startedAt); existedAtStart {
		firstCheck, err := c.takeTimeInFirstRound(ctx)
		if err != nil {
			return checkState{}, err
		}
		state.checkDue = firstCheck

		// An inspection makes ten more reads than a check, so the first inspections are spread over their own, longer
		// interval. An etcd has the same relative position in that interval as in the first round.
		const checksPerInspection = float64(inspectInterval / checkInterval)
		untilFirstCheck := firstCheck.Sub(c.now())
		state.inspectionDue = c.now().Add(time.Duration(checksPerInspection * float64(untilFirstCheck)))
	}

	if check := stored.Status.Check; check != nil && check.ClusterUID == state.clusterUID {
		state.check = check
		state.checkedAt = c.startedAt
	}
	c.states[key] = state
	return state, nil
}

// noteFirstUse sets startedAt on the first call. The caller holds the mutex.
func (c *checker) noteFirstUse() {
	if c.startedAt.IsZero() {
		c.startedAt = c.now()
	}
}

// takeTimeInFirstRound returns the time for the first check of one more etcd. The first checks are spread over one
// checkInterval, which spreads all later checks too. They are at most a second apart, so that the round is short if
// there are only a few etcds. The caller holds the mutex.
func (c *checker) takeTimeInFirstRound(ctx context.Context) (time.Time, error) {
	if c.firstRoundNext.IsZero() {
		clusters := apis.UnstructuredList(etcdv1alpha2.GroupVersion.WithKind("EtcdCluster"))
		if err := c.cache.List(ctx, clusters, client.UnsafeDisableDeepCopy); err != nil {
			return time.Time{}, fmt.Errorf("count the EtcdClusters: %w", err)
		}
		count := max(len(clusters.Items), 1)
		c.firstRoundSpacing = min(checkInterval/time.Duration(count), time.Second)
		c.firstRoundNext = c.now()
	}

	taken := c.firstRoundNext
	c.firstRoundNext = taken.Add(c.firstRoundSpacing)
	return taken, nil
}

// saveState replaces the state of an etcd, and calls notify if its results have changed.
func (c *checker) saveState(key client.ObjectKey, state checkState) {
	c.mu.Lock()
	previous := c.states[key]
	c.states[key] = state
	c.mu.Unlock()

	sameResults := reflect.DeepEqual(previous.check, state.check) &&
		reflect.DeepEqual(previous.certificates, state.certificates)
	if !sameResults {
		c.notify(key.Namespace)
	}
}

func (c *checker) forget(key client.ObjectKey) {
	c.mu.Lock()
	defer c.mu.Unlock()
	delete(c.states, key)
}

// dropOldResults removes the results that no check has confirmed for maxCheckAge, so that the health becomes unknown.
func (c *checker) dropOldResults() {
	var namespaces []string
	c.mu.Lock()
	for key, state := range c.states {
		if state.check != nil && c.now().Sub(state.checkedAt) > maxCheckAge {
			state.check = nil
			c.states[key] = state
			namespaces = append(namespaces, key.Namespace)
		}
	}
	c.mu.Unlock()

	for _, namespace := range namespaces {
		c.notify(namespace)
	}
}

// checkResults is what the checker knows of one etcd.
type checkResults struct {
	check        *protectionv1alpha1.HealthCheck
	certificates protectionv1alpha1.Certificates
}

// evidence returns the results in the form from which package assessment derives the etcd's health.
func (r checkResults) evidence() assessment.Evidence {
	return assessment.Evidence{Stored: r.check, CertificateProblems: r.certificates.Problems}
}

// resultsOf returns the current results of an etcd. stored is the etcd's EtcdProtection, or nil.
func (c *checker) resultsOf(key client.ObjectKey, stored *protectionv1alpha1.EtcdProtection) checkResults {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.noteFirstUse()

	if state, found := c.states[key]; found {
		return checkResults{check: state.check, certificates: state.certificates}
	}
	if stored == nil {
		return checkResults{}
	}

	// The checker has not seen the cluster yet, or there is no cluster. The stored CAs outlive a cluster, because the
	// Secrets do. The stored check counts only during the first round.
	results := checkResults{certificates: stored.Status.Certificates}
	if inFirstRound := c.now().Sub(c.startedAt) < maxCheckAge; inFirstRound {
		results.check = stored.Status.Check
	}
	return results
}
